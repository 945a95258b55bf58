//! In a bank, money moves between accounts, but is neither created nor lost.
//!
//! Under snapshot isolation, every read of all accounts returns the same total. Each read is compared with the accounts
//! and the total that are configured, or else with the accounts of the first read and the most frequent total.

use std::cmp::Reverse;

use rashomon_history::{Call, Key, MicroOp, Operation, Outcome, ReadValue, Returned, Value};

use super::run::{Halt, Inconclusive, Numbers, Run};
use crate::recorded::access::plain;
use crate::recorded::describe::Describer;
use crate::report::{AnomalyKind, Claim, UnknownReason};

/// What is known about a bank.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct BankRules {
    /// The accounts; `None` for those of the first read.
    pub accounts: Option<Vec<Key>>,
    /// The total of all accounts; `None` for the one that most reads return.
    pub total: Option<i64>,
    /// Whether accounts may be overdrawn.
    pub negative_balances_allowed: bool,
}

/// What the reads are compared with.
struct Bank<'a> {
    accounts: Numbers<&'a Key>,
    /// The number of accounts that a read may leave out; they come first. A transfer may create or remove the row of an
    /// account, so if the accounts are not configured, those of transfers count as empty when they are missing.
    optional: usize,
    /// The read that the accounts were taken from, if they were not configured.
    accounts_from: Option<u32>,
    /// The reads of all accounts by invocation, with their totals.
    totals: Vec<(u32, i128)>,
    /// For each account, the last read that returned it. Reads are numbered from 1.
    shown: Vec<u32>,
}

pub(super) fn check<'a>(run: &mut Run<'a>, rules: &'a BankRules) -> Result<Inconclusive, Halt> {
    const KINDS: [AnomalyKind; 5] = [
        AnomalyKind::WrongTotal,
        AnomalyKind::NegativeValue,
        AnomalyKind::UnexpectedKey,
        AnomalyKind::MissingKey,
        AnomalyKind::NilBalance,
    ];
    for name in
        ["transfer", "transfer-acknowledged", "read", "partial-read"].into_iter().chain(KINDS.map(AnomalyKind::name))
    {
        run.count(name, 0);
    }
    // By the key of the reads, which is empty if there is only one bank.
    let mut names = Numbers::new();
    let mut banks = Vec::new();
    for index in 0..run.order.len() {
        run.step()?;
        let position = run.order[index];
        let operation = run.operation(position);
        let Some(balances) = balances(run, operation, position)? else { continue };
        let number = names.number(run, operation.call.key().map_or("", Key::as_str))?;
        if number == banks.len() {
            let bank = Bank::open(run, rules, &balances, position)?;
            run.push(&mut banks, bank)?;
        }
        banks[number].check_read(run, rules, operation, &balances, position, index as u32 + 1)?;
    }
    for bank in &banks {
        bank.compare_totals(run, rules)?;
    }
    run.objects(banks.len());
    let inconclusive = if run.counted("transfer-acknowledged") == 0 {
        Some("no transfer was acknowledged")
    } else if run.counted("read") == 0 {
        Some("no read returned all accounts")
    } else if run.counted("read") == 1 && rules.total.is_none() {
        Some("all accounts were read only once, and no total was given to hold that against")
    } else {
        None
    };
    Ok(inconclusive.map(UnknownReason::nothing))
}

/// The balances that the operation read, if it did.
fn balances<'a>(
    run: &mut Run<'a>,
    operation: &'a Operation,
    position: u32,
) -> Result<Option<Vec<(&'a Key, &'a Value)>>, Halt> {
    let moves = match &operation.call {
        Call::Transfer { .. } => true,
        Call::Txn { ops } => ops.iter().any(|op| !matches!(op, MicroOp::Read { .. })),
        Call::Read { .. } => false,
        _ => return Err(Halt::UnsupportedOperation(position)),
    };
    let returned = match &operation.outcome {
        Outcome::Ok(returned) => Some(plain(returned)),
        Outcome::Fail(_) | Outcome::Info(_) => None,
    };
    if moves {
        run.count("transfer", 1);
        run.count("transfer-acknowledged", u64::from(returned.is_some()));
        return Ok(None);
    }
    match returned {
        None => Ok(None),
        Some(Returned::Map(entries)) => Ok(Some(entries.iter().map(|(key, value)| (key, value)).collect())),
        Some(Returned::Txn(ops)) => {
            let observed = |op: &'a MicroOp| match op {
                MicroOp::Read { key, observed: Some(ReadValue::Value(value)) } => Some((key, value)),
                MicroOp::Read { .. } | MicroOp::ReadRange { .. } | MicroOp::Write { .. } | MicroOp::Append { .. } => {
                    None
                }
            };
            ops.iter().map(observed).collect::<Option<_>>().map(Some).ok_or(Halt::UnsupportedOperation(position))
        }
        Some(_) => Err(Halt::UnsupportedOperation(position)),
    }
}

fn sum(balances: &[(&Key, &Value)]) -> i128 {
    let number = |(_, value): &(&Key, &Value)| match value {
        Value::Int(balance) => i128::from(*balance),
        Value::Nil | Value::Text(_) | Value::Json(_) => 0,
    };
    balances.iter().map(number).sum()
}

impl<'a> Bank<'a> {
    fn open(
        run: &mut Run<'a>,
        rules: &'a BankRules,
        balances: &[(&'a Key, &'a Value)],
        position: u32,
    ) -> Result<Self, Halt> {
        let mut accounts = Numbers::new();
        for key in rules.accounts.iter().flatten() {
            accounts.number(run, key)?;
        }
        let mut optional = 0;
        if rules.accounts.is_none() {
            for operation in run.operations {
                run.step()?;
                if let (Call::Transfer { from, to, .. }, Outcome::Ok(_) | Outcome::Info(_)) =
                    (&operation.call, &operation.outcome)
                {
                    accounts.number(run, from)?;
                    accounts.number(run, to)?;
                }
            }
            optional = accounts.len();
            for (key, _) in balances {
                accounts.number(run, *key)?;
            }
        }
        Ok(Self {
            accounts_from: rules.accounts.is_none().then_some(position),
            totals: Vec::new(),
            shown: run.filled(accounts.len(), 0)?,
            accounts,
            optional,
        })
    }

    fn check_read(
        &mut self,
        run: &mut Run<'a>,
        rules: &BankRules,
        operation: &Operation,
        balances: &[(&Key, &Value)],
        position: u32,
        stamp: u32,
    ) -> Result<(), Halt> {
        let mut is_whole = true;
        let mut shown = 0;
        let optional = if matches!(operation.call, Call::Txn { .. }) { 0 } else { self.optional };
        for (key, value) in balances {
            let index = self.accounts.get(key);
            if let Some(index) = index
                && std::mem::replace(&mut self.shown[index], stamp) != stamp
            {
                shown += usize::from(index >= optional);
            } else {
                is_whole = false;
                let reason = if index.is_some() { "twice" } else { "although the bank has no such account" };
                self.report_anomaly(run, AnomalyKind::UnexpectedKey, position, |_| {
                    format!("with account {key}, {reason}")
                });
            }
            if !matches!(value, Value::Int(_)) {
                is_whole = false;
                self.report_anomaly(run, AnomalyKind::NilBalance, position, |_| {
                    format!("with {value} in account {key}")
                });
            }
            if matches!(value, Value::Int(..0)) && !rules.negative_balances_allowed {
                self.report_anomaly(run, AnomalyKind::NegativeValue, position, |_| {
                    format!("with {value} in account {key}")
                });
            }
        }
        if optional + shown < self.accounts.len() {
            is_whole = false;
            if matches!(operation.call, Call::Txn { .. }) {
                // A transaction does not have to read all accounts.
                run.count("partial-read", 1);
            } else {
                let missing = self.accounts.len() - optional - shown;
                self.report_anomaly(run, AnomalyKind::MissingKey, position, |_| {
                    format!("without {missing} of the accounts")
                });
            }
        }
        if !is_whole {
            return Ok(());
        }
        run.count("read", 1);
        run.push(&mut self.totals, (position, sum(balances)))
    }

    fn compare_totals(&self, run: &mut Run<'a>, rules: &BankRules) -> Result<(), Halt> {
        run.hold(size_of_val(self.totals.as_slice()))?;
        let mut by_total = self.totals.clone();
        by_total.sort_by_key(|(_, total)| *total);
        // The first read may be the wrong one.
        let groups = by_total.chunk_by(|left, right| left.1 == right.1);
        let majority = groups.min_by_key(|group| (Reverse(group.len()), run.operation(group[0].0).invoke_index));
        let Some(majority @ &[(example, frequent), ..]) = majority else { return Ok(()) };
        let expected = rules.total.map_or(frequent, i128::from);
        let reads = majority.len();
        for &(position, total) in self.totals.iter().filter(|(_, total)| *total != expected) {
            run.step()?;
            let (positions, claims) = match rules.total {
                Some(_) => (vec![position], Vec::new()),
                None => (vec![position, example], vec![Claim::Total { total: expected, reads }]),
            };
            run.violation_with_claims(AnomalyKind::WrongTotal, None, &positions, claims, |describer| {
                let other = match (rules.total, reads) {
                    (Some(_), _) => format!("the bank holds {expected}"),
                    (None, 1) => format!("another read makes {expected}: {}", describer.whole(example)),
                    (None, _) => format!("{reads} other reads make {expected}, such as: {}", describer.whole(example)),
                };
                format!("{}, which makes {total} in all; {other}.", describer.whole(position))
            });
        }
        Ok(())
    }

    /// Reports a violation. `what` completes the sentence that begins with the description of the operation.
    fn report_anomaly(
        &self,
        run: &mut Run<'a>,
        kind: AnomalyKind,
        position: u32,
        what: impl FnOnce(Describer<'a>) -> String,
    ) {
        let needs_first = match kind {
            AnomalyKind::UnexpectedKey | AnomalyKind::MissingKey => self.accounts_from,
            _ => None,
        };
        let positions: Vec<u32> = [Some(position), needs_first].into_iter().flatten().collect();
        run.violation(kind, None, &positions, |describer| {
            format!("{}, {}.", describer.whole(position), what(describer))
        });
    }
}
