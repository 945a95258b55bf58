//! A node misses so many writes that the others may have cut their logs. Its catch-up may be interrupted, and then it may have to lead.

use super::Scenario;
use super::crashes::crash_again;
use super::draft::{Draft, only};
use super::timing::Timing;

/// A node only needs a snapshot if it has missed many writes, so bursts are frequent.
pub(super) const LONG_OUTAGE: Scenario = Scenario::new(
    "long-outage",
    "a node misses many writes, and its catch-up may be interrupted",
    |draft| if draft.servers == 1 { 0 } else { 5 },
    build,
)
.with_timing(Timing { needs_full_time: true, burst_percent: 50, bursts_at_first_fault: true, ..Timing::DEFAULT });

/// The ways in which a node can drop out while it keeps running, each as often as it should be chosen.
const OUTAGES: [&str; 4] = ["partition", "partition", "pause", "pause"];

fn build(draft: &mut Draft) {
    let outages = Vec::from_iter(OUTAGES.into_iter().chain(draft.crash));
    let Some(outage) = draft.pick_allowed(&outages) else { return };
    let node = only(draft.node());
    let at_ms = draft.time_ms(10, 80);
    let duration_ms = draft.time_limit_ms * draft.rng.between(35, 65) / 100;
    let mut end_ms = draft.add(outage, &node, at_ms, duration_ms, None);
    for _ in 0..draft.rng.below(3) {
        end_ms = crash_again(draft, &node, end_ms);
    }

    let Some(outage) = draft.pick_allowed(&outages) else { return };
    let other = draft.node_or_leader();
    let at_ms = end_ms + draft.time_ms(10, 100);
    draft.add(outage, &other, at_ms, draft.failover_ms, draft.paced(None));
}
