//! Tests that a violation in a long history is shown with as few operations as in a short one.

mod histories;
mod recording;

use std::collections::BTreeSet;

use rashomon_checker::models::{
    AppendList, Bag, Counter, FencedMutex, GrowSet, HistoryModel, KeyValue, Mutex, OwnedMutex, Queue, ReentrantMutex,
    Register, Semaphore, Set, VersionedRegister, check_history, check_set,
};
use rashomon_checker::{Operation as Checked, Options, Witness};
use rashomon_history::{Call, Operation, Outcome, Returned, Value};

use crate::brute::{is_linearizable, sub_history};
use histories::{Bug, churn, compare_and_sets, counter, grow_only, locks, queue, register, versions};

const LENGTHS: [usize; 3] = [100, 1_000, 10_000];

/// The witness, which must be a violation by itself: no order of its operations is legal, whatever the other operations
/// did.
fn witness<M: HistoryModel>(model: &M, history: &[Operation]) -> Witness {
    let report = check_history(model, history, &Options::default()).expect("operations of the model");
    let witness = report.verdict.witness().unwrap_or_else(|| panic!("{}: {report:?}", model.name())).clone();
    if witness.operations.len() <= 8 {
        let operations: Vec<Checked<Call, Returned>> = history.iter().map(checked).collect();
        let positions: Vec<usize> = witness.operations.iter().map(|operation| operation.position).collect();
        let alone = sub_history(model, &operations, &positions).unwrap_or_else(|| panic!("{witness:#?}"));
        assert!(!is_linearizable(model, &alone), "{witness:#?}");
    }
    witness
}

fn checked(operation: &Operation) -> Checked<Call, Returned> {
    let process = operation.process.0;
    let call = operation.call.clone();
    let invoked = operation.invoke_index;
    match (&operation.outcome, operation.complete_index) {
        (Outcome::Ok(returned), Some(completed)) => Checked::new(process, call, returned.clone(), invoked, completed),
        _ => Checked::unknown(process, call, invoked),
    }
}

/// Tests that the witness has at most `max` operations and that the damage is as expected, for every length.
fn expect<M: HistoryModel>(
    model: &M,
    max: usize,
    damage: impl Fn(usize) -> Option<String>,
    history: impl Fn(usize) -> Vec<Operation>,
) {
    for length in LENGTHS {
        let witness = witness(model, &history(length));
        let size = witness.operations.len();
        eprintln!("{}, {length} operations: {size}: {:.300}", model.name(), witness.explanation);
        assert!(size <= max, "{} with {length} operations: {size}: {:.900}", model.name(), witness.explanation);
        assert_eq!(witness.damage.map(|damage| damage.to_string()), damage(length), "{}", model.name());
    }
}

fn unknown(_: usize) -> Option<String> {
    None
}

fn some(text: &str) -> impl Fn(usize) -> Option<String> {
    move |length| Some(text.replace("ALL", &grouped(length)))
}

fn grouped(number: usize) -> String {
    rashomon_history::count(number as u64)
}

#[test]
fn a_lost_element_is_shown_with_its_add_and_a_read_that_misses_it() {
    for returned in [Returned::Done, Returned::Flag(true)] {
        for adds in [100, 400, 10_000] {
            let history = grow_only(adds, |key, value| Call::Add { key, value }, &returned, Bug::Lost);
            let report = check_set(&history, &Options::default()).expect("operations of a set");
            let witness = report.verdict.witness().expect("an element is lost");
            let shown: Vec<&str> =
                witness.operations.iter().map(|operation| history[operation.position].call.f()).collect();
            assert_eq!(shown, ["add", "read"], "{adds} adds: {witness:?}");
            assert!(witness.is_minimal && witness.is_confirmed, "{witness:?}");
            let damage = witness.damage.as_ref().map(ToString::to_string);
            assert_eq!(damage, Some(format!("1 of {} acknowledged elements was lost", grouped(adds))));
        }
    }
}

#[test]
fn registers() {
    for values in [usize::MAX, 7] {
        for bug in [Bug::Stale, Bug::Lost] {
            let history = |length| register(length, values, bug);
            let damage =
                |length| Some(format!("1 of {} reads returned an old value", grouped(reads(&history(length)))));
            expect(&Register::default(), 4, damage, history);
        }
    }
    expect(&Register::default(), 4, some("1 of 1 reads returned an old value"), compare_and_sets);
}

fn reads(history: &[Operation]) -> usize {
    history.iter().filter(|operation| matches!(operation.call, Call::Read { .. })).count()
}

#[test]
fn lists_and_sets() {
    let append = |bug| move |length| grow_only(length, |key, value| Call::Append { key, value }, &Returned::Done, bug);
    expect(&AppendList, 2, some("1 of ALL acknowledged elements was lost"), append(Bug::Lost));
    expect(&AppendList, 2, unknown, append(Bug::Twice));
    let add = |length| grow_only(length, |key, value| Call::Add { key, value }, &Returned::Done, Bug::Twice);
    expect(&GrowSet, 2, unknown, add);
    for reports_changes in [false, true] {
        let history = |length| churn(length, reports_changes);
        let damage = |length| {
            let elements = |f: &str| -> BTreeSet<Value> {
                let calls = history(length).into_iter().map(|operation| operation.call).filter(|call| call.f() == f);
                calls
                    .filter_map(|call| match call {
                        Call::Add { value, .. } | Call::Remove { value, .. } => Some(value),
                        _ => None,
                    })
                    .collect()
            };
            let left = elements("add").difference(&elements("remove")).count();
            Some(format!("1 of {left} acknowledged elements was lost"))
        };
        expect(&Set::default(), 2, damage, history);
    }
}

#[test]
fn texts() {
    let unique = |number| format!("<{number}>");
    expect(&KeyValue::default(), 2, unknown, |length| histories::texts(length, unique, 1_000));
    expect(&KeyValue::default(), 2, unknown, |length| histories::texts(length, unique, usize::MAX));
    // Some numbers are part of others.
    expect(&KeyValue::default(), 3, unknown, |length| histories::texts(length, |number| number.to_string(), 1_000));
}

#[test]
fn counters() {
    for (amounts, between_reads) in [(&[1][..], 10), (&[1], 1_000_000), (&[1, 2, 5], 10), (&[1, 2, 5], 1_000_000)] {
        for bug in [Bug::Lost, Bug::Twice] {
            for length in LENGTHS {
                let witness = witness(&Counter::default(), &counter(length, amounts, between_reads, bug));
                let size = witness.operations.len();
                let what = format!("{bug:?} of {amounts:?}, {length} operations, {between_reads} between reads");
                eprintln!("{what}: {size}: {:.300}", witness.explanation);
                assert!(size <= 12, "{what}: {size}: {:.900}", witness.explanation);
            }
        }
    }
    let lost = |length| counter(length, &[1], 10, Bug::Lost);
    expect(&Counter::default(), 12, some("1 of ALL acknowledged increments was lost"), lost);
}

#[test]
fn queues() {
    let damage = |length: usize| Some(format!("1 of {} acknowledged elements was lost", grouped(length / 2)));
    expect(&Queue::Fifo, 4, damage, |length| queue(length, Bug::Lost));
    expect(&Bag, 2, damage, |length| queue(length, Bug::Lost));
    expect(&Queue::Fifo, 4, unknown, |length| queue(length, Bug::Twice));
    expect(&Bag, 3, unknown, |length| queue(length, Bug::Twice));
}

#[test]
fn registers_with_versions() {
    // After the write that was lost, two reads still return the value before it.
    for (bug, old) in
        [(Bug::Stale, "1 of READS reads returned an old value"), (Bug::Lost, "2 of READS reads returned old values")]
    {
        let history = |length| versions(length, bug);
        let damage = |length| Some(old.replace("READS", &grouped(reads(&history(length)))));
        expect(&VersionedRegister::default(), 4, damage, history);
    }
}

#[test]
fn locks_and_semaphores() {
    expect(&Mutex, 4, unknown, |length| locks(length, false));
    expect(&OwnedMutex, 4, unknown, |length| locks(length, false));
    expect(&ReentrantMutex { limit: 2 }, 4, unknown, |length| locks(length, false));
    expect(&FencedMutex, 4, unknown, |length| locks(length, true));
    expect(&Semaphore { permits: 1 }, 4, unknown, |length| locks(length, false));
}
