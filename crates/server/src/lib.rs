//! The kit for servers without I/O: the [`Server`] trait, a write-ahead log, simulated disks and client sessions.
//!
//! A server is a state machine that turns inputs into outputs. The same code then runs on real sockets and disks
//! (`rashomon-driver`) and in simulated time (`rashomon-simulation`). Servers that replicate a [`StateMachine`] also share
//! their settings, their HTTP [`api`] and their [`session`]s.
//!
//! A synced write survives a power loss of the simulated disk:
//!
//! ```
//! use rashomon_core::Rng;
//! use rashomon_server::disk::{Crash, SimDisk};
//! use rashomon_server::wal::WalOptions;
//! use rashomon_server::{Write, WriteId};
//!
//! let disk = SimDisk::new();
//! let (mut log, _) = disk.open(WalOptions::simulated())?;
//! log.begin(vec![(WriteId(1), Write::Append(vec!["vote".into()]))])?;
//! log.finish();
//! disk.crash(Crash::Power, &mut Rng::from_seed(1));
//!
//! let (_, recovered) = disk.open(WalOptions::simulated())?;
//! assert_eq!(recovered.records, ["vote"]);
//! # Ok::<(), rashomon_server::wal::WalError>(())
//! ```

pub mod api;
pub mod client_machine;
mod configuration;
pub mod disk;
mod member;
pub mod output_queue;
mod planted_bug;
mod reference;
mod server;
pub mod session;
mod settings;
mod state_machine;
mod stored_log;
#[cfg(feature = "testing")]
pub mod testing;
pub mod wal;

pub use configuration::{Change, Configuration};
pub use member::{Member, Payload, RecoverError};
pub use planted_bug::{BugDescription, LeftOut, Promise, Safeguard, UnknownBug};
pub use reference::Reference;
pub use server::{Input, Output, Recovered, RequestId, Server, Status, Write, WriteId};
pub use settings::{Compaction, ConfigError, Limits, Timing, check_settings};
pub use state_machine::{LocalInfo, Rejection, Request, Response, RestoreError, StateMachine, first_difference};
pub use stored_log::StoredLog;
