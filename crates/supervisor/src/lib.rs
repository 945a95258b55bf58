//! Runs unmodified programs deterministically.

mod report;
pub use report::*;
