//! Runs any server without I/O in simulated time: thousands of small runs that differ in everything, on a simulated network,
//! simulated disks and clocks. A failing run is repeated from its seed, byte for byte, and shrunk to a few operations.
//!
//! A server implements [`Server`](server::Server); [`SimulatedSystem`] says how to build it and how clients talk to it.
//! [`run_simulated`] runs one plan. The crate `rashomon-search` runs many, and shrinks them.
//!
//! `examples/raft-rs` simulates a complete server.

mod run;
mod system;
pub mod world;

pub use rashomon_server::{self as server, api, client_machine};
pub use run::run_simulated;
pub use system::{
    Explorer, Invariants, MessageOf, NoInvariants, RequestOf, ResponseOf, Running, SimulatedSystem, is_majority_left,
    settled_members, unequal_members,
};
