//! What hands on Linux are made of: network namespaces, iptables, signals, wrong clocks, and eyes to see what they did.

mod clock;
mod iptables;
mod namespace;
mod probe;
mod process;

pub use clock::{ClockError, WallClock};
pub use iptables::{Counter, Iptables, IptablesError, render_rules};
pub use namespace::NetNamespace;
pub use probe::{Host, ProbeError, cut};
pub use process::{ProcessGroup, SignalError};
