//! Verdicts that depend on rare inputs: equal times, repeated values, and names of levels.

use rashomon_checker::catalog::{self, RequestedConsistency};
use rashomon_checker::models::Register;
use rashomon_checker::sequential::check_sequential;
use rashomon_checker::transactions::Consistency;
use rashomon_checker::{
    Algorithm, Checker, Model, NondeterministicModel, Operation, Options, Partition, Recorder, SetsOfStates, SubHistory,
};
use rashomon_history::{Call, Returned, Value};

use crate::catalog::in_turn;
use crate::source::Source;

fn write(value: i64, invoked: u64, completed: u64) -> Operation<Call, Returned> {
    Operation::new(0, Call::Write { key: "x".into(), value: value.into() }, Returned::Done, invoked, completed)
}

fn not_swapped(from: i64, current: Option<i64>, time: u64) -> Operation<Call, Returned> {
    let call = Call::Cas { key: "x".into(), from: from.into(), to: 9.into() };
    Operation::new(1, call, Returned::NotSwapped { current: current.map(Value::Int) }, time, time)
}

#[test]
fn operations_with_equal_times_are_concurrent() {
    let history = [write(1, 0, 1), write(2, 1, 2), write(3, 2, 3)];
    let partition: Partition<'_, _, _> = history.iter().collect();
    let entries: Vec<_> = partition.iter().collect();
    assert!(!entries[0].precedes(entries[1]) && entries[0].precedes(entries[2]));
}

#[test]
fn failed_compare_and_sets_without_a_duration_keep_their_order() {
    for (time, expected) in [(2, true), (3, false)] {
        let history = [write(1, 0, 0), write(2, 1, 9), not_swapped(1, None, 2), not_swapped(2, None, time)];
        assert_eq!(Checker::new(Register::default()).check(&history).unwrap().verdict.is_valid(), expected);
    }
}

#[test]
fn a_failed_cas_does_not_become_a_write_in_a_sub_history() {
    let kept = [not_swapped(2, Some(1), 1)];
    let dropped = [write(1, 0, 0)];
    let rest = Register::default().sub_history(&kept.iter().collect(), &dropped.iter().collect());
    assert!(matches!(rest, SubHistory::Unsound));
}

#[test]
fn compare_and_sets_that_need_each_other_are_not_sequential() {
    let options = Options { algorithm: Algorithm::Search, ..Options::default() };
    let report = check_sequential(&Register::default(), &in_turn("ok cas x [1,2]; ok cas x [2,1]"), &options).unwrap();
    assert!(report.verdict.is_invalid());
}

#[test]
fn a_read_that_ends_with_a_repeated_element_is_not_a_read_of_the_version_before() {
    let history = in_turn(
        r#"ok append x 1; ok append x 2; ok txn - [["r","x",[1,2]]]; ok append x 2; ok write y 1; ok write y 2"#,
    );
    let checked = catalog::Model::ListAppend.check(&Default::default(), &history, &Options::default()).unwrap();
    assert_eq!(checked.is_broken(), None);
}

#[test]
fn serial_histories_with_repeated_values_are_never_invalid() {
    for seed in 0..3000 {
        let mut rng = Source::new(seed);
        let mut lists = [Vec::new(), Vec::new()];
        let mut register = "null".to_owned();
        let mut lines = Vec::new();
        for _ in 0..3 + rng.below(10) {
            let before = (lists.clone(), register.clone());
            let mut steps = Vec::new();
            let outcome = *rng.pick(&["ok", "ok", "ok", "ok", "info", "fail"]);
            for _ in 0..=rng.below(3) {
                let key = rng.below(2) as usize;
                let value = 1 + rng.below(4);
                steps.push(match rng.below(if outcome == "ok" { 6 } else { 3 }) {
                    0 | 1 => {
                        lists[key].push(value.to_string());
                        format!(r#"["append","{key}",{value}]"#)
                    }
                    2 => {
                        register = value.to_string();
                        format!(r#"["w","y",{value}]"#)
                    }
                    3 => format!(r#"["r","y",{register}]"#),
                    _ => format!(r#"["r","{key}",[{}]]"#, lists[key].join(",")),
                });
            }
            if outcome == "fail" || outcome == "info" && rng.below(2) == 0 {
                (lists, register) = before;
            }
            lines.push(format!("{outcome} txn - [{}]", steps.join(",")));
        }
        let text = lines.join("; ");
        let checked = catalog::Model::ListAppend.check(&Default::default(), &in_turn(&text), &Options::default());
        assert_ne!(checked.unwrap().is_broken(), Some(true), "{text}");
    }
}

#[test]
fn levels_are_found_by_name() {
    assert_eq!("linearizable".parse().ok(), Some(RequestedConsistency::Linearizable));
    assert_eq!("PL-2+".parse().ok(), Some(RequestedConsistency::Transactions(Consistency::ConsistentView)));
}

#[test]
fn a_nondeterministic_model_starts_in_any_of_its_initial_states() {
    struct Constant;
    impl NondeterministicModel for Constant {
        type Call = ();
        type Return = u8;
        type State = u8;

        fn init(&self) -> Vec<u8> {
            vec![1, 2]
        }

        fn step(&self, state: &u8, (): &(), returned: Option<&u8>) -> Vec<u8> {
            Vec::from_iter((returned == Some(state)).then_some(*state))
        }
    }
    let checker = Checker::new(SetsOfStates(Constant));
    let reads = |value| checker.check(&[Operation::new(0, (), value, 0, 0)]).unwrap().verdict.is_valid();
    assert_eq!([1, 2, 3].map(reads), [true, true, false]);
}

#[test]
fn the_recorder_accepts_thousands_of_threads() {
    let recorder = Recorder::new();
    for _ in 0..4100 {
        std::thread::scope(|threads| threads.spawn(|| recorder.call((), || ())).join().unwrap());
    }
    recorder.assert_linearizable((), |(), ()| ());
}
