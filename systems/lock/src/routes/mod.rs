//! The HTTP API of the lock service and the guarded resource, which `docs/reference/lock-api.md` describes.

use std::fmt;

use rashomon_driver::bodies::{DoneBody, OneOrMany};
use rashomon_history::{Key, Value};
use rashomon_server::Request;
use rashomon_server::api::{
    Api, ConsensusRoutes, ErrorCode, HttpRequest, HttpResponse, Method, SessionUse, bad_request, method_not_allowed,
    parse_body, percent_decode,
};
use serde::{Deserialize, Serialize};

use crate::command::{Action, Command, LockError, LockOutput, Query};
use crate::resource::{Content, ResourceOutput, ResourceRequest};
use crate::server::{LockRequest, LockResponse};
use crate::session::SessionId;

/// The longest lease, and the longest wait for a lock.
const LONGEST_MS: u64 = 3_600_000;

/// The routes of the lock service and of the resource.
#[derive(Clone, Debug, Default)]
pub struct LockApi {
    /// The routes that all systems on Raft share.
    pub raft: ConsensusRoutes,
}

impl Api for LockApi {
    type Request = LockRequest;
    type Response = LockResponse;

    fn route(&self, request: &HttpRequest) -> Result<LockRequest, HttpResponse> {
        let (path, query) = request.path_and_query.split_once('?').unwrap_or((&request.path_and_query, ""));
        if let Some(rest) = path.strip_prefix("/v1/locks/") {
            return lock_request(request, rest, query, false);
        }
        if let Some(rest) = path.strip_prefix("/v1/semaphores/") {
            return lock_request(request, rest, query, true);
        }
        if let Some(rest) = path.strip_prefix("/v1/resources/") {
            return resource_request(request, rest, query);
        }
        if let Some(rest) = path.strip_prefix("/v1/sessions/") {
            return session_request(request, rest);
        }
        match (path, request.method) {
            ("/v1/sessions", Method::Post) => open_session(&request.body),
            ("/v1/transfer-leadership", Method::Post) => self.raft.transfer(&request.body).map(shared),
            ("/v1/members", Method::Post) => self.raft.change_members(&request.body).map(shared),
            ("/v1/sessions" | "/v1/transfer-leadership" | "/v1/members", method) => {
                Err(method_not_allowed(path, method, "POST"))
            }
            _ => Err(not_found(path)),
        }
    }

    fn respond(&self, response: LockResponse) -> HttpResponse {
        match response {
            LockResponse::Raft(response) => self.raft.respond(response, respond_output),
            LockResponse::Resource(output) => respond_resource(output),
            LockResponse::NotHere { is_resource } => ErrorCode::NotFound.response(match is_resource {
                true => "this is the guarded resource: it knows nothing of locks and sessions",
                false => "this is a member of the lock service: the guarded resource is another server",
            }),
        }
    }
}

/// A request that all systems on Raft support.
fn shared(request: Request<Query>) -> LockRequest {
    match request {
        Request::TransferLeadership { to } => LockRequest::TransferLeadership { to },
        Request::ChangeMembership(change) => LockRequest::ChangeMembership(change),
        Request::Query(query) => LockRequest::Query(query),
        Request::Command(_) => unreachable!("the shared routes create no commands"),
    }
}

fn open_session(body: &[u8]) -> Result<LockRequest, HttpResponse> {
    let OpenBody { ttl_ms } =
        if body.is_empty() { OpenBody::default() } else { parse_body(body, r#"{"ttl_ms":10000}"#)? };
    if let Some(ttl_ms) = ttl_ms {
        check_time("ttl_ms", ttl_ms)?;
    }
    Ok(LockRequest::Command(Command::Open { ttl_ms }))
}

fn check_time(name: &str, time_ms: u64) -> Result<(), HttpResponse> {
    if time_ms <= LONGEST_MS {
        return Ok(());
    }
    Err(bad_request(format!("{name} is {time_ms}; the maximum is {LONGEST_MS} (one hour)")))
}

/// `rest` is the path after `/v1/sessions/`: the session, optionally followed by a slash and an action.
fn session_request(request: &HttpRequest, rest: &str) -> Result<LockRequest, HttpResponse> {
    let path = &request.path_and_query;
    let (number, action) = rest.split_once('/').map_or((rest, None), |(number, action)| (number, Some(action)));
    let number =
        number.parse().map_err(|_| bad_request(format!("{number:?} is not a session; it must be a number")))?;
    let session = SessionId(number);
    match (action, request.method) {
        (None, Method::Get) => Ok(LockRequest::Query(Query::Session { session })),
        (None, Method::Delete) => Ok(LockRequest::Command(Command::Close { session })),
        (Some("keep-alive"), Method::Post) => Ok(LockRequest::Command(Command::KeepAlive { session })),
        (None, method) => Err(method_not_allowed(path, method, "GET or DELETE")),
        (Some("keep-alive"), method) => Err(method_not_allowed(path, method, "POST")),
        (Some(_), _) => Err(not_found(path)),
    }
}

/// `rest` is the path after `/v1/locks/` or `/v1/semaphores/`: the encoded key, optionally followed by a slash and an
/// action.
fn lock_request(
    request: &HttpRequest,
    rest: &str,
    query: &str,
    is_semaphore: bool,
) -> Result<LockRequest, HttpResponse> {
    let path = &request.path_and_query;
    let (key, action) = rest.split_once('/').map_or((rest, None), |(key, action)| (key, Some(action)));
    let key = parse_key(key)?;
    match (action, request.method) {
        (None, Method::Get) => Ok(LockRequest::Query(Query::Lock { key })),
        (Some("watch"), Method::Get) => Ok(LockRequest::Watch { key, after: number_in(query, "after")?.unwrap_or(0) }),
        (Some("acquire"), Method::Post) => {
            let body: AcquireBody = parse_body(&request.body, r#"{"permits":1,"wait_ms":1000}"#)?;
            check_time("wait_ms", body.wait_ms)?;
            let capacity = match (is_semaphore, body.capacity) {
                (true, Some(capacity)) if capacity > 0 => capacity,
                (true, _) => return Err(bad_request("a semaphore needs `of`, its number of permits")),
                (false, None) => 1,
                (false, Some(_)) => return Err(bad_request("a lock has one permit; `of` is for /v1/semaphores")),
            };
            check_permits(body.permits)?;
            in_session(query, Action::Acquire { key, permits: body.permits, capacity, wait_us: body.wait_ms * 1000 })
        }
        (Some("release"), Method::Post) => {
            let ReleaseBody { permits } = if request.body.is_empty() {
                ReleaseBody::default()
            } else {
                parse_body(&request.body, r#"{"permits":1}"#)?
            };
            check_permits(permits)?;
            in_session(query, Action::Release { key, permits })
        }
        (None | Some("watch"), method) => Err(method_not_allowed(path, method, "GET")),
        (Some("acquire" | "release"), method) => Err(method_not_allowed(path, method, "POST")),
        (Some(_), _) => Err(not_found(path)),
    }
}

fn check_permits(permits: u32) -> Result<(), HttpResponse> {
    if permits > 0 { Ok(()) } else { Err(bad_request("permits is 0; it must be at least 1")) }
}

fn in_session(query: &str, action: Action) -> Result<LockRequest, HttpResponse> {
    let used = SessionUse::parse(query).map_err(bad_request)?;
    let SessionUse { session, sequence, awaiting } =
        used.ok_or_else(|| bad_request("the query must name a session, such as ?session=17&sequence=1"))?;
    let session = SessionId(session.0);
    Ok(LockRequest::Command(Command::InSession { session, sequence, awaiting, action }))
}

fn resource_request(request: &HttpRequest, key: &str, query: &str) -> Result<LockRequest, HttpResponse> {
    let key = parse_key(key)?;
    let token = number_in(query, "token")?;
    Ok(LockRequest::Resource(match request.method {
        Method::Get => ResourceRequest::Read { key, token },
        Method::Put => {
            let WriteBody { value } = parse_body(&request.body, r#"{"value":[1,2]}"#)?;
            let content = match value {
                OneOrMany::One(value) => Content::Register(value),
                OneOrMany::Many(elements) => Content::Set(elements.into_iter().collect()),
            };
            ResourceRequest::Write { key, content, token }
        }
        method @ (Method::Post | Method::Delete) => {
            return Err(method_not_allowed(&request.path_and_query, method, "GET or PUT"));
        }
    }))
}

fn parse_key(key: &str) -> Result<Key, HttpResponse> {
    if key.is_empty() {
        return Err(bad_request("the key is empty"));
    }
    Ok(Key::from(&*percent_decode(key).map_err(bad_request)?))
}

/// The only parameter that the query may have.
fn number_in(query: &str, name: &str) -> Result<Option<u64>, HttpResponse> {
    if query.is_empty() {
        return Ok(None);
    }
    let number = query.strip_prefix(name).and_then(|rest| rest.strip_prefix('=')).and_then(|text| text.parse().ok());
    number.map(Some).ok_or_else(|| bad_request(format!("the query is {query:?}; it must be like {name}=17")))
}

fn not_found(path: &str) -> HttpResponse {
    let message = format!(
        "no path {path}; there are /v1/sessions, /v1/sessions/S, /v1/sessions/S/keep-alive, /v1/locks/KEY with /acquire, \
         /release and /watch, the same under /v1/semaphores, /v1/resources/KEY, /v1/members, /v1/status and \
         /v1/transfer-leadership"
    );
    ErrorCode::NotFound.response(message)
}

#[cfg(test)]
mod tests;

/// Opens a session.
#[derive(Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct OpenBody {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) ttl_ms: Option<u64>,
}

/// Acquires permits.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct AcquireBody {
    #[serde(default = "one")]
    pub(crate) permits: u32,
    /// The permits of the semaphore.
    #[serde(rename = "of", default, skip_serializing_if = "Option::is_none")]
    pub(crate) capacity: Option<u32>,
    #[serde(default)]
    pub(crate) wait_ms: u64,
}

/// Releases permits.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ReleaseBody {
    #[serde(default = "one")]
    pub(crate) permits: u32,
}

impl Default for ReleaseBody {
    fn default() -> Self {
        Self { permits: one() }
    }
}

fn one() -> u32 {
    1
}

/// Writes to the resource.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct WriteBody {
    pub(crate) value: OneOrMany,
}

/// A session was opened.
#[derive(Serialize, Deserialize)]
pub(crate) struct OpenedBody {
    pub(crate) session: SessionId,
    pub(crate) ttl_ms: u64,
}

/// A lease was renewed.
#[derive(Serialize, Deserialize)]
pub(crate) struct RenewedBody {
    pub(crate) ok: bool,
    pub(crate) ttl_ms: u64,
}

/// Permits were granted.
#[derive(Serialize, Deserialize)]
pub(crate) struct GrantedBody {
    pub(crate) token: u64,
}

/// The content of the resource.
#[derive(Serialize, Deserialize)]
pub(crate) struct ReadBody {
    pub(crate) value: OneOrMany,
    pub(crate) version: u64,
    pub(crate) token: u64,
}

/// The resource was written.
#[derive(Serialize, Deserialize)]
pub(crate) struct WrittenBody {
    pub(crate) version: u64,
}

fn respond_output(output: LockOutput) -> HttpResponse {
    match output {
        LockOutput::Opened { session, ttl_ms } => HttpResponse::ok(&OpenedBody { session, ttl_ms }),
        LockOutput::Renewed { ttl_ms } => HttpResponse::ok(&RenewedBody { ok: true, ttl_ms }),
        LockOutput::Closed | LockOutput::Released | LockOutput::Advanced => HttpResponse::ok(&DoneBody { ok: true }),
        LockOutput::Granted { token } => HttpResponse::ok(&GrantedBody { token }),
        LockOutput::Lock(view) => HttpResponse::ok(&view),
        LockOutput::Session(view) => HttpResponse::ok(&view),
        LockOutput::Waiting { .. } => ErrorCode::OutcomeUnknown.response("the acquire waits in the queue"),
        LockOutput::TimedOut => ErrorCode::TimeoutWaiting
            .response("the permits were not free in time; the acquire has left the queue and never happens"),
        LockOutput::Busy => ErrorCode::Busy.response("the permits are not free; nothing was acquired"),
        LockOutput::Rejected(rejection) => error_response(rejection),
    }
}

impl fmt::Display for LockOutput {
    /// The body of its HTTP response.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(String::from_utf8_lossy(&respond_output(self.clone()).body).trim())
    }
}

fn error_response(rejection: LockError) -> HttpResponse {
    let code = match rejection {
        LockError::UnknownSession => ErrorCode::UnknownSession,
        LockError::SessionExpired => ErrorCode::SessionExpired,
        LockError::StaleSequence => ErrorCode::StaleSequence,
        LockError::TooManyAwaited => ErrorCode::TooManyAwaited,
        LockError::TooManySessions { .. } => ErrorCode::TooManySessions,
        LockError::NotHeld { .. } => ErrorCode::NotHeld,
        LockError::TooManyPermits { .. } => ErrorCode::TooManyPermits,
        LockError::OtherSize { .. } => ErrorCode::WrongKind,
        LockError::Malformed => ErrorCode::BadRequest,
    };
    code.response(rejection.to_string())
}

fn respond_resource(output: ResourceOutput) -> HttpResponse {
    match output {
        ResourceOutput::Read { content, version, token } => {
            let value = match content {
                None => OneOrMany::One(Value::Nil),
                Some(Content::Register(value)) => OneOrMany::One(value),
                Some(Content::Set(elements)) => OneOrMany::Many(elements.into_iter().collect()),
            };
            HttpResponse::ok(&ReadBody { value, version, token })
        }
        ResourceOutput::Written { version } => HttpResponse::ok(&WrittenBody { version }),
        ResourceOutput::StaleToken { token, highest } => ErrorCode::StaleToken
            .response(format!("token {token} is below {highest}, which was seen before; nothing was changed")),
        ResourceOutput::TokenMissing => bad_request("a write needs the fencing token of its lock: ?token=33"),
    }
}
