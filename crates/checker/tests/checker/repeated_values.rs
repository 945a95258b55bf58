//! Sequential consistency of long histories whose values repeat.

use std::time::Duration;

use rashomon_checker::models::{AppendList, GrowSet, HistoryModel, Register};
use rashomon_checker::sequential::check_sequential;
use rashomon_checker::verify::{Verification, verify_sequential};
use rashomon_checker::{Options, Verdict};
use rashomon_history::{Call, Key, Operation, Outcome, Returned, Value};

use crate::properties::histories::operation;
use crate::source::Source;

const KEYS: [&str; 3] = ["x", "y", "z"];

/// Runs a random operation. It gets all states so far, and the index of the last one that its client observed.
type Apply<S> = fn(&mut Source, &mut Vec<S>, &mut usize) -> (Call, Returned);

/// A history of a store with one log of writes. Reads lag behind the log, but never go back.
fn lagging_store<S: Default>(apply: Apply<S>, operations: usize, clients: u64, unknown_percent: u64) -> Vec<Operation> {
    let mut source = Source::new(clients);
    let mut log = vec![S::default()];
    let mut history: Vec<Operation> = Vec::new();
    // For each client: its process, its index in the log, and the invocation and result of its open operation.
    let mut all: Vec<_> = (0..clients).map(|process| (process, 0, None, None)).collect();
    for time in 0.. {
        if history.len() >= operations && all.iter().all(|(_, _, invoked, _)| Option::is_none(invoked)) {
            break;
        }
        let (process, index, invoked, result) = &mut all[source.below(clients) as usize];
        match (*invoked, result.take()) {
            (None, _) if history.len() < operations => *invoked = Some(time),
            (None, _) => {}
            (Some(_), None) => *result = Some(apply(&mut source, &mut log, index)),
            (Some(start), Some((call, returned))) => {
                let is_unknown = source.percent(unknown_percent);
                let outcome = if is_unknown { Outcome::Info("timed out".into()) } else { Outcome::Ok(returned) };
                history.push(operation(*process, call, outcome, start, time));
                (*process, *invoked) = (*process + clients * u64::from(is_unknown), None);
            }
        }
    }
    history.sort_by_key(|operation| operation.invoke_index);
    history
}

fn lag(source: &mut Source, states: usize, index: &mut usize) -> usize {
    *index = states.saturating_sub(1 + source.below(20) as usize).max(*index);
    *index
}

/// A list with ten different elements, or a set with 200.
fn collection<const IS_SET: bool>(
    source: &mut Source,
    log: &mut Vec<Vec<Value>>,
    index: &mut usize,
) -> (Call, Returned) {
    let key = Key::from("x");
    let value = Value::Int(source.below(if IS_SET { 200 } else { 10 }) as i64);
    if source.percent(50) {
        return (Call::Read { key }, Returned::List(log[lag(source, log.len(), index)].clone()));
    }
    let mut state = log[log.len() - 1].clone();
    state.extend((!IS_SET || !state.contains(&value)).then(|| value.clone()));
    *index = log.len();
    log.push(state);
    (if IS_SET { Call::Add { key, value } } else { Call::Append { key, value } }, Returned::Done)
}

/// Three registers with ten values.
fn registers(source: &mut Source, log: &mut Vec<[Value; 3]>, index: &mut usize) -> (Call, Returned) {
    let register = source.below(3) as usize;
    let mut state = log[log.len() - 1].clone();
    let key = Key::from(KEYS[register]);
    let value = Value::Int(source.below(10) as i64);
    if source.percent(60) {
        return (Call::Read { key }, Returned::Value(log[lag(source, log.len(), index)][register].clone()));
    }
    let from = std::mem::replace(&mut state[register], value.clone());
    *index = log.len();
    log.push(state);
    match source.below(10) {
        0..7 => (Call::Write { key, value }, Returned::Done),
        7 => (Call::Cas { key, from, to: value }, Returned::Swapped),
        _ => {
            log[*index][register] = from;
            (Call::Cas { key, from: 99.into(), to: value }, Returned::NotSwapped { current: None })
        }
    }
}

fn check(model: &impl HistoryModel, history: &[Operation]) -> Verdict {
    let options = Options { time_budget: Some(Duration::from_secs(300)), ..Options::default() };
    let verdict = check_sequential(model, history, &options).unwrap().verdict;
    let verification = verify_sequential(model, history, &verdict, Duration::MAX);
    assert_eq!(verification, Some(Verification::Verified), "{verdict:#?}");
    verdict
}

#[test]
fn thousands_of_operations_of_a_lagging_store_are_valid() {
    for (clients, unknown_percent) in [(5, 0), (30, 2), (100, 0)] {
        assert!(
            check(&Register::default(), &lagging_store(registers, 3_000, clients, unknown_percent)).is_valid(),
            "{clients} clients"
        );
    }
}

#[test]
fn lists_and_sets_of_a_lagging_store_are_valid() {
    assert!(check(&GrowSet, &lagging_store(collection::<true>, 2_000, 30, 2)).is_valid());
    assert!(check(&AppendList, &lagging_store(collection::<false>, 2_000, 10, 0)).is_valid());
}

/// Replaces calls in the middle of the history. A process gets a write for a positive value, and a read for a negative
/// one.
fn plant(history: &mut [Operation], processes: &[&[(&str, i64)]]) {
    for (process, steps) in (0..).zip(processes) {
        let own = history.iter_mut().skip(500).filter(|operation| operation.process.0 == process);
        for (operation, (key, value)) in own.zip(*steps) {
            let key = Key::from(*key);
            (operation.call, operation.outcome) = match *value {
                value @ 0.. => (Call::Write { key, value: value.into() }, Outcome::Ok(Returned::Done)),
                value => (Call::Read { key }, Outcome::Ok(Returned::Value((-value).into()))),
            };
        }
    }
}

#[test]
fn contradictions_between_repeated_values_are_found_among_thousands_of_operations() {
    let too_many_changes: &[&[(&str, i64)]] =
        &[&[("x", 11), ("x", 12), ("x", 11), ("x", 12)], &[("x", -11), ("x", -12), ("x", -11), ("x", -12), ("x", -11)]];
    let each_misses_the_other: &[&[(&str, i64)]] = &[
        &[("x", 11), ("x", 11), ("x", 12), ("x", 12), ("y", -11)],
        &[("y", 11), ("y", 11), ("y", 12), ("y", 12), ("x", -11)],
    ];
    for planted in [too_many_changes, each_misses_the_other] {
        let mut history = lagging_store(registers, 2_000, 30, 0);
        plant(&mut history, planted);
        let verdict = check(&Register::default(), &history);
        let witness = verdict.witness().expect("a contradiction");
        assert!(witness.operations.len() <= 10 && witness.is_confirmed, "{witness:#?}");
    }
}

#[test]
fn a_value_is_not_replaced_more_often_than_it_was_written() {
    let cas = |index: u64| {
        let (from, to) = if index == 1_001 { (0, 1) } else { (index as i64 % 2, 1 - index as i64 % 2) };
        let call = Call::Cas { key: "x".into(), from: from.into(), to: to.into() };
        operation(index % 31, call, Outcome::Ok(Returned::Swapped), 2 * index, 2 * index + 1)
    };
    let history: Vec<Operation> = (0..2_001).map(cas).collect();
    let options = Options { time_budget: Some(Duration::from_secs(300)), ..Options::default() };
    let report = check_sequential(&Register { initial: 0.into() }, &history, &options).unwrap();
    assert!(report.verdict.is_invalid(), "{report:#?}");
}
