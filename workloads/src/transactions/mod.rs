//! Transactions over several keys.
//!
//! Every value is written only once to a key, so each read identifies the transaction that wrote it. At the end, all keys are read
//! in transactions of a few keys, and each node returns the decisions that it knows.

mod append_txn;
mod checks;
mod commit;
mod long_fork;
mod mixed;
mod rw;
#[cfg(test)]
mod tests;
mod write_skew;

use rashomon_history::{Call, Key, MicroOp, ReadValue, Returned, Value};

use crate::response::{expect, expect_list, expect_value};
use crate::{Check, Generator, Interface, Parameters, RequestedConsistency, Requirements, Role, Workload};
pub use append_txn::APPEND_TXN;
pub(crate) use checks::{commit_check, snapshot_check};
pub use commit::COMMIT;
pub use long_fork::LONG_FORK;
pub use rw::RW_TXN;
pub use write_skew::WRITE_SKEW;

/// Which transactions clients send, and what is checked.
struct Transactions {
    name: &'static str,
    description: &'static str,
    generator: fn(u64) -> Box<dyn Generator>,
    checks: fn(&Parameters) -> Vec<Check>,
    /// Whether the keys hold lists instead of single values.
    has_lists: bool,
    needs_decisions: bool,
}

impl Workload for Transactions {
    fn name(&self) -> &'static str {
        self.name
    }

    fn description(&self) -> &'static str {
        self.description
    }

    fn generator(&self, seed: u64) -> Box<dyn Generator> {
        (self.generator)(seed)
    }

    fn checks(&self, guarantees: &Parameters) -> Vec<Check> {
        (self.checks)(guarantees)
    }

    fn requirements(&self) -> Requirements {
        Requirements { decisions: self.needs_decisions, ..Requirements::new(Interface::Transactions, &["txn"]) }
    }

    fn check_response(&self, call: &Call, returned: &Returned) -> Result<(), &'static str> {
        match call {
            Call::Read { .. } if self.has_lists => expect_list(returned),
            Call::Read { .. } => expect_value(returned),
            Call::Txn { .. } => {
                let is_plausible = |op: &MicroOp| match op {
                    MicroOp::Read { observed: Some(ReadValue::List(_)), .. } => self.has_lists,
                    // Nil is an empty list, too.
                    MicroOp::Read { observed: Some(ReadValue::Value(value)), .. } => {
                        !self.has_lists || *value == Value::Nil
                    }
                    _ => true,
                };
                let expected = if self.has_lists { "a list for each read" } else { "a single value for each read" };
                expect(matches!(returned, Returned::Txn(ops) if ops.iter().all(is_plausible)), expected)
            }
            _ => Ok(()),
        }
    }

    fn supports(&self, level: RequestedConsistency) -> bool {
        level != RequestedConsistency::Linearizable
    }

    fn role(&self, _client: usize, _clients: usize, _nodes: usize) -> Role {
        Role::Mixed
    }
}

/// The number of keys per transaction at the end.
const FINAL_KEYS: usize = 4;

fn read(key: Key) -> MicroOp {
    MicroOp::Read { key, observed: None }
}

/// Reads all these keys and the decisions.
fn final_reads(keys: impl Iterator<Item = Key>) -> Vec<Call> {
    let reads: Vec<MicroOp> = keys.map(read).collect();
    let reads = reads.chunks(FINAL_KEYS).map(|ops| Call::Txn { ops: ops.to_vec() });
    reads.chain([Call::ReadDecisions]).collect()
}
