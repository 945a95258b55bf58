//! The operations of the clients, and the checks of their results.

use rashomon_checker::Verdict;
use rashomon_checker::properties::{BankRules, Property};
use rashomon_checker::transactions::{Consistency, TransactionOptions, check_transactions};
use rashomon_core::Rng;
use rashomon_history::{Call, Key, MicroOp, Operation, Value};

use crate::{Bank, Isolation};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Kind {
    /// Reads of lists and appends to them.
    Lists,
    /// Reads and writes of registers.
    Registers,
    /// Transfers, and reads of all accounts.
    Bank,
}

pub(super) struct Workload {
    kind: Kind,
    keys: u64,
    last_value: i64,
}

impl Workload {
    pub(super) fn new(kind: Kind) -> Self {
        Self { kind, keys: 6, last_value: 0 }
    }

    pub(super) fn call(&mut self, rng: &mut Rng) -> Call {
        match self.kind {
            Kind::Bank => bank_call(rng),
            Kind::Lists | Kind::Registers => {
                let only_reads = rng.chance(20);
                let steps = rng.between(1, 4);
                Call::Txn { ops: (0..steps).map(|_| self.step(rng, only_reads)).collect() }
            }
        }
    }

    fn step(&mut self, rng: &mut Rng, only_reads: bool) -> MicroOp {
        // Lists grow, so new keys are used after every thousand values.
        let generation = self.last_value / 1_000;
        let key = Key::from(format!("k{}-{generation}", rng.between(1, self.keys)));
        if only_reads || rng.chance(50) {
            return MicroOp::Read { key, observed: None };
        }
        self.last_value += 1;
        let value = Value::Int(self.last_value);
        if self.kind == Kind::Lists { MicroOp::Append { key, value } } else { MicroOp::Write { key, value } }
    }
}

fn bank_call(rng: &mut Rng) -> Call {
    if rng.chance(40) {
        return Call::Read { key: "".into() };
    }
    let from = rng.between(1, 5);
    let to = (from + rng.between(0, 3)) % 5 + 1;
    let account = |number| Key::from(format!("a{number}"));
    Call::Transfer { from: account(from), to: account(to), amount: rng.between(1, 40) as i64 }
}

/// The checker's level for our isolation level.
pub(super) fn consistency(isolation: Isolation) -> Consistency {
    match isolation {
        Isolation::Serializable => Consistency::StrictSerializable,
        Isolation::Snapshot => Consistency::StrongSnapshotIsolation,
        Isolation::ReadCommitted => Consistency::ReadCommitted,
    }
}

/// Anomalies that this level forbids.
pub(super) fn anomalies(operations: &[Operation], consistency: Consistency) -> Vec<String> {
    let options = TransactionOptions { consistency, ..TransactionOptions::default() };
    let report = check_transactions(operations, &Value::Nil, &options).unwrap();
    match report.verdict {
        Verdict::Valid { .. } => Vec::new(),
        Verdict::Invalid(()) => report.counts.iter().map(|count| count.kind.name().to_owned()).collect(),
        Verdict::Unknown { reason, .. } => vec![format!("{reason:?}")],
    }
}

/// Errors in the balances.
pub(super) fn bank_errors(operations: &[Operation]) -> Vec<String> {
    let bank = Bank::default();
    let total = i64::from(bank.accounts) * bank.balance;
    let rules = BankRules { total: Some(total), accounts: Some(bank.keys().collect()), ..BankRules::default() };
    let report = Property::Bank(rules).check(operations, &rashomon_checker::Options::default()).unwrap();
    let is_wrong = report.verdict.is_invalid();
    if is_wrong { report.anomalies.iter().map(|anomaly| format!("{anomaly:?}")).collect() } else { Vec::new() }
}
