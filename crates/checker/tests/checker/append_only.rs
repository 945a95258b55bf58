//! Compares lists and sets with brute force.

use rashomon_checker::Operation;
use rashomon_checker::models::{AppendList, AppendOnly, GrowSet};
use rashomon_history::{Call, Key, Returned, Value};

use crate::brute::compare_random;
use crate::source::{Shape, Source, history};

pub(crate) const SHAPE: Shape = Shape { operations_max: 7, times: 14, unknown_percent: 25 };

pub(crate) fn random(model: AppendOnly, source: &mut Source, twice_percent: u64) -> Vec<Operation<Call, Returned>> {
    let key = Key::from("x");
    let call = |source: &mut Source, number: u64| {
        let new = if source.percent(twice_percent) { source.below(3) } else { number } as i64;
        let key = key.clone();
        let value = new.into();
        match model {
            _ if source.percent(50) => Call::Read { key },
            AppendList => Call::Append { key, value },
            GrowSet => Call::Add { key, value },
        }
    };
    let result = |source: &mut Source, state: &Vec<Value>, call: &Call| match call {
        Call::Read { .. } => {
            let mut observed = state.clone();
            if source.percent(10) && !observed.is_empty() {
                let one = source.below(observed.len() as u64);
                let other = source.below(observed.len() as u64);
                match source.below(4) {
                    0 => observed.swap(one as usize, other as usize),
                    1 => drop(observed.remove(one as usize)),
                    2 => observed.push(observed[one as usize].clone()),
                    _ => observed.push(77.into()),
                }
            }
            if observed.is_empty() && source.percent(50) {
                Returned::Value(Value::Nil)
            } else {
                Returned::List(observed)
            }
        }
        _ => Returned::Done,
    };
    history(&model, source, &SHAPE, call, result)
}

#[test]
fn lists_and_sets_agree_with_brute_force() {
    for (model, seed) in [(AppendList, 3), (GrowSet, 4)] {
        let tally = compare_random(&model, seed, 50_000, |source, round| {
            let twice_percent = if round % 4 == 0 { 30 } else { 0 };
            random(model, source, twice_percent)
        });
        assert!(tally.valid > 12_500 && tally.invalid > 6_250 && tally.fast > 37_500, "{model:?}: {tally:?}");
    }
}
