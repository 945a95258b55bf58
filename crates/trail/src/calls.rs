//! The HTTP calls between roles, each with its responses. A request may span several messages.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::ops::Range;

use rashomon_core::NodeId;
use rashomon_events::http::{Head, RequestLine};
use rashomon_events::{Action, Event, Events, Message, Roles};

use crate::pattern::Pattern;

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
            let parts = vec![event];
            let bytes = bytes.clone();
            let responses = Vec::new();
            calls.push(HttpCall { parts, head, bytes, callee: receiver, has_arrived, responses });
        } else if let Some(index) = last_calls.get(&(message.source, message.destination)) {
            calls[*index].add_to_request(event, bytes, has_arrived);
        } else if let Some(index) = last_calls.get(&(message.destination, message.source)) {
            calls[*index].add_to_response(message);
        }
    }
    calls
}

/// The calls for a value, each with the position of the value in it.
///
/// With `Expect: 100-continue`, a callee may reject a retry before its body is sent. Such a call is recognized by a header that no
/// call with another body has, such as a checksum or an idempotency key. Its position is empty.
pub(crate) fn calls_with<'a>(pattern: &Pattern, calls: &'a [HttpCall<'a>]) -> Vec<(&'a HttpCall<'a>, Range<usize>)> {
    let matches = Vec::from_iter(calls.iter().map(|call| (call, pattern.find(&call.bytes))));
    let failed = matches.iter().find(|(call, range)| range.is_some() && call.delivered_status().is_none());
    let failed = failed.map(|(call, _)| *call);
    let mut own_headers = Vec::from_iter(failed.iter().flat_map(|call| &call.head.headers));
    for (other, _) in matches.iter().filter(|(call, range)| range.is_none() && !call.has_withheld_body()) {
        own_headers.retain(|header| !other.head.headers.contains(header));
    }
    let is_retry = |call: &HttpCall<'_>| {
        let has_same_line = failed.is_some_and(|failed| failed.head.line == call.head.line);
        has_same_line && own_headers.iter().any(|header| call.head.headers.contains(header))
    };
    matches.into_iter().filter_map(|(call, range)| Some((call, range.or(is_retry(call).then_some(0..0))?))).collect()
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

    fn has_withheld_body(&self) -> bool {
        self.head.header("expect").is_some() && self.head.len == Some(self.bytes.len())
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

#[cfg(test)]
mod tests {
    use super::*;

    fn put(checksum: &str, body: &str, status: Option<u16>) -> HttpCall<'static> {
        let text = format!("PUT /log HTTP/1.1\r\nExpect: 100-continue\r\nChecksum: {checksum}\r\n\r\n{body}");
        let head = Head::of_request(text.as_bytes()).unwrap();
        let responses = Vec::from_iter(status.map(|status| Response { status, has_arrived: true }));
        HttpCall { parts: Vec::new(), head, bytes: text.into(), callee: NodeId(1), has_arrived: true, responses }
    }

    #[test]
    fn a_retry_that_was_rejected_before_its_body_belongs_to_the_value() {
        let calls = [put("a", "o1", Some(200)), put("b", "o2", None), put("c", "", Some(409)), put("b", "", Some(412))];
        let found = calls_with(&Pattern { key: String::new(), value: "o2".into() }, &calls);
        assert_eq!(Vec::from_iter(found.iter().map(|(call, _)| call.delivered_status())), [None, Some(412)]);
    }
}
