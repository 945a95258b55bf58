//! Routes and errors that all systems on a consensus protocol share.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::Write;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{ErrorBody, ErrorCode, HttpRequest, HttpResponse, Method};
use crate::session::{self, SessionError, SessionId};
use crate::{Change, Rejection, Request, Response};
use rashomon_core::NodeId;

/// The session and the sequence number of a command. In a query: `?session=17&sequence=4&awaiting=3`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SessionUse {
    /// The session.
    pub session: SessionId,
    /// The sequence number of the command. A retry has the same one.
    pub sequence: u64,
    /// The lowest sequence number whose response the client still waits for; at most `sequence`.
    pub awaiting: u64,
}

impl SessionUse {
    /// Parses a query without its question mark.
    ///
    /// # Errors
    /// A message for the client.
    pub fn parse(query: &str) -> Result<Option<Self>, String> {
        let mut session = None;
        let mut sequence = None;
        let mut awaiting = None;
        for pair in query.split('&').filter(|pair| !pair.is_empty()) {
            let (name, text) = pair.split_once('=').unwrap_or((pair, ""));
            let field = match name {
                "session" => &mut session,
                "sequence" => &mut sequence,
                "awaiting" => &mut awaiting,
                other => {
                    return Err(format!("unknown query parameter {other:?}; use session, sequence and awaiting"));
                }
            };
            let value: u64 = text.parse().map_err(|_| format!("{name} is {text:?}; it must be a whole number"))?;
            if field.replace(value).is_some() {
                return Err(format!("the query contains {name} twice"));
            }
        }
        match (session, sequence) {
            (None, None) if awaiting.is_none() => Ok(None),
            (Some(session), Some(sequence)) => {
                let awaiting = awaiting.unwrap_or(sequence);
                if awaiting > sequence {
                    return Err(format!("awaiting is {awaiting}; it can't be above sequence, which is {sequence}"));
                }
                Ok(Some(Self { session: SessionId(session), sequence, awaiting }))
            }
            _ => Err("session and sequence must be given together, and awaiting only with them".into()),
        }
    }

    /// Appends the parameters to `query`, without a question mark.
    pub fn write_query(self, query: &mut String) {
        write!(query, "session={}&sequence={}&awaiting={}", self.session.0, self.sequence, self.awaiting)
            .unwrap_or_else(|error| unreachable!("a text takes everything: {error}"));
    }

    /// Wraps a command of the state machine for [`session::Sessions`].
    #[must_use]
    pub fn wrap(used: Option<Self>, command: &[u8]) -> Bytes {
        match used {
            None => session::Command::Once { command },
            Some(used) => session::Command::InSession {
                session: used.session,
                sequence: used.sequence,
                awaiting: used.awaiting,
                command,
            },
        }
        .encode()
    }
}

/// Routes and errors that all systems on a consensus protocol share.
#[derive(Clone, Debug, Default)]
pub struct ConsensusRoutes {
    /// The `not-leader` responses for leaders with a known address. Followers send them often, so they are built once.
    not_leader: BTreeMap<NodeId, HttpResponse>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct TransferBody {
    to: NodeId,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
enum MembersBody {
    AddLearner(NodeId),
    Promote(NodeId),
    Remove(NodeId),
}

#[derive(Serialize, Deserialize)]
struct Opened {
    session: SessionId,
}

impl ConsensusRoutes {
    /// `client_addresses` holds the known client addresses of the members, for `not-leader` responses.
    #[must_use]
    pub fn new(client_addresses: BTreeMap<NodeId, String>) -> Self {
        let rejection = |(leader, address)| (leader, not_leader(Some(leader), Some(address)));
        Self { not_leader: client_addresses.into_iter().map(rejection).collect() }
    }

    /// `POST /v1/sessions`.
    #[must_use]
    pub fn open_session<Q>(&self) -> Request<Q> {
        Request::Command(session::Command::Open.encode())
    }

    /// `POST /v1/transfer-leadership` with `{"to":2}`.
    ///
    /// # Errors
    /// The body is invalid.
    pub fn transfer<Q>(&self, body: &[u8]) -> Result<Request<Q>, HttpResponse> {
        let body: TransferBody = parse_body(body, r#"{"to":2}"#)?;
        Ok(Request::TransferLeadership { to: body.to })
    }

    /// `POST /v1/members` with `{"add-learner":4}`, `{"promote":4}` or `{"remove":2}`.
    ///
    /// # Errors
    /// The body is invalid.
    pub fn change_members<Q>(&self, body: &[u8]) -> Result<Request<Q>, HttpResponse> {
        let body: MembersBody = parse_body(body, r#"{"add-learner":4}, {"promote":4} or {"remove":2}"#)?;
        Ok(Request::ChangeMembership(match body {
            MembersBody::AddLearner(id) => Change::AddLearner(id),
            MembersBody::Promote(id) => Change::Promote(id),
            MembersBody::Remove(id) => Change::Remove(id),
        }))
    }

    /// The response to `POST /v1/sessions`.
    #[must_use]
    pub fn opened(&self, session: SessionId) -> HttpResponse {
        HttpResponse::ok(&Opened { session })
    }

    /// Converts the response of a member to HTTP. `of_output` converts what its state machine returned.
    pub fn respond<O>(&self, response: Response<O>, of_output: impl FnOnce(O) -> HttpResponse) -> HttpResponse {
        match response {
            Response::Output(output) => of_output(output),
            Response::Transferred | Response::Changed => HttpResponse::fixed(br#"{"ok":true}"#),
            Response::Rejected(rejection) => self.rejected(rejection),
            Response::Unknown => ErrorCode::OutcomeUnknown.response(
                "a snapshot of a new leader passed over the place of this command, or this leader was removed from the \
                 cluster; it may have happened or not",
            ),
        }
    }

    /// The response to a request that the member rejected.
    #[must_use]
    pub fn rejected(&self, rejection: Rejection) -> HttpResponse {
        match rejection {
            Rejection::NotLeader { leader } => {
                let known = leader.and_then(|leader| self.not_leader.get(&leader));
                known.cloned().unwrap_or_else(|| not_leader(leader, None))
            }
            Rejection::Overloaded => ErrorCode::Overloaded.response("too many requests are under way; ask later"),
            Rejection::Transferring => {
                ErrorCode::Transferring.response("the leadership is being handed over; ask again soon")
            }
            Rejection::Superseded => {
                ErrorCode::Superseded.response("a new leader put another command in the place of this one")
            }
            Rejection::TransferFailed { reason } => ErrorCode::TransferFailed.response(reason),
            Rejection::ChangeInProgress => ErrorCode::ChangeInProgress
                .response("another change of the members is not yet committed; ask again soon"),
            Rejection::NotYetCommittedInTerm => ErrorCode::LeaderNotReady
                .response("the leader was just elected and has not committed anything in its term; ask again soon"),
            Rejection::ChangeImpossible { change, reason } => {
                ErrorCode::ChangeImpossible.response(format!("can't {change}: {reason}"))
            }
            Rejection::LearnerBehind { learner, missing, heard } => {
                let silent = if heard { "" } else { ", and was not heard lately" };
                let message = format!("{learner} lacks {missing} committed entries{silent}; ask again later");
                ErrorCode::LearnerBehind.response(message)
            }
        }
    }

    /// The response to a command that the session table rejected.
    #[must_use]
    pub fn session_error(&self, rejection: SessionError) -> HttpResponse {
        let error = match rejection {
            SessionError::UnknownSession => ErrorCode::UnknownSession,
            SessionError::StaleSequence => ErrorCode::StaleSequence,
            SessionError::TooManyAwaited => ErrorCode::TooManyAwaited,
            SessionError::Malformed => ErrorCode::BadRequest,
        };
        error.response(rejection.to_string())
    }
}

fn not_leader(leader: Option<NodeId>, leader_address: Option<String>) -> HttpResponse {
    let message = match leader {
        Some(leader) => format!("only the leader serves; it is {leader}"),
        None => "only the leader serves, and this node knows of none".into(),
    };
    let leader = leader.map(|leader| leader.to_string());
    ErrorBody { leader, leader_address, ..ErrorBody::new(ErrorCode::NotLeader, message) }.into_response()
}

/// The request that opens a session.
#[must_use]
pub fn open_session() -> HttpRequest {
    HttpRequest { method: Method::Post, path_and_query: "/v1/sessions".into(), body: Bytes::new() }
}

/// The ID of the opened session, from the body of a successful response.
#[must_use]
pub fn opened(body: &[u8]) -> Option<SessionId> {
    serde_json::from_slice::<Opened>(body).ok().map(|opened| opened.session)
}

/// The leader, if the response is an error that names one.
#[must_use]
pub fn leader_of(response: &HttpResponse) -> Option<NodeId> {
    /// The only field that is read.
    #[derive(Deserialize)]
    struct Named<'a> {
        #[serde(default, borrow)]
        leader: Option<Cow<'a, str>>,
    }
    if response.status != ErrorCode::NotLeader.status() {
        return None;
    }
    serde_json::from_slice::<Named<'_>>(&response.body).ok()?.leader?.parse().ok()
}

/// Parses a JSON body.
pub fn parse_body<'a, T: Deserialize<'a>>(body: &'a [u8], example: &str) -> Result<T, HttpResponse> {
    serde_json::from_slice(body).map_err(|error| {
        let message = format!("invalid body, expected {example}: {error}");
        ErrorCode::BadRequest.response(message)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn awaiting_defaults_to_the_sequence_number() {
        let used = SessionUse::parse("session=17&sequence=4").unwrap().unwrap();
        assert_eq!(used, SessionUse { session: SessionId(17), sequence: 4, awaiting: 4 });
        let mut query = String::new();
        used.write_query(&mut query);
        assert_eq!(SessionUse::parse(&query), Ok(Some(used)));
        assert_eq!(SessionUse::parse(""), Ok(None));
    }

    #[test]
    fn invalid_queries_are_rejected() {
        for query in [
            "session=1",
            "sequence=1",
            "awaiting=1",
            "session=1&sequence=x",
            "session=1&sequence=1&awaiting=2",
            "session=1&session=1&sequence=1",
            "sesion=1",
        ] {
            assert!(SessionUse::parse(query).is_err(), "{query}");
        }
    }
}
