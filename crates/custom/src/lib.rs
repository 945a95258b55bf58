//! Workloads, models and invariants that users write without Rust: as tables in a TOML file, or as programs that exchange JSON lines.
//!
//! `docs/reference/protocol.md` describes the lines. The programs are not trusted: one that crashes, hangs, prints anything else or
//! is not deterministic makes the verdict `unknown`.

mod definition;
mod fields;
mod final_reads;
mod generator;
mod invariant;
mod listing;
mod model;
mod model_mistakes;
mod program;
mod scalars;
mod skipped_creates;
mod steps;
mod table;
mod unobserved_writes;
mod unread_writes;
mod workload;

pub use definition::{Keys, OperationDefinition, RandomValue, ValueDefinition, WorkloadDefinition};
pub use invariant::InvariantProgram;
pub use model::check_with_program;
pub use program::Launcher;
pub use unread_writes::{UnreadWrites, unread_writes};
pub use workload::CustomWorkload;

/// The name and the content of each file of the Python package `rashomon`. Programs can import it without installing it.
pub const PYTHON_PACKAGE: &[(&str, &str)] = &[("rashomon.py", include_str!("../python/rashomon/__init__.py"))];
