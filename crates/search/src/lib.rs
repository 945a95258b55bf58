//! Many runs: searches for failures, groups them into findings, and shrinks them.
//!
//! [`run_series`] is the only loop that makes runs. A [`Strategy`] chooses them, and a [`Backend`](rashomon_run::Backend) runs them.
//! A [`SeriesSummary`] adds up their [`RunRecord`]s, lists the [`Finding`]s, and decides the verdict.
//!
//! ```
//! use rashomon_plan::TestOptions;
//! use rashomon_report::Verdict;
//! use rashomon_run::Backend;
//! use rashomon_search::{Limits, Swarm, run_series};
//!
//! fn try_100_seeds(backend: &dyn Backend, options: TestOptions) -> Verdict {
//!     let mut swarm = Swarm::new(options, 0..100);
//!     run_series(backend, &mut swarm, &Limits::default());
//!     swarm.summary().verdict()
//! }
//! ```

mod bisect;
mod budget;
mod comparison;
mod ended_run;
pub mod keep;
mod kept_files;
mod random_plan;
mod rate;
pub mod scenarios;
mod sequence;
mod series;
pub mod shrink;
mod swarm;
mod tries;
mod variation;

pub use bisect::{Bisected, bisect};
pub use comparison::{Comparison, compared_plan, comparison_verdict};
pub use random_plan::{SEEDS_PER_BLOCK, random_plan, scenario_plan};
pub use rashomon_plan::Rate;
pub use rashomon_rules::{
    FaultSets, FaultSites, Finding, FindingId, InvalidFindingId, KnownFinding, KnownFindings, Occurrences,
    PropertyCounts, RunCounts, RunRecord, RunStatus, ScenarioTotals, SeriesSummary,
};
pub use series::{EndedRun, Limits, Strategy, run_series};
pub use swarm::{Swarm, SwarmEnd};
pub use tries::{Tries, TriesReport, Try, TryResult};
pub use variation::{VariationError, VariationOptions};
