//! The HTTP API of the sharded store, which `docs/reference/shards.md` describes.

use std::collections::BTreeMap;

use rashomon_core::NodeId;
use rashomon_history::Key;
use rashomon_server::api::{
    Api, ConsensusRoutes, ErrorBody, ErrorCode, HttpRequest, HttpResponse, Method, bad_request, method_not_allowed,
    parse_body, percent_decode,
};
use serde::Deserialize;

use super::directory::{Command, DirectoryOutput};
use super::{GroupId, Request, Response};
use rashomon_driver::bodies::DoneBody;
use rashomon_kv::KvApi;
use rashomon_txn::TxnApi;

/// The routes of the sharded store.
#[derive(Clone, Debug, Default)]
pub struct ShardApi {
    kv: KvApi,
    txn: TxnApi,
    client_addresses: BTreeMap<NodeId, String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
enum GroupsBody {
    Join(GroupId),
    Leave(GroupId),
}

impl ShardApi {
    /// `client_addresses` holds the known client address of each node.
    #[must_use]
    pub fn new(client_addresses: BTreeMap<NodeId, String>) -> Self {
        Self {
            kv: KvApi { raft: ConsensusRoutes::new(client_addresses.clone()) },
            txn: TxnApi::new(client_addresses.clone()),
            client_addresses,
        }
    }

    /// `rest` is the path after `/v1/kv/`. All but the last action are those of the key-value store.
    fn object_request(&self, request: &HttpRequest, rest: &str) -> Result<Request, HttpResponse> {
        let (key, action) = rest.split_once('/').unwrap_or((rest, ""));
        let key = Key::from(&*percent_decode(key).map_err(bad_request)?);
        let inner = match (action, request.method) {
            ("sessions", Method::Post) => self.kv.raft.open_session(),
            ("sessions", method) => return Err(method_not_allowed(&request.path_and_query, method, "POST")),
            _ => self.kv.route(request)?,
        };
        match inner {
            rashomon_server::Request::Command(command) => Ok(Request::Command { key, command }),
            rashomon_server::Request::Query(query) => Ok(Request::Query { key, query }),
            rashomon_server::Request::TransferLeadership { .. } | rashomon_server::Request::ChangeMembership(_) => {
                Err(not_found(&request.path_and_query))
            }
        }
    }
}

impl Api for ShardApi {
    type Request = Request;
    type Response = Response;

    fn route(&self, request: &HttpRequest) -> Result<Request, HttpResponse> {
        let path = request.path_and_query.split('?').next().unwrap_or_default();
        if let Some(rest) = path.strip_prefix("/v1/kv/") {
            return self.object_request(request, rest);
        }
        match (path, request.method) {
            ("/v1/transactions" | "/v1/decisions", _) => self.txn.route(request).map(Request::Txn),
            ("/v1/members" | "/v1/transfer-leadership", _) => match self.kv.route(request)? {
                rashomon_server::Request::ChangeMembership(change) => Ok(Request::ChangeNodes(change)),
                rashomon_server::Request::TransferLeadership { to } => Ok(Request::TransferLeadership { to }),
                rashomon_server::Request::Command(_) | rashomon_server::Request::Query(_) => Err(not_found(path)),
            },
            ("/v1/groups", Method::Get) => Ok(Request::Groups),
            ("/v1/shards", Method::Get) => Ok(Request::Directory),
            ("/v1/groups", Method::Post) => {
                let body = parse_body(&request.body, r#"{"join":2} or {"leave":2}"#)?;
                Ok(Request::ChangeGroups(match body {
                    GroupsBody::Join(group) => Command::Join(group),
                    GroupsBody::Leave(group) => Command::Leave(group),
                }))
            }
            ("/v1/shards", method) => Err(method_not_allowed(path, method, "GET")),
            ("/v1/groups", method) => Err(method_not_allowed(path, method, "GET or POST")),
            _ => Err(not_found(path)),
        }
    }

    fn respond(&self, response: Response) -> HttpResponse {
        match response {
            Response::Kv(response) => self.kv.respond(response),
            Response::NotOwner { owner, node } => {
                let message = format!("the shard of this key belongs to {owner}; {node} is one of its nodes");
                let leader = Some(node.to_string());
                let leader_address = self.client_addresses.get(&node).cloned();
                ErrorBody { leader, leader_address, ..ErrorBody::new(ErrorCode::NotOwner, message) }.into_response()
            }
            Response::Txn(response) => self.txn.respond(response),
            Response::Locked => ErrorCode::KeyLocked.response("a transaction has locked this key; ask again soon"),
            Response::Full => ErrorCode::TooLarge.response("the shard of this key is full; delete some of its keys"),
            Response::Groups(statuses) => {
                let named = statuses.into_iter().map(|(group, status)| (group.to_string(), status));
                HttpResponse::ok(&named.collect::<BTreeMap<_, _>>())
            }
            Response::Moving(shard) => {
                let message = format!("{shard} is on its way to another group; ask again soon");
                ErrorCode::ShardMoving.response(message)
            }
            Response::Directory(response) => self.kv.raft.respond(response, |output| match output {
                DirectoryOutput::Done => HttpResponse::ok(&DoneBody { ok: true }),
                DirectoryOutput::Impossible(reason) => ErrorCode::ChangeImpossible.response(reason),
                DirectoryOutput::Directory(directory) => HttpResponse::ok(&directory),
            }),
        }
    }
}

fn not_found(path: &str) -> HttpResponse {
    let message = format!(
        "no path {path}; there are /v1/kv/KEY, /v1/kv/KEY/cas, /v1/kv/KEY/append, /v1/kv/KEY/add, /v1/kv/KEY/sessions, \
         /v1/transactions, /v1/decisions, /v1/shards, /v1/groups, /v1/members, /v1/transfer-leadership and /v1/status"
    );
    ErrorCode::NotFound.response(message)
}

#[cfg(test)]
mod tests {
    use super::*;
    use rashomon_kv::Query;
    use rashomon_server::api::leader_of;
    use rashomon_server::testing::http;

    fn route(line: &str) -> Result<Request, u16> {
        ShardApi::default().route(&http(line)).map_err(|response| response.status)
    }

    #[test]
    fn every_path_becomes_its_request() {
        let key = Key::from("a/b");
        let read = Request::Query { key: key.clone(), query: Query::Read { key: key.clone() } };
        assert_eq!(route("GET /v1/kv/a%2Fb"), Ok(read));
        let command = rashomon_server::session::Command::Open.encode();
        assert_eq!(route("POST /v1/kv/a%2Fb/sessions"), Ok(Request::Command { key, command }));
        assert_eq!(route("GET /v1/shards"), Ok(Request::Directory));
        let leave = Request::ChangeGroups(Command::Leave(GroupId(2)));
        assert_eq!(route(r#"POST /v1/groups {"leave":2}"#), Ok(leave));
        assert_eq!(route(r#"POST /v1/groups {"leave":"n2"}"#), Err(400));
        assert_eq!(route("POST /v1/kv/"), Err(400));
        assert_eq!(route("GET /v1/kv/a/sessions"), Err(405));
        let remove = Request::ChangeNodes(rashomon_server::Change::Remove(NodeId(2)));
        assert_eq!(route(r#"POST /v1/members {"remove":2}"#), Ok(remove));
    }

    #[test]
    fn a_node_names_the_owner() {
        let api = ShardApi::new([(NodeId(4), "10.0.0.4:8000".to_owned())].into());
        let rejected = api.respond(Response::NotOwner { owner: GroupId(2), node: NodeId(4) });
        assert_eq!(leader_of(&rejected), Some(NodeId(4)));
        assert!(String::from_utf8_lossy(&rejected.body).contains("10.0.0.4:8000"));
    }
}
