//! Building blocks of fault injectors on Linux: network namespaces, iptables, signals and clocks.

mod clock;
mod iptables;
mod namespace;
mod partitions;
mod processes;

pub use clock::{ClockError, WallClock};
pub use iptables::{Counter, Iptables, IptablesError, beside, render_rules};
pub use namespace::NetNamespace;
pub use partitions::{Host, PartitionError, Partitions};
pub use processes::{Processes, SignalError};
