//! Numbers for states, and a cache of steps.

use super::compile::{Class, ClassId};
use super::mask::mix;
use crate::model::{Model, StateId, StateTable};

/// The number of the initial state.
pub(crate) const INITIAL: StateId = 0;

/// Caches the results of steps, because models can be slow.
///
/// The cache has a fixed size, and a new step may replace an old one. It is read much more often than it changes, and a
/// step that was replaced is computed again.
pub(crate) struct States<'m, C, R> {
    table: Box<dyn StateTable<C, R> + 'm>,
    steps: Vec<CachedStep>,
    /// Number of steps that the model computed.
    pub(super) model_steps: u64,
}

#[derive(Clone, Copy)]
struct CachedStep {
    state: StateId,
    class: ClassId,
    next: StateId,
}

/// No state: the step is illegal, or the cache entry is empty.
const NONE: StateId = StateId::MAX;

impl<'m, C, R> States<'m, C, R> {
    pub(crate) fn new(model: &'m impl Model<Call = C, Return = R>, classes: usize) -> Self {
        let cached = (classes * 8).next_power_of_two().clamp(1 << 8, 1 << 18);
        let steps = vec![CachedStep { state: NONE, class: 0, next: NONE }; cached];
        Self { table: model.state_table(), steps, model_steps: 0 }
    }

    /// The state after an operation of the class, if it is legal.
    pub(crate) fn step(&mut self, state: StateId, class: ClassId, definition: &Class<'_, C, R>) -> Option<StateId> {
        let index = mix(u64::from(state), u64::from(class)) as usize & (self.steps.len() - 1);
        let cached = self.steps[index];
        let next = if cached.state == state && cached.class == class {
            cached.next
        } else {
            self.model_steps += 1;
            let next = self.table.step(state, definition.call, definition.returned, definition.is_pure).unwrap_or(NONE);
            self.steps[index] = CachedStep { state, class, next };
            next
        };
        (next != NONE).then_some(next)
    }

    pub(crate) fn bytes(&self) -> usize {
        self.table.bytes() + self.steps.len() * size_of::<CachedStep>()
    }
}
