//! Random small histories.

use rashomon_checker::{Model, Operation};

/// A random number generator: SplitMix64.
pub(crate) struct Source(u64);

impl Source {
    pub(crate) fn new(seed: u64) -> Self {
        Self(seed)
    }

    pub(crate) fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut word = self.0;
        word = (word ^ (word >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        word = (word ^ (word >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        word ^ (word >> 31)
    }

    /// A number from 0 to `end - 1`.
    pub(crate) fn below(&mut self, end: u64) -> u64 {
        self.next() % end
    }

    pub(crate) fn percent(&mut self, percent: u64) -> bool {
        self.below(100) < percent
    }

    pub(crate) fn pick<'a, T>(&mut self, all: &'a [T]) -> &'a T {
        &all[self.below(all.len() as u64) as usize]
    }

    /// Histories are shuffled, because the result of the checker must not depend on the order of the operations.
    pub(crate) fn shuffle<T>(&mut self, all: &mut [T]) {
        for index in (1..all.len()).rev() {
            all.swap(index, self.below(index as u64 + 1) as usize);
        }
    }
}

pub(crate) struct Shape {
    pub(crate) operations_max: u64,
    /// Times are below this number. A small number causes many ties.
    pub(crate) times: u64,
    pub(crate) unknown_percent: u64,
}

/// A history of a real object: every operation takes effect at some time in its interval. Half of the histories are
/// then altered: intervals are moved and results are swapped. `call` chooses a call, and `result` returns its result in
/// a state.
pub(crate) fn history<M: Model>(
    model: &M,
    source: &mut Source,
    shape: &Shape,
    mut call: impl FnMut(&mut Source, u64) -> M::Call,
    mut result: impl FnMut(&mut Source, &M::State, &M::Call) -> M::Return,
) -> Vec<Operation<M::Call, M::Return>> {
    let length = 1 + source.below(shape.operations_max);
    let mut linearization_points: Vec<u64> = (0..length).map(|_| source.below(shape.times)).collect();
    linearization_points.sort_unstable();
    let width = if source.percent(50) { 3 } else { shape.times };
    let mut state = model.init();
    let mut history = Vec::new();
    for (number, linearization_point) in linearization_points.into_iter().enumerate() {
        let call = call(source, number as u64);
        let invoked = linearization_point - source.below(linearization_point + 1).min(source.below(width));
        let completed = linearization_point + source.below(shape.times - linearization_point).min(source.below(width));
        let is_unknown = source.percent(shape.unknown_percent);
        let returned = result(source, &state, &call);
        let happened = !(is_unknown && source.percent(50));
        if happened && let Some(next) = model.step(&state, &call, Some(&returned)) {
            state = next;
        }
        let process = source.below(5);
        history.push(if is_unknown {
            Operation::unknown(process, call, invoked)
        } else {
            Operation::new(process, call, returned, invoked, completed)
        });
    }
    if source.percent(70) {
        for _ in 0..=source.below(3) {
            corrupt(source, &mut history, shape);
        }
    }
    source.shuffle(&mut history);
    history
}

fn corrupt<C: Clone, R: Clone>(source: &mut Source, history: &mut [Operation<C, R>], shape: &Shape) {
    let one = source.below(history.len() as u64) as usize;
    let other = source.below(history.len() as u64) as usize;
    if source.percent(50) {
        let left = source.below(shape.times);
        let right = source.below(shape.times);
        history[one].invoked = left.min(right);
        if history[one].returned.is_some() {
            history[one].completed = left.max(right);
        }
    } else if std::mem::discriminant(&history[one].returned) == std::mem::discriminant(&history[other].returned)
        && history[one].returned.is_some()
    {
        let swapped = (history[one].call.clone(), history[one].returned.clone());
        history[one].call = history[other].call.clone();
        history[one].returned = history[other].returned.clone();
        (history[other].call, history[other].returned) = swapped;
    }
}
