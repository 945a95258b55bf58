//! Counters: each number that was read must be possible, and several counters must grow in one order.

use std::collections::{HashMap, HashSet};

use rashomon_history::{Call, Key, MicroOp, Operation, Value};

use super::accesses::{History, completion_index, reads, returned};
use crate::properties::BankRules;
use crate::verify::verification::Clock;

/// Maximum number of sums that a final read can return.
const SUMS_MAX: usize = 1 << 20;

/// The amount that the operation adds, and the counter.
fn added(operation: &Operation) -> Option<(&Key, i128)> {
    match &operation.call {
        Call::Increment { key, by } | Call::Add { key, value: Value::Int(by) } => Some((key, i128::from(*by))),
        _ => None,
    }
}

/// The numbers that the operation returned. Nil is 0.
fn observed(operation: &Operation) -> impl Iterator<Item = (&Key, i128)> {
    reads(operation).map(|(key, value)| (key, if let Value::Int(number) = value { i128::from(*number) } else { 0 }))
}

/// Whether a read is less than what was acknowledged before it, or more than what had been tried by then. With
/// `is_eventual`, reads may miss what was acknowledged, but final reads must return the sum of some of the additions.
pub(super) fn are_out_of_bounds(history: History<'_, '_>, is_eventual: bool, clock: &Clock) -> bool {
    let mut counters: HashMap<&Key, Vec<(&Operation, i128)>> = HashMap::new();
    for (operation, (key, by)) in history.iter().filter_map(|operation| Some((*operation, added(operation)?))) {
        counters.entry(key).or_default().push((operation, by));
    }
    history.iter().any(|reader| {
        observed(reader).any(|(key, observed)| {
            let is_exact = is_eventual && reader.is_final;
            let mut certain = 0;
            let mut lowest = 0;
            let mut highest = 0;
            let mut sums = HashSet::from([0]);
            for (addition, by) in clock.each(counters.get(key).into_iter().flatten()) {
                let is_before = completion_index(addition) < reader.invoke_index && (is_exact || !is_eventual);
                if is_before || std::ptr::eq(*addition, *reader) {
                    certain += by;
                } else if addition.invoke_index <= completion_index(reader) {
                    (lowest, highest) = (lowest + by.min(&0), highest + by.max(&0));
                    if is_exact {
                        sums.extend(sums.iter().map(|sum| sum + by).collect::<Vec<i128>>());
                    }
                }
                if sums.len() > SUMS_MAX {
                    clock.stop();
                }
            }
            let open = observed - certain;
            !(lowest..=highest).contains(&open) || is_exact && !sums.contains(&open)
        })
    })
}

/// Whether there is no order of the operations in which counters only grow. Unknown if a counter was decremented.
pub(super) fn have_no_order(history: History<'_, '_>, real_time: bool, clock: &Clock) -> bool {
    if history.iter().filter_map(|operation| added(operation)).any(|(_, by)| by < 0) {
        return false;
    }
    // The start and the end of each operation: in real time, and in the numbers of each counter. An increment comes
    // before the reads of its number.
    let mut events: Vec<(Option<&Key>, i128, bool, usize)> = Vec::new();
    let mut made = HashSet::new();
    for (number, operation) in clock.each(history.iter().enumerate()) {
        let is_read = added(operation).is_none();
        for (key, sum) in observed(operation) {
            if !is_read && !made.insert((key, sum)) {
                return true;
            }
            let time = 2 * sum + i128::from(is_read);
            events.extend([false, true].map(|is_end| (Some(key), time, is_end, number)));
        }
        if real_time && returned(operation).is_some() {
            events.push((None, operation.invoke_index.into(), false, number));
            events.push((None, completion_index(operation).into(), true, number));
        }
    }
    events.sort_unstable();
    // What comes after each operation, and after each end of an operation.
    let mut next: Vec<Vec<usize>> = vec![Vec::new(); history.len()];
    for events in events.chunk_by(|one, other| one.0 == other.0) {
        let mut last_end = None;
        for (_, _, is_end, operation) in events {
            if *is_end {
                let end = next.len();
                next.push(Vec::new());
                next[*operation].push(end);
                if let Some(before) = last_end.replace(end) {
                    next[before].push(end);
                }
            } else if let Some(end) = last_end {
                next[end].push(*operation);
            }
        }
    }
    has_cycle(&next, clock)
}

fn has_cycle(next: &[Vec<usize>], clock: &Clock) -> bool {
    let mut waits = vec![0; next.len()];
    next.iter().flatten().for_each(|node| waits[*node] += 1);
    let mut ready: Vec<usize> = (0..next.len()).filter(|node| waits[*node] == 0).collect();
    let mut done = 0;
    while let Some(node) = ready.pop().filter(|_| clock.tick().is_ok()) {
        done += 1;
        for after in &next[node] {
            waits[*after] -= 1;
            if waits[*after] == 0 {
                ready.push(*after);
            }
        }
    }
    done < next.len()
}

/// Whether a read returned other accounts than the bank has, an account without a balance, a negative balance that is
/// not allowed, or another total. What is not given is taken from the first read that shows it.
pub(super) fn bank_is_wrong(history: History<'_, '_>, rules: &BankRules, clock: &Clock) -> bool {
    // Unless the accounts are given, those of transfers may come and go.
    let transfers = history.iter().filter(|_| rules.accounts.is_none()).filter_map(|operation| match &operation.call {
        Call::Transfer { from, to, .. } => Some([from, to]),
        _ => None,
    });
    let optional: HashSet<&Key> = transfers.flatten().collect();
    let only_reads = |operation: &&&Operation| match &operation.call {
        Call::Read { .. } => true,
        Call::Txn { ops } => ops.iter().all(|op| matches!(op, MicroOp::Read { .. })),
        _ => false,
    };
    let mut banks: HashMap<&str, (HashSet<&Key>, Option<i128>)> = HashMap::new();
    clock.each(history).filter(only_reads).filter(|operation| returned(operation).is_some()).any(|operation| {
        let numbers = reads(operation).filter_map(|(_, value)| match value {
            Value::Int(balance) => Some(i128::from(*balance)),
            Value::Nil | Value::Text(_) | Value::Json(_) => None,
        });
        let numbers: Vec<i128> = numbers.collect();
        let count: usize = reads(operation).count();
        let sum: i128 = numbers.iter().sum();
        let shown: HashSet<&Key> = reads(operation).map(|(key, _)| key).collect();
        let (accounts, total) = banks.entry(operation.call.key().map_or("", Key::as_str)).or_insert_with(|| {
            let accounts = rules.accounts.as_ref().map(|accounts| accounts.iter().collect());
            (accounts.unwrap_or_else(|| &shown | &optional), rules.total.map(i128::from))
        });
        let is_read = matches!(operation.call, Call::Read { .. });
        let is_whole = accounts.difference(&shown).all(|account| is_read && optional.contains(account));
        shown.len() < count
            || numbers.len() < count
            || !shown.is_subset(accounts)
            || !rules.negative_balances_allowed && numbers.iter().any(|balance| *balance < 0)
            // A transaction need not read all accounts.
            || !is_whole && is_read
            || is_whole && sum != *total.get_or_insert(sum)
    })
}
