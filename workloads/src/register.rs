//! Registers: reads, writes and compare-and-set over several keys.
//!
//! Every value is written once, so each read identifies its write, and the check needs no search. A third of the writes are
//! compare-and-sets. They expect the last value that was observed, so that many of them succeed.

use std::collections::BTreeMap;

use rashomon_core::Rng;
use rashomon_history::{Call, Key, Outcome, Returned, Value};

use crate::keys::KeyRotation;
use crate::response::{expect, expect_nothing, expect_value};
use crate::{Check, Generator, Interface, Model, Parameters, Requirements, Role, Workload, WorkloadRef};

/// Reads, writes and compare-and-sets of unique values on several registers.
pub const REGISTER: WorkloadRef = &Registers {
    name: "register",
    description: "reads, writes and compare-and-sets on several keys; checks linearizability",
    calls: &["read", "write"],
    generator: RegisterGenerator::new,
};

/// Like [`REGISTER`], with deletes, null and text values.
pub const DELETE: WorkloadRef = &Registers {
    name: "delete",
    description: "like register, with deletes, null and text values; finds deleted keys that come back",
    calls: &["read", "write", "delete"],
    generator: RegisterGenerator::with_deletes,
};

struct Registers {
    name: &'static str,
    description: &'static str,
    calls: &'static [&'static str],
    generator: fn(u64) -> RegisterGenerator,
}

impl Workload for Registers {
    fn name(&self) -> &'static str {
        self.name
    }

    fn description(&self) -> &'static str {
        self.description
    }

    fn generator(&self, seed: u64) -> Box<dyn Generator> {
        Box::new((self.generator)(seed))
    }

    fn checks(&self, guarantees: &Parameters) -> Vec<Check> {
        vec![Check::consistency(Model::Register, guarantees)]
    }

    fn optional_calls(&self) -> &'static [&'static str] {
        &["cas"]
    }

    fn requirements(&self) -> Requirements {
        Requirements::new(Interface::KeyValue, self.calls)
    }

    fn check_response(&self, call: &Call, returned: &Returned) -> Result<(), &'static str> {
        match call {
            Call::Read { .. } => expect_value(returned),
            Call::Write { .. } => expect_nothing(returned),
            Call::Cas { .. } => expect(
                matches!(returned, Returned::Swapped | Returned::NotSwapped { .. }),
                "whether the value was replaced",
            ),
            _ => Ok(()),
        }
    }
}

const OPEN_KEYS: usize = 5;
const CALLS_PER_KEY: u32 = 400;
/// Percentage of the calls that write.
const CAS_PERCENT: u32 = 30;
/// Null is written many times, so the check has to search. That is only fast for short histories.
const CALLS_PER_DELETED_KEY: u32 = 60;
/// Percentage of the values that are null or text, and of the writes that are deletes.
const UNUSUAL_PERCENT: u32 = 20;

struct RegisterGenerator {
    rng: Rng,
    keys: KeyRotation,
    next_value: i64,
    deletes: bool,
    has_cas: bool,
    last_values: BTreeMap<Key, Value>,
}

impl RegisterGenerator {
    fn new(seed: u64) -> Self {
        Self {
            rng: Rng::stream(seed, "calls"),
            keys: KeyRotation::new('r', OPEN_KEYS, CALLS_PER_KEY),
            next_value: 1,
            deletes: false,
            has_cas: true,
            last_values: BTreeMap::new(),
        }
    }

    fn with_deletes(seed: u64) -> Self {
        Self { keys: KeyRotation::new('d', OPEN_KEYS, CALLS_PER_DELETED_KEY), deletes: true, ..Self::new(seed) }
    }

    fn is_unusual(&mut self) -> bool {
        self.deletes && self.rng.chance(UNUSUAL_PERCENT)
    }

    fn fresh_value(&mut self) -> Value {
        let value = self.next_value;
        self.next_value += 1;
        match self.is_unusual() {
            true if self.rng.chance(50) => Value::Nil,
            true => Value::from(format!("v{value}")),
            false => Value::Int(value),
        }
    }
}

impl Generator for RegisterGenerator {
    fn next_call(&mut self, _client: usize, role: Role) -> Call {
        let key = self.keys.choose(&mut self.rng);
        if self.rng.chance(role.reads_percent()) {
            Call::Read { key }
        } else if self.has_cas && self.rng.chance(CAS_PERCENT) {
            let from = self.last_values.get(&key).cloned().unwrap_or_default();
            Call::Cas { key, from, to: self.fresh_value() }
        } else if self.is_unusual() {
            Call::Delete { key }
        } else {
            Call::Write { key, value: self.fresh_value() }
        }
    }

    fn exclude(&mut self, type_name: &str) {
        self.has_cas &= type_name != "cas";
    }

    fn observe(&mut self, _client: usize, call: &Call, outcome: &Outcome) {
        let Outcome::Ok(returned) = outcome else { return };
        let value = match (call, returned) {
            (Call::Read { .. }, Returned::Value(value))
            | (Call::Cas { .. }, Returned::NotSwapped { current: Some(value) })
            | (Call::Write { value, .. } | Call::Cas { to: value, .. }, _) => value,
            (Call::Delete { .. }, _) => &Value::Nil,
            _ => return,
        };
        if let Some(key) = call.key() {
            self.last_values.insert(key.clone(), value.clone());
        }
        if self.last_values.len() > 2 * OPEN_KEYS {
            self.last_values.retain(|key, _| self.keys.is_open(key));
        }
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
