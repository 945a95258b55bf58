//! Servers and clients for which the harness once gave a wrong verdict or a false explanation.

mod acknowledged;
mod after_faults;
mod exits;
mod fault_targets;
mod losses;
mod maelstrom_guide;
mod queues;
mod recorded;
mod recovery;
mod sentences;
mod slow_clients;
mod stalls;
mod unused_settings;
mod versions;
