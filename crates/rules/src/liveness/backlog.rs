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
    timeouts: u32,
    /// By type: when the requests were sent that have timed out, and that no later one has overtaken.
    abandoned: BTreeMap<String, Vec<Time>>,
}

impl Backlogs {
    pub(super) fn add_timeout(&mut self, request: &Request) {
        let backlog = self.0.entry(request.node).or_default();
        backlog.timeouts = backlog.timeouts.saturating_add(1);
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

    /// How many requests to the node have timed out so far.
    pub(super) fn timeouts(&self, node: NodeId) -> u32 {
        self.0.get(&node).map_or(0, |backlog| backlog.timeouts)
    }

    /// How many requests the node may still have. `earlier_timeouts` is the result of [`Self::timeouts`] before the silence.
    ///
    /// All later ones count, even if others have overtaken them: a busy server may serve its open connections before new ones.
    pub(super) fn length(&self, node: NodeId, earlier_timeouts: u32) -> u32 {
        let Some(backlog) = self.0.get(&node) else { return 0 };
        let abandoned: usize = backlog.abandoned.values().map(Vec::len).sum();
        (backlog.timeouts - earlier_timeouts).max(abandoned as u32)
    }

    /// The requests of all nodes that have timed out, and that no later one has overtaken.
    pub(super) fn total_length(&self) -> u32 {
        self.0.iter().map(|(node, backlog)| self.length(*node, backlog.timeouts)).sum()
    }

    /// How long the node needs for so many requests, if it handles one at a time at its mean latency. `None` before its first success.
    pub(super) fn time_to_clear(&self, node: NodeId, length: u32) -> Option<Duration> {
        let backlog = self.0.get(&node)?;
        Some(backlog.total_latency.checked_div(backlog.successes)? * length)
    }
}
