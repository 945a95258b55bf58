//! A server may still work on requests whose clients have given up. New requests wait behind them, which is no stall.

use std::collections::BTreeMap;
use std::time::Duration;

use rashomon_core::{NodeId, Time};

use super::request::{Request, elapsed};

/// By the node, and by the type of the requests.
#[derive(Default)]
pub(super) struct Backlogs(BTreeMap<NodeId, BTreeMap<String, Backlog>>);

#[derive(Default)]
struct Backlog {
    /// The time in which the node has produced `successes`.
    busy_time: Duration,
    successes: u32,
    last_success_at: Time,
    /// The timeouts since the last success.
    abandoned: u32,
}

impl Backlogs {
    pub(super) fn add_timeout(&mut self, request: &Request) {
        let backlog = self.of(request);
        backlog.abandoned = backlog.abandoned.saturating_add(1);
    }

    pub(super) fn add_success(&mut self, request: &Request, met_fault: bool, now: Time) {
        let backlog = self.of(request);
        // The wait for a fault or for other requests is not part of the cost of this one.
        if !met_fault && backlog.abandoned == 0 {
            backlog.busy_time += elapsed(request.sent_at.max(backlog.last_success_at), now);
            backlog.successes = backlog.successes.saturating_add(1);
        }
        backlog.last_success_at = now;
        backlog.abandoned = 0;
    }

    /// How long the node needs for its abandoned requests, at its mean speed so far.
    pub(super) fn time_to_clear(&self, node: NodeId) -> Duration {
        let backlogs = self.0.get(&node).into_iter().flat_map(BTreeMap::values);
        backlogs.map(|backlog| backlog.busy_time / backlog.successes.max(1) * backlog.abandoned).sum()
    }

    fn of(&mut self, request: &Request) -> &mut Backlog {
        self.0.entry(request.node).or_default().entry(request.call.type_name().into()).or_default()
    }
}
