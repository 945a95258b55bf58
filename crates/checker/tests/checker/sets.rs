//! Compares sets with added and removed elements with brute force.

use rashomon_checker::Operation;
use rashomon_checker::models::Set;
use rashomon_history::{Call, Key, Returned, Value};

use crate::brute::{compare_random, is_valid_by_both};
use crate::source::{Shape, Source, history};

const SHAPE: Shape = Shape { operations_max: 7, times: 14, unknown_percent: 15 };
const LONG: Shape = Shape { operations_max: 16, times: 24, unknown_percent: 10 };

/// Random operations on this number of elements, and reads of the whole set.
pub(crate) fn random(
    model: &Set,
    source: &mut Source,
    elements: u64,
    read_percent: u64,
) -> Vec<Operation<Call, Returned>> {
    shaped(model, source, &SHAPE, elements, read_percent)
}

fn shaped(
    model: &Set,
    source: &mut Source,
    shape: &Shape,
    elements: u64,
    read_percent: u64,
) -> Vec<Operation<Call, Returned>> {
    let key = Key::from("s");
    let reported_percent = *source.pick(&[0, 50, 100]);
    let wrong_percent = *source.pick(&[0, 20]);
    let call = |source: &mut Source, _: u64| {
        let key = key.clone();
        let value = Value::Int(source.below(elements) as i64);
        if source.percent(read_percent) {
            return Call::Read { key };
        }
        match source.below(3) {
            0 => Call::Add { key, value },
            1 => Call::Remove { key, value },
            _ => Call::Contains { key, value },
        }
    };
    let result = |source: &mut Source, state: &Vec<Value>, call: &Call| {
        let is_present = |value: &Value| state.contains(value);
        match call {
            Call::Add { value, .. } if source.percent(reported_percent) => {
                Returned::Flag(is_present(value) == source.percent(wrong_percent))
            }
            Call::Remove { value, .. } if source.percent(reported_percent) => {
                Returned::Flag(is_present(value) != source.percent(wrong_percent))
            }
            Call::Contains { value, .. } => Returned::Flag(is_present(value) != source.percent(wrong_percent)),
            Call::Read { .. } => Returned::List(state.clone()),
            _ => Returned::Done,
        }
    };
    history(model, source, shape, call, result)
}

#[test]
fn elements_agree_with_brute_force() {
    let model = Set::of(&[]);
    let tally = compare_random(&model, 14, 50_000, |source, round| {
        let elements = if round % 4 == 0 { 2 } else { 1 };
        random(&model, source, elements, 0)
    });
    assert!(tally.valid > 20_000 && tally.invalid > 7_500 && tally.fast > 48_750, "{tally:?}");
}

#[test]
fn both_algorithms_agree_on_longer_histories_of_an_element() {
    let mut source = Source::new(16);
    let mut verdicts = [0; 2];
    for _ in 0..10_000 {
        let history = shaped(&Set::of(&[]), &mut source, &LONG, 1, 0);
        verdicts[usize::from(is_valid_by_both(&Set::of(&[]), &history))] += 1;
    }
    assert!(verdicts.iter().all(|count| *count > 1_500), "{verdicts:?}");
}

#[test]
fn sets_read_as_a_whole_agree_with_brute_force() {
    let model = Set::default();
    let tally = compare_random(&model, 15, 10_000, |source, _| {
        let read_percent = source.below(40);
        random(&model, source, 3, read_percent)
    });
    assert!(tally.valid > 3_750 && tally.invalid > 1_250, "{tally:?}");
}
