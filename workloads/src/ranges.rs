//! Ranges of keys: clients write and delete keys, and read and delete whole ranges.
//!
//! Keys form small tables, which are checked separately: `t7k` is the prefix of a table, and `t7k1` that of a part of it.
//! Every range consists of the keys with one prefix, because many stores only offer that. Keys have only digits and
//! lower-case letters, so that all collations of SQL sort them alike.

use std::collections::BTreeSet;

use rashomon_core::Rng;
use rashomon_history::{Call, Key, KeyRange, MicroOp, Outcome, ReadValue, Returned, Value};

use crate::keys::KeyRotation;
use crate::response::{expect, expect_nothing, expect_value};
use crate::{
    Check, Generator, Interface, Model, Parameters, RequestedConsistency, Requirements, Role, Workload, WorkloadRef,
};

/// Writes and deletes of keys, and reads and deletes of ranges.
pub const RANGE: WorkloadRef = &Ranges;

/// Transactions that read ranges, and insert and delete rows.
pub const RANGE_TXN: WorkloadRef = &RangeTransactions;

const OPEN_TABLES: usize = 2;
/// Each delete with an unknown outcome can double the work of the check, so tables are replaced soon.
const CALLS_PER_TABLE: u32 = 60;
/// A range read is checked as a read of every row in the range, so tables stay small.
const TRANSACTIONS_PER_TABLE: u32 = 30;
const PARTS: u64 = 2;

/// The part of a table with this number, from 1. The number 0 stands for the whole table.
fn part(table: &Key, number: u64) -> KeyRange {
    let (start, end) = match number {
        0 => (format!("{table}k"), format!("{table}l")),
        _ => (format!("{table}k{number}"), format!("{table}k{}", number + 1)),
    };
    KeyRange { start: start.into(), end: end.into() }
}

/// A history stores the result as a JSON object, which can't show a key twice.
fn has_unique_keys(entries: &[(Key, Value)]) -> bool {
    entries.iter().map(|(key, _)| key).collect::<BTreeSet<_>>().len() == entries.len()
}

struct Ranges;

impl Workload for Ranges {
    fn name(&self) -> &'static str {
        "range"
    }

    fn description(&self) -> &'static str {
        "writes and deletes keys, and reads and deletes ranges of them; checks linearizability and finds phantoms"
    }

    fn generator(&self, seed: u64) -> Box<dyn Generator> {
        let tables = KeyRotation::new('t', OPEN_TABLES, CALLS_PER_TABLE);
        Box::new(RangeGenerator { rng: Rng::stream(seed, "calls"), tables, last_value: 0 })
    }

    fn checks(&self, guarantees: &Parameters) -> Vec<Check> {
        vec![Check::consistency(Model::Range, guarantees)]
    }

    fn requirements(&self) -> Requirements {
        let calls = &["read", "write", "delete", "read-range", "delete-range"];
        Requirements { ranges: true, ..Requirements::new(Interface::KeyValue, calls) }
    }

    fn check_response(&self, call: &Call, returned: &Returned) -> Result<(), &'static str> {
        match call {
            Call::Read { .. } => expect_value(returned),
            Call::ReadRange(_) => expect(
                matches!(returned, Returned::Map(entries) if has_unique_keys(entries)),
                "a map with each key once",
            ),
            Call::Write { .. } | Call::Delete { .. } | Call::DeleteRange(_) => expect_nothing(returned),
            _ => Ok(()),
        }
    }
}

struct RangeGenerator {
    rng: Rng,
    tables: KeyRotation,
    last_value: i64,
}

impl Generator for RangeGenerator {
    fn next_call(&mut self, _client: usize, role: Role) -> Call {
        let table = self.tables.choose(&mut self.rng);
        let range = part(&table, self.rng.between(0, PARTS));
        // The key without a last digit is the start of one range and the end of another.
        let key = format!("{table}k{}{}", self.rng.between(1, PARTS), self.rng.pick(&["", "1", "2", "3"])).into();
        if self.rng.chance(role.reads_percent()) {
            return if self.rng.chance(90) { Call::ReadRange(range) } else { Call::Read { key } };
        }
        match self.rng.below(8) {
            0 => Call::DeleteRange(range),
            1 => Call::Delete { key },
            _ => {
                self.last_value += 1;
                Call::Write { key, value: self.last_value.into() }
            }
        }
    }

    fn final_reads(&self) -> Vec<Call> {
        self.tables.all().map(|table| Call::ReadRange(part(&table, 0))).collect()
    }

    fn limit_keys(&mut self, max: usize) {
        self.tables.limit(max);
    }
}

struct RangeTransactions;

impl Workload for RangeTransactions {
    fn name(&self) -> &'static str {
        "range-txn"
    }

    fn description(&self) -> &'static str {
        "transactions that read ranges, and insert and delete rows; finds phantoms"
    }

    fn generator(&self, seed: u64) -> Box<dyn Generator> {
        let tables = KeyRotation::new('t', OPEN_TABLES, TRANSACTIONS_PER_TABLE);
        let rng = Rng::stream(seed, "calls");
        Box::new(RangeTxnGenerator { rng, tables, last_value: 0, deletable: BTreeSet::new() })
    }

    fn checks(&self, guarantees: &Parameters) -> Vec<Check> {
        vec![Check::consistency(Model::RangeTxn, guarantees)]
    }

    fn requirements(&self) -> Requirements {
        Requirements { ranges: true, ..Requirements::new(Interface::Transactions, &["txn"]) }
    }

    fn check_response(&self, call: &Call, returned: &Returned) -> Result<(), &'static str> {
        let is_plausible = |op: &MicroOp| match op {
            MicroOp::ReadRange { observed, .. } => observed.as_deref().is_some_and(has_unique_keys),
            _ => !matches!(op, MicroOp::Read { observed: Some(ReadValue::List(_)), .. }),
        };
        let are_steps = matches!(returned, Returned::Txn(ops) if ops.iter().all(is_plausible));
        expect(are_steps || !matches!(call, Call::Txn { .. }), "a map with each key once for each range")
    }

    fn supports(&self, level: RequestedConsistency) -> bool {
        level != RequestedConsistency::Linearizable
    }

    fn role(&self, _client: usize, _clients: usize, _nodes: usize) -> Role {
        Role::Mixed
    }
}

/// A row is inserted once, and deleted at most once. The transaction that deletes it also inserts a row next to it that stays.
/// So a range that lacks the first row shows whether it was read before the insert or after the delete.
struct RangeTxnGenerator {
    rng: Rng,
    tables: KeyRotation,
    last_value: i64,
    /// Rows whose insert was acknowledged, and that need not stay.
    deletable: BTreeSet<Key>,
}

fn read(range: KeyRange) -> MicroOp {
    MicroOp::ReadRange { range: range.into(), observed: None }
}

impl Generator for RangeTxnGenerator {
    fn next_call(&mut self, _client: usize, role: Role) -> Call {
        let table = self.tables.choose(&mut self.rng);
        let mut ops = vec![read(part(&table, self.rng.between(0, PARTS)))];
        if !self.rng.chance(role.reads_percent()) {
            let target = part(&table, self.rng.between(1, PARTS));
            let row = self.deletable.range(target.start.clone()..target.end).next().cloned();
            if let Some(key) = row.filter(|_| self.rng.chance(40)) {
                self.deletable.remove(&key);
                ops.push(MicroOp::Write { key, value: Value::Nil });
            }
            self.last_value += 1;
            let key = format!("{}r{}", target.start, self.last_value).into();
            ops.push(MicroOp::Write { key, value: self.last_value.into() });
        }
        if self.rng.chance(50) {
            ops.push(read(part(&table, self.rng.between(0, PARTS))));
        }
        Call::Txn { ops }
    }

    fn observe(&mut self, _client: usize, call: &Call, outcome: &Outcome) {
        // A delete comes before the insert.
        if let (Call::Txn { ops }, Outcome::Ok(_)) = (call, outcome)
            && let Some(MicroOp::Write { key, value: Value::Int(_) }) = ops.get(1)
        {
            self.deletable.insert(key.clone());
        }
    }

    fn final_reads(&self) -> Vec<Call> {
        self.tables.all().map(|table| Call::Txn { ops: vec![read(part(&table, 0))] }).collect()
    }

    fn limit_keys(&mut self, max: usize) {
        self.tables.limit(max);
    }
}
