//! Data that exists before the clients start: how it is aged, saved for other runs, and checked in the end.
//!
//! Its keys are not those of the workload, and its operations are not in the history. They would outnumber the others, and a run
//! would meet its goals without a single write of its own.

mod aging;
mod build;
mod check;

pub(crate) use build::{BuildOutcome, build_data};
