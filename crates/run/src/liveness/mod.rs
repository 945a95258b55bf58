//! Finds out whether a cluster that does not respond is only slow, or hangs for good.
//!
//! During the workload, [`requests`] reports each request to the monitor of `rashomon_rules::liveness`, and [`stalls`] follows up on
//! what that suspects. After the faults, [`recovery`], [`survivors`] and [`old_keys`] test that the cluster serves again.
//! [`overtime`], [`retries`] and [`overload`] decide how long to wait, and whether the machine is to blame.

pub(crate) mod message_loops;
mod new_connections;
mod old_keys;
pub(crate) mod overload;
mod overtime;
pub(crate) mod recovery;
mod repeated_requests;
pub(crate) mod requests;
pub(crate) mod retries;
mod shutdowns;
pub(crate) mod stalls;
mod survivors;
