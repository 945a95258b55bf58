//! All that happened in a run, as one list on the clock of its history. `docs/reference/events.md` describes it for users.
//!
//! The supervisor records messages, files and processes. The run adds the logs, and `rashomon-trail` the history.
//!
//! ```
//! use rashomon_core::{NodeId, Time};
//! use rashomon_events::{Action, Event, Roles};
//!
//! let action = Action::Log { line: "ready".into(), is_new: false };
//! let event = Event { time: Time::ZERO, node: Some(NodeId(1)), action };
//! assert_eq!(event.text(&Roles::default()), "ready");
//! ```

mod content;
mod describe;
mod difference;
mod event;
mod file_pattern;
pub mod http;
mod list;
mod roles;

pub use content::{Content, readable};
pub use event::{Action, Event, FileCall, FileChange, Kind, Loss, Message};
pub use file_pattern::file_pattern;
pub use list::Events;
pub use roles::Roles;
