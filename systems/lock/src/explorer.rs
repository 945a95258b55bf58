//! Uses the whole API of the lock service with a few sessions: several waits at once, more permits while holding some, releases of
//! too many, retries, watches, sessions that are closed or have expired, and tokens in any order.
//!
//! The correct responses depend on the time of the log, so the [model](super::invariants) checks them there. This client only
//! checks that a retry gets the first response.

use std::collections::BTreeMap;

use bytes::Bytes;
use rashomon_core::Rng;
use rashomon_server::api::{HttpRequest, HttpResponse, Method};
use rashomon_simulation::Explorer;
use serde_json::{Value, json};

const SESSIONS: usize = 3;
/// The permits of each lock.
const SIZES: [u64; 3] = [1, 1, 3];

pub(super) struct LockExplorer {
    ttl_ms: u64,
    sessions: [Option<Session>; SESSIONS],
    versions: [u64; SIZES.len()],
    /// The last request, and the index of its session.
    last_request: (RequestKind, usize),
}

#[derive(Default)]
struct Session {
    id: u64,
    awaiting: u64,
    /// By sequence number: the request, and its final response.
    commands: BTreeMap<u64, (HttpRequest, Option<Bytes>)>,
}

#[derive(Clone, Copy)]
enum RequestKind {
    Open,
    Command(u64),
    Watch(usize),
    Resource,
    Other,
}

fn http(method: Method, path_and_query: String, body: Option<Value>) -> HttpRequest {
    HttpRequest { method, path_and_query, body: body.map(|body| body.to_string().into()).unwrap_or_default() }
}

impl LockExplorer {
    pub(super) fn new(ttl_ms: u64) -> Self {
        Self {
            ttl_ms,
            sessions: Default::default(),
            versions: Default::default(),
            last_request: (RequestKind::Other, 0),
        }
    }
}

impl Session {
    fn command(&mut self, rng: &mut Rng, lock: usize, ttl_ms: u64) -> (RequestKind, HttpRequest) {
        let sequence = self.commands.len() as u64 + 1;
        let earlier = sequence.saturating_sub(rng.between(1, 3));
        if let Some((request, _)) = self.commands.get(&earlier).filter(|_| rng.chance(20)) {
            return (RequestKind::Command(earlier), request.clone());
        }
        if rng.chance(30) {
            self.awaiting = rng.between(self.awaiting, sequence);
        }
        let capacity = if rng.chance(5) { 2 } else { SIZES[lock] };
        let permits = rng.pick(&[1, 1, 1, 2, 2, 3, 4]);
        let wait_ms = rng.pick(&[0, 1, ttl_ms / 4, 3 * ttl_ms]);
        let (kind, action, body) = match (capacity, rng.chance(60)) {
            (1, true) => ("locks", "acquire", json!({ "wait_ms": wait_ms })),
            (1, false) => ("locks", "release", json!({ "permits": permits.min(2) })),
            (_, true) => ("semaphores", "acquire", json!({ "permits": permits, "of": capacity, "wait_ms": wait_ms })),
            (_, false) => ("semaphores", "release", json!({ "permits": permits })),
        };
        let Self { id, awaiting, .. } = self;
        let path = format!("/v1/{kind}/explored-{lock}/{action}?session={id}&sequence={sequence}&awaiting={awaiting}");
        let request = http(Method::Post, path, Some(body));
        self.commands.insert(sequence, (request.clone(), None));
        (RequestKind::Command(sequence), request)
    }
}

impl Explorer for LockExplorer {
    fn request(&mut self, rng: &mut Rng) -> HttpRequest {
        let slot = rng.below(SESSIONS);
        let lock = rng.below(SIZES.len());
        // In bursts, so that they find the node of the resource.
        if rng.chance(if matches!(self.last_request.0, RequestKind::Resource) { 85 } else { 3 }) {
            self.last_request.0 = RequestKind::Resource;
            let (method, body) =
                if rng.chance(70) { (Method::Put, Some(json!({ "value": lock }))) } else { (Method::Get, None) };
            let token = if rng.chance(90) { format!("?token={}", rng.between(1, 20)) } else { String::new() };
            return http(method, format!("/v1/resources/explored-{lock}{token}"), body);
        }
        let other = |method, id, rest| (RequestKind::Other, http(method, format!("/v1/sessions/{id}{rest}"), None));
        let (last_request, request) = match (&mut self.sessions[slot], rng.below(30)) {
            (None, _) => {
                let body = json!({ "ttl_ms": self.ttl_ms * rng.pick(&[2, 4, 5]) / 4 });
                (RequestKind::Open, http(Method::Post, "/v1/sessions".into(), Some(body)))
            }
            (Some(session), 0) => other(Method::Delete, session.id, ""),
            (Some(session), 1) => other(Method::Get, session.id, ""),
            (Some(session), 2 | 3) => {
                other(Method::Post, rng.pick(&[session.id, session.id, 0, 1 << 40]), "/keep-alive")
            }
            (Some(_), 4..=6) => {
                let path = format!("/v1/locks/explored-{lock}/watch?after={}", self.versions[lock]);
                (RequestKind::Watch(lock), http(Method::Get, path, None))
            }
            (Some(session), _) => session.command(rng, lock, self.ttl_ms),
        };
        self.last_request = (last_request, slot);
        request
    }

    fn check(&mut self, response: &HttpResponse) -> Result<(), String> {
        let body: Value = serde_json::from_slice(&response.body).unwrap_or_default();
        let session = &mut self.sessions[self.last_request.1];
        match (self.last_request.0, body["error"].as_str()) {
            (_, Some("session-expired")) => *session = None,
            (RequestKind::Open, None) => {
                *session = body["session"].as_u64().map(|id| Session { id, ..Session::default() })
            }
            (RequestKind::Watch(lock), None) => {
                self.versions[lock] = body["version"].as_u64().unwrap_or_default();
            }
            (
                RequestKind::Command(sequence),
                None | Some("busy" | "timeout-waiting" | "not-held" | "too-many-permits"),
            ) => {
                let Some((_, first)) = session.as_mut().and_then(|session| session.commands.get_mut(&sequence)) else {
                    return Ok(());
                };
                let first = first.get_or_insert(response.body.clone());
                if *first != response.body {
                    return Err(format!("the first response to this command was {}", String::from_utf8_lossy(first)));
                }
            }
            _ => {}
        }
        Ok(())
    }
}
