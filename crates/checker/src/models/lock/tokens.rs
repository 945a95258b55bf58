//! Puts holds in the order of their fencing tokens.
//!
//! The tokens determine the order of the holds that have one. Each hold must be able to begin after all holds with
//! smaller tokens have ended: its first completion must not be earlier than the last invocation of any of them. Holds
//! without a token are brief. They consist of an acquire with unknown outcome and the release that needs it, and are
//! put between the others by time alone. If a hold without a token had to be between two holds in the wrong order, it
//! would lie inside one of them.

use super::operation::{AMBIGUOUS, Failed, LockContradiction, LockOperation};
use super::owners::Owners;
use super::schedule::{Hold, Point, schedule};

/// Returns a point in time for each hold, or why this is impossible.
pub(super) fn points<O>(
    operations: &[LockOperation<O>],
    owners: &Owners,
    holds: &[Hold],
    is_reentrant: bool,
) -> Result<Vec<Point>, Failed> {
    let token = |hold: u32| operations[holds[hold as usize].first as usize].token();
    let (mut with_token, without): (Vec<u32>, Vec<u32>) =
        (0..holds.len() as u32).partition(|hold| token(*hold).is_some());
    if without.iter().any(|hold| !holds[*hold as usize].is_brief()) {
        return Err(Failed::NotApplicable("a hold with an unknown token lasts for some time"));
    }
    // By time alone. This also determines the times of the holds without a token.
    let mut points = schedule(holds, 1)?;
    with_token.sort_unstable_by_key(|hold| (token(*hold), holds[*hold as usize].first));
    // The earlier hold that ends last.
    let mut latest: Option<u32> = None;
    let mut time = 0;
    let mut last: Option<u32> = None;
    for (rank, number) in (1..).zip(with_token) {
        let hold = &holds[number as usize];
        if let Some(last) = last.replace(number).filter(|last| token(*last) == token(number)) {
            return Err(reused(owners, &holds[last as usize], hold, is_reentrant));
        }
        if hold.first_completed < time {
            let Some(smaller) = latest else { unreachable!("no time passes before the first hold") };
            return Err(out_of_order(operations, &holds[smaller as usize], hold));
        }
        let begins = if hold.is_brief() { time.max(hold.last_invoked) } else { hold.first_completed };
        points[number as usize] = Point { time: begins, rank };
        if latest.is_none() || hold.last_invoked > time {
            latest = Some(number);
            time = hold.last_invoked.max(time);
        }
    }
    Ok(points)
}

/// The contradiction if two holds have the same token. With an unknown acquire of a reentrant lock, they may have been
/// one hold.
fn reused(owners: &Owners, first: &Hold, second: &Hold, is_reentrant: bool) -> Failed {
    let owner = owners.by_operation[first.first as usize];
    let is_one_owner = owner == owners.by_operation[second.first as usize];
    if is_reentrant && is_one_owner && !owners.unknown_acquires(owner).is_empty() {
        return AMBIGUOUS;
    }
    Failed::Contradiction(LockContradiction::TokenReused { first: first.first, end: first.end(), second: second.first })
}

/// The contradiction if the hold with the larger token began before the one with the smaller token could end.
fn out_of_order<O>(operations: &[LockOperation<O>], smaller: &Hold, larger: &Hold) -> Failed {
    let is_granted_later = larger.first_completed < operations[smaller.first as usize].invoked;
    if !is_granted_later && !smaller.is_certain {
        return AMBIGUOUS;
    }
    let end = smaller.end();
    Failed::Contradiction(LockContradiction::TokenOrder { smaller: smaller.first, end, larger: larger.first })
}
