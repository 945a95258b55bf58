//! Requests that get responses, but only errors.

use rashomon_core::{NodeId, Time};
use rashomon_history::{Call, Key, Value};

use super::request::{Reply, Request};

/// Requests of which some must work.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Service {
    /// Some node must serve reads.
    Reads,
    /// Some node must accept writes.
    Writes,
    /// Each node must carry out or reject requests of each type.
    Node(NodeId, String),
    /// Some node must serve the reads or the writes of a key that has worked.
    Key { key: Key, is_read: bool },
}

impl Service {
    pub(super) fn of_node(request: &Request) -> Self {
        Self::Node(request.node, request.call.type_name().into())
    }

    /// `None` for calls such as a compare-and-set, which may fail in a cluster that works.
    pub(super) fn of_cluster(request: &Request) -> Option<Self> {
        if request.call.only_reads() { Some(Self::Reads) } else { request.call.is_write().then_some(Self::Writes) }
    }

    /// `None` for several keys, and for calls that may fail for good because of their data.
    pub(super) fn of_key(request: &Request) -> Option<Self> {
        let call = &request.call;
        if matches!(call, Call::Custom(_) | Call::Acquire { .. } | Call::Write { value: Value::Nil, .. }) {
            return None;
        }
        let [key] = call.keys()[..] else { return None };
        (call.only_reads() || call.is_write()).then(|| Self::Key { key: key.clone(), is_read: call.only_reads() })
    }

    pub(super) fn is_progress(&self, request: &Request, reply: Reply) -> bool {
        // An account may be empty, a lock may be taken, and all seats may be sold.
        let may_reject = matches!(self, Self::Node(..))
            || matches!(request.call, Call::Custom(_) | Call::Transfer { .. } | Call::Acquire { .. });
        // One key may have been deleted, and one queue may be full.
        let key_may_reject = matches!(self, Self::Key { .. })
            && (request.call.only_reads() || matches!(request.call, Call::Enqueue { .. }));
        reply.is_success() || (reply == Reply::Rejection && (may_reject || key_may_reject))
    }
}

/// The errors of a service since its last progress, and since the last fault.
pub(super) struct Outage {
    pub(super) from: Time,
    pub(super) last_error_at: Time,
    pub(super) errors: u64,
    /// Whether it has lasted long enough to postpone a restart.
    pub(super) is_suspicious: bool,
}

impl Outage {
    /// The errors so far no longer count for a proof.
    pub(super) fn start_over(&mut self, now: Time) {
        self.from = now;
        self.last_error_at = now;
        self.errors = 0;
    }
}
