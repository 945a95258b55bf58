use rashomon_core::Rng;
use rashomon_history::{Call, Key, MicroOp, Value};

use super::checks::register_checks;
use super::{Transactions, final_reads, read};
use crate::keys::KeyRotation;
use crate::{Generator, Role, WorkloadRef};

/// Transactions that read two registers and write one.
pub const WRITE_SKEW: WorkloadRef = &Transactions {
    name: "write-skew",
    description: "transactions that read two registers and write one of them; finds write skew",
    generator: |seed| Box::new(WriteSkewGenerator::new(seed)),
    checks: register_checks,
    has_lists: false,
    needs_decisions: false,
};

const OPEN_PAIRS: usize = 3;
const CALLS_PER_PAIR: u32 = 150;

/// Pairs of registers: a transaction reads both and writes one of them. If two concurrent transactions write different registers of
/// a pair, they are not serializable. Snapshot isolation allows this.
pub(super) struct WriteSkewGenerator {
    rng: Rng,
    pairs: KeyRotation,
    next_value: i64,
}

impl WriteSkewGenerator {
    pub(super) fn new(seed: u64) -> Self {
        Self {
            rng: Rng::stream(seed, "calls"),
            pairs: KeyRotation::new('w', OPEN_PAIRS, CALLS_PER_PAIR),
            next_value: 1,
        }
    }
}

/// The two registers of a pair: `w3a` and `w3b` for `w3`.
fn registers_of_pair(pair: &Key) -> [Key; 2] {
    ["a", "b"].map(|side| Key::from(format!("{pair}{side}")))
}

impl Generator for WriteSkewGenerator {
    fn next_call(&mut self, _client: usize, role: Role) -> Call {
        let registers = registers_of_pair(&self.pairs.choose(&mut self.rng));
        let mut ops: Vec<MicroOp> = registers.iter().cloned().map(read).collect();
        if !self.rng.chance(role.reads_percent()) {
            let key = registers[self.rng.below(registers.len())].clone();
            ops.push(MicroOp::Write { key, value: Value::Int(self.next_value) });
            self.next_value += 1;
        }
        Call::Txn { ops }
    }

    fn final_reads(&self) -> Vec<Call> {
        final_reads(self.pairs.all().flat_map(|pair| registers_of_pair(&pair)))
    }

    fn limit_keys(&mut self, max: usize) {
        self.pairs.limit(max);
    }
}
