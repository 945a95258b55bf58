//! The HTTP calls between roles, each with its responses. A request may span several messages.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use rashomon_core::NodeId;
use rashomon_events::http::{Head, RequestLine};
use rashomon_events::{Action, Event, Events, Message, Roles};

/// The rest of a longer request is not searched.
const MAX_REQUEST_BYTES: usize = 1 << 20;

pub(crate) struct HttpCall<'a> {
    /// The messages of the request. There is at least one.
    pub(crate) parts: Vec<&'a Event>,
    pub(crate) head: Head<RequestLine>,
    pub(crate) bytes: Vec<u8>,
    callee: NodeId,
    /// Whether the callee got all of the request.
    has_arrived: bool,
    /// A fault may replace the response of the callee by a second one.
    responses: Vec<Response>,
}

#[derive(Clone, Copy)]
struct Response {
    status: u16,
    /// Whether the caller got all of it.
    has_arrived: bool,
}

/// In the order of their requests.
pub(crate) fn http_calls(events: &Events) -> Vec<HttpCall<'_>> {
    let mut calls: Vec<HttpCall<'_>> = Vec::new();
    // By the addresses of the caller and the callee: the index of the last call.
    let mut last_calls = BTreeMap::<(SocketAddr, SocketAddr), usize>::new();
    for event in &events.list {
        let Some((message, receiver)) = between_roles(event, &events.roles) else { continue };
        let bytes = &message.content.start;
        let has_arrived = message.arrived_ns.is_some();
        if let Some(head) = Head::of_request(bytes) {
            last_calls.insert((message.source, message.destination), calls.len());
            let (parts, bytes, responses) = (vec![event], bytes.clone(), Vec::new());
            calls.push(HttpCall { parts, head, bytes, callee: receiver, has_arrived, responses });
        } else if let Some(index) = last_calls.get(&(message.source, message.destination)) {
            calls[*index].add_to_request(event, bytes, has_arrived);
        } else if let Some(index) = last_calls.get(&(message.destination, message.source)) {
            calls[*index].add_to_response(message);
        }
    }
    calls
}

/// The message of the event and its receiver, if the sender has another role.
pub(crate) fn between_roles<'a>(event: &'a Event, roles: &Roles) -> Option<(&'a Message, NodeId)> {
    let Action::Message(message) = &event.action else { return None };
    let receiver = message.receiver?;
    (roles.0.get(&event.node?)? != roles.0.get(&receiver)?).then_some((message, receiver))
}

impl<'a> HttpCall<'a> {
    fn add_to_request(&mut self, event: &'a Event, bytes: &[u8], has_arrived: bool) {
        self.parts.push(event);
        self.has_arrived &= has_arrived;
        if self.bytes.len() < MAX_REQUEST_BYTES {
            self.bytes.extend_from_slice(bytes);
        }
    }

    fn add_to_response(&mut self, message: &Message) {
        let has_arrived = message.arrived_ns.is_some();
        match (Head::of_response(&message.content.start), self.responses.as_mut_slice()) {
            (Some(head), _) if head.is_interim() => {}
            // A caller that has given up or crashed reads nothing. One that only wants the status may leave the body unread.
            (Some(head), _) => {
                let has_arrived = has_arrived && message.read_ns.is_some();
                self.responses.push(Response { status: head.line, has_arrived });
            }
            // Only the callee sends a response in parts.
            (None, [of_callee, ..]) => of_callee.has_arrived &= has_arrived,
            (None, []) => {}
        }
    }

    pub(crate) fn start(&self) -> &'a Event {
        self.parts[0]
    }

    /// The status of the callee, if the caller got it.
    pub(crate) fn delivered_status(&self) -> Option<u16> {
        let response = self.responses.first().filter(|response| self.has_arrived && response.has_arrived)?;
        Some(response.status)
    }

    /// Whether the same role sends the same request again.
    pub(crate) fn repeats(&self, earlier: &Self, roles: &Roles) -> bool {
        let caller = |call: &Self| roles.0.get(&call.start().node?);
        self.head.line == earlier.head.line && caller(self) == caller(earlier)
    }

    /// `POST /charges to payments`.
    pub(crate) fn site(&self, roles: &Roles) -> String {
        format!("{} to {}", self.head.line.pattern(), roles.0.get(&self.callee).map_or("", String::as_str))
    }

    /// `called payments n2 again, without the header Idempotency-Key: POST /charges returned 200`.
    pub(crate) fn describe(&self, earlier: Option<&Self>, roles: &Roles) -> String {
        let RequestLine { method, path } = &self.head.line;
        let again = earlier.map(|earlier| format!(" again{}", self.missing_headers(earlier))).unwrap_or_default();
        format!("called {}{again}: {method} {path} {}", roles.name(self.callee), self.outcome())
    }

    fn missing_headers(&self, earlier: &Self) -> String {
        let names = earlier.head.headers.iter().map(|(name, _)| name.as_str());
        let missing = Vec::from_iter(names.filter(|name| self.head.len.is_some() && self.head.header(name).is_none()));
        if missing.is_empty() { String::new() } else { format!(", without the header {}", missing.join(" and ")) }
    }

    fn outcome(&self) -> String {
        match (self.has_arrived, self.responses.as_slice()) {
            (false, [error, ..]) if error.has_arrived => format!("did not arrive, and the caller got {}", error.status),
            (false, _) => "did not arrive".into(),
            (true, []) => "got no response".into(),
            (true, [own]) if own.has_arrived => format!("returned {}", own.status),
            (true, [own]) => format!("returned {}, but the caller did not get that", own.status),
            (true, [own, error, ..]) => format!("returned {}, but the caller got {}", own.status, error.status),
        }
    }
}
