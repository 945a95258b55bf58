//! The client of the lock service and of the resource, as a state machine without I/O.
//!
//! It has one session at a time, under the name that its user gives it (the *owner* in the history). It stays with its
//! home node, follows a named leader once per round, and gives each attempt a fifth of the operation's time, like
//! [`rashomon_kv::Client`].
//!
//! # Retries
//!
//! Acquires and releases have sequence numbers and are applied once, so they may be retried. A keep-alive may be
//! applied twice. A session that was opened twice leaves an unused one that soon expires. Reads change nothing. A write
//! to the resource is never repeated.
//!
//! # Outcomes
//!
//! - `ok` as soon as one attempt succeeds.
//! - `fail` if the only attempt was rejected, if nothing was sent at all, or if the log has decided that the command
//!   changes nothing: all attempts are the same command, and its response is remembered. An operation on the guarded
//!   set also fails if the client does not hold the lock (`not-held: ...`), or if a careful client sees by its own
//!   clock that its lease has ended (`lease-finish_operation: ...`).
//! - `info` if an attempt has an unknown outcome and none succeeded. Then it is unknown what the client holds: after an
//!   acquire or a release it gives up its session, whose lease then ends, and after a write to the resource it does not
//!   use that hold any more.
//! # Leases
//!
//! A lease counts from the time at which the successful attempt was sent. A *careful* client does not touch the
//! resource after its lease has ended, and checks again before it writes. A *naive* client assumes that it holds a lock
//! until it releases it.

mod known_locks;
mod operation;
mod requests;
#[cfg(test)]
mod tests;

use rashomon_history::{Call, Outcome, Returned, Value};

use super::bug::Bug;
use super::session::SessionId;
use known_locks::{KnownLocks, Session};
use operation::{Operation, Stage};
use rashomon_core::{NodeId, Time};
use rashomon_server::api::{self, ErrorCode, HttpResponse, RequestError, TransportError};
use rashomon_server::client_machine::{ClientMachine, Next};

/// How long a client works between reading a guarded set and writing it: the critical section.
const WORK_US: u64 = 2_000;

/// The options of a client.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LockClientOptions {
    /// The member that the client stays with.
    pub assigned_node: NodeId,
    /// The members are n1 to this one.
    pub members: u16,
    /// The node of the guarded resource.
    pub resource: NodeId,
    /// The length of a lease, in milliseconds.
    pub ttl_ms: u64,
    /// The permits of every lock: 1 for locks, more for semaphores.
    pub permits: u32,
    /// Whether acquires only try once, and do not wait.
    pub tries: bool,
    /// Whether the client checks its lease before it uses the resource.
    pub careful: bool,
    /// Whether the resource checks tokens.
    pub fencing: bool,
    /// The planted bug, if any.
    pub bug: Option<Bug>,
}

impl LockClientOptions {
    /// Whether no write under an earlier hold can follow one under a later hold, because either the resource or the
    /// clients prevent it.
    #[must_use]
    pub fn is_ordered(&self) -> bool {
        self.fencing || self.careful
    }
}

/// One client. See the [module](self).
#[derive(Clone, Debug)]
pub struct LockClient {
    options: LockClientOptions,
    known_locks: KnownLocks,
    /// The ID of the last attempt of any operation.
    last_attempt: u64,
    operation: Option<Operation>,
}

impl LockClient {
    /// A client that has not sent any request yet.
    ///
    /// # Panics
    /// If its home is not one of the members.
    #[must_use]
    pub fn new(options: LockClientOptions) -> Self {
        let LockClientOptions { assigned_node, members, .. } = options;
        assert!((1..=members).contains(&assigned_node.0), "{assigned_node} is not one of {members} members");
        Self { options, known_locks: KnownLocks::new(options), last_attempt: 0, operation: None }
    }

    fn has(&self, bug: Bug) -> bool {
        self.options.bug == Some(bug)
    }

    /// The first stage of the call, or its outcome if no request is needed.
    fn plan(&mut self, now: Time, call: &Call, deadline: Time) -> Result<Stage, Outcome> {
        match call {
            Call::OpenSession { .. } => Ok(Stage::Open),
            Call::KeepAlive { owner } => self.known_locks.session_of(owner).map(|id| Stage::KeepAlive { session: id }),
            Call::Acquire { key, owner, permits } => {
                if self.has(Bug::KeepLocksOfOldSession)
                    && let Some(token) = self.known_locks.inherited(key, owner)
                {
                    return Err(Outcome::Ok(Returned::Token(token)));
                }
                let used = self.known_locks.next_command(owner)?;
                // The wait ends before the operation does, so that the client still gets the response.
                let wait_ms = if self.options.tries { 0 } else { deadline.micros_since(now) / 1250 };
                let key = key.clone();
                let capacity = self.options.permits;
                Ok(Stage::Acquire { used, key, permits: *permits, capacity, wait_ms })
            }
            Call::Release { key, owner, permits } => {
                let used = self.known_locks.next_command(owner)?;
                let key = key.clone();
                let permits = *permits;
                let capacity = self.options.permits;
                Ok(match self.has(Bug::CheckThenRelease) {
                    false => Stage::Release { used, key, permits, capacity },
                    true => Stage::CheckToRelease { used, key, permits, capacity },
                })
            }
            Call::Read { key } => Ok(Stage::Read { key: key.clone() }),
            Call::Add { key, .. } => {
                let token = self.known_locks.token_for(now, key)?;
                Ok(Stage::ReadToAdd { key: key.clone(), token })
            }
            _ => Err(Outcome::Fail("the lock service has no such call; it was not asked".into())),
        }
    }

    fn send(&mut self, now: Time, mut operation: Operation, node: NodeId) -> Next {
        self.last_attempt += 1;
        operation.sent_at = now;
        let until = operation.attempt_until(now);
        let request = requests::request(&operation.stage);
        let next = operation.attempts.send(node, self.last_attempt, until, request);
        self.operation = Some(operation);
        next
    }

    /// Handles a success.
    fn succeeded(&mut self, now: Time, mut operation: Operation, reply: requests::Reply) -> Next {
        // The service started the lease after the request was sent, but maybe long before the response arrived.
        let since = if self.has(Bug::LeaseStartsAtResponse) { now } else { operation.sent_at };
        let returned = match (reply, &operation.stage, &operation.call) {
            (requests::Reply::Opened { session, ttl_ms }, _, Call::OpenSession { owner }) => {
                self.known_locks.open(Session::new(owner.clone(), session, since, ttl_ms));
                Returned::Done
            }
            (requests::Reply::Granted { token }, Stage::Acquire { key, permits, .. }, _) => {
                self.known_locks.renewed(since);
                self.known_locks.granted(key.clone(), token, *permits);
                Returned::Token(token)
            }
            (requests::Reply::Done, Stage::Release { key, permits, .. }, _) => {
                self.known_locks.renewed(since);
                self.known_locks.released(key, *permits);
                Returned::Done
            }
            (requests::Reply::Checked { is_held }, Stage::CheckToRelease { used, key, permits, capacity }, _) => {
                if !is_held {
                    let reason = format!("not-held: {key} is not held by this session");
                    return operation.done(Outcome::Fail(reason));
                }
                let used = *used;
                let key = key.clone();
                let permits = *permits;
                let capacity = *capacity;
                operation.begin_stage(Stage::Release { used, key, permits, capacity });
                let node = operation.attempts.node;
                return self.send(now, operation, node);
            }
            (requests::Reply::Content { elements }, Stage::ReadToAdd { key, token }, Call::Add { value, .. }) => {
                let key = key.clone();
                let token = *token;
                let elements = with(elements, value);
                operation.begin_stage(Stage::WriteToAdd { key, token, elements });
                return self.work(now, operation);
            }
            (requests::Reply::Content { elements }, _, _) => Returned::List(elements),
            (requests::Reply::Written { version }, Stage::WriteToAdd { token, .. }, _) => {
                let returned = if self.options.is_ordered() { Returned::Token(*token) } else { Returned::Done };
                Returned::Versioned { version, returned: Box::new(returned) }
            }
            (_, _, _) => {
                self.known_locks.renewed(since);
                Returned::Done
            }
        };
        operation.done(Outcome::Ok(returned))
    }

    /// Changes what was read, and then writes it.
    fn work(&mut self, now: Time, mut operation: Operation) -> Next {
        let next = operation.attempts.wait(now.plus_micros(WORK_US).min(operation.attempts.deadline));
        self.operation = Some(operation);
        next
    }

    /// Writes a guarded set if the lease has not ended.
    fn write(&mut self, now: Time, operation: Operation) -> Next {
        if let Stage::WriteToAdd { key, .. } = &operation.stage
            && let Err(outcome) = self.known_locks.token_for(now, key)
        {
            return operation.done(outcome);
        }
        let node = operation.attempts.node;
        self.send(now, operation, node)
    }

    fn on_error(&mut self, now: Time, mut operation: Operation, error: RequestError) -> Next {
        if let RequestError::Rejected(body) = &error
            && matches!(body.error, ErrorCode::UnknownSession | ErrorCode::SessionExpired)
        {
            self.known_locks.session_is_over();
        }
        if !operation.may_retry(&error) {
            return self.finish_operation(operation.end(error));
        }
        if operation.attempts.deadline <= now {
            return self.finish_operation(operation.give_up());
        }
        let next = operation.attempts.pause(now);
        self.operation = Some(operation);
        next
    }

    /// An operation ends without a response. If its outcome is unknown, so is what the client holds.
    fn finish_operation(&mut self, (operation, outcome): (Operation, Outcome)) -> Next {
        if matches!(outcome, Outcome::Info(_)) {
            match &operation.stage {
                Stage::Acquire { key, .. } | Stage::Release { key, .. } => self.known_locks.give_up_session(key),
                Stage::WriteToAdd { key, .. } => self.known_locks.stop_writing(key),
                Stage::Open
                | Stage::KeepAlive { .. }
                | Stage::CheckToRelease { .. }
                | Stage::Read { .. }
                | Stage::ReadToAdd { .. } => {}
            }
        }
        operation.done(outcome)
    }
}

/// The elements with an additional one.
fn with(mut elements: Vec<Value>, element: &Value) -> Vec<Value> {
    if !elements.contains(element) {
        elements.push(element.clone());
    }
    elements
}

impl ClientMachine for LockClient {
    fn assigned_node(&self) -> NodeId {
        self.options.assigned_node
    }

    fn start(&mut self, now: Time, call: &Call, deadline: Time) -> Next {
        self.operation = None;
        match self.plan(now, call, deadline) {
            Ok(stage) => {
                let node = if stage.is_for_resource() { self.options.resource } else { self.options.assigned_node };
                self.send(now, Operation::new(call.clone(), stage, node, now, deadline), node)
            }
            Err(outcome) => Next::Done { outcome, node: self.options.assigned_node },
        }
    }

    fn on_response(&mut self, now: Time, attempt: u64, result: Result<HttpResponse, TransportError>) -> Option<Next> {
        let mut operation = self.operation.take_if(|operation| operation.attempts.waits_for(attempt))?;
        let leader = result.as_ref().ok().and_then(api::leader_of);
        if let Some(leader) = operation.attempts.follow(leader, self.options.members) {
            return Some(self.send(now, operation, leader));
        }
        Some(match requests::reply(&operation.stage, &result) {
            Ok(reply) => self.succeeded(now, operation, reply),
            Err(error) => self.on_error(now, operation, error),
        })
    }

    fn on_tick(&mut self, now: Time) -> Option<Next> {
        let mut operation = self.operation.take_if(|operation| operation.attempts.due() <= now)?;
        Some(if operation.attempts.is_in_flight() {
            let timeout = RequestError::Unknown(TransportError::Timeout.to_string());
            self.on_error(now, operation, timeout)
        } else if operation.attempts.deadline <= now {
            self.finish_operation(operation.give_up())
        } else if matches!(operation.stage, Stage::WriteToAdd { .. }) {
            self.write(now, operation)
        } else {
            let node = operation.next_round(self.options.members);
            self.send(now, operation, node)
        })
    }
}

/// The ID of a session command.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Used {
    session: SessionId,
    sequence: u64,
}
