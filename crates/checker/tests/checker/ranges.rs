//! Range reads and deletes, alone and in transactions. The brute force here shares no code with the models.

use std::collections::BTreeMap;

use rashomon_checker::catalog::{Checked, Model, ModelReport, Parameters};
use rashomon_checker::models::OrderedMap;
use rashomon_checker::transactions::{Consistency, TransactionReport};
use rashomon_checker::verify::Verification;
use rashomon_checker::{Kind, Options};
use rashomon_history::{
    Call, Key, KeyRange, MicroOp, Operation, Outcome, ProcessId, Returned, Time, Value, parse_history,
};

use crate::brute::compare_random;
use crate::source::{self, Shape, Source};

type Rows = BTreeMap<Key, Value>;

const BOUNDS: [&str; 5] = ["a", "b", "c", "d", "e"];

fn random_range(source: &mut Source) -> KeyRange {
    let start = source.below(3) as usize;
    KeyRange { start: BOUNDS[start].into(), end: (*source.pick(&BOUNDS[start..])).into() }
}

fn rows_in(rows: &Rows, range: &KeyRange) -> Vec<(Key, Value)> {
    rows.range(range.start.clone()..range.end.clone()).map(|(key, value)| (key.clone(), value.clone())).collect()
}

fn put(rows: &mut Rows, key: &Key, value: &Value) {
    match value {
        Value::Nil => rows.remove(key),
        value => rows.insert(key.clone(), value.clone()),
    };
}

fn execute(rows: &mut Rows, call: &Call) -> Returned {
    match call {
        Call::Read { key } => return Returned::Value(rows.get(key).cloned().unwrap_or_default()),
        Call::ReadRange(range) => return Returned::Map(rows_in(rows, range)),
        Call::Write { key, value } => put(rows, key, value),
        Call::Delete { key } => put(rows, key, &Value::Nil),
        Call::DeleteRange(range) => rows_in(rows, range).iter().for_each(|(key, _)| put(rows, key, &Value::Nil)),
        Call::Txn { ops } => {
            let step = |op: &MicroOp| match op {
                MicroOp::ReadRange { range, .. } => {
                    MicroOp::ReadRange { range: range.clone(), observed: Some(rows_in(rows, range)) }
                }
                MicroOp::Write { key, value } => {
                    put(rows, key, value);
                    op.clone()
                }
                _ => unreachable!(),
            };
            return Returned::Txn(ops.iter().map(step).collect());
        }
        _ => unreachable!(),
    }
    Returned::Done
}

fn operation(process: u64, call: Call, outcome: Outcome, invoked: u64, completed: u64) -> Operation {
    Operation {
        process: ProcessId(process),
        node: None,
        responding_node: None,
        is_final: false,
        call,
        outcome,
        invoked: Time(invoked),
        completed: Some(Time(completed)),
        invoke_index: invoked,
        complete_index: Some(completed),
        log: None,
    }
}

/// Tries all orders that `precedes` allows. `is_legal` gets an operation, and those before it.
fn has_order<'a>(
    done: &[&'a Operation],
    left: &[&'a Operation],
    precedes: fn(&Operation, &Operation) -> bool,
    is_legal: fn(&[&Operation], &Operation) -> bool,
) -> bool {
    let is_ok = |operation: &Operation| matches!(operation.outcome, Outcome::Ok(_));
    !left.iter().any(|operation| is_ok(operation))
        || left.iter().enumerate().any(|(index, next)| {
            !matches!(next.outcome, Outcome::Fail(_))
                && !left.iter().any(|other| is_ok(other) && precedes(other, next))
                && (!is_ok(next) || is_legal(done, next))
                && has_order(
                    &[done, &[next]].concat(),
                    &[&left[..index], &left[index + 1..]].concat(),
                    precedes,
                    is_legal,
                )
        })
}

fn in_real_time(one: &Operation, other: &Operation) -> bool {
    one.complete_index < Some(other.invoke_index)
}

fn result_after(done: &[&Operation], next: &Operation) -> Returned {
    let mut rows = Rows::new();
    done.iter().for_each(|operation| drop(execute(&mut rows, &operation.call)));
    execute(&mut rows, &next.call)
}

fn is_serial(done: &[&Operation], next: &Operation) -> bool {
    next.outcome.returned() == Some(&result_after(done, next))
}

fn written_keys(operation: &Operation) -> Vec<&Key> {
    let Call::Txn { ops } = &operation.call else { unreachable!() };
    ops.iter().filter(|op| matches!(op, MicroOp::Write { .. })).map(MicroOp::key).collect()
}

fn has_snapshot(done: &[&Operation], next: &Operation) -> bool {
    let conflicts = |other: &&Operation| written_keys(other).iter().any(|key| written_keys(next).contains(key));
    (0..=done.len()).any(|start| !done[start..].iter().any(conflicts) && is_serial(&done[..start], next))
}

/// Repeatable read: only the rows that were returned must be current.
fn has_current_rows(done: &[&Operation], next: &Operation) -> bool {
    let (Some(Returned::Txn(read)), Returned::Txn(current)) = (next.outcome.returned(), result_after(done, next))
    else {
        unreachable!()
    };
    read.iter().zip(&current).all(|steps| match steps {
        (MicroOp::ReadRange { observed: Some(read), .. }, MicroOp::ReadRange { observed: Some(current), .. }) => {
            read.iter().all(|row| current.contains(row))
        }
        _ => true,
    })
}

/// The verifier must agree with the result.
fn check(history: &[Operation], model: Model, level: &str) -> Checked {
    let parameters = Parameters { consistency: Some(level.parse().unwrap()), ..Parameters::default() };
    let checked = model.check(&parameters, history, &Options::default()).unwrap();
    assert_eq!(checked.verification, Some(Verification::Verified), "{level}: {checked:#?} of {history:#?}");
    checked
}

fn random_call(source: &mut Source, number: u64) -> Call {
    let key = Key::from(*source.pick(&BOUNDS[..3]));
    match source.below(12) {
        0 => Call::Read { key },
        1 => Call::Delete { key },
        2 => Call::Write { key, value: source.pick(&[Value::Nil, 0.into()]).clone() },
        3 | 4 => Call::DeleteRange(random_range(source)),
        5..=7 => Call::Write { key, value: (number as i64).into() },
        _ => Call::ReadRange(random_range(source)),
    }
}

fn random_history(model: &OrderedMap, source: &mut Source) -> Vec<rashomon_checker::Operation<Call, Returned>> {
    let shape = Shape { operations_max: 8, times: 24, unknown_percent: 15 };
    source::history(model, source, &shape, random_call, |source, rows, call| {
        let mut rows = rows.clone();
        if source.percent(40) {
            put(&mut rows, &(*source.pick(&BOUNDS[..3])).into(), source.pick(&[Value::Nil, 0.into(), 1.into()]));
        }
        execute(&mut rows, call)
    })
}

fn one_object() -> OrderedMap {
    OrderedMap::of([&Call::ReadRange(("a".into(), "z".into()).into())])
}

#[test]
fn witnesses_of_ranges_agree_with_brute_force() {
    let tally = compare_random(&one_object(), 1, 1_500, |source, _| random_history(&one_object(), source));
    assert!(tally.valid > 300 && tally.invalid > 200, "{tally:?}");
}

#[test]
fn ranges_are_checked_like_one_map() {
    let mut source = Source::new(2);
    let mut invalid = 0;
    for _ in 0..1_500 {
        let history = random_history(&one_object(), &mut source).into_iter().zip(0..).map(|(random, index)| {
            // The generator may have swapped the results of different calls.
            let is_possible = |returned: &Returned| {
                std::mem::discriminant(returned) == std::mem::discriminant(&execute(&mut Rows::new(), &random.call))
            };
            let outcome = random.returned.clone().filter(is_possible).map_or(Outcome::Info(String::new()), Outcome::Ok);
            let completed = random.completed.min(99) * 20 + 10 + index;
            operation(index, random.call, outcome, random.invoked * 20 + index, completed)
        });
        let history: Vec<Operation> = history.collect();
        let all: Vec<&Operation> = history.iter().collect();
        let is_broken = |level| check(&history, Model::Range, level).is_broken();
        let expected = !has_order(&[], &all, in_real_time, is_serial);
        assert_eq!(is_broken("linearizable"), Some(expected), "{history:#?}");
        // Each operation has a process of its own.
        assert_eq!(is_broken("sequential"), Some(!has_order(&[], &all, |_, _| false, is_serial)), "{history:#?}");
        invalid += usize::from(expected);
    }
    assert!((200..1_200).contains(&invalid), "{invalid}");
}

/// Transactions that read from recent snapshots, and sometimes from another one in each step.
fn random_transactions(source: &mut Source) -> Vec<Operation> {
    let mut snapshots = vec![Rows::new()];
    let mut history = Vec::new();
    let mut last_value = 0;
    for number in 0..2 + source.below(4) {
        let mut latest = snapshots.last().unwrap().clone();
        let mut ops = Vec::new();
        for _ in 0..=source.below(4) {
            last_value += 1;
            let keys: Vec<&Key> = latest.keys().collect();
            ops.push(match source.below(5) {
                0 if !keys.is_empty() => MicroOp::Write { key: (*source.pick(&keys)).clone(), value: Value::Nil },
                1 | 2 => {
                    let key = format!("{}{}", source.pick(&BOUNDS[..2]), source.below(4)).into();
                    MicroOp::Write { key, value: last_value.into() }
                }
                _ => MicroOp::ReadRange { range: random_range(source).into(), observed: None },
            });
        }
        let mut snapshot = source.pick(&snapshots).clone();
        let mut done = Vec::new();
        for end in 1..=ops.len() {
            if source.percent(15) {
                snapshot = source.pick(&snapshots).clone();
            }
            let Returned::Txn(steps) = execute(&mut snapshot.clone(), &Call::Txn { ops: ops[..end].to_vec() }) else {
                unreachable!()
            };
            done.extend(steps.last().cloned());
        }
        let call = Call::Txn { ops };
        let outcome = match source.below(12) {
            0 => Outcome::Fail(String::new()),
            1 => Outcome::Info(String::new()),
            _ => Outcome::Ok(Returned::Txn(done)),
        };
        if matches!(outcome, Outcome::Ok(_)) || source.percent(50) {
            execute(&mut latest, &call);
            snapshots.push(latest);
        }
        history.push(operation(number, call, outcome, number * 10, number * 10 + 5 + 10 * source.below(3)));
    }
    history
}

#[test]
fn transactions_with_ranges_agree_with_brute_force() {
    let mut source = Source::new(3);
    let mut verdicts = BTreeMap::<_, usize>::new();
    for _ in 0..2_000 {
        let history = random_transactions(&mut source);
        let all: Vec<&Operation> = history.iter().collect();
        let expected = [
            ("strict-serializable", has_order(&[], &all, in_real_time, is_serial)),
            ("serializable", has_order(&[], &all, |_, _| false, is_serial)),
            ("snapshot-isolation", has_order(&[], &all, |_, _| false, has_snapshot)),
            ("repeatable-read", has_order(&[], &all, |_, _| false, has_current_rows)),
        ];
        for (level, is_valid) in expected {
            let checked = check(&history, Model::RangeTxn, level);
            assert_eq!(checked.is_broken(), Some(!is_valid), "{level}: {checked:#?} of {history:#?}");
            let ModelReport::Transactions(report) = checked.result else { unreachable!() };
            for broken in [report.ruled_out, report.also_ruled_out].concat() {
                assert!(!expected.contains(&(broken.name(), true)), "{level} rules out {broken}: {history:#?}");
            }
        }
        *verdicts.entry(expected.map(|(_, is_valid)| is_valid)).or_default() += 1;
    }
    // Each level makes a difference.
    for count in 0..=4 {
        let verdict: [bool; 4] = std::array::from_fn(|index| index >= count);
        assert!(verdicts.get(&verdict) >= Some(&3), "{verdicts:?}");
    }
}

/// A history file with these completions, one after the other.
fn from_file(completions: &[&str]) -> Vec<Operation> {
    let events = completions.iter().zip(0..).map(|(fields, process)| {
        let call = if fields.contains("read-range") { fields.split(r#","value""#).next().unwrap() } else { fields };
        let time = process * 2_000_000;
        format!(
            "{{\"time\":{time},\"process\":{process},\"type\":\"invoke\",{call}}}\n\
             {{\"time\":{},\"process\":{process},\"type\":\"ok\",{fields}}}\n",
            time + 1_000_000
        )
    });
    parse_history("history.jsonl".as_ref(), events.collect::<String>().as_bytes()).unwrap().operations().to_vec()
}

#[test]
fn a_phantom_is_named_with_few_operations() {
    let writes = [r#""f":"write","key":"a","value":1"#, r#""f":"write","key":"b","value":2"#];
    let deletes = [r#""f":"delete-range","key":"b","end":"c""#, r#""f":"write","key":"c","value":3"#];
    for (found, positions, expected) in [
        (r#"{"a":1}"#, &[3, 4][..], "lacked c, although a client had written 3 to it 1.00 ms earlier"),
        (r#"{"a":1,"b":2,"c":3}"#, &[1, 2, 4], "returned b = 2, although a client had deleted it 3.00 ms earlier"),
        (r#"{"a":1,"c":3,"d":4}"#, &[4], "returned d = 4, which is outside of the range"),
    ] {
        let read = format!(r#""f":"read-range","key":"a","end":"d","value":{found}"#);
        let history = from_file(&[&writes[..], &deletes, &[&read]].concat());
        let checked = check(&history, Model::infer(&history).unwrap(), "linearizable");
        let ModelReport::Linearizability(report) = checked.result else { unreachable!() };
        let witness = report.verdict.witness().unwrap();
        assert_eq!(witness.summary, format!("phantom: a read of the range [a, d) {expected}"));
        assert_eq!((witness.kind, &crate::histories::positions(witness)[..]), (Kind::Phantom, positions));
    }
}

#[test]
fn the_read_that_missed_a_key_is_named_even_if_only_a_later_read_proves_it() {
    let mut history = from_file(&[
        r#""f":"delete-range","key":"a","end":"c""#,
        r#""f":"write","key":"b","value":2"#,
        r#""f":"read-range","key":"a","end":"c","value":{}"#,
        r#""f":"read-range","key":"b","end":"c","value":{"b":2}"#,
    ]);
    history[0].outcome = Outcome::Info("timeout".into());
    let ModelReport::Linearizability(report) = check(&history, Model::Range, "linearizable").result else {
        unreachable!()
    };
    assert_eq!(
        report.verdict.witness().unwrap().summary,
        "phantom: a read of the range [a, c) lacked b, although a client had written 2 to it 1.00 ms earlier, and a later read returned 2"
    );
}

fn transactions(steps: &[&str], level: &str) -> TransactionReport {
    let fields: Vec<String> = steps.iter().map(|steps| format!(r#""f":"txn","value":[{steps}]"#)).collect();
    let history = from_file(&fields.iter().map(String::as_str).collect::<Vec<_>>());
    match check(&history, Model::infer(&history).unwrap(), level).result {
        ModelReport::Transactions(report) => report,
        other => panic!("{other:?}"),
    }
}

#[test]
fn phantoms_only_violate_the_levels_that_forbid_them() {
    let write_skew = [r#"["range",["a","c"],{}],["w","a",1]"#, r#"["range",["a","b"],{}],["w","b",2]"#];
    let appears = [r#"["w","a",1]"#, r#"["range",["a","c"],{}],["range",["a","c"],{"a":1}]"#];
    let disappears = [
        r#"["w","a",1]"#,
        r#"["w","a",null],["w","b",2]"#,
        r#"["range",["a","b"],{"a":1}],["range",["a","c"],{"b":2}]"#,
    ];
    for (steps, forbidden_by, allowed_by, expected) in [
        (&write_skew[..], "serializable", "snapshot-isolation", "which another transaction inserted"),
        (&appears, "snapshot-isolation", "read-committed", "a appeared in the range [a, c) between two reads"),
        (&disappears, "snapshot-isolation", "read-committed", "a disappeared from the range [a, c) between two reads"),
    ] {
        let report = transactions(steps, forbidden_by);
        let anomaly = report.anomalies.iter().find(|anomaly| anomaly.is_forbidden).unwrap();
        assert!(anomaly.phantom.as_ref().is_some_and(|phantom| phantom.contains(expected)), "{anomaly:#?}");
        assert!(![report.ruled_out, report.also_ruled_out].concat().contains(&Consistency::RepeatableRead));
        for level in [allowed_by, "repeatable-read"] {
            assert!(transactions(steps, level).anomalies.iter().all(|anomaly| !anomaly.is_forbidden), "{level}");
        }
    }
}

#[test]
fn appends_and_keys_that_a_range_has_twice_or_must_not_have_never_pass() {
    let history =
        from_file(&[r#""f":"txn","value":[["append","a",1]]"#, r#""f":"txn","value":[["range",["a","z"],{}]]"#]);
    let error = Model::RangeTxn.check(&Parameters::default(), &history, &Options::default()).unwrap_err();
    assert!(error.to_string().contains("txn with the steps r, w and range"), "{error}");
    let twice = concat!(
        r#"{"time":0,"process":0,"type":"invoke","f":"read-range","key":"a","end":"z"}"#,
        "\n",
        r#"{"time":1,"process":0,"type":"ok","f":"read-range","key":"a","end":"z","value":{"a":2,"a":1}}"#,
        "\n"
    );
    let error = parse_history("history.jsonl".as_ref(), twice.as_bytes()).unwrap_err().to_string();
    assert!(error.contains("the key \"a\" twice"), "{error}");
    for outside in [r#"["range",["a","c"],{"d":1}]"#, r#"["range",["a","c"],{"d":null}]"#] {
        assert!(!transactions(&[r#"["w","d",1]"#, outside], "read-committed").anomalies.is_empty(), "{outside}");
    }
}
