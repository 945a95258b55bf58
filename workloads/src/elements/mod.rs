//! Lists and sets that only grow: clients add unique elements and read all elements.
//!
//! A list keeps the order of all appends, so a single read shows whether any of them was lost, duplicated or reordered. Every
//! acknowledged element of a set must be in all later reads.

mod append;
mod set;

use rashomon_core::Rng;
use rashomon_history::{Call, Key, Value};

use crate::keys::KeyRotation;
use crate::{Generator, Role};
pub use append::APPEND;
pub use set::SET;

struct ElementGenerator {
    rng: Rng,
    keys: KeyRotation,
    next_element: i64,
    add: fn(Key, Value) -> Call,
}

impl ElementGenerator {
    fn new(seed: u64, keys: KeyRotation, add: fn(Key, Value) -> Call) -> Self {
        Self { rng: Rng::stream(seed, "calls"), keys, next_element: 1, add }
    }
}

impl Generator for ElementGenerator {
    fn next_call(&mut self, _client: usize, role: Role) -> Call {
        let key = self.keys.choose(&mut self.rng);
        if self.rng.chance(role.reads_percent()) {
            return Call::Read { key };
        }
        let element = Value::Int(self.next_element);
        self.next_element += 1;
        (self.add)(key, element)
    }

    fn final_reads(&self) -> Vec<Call> {
        self.keys.all().map(|key| Call::Read { key }).collect()
    }

    fn limit_calls_per_key(&mut self, max: u32) {
        self.keys.limit_calls(max);
    }

    fn limit_keys(&mut self, max: usize) {
        self.keys.limit(max);
    }
}
