//! Runs that are checked while they go on. `docs/guides/checking.md#long-runs` describes them.

use serde::{Deserialize, Serialize};

use crate::Arguments;
use crate::Plan;

/// Shorter runs are only checked at their end.
const LONGEST_SHORT_RUN_MS: u64 = 60_000;

/// The settings of a long run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct LongRun {
    /// Whether the run continues after a violation, with all its checks. See [`Plan::saves_time_after_violation`].
    pub keep_going: bool,
    /// The disk space for the history and the logs of the servers; `None` keeps everything.
    pub disk_budget_bytes: Option<u64>,
}

impl LongRun {
    /// Whether the user has chosen nothing.
    #[must_use]
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// The options on the command line.
    pub fn arguments(self) -> Arguments {
        const MIB: u64 = 1 << 20;
        let size =
            |bytes: u64| if bytes.is_multiple_of(MIB) { format!("{}MiB", bytes / MIB) } else { bytes.to_string() };
        let mut arguments = Arguments::default();
        arguments.add_optional("disk-budget", self.disk_budget_bytes.map(size));
        arguments.add_flag("keep-going", self.keep_going);
        arguments
    }
}

impl Plan {
    /// Whether the run is checked while it goes on: it runs in real time, for more than a minute or with a disk budget.
    #[must_use]
    pub fn is_long(&self) -> bool {
        self.environment().runs_in_real_time()
            // Their histories are short, and have no model.
            && !self.runs_test_commands()
            // Rounds send few requests, and their time limit is only a bound.
            && !self.has_rounds()
            && (self.load.time_limit_ms > LONGEST_SHORT_RUN_MS || self.long_run.disk_budget_bytes.is_some())
    }

    /// Whether one violation may hide others, unless [`LongRun::keep_going`] is set: a long run ends, and rounds with a stalled majority
    /// prove no further liveness failure.
    #[must_use]
    pub fn saves_time_after_violation(&self) -> bool {
        self.is_long() || (self.has_rounds() && self.system.info().majority_serves)
    }

    /// Whether models, invariants or guards of the user read the whole history, so that it must stay one file.
    #[must_use]
    pub fn needs_whole_history(&self) -> bool {
        let rules = self.system.abilities().rules;
        self.workload.runs_programs()
            || rules.is_some_and(|rules| {
                self.has_invariants() || rules.goals(self, &[]).iter().any(|goal| goal.is_required())
            })
    }
}
