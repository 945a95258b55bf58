//! What one owner certainly held of one lock, and how its releases were answered.

use rashomon_history::ErrorCode;

use super::sessions::{Lease, Rules, Step, is_before};
use super::tokens::{report_changed, report_reused};
use crate::properties::run::{Halt, Run};
use crate::properties::set_element::NONE;
use crate::report::AnomalyKind;

/// A period in which an owner certainly held this number of permits.
#[derive(Clone, Copy)]
pub(super) struct Hold {
    pub(super) session: usize,
    pub(super) permits: u32,
    /// The start of the period. Its end, `to_ns`, is not part of it.
    pub(super) from_ns: u64,
    pub(super) to_ns: u64,
    /// The acquire that began the hold.
    pub(super) acquire: u32,
    /// The release whose invocation ended the hold; [`NONE`] if it ended with the lease.
    pub(super) release: u32,
}

/// An event that changes what an owner certainly holds, or may hold.
enum Change {
    Acquired,
    /// A release was invoked that may have taken effect.
    ReleaseInvoked,
    Released,
    /// An acquire was invoked that may have taken effect.
    AcquireInvoked,
    /// A release was invoked that was rejected.
    RejectedAcquireInvoked,
}

/// What an owner holds after some of its steps.
struct Account<'a> {
    lease: Lease,
    rules: Rules,
    /// The permits that it holds at least, if no release with an unknown outcome took effect.
    acquired: u32,
    /// The permits that releases with an unknown outcome may take at any time.
    owed: u32,
    /// The permits that it may hold at most.
    max: u32,
    /// The time since which it certainly holds something, and the acquire that shows it.
    since_ns: u64,
    acquire: u32,
    token: Option<u64>,
    /// The last acquire that was invoked when the owner certainly held nothing.
    fresh: u32,
    /// The highest token of the owner, and the acquire that returned it.
    highest: Option<(u64, u32)>,
    held: &'a mut Vec<Hold>,
}

/// Adds the holds of one owner of one lock to `held`. Reports releases that should have been rejected, and releases that
/// should not have been rejected.
pub(super) fn find(
    run: &mut Run<'_>,
    steps: &[Step<'_>],
    lease: Lease,
    rules: Rules,
    held: &mut Vec<Hold>,
) -> Result<(), Halt> {
    let mut changes: Vec<(u64, Change, Step<'_>)> = Vec::new();
    for step in steps {
        run.step()?;
        let operation = run.operation(step.position);
        let invoked = operation.invoke_index;
        let completed = operation.complete_index.unwrap_or(u64::MAX);
        match (step.is_acquire, step.is_ok) {
            (true, Some(false)) => {}
            (true, None) => changes.push((invoked, Change::AcquireInvoked, *step)),
            (true, Some(true)) => {
                changes.push((invoked, Change::AcquireInvoked, *step));
                changes.push((completed, Change::Acquired, *step));
            }
            (false, Some(false)) => changes.push((invoked, Change::RejectedAcquireInvoked, *step)),
            (false, None) => changes.push((invoked, Change::ReleaseInvoked, *step)),
            (false, Some(true)) => {
                changes.push((invoked, Change::ReleaseInvoked, *step));
                changes.push((completed, Change::Released, *step));
            }
        }
    }
    changes.sort_by_key(|(index, ..)| *index);
    let mut account = Account {
        lease,
        rules,
        acquired: 0,
        owed: 0,
        max: 0,
        since_ns: 0,
        acquire: NONE,
        token: None,
        fresh: NONE,
        highest: None,
        held,
    };
    for (_, change, step) in changes {
        account.take(run, &change, &step)?;
    }
    account.close(run, account.lease.until_ns, steps[0].session, NONE)
}

impl Account<'_> {
    fn take(&mut self, run: &mut Run<'_>, change: &Change, step: &Step<'_>) -> Result<(), Halt> {
        let operation = run.operation(step.position);
        match change {
            Change::AcquireInvoked => {
                if self.max == 0 {
                    self.fresh = step.position;
                }
                self.max = self.max.saturating_add(step.permits);
            }
            Change::Acquired => {
                self.compare_tokens(run, step);
                let now_ns = operation.completed.map_or(u64::MAX, |completed| completed.0);
                self.becomes(run, step, now_ns, self.acquired.saturating_add(step.permits), self.owed)?;
            }
            Change::ReleaseInvoked => {
                let (acquired, owed) = match step.is_ok {
                    Some(_) => (self.acquired.saturating_sub(step.permits), self.owed),
                    None => (self.acquired, self.owed.saturating_add(step.permits)),
                };
                self.becomes(run, step, operation.invoked.0, acquired, owed)?;
            }
            Change::Released => {
                if self.max < step.permits {
                    report_foreign(run, step);
                }
                self.max = self.max.saturating_sub(step.permits);
            }
            Change::RejectedAcquireInvoked => self.report_lost(run, step),
        }
        Ok(())
    }

    /// Updates the account after a step that changes what is certainly held.
    fn becomes(
        &mut self,
        run: &mut Run<'_>,
        step: &Step<'_>,
        now_ns: u64,
        acquired: u32,
        owed: u32,
    ) -> Result<(), Halt> {
        let before = self.counted(self.min());
        let after = self.counted(acquired.saturating_sub(owed));
        if before != after {
            self.close(run, now_ns, step.session, if step.is_acquire { NONE } else { step.position })?;
            self.since_ns = now_ns;
        }
        if before < after {
            (self.acquire, self.token) = (step.position, step.token);
        }
        (self.acquired, self.owed) = (acquired, owed);
        Ok(())
    }

    /// Checks the token of an acquire: within a hold, it must be the token of the hold; at the start of a hold, a new
    /// one.
    fn compare_tokens(&mut self, run: &mut Run<'_>, step: &Step<'_>) {
        let Some(token) = step.token else { return };
        let goes_on = self.rules.permits == 1
            && self.min() > 0
            && is_before(run.operation(self.acquire), run.operation(step.position));
        if goes_on && self.token.is_some_and(|of_hold| of_hold != token) {
            report_changed(run, self.acquire, step);
        }
        match self.highest {
            Some((highest, other)) if highest == token && self.fresh == step.position => {
                report_reused(run, other, step)
            }
            Some((highest, _)) if highest >= token => {}
            Some(_) | None => self.highest = Some((token, step.position)),
        }
    }

    /// The permits that the owner certainly holds.
    fn min(&self) -> u32 {
        self.acquired.saturating_sub(self.owed)
    }

    /// An owner of a lock holds one permit, however often it acquired the lock.
    fn counted(&self, min: u32) -> u32 {
        if self.rules.permits == 1 { min.min(1) } else { min }
    }

    /// Ends the current hold at this time, or at the end of the lease if that is earlier.
    fn close(&mut self, run: &mut Run<'_>, to_ns: u64, session: usize, release: u32) -> Result<(), Halt> {
        let permits = self.counted(self.min());
        let from_ns = self.since_ns;
        let acquire = self.acquire;
        let release = if to_ns <= self.lease.until_ns { release } else { NONE };
        let to_ns = to_ns.min(self.lease.until_ns);
        if permits > 0 && from_ns < to_ns {
            run.count("hold", 1);
            run.push(self.held, Hold { session, permits, from_ns, to_ns, acquire, release })?;
        }
        Ok(())
    }

    /// Reports a release that was rejected although the owner held the lock during the whole release.
    fn report_lost(&self, run: &mut Run<'_>, step: &Step<'_>) {
        let operation = run.operation(step.position);
        let Lease { until_ns, renewed, .. } = self.lease;
        let is_alive = operation.completed.is_some_and(|completed| completed.0 < until_ns);
        if operation.outcome.error_code() != Some(ErrorCode::NotHeld) || self.min() < step.permits || !is_alive {
            return;
        }
        run.violation(AnomalyKind::LostHold, Some(step.key), &[self.acquire, renewed, step.position], |describer| {
            format!(
                "{}, and had not released it when {}, because it was not held; its session was alive: {}.",
                describer.whole(self.acquire),
                describer.whole(step.position),
                describer.whole(renewed)
            )
        });
    }
}

/// Reports a release that took effect although the owner did not hold that many permits.
fn report_foreign(run: &mut Run<'_>, step: &Step<'_>) {
    run.violation(AnomalyKind::ForeignRelease, Some(step.key), &[step.position], |describer| {
        format!("{}, which did not hold it at any moment of that time.", describer.whole(step.position))
    });
}
