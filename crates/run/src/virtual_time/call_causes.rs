//! Adds to the cause of a failure the call that has failed with its value, or the releases that have handled it.
//!
//! A missing charge, for example, is another bug after a lost reply than during a deploy.

use rashomon_system::Plan;
use rashomon_verdict::{Anomaly, Failure, Signature};

use crate::phases::ObservedRun;
use crate::report::event_list::{roles, tracer};

/// Whether a run must record its messages. The first run needs them: a known finding is not repeated.
pub(super) fn needs_messages(plan: &Plan) -> bool {
    let roles = plan.system.abilities().configuration.call_roles(plan);
    let has_external_role = roles.values().any(|role| !role.errors.is_empty());
    let has_faults = plan.fault_kinds().iter().any(|kind| kind.fails_calls() || kind.changes_version());
    !plan.is_long() && !roles.is_empty() && (has_external_role || has_faults)
}

pub(super) fn add_causes(checked: &mut ObservedRun) {
    checked.events.roles = roles(&checked.run.plan);
    let tracer = tracer(&checked.run, &checked.events);
    let verdict = &mut checked.verdict;
    let is_only_failure = verdict.failures.len() == 1;
    for failure in &mut verdict.failures {
        let is_loss = failure.cause.is_some() && checked.missing_writes.iter().any(|(it, _)| *it == failure.signature);
        if is_loss || failure.signature.is_crash() || failure.signature.is_about_liveness() {
            continue;
        }
        let own = verdict.anomalies.iter().find(|anomaly| describes(failure, anomaly));
        let anomaly = own.or(verdict.anomalies.first().filter(|_| is_only_failure));
        if let Some(circumstance) = anomaly.and_then(|anomaly| tracer.circumstance(anomaly)) {
            failure.cause = Some(Signature::new(format!("{}, {circumstance}", failure.identity())));
        }
    }
}

fn describes(failure: &Failure, anomaly: &Anomaly) -> bool {
    !anomaly.summary.is_empty() && failure.description.contains(&anomaly.summary)
}
