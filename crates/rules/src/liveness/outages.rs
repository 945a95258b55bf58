//! Requests that get responses, but only errors.

use rashomon_core::{NodeId, Time};
use rashomon_history::Call;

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
}

impl Service {
    pub(super) fn of_node(request: &Request) -> Self {
        Self::Node(request.node, request.call.type_name().into())
    }

    /// `None` for calls such as a compare-and-set, which may fail in a cluster that works.
    pub(super) fn of_cluster(request: &Request) -> Option<Self> {
        if request.call.only_reads() { Some(Self::Reads) } else { request.call.is_write().then_some(Self::Writes) }
    }

    pub(super) fn is_progress(&self, request: &Request, reply: Reply) -> bool {
        // An account may be empty, a lock may be taken, and all seats may be sold.
        let may_reject = matches!(self, Self::Node(..))
            || matches!(request.call, Call::Custom(_) | Call::Transfer { .. } | Call::Acquire { .. });
        reply == Reply::Success || (reply == Reply::Rejection && may_reject)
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
