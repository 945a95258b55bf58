//! Explains a verdict: the contents of `verdict.json`.

use jiff::Timestamp;
use rashomon_history::shortened;
use rashomon_verdict::describe::{count, counted};
use rashomon_verdict::{CheckerReport, FaultContext, Gap, Guard, SCHEMA_VERSION, Statistics, Verdict, VerdictFile};
use rashomon_workloads::{Interface, RequestedConsistency};

use super::RunVerdict;
use crate::{FinishedRun, Plan};

impl RunVerdict {
    /// Adds what people need to understand the verdict of this run: statistics, the faults at the time of each violation, remarks
    /// of the system, and what was not tested.
    #[must_use]
    pub fn explain(self, run: &FinishedRun, started_at: Timestamp) -> VerdictFile {
        let mut file = self.explain_briefly(run, started_at);
        run.complete(&mut file);
        file
    }

    /// Leaves out what only a report needs, so that swarms stay fast. [`FinishedRun::complete`] adds it.
    #[must_use]
    pub fn explain_briefly(mut self, run: &FinishedRun, started_at: Timestamp) -> VerdictFile {
        let plan = &run.plan;
        let statistics = match &run.streamed {
            Some(streamed) => streamed.statistics.clone(),
            None => Statistics::counts_of(&run.history, &run.leaders),
        };
        if self.verdict != Verdict::Valid {
            let context = FaultContext::new(&run.history, &run.clients);
            self.checks = self.checks.into_iter().map(|check| check.with_faults(&context)).collect();
        }
        let summary = self.summary();
        let failures = self.failures();
        let Self { verdict, checks, idle_checks, guards, properties, may_have_earlier_data } = self;
        let (checkers, anomalies): (Vec<_>, Vec<_>) =
            checks.into_iter().map(|check| (check.checker, check.anomalies)).unzip();
        let anomalies = anomalies.concat();
        VerdictFile {
            schema_version: SCHEMA_VERSION,
            rashomon_version: env!("CARGO_PKG_VERSION").into(),
            // Hosts of the user may run another version than this machine.
            system_version: plan.hosts.is_none().then(|| plan.system_version()).flatten(),
            client_library: plan.system.abilities().installation.and_then(|system| system.client_library(plan)),
            images: plan.images(),
            verdict,
            summary,
            reason: reason(plan, verdict, &checkers, &guards, &statistics),
            failures,
            remarks: Vec::new(),
            started_at: Some(started_at.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()),
            command: plan.command(),
            witness: anomalies.first().map(|anomaly| anomaly.operations.clone()).unwrap_or_default(),
            checkers: [checkers, idle_checks].concat(),
            properties,
            anomalies,
            roles: [].into(),
            log_lines: Vec::new(),
            bisection: None,
            replay: None,
            guards,
            may_have_earlier_data,
            not_tested: Gap::sentences(run.gaps()),
            exits_and_restarts: run.exits_and_restarts.clone(),
            statistics,
        }
    }

    /// The result of the run in one sentence: the summary of the first check with the worst result.
    #[must_use]
    fn summary(&self) -> String {
        let failed = self.guards.iter().find(|guard| !guard.held);
        // A check may have no result because too little has happened. Then the guard names the cause.
        let unknown = self.first_check(Verdict::Unknown).filter(|check| failed.is_none() || !check.depends_on_guards());
        if let Some(check) = self.first_check(Verdict::Invalid).or(unknown) {
            return check.summary.clone();
        }
        match failed {
            None => "no violation was found".into(),
            Some(Guard { name, detail, .. }) => {
                format!("no violation was found, but a condition was not met: {name} ({})", shortened(detail, 120))
            }
        }
    }
}

impl FinishedRun {
    /// Adds latencies, availability and the remarks of the system to the result of [`RunVerdict::explain_briefly`].
    pub fn complete(&self, file: &mut VerdictFile) {
        if self.streamed.is_none() {
            file.statistics = Statistics::of(&self.history, &self.leaders);
        }
        file.remarks = self.plan.system.abilities().guarantees.remarks(self, file);
    }
}

fn reason(
    plan: &Plan,
    verdict: Verdict,
    checkers: &[CheckerReport],
    guards: &[Guard],
    statistics: &Statistics,
) -> String {
    let Some(checker) = checkers.iter().find(|checker| checker.verdict == verdict).or(checkers.first()) else {
        let unmet = unmet_conditions(guards).map(|sentence| format!(" {sentence}"));
        return format!("Nothing was checked.{}", unmet.unwrap_or_default());
    };
    match verdict {
        Verdict::Invalid => checker.reason.clone(),
        Verdict::Valid => {
            let names: Vec<&str> = checkers.iter().map(|checker| checker.name.as_str()).collect();
            let is_linearizable = plan.workload.requirements().interface == Interface::KeyValue
                && matches!(plan.guarantees().consistency, None | Some(RequestedConsistency::Linearizable));
            let result = if is_linearizable {
                "are linearizable".into()
            } else {
                format!("pass all checks ({})", names.join(", "))
            };
            let faults: u64 = statistics.faults.values().map(|counts| counts.confirmed).sum();
            let faults = match usize::try_from(faults).unwrap_or(usize::MAX) {
                0 => ". No faults were injected".into(),
                faults => format!(", although {} took effect", counted(faults, "fault")),
            };
            format!("All {} successful operations {result}{faults}.", count(statistics.operations.ok))
        }
        Verdict::Unknown => {
            let mut reasons = Vec::new();
            if checker.verdict == Verdict::Unknown {
                reasons.push(format!("The check has no result: {}.", checker.reason));
            }
            reasons.extend(unmet_conditions(guards));
            reasons.join(" ")
        }
    }
}

fn unmet_conditions(guards: &[Guard]) -> Option<String> {
    let failed = guards.iter().filter(|guard| !guard.held);
    let failed = Vec::from_iter(failed.map(|guard| format!("{} ({})", guard.name, guard.detail)));
    let conditions = if failed.len() == 1 { "This condition was" } else { "These conditions were" };
    (!failed.is_empty()).then(|| format!("{conditions} not met: {}.", failed.join("; ")))
}
