//! Lets groups join and leave at any time, also in the middle of moves, between the requests of another explorer.

use rashomon_raft::api::{HttpRequest, HttpResponse, Method};
use rashomon_random::Rng;
use rashomon_simulation::Explorer;
use serde_json::json;

use super::Groups;

/// See the [module](self).
pub(super) struct ShardExplorer {
    inner: Box<dyn Explorer>,
    groups: Groups,
    changes_groups: bool,
}

impl ShardExplorer {
    pub(super) fn new(inner: Box<dyn Explorer>, groups: Groups) -> Self {
        Self { inner, groups, changes_groups: false }
    }
}

impl Explorer for ShardExplorer {
    /// Changes come in bursts, so that they find the leader of the directory, and overlap.
    fn request(&mut self, rng: &mut Rng) -> HttpRequest {
        self.changes_groups = rng.chance(if self.changes_groups { 80 } else { 5 });
        if !self.changes_groups {
            return self.inner.request(rng);
        }
        let (change, group) = (rng.pick(&["join", "leave"]), rng.below(self.groups.all().count() + 1));
        HttpRequest {
            method: Method::Post,
            path_and_query: "/v1/groups".into(),
            body: json!({ change: group }).to_string().into(),
        }
    }

    fn check(&mut self, response: &HttpResponse) -> Result<(), String> {
        if self.changes_groups { Ok(()) } else { self.inner.check(response) }
    }
}
