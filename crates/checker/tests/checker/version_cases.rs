//! Small histories of a register with versions, for its fast path and its sub-histories.

use rashomon_checker::models::VersionedRegister;
use rashomon_checker::{FastPath, Model, Operation, SubHistory};
use rashomon_history::{Call, Returned, Value};

type Step = (Call, Returned);

fn write(value: i64) -> Step {
    (Call::Write { key: "x".into(), value: Value::Int(value) }, Returned::Done)
}

fn read(value: i64) -> Step {
    (Call::Read { key: "x".into() }, Returned::Value(Value::Int(value)))
}

fn not_swapped(from: i64, current: Option<i64>) -> Step {
    let call = Call::Cas { key: "x".into(), from: Value::Int(from), to: Value::Nil };
    (call, Returned::NotSwapped { current: current.map(Value::Int) })
}

/// Adds a version to the result.
fn at(version: u64, (call, returned): Step) -> Step {
    (call, returned.with_version(version))
}

fn in_turn(steps: &[Step]) -> Vec<Operation<Call, Returned>> {
    let operation = |(time, (call, returned))| Operation::new(0, call, returned, time, time + 1);
    (0..).step_by(2).zip(steps.to_vec()).map(operation).collect()
}

fn fast_path(steps: &[Step]) -> FastPath {
    VersionedRegister::default().fast_path(&in_turn(steps).iter().collect())
}

/// Whether the sub-history without the write at this index is legal.
fn is_legal_without(index: usize, steps: &[Step]) -> bool {
    let model = VersionedRegister::default();
    let mut kept = in_turn(steps);
    let dropped = [kept.remove(index)];
    let SubHistory::Weakened(rest) = model.sub_history(&kept.iter().collect(), &dropped.iter().collect()) else {
        panic!("the operations were not weakened")
    };
    let mut rest = rest.iter().flatten();
    rest.try_fold(model.init(), |state, next| model.step(&state, &next.call, next.returned.as_ref())).is_some()
}

#[test]
fn the_fast_path_orders_a_failed_cas() {
    for current in [None, Some(1)] {
        assert_eq!(fast_path(&[at(1, write(1)), at(1, not_swapped(2, current))]), FastPath::Valid(vec![0, 1]));
    }
}

#[test]
fn a_read_without_a_version_gets_that_of_the_last_write() {
    let steps = [at(1, write(1)), at(2, write(1)), read(1)];
    assert_eq!(fast_path(&steps), FastPath::Valid(vec![0, 1, 2]));
}

#[test]
fn one_write_does_not_explain_two_versions() {
    assert!(matches!(fast_path(&[write(1), at(1, read(1)), at(2, read(1))]), FastPath::Invalid(_)));
}

#[test]
fn a_sub_history_with_a_failed_cas_stays_legal() {
    assert!(is_legal_without(1, &[write(1), write(2), at(2, not_swapped(1, None))]));
    assert!(is_legal_without(0, &[write(1), not_swapped(2, Some(1)), not_swapped(2, Some(1)), at(2, write(2))]));
    let cas = || at(2, not_swapped(3, None));
    assert!(is_legal_without(0, &[write(1), write(2), cas(), cas(), at(2, read(2))]));
}

#[test]
fn a_sub_history_keeps_a_failed_cas_that_has_a_version() {
    assert!(!is_legal_without(0, &[write(1), at(2, write(2)), at(2, not_swapped(2, None))]));
}
