//! Locks and semaphores with leases: checks mutual exclusion, fencing tokens and releases.
//!
//! The owner of a lock is a session, which is opened once. If a command of the session returned `ok`, it took effect
//! after its invocation and renewed the lease. So the session lives at least until the **invocation of the last such
//! command, plus the duration of the lease**. The session holds what it acquired from the response until it invokes the
//! release, or until the lease ends. This much is certain, whatever the clocks of the service did and whichever
//! responses were lost. If two holds overlap by this measure, the lock was held twice.
//!
//! If the holder of a lock acquires it again, it has one more hold and needs one more release. The cost is n log n.

mod holds;
mod sessions;
mod sweep;
mod tokens;

use rashomon_history::{Call, Key, Outcome};

use super::run::{Halt, Inconclusive, Numbers, Run};
use crate::recorded::access::token;
use crate::report::{AnomalyKind, UnknownReason};
use sessions::{Rules, Sessions, Step};

const KINDS: [AnomalyKind; 10] = [
    AnomalyKind::DoubleHold,
    AnomalyKind::GrantedWithoutHold,
    AnomalyKind::TooManyPermits,
    AnomalyKind::ForeignRelease,
    AnomalyKind::LostHold,
    AnomalyKind::ExpiredEarly,
    AnomalyKind::RevivedSession,
    AnomalyKind::TokenReused,
    AnomalyKind::TokenFell,
    AnomalyKind::TokenChanged,
];

/// The token of a grant that the service's own record contradicts: a service that numbers its grants from 1 reports
/// this token if its record has no hold at the time of the grant.
const NO_HOLD: u64 = 0;

pub(super) fn check(run: &mut Run<'_>, ttl_ns: u64, permits: u32) -> Result<Inconclusive, Halt> {
    for name in ["acquired", "released", "hold", "session"].into_iter().chain(KINDS.map(AnomalyKind::name)) {
        run.count(name, 0);
    }
    let rules = Rules { ttl_ns, permits };
    let mut sessions = Sessions::of(run, rules)?;
    let mut steps = steps(run, &mut sessions)?;
    // The sort is stable, so the steps of one owner stay in the order of their invocations.
    steps.sort_by_key(|step| (step.lock, step.session));
    run.objects(steps.last().map_or(0, |step| step.lock + 1));
    let mut held = Vec::new();
    let mut lengths_ns = Vec::new();
    for of_lock in steps.chunk_by(|one, other| one.lock == other.lock) {
        for of_owner in of_lock.chunk_by(|one, other| one.session == other.session) {
            holds::find(run, of_owner, sessions.lease(of_owner[0].session), rules, &mut held)?;
        }
        for hold in &held {
            run.push(&mut lengths_ns, hold.to_ns - hold.from_ns)?;
        }
        sweep::check(run, of_lock[0].key, &mut held, &sessions, rules)?;
        tokens::check(run, of_lock)?;
    }
    run.latencies("hold", lengths_ns);
    let inconclusive = (run.counted("hold") < 2).then(|| {
        UnknownReason::nothing("fewer than two locks were certainly held for a while; longer leases (--ttl) would help")
    });
    Ok(inconclusive)
}

/// The acquires and releases, by invocation. Other calls are ignored.
fn steps<'a>(run: &mut Run<'a>, sessions: &mut Sessions<'a>) -> Result<Vec<Step<'a>>, Halt> {
    let mut locks: Numbers<&Key> = Numbers::new();
    let mut steps = Vec::new();
    for index in 0..run.order.len() {
        run.step()?;
        let position = run.order[index];
        let operation = run.operation(position);
        let (key, owner, permits, is_acquire) = match &operation.call {
            Call::Acquire { key, owner, permits } => (key, owner, *permits, true),
            Call::Release { key, owner, permits } => (key, owner, *permits, false),
            _ => continue,
        };
        let (is_ok, token) = match &operation.outcome {
            Outcome::Ok(returned) => (Some(true), token(returned)),
            Outcome::Fail(_) => (Some(false), None),
            Outcome::Info(_) => (None, None),
        };
        let name = if is_acquire { "acquired" } else { "released" };
        run.count(name, u64::from(is_ok == Some(true)));
        if is_acquire && token == Some(NO_HOLD) {
            run.violation(AnomalyKind::GrantedWithoutHold, Some(key), &[position], |describer| {
                format!(
                    "{}: the service granted the lock to a session that did not hold it at that very moment, as its own record \
                     shows; its lease had expired.",
                    describer.whole(position)
                )
            });
        }
        let token = token.filter(|token| *token != NO_HOLD);
        let lock = locks.number(run, key)?;
        let session = sessions.number(run, owner)?;
        run.push(&mut steps, Step { position, key, lock, session, permits, is_acquire, is_ok, token })?;
    }
    Ok(steps)
}
