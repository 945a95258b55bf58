//! All checks of one history.

use std::collections::VecDeque;
use std::path::Path;
use std::time::{Duration, Instant};

use rashomon_history::{Batch, Operation, Time};
use rashomon_plan::CheckResult;
use rashomon_report::CheckerReport;
use rashomon_workloads::Check;

use crate::checkpoint::{RANGE, end, make_recent};
use crate::findings::Findings;
use crate::limits::{Limits, total_bytes};
use crate::store::Store;
use crate::strategy::{Context, GiveUp, Reason, Step, Strategy, can_forget, choose};

/// The window moves in this many steps.
const STEPS_PER_WINDOW: usize = 8;

/// Checks a history batch by batch.
pub struct StreamCheck {
    checks: Vec<RunningCheck>,
    limits: Limits,
    open: Vec<Operation>,
    /// The position of the last completion at each of the last steps.
    steps: VecDeque<u64>,
    bytes_since_step: usize,
    time: Time,
    valid_until: Time,
}

struct RunningCheck {
    context: Context,
    /// Chosen with the first operation.
    strategy: Option<Box<dyn Strategy>>,
    can_forget: bool,
    has_given_up: bool,
    operations: u64,
    taken: Duration,
}

impl StreamCheck {
    /// Temporary files are created in `folder`.
    #[must_use]
    pub fn new(checks: Vec<Check>, limits: Limits, folder: &Path) -> Self {
        let start = |check| RunningCheck {
            can_forget: can_forget(&check, &[]),
            context: Context { check, limits, store: Store::new(folder), findings: Findings::default() },
            strategy: None,
            has_given_up: false,
            operations: 0,
            taken: Duration::ZERO,
        };
        let (checks, steps) = (checks.into_iter().map(start).collect(), [0; STEPS_PER_WINDOW].into());
        Self { checks, limits, open: Vec::new(), steps, bytes_since_step: 0, time: Time::ZERO, valid_until: Time::ZERO }
    }

    /// Takes the next batch. It is checked at the latest when memory is needed.
    pub fn push(&mut self, Batch { mut completed, mut open, time, .. }: Batch) {
        if completed.iter().any(|operation| end(operation) >= RANGE) {
            let reason = || GiveUp::NeedsWholeHistory("the index of an event is too large for a stream".into());
            self.checks.iter_mut().for_each(|check| _ = check.attempt(&[], |_, _| Err(reason())));
        }
        completed.iter_mut().chain(&mut open).for_each(make_recent);
        (self.open, self.time) = (open, time);
        self.bytes_since_step += total_bytes(&completed);
        let (Some(position), Some((last, others))) = (completed.iter().map(end).max(), self.checks.split_last_mut())
        else {
            return;
        };
        others.iter_mut().for_each(|check| check.push(completed.clone()));
        last.push(completed);
        if self.bytes_since_step >= self.limits.window_bytes / STEPS_PER_WINDOW {
            self.bytes_since_step = 0;
            self.steps.push_back(position);
            self.step(Reason::Memory);
            self.steps.pop_front();
        }
    }

    /// Checks everything so far.
    pub fn check(&mut self) {
        if self.step(Reason::Request) && self.violation().is_none() && self.doubt().is_none() {
            self.valid_until = self.time;
        }
    }

    /// Returns whether the checks that forget operations have seen all of them; without such checks, whether the others have.
    fn step(&mut self, reason: Reason) -> bool {
        let (can_forget, mut is_complete) = (self.checks.iter().any(|check| check.can_forget), !self.checks.is_empty());
        for check in &mut self.checks {
            let open =
                Vec::from_iter(self.open.iter().filter(|open| check.context.check.includes(&open.call)).cloned());
            let step = Step { reason, open: &open, window_start: self.steps[0] };
            if check.strategy.is_some() || reason == Reason::End {
                is_complete &= check.attempt(&open, |strategy, context| strategy.step(step, context))
                    || check.can_forget != can_forget;
            }
        }
        is_complete
    }

    /// The time up to which the history is known to be valid, apart from checks that need the final reads.
    #[must_use]
    pub fn valid_until(&self) -> Time {
        self.valid_until
    }

    /// A violation that no later operation can excuse.
    #[must_use]
    pub fn violation(&self) -> Option<&CheckResult> {
        self.checks.iter().find_map(|check| check.context.findings.violation.as_ref())
    }

    /// Why the verdict will be `unknown` unless there is a violation.
    #[must_use]
    pub fn doubt(&self) -> Option<&str> {
        self.checks.iter().find_map(|check| check.context.findings.doubt.as_deref())
    }

    /// Whether a checked operation has shown anything about the state of the system.
    #[must_use]
    pub fn has_observations(&self) -> bool {
        self.checks.iter().any(|check| check.context.findings.has_observations)
    }

    /// Ends the history. Without this call, [`results`](Self::results) are those of a prefix.
    pub fn end(&mut self) {
        self.step(Reason::End);
    }

    /// One result for each check that had something to check.
    #[must_use]
    pub fn results(self) -> Vec<CheckResult> {
        let result = |RunningCheck { context, operations, taken, .. }| {
            let result = context.findings.into_result(context.check.model())?;
            let (algorithm, seconds) = ("streaming".into(), taken.as_secs_f64());
            let operations = operations + self.open.len() as u64;
            Some(CheckResult {
                checker: CheckerReport { algorithm, seconds, operations, peak_memory_bytes: None, ..result.checker },
                ..result
            })
        };
        self.checks.into_iter().filter_map(result).collect()
    }
}

impl RunningCheck {
    fn push(&mut self, mut operations: Vec<Operation>) {
        operations.retain(|operation| self.context.check.includes(&operation.call));
        self.operations += operations.len() as u64;
        if !operations.is_empty() {
            let first = if self.strategy.is_none() { operations.clone() } else { Vec::new() };
            self.attempt(&first, |strategy, context| {
                operations.into_iter().try_for_each(|operation| strategy.push(operation, context)).map(|()| true)
            });
        }
    }

    /// Uses the strategy, unless it has given up. `first` is what it is chosen by.
    fn attempt(
        &mut self,
        first: &[Operation],
        act: impl FnOnce(&mut dyn Strategy, &mut Context) -> Result<bool, GiveUp>,
    ) -> bool {
        if self.has_given_up {
            return false;
        }
        let started_at = Instant::now();
        let strategy = self.strategy.get_or_insert_with(|| choose(&self.context.check, first));
        let result = act(&mut **strategy, &mut self.context);
        self.taken += started_at.elapsed();
        result.unwrap_or_else(|reason| {
            (self.strategy, self.has_given_up) = (None, true);
            self.context.findings.add_doubt(reason);
            false
        })
    }
}
