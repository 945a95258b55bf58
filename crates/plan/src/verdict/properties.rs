//! The properties of a run, and the guards which demand that they were checked.

use rashomon_verdict::{Guard, PropertyKind, PropertyResult, Verdict};

use super::guards::{coverage, guard};
use crate::{CheckResult, FinishedRun};

/// `checks` begins with the results of `models` checks of the history.
pub(super) fn properties(
    run: &FinishedRun,
    checks: &[CheckResult],
    models: usize,
    guards: &[Guard],
) -> Vec<PropertyResult> {
    let held = |check: &CheckResult| match check.checker.verdict {
        Verdict::Valid => Some(true),
        Verdict::Invalid => Some(false),
        Verdict::Unknown => None,
    };
    let mut properties = Vec::new();
    for check in checks.iter().take(models) {
        properties.push(PropertyKind::Model.result(&check.checker.name, held(check)));
    }
    for name in run.plan.invariant_names() {
        let check = checks.iter().skip(models).chain(&run.server_checks).find(|check| check.checker.name == name);
        properties.push(PropertyKind::Invariant.result(name, check.and_then(held)));
    }
    properties.extend(guards.iter().map(|guard| PropertyKind::Guard.result(&guard.name, Some(guard.held))));
    properties.extend_from_slice(&run.programs.properties);
    if run.plan.is_shrunk {
        // Its faults were removed on purpose.
        properties.retain(|result| !result.property.kind.is_for_series());
    }
    properties
}

/// The exit status of a driver does not count during faults, so drivers alone would pass whatever the system does.
pub(super) fn something_was_checked(run: &FinishedRun, checks: &[CheckResult]) -> Option<Guard> {
    let advice = "add a [[test]] with when = \"eventually\" or \"finally\", an [[invariant]], or an assertion";
    (run.plan.runs_test_commands() && checks.is_empty())
        .then(|| coverage(guard("something was checked", false, advice)))
}

/// A regression test would pass if its command was removed, or if its server was built without assertions.
pub(super) fn kept_failure_was_checked(run: &FinishedRun) -> Option<Guard> {
    let signature = run.plan.kept_failure.as_ref()?;
    let has_kind = |kind: PropertyKind| signature.starts_with(&format!("{kind}: "));
    let is_checked = if has_kind(PropertyKind::Unreachable) {
        run.programs.has_sdk
    } else if has_kind(PropertyKind::Always) || has_kind(PropertyKind::Test) {
        // The signature of a command may go on with the name of a test.
        let with_separator = format!("{signature}: ");
        let mut checked = run.programs.properties.iter().filter(|result| result.held.is_some());
        checked.any(|result| with_separator.starts_with(&format!("{}: ", result.property.signature())))
    } else {
        return None;
    };
    Some(coverage(guard("the check that found the kept failure ran", is_checked, signature)))
}
