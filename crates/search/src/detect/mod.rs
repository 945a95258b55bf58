//! How fast the swarm finds each planted bug.
//!
//! A trial of a bug makes one simulated run after the other, with consecutive seeds, until one is wrong or the budget is spent.
//! Plans are chosen at random without knowing which bug is planted. How many runs a trial takes is the same on every machine,
//! unless its time budget ends it.

mod measure;
mod page;
mod summary;

pub use measure::{Budget, Detected, Measured, Trial, control_trials, detect};
pub use page::{markdown, put_into};
pub use summary::{Row, Spread};
