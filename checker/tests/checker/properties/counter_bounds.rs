//! Counters: every selection of the additions that may have happened is tried, and every order of what was seen.

use rashomon_checker::properties::Property;
use rashomon_history::{Call, Key, Operation, Outcome, Returned, Value};

use super::histories::{Tally, check, count, interval, is_failed, is_ok, operation, outcome, over, shuffle, verdict};
use crate::source::Source;

fn random(source: &mut Source) -> Vec<Operation> {
    let mut history = Vec::new();
    let with_negative = source.percent(50);
    let keys = 1 + source.below(2);
    let times = 8 + source.below(20);
    for process in 0..1 + source.below(7) {
        let (invoked, completed) = interval(source, times);
        let key = Key::from(*source.pick(&["a", "b"][..keys as usize]));
        let by = source.below(4) as i64 - if with_negative { 2 } else { 0 };
        let seen = source.below(6) as i64 - if with_negative { 3 } else { 0 };
        let seen = if seen == 0 && source.percent(50) { Value::Nil } else { seen.into() };
        let (call, returned) = if source.percent(40) {
            (Call::Read { key }, Returned::Value(seen))
        } else if source.percent(70) || seen == Value::Nil {
            (Call::Increment { key, by }, Returned::Done)
        } else {
            (Call::Increment { key, by }, Returned::Value(seen))
        };
        history.push(operation(process, call, outcome(source, returned, 20, 15), invoked, completed));
    }
    shuffle(source, &mut history);
    history
}

fn added(operation: &Operation) -> Option<i64> {
    match operation.call {
        Call::Increment { by, .. } => Some(by),
        _ => None,
    }
}

fn seen(operation: &Operation) -> Option<i64> {
    match &operation.outcome {
        Outcome::Ok(Returned::Value(Value::Int(seen))) => Some(*seen),
        Outcome::Ok(Returned::Value(Value::Nil)) => Some(0),
        _ => None,
    }
}

/// All sums that the operation can have seen, if it had to see what was acknowledged before.
fn possible_sums(history: &[Operation], reader: &Operation, is_promised: bool) -> Vec<i64> {
    let others = || {
        let is_other =
            |operation: &&Operation| !std::ptr::eq(*operation, reader) && operation.call.key() == reader.call.key();
        history.iter().filter(is_other).filter_map(|operation| Some((operation, added(operation)?)))
    };
    let is_before = |operation: &Operation| is_promised && is_ok(operation) && over(operation) < reader.invoke_index;
    let before: i64 = others().filter(|(operation, _)| is_before(operation)).map(|(_, by)| by).sum();
    let possible: Vec<i64> = others()
        .filter(|(operation, _)| {
            !is_before(operation) && !is_failed(operation) && operation.invoke_index <= over(reader)
        })
        .map(|(_, by)| by)
        .collect();
    let selections = (0..1u32 << possible.len()).map(|selection| {
        let taken = (0..possible.len()).filter(|place| selection & (1 << place) != 0);
        before + added(reader).unwrap_or(0) + taken.map(|place| possible[place]).sum::<i64>()
    });
    selections.collect()
}

fn is_between_ends(sums: &[i64], seen: i64) -> bool {
    sums.iter().any(|sum| *sum <= seen) && sums.iter().any(|sum| *sum >= seen)
}

#[test]
fn counters_lie_between_the_least_and_the_most_of_all_selections() {
    let mut source = Source::new(22);
    let mut tally = Tally::default();
    for _ in 0..200_000 {
        let history = random(&mut source);
        let is_out = |operation: &&Operation| {
            let sums = possible_sums(&history, operation, true);
            seen(operation).is_some_and(|seen| !is_between_ends(&sums, seen))
        };
        let out = history.iter().filter(is_out).count() as u64;
        let report = check(&Property::CounterBounds, &history);
        assert_eq!(count(&report, "out-of-bounds"), out, "{history:#?}");
        let tells = |reader: &Operation| {
            seen(reader).is_some()
                && history.iter().any(|other| {
                    is_ok(other)
                        && added(other).is_some()
                        && other.call.key() == reader.call.key()
                        && over(other) < reader.invoke_index
                })
        };
        let expected = match out {
            0 if history.iter().any(tells) => "valid",
            0 => "unknown",
            1.. => "invalid",
        };
        assert_eq!(verdict(&report), expected, "{history:#?}");
        tally.add(&report);
    }
    tally.assert_at_least(5_000);
}

#[test]
fn counters_that_converge_show_a_sum_at_the_end() {
    let mut source = Source::new(24);
    let mut tally = Tally::default();
    for _ in 0..100_000 {
        let mut history = random(&mut source);
        for operation in &mut history {
            operation.is_final = source.percent(50);
        }
        let is_out = |operation: &&Operation| {
            let sums = possible_sums(&history, operation, operation.is_final);
            let may_see = |seen| if operation.is_final { sums.contains(&seen) } else { is_between_ends(&sums, seen) };
            seen(operation).is_some_and(|seen| !may_see(seen))
        };
        let out = history.iter().filter(is_out).count() as u64;
        let report = check(&Property::EventualCounter, &history);
        assert_eq!(count(&report, "out-of-bounds"), out, "{history:#?}");
        tally.add(&report);
    }
    tally.assert_at_least(5_000);
}

/// Increments by one that return what they came to, and reads of both counters.
fn random_growing(source: &mut Source) -> Vec<Operation> {
    let mut history = Vec::new();
    for process in 0..2 + source.below(5) {
        let (invoked, completed) = interval(source, 12);
        let (call, returned) = if source.percent(50) {
            let key = Key::from(*source.pick(&["a", "b"]));
            (Call::Increment { key, by: 1 }, Returned::Value((1 + source.below(2) as i64).into()))
        } else {
            let seen = ["a", "b"].map(|key| (Key::from(key), Value::from(source.below(3) as i64)));
            (Call::Read { key: "".into() }, Returned::Map(seen.into()))
        };
        history.push(operation(process, call, outcome(source, returned, 20, 5), invoked, completed));
    }
    shuffle(source, &mut history);
    history
}

/// Whether the operations can be put into an order in which no counter shrinks, and none is brought to a number that it had.
fn has_order(left: &mut Vec<&Operation>, sums: [i64; 2], real_time: bool) -> bool {
    if left.is_empty() {
        return true;
    }
    for place in 0..left.len() {
        let next = left[place];
        if real_time && left.iter().any(|other| over(other) < next.invoke_index) {
            continue;
        }
        let after = match (&next.call, &next.outcome) {
            (Call::Read { .. }, Outcome::Ok(Returned::Map(entries))) => {
                let number = |place: usize| if let Value::Int(number) = entries[place].1 { number } else { 0 };
                Some([number(0), number(1)])
            }
            (Call::Increment { key, .. }, Outcome::Ok(Returned::Value(Value::Int(sum)))) => {
                let counter = usize::from(key.as_str() == "b");
                let mut after = sums;
                after[counter] = *sum;
                (sums[counter] < *sum).then_some(after)
            }
            _ => panic!("{next:?}"),
        };
        let Some(after) = after.filter(|after| sums[0] <= after[0] && sums[1] <= after[1]) else { continue };
        left.remove(place);
        let is_possible = has_order(left, after, real_time);
        left.insert(place, next);
        if is_possible {
            return true;
        }
    }
    false
}

#[test]
fn counters_grow_in_one_order() {
    let mut source = Source::new(25);
    for real_time in [true, false] {
        let mut tally = Tally::default();
        let mut conflicts = 0;
        for _ in 0..50_000 {
            let history = random_growing(&mut source);
            let mut known: Vec<&Operation> = history.iter().filter(|operation| is_ok(operation)).collect();
            let report = check(&Property::Counters { real_time }, &history);
            let expected = u64::from(!has_order(&mut known, [0, 0], real_time));
            assert_eq!(count(&report, "order-conflict"), expected, "{real_time} {history:#?} {report:#?}");
            conflicts += expected;
            tally.add(&report);
        }
        assert!(conflicts > 5_000, "{conflicts}");
        tally.assert_at_least(100);
    }
}
