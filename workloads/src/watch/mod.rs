//! The whole API of a store with revisions, such as etcd: writes, reads of old revisions, compaction, leases, and watches.

mod generator;
mod mix;
mod revisions;

use rashomon_history::etcd::{Received, Response, StoreCall, decode_result};
use rashomon_history::{Call, Returned};

use crate::response::expect;
use crate::{
    Check, Generator, Interface, Model, Parameters, RequestedConsistency, Requirements, Workload, WorkloadRef,
};
use generator::WatchGenerator;

/// Keys that are changed, compacted and watched.
pub const WATCH: WorkloadRef = &Watches;

struct Watches;

impl Workload for Watches {
    fn name(&self) -> &'static str {
        "watch"
    }

    fn description(&self) -> &'static str {
        "change, compact and watch keys with revisions and leases; checks every response and event"
    }

    fn generator(&self, seed: u64) -> Box<dyn Generator> {
        Box::new(WatchGenerator::new(seed))
    }

    fn checks(&self, guarantees: &Parameters) -> Vec<Check> {
        vec![Check::property(Model::Etcd, guarantees)]
    }

    fn requirements(&self) -> Requirements {
        let calls = &["range", "put", "delete", "txn", "compact", "grant", "revoke", "watch", "receive", "catch-up"];
        Requirements { whole_store: true, ..Requirements::new(Interface::Objects, calls) }
    }

    fn check_response(&self, call: &Call, returned: &Returned) -> Result<(), &'static str> {
        let Some(call) = StoreCall::of(call) else { return Ok(()) };
        let Some(request) = call.into_request() else {
            return expect(decode_result::<Received>(returned).is_some(), "messages of watches");
        };
        let response = decode_result::<Response>(returned);
        expect(response.is_some_and(|it| it.is_complete_for(&request)), "a revision, and a result for each step")
    }

    fn supports(&self, _level: RequestedConsistency) -> bool {
        false
    }

    fn may_read_from_replicas(&self) -> bool {
        false
    }
}
