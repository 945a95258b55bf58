//! The summary for CI servers and pull requests.

mod github;
mod junit;
mod markdown;

pub use github::annotations;
pub use junit::{JunitError, junit};
pub use markdown::markdown;
