//! The clients that send the operations of a workload to real servers: [`http`] requests, a [`process`] in any language, and the
//! sessions of a [`lock`] service. Clients for other protocols build on [`stream`] and [`Certainty`].
//!
//! Clients never repeat a request, and never give up before the deadline. A request without a response is `info`, and each protocol
//! has one table that says for every error whether it means `fail` or `info`, and why.

pub mod http;
pub mod lock;
mod outcome;
pub mod process;
pub mod stream;

pub use outcome::{Certainty, short_reason};

#[cfg(test)]
mod test_config;
