//! The operation in progress.

use rashomon_history::{Call, Key, Outcome, Value};

use super::Used;
use crate::session::SessionId;
use rashomon_core::{NodeId, Time};
use rashomon_server::api::{ErrorCode, RequestError};
use rashomon_server::client_machine::Attempts;
use rashomon_server::client_machine::Next;

#[derive(Clone, Debug)]
pub(super) struct Operation {
    pub(super) call: Call,
    pub(super) stage: Stage,
    pub(super) attempts: Attempts,
    /// When the last attempt was sent.
    pub(super) sent_at: Time,
}

/// What the client currently asks for.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Stage {
    Open,
    KeepAlive {
        session: SessionId,
    },
    Acquire {
        used: Used,
        key: Key,
        permits: u32,
        capacity: u32,
        wait_ms: u64,
    },
    Release {
        used: Used,
        key: Key,
        permits: u32,
        capacity: u32,
    },
    /// `Bug::CheckThenRelease`: checks whether the session holds the lock before releasing it.
    CheckToRelease {
        used: Used,
        key: Key,
        permits: u32,
        capacity: u32,
    },
    Read {
        key: Key,
    },
    /// Reads a set, to add an element to it.
    ReadToAdd {
        key: Key,
        token: u64,
    },
    WriteToAdd {
        key: Key,
        token: u64,
        elements: Vec<Value>,
    },
}

impl Stage {
    pub(super) fn is_for_resource(&self) -> bool {
        match self {
            Self::Read { .. } | Self::ReadToAdd { .. } | Self::WriteToAdd { .. } => true,
            Self::Open
            | Self::KeepAlive { .. }
            | Self::Acquire { .. }
            | Self::CheckToRelease { .. }
            | Self::Release { .. } => false,
        }
    }

    /// Whether it may be retried while an attempt has an unknown outcome.
    fn may_repeat(&self) -> bool {
        !matches!(self, Self::WriteToAdd { .. })
    }

    /// Whether the rejection of one attempt is valid for all: it was decided in the log, and is remembered there.
    fn is_decided_by(&self, error: &RequestError) -> bool {
        let is_command = matches!(self, Self::Acquire { .. } | Self::Release { .. });
        let decided = |error| {
            use ErrorCode::{Busy, NotHeld, TimeoutWaiting, TooManyPermits, WrongKind};
            matches!(error, TimeoutWaiting | Busy | NotHeld | TooManyPermits | WrongKind)
        };
        is_command && matches!(error, RequestError::Rejected(body) if decided(body.error))
    }

    /// Whether it certainly changes nothing.
    fn only_reads(&self) -> bool {
        matches!(self, Self::Read { .. } | Self::ReadToAdd { .. } | Self::CheckToRelease { .. })
    }
}

impl Operation {
    pub(super) fn new(call: Call, stage: Stage, node: NodeId, now: Time, deadline: Time) -> Self {
        Self { call, stage, attempts: Attempts::new(node, now, deadline), sent_at: now }
    }

    /// The deadline of an attempt that starts now.
    pub(super) fn attempt_until(&self, now: Time) -> Time {
        if self.stage.may_repeat() { self.attempts.attempt_until(now) } else { self.attempts.deadline }
    }

    /// The next node to ask: the next member, or the only resource.
    pub(super) fn next_round(&mut self, members: u16) -> NodeId {
        if self.stage.is_for_resource() { self.attempts.same_round() } else { self.attempts.next_round(members) }
    }

    /// Records a failed attempt. Returns whether another one may succeed.
    pub(super) fn may_retry(&mut self, error: &RequestError) -> bool {
        self.attempts.may_retry(error) && self.stage.may_repeat()
    }

    /// The previous stage succeeded, and the next one starts.
    pub(super) fn begin_stage(&mut self, stage: Stage) {
        self.stage = stage;
        self.attempts.reset();
    }

    /// Ends the operation: no attempt will follow.
    pub(super) fn end(mut self, last: RequestError) -> (Self, Outcome) {
        let is_certain = self.stage.only_reads() || self.stage.is_decided_by(&last);
        let outcome = if is_certain { Outcome::Fail(last.to_string()) } else { self.attempts.outcome(last) };
        (self, outcome)
    }

    /// The time is up, and the outcome of an attempt is unknown.
    pub(super) fn give_up(mut self) -> (Self, Outcome) {
        let outcome = match self.attempts.open_reason() {
            None => Outcome::Fail("the deadline passed before the write was sent; nothing was changed".into()),
            Some(reason) if self.stage.only_reads() => Outcome::Fail(reason),
            Some(reason) => Outcome::Info(reason),
        };
        (self, outcome)
    }

    pub(super) fn done(&self, outcome: Outcome) -> Next {
        self.attempts.done(outcome)
    }
}
