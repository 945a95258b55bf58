//! Tests that the evidence for every verdict proves it, and that useless evidence is refuted.

use std::time::Duration;

use rashomon_checker::models::versioned::VersionIncrement;
use rashomon_checker::models::{
    AppendList, Bag, Counter, FencedMutex, GrowSet, HistoryModel, KeyValue, Mutex, OwnedMutex, Queue,
    ReentrantFencedMutex, ReentrantMutex, Register, Scope, Semaphore, Set, VersionedRegister, check_history,
};
use rashomon_checker::verify::{Verification, verify_history};
use rashomon_checker::{Kind, Operation, Options, Verdict, Witness, WitnessOperation};
use rashomon_history as recorded;
use rashomon_history::{Call, Outcome, ProcessId, Returned};

use crate::source::Source;
use crate::{append_only, counters, key_value, locks, queues, registers, sets, versions};

const LIMIT: Duration = Duration::from_secs(10);

/// Records these operations as a history. Some of them fail.
fn record(history: Vec<Operation<Call, Returned>>, source: &mut Source) -> Vec<recorded::Operation> {
    let operation = |operation: Operation<Call, Returned>| {
        let completed = operation.returned.is_some().then_some(operation.completed);
        let outcome = match operation.returned {
            _ if source.percent(3) => Outcome::Fail("refused".into()),
            Some(returned) => Outcome::Ok(returned),
            None => Outcome::Info("timeout".into()),
        };
        recorded::Operation::new(ProcessId(operation.process), operation.call, outcome, operation.invoked, completed)
    };
    history.into_iter().map(operation).collect()
}

/// A witness with the operations at these positions.
pub(crate) fn witness(positions: Vec<usize>) -> Witness {
    let operation = |position| WitnessOperation { position, text: String::new() };
    Witness {
        damage: None,
        kind: Kind::NotLinearizable,
        object: String::new(),
        operations: positions.into_iter().map(operation).collect(),
        summary: String::new(),
        missing: None,
        explanation: String::new(),
        claims: Vec::new(),
        is_minimal: false,
        is_confirmed: false,
        prefix: None,
    }
}

/// Tests that every verdict is verified. If the history is linearizable, witnesses and shorter or longer orders must be
/// refuted.
fn verify_random<M: HistoryModel>(model: &M, mut random: impl FnMut(&mut Source) -> Vec<Operation<Call, Returned>>) {
    let mut source = Source::new(71);
    let mut valid = 0;
    let mut invalid = 0;
    for _ in 0..8_000 {
        let history = random(&mut source);
        let history = record(history, &mut source);
        let report = check_history(model, &history, &Options::default()).expect("a sound history");
        let verify = |verdict: &Verdict| verify_history(model, &history, verdict, LIMIT);
        assert_eq!(verify(&report.verdict), Some(Verification::Verified), "{report:#?} of {history:#?}");
        let Verdict::Valid { order } = report.verdict else {
            invalid += 1;
            continue;
        };
        valid += 1;
        let is_refuted = |verdict| matches!(verify(&verdict), Some(Verification::Refuted { .. }));
        let any: Vec<usize> = (0..history.len()).filter(|_| source.percent(60)).collect();
        assert!(is_refuted(Verdict::Invalid(witness(any.clone()))), "{any:?} of {history:#?}");
        let Some(last) = order.iter().rposition(|part| !part.order.is_empty()) else { continue };
        let mut longer = order.clone();
        let position = *source.pick(&order[last].order);
        longer[last].order.push(position);
        assert!(is_refuted(Verdict::Valid { order: longer }));
        if matches!(history[position].outcome, Outcome::Ok(_)) {
            let mut shorter = order.clone();
            shorter[last].order.retain(|other| *other != position);
            assert!(is_refuted(Verdict::Valid { order: shorter }));
        }
    }
    assert!(valid > 800 && invalid > 800, "{valid} valid, {invalid} invalid");
}

#[test]
fn only_real_evidence_is_accepted_for_registers() {
    for twice_percent in [0, 30] {
        verify_random(&Register::default(), |source| registers::random(source, &registers::SHAPE, twice_percent));
    }
    for increment in [VersionIncrement::One, VersionIncrement::AtLeastOne] {
        let model = VersionedRegister { increment, ..VersionedRegister::default() };
        verify_random(&model, |source| versions::random(&model, source, 30, 20));
    }
    for scope in [Scope::Key, Scope::Map] {
        verify_random(&KeyValue { scope }, |source| key_value::random(source, scope, 60));
    }
}

#[test]
fn only_real_evidence_is_accepted_for_containers() {
    verify_random(&AppendList, |source| append_only::random(AppendList, source, 20));
    verify_random(&GrowSet, |source| append_only::random(GrowSet, source, 20));
    verify_random(&Set::default(), |source| sets::random(&Set::default(), source, 3, 30));
    verify_random(&Queue::Fifo, |source| queues::random(&Queue::Fifo, queues::front, source, 20));
    verify_random(&Bag, |source| queues::random(&Bag, queues::any, source, 20));
}

#[test]
fn only_real_evidence_is_accepted_for_counters() {
    let model = Counter::default();
    for amounts in [&[1][..], &[0, 1, 2, 5], &[-2, 1, 3]] {
        verify_random(&model, |source| counters::random(&model, source, amounts, 50));
    }
}

#[test]
fn only_real_evidence_is_accepted_for_locks() {
    fn lock<M: HistoryModel>(model: &M, shape: locks::Shape) {
        verify_random(model, |source| locks::random(model, source, shape));
    }
    lock(&Mutex, locks::OWNED);
    lock(&OwnedMutex, locks::OWNED);
    lock(&FencedMutex, locks::FENCED);
    lock(&ReentrantMutex { limit: 2 }, locks::OWNED);
    lock(&ReentrantFencedMutex { limit: 2 }, locks::FENCED);
    lock(&Semaphore { permits: 2 }, locks::OWNED);
    lock(&Semaphore { permits: 3 }, locks::OF_SEVERAL);
}
