//! Whatever fenced locks protect is written with tokens that never decrease.
//!
//! The holder of the lock writes with the token of its hold, and the resource numbers the writes that it accepts. In
//! the order of these numbers, the tokens must never decrease. Then a client that lost the lock without noticing can't
//! write after its successor did, and the writes of two holds never interleave (Kleppmann 2016, Burrows 2006 section
//! 2.4). The cost is n log n.

use rashomon_history::{Call, Key, Outcome, Returned};

use super::run::{Halt, Inconclusive, Numbers, Run};
use crate::recorded::access::plain;
use crate::report::{AnomalyKind, UnknownReason};

/// A write that the resource accepted.
#[derive(Clone, Copy)]
struct Write<'a> {
    object: usize,
    /// The number that the resource gave it.
    number: u64,
    token: Option<u64>,
    position: u32,
    key: &'a Key,
}

pub(super) fn check(run: &mut Run<'_>) -> Result<Inconclusive, Halt> {
    const KINDS: [AnomalyKind; 3] = [AnomalyKind::StaleToken, AnomalyKind::NumberReused, AnomalyKind::NumberFell];
    for name in ["write", "fenced-write"].into_iter().chain(KINDS.map(AnomalyKind::name)) {
        run.count(name, 0);
    }
    let mut writes = writes(run)?;
    writes.sort_by_key(|write| (write.object, write.number, write.position));
    for of_object in writes.chunk_by(|one, other| one.object == other.object) {
        check_tokens(run, of_object)?;
        check_numbers(run, of_object)?;
    }
    let inconclusive = (run.counted("fenced-write") < 2)
        .then(|| UnknownReason::nothing("the resource reported the token of fewer than two writes"));
    Ok(inconclusive)
}

/// The accepted writes with their numbers. Other calls are ignored.
fn writes<'a>(run: &mut Run<'a>) -> Result<Vec<Write<'a>>, Halt> {
    let mut keys: Numbers<&Key> = Numbers::new();
    let mut writes = Vec::new();
    for index in 0..run.order.len() {
        run.step()?;
        let position = run.order[index];
        let operation = run.operation(position);
        let (Call::Add { key, .. } | Call::Write { key, .. } | Call::Append { key, .. }) = &operation.call else {
            continue;
        };
        let Outcome::Ok(returned) = &operation.outcome else { continue };
        let Returned::Versioned { version: number, .. } = returned else { continue };
        let token = match plain(returned) {
            Returned::Token(token) => Some(*token),
            _ => None,
        };
        run.count("write", 1);
        run.count("fenced-write", u64::from(token.is_some()));
        let object = keys.number(run, key)?;
        run.push(&mut writes, Write { object, number: *number, token, position, key })?;
    }
    run.objects(keys.len());
    Ok(writes)
}

fn check_tokens(run: &mut Run<'_>, writes: &[Write<'_>]) -> Result<(), Halt> {
    // The write with the highest token, among those with smaller numbers.
    let mut highest: Option<Write<'_>> = None;
    for same in writes.chunk_by(|one, other| one.number == other.number) {
        for write in same.iter().filter(|write| write.token.is_some()) {
            run.step()?;
            if let Some(earlier) = highest.filter(|earlier| earlier.token > write.token) {
                report_anomaly(run, AnomalyKind::StaleToken, &earlier, write, |earlier, later| {
                    format!("{earlier}; after that, the store accepted an older token: {later}.")
                });
            }
        }
        // A missing token is less than any token.
        highest = highest.into_iter().chain(same.iter().copied()).max_by_key(|write| write.token);
    }
    Ok(())
}

/// Every write must have a number of its own, and a larger one than all writes that completed before it was invoked.
fn check_numbers(run: &mut Run<'_>, writes: &[Write<'_>]) -> Result<(), Halt> {
    for pair in writes.windows(2).filter(|pair| pair[0].number == pair[1].number) {
        run.step()?;
        report_anomaly(run, AnomalyKind::NumberReused, &pair[0], &pair[1], |one, other| {
            format!("{one}; and {other}: the resource gave both writes one number.")
        });
    }
    // From the largest number down: the write that completed first, among those with larger numbers.
    let mut soonest: Option<Write<'_>> = None;
    for same in writes.chunk_by(|one, other| one.number == other.number).rev() {
        for write in same {
            run.step()?;
            let started_at = run.operation(write.position).invoke_index;
            if let Some(larger) = soonest.filter(|larger| completion_index(run, larger) < started_at) {
                report_anomaly(run, AnomalyKind::NumberFell, &larger, write, |earlier, later| {
                    format!("{earlier}; then {later}: the number at the resource fell.")
                });
            }
        }
        for write in same {
            if soonest.is_none_or(|soonest| completion_index(run, write) < completion_index(run, &soonest)) {
                soonest = Some(*write);
            }
        }
    }
    Ok(())
}

fn completion_index(run: &Run<'_>, write: &Write<'_>) -> u64 {
    crate::recorded::access::completed(run.operation(write.position))
}

fn report_anomaly(
    run: &mut Run<'_>,
    kind: AnomalyKind,
    one: &Write<'_>,
    other: &Write<'_>,
    explain: impl FnOnce(String, String) -> String,
) {
    run.violation(kind, Some(other.key), &[one.position, other.position], |describer| {
        explain(describer.whole(one.position), describer.whole(other.position))
    });
}
