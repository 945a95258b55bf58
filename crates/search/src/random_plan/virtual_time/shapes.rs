//! Sequences of faults that are common in practice, but that independent faults hardly ever form.

use rashomon_core::{NodeId, Rng};
use rashomon_nemesis::{ExactTargets, Links, NodeGroup};

use super::draft::{Draft, only};

/// The share of the runs with a shape. The others have independent faults.
const SHAPE_PERCENT: u32 = 70;
/// So many nodes work while two of them are out. That is what smaller clusters can't show, so it gets this share of their runs.
const LARGE_CLUSTER: u16 = 5;
const DEGRADED_PERCENT: u32 = 50;
const EARLY_CRASH_PERCENT: u32 = 15;
/// Each start of a server costs processor time.
const MAX_QUICK_STARTS: u64 = 40;
const ALL_NODES: ExactTargets = ExactTargets::Group(NodeGroup::All);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Shape {
    LongOutage,
    LaggingNodes,
    UnevenLinks,
    CrashInRecovery,
    TotalCrashes,
    QuickCrashes,
    HeldCrashes,
    Failovers,
    Degraded,
    /// Many requests in a short time, and no faults but [holds](super::holds) and maintenance.
    Races,
}

impl Shape {
    /// A server has hundreds of places for a crash or a race, so those shapes need more runs.
    const FOR_ONE_NODE: &[Self] = &[
        Self::CrashInRecovery,
        Self::QuickCrashes,
        Self::QuickCrashes,
        Self::HeldCrashes,
        Self::HeldCrashes,
        Self::Races,
        Self::Races,
        Self::Races,
    ];
    const FOR_CLUSTERS: &[Self] = &[
        Self::LongOutage,
        Self::Degraded,
        Self::LaggingNodes,
        Self::UnevenLinks,
        Self::Failovers,
        Self::Failovers,
        Self::CrashInRecovery,
        Self::TotalCrashes,
        Self::QuickCrashes,
        Self::HeldCrashes,
        Self::HeldCrashes,
        Self::Races,
    ];

    pub(super) fn random(nodes: u16, rng: &mut Rng) -> Option<Self> {
        if nodes >= LARGE_CLUSTER && rng.chance(DEGRADED_PERCENT) {
            return Some(Self::Degraded);
        }
        let shapes = if nodes == 1 { Self::FOR_ONE_NODE } else { Self::FOR_CLUSTERS };
        rng.chance(SHAPE_PERCENT).then(|| rng.pick(shapes))
    }

    /// Adds nothing if the system does not allow the faults of the shape.
    pub(super) fn add_to(self, draft: &mut Draft) {
        if matches!(self, Self::LaggingNodes | Self::UnevenLinks | Self::Failovers | Self::TotalCrashes) {
            draft.vary_speed();
        }
        match self {
            Self::LongOutage => long_outage(draft),
            Self::Degraded => degraded(draft),
            Self::LaggingNodes => repeat(draft, lagging_node),
            Self::UnevenLinks => repeat(draft, uneven_links),
            Self::Failovers => failovers(draft),
            Self::CrashInRecovery => repeat(draft, crash_in_recovery),
            Self::HeldCrashes => repeat(draft, held_crash),
            Self::TotalCrashes => repeat(draft, total_crash),
            Self::QuickCrashes => quick_crashes(draft),
            Self::Races => {}
        }
    }
}

/// Fills the run with rounds. Each gets the time of its start, and returns that of its end.
fn repeat(draft: &mut Draft, round: fn(&mut Draft, u64) -> u64) {
    let mut at_ms = draft.time_ms(10, 50);
    while at_ms < draft.time_limit_ms {
        at_ms = round(draft, at_ms) + draft.time_ms(10, 60);
    }
}

/// Takes nodes out of the cluster in any way. Returns the time of their return.
fn outage(draft: &mut Draft, targets: &ExactTargets, at_ms: u64, duration_ms: u64) -> u64 {
    let ways = Vec::from_iter(["partition", "pause"].into_iter().chain(draft.crash));
    draft.pick_allowed(&ways).map_or(at_ms, |name| draft.add(name, targets, at_ms, duration_ms))
}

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

/// One leader after the other fails. On a slow network, each leaves more unfinished work to the next.
fn failovers(draft: &mut Draft) {
    if draft.rng.chance(35) {
        let delay_ms = (draft.failover_ms / draft.rng.pick(&[30, 100])).max(1);
        draft.add(&format!("packet:delay={delay_ms}ms"), &ALL_NODES, 0, draft.time_limit_ms);
    }
    repeat(draft, |draft, at_ms| {
        let leader = draft.leader();
        let duration_ms = draft.time_ms(40, 140);
        outage(draft, &leader, at_ms, duration_ms)
    });
}

/// A node falls behind, and another one fails at about the time of its return.
fn lagging_node(draft: &mut Draft, at_ms: u64) -> u64 {
    let first = draft.node_or_leader();
    let duration_ms = draft.time_ms(50, 150);
    let back_ms = outage(draft, &first, at_ms, duration_ms);
    let offset_ms = draft.delay_ms(draft.failover_ms / 2);
    let at_ms = if draft.rng.chance(30) { back_ms.saturating_sub(offset_ms) } else { back_ms + offset_ms };
    let second = draft.node_or_leader();
    let duration_ms = draft.time_ms(50, 120);
    outage(draft, &second, at_ms, duration_ms).max(back_ms)
}

/// The links of a node get slow, fail, and heal one by one. So old messages arrive before the node learns what has changed.
fn uneven_links(draft: &mut Draft, at_ms: u64) -> u64 {
    let node = draft.node();
    let slow_ms = draft.time_ms(20, 50);
    let cut_at_ms = at_ms + slow_ms;
    let mut cut_ms = draft.time_ms(60, 120);
    if draft.rng.chance(60) {
        draft.add("pause", &only(node), cut_at_ms, cut_ms);
    }
    let mut peers = Vec::from_iter(NodeId::all(draft.servers).filter(|peer| *peer != node));
    draft.rng.shuffle(&mut peers);
    let links = |links: &[(NodeId, NodeId)]| ExactTargets::Links(Links(links.iter().copied().collect()));
    let mut end_ms = cut_at_ms;
    for peer in peers {
        let both = [(node, peer), (peer, node)];
        if draft.rng.chance(60) {
            let delay_ms = (draft.failover_ms / draft.rng.pick(&[6, 12, 40])).max(1);
            draft.add(&format!("packet:delay={delay_ms}ms"), &links(&both), at_ms, slow_ms);
        }
        let cut = draft.rng.pick(&[&both[..], &both[..], &both[..1], &both[1..]]);
        cut_ms += draft.delay_ms(draft.failover_ms / 4);
        end_ms = draft.add("partition", &links(cut), cut_at_ms, cut_ms);
        cut_ms += draft.time_ms(5, 50);
    }
    end_ms
}

/// Nodes crash again while they repair their files or catch up.
fn crash_in_recovery(draft: &mut Draft, at_ms: u64) -> u64 {
    let targets = if draft.rng.chance(25) { ALL_NODES } else { only(draft.node()) };
    let down_ms = draft.time_ms(10, 80);
    let mut end_ms = draft.interrupt(&targets, at_ms, down_ms);
    for _ in 0..draft.rng.between(1, 2) {
        end_ms = crash_again(draft, &targets, end_ms);
    }
    end_ms + draft.time_ms(30, 80)
}

/// A short crash soon after nodes have come back. Returns the time of its end.
fn crash_again(draft: &mut Draft, targets: &ExactTargets, back_ms: u64) -> u64 {
    let at_ms = back_ms + draft.delay_ms(draft.failover_ms / 2);
    let down_ms = draft.time_ms(1, 10);
    draft.interrupt(targets, at_ms, down_ms)
}

/// All nodes crash before their first snapshot or periodic sync. The rest of the run works with what was left.
pub(super) fn maybe_add_early_crash(draft: &mut Draft) {
    if draft.rng.chance(EARLY_CRASH_PERCENT) {
        let at_ms = draft.time_ms(1, 10);
        let down_ms = draft.time_ms(1, 5);
        draft.interrupt(&ALL_NODES, at_ms, down_ms);
    }
}

/// All nodes crash at once, so that none can help another one with its data.
fn total_crash(draft: &mut Draft, at_ms: u64) -> u64 {
    let down_ms = draft.time_ms(5, 30);
    draft.interrupt(&ALL_NODES, at_ms, down_ms) + draft.time_ms(80, 250)
}

/// A short crash of one node of a cluster that works. It gets a [hold](super::holds) to wait for.
fn held_crash(draft: &mut Draft, at_ms: u64) -> u64 {
    let Some(crash) = draft.crash else { return at_ms };
    let node = only(draft.node());
    let down_ms = draft.time_ms(0, 4);
    draft.add(crash, &node, at_ms, down_ms)
}

/// Many crashes with immediate restarts: each is a chance to hit a short gap between two writes.
fn quick_crashes(draft: &mut Draft) {
    let count = draft.rng.between(MAX_QUICK_STARTS / 4, MAX_QUICK_STARTS);
    // In some runs all crashes come early, while the files still grow.
    let period_ms = draft.time_limit_ms / draft.rng.pick(&[1, 1, 4]);
    let mut end_ms = 0;
    for _ in 0..count {
        let at_ms = end_ms + 1 + draft.rng.between(0, 2 * period_ms / count);
        let targets = draft.node_or_leader();
        let down_ms = draft.time_ms(0, 4);
        end_ms = draft.interrupt(&targets, at_ms, down_ms);
    }
}
