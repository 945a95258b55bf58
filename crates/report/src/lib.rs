//! Reports of Rashomon runs.
//!
//! [`VerdictFile`] is the result for programs, written as `verdict.json`. [`render`] creates the HTML report, and
//! [`terminal_summary`] the summary for a terminal. [`comparison_page`] and [`comparison_table`] compare several runs.
//!
//! ```
//! use rashomon_history::ReadOptions;
//! use rashomon_report::describe;
//!
//! let text = "{:process 0, :type :invoke, :f :read}\n{:process 0, :type :ok, :f :read, :value 12}\n";
//! let history = ReadOptions::default().read_from("history.edn".as_ref(), text.as_bytes())?;
//! assert_eq!(describe::operation(&history.operations()[0]), "read x: 12");
//! # Ok::<(), rashomon_history::HistoryError>(())
//! ```

mod chart;
mod comparison;
mod context;
pub mod describe;
mod failure;
mod html;
pub mod lamport;
mod page;
pub mod palette;
pub mod statistics;
mod terminal;
mod verdict;

#[cfg(test)]
mod tests;

pub use comparison::{Compared, comparison_page, comparison_table};
pub use context::FaultContext;
pub use failure::{Failure, Signature};
pub use html::{GENERATOR, STYLES, command, document, verdict_class};
pub use page::{ReportInput, render};
pub use statistics::{Leadership, Statistics};
pub use terminal::text::{clipped, printable, printable_lines, with_short_values};
pub use terminal::{TerminalOptions, terminal_summary};
pub use verdict::{
    Anomaly, Bisection, BranchPoint, CheckerReport, Cycle, CycleEdge, Guard, KnownKind, LogLine, LostWrites, Missing,
    MissingStatus, OperationRecord, OutcomeKind, RelatedFault, Remark, Replay, SCHEMA_VERSION, Verdict, VerdictFile,
    checked_guarantees,
};
