//! Checks a history while it is written, in bounded memory.
//!
//! The ordinary checkers decide, and their verifiers confirm. They get the recent operations, the open ones as unknown outcomes, and a
//! *checkpoint*: a few operations that stand for all earlier ones. The README explains when that keeps the verdict.
//!
//! ```
//! use std::ops::ControlFlow;
//!
//! use rashomon_stream::{Limits, StreamCheck};
//! use rashomon_workloads::{Check, Model, Parameters};
//!
//! let checks = vec![Check::consistency(Model::Register, &Parameters::default())];
//! let mut stream = StreamCheck::new(checks, Limits::default(), &std::env::temp_dir());
//! let text = b"{:process 0, :type :invoke, :f :read}\n{:process 0, :type :ok, :f :read, :value 12}\n";
//! rashomon_history::ReadOptions::default().stream("history.edn".as_ref(), text, &mut std::io::empty(), &mut |batch| {
//!     stream.push(batch);
//!     ControlFlow::Continue(())
//! })?;
//! stream.check();
//! assert!(stream.violation().is_some());
//! # Ok::<(), rashomon_history::HistoryError>(())
//! ```

mod checkpoint;
mod deferred;
mod excerpt;
mod extent;
mod follow;
mod keys;
mod limits;
mod operations;
mod partial_results;
mod size;
mod store;
mod strategy;
mod stream_check;
mod tail;
mod window;

pub use excerpt::Excerpt;
pub use follow::{Followed, Source, follow};
pub use limits::Limits;
pub use strategy::can_forget;
pub use stream_check::StreamCheck;
pub use tail::Tail;
