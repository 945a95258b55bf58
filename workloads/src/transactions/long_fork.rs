use rashomon_core::Rng;
use rashomon_history::{Call, Key, MicroOp, Value};

use super::checks::{register_checks, snapshot_check};
use super::{Transactions, final_reads, read};
use crate::{Check, Generator, Model, Parameters, Role, WorkloadRef};

/// Single writes of registers, and transactions that read several.
pub const LONG_FORK: WorkloadRef = &Transactions {
    name: "long-fork",
    description: "single writes, and transactions that read several keys; checks that all see the writes in the same order",
    generator: |seed| Box::new(LongForkGenerator::new(seed)),
    checks: long_fork_checks,
    has_lists: false,
    needs_decisions: false,
};

fn long_fork_checks(guarantees: &Parameters) -> Vec<Check> {
    register_checks(guarantees).into_iter().chain(snapshot_check(Model::LongFork, guarantees)).collect()
}

const OPEN_GROUPS: usize = 4;
const REGISTERS_PER_GROUP: usize = 3;
/// Later calls would return nothing new.
const CALLS_PER_GROUP: u32 = 20;
/// Percentage of the calls of clients that may write.
const WRITES_PERCENT: u32 = 40;

/// Small groups of registers that are each written once. Two readers must not see two of the writes in opposite orders.
pub(super) struct LongForkGenerator {
    rng: Rng,
    open: Vec<Group>,
    groups: u64,
}

struct Group {
    number: u64,
    unwritten: Vec<Key>,
    calls: u32,
}

impl Group {
    fn new(number: u64) -> Self {
        Self { number, unwritten: registers_of_group(number).collect(), calls: 0 }
    }
}

fn registers_of_group(group: u64) -> impl Iterator<Item = Key> {
    (0..REGISTERS_PER_GROUP).map(move |index| Key::from(format!("f{group}.{index}")))
}

impl LongForkGenerator {
    pub(super) fn new(seed: u64) -> Self {
        let open: Vec<Group> = (0..OPEN_GROUPS as u64).map(Group::new).collect();
        Self { rng: Rng::stream(seed, "calls"), groups: open.len() as u64, open }
    }
}

impl Generator for LongForkGenerator {
    fn next_call(&mut self, _client: usize, role: Role) -> Call {
        let index = self.rng.below(self.open.len());
        let group = &mut self.open[index];
        if group.calls >= CALLS_PER_GROUP {
            *group = Group::new(self.groups);
            self.groups += 1;
        }
        group.calls += 1;
        let may_write = role.reads_percent() < 100 && !group.unwritten.is_empty();
        if may_write && self.rng.chance(WRITES_PERCENT) {
            let key = group.unwritten.swap_remove(self.rng.below(group.unwritten.len()));
            return Call::Txn { ops: vec![MicroOp::Write { key, value: Value::Int(1) }] };
        }
        let mut ops: Vec<MicroOp> = registers_of_group(group.number).map(read).collect();
        self.rng.shuffle(&mut ops);
        Call::Txn { ops }
    }

    fn final_reads(&self) -> Vec<Call> {
        let reads = (0..self.groups).map(|group| Call::Txn { ops: registers_of_group(group).map(read).collect() });
        reads.chain(final_reads(std::iter::empty())).collect()
    }

    fn limit_keys(&mut self, max: usize) {
        self.open.truncate(max.max(1));
        self.groups = self.open.len() as u64;
    }
}
