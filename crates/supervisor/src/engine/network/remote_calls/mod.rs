//! Follows the calls from one role to another, and decides which of them fail.
//!
//! The end that has opened a connection is the caller. In any protocol, a call begins when the caller sends something after the last
//! reply. In HTTP/1, it begins with a request line. [`effects`] applies the decisions to the network.

mod effects;
mod faults;
mod request;

use std::collections::BTreeMap;

use rashomon_control::HostId;
use rashomon_core::{CallFailure, CallFault, CallRole, call_site};
use rashomon_events::http::Head;

use super::SocketId;
use effects::LateRequest;
use faults::{Faults, Hit};
use request::Request;

pub(in crate::engine) struct RemoteCalls {
    roles: BTreeMap<HostId, CallRole>,
    /// By the socket of the caller.
    connections: BTreeMap<SocketId, Connection>,
    pub(in crate::engine) faults: Faults,
}

struct Connection {
    caller: HostId,
    callee: HostId,
    is_http: bool,
    /// After the handshake of TLS 1.3, the callee sends session tickets. They look like the reply to the first call.
    may_get_tickets: bool,
    /// The resource that its latest request changes.
    written_path: Option<String>,
    state: State,
}

enum State {
    /// No call waits for its reply.
    Idle,
    /// If a fault has chosen the call, it hits the reply.
    Calling {
        site: String,
        hit: Option<Hit>,
    },
    /// The head of a reply has passed, and its body will be cut.
    Replying {
        site: String,
        hit: Hit,
    },
    /// The caller has got an error status, and nothing passes any more.
    Answered,
    /// Nothing passes, and the connection is reset when this fault ends.
    Silent(CallFault),
    Late(Box<LateRequest>),
}

/// A write has begun a call, or its reply.
pub(in crate::engine) struct CallProgress {
    pub(in crate::engine) caller: HostId,
    pub(in crate::engine) site: String,
    pub(in crate::engine) is_reply: bool,
    /// Set if a fault has hit this write.
    pub(in crate::engine) failure: Option<CallFailure>,
}

/// What becomes of the bytes of a write.
enum Effect {
    Deliver,
    Discard,
    /// Only so many bytes arrive, and the connection is reset.
    ResetAfter(usize),
    /// They are discarded. The caller gets these bytes, and then the end of the stream.
    Answer(Vec<u8>),
    /// They become part of a [`LateRequest`].
    Hold,
}

impl RemoteCalls {
    pub(super) fn new(roles: &[(HostId, CallRole)]) -> Self {
        Self { roles: roles.iter().cloned().collect(), connections: BTreeMap::new(), faults: Faults::default() }
    }

    pub(super) fn note_connect(&mut self, socket: SocketId, caller: HostId, callee: HostId) {
        let roles = self.roles.get(&caller).zip(self.roles.get(&callee));
        if roles.is_some_and(|(from, to)| from.name != to.name) {
            let connection = Connection {
                caller,
                callee,
                is_http: false,
                may_get_tickets: false,
                written_path: None,
                state: State::Idle,
            };
            self.connections.insert(socket, connection);
        }
    }

    pub(super) fn note_closed(&mut self, socket: SocketId) {
        if !self.holds_request(socket) {
            self.connections.remove(&socket);
        }
    }

    /// Whether the receiver must not learn yet that the sender has closed the connection.
    pub(super) fn hides_end(&self, sender: SocketId, receiver: SocketId) -> bool {
        let is_silent = matches!(self.connections.get(&receiver), Some(Connection { state: State::Silent(_), .. }));
        is_silent || self.holds_request(sender)
    }

    fn holds_request(&self, socket: SocketId) -> bool {
        matches!(self.connections.get(&socket), Some(Connection { state: State::Late(_), .. }))
    }

    /// `None` unless these bytes would begin a call.
    pub(in crate::engine) fn site_of_new_call(&self, socket: SocketId, bytes: &[u8]) -> Option<String> {
        let connection = self.connections.get(&socket)?;
        Some(connection.site(&connection.new_request(bytes)?, &self.roles))
    }

    /// Whether the callee is handling a write to the resource that this new request writes.
    fn has_conflict(&self, socket: SocketId, request: &Request) -> bool {
        let Some(path) = request.written_path() else { return false };
        let callee = self.connections[&socket].callee;
        let mut others = self.connections.iter().filter(|(other, _)| **other != socket).map(|(_, other)| other);
        others.any(|other| other.callee == callee && other.is_writing(path))
    }

    /// `has_read_all`: whether the sender has read everything that the receiver has sent.
    fn follow(
        &mut self,
        [sender, receiver]: [SocketId; 2],
        bytes: &[u8],
        has_read_all: bool,
    ) -> (Effect, Option<CallProgress>) {
        let request = self.connections.get(&sender).and_then(|connection| connection.new_request(bytes));
        let has_conflict = request.as_ref().is_some_and(|request| self.has_conflict(sender, request));
        if let Some(connection) = self.connections.get_mut(&sender) {
            connection.follow_caller(bytes, request, has_conflict, &self.roles, &mut self.faults)
        } else if let Some(connection) = self.connections.get_mut(&receiver) {
            connection.follow_callee(bytes, has_read_all, &mut self.faults)
        } else {
            (Effect::Deliver, None)
        }
    }
}

impl Connection {
    fn new_request(&self, bytes: &[u8]) -> Option<Request> {
        let is_idle = matches!(self.state, State::Idle);
        if !is_idle && !matches!(self.state, State::Calling { hit: None, .. }) {
            return None;
        }
        // All else is a further part of the last request.
        Request::beginning_with(bytes).filter(|request| request.is_http() || (is_idle && !self.is_http))
    }

    fn site(&self, request: &Request, roles: &BTreeMap<HostId, CallRole>) -> String {
        call_site(&roles[&self.caller].name, &roles[&self.callee].name, &request.kind())
    }

    /// A late request stands for one that the callee handles slowly, so a caller's retry can meet its own first attempt.
    fn is_writing(&self, path: &str) -> bool {
        matches!(self.state, State::Calling { .. } | State::Late(_)) && self.written_path.as_deref() == Some(path)
    }

    /// `request` is set if these bytes begin one.
    fn follow_caller(
        &mut self,
        bytes: &[u8],
        request: Option<Request>,
        has_conflict: bool,
        roles: &BTreeMap<HostId, CallRole>,
        faults: &mut Faults,
    ) -> (Effect, Option<CallProgress>) {
        self.may_get_tickets |= request::is_tls_handshake(bytes);
        let Some(request) = request else {
            let effect = match self.state {
                State::Answered | State::Silent(_) => Effect::Discard,
                State::Late(_) => Effect::Hold,
                State::Idle | State::Calling { .. } | State::Replying { .. } => Effect::Deliver,
            };
            return (effect, None);
        };
        self.is_http = request.is_http();
        self.written_path = request.written_path().map(String::from);
        let site = self.site(&request, roles);
        let hit = faults.choose(&site, &request, has_conflict, [self.caller, self.callee], roles);
        let progress = CallProgress { caller: self.caller, site: site.clone(), is_reply: false, failure: None };
        let Some(early) = hit.as_ref().filter(|hit| hit.is_at_request()) else {
            self.state = State::Calling { site, hit };
            return (Effect::Deliver, Some(progress));
        };
        let failure = early.fault.failure;
        let (effect, state) = match failure {
            CallFailure::ErrorBefore => (Effect::Answer(early.error.clone()), State::Answered),
            CallFailure::Late => (Effect::Hold, State::Late(LateRequest::new(early.fault.clone(), request).into())),
            _ => (Effect::ResetAfter(0), State::Idle),
        };
        self.state = state;
        faults.count(early, self.caller);
        (effect, Some(CallProgress { failure: Some(failure), ..progress }))
    }

    fn follow_callee(
        &mut self,
        bytes: &[u8],
        has_read_all: bool,
        faults: &mut Faults,
    ) -> (Effect, Option<CallProgress>) {
        let head = match self.state {
            State::Idle | State::Late(_) => return (Effect::Deliver, None),
            State::Answered | State::Silent(_) => return (Effect::Discard, None),
            State::Calling { .. } if self.may_get_tickets && !has_read_all => return (Effect::Deliver, None),
            State::Calling { .. } if self.is_http => Head::of_response(bytes),
            State::Calling { .. } | State::Replying { .. } => None,
        };
        if head.as_ref().is_some_and(Head::is_interim) {
            return (Effect::Deliver, None);
        }
        self.may_get_tickets = false;
        let (site, hit) = match std::mem::replace(&mut self.state, State::Idle) {
            State::Calling { site, hit } => (site, hit),
            State::Replying { site, hit } => (site, Some(hit)),
            _ => unreachable!("no call waits in the other states"),
        };
        let progress = CallProgress { caller: self.caller, site, is_reply: true, failure: None };
        let Some(hit) = hit.filter(|hit| faults.is_active(&hit.fault)) else {
            return (Effect::Deliver, Some(progress));
        };
        let failure = hit.fault.failure;
        // A success with half of its body is the harder case for a caller.
        let with_body = head.filter(|head| hit.expects_body && head.body_len() != Some(0));
        let head_len = with_body.and_then(|head| head.len).unwrap_or(0);
        let (effect, state) = match failure {
            CallFailure::CutReply if head_len == bytes.len() => {
                self.state = State::Replying { site: progress.site, hit };
                return (Effect::Deliver, None);
            }
            CallFailure::CutReply => (Effect::ResetAfter(head_len.midpoint(bytes.len())), State::Idle),
            CallFailure::ErrorAfter => (Effect::Answer(hit.error.clone()), State::Answered),
            CallFailure::Timeout => (Effect::Discard, State::Silent(hit.fault.clone())),
            _ => (Effect::ResetAfter(0), State::Idle),
        };
        self.state = state;
        faults.count(&hit, self.caller);
        (effect, Some(CallProgress { failure: Some(failure), ..progress }))
    }
}

#[cfg(test)]
mod tests {
    use rashomon_core::ServiceError;

    use super::*;

    const CALLER: HostId = HostId(1);
    const CALLEE: HostId = HostId(2);
    const FIRST: [SocketId; 2] = [SocketId(1), SocketId(2)];
    const SECOND: [SocketId; 2] = [SocketId(3), SocketId(4)];

    fn calls_with_conflict_error() -> RemoteCalls {
        let conflict = ServiceError {
            requests: "*".into(),
            required_header: None,
            requires_conflict: true,
            is_handled: false,
            head: "HTTP/1.1 409 Conflict\r\n\r\n".into(),
            body: String::new(),
        };
        let role = |name: &str, errors| CallRole { name: name.into(), allows_faults: true, errors };
        let mut calls = RemoteCalls::new(&[(CALLER, role("app", Vec::new())), (CALLEE, role("s3", vec![conflict]))]);
        calls.note_connect(FIRST[0], CALLER, CALLEE);
        calls.note_connect(SECOND[0], CALLER, CALLEE);
        calls
    }

    fn send(calls: &mut RemoteCalls, sockets: [SocketId; 2], line: &str, failure: Option<CallFailure>) -> Effect {
        let fault = failure.map(|failure| CallFault { failure, site: String::new(), first: 1, last: 1, seed: 0 });
        calls.faults.set(BTreeMap::from_iter(fault.map(|fault| (fault, [CALLER].into()))));
        calls.follow(sockets, format!("{line}\r\n\r\n").as_bytes(), true).0
    }

    fn gets_conflict(calls: &mut RemoteCalls) -> bool {
        matches!(send(calls, SECOND, "PUT /a HTTP/1.1", Some(CallFailure::ErrorBefore)), Effect::Answer(_))
    }

    #[test]
    fn a_conflict_needs_a_write_to_the_same_path() {
        for (line, expected) in [("DELETE /a HTTP/1.1", true), ("GET /a HTTP/1.1", false), ("PUT /b HTTP/1.1", false)] {
            let mut calls = calls_with_conflict_error();
            send(&mut calls, FIRST, line, None);
            assert_eq!(gets_conflict(&mut calls), expected, "{line}");
        }
    }

    #[test]
    fn a_write_that_has_its_response_is_no_conflict() {
        let mut calls = calls_with_conflict_error();
        send(&mut calls, FIRST, "PUT /a HTTP/1.1", None);
        send(&mut calls, [FIRST[1], FIRST[0]], "HTTP/1.1 200 OK", None);
        assert!(!gets_conflict(&mut calls));
    }

    #[test]
    fn a_retry_conflicts_with_its_late_first_attempt() {
        let mut calls = calls_with_conflict_error();
        send(&mut calls, FIRST, "PUT /a HTTP/1.1", Some(CallFailure::Late));
        calls.note_closed(FIRST[0]);
        assert!(gets_conflict(&mut calls));
    }
}
