//! Scenarios in which nodes drop out of a cluster at fixed times, under a steady load.

use rashomon_core::NodeId;

use super::Scenario;
use super::draft::{Draft, only};
use super::sequences::{crash_again, mixed_sequences, outage};
use super::timing::Timing;

/// So many nodes work while two of them are out, which smaller clusters can't show.
const LARGE_CLUSTER: u16 = 5;

pub(super) const FAILOVERS: Scenario = Scenario::new(
    "failovers",
    "leaders fail, followers lag, and links get slow or heal one by one",
    |draft| if draft.servers == 1 { 0 } else { 20 },
    mixed_sequences,
)
.with_timing(Timing::DEFAULT);

/// A node only needs a snapshot if it has missed many writes, so bursts are frequent.
pub(super) const LONG_OUTAGE: Scenario = Scenario::new(
    "long-outage",
    "a node misses many writes, and its catch-up may be interrupted",
    |draft| if draft.servers == 1 { 0 } else { 6 },
    long_outage,
)
.with_timing(Timing { needs_full_time: true, burst_percent: 50, bursts_at_first_fault: true, ..Timing::DEFAULT });

pub(super) const DEGRADED: Scenario = Scenario::new(
    "degraded",
    "one node is out, while the others take turns to fail",
    |draft| match draft.servers {
        1 => 0,
        LARGE_CLUSTER.. => 60,
        _ => 3,
    },
    degraded,
)
.with_timing(Timing { needs_full_time: true, ..Timing::DEFAULT });

/// A node misses so much that the others may have cut their logs. Its catch-up may be interrupted, and then it may have to lead.
fn long_outage(draft: &mut Draft) {
    let node = only(draft.node());
    let at_ms = draft.time_ms(10, 80);
    let duration_ms = draft.time_limit_ms * draft.rng.between(35, 65) / 100;
    let mut end_ms = outage(draft, &node, at_ms, duration_ms);
    for _ in 0..draft.rng.below(3) {
        end_ms = crash_again(draft, &node, end_ms);
    }
    let other = draft.node_or_leader();
    let at_ms = end_ms + draft.time_ms(10, 100);
    outage(draft, &other, at_ms, draft.failover_ms);
}

/// One node is out for most of the run. Meanwhile the others take turns to fail, as in a rolling restart, and then the leader fails.
fn degraded(draft: &mut Draft) {
    // Each node takes up to one and a half failovers, and the last one must fit into the run.
    draft.failover_ms = draft.failover_ms.min(draft.time_limit_ms * 2 / (3 * u64::from(draft.servers)));
    let mut nodes = Vec::from_iter(NodeId::all(draft.servers));
    draft.rng.shuffle(&mut nodes);
    let start_ms = draft.time_ms(10, 50);
    let mut at_ms = start_ms + draft.time_ms(10, 40);
    for node in &nodes[1..] {
        let duration_ms = draft.time_ms(20, 60);
        at_ms = outage(draft, &only(*node), at_ms, duration_ms) + draft.time_ms(30, 80);
    }
    let leader = draft.leader();
    let end_ms = outage(draft, &leader, at_ms, draft.failover_ms) + draft.time_ms(10, 100);
    outage(draft, &only(nodes[0]), start_ms, end_ms.min(draft.time_limit_ms).saturating_sub(start_ms));
}
