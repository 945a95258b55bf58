//! Turns one plan into one verdict, in any environment. This crate knows no system and no command line.
//!
//! [`backend`](fn@backend) returns the [`Backend`] of an environment, and [`Backend::run`] makes a run:
//!
//! ```
//! use rashomon_plan::Environment;
//! use rashomon_run::{backend, process::ChildRuns};
//!
//! let backend = backend(Environment::VirtualTime, &ChildRuns::default());
//! assert!(backend.capabilities().repeats_exactly);
//! ```
//!
//! Real servers go through `phases/`, with the nodes of `environment/` and the clients of `clients/`. `virtual_time/` does the same
//! below the supervisor, and `results/` manages the files.

#![cfg_attr(not(test), warn(clippy::print_stdout, clippy::print_stderr))]

#[macro_use]
pub mod print;

pub mod args;
mod assertions;
mod backend;
mod clients;
mod environment;
mod loaded;
mod moved_project;
mod phases;
pub mod plan_file;
mod prerequisites;
pub mod process;
pub mod project;
pub mod regression_file;
pub mod results;
mod systems;
pub mod virtual_time;

pub use backend::{
    Backend, Capabilities, CheckedRun, ChildProcess, Deadline, Foreground, Keep, Location, RunError, RunOutcome,
    RunRequest, backend, embedded_backend, prepared_backend, run_for_parent, run_in_foreground,
};
pub use clients::{new_key_suffix, system_error, with_new_keys};
pub use environment::SandboxInjector;
pub use loaded::{FileContent, FileNames, LoadedFiles, LookupResult};
pub use phases::{Progress, VerdictSoFar};
pub use prerequisites::{Availability, Prerequisite, exclude_unavailable_faults, probe_for_parent};
pub use rashomon_supervisor::{HeldThread, HoldCause};
pub use systems::Systems;
pub use virtual_time::Reference;
