use rashomon_report::{Failure, Gap, GapScope, Guard, Signature};

use super::*;
use crate::KnownFinding;

fn run(seed: u64, outcome: RunStatus) -> RunRecord {
    let operations = OutcomeCounts { total: 100 - seed, ok: 1, ..OutcomeCounts::default() };
    RunRecord { seed, outcome, operations, checked: vec!["set".into()], ..RunRecord::default() }
}

fn failing(seed: u64, signatures: &[&str]) -> RunRecord {
    let failure = |text: &&str| Failure { signature: Signature::new(*text), description: format!("seed {seed}") };
    RunRecord { failures: signatures.iter().map(failure).collect(), ..run(seed, RunStatus::Invalid) }
}

fn with_faults(mut run: RunRecord, kind: &str, confirmed: u64, injected: u64) -> RunRecord {
    run.faults.insert(kind.into(), FaultCounts { injected, confirmed, failed: 0 });
    run
}

fn sum<'a>(runs: impl IntoIterator<Item = &'a RunRecord>) -> SeriesSummary {
    let mut summary = SeriesSummary::default();
    runs.into_iter().for_each(|run| summary.add(run));
    summary.mark_known(&KnownFindings(vec![KnownFinding { signature: "crash: known*".into(), link: "7".into() }]));
    summary
}

#[test]
fn the_verdict_follows_from_the_results_of_the_runs() {
    use RunStatus::{Error, Idle, Invalid, Unknown, Valid};
    let verdict = |results: &[RunStatus]| sum(&Vec::from_iter(results.iter().map(|result| run(1, *result)))).verdict();
    assert_eq!(verdict(&[Valid, Error, Invalid, Unknown]), Verdict::Invalid);
    assert_eq!(verdict(&[Valid, Idle]), Verdict::Valid);
    for results in [&[Valid, Idle, Idle][..], &[Valid, Valid, Error], &[Valid, Valid, Unknown], &[]] {
        assert_eq!(verdict(results), Verdict::Unknown, "{results:?}");
    }
}

#[test]
fn a_kind_of_fault_must_take_effect_if_it_was_requested_or_tried_often() {
    let power = |confirmed, runs| sum(&vec![with_faults(run(1, RunStatus::Valid), "power", confirmed, 1); runs]);
    assert_eq!(power(1, 20).verdict(), Verdict::Valid);
    assert_eq!(power(0, 20).verdict(), Verdict::Unknown);
    assert_eq!(power(0, 1).not_tested(), ["no power fault took effect (0 of 1)"]);
    for kind in ["power", "kill"] {
        assert_eq!(SeriesSummary { requested_faults: vec![kind.into()], ..power(0, 1) }.verdict(), Verdict::Unknown);
    }
}

#[test]
fn a_known_failure_hides_neither_another_one_nor_a_missing_check() {
    assert_eq!(sum(&[failing(1, &["crash: known bug"])]).verdict(), Verdict::Valid);
    assert_eq!(sum(&[failing(1, &["crash: known bug", "set: lost"])]).verdict(), Verdict::Invalid);
    let unchecked = RunRecord { checked: Vec::new(), undecided: vec!["set".into()], ..failing(1, &["crash: known"]) };
    assert_eq!(sum([&unchecked]).verdict(), Verdict::Unknown);
    assert_eq!(sum(&[unchecked, run(2, RunStatus::Valid)]).verdict(), Verdict::Valid);
}

#[test]
fn a_finding_has_what_its_runs_share_in_any_order() {
    let runs = [
        with_faults(with_faults(failing(1, &["lost"]), "power", 1, 1), "kill", 1, 1),
        with_faults(with_faults(failing(2, &["lost"]), "power", 1, 1), "kill", 0, 1),
        with_faults(failing(3, &["stale", "lost"]), "power", 1, 1),
    ];
    let summary = sum(&runs);
    assert_eq!(summary, sum(runs.iter().rev()));
    let lost = &summary.findings[0];
    assert_eq!((lost.runs, lost.smallest.seed, lost.in_common()), (3, 2, "fault power".into()));
}

#[test]
fn a_gap_stays_until_a_run_that_could_have_it_does_not() {
    let kill = || with_faults(run(1, RunStatus::Valid), "kill", 1, 1);
    let gaps = vec![
        Gap::new(GapScope::AnyRun, "no volume"),
        Gap::new(GapScope::AllRuns, "no cas"),
        Gap::new(GapScope::RunsWith("kill".into()), "the leader was never killed"),
    ];
    let first = RunRecord { gaps, ..kill() };
    assert_eq!(sum([&first]).not_tested().len(), 3);
    assert_eq!(
        sum([&first, &run(2, RunStatus::Valid)]).not_tested(),
        ["no volume (in 1 run)", "the leader was never killed"]
    );
    assert_eq!(sum([&first, &kill()]).not_tested(), ["no volume (in 1 run)"]);
}

#[test]
fn a_known_failure_only_excuses_the_guards_that_it_explains() {
    let without = |name: &str, has_outage| {
        let guard = Guard { name: name.into(), held: false, detail: String::new(), is_coverage: false };
        RunRecord { failed_guards: vec![guard], has_outage, ..failing(1, &["crash: known"]) }
    };
    let beside_valid = |invalid| sum(&[invalid, run(2, RunStatus::Valid)]).verdict();
    assert_eq!(beside_valid(without("all final reads succeeded", true)), Verdict::Valid);
    assert_eq!(sum(&[without("all final reads succeeded", true)]).verdict(), Verdict::Unknown, "no run met it");
    assert_eq!(beside_valid(without("no server ended by itself", false)), Verdict::Unknown);
    assert_eq!(beside_valid(without("the run was not interrupted", true)), Verdict::Unknown);
}

#[test]
fn a_known_anomaly_in_every_history_may_hide_others() {
    let partial = RunRecord { partly_checked: vec!["linearizable".into()], ..failing(1, &["crash: known"]) };
    assert_eq!(sum([&partial]).verdict(), Verdict::Unknown);
    let gaps = sum(&[partial, run(2, RunStatus::Valid)]).not_tested();
    assert_eq!(gaps, ["the check linearizable ended at its first anomaly in 1 invalid run"]);
}
