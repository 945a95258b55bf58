//! Transactions from seeds: clients in a closed loop, one to four micro-operations each.

use rashomon_checker::transactions::{Transaction, TransactionOutcome};
use rashomon_history::{Key, MicroOp, ReadValue, Value};

use crate::generate::Source;

#[derive(Clone, Copy)]
pub(crate) struct Recipe {
    pub(crate) transactions: usize,
    pub(crate) is_list: bool,
    pub(crate) keys: Keys,
    /// Whether each transaction reads a key before it writes it.
    pub(crate) reads_first: bool,
    /// Transactions of unknown outcome, in percent; half of them take effect.
    pub(crate) unknown_percent: u64,
    /// Of ten thousand reads, how many see what had been replaced long before.
    pub(crate) stale_of_10_000: u64,
    /// Whether one read near the end sees that.
    pub(crate) has_stale_read: bool,
}

#[derive(Clone, Copy)]
pub(crate) enum Keys {
    /// Ten at a time, each half as often as the next one and replaced after 32 writes, as Elle's generator does by default.
    Replaced,
    /// The same ones all the time, all equally often.
    Fixed(usize),
}

impl Recipe {
    /// As Elle's generator does by default, and valid.
    pub(crate) fn like_elle(transactions: usize, is_list: bool) -> Self {
        Self {
            transactions,
            is_list,
            keys: Keys::Replaced,
            reads_first: false,
            unknown_percent: 0,
            stale_of_10_000: 0,
            has_stale_read: false,
        }
    }
}

const CLIENTS: u64 = 20;
const REPLACED_KEYS: usize = 10;
const WRITES_MAX: usize = 32;

/// A key that is in use: all that was written to it, and when each write was over.
struct Active {
    name: Key,
    written: Vec<(Value, u64)>,
}

struct Generator {
    recipe: Recipe,
    source: Source,
    active: Vec<Active>,
    names: usize,
    next_value: i64,
}

pub(crate) type Generated = Vec<(Transaction, Vec<MicroOp>)>;

/// The history of transactions, by invocation.
pub(crate) fn generate(recipe: Recipe) -> Generated {
    let mut generator = Generator { recipe, source: Source(1), active: Vec::new(), names: 0, next_value: 0 };
    let keys = match recipe.keys {
        Keys::Replaced => REPLACED_KEYS,
        Keys::Fixed(keys) => keys,
    };
    for _ in 0..keys {
        let key = generator.fresh();
        generator.active.push(key);
    }
    let mut free: Vec<u64> = (0..CLIENTS).map(|_| generator.source.below(1_000)).collect();
    let mut processes: Vec<u64> = (0..CLIENTS).collect();
    let mut transactions = Vec::with_capacity(recipe.transactions);
    for position in 0..recipe.transactions {
        let client = (0..CLIENTS as usize).min_by_key(|client| free[*client]).unwrap_or(0);
        let invoked = free[client];
        let completed = invoked + 2 + generator.source.below(2_000);
        free[client] = completed + 1;
        let is_unknown = generator.source.below(100) < recipe.unknown_percent;
        let is_last_stale = recipe.has_stale_read && position == recipe.transactions / 100 * 99;
        let outcome = if is_unknown { TransactionOutcome::Unknown } else { TransactionOutcome::Committed };
        let process = processes[client];
        let transaction = Transaction { process, outcome, invoked, completed, position };
        if is_unknown {
            processes[client] += CLIENTS;
        }
        let happens = !is_unknown || generator.source.below(2) == 0;
        transactions.push((transaction, generator.micro_ops(&transaction, happens, is_last_stale)));
    }
    transactions
}

impl Generator {
    fn fresh(&mut self) -> Active {
        self.names += 1;
        Active { name: Key::from(format!("k{}", self.names)), written: Vec::new() }
    }

    /// Every transaction takes effect at its invocation, so that the order of the invocations is a legal one.
    fn micro_ops(&mut self, transaction: &Transaction, happens: bool, is_stale: bool) -> Vec<MicroOp> {
        let mut micro_ops = Vec::new();
        for _ in 0..1 + self.source.below(4) {
            let index = match self.recipe.keys {
                Keys::Replaced => (1 + self.source.below((1 << REPLACED_KEYS) - 1)).ilog2() as usize,
                Keys::Fixed(keys) => self.source.below(keys as u64) as usize,
            };
            if matches!(self.recipe.keys, Keys::Replaced) && self.active[index].written.len() >= WRITES_MAX {
                self.active[index] = self.fresh();
            }
            let name = self.active[index].name.clone();
            if is_stale || self.source.below(2) == 0 {
                let is_stale = is_stale || self.source.below(10_000) < self.recipe.stale_of_10_000;
                micro_ops.push(MicroOp::Read {
                    key: name,
                    observed: Some(self.observed(index, transaction.invoked, is_stale)),
                });
            } else {
                let is_key = |micro_op: &MicroOp| match micro_op {
                    MicroOp::ReadRange { .. } => unreachable!("no ranges are generated"),
                    MicroOp::Read { key, .. } | MicroOp::Append { key, .. } | MicroOp::Write { key, .. } => {
                        *key == name
                    }
                };
                if self.recipe.reads_first && !micro_ops.iter().any(is_key) {
                    let observed = self.observed(index, transaction.invoked, false);
                    micro_ops.push(MicroOp::Read { key: name.clone(), observed: Some(observed) });
                }
                self.next_value += 1;
                let value = Value::from(self.next_value);
                if happens {
                    self.active[index].written.push((value.clone(), transaction.completed));
                }
                micro_ops.push(if self.recipe.is_list {
                    MicroOp::Append { key: name, value }
                } else {
                    MicroOp::Write { key: name, value }
                });
            }
        }
        micro_ops
    }

    fn observed(&self, number: usize, now: u64, is_stale: bool) -> ReadValue {
        let mut written = &self.active[number].written[..];
        if is_stale && let Some(index) = written.iter().rposition(|(_, completed)| *completed < now) {
            written = &written[..index];
        }
        if self.recipe.is_list {
            ReadValue::List(written.iter().map(|(value, _)| value.clone()).collect())
        } else {
            ReadValue::Value(written.last().map_or(Value::Nil, |(value, _)| value.clone()))
        }
    }
}
