//! The protocol between the controller of a run in virtual time and its supervisor.
//!
//! The controller asks for hosts, faults and measurements with [`Control`], and the crate `rashomon-supervisor` handles each
//! [`Request`]. The sandbox uses some of the same types in real time, such as [`Exit`] and [`WallClock`].

mod budget;
mod client;
mod hash;
mod protocol;
pub mod subnet;
mod wall_clock;

pub use budget::{Allowance, Budget, Overrun, Pressure, Reading, Resource};
pub use client::Control;
pub use hash::RunHash;
pub use protocol::{
    Breakpoint, DiskRequest, Disturbance, Exit, HostId, HostStatus, Link, MessageCounts, OperationFilter,
    ReachedOperation, Request, Responses, Traffic,
};
pub use wall_clock::WallClock;
