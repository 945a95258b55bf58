//! Checks whether a concurrent history is linearizable, within a time and memory budget, and explains violations.
//!
//! A history is linearizable if every operation appears to take effect atomically between its invocation and its
//! completion, and a sequential [`Model`] allows the operations in this order. The result is a
//! [`Verdict`]: `Valid` with such an order, `Invalid` with a few operations that contradict each other and an
//! explanation, or `Unknown` with the reason and what was proven so far.
//!
//! # In a test
//!
//! Wrap the calls of your threads in a [`Recorder`], and describe the object without threads:
//!
//! ```
//! use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
//! use rashomon_checker::Recorder;
//!
//! let (counter, recorder) = (AtomicU32::new(0), Recorder::new());
//! std::thread::scope(|threads| {
//!     for _ in 0..4 {
//!         threads.spawn(|| recorder.call("increment", || counter.fetch_add(1, SeqCst) + 1));
//!     }
//! });
//! recorder.assert_linearizable(0, |sum, _| {
//!     *sum += 1;
//!     *sum
//! });
//! ```
//!
//! Calls, results and states must be `Clone + Eq + Hash + Debug + Sync`: use a `BTreeMap`, not a `HashMap`. [`Model`]
//! explains why.
//!
//! To check operations that were recorded elsewhere, pass them to a [`Checker`]. Their times can come from any clock
//! that all clients share.
//!
//! # How to make a check faster
//!
//! A [`Model`] can declare more than its step function. Each declaration can make a check orders of magnitude faster. A
//! declaration that does not hold makes verdicts wrong.
//!
//! 1. [`object`](Model::object): the object that a call is about. Objects are checked separately, on several threads.
//! 2. [`is_pure`](Model::is_pure): whether an operation never changes a state.
//! 3. [`observes`](Model::observes) and [`effect`](Model::effect): which calls the legality of an operation can depend
//!    on. With them, small contradictions are found even if many operations were open at once, and witnesses are short.
//! 4. [`fast_path`](Model::fast_path): a rule that decides without a search. Any model can use the rules of
//!    [`models::register`], [`models::append_only`], [`models::queue`] and other modules.
//!
//! # Budgets
//!
//! [`time_budget`](Checker::time_budget) and [`memory_budget`](Checker::memory_budget) hold even if single steps are
//! slow. If a budget runs out, [`Verdict::Unknown`] reports what was proven so far, and what would help.
//!
//! # Where to go next
//!
//! - A model with your own calls and states: [`Checker`]. A model with several possible next states: [`SetsOfStates`].
//! - A recorded history of registers, maps, lists, sets or queues: [`models`], or [`catalog`] to choose the model by
//!   name.
//! - Why a history is not linearizable: [`Witness`]. It also reports the longest linearizable prefix.

mod assertion;
mod budget;
pub mod catalog;
mod checker;
mod linearizability;
mod minimize;
mod model;
pub mod models;
mod operation;
mod options;
pub mod properties;
mod recorded;
mod recorder;
mod report;
mod search;
pub mod sequential;
mod timeline;
pub mod transactions;
pub mod verify;

pub use checker::Checker;
pub use model::{
    Contradiction, FastPath, Model, NondeterministicModel, ObjectKey, Observed, SetsOfStates, SubHistory, effect_of,
};
pub use operation::{CheckError, Entry, Operation, OperationFormatter, Partition};
pub use options::{Algorithm, Options};
pub use recorder::{Open, Recorder, Sequential};
pub use report::{
    ChangeStatus, Claim, ClaimScope, Damage, Kind, LegalPrefix, Linearization, Missing, Proven, ProvenPrefix, Report,
    Statistics, UnknownReason, Used, Verdict, Witness, WitnessOperation,
};
pub use timeline::{Row, timeline};

/// Compiles and runs the examples in the README.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
