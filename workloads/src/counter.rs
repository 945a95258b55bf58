//! Counters: increments that return the new value, and reads.

use rashomon_core::Rng;
use rashomon_history::{Call, Returned, Value};

use crate::keys::KeyRotation;
use crate::response::expect;
use crate::{Check, Generator, Interface, Model, Parameters, Requirements, Role, Workload, WorkloadRef};

/// Increments and reads of several counters.
pub const COUNTER: WorkloadRef = &Counters;

struct Counters;

impl Workload for Counters {
    fn name(&self) -> &'static str {
        "counter"
    }

    fn description(&self) -> &'static str {
        "increments and reads of counters; checks linearizability, finds lost and duplicated increments"
    }

    fn generator(&self, seed: u64) -> Box<dyn Generator> {
        let keys = KeyRotation::new('c', OPEN_KEYS, CALLS_PER_KEY);
        Box::new(CounterGenerator { rng: Rng::stream(seed, "calls"), keys })
    }

    fn checks(&self, guarantees: &Parameters) -> Vec<Check> {
        vec![Check::consistency(Model::Counter, guarantees)]
    }

    fn requirements(&self) -> Requirements {
        Requirements::new(Interface::Objects, &["read", "increment"])
    }

    fn check_response(&self, call: &Call, returned: &Returned) -> Result<(), &'static str> {
        match call {
            Call::Read { .. } => {
                expect(matches!(returned, Returned::Value(Value::Int(_) | Value::Nil)), "a whole number")
            }
            Call::Increment { .. } => expect(
                matches!(returned, Returned::Done | Returned::Value(Value::Int(_))),
                "nothing, or the new value as a whole number",
            ),
            _ => Ok(()),
        }
    }
}

const OPEN_KEYS: usize = 3;
const CALLS_PER_KEY: u32 = 400;

struct CounterGenerator {
    rng: Rng,
    keys: KeyRotation,
}

impl Generator for CounterGenerator {
    fn next_call(&mut self, _client: usize, role: Role) -> Call {
        let key = self.keys.choose(&mut self.rng);
        if self.rng.chance(role.reads_percent()) {
            Call::Read { key }
        } else {
            // All increments are equal. Otherwise it is hard to find out which of those with an unknown outcome took effect.
            Call::Increment { key, by: 1 }
        }
    }

    fn final_reads(&self) -> Vec<Call> {
        self.keys.all().map(|key| Call::Read { key }).collect()
    }

    fn limit_keys(&mut self, max: usize) {
        self.keys.limit(max);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use rashomon_history::{Key, Outcome};

    use super::*;
    use crate::test_store::{Store, run, verdicts};

    /// Counters on which the outcome of every hundredth increment is unknown.
    #[derive(Default)]
    struct CounterStore {
        sums: BTreeMap<Key, i64>,
        calls: u64,
        /// Loses the first increment from this call on.
        loses_from: Option<u64>,
    }

    impl Store for CounterStore {
        fn execute(&mut self, call: &Call) -> Outcome {
            self.calls += 1;
            let sum = self.sums.entry(call.key().expect("a counter").clone()).or_default();
            if let Call::Increment { by, .. } = call {
                *sum += by;
            }
            let returned = Outcome::Ok(Returned::Value(Value::Int(*sum)));
            match call {
                Call::Increment { by, .. } if self.loses_from.is_some_and(|call| call <= self.calls) => {
                    *sum -= by;
                    self.loses_from = None;
                    returned
                }
                Call::Increment { .. } if self.calls.is_multiple_of(100) => Outcome::Info("timed out".into()),
                _ => returned,
            }
        }
    }

    #[test]
    fn lost_increments_are_found() {
        for seed in 0..10 {
            let history = run(COUNTER, seed, 3000, &mut CounterStore::default());
            assert_eq!(verdicts(COUNTER, &history), [("counter", Some(false))]);
            let mut lossy = CounterStore { loses_from: Some(1500), ..CounterStore::default() };
            let history = run(COUNTER, seed, 3000, &mut lossy);
            assert_eq!(verdicts(COUNTER, &history), [("counter", Some(true))]);
        }
    }
}
