//! The workload `watch` and its check, with a model that has planted bugs, and with etcd.

mod store;

use std::collections::BTreeSet;

use rashomon_checker::Options;
use rashomon_core::Rng;
use rashomon_history::etcd::StoreCall;
use rashomon_history::{Call, Operation, Outcome, ProcessId};
use rashomon_workloads::{ModelReport, Parameters, Role, WATCH};

use crate::rashomon::{Run, can_install};
use store::{Bug, Store};

const CLIENTS: u64 = 4;
const CALLS: u64 = 250;
const SEEDS: u64 = 60;
/// The time between two invocations.
const TICKS: u64 = 10;

/// Operations overlap. A write with an unknown outcome takes effect soon, much later, or never.
fn history(seed: u64, bug: Option<Bug>) -> Vec<Operation> {
    let mut rng = Rng::from_seed(seed);
    let mut generator = WATCH.generator(seed);
    let mut store = Store::new(bug);
    let mut execute = |call: &Call| {
        store.call(StoreCall::of(call).unwrap()).map_or_else(|error| Outcome::Fail(error.into()), Outcome::Ok)
    };
    let info_percent = rng.pick(&[0, 10, 50]);
    let mut delayed = Vec::new();
    let mut results = Vec::new();
    for number in 0..CALLS {
        while !delayed.is_empty() && rng.chance(15) {
            execute(&delayed.swap_remove(rng.below(delayed.len())));
        }
        let client = (number % CLIENTS) as usize;
        let call = generator.next_call(client, Role::Mixed);
        let outcome = if call.is_write() && rng.chance(info_percent) {
            delayed.extend(rng.chance(70).then(|| call.clone()));
            Outcome::Info("timeout".into())
        } else {
            execute(&call)
        };
        generator.observe(client, &call, &outcome);
        results.push((call, outcome));
    }
    results.extend(generator.final_reads().iter().map(|call| (call.clone(), execute(call))));
    let operation = |(number, (call, outcome)): (u64, _)| {
        let completed = (number + rng.between(0, CLIENTS - 1)) * TICKS + 1;
        Operation::new(ProcessId(number), call, outcome, number * TICKS, Some(completed))
    };
    (0..).zip(results).map(operation).collect()
}

fn anomalies(history: &[Operation]) -> BTreeSet<&'static str> {
    let checked = WATCH.check(&Parameters::default(), history, &Options::default()).unwrap().remove(0);
    assert!(checked.is_broken().is_some(), "{checked:?}");
    let ModelReport::Property(report) = checked.result else { panic!("{checked:?}") };
    report.anomalies.iter().map(|anomaly| anomaly.kind.name()).collect()
}

#[test]
fn a_correct_store_is_valid_with_every_mix_of_calls() {
    let mut mixes = BTreeSet::new();
    for seed in 0..SEEDS {
        let history = history(seed, None);
        assert_eq!(anomalies(&history), BTreeSet::new(), "seed {seed}");
        mixes.insert(BTreeSet::from_iter(history.iter().map(|operation| operation.call.f().to_owned())));
    }
    assert!(mixes.len() > 4, "{mixes:?}");
    assert!(mixes.contains(&WATCH.requirements().calls.iter().map(ToString::to_string).collect()), "{mixes:?}");
}

#[test]
fn each_bug_of_a_store_has_its_own_anomaly() {
    for (bug, kind) in [
        (Bug::ReadsOldRevision, "old-revision"),
        (Bug::ReadsNewestRevision, "wrong-response"),
        (Bug::ReturnsEarlierRevision, "reused-revision"),
        (Bug::CountsEmptyWrites, "unexplained-revision"),
        (Bug::ForgetsLeases, "lost-lease"),
        (Bug::CompactsLastDelete, "watch-missed-delete"),
        (Bug::IgnoresCompaction, "watch-late-start"),
        (Bug::IgnoresFutureStart, "watch-before-start"),
        (Bug::CancelsAtCompactedRevision, "watch-wrongly-canceled"),
        (Bug::DropsPuts, "watch-missed-put"),
        (Bug::RepeatsEvents, "watch-duplicate"),
        (Bug::ReversesEvents, "watch-unordered"),
        (Bug::SplitsRevisions, "watch-split-revision"),
        (Bug::SendsProgressFirst, "watch-early-progress"),
        (Bug::SendsOldProgress, "watch-old-progress"),
        (Bug::ChangesValues, "watch-wrong-event"),
        (Bug::ChangesPrevious, "watch-wrong-previous"),
        (Bug::OmitsPrevious, "watch-missing-previous"),
    ] {
        let finds = (0..SEEDS).filter(|seed| anomalies(&history(*seed, Some(bug))).contains(kind));
        assert_eq!(finds.take(3).count(), 3, "{bug:?}");
    }
}

#[test]
fn the_watches_of_etcd_are_valid() {
    if !can_install("etcd") {
        return;
    }
    let run =
        Run::of("etcd --workload watch --nodes 1 --nemesis none --set value_bytes=300000 --rate 100 --time-limit 4s");
    run.expect_verdict("valid", 0);
    assert!(run.history().contains(r#""Events":"#), "no watch had an event");
}

#[test]
fn the_store_of_a_user_is_never_compacted() {
    Run::of("etcd --workload watch --hosts a:1").output.expect_error(254, &["needs an empty store"]);
}
