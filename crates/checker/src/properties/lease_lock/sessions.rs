//! Sessions, and how long they certainly lived.

use rashomon_history::{Call, ErrorCode, Key, Operation, Outcome, Time, Value};

use crate::properties::run::{Halt, Numbers, Run};
use crate::properties::set_element::NONE;
use crate::report::AnomalyKind;

/// The guarantees of the locks of a service.
#[derive(Clone, Copy)]
pub(super) struct Rules {
    /// The duration of a lease, in nanoseconds.
    pub(super) ttl_ns: u64,
    /// The maximum number of permits of a lock that can be held at a time.
    pub(super) permits: u32,
}

/// An acquire or a release.
#[derive(Clone, Copy)]
pub(super) struct Step<'a> {
    pub(super) position: u32,
    pub(super) key: &'a Key,
    /// The numbers of the lock and of its owner.
    pub(super) lock: usize,
    pub(super) session: usize,
    pub(super) permits: u32,
    pub(super) is_acquire: bool,
    /// `None` if the outcome is unknown.
    pub(super) is_ok: Option<bool>,
    pub(super) token: Option<u64>,
}

/// The sessions of a history, numbered.
pub(super) struct Sessions<'a> {
    numbers: Numbers<&'a Value>,
    leases: Vec<Lease>,
}

/// What is known about the lifetime of a session.
#[derive(Clone, Copy)]
pub(super) struct Lease {
    /// The time until which the session certainly lived, in nanoseconds.
    pub(super) until_ns: u64,
    /// The last command that succeeded, by invocation. It is the evidence for the lifetime.
    pub(super) renewed: u32,
    /// The first command that was rejected because the session had expired, by completion.
    ended_by: u32,
}

impl<'a> Sessions<'a> {
    /// Processes all commands. Reports sessions that expired early, or that were used after they had expired.
    pub(super) fn of(run: &mut Run<'a>, rules: Rules) -> Result<Self, Halt> {
        let mut sessions = Self { numbers: Numbers::new(), leases: Vec::new() };
        for index in 0..run.order.len() {
            run.step()?;
            let position = run.order[index];
            let operation = run.operation(position);
            let Some(owner) = operation.call.owner() else { continue };
            run.count("session", u64::from(matches!(operation.call, Call::OpenSession { .. })));
            let number = sessions.numbers.number(run, owner)?;
            if number == sessions.leases.len() {
                run.push(&mut sessions.leases, Lease { until_ns: 0, renewed: NONE, ended_by: NONE })?;
            }
            sessions.see(run, number, position, rules);
        }
        Ok(sessions)
    }

    fn see(&mut self, run: &mut Run<'a>, number: usize, position: u32, rules: Rules) {
        let operation = run.operation(position);
        let lease = &mut self.leases[number];
        if matches!(operation.outcome, Outcome::Ok(_)) {
            if lease.ended_by != NONE && is_before(run.operation(lease.ended_by), operation) {
                report_revived(run, lease.ended_by, position);
            }
            lease.renewed = position;
            lease.until_ns = lease.until_ns.max(operation.invoked.0.saturating_add(rules.ttl_ns));
            return;
        }
        let is_over = operation.outcome.error_code() == Some(ErrorCode::SessionExpired);
        // A refusal that may have overtaken the opening of the session proves nothing.
        if !is_over || lease.renewed == NONE || !is_before(run.operation(lease.renewed), operation) {
            return;
        }
        if lease.ended_by == NONE || completes_earlier(operation, run.operation(lease.ended_by)) {
            lease.ended_by = position;
        }
        if operation.completed.is_some_and(|completed| completed.0 < lease.until_ns) {
            report_early(run, *lease, position);
        }
    }

    pub(super) fn number(&mut self, run: &mut Run<'a>, owner: &'a Value) -> Result<usize, Halt> {
        self.numbers.number(run, owner)
    }

    pub(super) fn lease(&self, number: usize) -> Lease {
        self.leases[number]
    }
}

/// Whether one operation completed before the other was invoked.
pub(super) fn is_before(one: &Operation, other: &Operation) -> bool {
    one.complete_index.is_some_and(|completed| completed < other.invoke_index)
}

fn completes_earlier(one: &Operation, other: &Operation) -> bool {
    one.complete_index < other.complete_index
}

fn report_early(run: &mut Run<'_>, lease: Lease, position: u32) {
    run.violation(AnomalyKind::ExpiredEarly, None, &[lease.renewed, position], |describer| {
        format!(
            "{}, which renewed the lease of the session to {} at least; but {}, because the session was over.",
            describer.whole(lease.renewed),
            Time(lease.until_ns),
            describer.whole(position)
        )
    });
}

fn report_revived(run: &mut Run<'_>, ended_by: u32, position: u32) {
    run.violation(AnomalyKind::RevivedSession, None, &[ended_by, position], |describer| {
        format!(
            "{}, because the session was over; but later it was not: {}.",
            describer.whole(ended_by),
            describer.whole(position)
        )
    });
}
