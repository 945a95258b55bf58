//! The calls of Maelstrom's workloads.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_core::Rng;
use rashomon_history::{Call, Key, MicroOp, Outcome, Value};
use rashomon_workloads::{Generator, Role};

use crate::workloads::Kind;

/// The share of the calls of a consumer that choose other logs.
const ASSIGN_PERCENT: u32 = 12;
/// A final poll must be answered within the deadline of one operation.
const LOGS_PER_FINAL_POLL: usize = 8;

pub(crate) fn echo(number: u64) -> Call {
    Call::custom_read("echo", "", [Value::from(format!("Please echo {number}"))])
}

pub(crate) struct CallGenerator {
    kind: Kind,
    rng: Rng,
    last_element: i64,
    /// The keys in use, each with the number of its writes.
    open_keys: Vec<(usize, u64)>,
    next_key: usize,
    max_txn_length: u64,
    max_writes_per_key: u64,
    /// The clients that have assigned logs since their last unknown outcome.
    consumers: BTreeSet<usize>,
}

impl CallGenerator {
    pub(crate) fn new(kind: Kind, seed: u64) -> Self {
        Self {
            kind,
            rng: Rng::stream(seed, "calls"),
            last_element: -1,
            open_keys: vec![(0, 0)],
            next_key: 1,
            max_txn_length: 1,
            max_writes_per_key: 1,
            consumers: BTreeSet::new(),
        }
    }

    /// The first keys are used most, so that transactions conflict.
    fn choose_slot(&mut self) -> usize {
        (self.rng.next_u64().trailing_zeros() as usize) % self.open_keys.len()
    }

    fn read_key(&mut self) -> Key {
        let slot = self.choose_slot();
        key(self.open_keys[slot].0)
    }

    /// A key, and a value that is new for it.
    fn write(&mut self) -> (Key, Value) {
        let slot = self.choose_slot();
        let open = &mut self.open_keys[slot];
        if open.1 >= self.max_writes_per_key {
            *open = (self.next_key, 0);
            self.next_key += 1;
        }
        open.1 += 1;
        (key(open.0), Value::Int(open.1.cast_signed()))
    }

    fn step(&mut self, role: Role) -> MicroOp {
        if self.rng.chance(role.reads_percent()) {
            return MicroOp::Read { key: self.read_key(), observed: None };
        }
        let (key, value) = self.write();
        if self.kind == Kind::ListAppend { MicroOp::Append { key, value } } else { MicroOp::Write { key, value } }
    }

    fn log_call(&mut self, client: usize, reads: bool) -> Call {
        if !reads {
            let (key, value) = self.write();
            Call::Send { key, value }
        } else if self.consumers.contains(&client) && !self.rng.chance(ASSIGN_PERCENT) {
            Call::Poll { keys: Vec::new() }
        } else {
            let keys: BTreeSet<Key> = (0..self.rng.between(1, 4)).map(|_| self.read_key()).collect();
            Call::Assign { keys: keys.into_iter().collect() }
        }
    }

    /// The only object of the workload.
    fn object(&self) -> Key {
        match self.kind {
            Kind::UniqueIds => "ids",
            Kind::Broadcast => "messages",
            Kind::Set => "set",
            _ => "counter",
        }
        .into()
    }
}

fn key(number: usize) -> Key {
    number.to_string().into()
}

impl Generator for CallGenerator {
    fn configure(&mut self, settings: &BTreeMap<String, String>) {
        let number = |name| settings.get(name).and_then(|value| value.parse().ok()).unwrap_or(u16::MAX);
        self.next_key = number("key_count").into();
        self.open_keys = (0..self.next_key).map(|key| (key, 0)).collect();
        self.max_txn_length = number("max_txn_length").into();
        self.max_writes_per_key = number("max_writes_per_key").into();
    }

    fn next_call(&mut self, client: usize, role: Role) -> Call {
        let key = self.object();
        let reads = self.rng.chance(role.reads_percent());
        match self.kind {
            Kind::Echo => echo(self.rng.between(0, 127)),
            Kind::UniqueIds => Call::Generate { key },
            Kind::Kafka => self.log_call(client, reads),
            Kind::ListAppend | Kind::RwRegister => {
                Call::Txn { ops: (0..self.rng.between(1, self.max_txn_length)).map(|_| self.step(role)).collect() }
            }
            _ if reads => Call::Read { key },
            Kind::GrowingCounter => Call::Increment { key, by: self.rng.between(0, 4).cast_signed() },
            Kind::Counter => Call::Increment { key, by: self.rng.between(0, 9).cast_signed() - 5 },
            _ => {
                self.last_element += 1;
                Call::Add { key, value: self.last_element.into() }
            }
        }
    }

    fn observe(&mut self, client: usize, call: &Call, outcome: &Outcome) {
        match (call, outcome) {
            (Call::Assign { .. }, Outcome::Ok(_)) => _ = self.consumers.insert(client),
            // The client continues as a new process.
            (_, Outcome::Info(_)) => _ = self.consumers.remove(&client),
            _ => {}
        }
    }

    fn final_reads(&self) -> Vec<Call> {
        match self.kind {
            Kind::Broadcast | Kind::Set | Kind::GrowingCounter | Kind::Counter => {
                vec![Call::Read { key: self.object() }]
            }
            Kind::Kafka => {
                let poll = |keys: &[Key]| [Call::Assign { keys: keys.into() }, Call::Poll { keys: keys.into() }];
                // Some programs reject a poll of a log that does not exist.
                let written = (0..self.next_key).filter(|number| !self.open_keys.contains(&(*number, 0)));
                Vec::from_iter(written.map(key)).chunks(LOGS_PER_FINAL_POLL).flat_map(poll).collect()
            }
            _ => Vec::new(),
        }
    }

    fn limit_keys(&mut self, max: usize) {
        self.open_keys.truncate(max.max(1));
    }
}
