//! Sends two more kinds of requests between those of another explorer. Only the invariants check their effects.

use rashomon_core::Rng;
use rashomon_server::api::{HttpRequest, HttpResponse, Method};
use rashomon_simulation::Explorer;
use serde_json::{Value, json};

use super::Groups;

const CONTESTED_KEY: &str = "explored-contested";

pub(super) struct ShardExplorer {
    inner: Box<dyn Explorer>,
    groups: Groups,
    burst: Option<Burst>,
}

/// Requests come in bursts, so that they find their leader, and overlap.
#[derive(Clone, Copy)]
enum Burst {
    /// Groups join and leave at any time, also in the middle of moves.
    Groups,
    /// Transactions lock a key, and all calls for single keys try to change it.
    Contest,
}

impl ShardExplorer {
    pub(super) fn new(inner: Box<dyn Explorer>, groups: Groups) -> Self {
        Self { inner, groups, burst: None }
    }
}

fn post(path: &str, body: &Value) -> HttpRequest {
    HttpRequest { method: Method::Post, path_and_query: path.into(), body: body.to_string().into() }
}

impl Explorer for ShardExplorer {
    fn request(&mut self, rng: &mut Rng) -> HttpRequest {
        self.burst = match self.burst {
            Some(Burst::Groups) => self.burst.filter(|_| rng.chance(80)),
            Some(Burst::Contest) => self.burst.filter(|_| rng.chance(92)),
            None => rng.chance(8).then(|| rng.pick(&[Burst::Groups, Burst::Groups, Burst::Contest])),
        };
        match self.burst {
            None => self.inner.request(rng),
            Some(Burst::Groups) => {
                let change = rng.pick(&["join", "leave"]);
                let group = rng.below(self.groups.all().count() + 1);
                post("/v1/groups", &json!({ change: group }))
            }
            Some(Burst::Contest) if rng.chance(40) => {
                post("/v1/transactions", &json!({ "ops": [["w", CONTESTED_KEY, 1]] }))
            }
            Some(Burst::Contest) => {
                rashomon_kv::requests::request(&rashomon_kv::random_call(CONTESTED_KEY.into(), rng), None)
                    .expect("the store has all of these calls")
            }
        }
    }

    fn check(&mut self, response: &HttpResponse) -> Result<(), String> {
        if self.burst.is_some() { Ok(()) } else { self.inner.check(response) }
    }
}
