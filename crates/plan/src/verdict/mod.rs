//! From a finished run to its verdict. Real runs, simulated runs, swarms and shrinking all use [`FinishedRun::verdict`].

mod client_guards;
mod explain;
mod guards;
mod missed_files;
mod not_tested;
mod outages;
mod properties;
mod replicas;
mod scripted_writes;

use std::time::Duration;

use rashomon_checker::Options;
use rashomon_checker::catalog::Model;
use rashomon_history::Operation;
use rashomon_verdict::{CheckerReport, Failure, Guard, PropertyResult, Signature, Verdict};
use rashomon_workloads::ModelError;

use crate::{CheckResult, Environment, FinishedRun, Plan};
pub use client_guards::advice_for_accepted;
use client_guards::downgrade_if_reads_are_empty;
use guards::guards;
pub use guards::min_successes;
pub use missed_files::MissedFiles;

/// If the check of a history and its explanation take longer than this, the result is unknown.
const CHECK_TIME: Duration = Duration::from_secs(15);

/// What a run shows. It has no statistics, so it is cheap enough for every run of a swarm; [`RunVerdict::explain`] adds them.
pub struct RunVerdict {
    /// The worst verdict of all checks. It is `unknown` instead of `valid` if a guard failed.
    pub verdict: Verdict,
    /// The most informative one first.
    checks: Vec<CheckResult>,
    /// Checks that had nothing to check. They are listed, but have no influence.
    idle_checks: Vec<CheckerReport>,
    guards: Vec<Guard>,
    properties: Vec<PropertyResult>,
    /// See [`rashomon_verdict::VerdictFile::may_have_earlier_data`].
    may_have_earlier_data: bool,
}

impl FinishedRun {
    /// Checks the history, and combines the result with the checks of the servers and with the guards.
    ///
    /// # Errors
    /// The models of the workload can't check the history, which is a bug of the workload or of a client.
    pub fn verdict(&self) -> Result<RunVerdict, ModelError> {
        // A simulated run stops at a violation, so its history is incomplete.
        let is_aborted = self.plan.environment == Environment::Simulation && self.violated_at.is_some();
        let (mut checks, mut idle_checks) = match &self.streamed {
            _ if is_aborted => Default::default(),
            Some(streamed) => {
                (downgrade_if_reads_are_empty(&self.plan, streamed.checks.clone(), &streamed.sample), Vec::new())
            }
            None => check_history(&self.plan, self.operations(), CHECK_TIME)?,
        };
        let models = checks.len();
        let rules = self.plan.system.abilities().rules;
        checks.extend(rules.iter().flat_map(|rules| rules.check_operations(&self.plan, self.operations())));
        let mut assertions = CheckResult::of_failed_assertions(self.sample());
        let mut may_have_earlier_data = false;
        if let Some(earlier_data) = &self.final_state.earlier_data {
            may_have_earlier_data = earlier_data.downgrade(&mut checks, self.operations());
            earlier_data.downgrade(assertions.as_mut_slice(), self.sample());
        }
        let own_guards = rules.map(|rules| rules.guards(&self.plan, self.operations())).unwrap_or_default();
        let properties = properties::properties(self, &checks, models, &own_guards);
        replicas::add_divergence(self, &mut checks);
        checks.extend(assertions);
        checks.extend_from_slice(&self.programs.checks);
        checks.extend_from_slice(&self.server_checks);
        if let Some(violation) = &self.wrong_exchange
            && checks.iter().all(|check| check.checker.verdict != Verdict::Invalid)
        {
            (checks, idle_checks) = (vec![CheckResult::of_violation(violation)], Vec::new());
        }
        let mut guards = guards(self);
        guards.extend(own_guards);
        guards.extend(properties::something_was_checked(self, &checks));
        guards.extend(properties::kept_failure_was_checked(self));
        guards.extend(checks.iter().find_map(|check| check.hidden_losses.failed_guard()));
        if let Some(time) = self.stopped_at {
            // The run had no time to meet them.
            guards.retain(|guard| guard.held || !guard.is_coverage);
            let is_confirmed = checks.iter().any(|check| check.checker.verdict == Verdict::Invalid);
            guards.push(guards::guard(
                "only a violation ended the run early",
                is_confirmed,
                format!("it ended at {time}"),
            ));
        }
        let guarded = if guards.iter().all(|guard| guard.held) { Verdict::Valid } else { Verdict::Unknown };
        let verdict = checks.iter().fold(guarded, |verdict, check| verdict.worse(check.checker.verdict));
        Ok(RunVerdict { verdict, checks, idle_checks, guards, properties, may_have_earlier_data })
    }
}

/// Checks a history, also that of a run in progress. Returns the results, the most informative one first, and the checks for which a
/// small simulated run contains too little.
///
/// # Errors
/// As for [`FinishedRun::verdict`].
pub fn check_history(
    plan: &Plan,
    operations: &[Operation],
    time_budget: Duration,
) -> Result<(Vec<CheckResult>, Vec<CheckerReport>), ModelError> {
    let is_simulated = plan.environment == Environment::Simulation;
    let mut options =
        Options { time_budget: Some(time_budget), memory_budget_bytes: Some(2 << 30), ..Options::default() };
    if is_simulated {
        // A swarm checks one run on each core.
        (options.threads, options.memory_budget_bytes) = (1, Some(1 << 30));
    }
    let mut results = Vec::new();
    let mut idle = Vec::new();
    for check in plan.workload.all_checks(&plan.guarantees()) {
        let checked = match check.run(operations, &options) {
            None => continue,
            Some(Err(ModelError::Program(reason))) => return Ok((vec![CheckResult::of_failed_model(reason)], idle)),
            Some(checked) => checked?,
        };
        // The only write of a shrunk plan may fail, which leaves all copies empty.
        if plan.is_shrunk && checked.is_empty() && checked.model == Model::Copies {
            continue;
        }
        let mut result = CheckResult::of(&checked, operations);
        if !is_simulated {
            result.hidden_losses.count(&checked);
        }
        let result = result.with_hidden_anomalies(&checked, check.parameters(), operations, &options);
        if is_simulated && checked.is_empty() {
            idle.push(result.checker);
        } else {
            results.push(result);
        }
    }
    if !is_simulated {
        results = downgrade_if_reads_are_empty(plan, results, operations);
    }
    Ok((results, idle))
}

impl RunVerdict {
    /// Every violated property once, the main one first. It is empty exactly if the run is not invalid.
    #[must_use]
    pub fn failures(&self) -> Vec<Failure> {
        let mut failures = Vec::new();
        for check in self.checks.iter().filter(|check| check.checker.verdict == Verdict::Invalid) {
            failures.extend_from_slice(&check.failures);
            // A check may know that there is a violation, but have no time left to find an example.
            if check.failures.is_empty() {
                let signature = Signature::new(format!("{}: violation", check.checker.name));
                failures.push(Failure { signature, description: check.summary.clone() });
            }
        }
        Failure::distinct(failures)
    }

    /// Whether every check has a result, and none found a violation.
    #[must_use]
    pub fn passed_all_checks(&self) -> bool {
        self.checks.iter().all(|check| check.checker.verdict == Verdict::Valid)
    }

    fn first_check(&self, verdict: Verdict) -> Option<&CheckResult> {
        self.checks.iter().find(|check| check.checker.verdict == verdict)
    }
}
