//! Short sequences of faults, after each of which the cluster may recover.

use rashomon_core::NodeId;
use rashomon_nemesis::{Event, ExactTargets, Links};

use super::draft::{ALL_NODES, Draft, TEAR, only};

/// Gets the time of its start, and returns that of its end.
pub(super) type Sequence = fn(&mut Draft, u64) -> u64;

/// Each as often as it should be chosen.
const FOR_CLUSTERS: [Sequence; 13] = [
    failover,
    failover,
    short_lived_leaders,
    crash_in_election,
    lagging_node,
    lagging_node,
    lagging_node,
    lagging_node,
    uneven_links,
    uneven_links,
    crash_in_recovery,
    total_crash,
    disk_error,
];
/// Many bugs show in the first sequence of the right kind, so a run should have several kinds. Others need one kind again and again.
const KINDS_PER_RUN: [usize; 4] = [1, 2, 3, 4];
/// On a slow network, each leader leaves more unfinished work to the next.
const SLOW_NETWORK_PERCENT: u32 = 35;
/// The ways in which a node can drop out while it keeps running, each as often as it should be chosen.
const OUTAGES: [&str; 4] = ["partition", "partition", "pause", "pause"];
/// The share of the failovers in which the messages of the leader are only late.
const LATE_MESSAGES_PERCENT: u32 = 15;
/// A node catches up within milliseconds. It only lags in an election if the leader has failed before its return.
const BEFORE_RETURN_PERCENT: u32 = 70;
/// The shortest and the longest time between two sequences, in percent of a failover.
const GAP: (u64, u64) = (10, 45);
/// After a restart, a single node may have to elect itself. With short gaps it would never serve again.
const LONG_GAP: (u64, u64) = (50, 100);
/// None of them damages what was synced.
pub(super) const DISK_ERRORS: [&str; 4] = ["disk:full", "disk:io-error", "disk:sync-error", "disk:sync-error-once"];
/// The limit of the fault `packet:delay`.
const MAX_DELAY_MS: u64 = 10_000;

/// Fills the run with sequences of a few random kinds.
pub(super) fn mixed_sequences(draft: &mut Draft) {
    draft.vary_speed();
    if draft.rng.chance(SLOW_NETWORK_PERCENT) {
        let delay_ms = draft.failover_ms / draft.rng.pick(&[30, 100]);
        draft.add(&delay(delay_ms), &ALL_NODES, 0, draft.time_limit_ms);
    }
    let mut sequences = FOR_CLUSTERS;
    draft.rng.shuffle(&mut sequences);
    let kinds = draft.rng.pick(&KINDS_PER_RUN);
    repeat(draft, &sequences[..kinds]);
}

/// Fills the run with these sequences, in turn.
pub(super) fn repeat(draft: &mut Draft, sequences: &[Sequence]) {
    let is_slow = draft.servers == 1 && draft.rng.chance(50);
    let (min_gap, max_gap) = if is_slow { LONG_GAP } else { GAP };
    let mut at_ms = draft.time_ms(min_gap, max_gap);
    for sequence in sequences.iter().cycle() {
        if at_ms >= draft.time_limit_ms {
            break;
        }
        at_ms = sequence(draft, at_ms) + draft.time_ms(min_gap, max_gap);
    }
}

/// Takes nodes out of the cluster in any way. Returns the time of their return.
pub(super) fn outage(draft: &mut Draft, targets: &ExactTargets, at_ms: u64, duration_ms: u64) -> u64 {
    random_outage(draft).map_or(at_ms, |name| draft.add(name, targets, at_ms, duration_ms))
}

fn random_outage(draft: &mut Draft) -> Option<&'static str> {
    draft.pick_allowed(&Vec::from_iter(OUTAGES.into_iter().chain(draft.crash)))
}

fn delay(ms: u64) -> String {
    format!("packet:delay={}ms", ms.clamp(1, MAX_DELAY_MS))
}

/// The leader is replaced, and may not know that when it comes back.
fn failover(draft: &mut Draft, at_ms: u64) -> u64 {
    let leader = draft.leader();
    let duration_ms = draft.time_ms(40, 140);
    if draft.rng.chance(LATE_MESSAGES_PERCENT) {
        let delay_ms = draft.time_ms(20, 80);
        return draft.add(&delay(delay_ms), &leader, at_ms, duration_ms);
    }
    outage(draft, &leader, at_ms, duration_ms)
}

/// New leaders fail before they have finished the work of the old one.
fn short_lived_leaders(draft: &mut Draft, at_ms: u64) -> u64 {
    let mut end_ms = failover(draft, at_ms);
    let Some(name) = random_outage(draft).filter(|_| draft.knows_leader) else { return end_ms };
    for _ in 0..draft.rng.between(1, 2) {
        let leader = draft.leader();
        let duration_ms = draft.time_ms(50, 100);
        // Faults that wait take turns, so all can have the same time.
        draft.add_waiting(name, &leader, at_ms, duration_ms, Some(Event::LeaderChange));
        end_ms += duration_ms;
    }
    end_ms
}

/// Nodes restart while they vote.
fn crash_in_election(draft: &mut Draft, at_ms: u64) -> u64 {
    let end_ms = failover(draft, at_ms);
    let Some(crash) = draft.crash else { return end_ms };
    let node = only(draft.node());
    // Without a leader, a node has little else to sync.
    let event = draft.rng.pick(&[&Event::Sync, &Event::AfterSync]);
    let waits_from_ms = at_ms + draft.time_ms(15, 35);
    let down_ms = draft.time_ms(0, 2);
    draft.add_waiting(crash, &node, waits_from_ms, down_ms, Some(event.clone()));
    end_ms
}

/// A node falls behind, and the leader fails at about the time of its return.
fn lagging_node(draft: &mut Draft, at_ms: u64) -> u64 {
    let first = draft.node_or_leader();
    let duration_ms = draft.time_ms(50, 150);
    let back_ms = outage(draft, &first, at_ms, duration_ms);
    let offset_ms = draft.delay_ms(draft.failover_ms / 2);
    let at_ms =
        if draft.rng.chance(BEFORE_RETURN_PERCENT) { back_ms.saturating_sub(offset_ms) } else { back_ms + offset_ms };
    let second = draft.leader();
    let duration_ms = draft.time_ms(50, 120);
    outage(draft, &second, at_ms, duration_ms).max(back_ms)
}

/// The links of a node get slow, fail, and heal one by one. So old messages arrive before the node learns what has changed.
fn uneven_links(draft: &mut Draft, at_ms: u64) -> u64 {
    let node = draft.next_node();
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
            let delay_ms = draft.failover_ms / draft.rng.pick(&[6, 12, 40]);
            draft.add(&delay(delay_ms), &links(&both), at_ms, slow_ms);
        }
        let cut = draft.rng.pick(&[&both[..], &both[..], &both[..1], &both[1..]]);
        cut_ms += draft.delay_ms(draft.failover_ms / 4);
        end_ms = draft.add("partition", &links(cut), cut_at_ms, cut_ms);
        cut_ms += draft.time_ms(5, 50);
    }
    end_ms
}

/// Nodes crash again while they repair their files or catch up.
pub(super) fn crash_in_recovery(draft: &mut Draft, at_ms: u64) -> u64 {
    let targets = if draft.rng.chance(25) { ALL_NODES } else { only(draft.node()) };
    let down_ms = draft.time_ms(10, 80);
    let mut end_ms = draft.interrupt(&targets, at_ms, down_ms);
    for _ in 0..draft.rng.between(1, 2) {
        end_ms = crash_again(draft, &targets, end_ms);
    }
    end_ms + draft.time_ms(30, 80)
}

/// A short crash soon after nodes have come back. Returns the time of its end.
pub(super) fn crash_again(draft: &mut Draft, targets: &ExactTargets, back_ms: u64) -> u64 {
    let at_ms = back_ms + draft.delay_ms(draft.failover_ms / 2);
    let down_ms = draft.time_ms(1, 10);
    draft.interrupt(targets, at_ms, down_ms)
}

/// All nodes crash at once, so that none can help another one with its data.
fn total_crash(draft: &mut Draft, at_ms: u64) -> u64 {
    let down_ms = draft.time_ms(5, 30);
    draft.interrupt(&ALL_NODES, at_ms, down_ms) + draft.time_ms(80, 250)
}

/// A short crash of one node of a cluster that works. It gets a [hold](super::holds) to wait for.
pub(super) fn held_crash(draft: &mut Draft, at_ms: u64) -> u64 {
    let Some(crash) = draft.crash else { return at_ms };
    let node = only(draft.node());
    let down_ms = draft.time_ms(0, 4);
    draft.add(crash, &node, at_ms, down_ms)
}

/// The power fails when there is something to tear. With small records, that is only true for one sync in dozens.
pub(super) fn torn_write(draft: &mut Draft, at_ms: u64) -> u64 {
    let node = only(draft.node());
    let down_ms = draft.time_ms(0, 4);
    draft.add_waiting(TEAR, &node, at_ms, down_ms, Some(Event::LargeSync))
}

/// The disk of a node fails. Each place that changes a file has its own code for errors, so the fault waits for a random one.
pub(super) fn disk_error(draft: &mut Draft, at_ms: u64) -> u64 {
    let Some(name) = draft.pick_allowed(&DISK_ERRORS) else { return at_ms };
    let node = draft.node_or_leader();
    let duration_ms = draft.time_ms(10, 60);
    draft.add_at_file_operation(name, &node, at_ms, duration_ms) + draft.time_ms(20, 60)
}
