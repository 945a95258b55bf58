//! A client of the sharded store: one client of the key-value store for each shard, because a session belongs to a shard.
//!
//! Those clients know nothing about shards. This one sends their requests to the group that owns the shard, and hides from
//! them what a move causes. If a node rejects a request and names another one, the same request goes there. If the shard or
//! its leadership is on its way, the client waits a little and starts again at its assigned node. Both are safe: a rejected
//! request certainly did not happen.

use std::collections::BTreeMap;

use rashomon_core::{NodeId, Time};
use rashomon_history::{Call, Outcome};
use rashomon_server::api::{ErrorBody, ErrorCode, HttpRequest, HttpResponse, TransportError, percent_encode};
use rashomon_server::client_machine::{ClientMachine, Next};

use super::{Bug, ShardId, shard_of};
use rashomon_kv::{Client, ClientOptions};

/// The number of times that a request is passed on before the client waits.
const MAX_HOPS: u32 = 6;
/// How long the client waits.
const PAUSE_US: u64 = 5_000;

/// The options of a client.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct ShardClientOptions {
    /// The options of the clients for each shard.
    pub kv: ClientOptions,
    /// The number of shards.
    pub shards: u16,
    /// The planted bug, if any.
    pub bug: Option<Bug>,
}

/// One client.
#[derive(Clone, Debug)]
pub(crate) struct ShardClient {
    options: ShardClientOptions,
    shards: BTreeMap<ShardId, OfShard>,
    /// The current operation, with its deadline.
    operation: Option<(Call, Time)>,
    pending: Option<PendingRequest>,
    last_attempt: u64,
    /// The last node that was asked.
    node: NodeId,
}

#[derive(Clone, Debug)]
struct OfShard {
    client: Client,
    /// The node that answered last.
    node: Option<NodeId>,
}

/// A request that the client of a shard waits for.
#[derive(Clone, Debug)]
struct PendingRequest {
    request: HttpRequest,
    until: Time,
    /// The ID of the attempt for the client of the shard, and for the driver.
    inner: u64,
    attempt: u64,
    hops: u32,
    /// The last rejection, and when the client tries again.
    rejected: Option<(ErrorBody, Time)>,
}

impl ShardClient {
    /// A client that has not sent any request yet.
    pub(crate) fn new(options: ShardClientOptions) -> Self {
        let node = options.kv.assigned_node;
        Self { options, shards: BTreeMap::new(), operation: None, pending: None, last_attempt: 0, node }
    }

    /// The client of the current operation's shard.
    fn of_shard(&mut self) -> &mut OfShard {
        let key = self.operation.as_ref().and_then(|(call, _)| call.key());
        let shard = key.map_or(ShardId(0), |key| shard_of(key.as_str(), self.options.shards));
        let kv = self.options.kv;
        self.shards.entry(shard).or_insert_with(|| OfShard { client: Client::new(kv), node: None })
    }

    /// Carries out what the client of the shard wants.
    fn follow(&mut self, next: Next) -> Next {
        match next {
            Next::Send { node, request, attempt, until } => {
                let request = self.with_key(request);
                self.send(node, PendingRequest { request, until, inner: attempt, attempt: 0, hops: 0, rejected: None })
            }
            Next::Wait { until } => Next::Wait { until },
            Next::Done { outcome, .. } => {
                let node = self.node;
                self.of_shard().node = matches!(outcome, Outcome::Ok(_)).then_some(node);
                Next::Done { outcome, node }
            }
        }
    }

    /// A session belongs to the shard of a key.
    fn with_key(&self, request: HttpRequest) -> HttpRequest {
        match self.operation.as_ref().and_then(|(call, _)| call.key()) {
            Some(key) if request.path_and_query == "/v1/sessions" => {
                let mut path_and_query = "/v1/kv/".to_owned();
                percent_encode(key.as_str(), &mut path_and_query);
                HttpRequest { path_and_query: path_and_query + "/sessions", ..request }
            }
            Some(_) | None => request,
        }
    }

    fn send(&mut self, node: NodeId, pending: PendingRequest) -> Next {
        self.last_attempt += 1;
        self.node = node;
        let request = pending.request.clone();
        let attempt = self.last_attempt;
        let until = pending.until;
        self.pending = Some(PendingRequest { attempt, rejected: None, ..pending });
        Next::Send { node, request, attempt, until }
    }

    /// A node has rejected the request for now.
    fn on_rejected(&mut self, now: Time, pending: PendingRequest, body: ErrorBody) -> Next {
        let named = body.leader.as_ref().and_then(|leader| leader.parse().ok());
        let is_node = |node: &NodeId| (1..=self.options.kv.nodes).contains(&node.0);
        let named = named.filter(is_node);
        // Only commands in a session have parameters.
        let is_in_session = pending.request.path_and_query.contains('?');
        if body.error == ErrorCode::NotOwner && is_in_session && self.options.bug == Some(Bug::RetryInNewSession) {
            return self.reset(now, named.unwrap_or(self.options.kv.assigned_node));
        }
        match named.filter(|_| pending.hops < MAX_HOPS) {
            Some(node) => self.send(node, PendingRequest { hops: pending.hops + 1, ..pending }),
            None => {
                let until = now.plus_micros(PAUSE_US).min(pending.until);
                self.pending = Some(PendingRequest { rejected: Some((body, until)), ..pending });
                Next::Wait { until }
            }
        }
    }

    /// `Bug::RetryInNewSession`: the operation starts again at this node, with a new session, although its earlier attempts may have happened.
    fn reset(&mut self, now: Time, assigned_node: NodeId) -> Next {
        let kv = ClientOptions { assigned_node, ..self.options.kv };
        self.of_shard().client = Client::new(kv);
        let (call, deadline) = self.operation.clone().expect("an operation is in progress");
        let next = self.of_shard().client.start(now, &call, deadline);
        self.follow(next)
    }
}

/// The rejection, if another node may accept the request, or the same one later.
fn temporary_rejection(result: &Result<HttpResponse, TransportError>) -> Option<ErrorBody> {
    let response = result.as_ref().ok().filter(|response| response.status != 200)?;
    let body: ErrorBody = serde_json::from_slice(&response.body).ok()?;
    (body.error.is_temporary() && body.error.status() == response.status).then_some(body)
}

impl ClientMachine for ShardClient {
    fn assigned_node(&self) -> NodeId {
        self.options.kv.assigned_node
    }

    fn start(&mut self, now: Time, call: &Call, deadline: Time) -> Next {
        self.pending = None;
        self.operation = Some((call.clone(), deadline));
        let of_shard = self.of_shard();
        let known = of_shard.node;
        match of_shard.client.start(now, call, deadline) {
            Next::Send { node, request, attempt, until } => {
                self.follow(Next::Send { node: known.unwrap_or(node), request, attempt, until })
            }
            other => self.follow(other),
        }
    }

    fn on_response(&mut self, now: Time, attempt: u64, result: Result<HttpResponse, TransportError>) -> Option<Next> {
        let pending = self.pending.take_if(|pending| pending.attempt == attempt && pending.rejected.is_none())?;
        if let Some(body) = temporary_rejection(&result).filter(|_| now < pending.until) {
            return Some(self.on_rejected(now, pending, body));
        }
        let next = self.of_shard().client.on_response(now, pending.inner, result)?;
        Some(self.follow(next))
    }

    fn on_tick(&mut self, now: Time) -> Option<Next> {
        let waits_until = self.pending.as_ref().and_then(|pending| Some(pending.rejected.as_ref()?.1));
        let next = match waits_until {
            None => self.of_shard().client.on_tick(now),
            Some(until) if now < until => None,
            Some(_) => {
                let pending = self.pending.take()?;
                if now < pending.until {
                    return Some(self.send(self.options.kv.assigned_node, PendingRequest { hops: 0, ..pending }));
                }
                // The time is up: the client of the shard gets the last rejection, and no node to ask next.
                let (body, _) = pending.rejected?;
                let rejection = ErrorBody { leader: None, ..body }.into_response();
                self.of_shard().client.on_response(now, pending.inner, Ok(rejection))
            }
        };
        next.map(|next| self.follow(next))
    }
}
