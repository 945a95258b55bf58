//! Compares counters with brute force.

use rashomon_checker::Operation;
use rashomon_checker::models::Counter;
use rashomon_history::{Call, Key, Returned, Value};

use crate::brute::{compare_random, is_valid_by_both};
use crate::source::{Shape, Source, history};

const SHAPE: Shape = Shape { operations_max: 7, times: 14, unknown_percent: 20 };
const LONG: Shape = Shape { operations_max: 14, times: 24, unknown_percent: 10 };

/// Random reads and additions of these amounts. `reported_percent` is the share of increments that return the new value.
pub(crate) fn random(
    model: &Counter,
    source: &mut Source,
    amounts: &[i64],
    reported_percent: u64,
) -> Vec<Operation<Call, Returned>> {
    shaped(model, source, &SHAPE, amounts, reported_percent)
}

fn shaped(
    model: &Counter,
    source: &mut Source,
    shape: &Shape,
    amounts: &[i64],
    reported_percent: u64,
) -> Vec<Operation<Call, Returned>> {
    let key = Key::from("c");
    let wrong_percent = *source.pick(&[0, 0, 10]);
    let call = |source: &mut Source, _: u64| {
        let key = key.clone();
        let by = *source.pick(amounts);
        match source.below(10) {
            0..4 => Call::Read { key },
            4 => Call::Add { key, value: by.into() },
            _ => Call::Increment { key, by },
        }
    };
    let result = |source: &mut Source, state: &i128, call: &Call| {
        let wrong = if source.percent(wrong_percent) { *source.pick(&[-1, 1, 2]) } else { 0 };
        let reported = |by: i64| Returned::Value(Value::Int(i64::try_from(*state).expect("small") + by + wrong));
        match call {
            Call::Increment { by, .. } if source.percent(reported_percent) => reported(*by),
            Call::Read { .. } if *state == 0 && wrong == 0 && source.percent(50) => Returned::Value(Value::Nil),
            Call::Read { .. } => reported(0),
            _ => Returned::Done,
        }
    };
    history(model, source, shape, call, result)
}

#[test]
fn additions_of_one_agree_with_brute_force() {
    let model = Counter { initial: 0 };
    let tally = compare_random(&model, 17, 50_000, |source, round| {
        let reported_percent = [0, 30, 100][round % 3];
        random(&model, source, &[1], reported_percent)
    });
    assert!(tally.valid > 20_000 && tally.invalid > 7_500 && tally.fast == 50_000, "{tally:?}");
}

#[test]
fn additions_of_different_amounts_agree_with_brute_force() {
    let model = Counter { initial: 3 };
    let tally = compare_random(&model, 18, 25_000, |source, round| {
        let reported_percent = [0, 30, 100][round % 3];
        let amounts = [&[2][..], &[0, 1, 2], &[1, 2, 5], &[2, 4], &[-1, 1, 2]][round % 5];
        random(&model, source, amounts, reported_percent)
    });
    assert!(tally.valid > 10_000 && tally.invalid > 3_750 && tally.fast > 15_000, "{tally:?}");
}

#[test]
fn both_algorithms_agree_on_longer_histories_of_a_counter() {
    let mut source = Source::new(19);
    let mut verdicts = [0; 2];
    for round in 0..20_000 {
        let history = shaped(&Counter::default(), &mut source, &LONG, &[1], [0, 30][round % 2]);
        verdicts[usize::from(is_valid_by_both(&Counter::default(), &history))] += 1;
    }
    assert!(verdicts.iter().all(|count| *count > 4_000), "{verdicts:?}");
}
