//! The types that all other crates share: node ids ([`NodeId`]), time ([`Time`]), random numbers ([`Rng`]), and
//! where a run happens ([`Environment`]).
//!
//! ```
//! use rashomon_core::Rng;
//!
//! let mut network = Rng::stream(7, "network");
//! let lost = network.per_mille(20);
//! let delay_us = network.between(50, 400);
//! assert_eq!((lost, delay_us), {
//!     let mut again = Rng::stream(7, "network");
//!     (again.per_mille(20), again.between(50, 400))
//! });
//! ```

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod call;
mod environment;
mod format;
mod hold;
mod kernel_behavior;
mod node;
mod node_event;
mod preemption;
mod rejected_call;
mod rng;
mod time;

pub use call::{CallFailure, CallFault, CallRole, ServiceError, call_site, site_has, split_call_site};
pub use environment::{Environment, UnknownEnvironment};
pub use format::{count, counted, duration};
pub use hold::{HoldOptions, HoldSites};
pub use kernel_behavior::{KernelBehavior, KernelBehaviors, UnknownKernelBehavior};
pub use node::{InvalidNodeName, NodeId, list_nodes};
pub use node_event::NodeEventKind;
pub use preemption::{HoldPlace, Preemption, ThreadClass};
pub use rejected_call::RejectedCall;
pub use rng::{Deck, Rng};
pub use time::Time;
