//! The clients of a run with real servers: they send the operations of a workload, and record them in the history.
//!
//! A [`RunClient`] wraps a client of the system under test. A [`WorkloadRun`] lets all of them send requests until the time is up or a
//! [`Stop`] is requested. This code runs for every operation, so it is optimized, unlike the code that sets a run up.
//!
//! ```
//! use rashomon_clients::Stop;
//!
//! let stop = Stop::default();
//! let of_a_client = stop.clone();
//! stop.request();
//! assert!(of_a_client.is_requested());
//! ```

mod acknowledged;
mod client;
mod old_reads;
mod renamed_keys;
mod stop;
mod traffic;
mod workload_run;

pub use acknowledged::Acknowledged;
pub use client::{
    CLIENT_LOG, ClientPauses, Nodes, RunClient, health_probes, invariants, is_invalid, node_name, system_error,
};
pub use renamed_keys::{new_key_suffix, with_new_keys};
pub use stop::Stop;
pub use traffic::{NodeTraffic, Traffic};
pub use workload_run::{Counts, WorkloadRun};
