//! A server may still work on requests whose clients have given up. New requests wait behind them, which is no stall.

use std::collections::BTreeMap;
use std::time::Duration;

use rashomon_core::{NodeId, Time};

use super::request::{Request, elapsed};

#[derive(Default)]
pub(super) struct Backlogs(BTreeMap<NodeId, Backlog>);

#[derive(Default)]
struct Backlog {
    total_latency: Duration,
    successes: u32,
    /// By type: when the requests were sent that have timed out, and that no later one has overtaken.
    abandoned: BTreeMap<String, Vec<Time>>,
}

impl Backlogs {
    pub(super) fn add_timeout(&mut self, request: &Request) {
        let backlog = self.0.entry(request.node).or_default();
        backlog.abandoned.entry(request.call.type_name().into()).or_default().push(request.sent_at);
    }

    pub(super) fn add_success(&mut self, request: &Request, met_fault: bool, now: Time) {
        let backlog = self.0.entry(request.node).or_default();
        if !met_fault {
            backlog.total_latency += elapsed(request.sent_at, now);
            backlog.successes = backlog.successes.saturating_add(1);
        }
        if let Some(abandoned) = backlog.abandoned.get_mut(request.call.type_name()) {
            abandoned.retain(|sent_at| *sent_at > request.sent_at);
        }
    }

    /// How long the node needs for its abandoned requests, if it handles one at a time at its mean latency.
    pub(super) fn time_to_clear(&self, node: NodeId) -> Duration {
        let Some(backlog) = self.0.get(&node) else { return Duration::ZERO };
        let abandoned: usize = backlog.abandoned.values().map(Vec::len).sum();
        backlog.total_latency / backlog.successes.max(1) * abandoned as u32
    }
}
