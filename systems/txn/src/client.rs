//! A client of a transaction cluster, as a state machine without I/O. Real and simulated runs use the same one.
//!
//! A client has one call at a time, and starts with its home node. The outcomes are:
//!
//! - `ok` if the coordinator reported that the transaction is committed.
//! - `fail` if the coordinator reported that it is aborted, or if it was never started: rejected by every node that was
//!   asked, or not sent at all.
//! - `info` if the connection failed or the time was up after the request was sent. It is never retried: that would be
//!   another transaction.
//!
//! A rejection is certain, so the client follows the coordinator that it names. Otherwise it asks one coordinator after
//! the other until the time is up.

use rashomon_history::{Call, Key, MicroOp, Outcome, Returned, Value};

use super::routes::{CommittedBody, DecisionsBody, StepBody, TxnBody};
use super::{Bank, Bug};
use rashomon_core::{NodeId, Time};
use rashomon_driver::bodies::OneOrMany;
use rashomon_server::api::{
    self, ErrorCode, HttpRequest, HttpResponse, Method, RequestError, TransportError, read_reply,
};
use rashomon_server::client_machine::{ClientMachine, Next};

/// The pause between two rounds, as a fraction of the operation's time.
const PAUSES: u64 = 20;

/// The options of a client.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TxnClientOptions {
    /// The node that the client stays with.
    pub assigned_node: NodeId,
    /// The nodes that may coordinate.
    pub coordinators: Vec<NodeId>,
    /// The accounts that a read of the whole bank returns.
    pub bank: Bank,
    /// The planted bug, if any.
    pub bug: Option<Bug>,
}

/// One client. See the [module](self).
#[derive(Clone, Debug)]
pub struct TxnClient {
    options: TxnClientOptions,
    attempts: u64,
    operation: Option<Operation>,
}

#[derive(Clone, Debug)]
struct Operation {
    call: Call,
    deadline: Time,
    pause_us: u64,
    state: State,
    node: NodeId,
    /// The next coordinator to ask after a pause, as an index.
    next: usize,
    /// Whether the client has followed a named coordinator in this round.
    has_followed: bool,
    /// Why the transaction was not started.
    last_rejection: String,
}

#[derive(Clone, Copy, Debug)]
enum State {
    InFlight { attempt: u64 },
    Waiting { until: Time },
}

impl TxnClient {
    /// A client that has not sent any request yet.
    ///
    /// # Panics
    /// If there are no coordinators.
    #[must_use]
    pub fn new(options: TxnClientOptions) -> Self {
        assert!(!options.coordinators.is_empty(), "there are no coordinators");
        Self { options, attempts: 0, operation: None }
    }

    fn send(&mut self, mut operation: Operation, node: NodeId) -> Next {
        let Some(request) = request(&operation.call, self.options.bank) else {
            let outcome = Outcome::Fail("there is no such transaction; it was not asked".into());
            return Next::Done { outcome, node };
        };
        self.attempts += 1;
        let attempt = self.attempts;
        let until = operation.deadline;
        operation.node = node;
        operation.state = State::InFlight { attempt };
        self.operation = Some(operation);
        Next::Send { node, request, attempt, until }
    }

    /// The node did not start the transaction, but another one may.
    fn not_started(&mut self, now: Time, mut operation: Operation, leader: Option<NodeId>) -> Next {
        if let Some(leader) = leader.filter(|leader| !operation.has_followed && *leader != operation.node) {
            operation.has_followed = true;
            return self.send(operation, leader);
        }
        let until = now.plus_micros(operation.pause_us);
        if until >= operation.deadline {
            return operation.end(Outcome::Fail(format!("it was not begun: {}", operation.last_rejection)));
        }
        operation.state = State::Waiting { until };
        self.operation = Some(operation);
        Next::Wait { until }
    }

    fn on_error(&mut self, now: Time, mut operation: Operation, error: RequestError, leader: Option<NodeId>) -> Next {
        let tries_all_nodes = !is_node_local(&operation.call);
        match error {
            RequestError::Rejected(body) if tries_all_nodes && may_pass(body.error) => {
                operation.last_rejection = body.to_string();
                self.not_started(now, operation, leader)
            }
            RequestError::NotSent(reason) if tries_all_nodes => {
                operation.last_rejection = reason;
                self.not_started(now, operation, None)
            }
            RequestError::Unknown(reason) if self.options.bug == Some(Bug::TimeoutIsAbort) => {
                operation.end(Outcome::Fail(format!("aborted: {reason}")))
            }
            other @ (RequestError::Rejected(_) | RequestError::NotSent(_) | RequestError::Unknown(_)) => {
                operation.end(other.into())
            }
        }
    }
}

impl ClientMachine for TxnClient {
    fn assigned_node(&self) -> NodeId {
        self.options.assigned_node
    }

    fn start(&mut self, now: Time, call: &Call, deadline: Time) -> Next {
        let assigned_node = self.options.assigned_node;
        let next =
            self.options.coordinators.iter().position(|node| *node == assigned_node).map_or(0, |position| position + 1);
        let operation = Operation {
            call: call.clone(),
            deadline,
            pause_us: (deadline.micros_since(now) / PAUSES).max(1),
            state: State::Waiting { until: now },
            node: assigned_node,
            next,
            has_followed: false,
            last_rejection: String::new(),
        };
        self.send(operation, assigned_node)
    }

    fn on_response(&mut self, now: Time, attempt: u64, result: Result<HttpResponse, TransportError>) -> Option<Next> {
        let is_current = |operation: &mut Operation| matches!(operation.state, State::InFlight { attempt: current } if current == attempt);
        let operation = self.operation.take_if(is_current)?;
        let leader = result.as_ref().ok().and_then(api::leader_of);
        Some(match read_reply(&result, |body| returned(&operation.call, self.options.bank, body)) {
            Ok(returned) => operation.end(Outcome::Ok(returned)),
            Err(error) => self.on_error(now, operation, error, leader),
        })
    }

    fn on_tick(&mut self, now: Time) -> Option<Next> {
        let due = |operation: &mut Operation| match operation.state {
            State::InFlight { .. } => operation.deadline <= now,
            State::Waiting { until } => until <= now,
        };
        let mut operation = self.operation.take_if(due)?;
        Some(match operation.state {
            State::InFlight { .. } => {
                let timeout = RequestError::Unknown(TransportError::Timeout.to_string());
                self.on_error(now, operation, timeout, None)
            }
            State::Waiting { .. } => {
                let node = self.options.coordinators[operation.next % self.options.coordinators.len()];
                operation.next += 1;
                operation.has_followed = false;
                self.send(operation, node)
            }
        })
    }
}

impl Operation {
    fn end(&self, outcome: Outcome) -> Next {
        Next::Done { outcome, node: self.node }
    }
}

/// Whether only the node that was asked can answer.
fn is_node_local(call: &Call) -> bool {
    *call == Call::ReadDecisions
}

/// Whether another node may start the rejected transaction, or the same one later.
fn may_pass(error: ErrorCode) -> bool {
    matches!(error, ErrorCode::NotLeader | ErrorCode::Overloaded)
}

/// The request for a call. `None` if the call is not a transaction.
fn request(call: &Call, bank: Bank) -> Option<HttpRequest> {
    if is_node_local(call) {
        let path_and_query = "/v1/decisions".into();
        return Some(HttpRequest { method: Method::Get, path_and_query, body: bytes::Bytes::new() });
    }
    let step = |what: &str, key: &Key, value: Value| StepBody(what.into(), key.clone(), value);
    let ops = match call {
        Call::Txn { ops } => ops.iter().map(|op| match op {
            MicroOp::Read { key, .. } => Some(step("r", key, Value::Nil)),
            MicroOp::Write { key, value } => Some(step("w", key, value.clone())),
            MicroOp::Append { key, value } => Some(step("append", key, value.clone())),
            MicroOp::ReadRange { .. } => None,
        }),
        Call::Transfer { from, to, amount } => {
            let ops = vec![step("add", from, Value::Int(amount.checked_neg()?)), step("add", to, (*amount).into())];
            return Some(transaction(ops));
        }
        Call::Read { key } if key.as_str().is_empty() => {
            return Some(transaction(bank.keys().map(|key| step("r", &key, Value::Nil)).collect()));
        }
        Call::Read { key } => return Some(transaction(vec![step("r", key, Value::Nil)])),
        Call::Write { key, value } => return Some(transaction(vec![step("w", key, value.clone())])),
        Call::Append { key, value } => return Some(transaction(vec![step("append", key, value.clone())])),
        _ => return None,
    };
    ops.collect::<Option<_>>().map(transaction)
}

fn transaction(ops: Vec<StepBody>) -> HttpRequest {
    let body = serde_json::to_vec(&TxnBody { ops }).expect("structs of numbers and texts become JSON in memory");
    HttpRequest { method: Method::Post, path_and_query: "/v1/transactions".into(), body: body.into() }
}

/// The contents of a successful response. `None` if it is invalid.
fn returned(call: &Call, bank: Bank, body: &[u8]) -> Option<Returned> {
    if is_node_local(call) {
        let DecisionsBody { decisions } = serde_json::from_slice(body).ok()?;
        let entry = |(txn, decision): (String, String)| (Key::from(txn), Value::from(decision));
        return Some(Returned::Map(decisions.into_iter().map(entry).collect()));
    }
    let mut reads = serde_json::from_slice::<CommittedBody>(body).ok()?.reads.into_iter();
    let returned = match call {
        Call::Txn { ops } => {
            let fill = |op: &MicroOp| match op {
                MicroOp::Read { key, .. } => {
                    reads.next().map(|read| MicroOp::Read { key: key.clone(), observed: Some(read.into()) })
                }
                MicroOp::Write { .. } | MicroOp::Append { .. } => Some(op.clone()),
                MicroOp::ReadRange { .. } => None,
            };
            Returned::Txn(ops.iter().map(fill).collect::<Option<_>>()?)
        }
        Call::Read { key } if key.as_str().is_empty() => {
            let entry = |key| match reads.next()? {
                OneOrMany::One(value) => Some((key, value)),
                OneOrMany::Many(_) => None,
            };
            Returned::Map(bank.keys().map(entry).collect::<Option<_>>()?)
        }
        Call::Read { .. } => match reads.next()? {
            OneOrMany::One(value) => Returned::Value(value),
            OneOrMany::Many(values) => Returned::List(values),
        },
        _ => Returned::Done,
    };
    reads.next().is_none().then_some(returned)
}
