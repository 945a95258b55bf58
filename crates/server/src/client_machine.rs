//! Clients without I/O: the interface between a client and its driver, and the attempts of one operation.

use rashomon_core::{NodeId, Time};
use rashomon_history::{Call, Outcome};

use crate::api::{HttpRequest, HttpResponse, RequestError, TransportError};

/// What the driver must do next.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Next {
    /// Send a request. Call [`ClientMachine::on_response`] when the response arrives, or [`ClientMachine::on_tick`] at
    /// `until`. The client no longer waits for earlier requests.
    Send {
        /// The node to ask.
        node: NodeId,
        /// The request.
        request: HttpRequest,
        /// The ID of the attempt. A client never reuses one.
        attempt: u64,
        /// The deadline of the attempt.
        until: Time,
    },
    /// Wait, then call [`ClientMachine::on_tick`].
    Wait {
        /// The time to wait for.
        until: Time,
    },
    /// The operation is over.
    Done {
        /// Its outcome.
        outcome: Outcome,
        /// The last node that was asked.
        node: NodeId,
    },
}

/// A client of one of our systems, as a state machine without I/O. It runs one operation at a time.
pub trait ClientMachine: Send {
    /// The node that the client is attached to.
    fn assigned_node(&self) -> NodeId;

    /// Starts an operation with this deadline. An operation in progress is dropped.
    fn start(&mut self, now: Time, call: &Call, deadline: Time) -> Next;

    /// Passes on the result of an attempt. `None` if the client no longer waits for it.
    fn on_response(&mut self, now: Time, attempt: u64, result: Result<HttpResponse, TransportError>) -> Option<Next>;

    /// Passes on the time. `None` if nothing was due.
    fn on_tick(&mut self, now: Time) -> Option<Next>;
}

/// An attempt that may be repeated gets this fraction of the operation's time.
const ATTEMPTS: u64 = 5;
/// The pause between two attempts, as a fraction of an attempt's time: the cluster may be electing a leader.
const PAUSES: u64 = 8;

/// The attempts of one operation.
#[derive(Clone, Debug)]
pub struct Attempts {
    /// The deadline of the operation.
    pub deadline: Time,
    attempt_us: u64,
    state: State,
    /// The last node that was asked.
    pub node: NodeId,
    /// The first node of this round.
    round: NodeId,
    /// Whether the client has followed a named leader in this round.
    has_followed: bool,
    /// Why the outcome of the first open attempt is unknown.
    open: Option<String>,
    /// The number of open attempts after that one.
    more: u32,
}

#[derive(Clone, Copy, Debug)]
enum State {
    InFlight { attempt: u64, until: Time },
    Waiting { until: Time },
}

impl Attempts {
    /// Starts with `node`; no request was sent yet.
    pub fn new(node: NodeId, now: Time, deadline: Time) -> Self {
        Self {
            deadline,
            attempt_us: (deadline.micros_since(now) / ATTEMPTS).max(1),
            state: State::Waiting { until: now },
            node,
            round: node,
            has_followed: false,
            open: None,
            more: 0,
        }
    }

    /// Sends a request to a node.
    pub fn send(&mut self, node: NodeId, attempt: u64, until: Time, request: HttpRequest) -> Next {
        self.node = node;
        self.state = State::InFlight { attempt, until };
        Next::Send { node, request, attempt, until }
    }

    /// Sends nothing until this time.
    pub fn wait(&mut self, until: Time) -> Next {
        self.state = State::Waiting { until };
        Next::Wait { until }
    }

    /// Sends nothing until the next attempt is due.
    pub fn pause(&mut self, now: Time) -> Next {
        self.wait(now.plus_micros((self.attempt_us / PAUSES).max(1)).min(self.deadline))
    }

    /// Ends the operation.
    pub fn done(&self, outcome: Outcome) -> Next {
        Next::Done { outcome, node: self.node }
    }

    /// The deadline of an attempt that starts now, if it may be repeated.
    pub fn attempt_until(&self, now: Time) -> Time {
        now.plus_micros(self.attempt_us).min(self.deadline)
    }

    /// Whether the operation waits for this attempt.
    pub fn waits_for(&self, attempt: u64) -> bool {
        matches!(self.state, State::InFlight { attempt: current, .. } if current == attempt)
    }

    /// Whether an attempt is in progress.
    pub fn is_in_flight(&self) -> bool {
        matches!(self.state, State::InFlight { .. })
    }

    /// When the attempt or the pause ends.
    pub fn due(&self) -> Time {
        match self.state {
            State::InFlight { until, .. } | State::Waiting { until } => until,
        }
    }

    /// The leader to ask next, if one was named. Followed once per round. The nodes are n1 to `nodes`.
    pub fn follow(&mut self, leader: Option<NodeId>, nodes: u16) -> Option<NodeId> {
        let is_other = |leader: &NodeId| *leader != self.node && (1..=nodes).contains(&leader.0);
        let leader = leader.filter(is_other).filter(|_| !self.has_followed)?;
        self.has_followed = true;
        Some(leader)
    }

    /// Starts a new round with the next node. The nodes are n1 to `nodes`.
    pub fn next_round(&mut self, nodes: u16) -> NodeId {
        self.round = NodeId(self.round.0 % nodes + 1);
        self.same_round()
    }

    /// Starts a new round with the first node of the last round.
    pub fn same_round(&mut self) -> NodeId {
        self.has_followed = false;
        self.round
    }

    /// Records a failed attempt. Returns whether another one may succeed.
    pub fn may_retry(&mut self, error: &RequestError) -> bool {
        if self.open.is_some() {
            self.more += 1;
        }
        match error {
            RequestError::Unknown(reason) => {
                self.open.get_or_insert_with(|| reason.clone());
                true
            }
            RequestError::NotSent(_) => self.open.is_some(),
            RequestError::Rejected(body) => self.open.is_some() && body.error.is_temporary(),
        }
    }

    /// The request succeeded and another one follows: no attempt is open any more.
    pub fn reset(&mut self) {
        self.has_followed = false;
        self.open = None;
        self.more = 0;
    }

    /// The outcome of the operation, given its last attempt and the open ones before it.
    pub fn outcome(&mut self, last: RequestError) -> Outcome {
        match self.open.take() {
            Some(first) if self.more > 0 => merge_attempts(Outcome::Info(first), last.into()),
            Some(_) | None => last.into(),
        }
    }

    /// Why the outcome is unknown; `None` if no attempt is open.
    pub fn open_reason(&mut self) -> Option<String> {
        let first = self.open.take()?;
        // Without the number of attempts, equal errors are counted together.
        Some(if self.more == 0 { first } else { format!("{first}; unknown after all retries") })
    }
}

/// Combines the outcomes of two attempts at one session command. The command happens at most once, so one `ok` decides.
/// The result is only `fail` if both attempts failed.
#[must_use]
pub fn merge_attempts(earlier: Outcome, later: Outcome) -> Outcome {
    match (earlier, later) {
        (ok @ Outcome::Ok(_), _) | (_, ok @ Outcome::Ok(_)) => ok,
        (Outcome::Fail(_), fail @ Outcome::Fail(_)) => fail,
        (Outcome::Info(first), Outcome::Fail(then) | Outcome::Info(then))
        | (Outcome::Fail(first), Outcome::Info(then)) => Outcome::Info(format!("{first}; then {then}")),
    }
}

#[cfg(test)]
mod tests {
    use rashomon_history::Returned;

    use crate::client_machine::*;

    #[test]
    fn a_rejected_retry_does_not_decide_the_first_attempt() {
        let fail = || Outcome::Fail("f".into());
        let info = || Outcome::Info("i".into());
        let ok = || Outcome::Ok(Returned::Done);
        assert_eq!(merge_attempts(info(), ok()), ok());
        assert_eq!(merge_attempts(fail(), ok()), ok());
        assert_eq!(merge_attempts(fail(), fail()), fail());
        assert!(matches!(merge_attempts(info(), fail()), Outcome::Info(_)));
        assert!(matches!(merge_attempts(fail(), info()), Outcome::Info(_)));
    }
}
