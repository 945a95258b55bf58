//! Holds in random plans. Without them, no other thread and no crash comes between two steps that have no system call between them.

use rashomon_core::{HoldSites, KernelBehavior, KernelBehaviors, NodeId, Rng};
use rashomon_nemesis::faults::hold::Hold;
use rashomon_nemesis::{Event, Fault, FaultKind, NodeGroup, NodeSelector, ScheduledFault, Trigger};
use rashomon_plan::{ClientSource, Plan};

use crate::scenarios::timing::Timing;

/// The share of the runs with other faults that have holds on all nodes from start to end. One hold rarely hits the place of a race.
const THROUGHOUT_PERCENT: u32 = 20;
/// Such a run has so many periods, each with its own kind of places and its own duration.
const PERIODS: u64 = 4;
/// A race needs only a few other requests, and short holds try more places.
const REQUESTS_PER_SHORT_HOLD: [u32; 4] = [2, 3, 6, 12];
/// Shorter than most holds, so that a client gives up while the server is in the middle of its request.
const READ_TIMEOUTS_MS: [Option<u64>; 3] = [None, Some(2), Some(5)];
/// A node may be idle or down, and a crash must still happen.
const MAX_WAIT_MS: u64 = 1500;

/// Locks are few, and they are where threads meet.
const SITES_AT_CRASHES_IN_CLUSTERS: &[HoldSites] = {
    use HoldSites::{Block, File, Lock};
    &[File, Lock, Lock, Lock, Lock, Block]
};
/// No other node can replace what the files have lost.
const SITES_AT_CRASHES_OF_ONE_NODE: &[HoldSites] = {
    use HoldSites::{Block, File, Lock};
    &[File, File, File, Lock, Block]
};
const SITES_THROUGHOUT: &[HoldSites] = {
    use HoldSites::{Block, Call, Clock, Function, Lock};
    &[Lock, Lock, Lock, Block, Block, Call, Call, Function, Clock]
};

/// May let the kills and power losses wait for a hold.
pub(super) fn add_holds_at_crashes(plan: &mut Plan, timing: Timing, rng: &mut Rng) {
    if !rng.chance(timing.held_crash_percent) {
        return;
    }
    let sites = if plan.layout().servers == 1 { SITES_AT_CRASHES_OF_ONE_NODE } else { SITES_AT_CRASHES_IN_CLUSTERS };
    for entry in &mut plan.schedule.entries {
        let has_event = entry.when.clone().and_then(Trigger::without_pacing).is_some();
        if matches!(entry.fault.kind(), FaultKind::Kill | FaultKind::Power) && !has_event {
            let event = Event::any_hold(rng.pick(sites)).with_choices(rng);
            let pacing_ms = entry.when.as_ref().and_then(|when| when.pacing_ms);
            entry.when = Some(Trigger { timeout_ms: Some(MAX_WAIT_MS), pacing_ms, ..Trigger::new(event) });
        }
    }
}

/// May hold one thread after the other, from the start to the end.
pub(super) fn add_holds_throughout(plan: &mut Plan, timing: Timing, rng: &mut Rng) {
    if timing.is_about_races || rng.chance(THROUGHOUT_PERCENT) {
        hold_throughout(plan, timing.is_about_races && plan.rate > 0, rng);
        // A client of locks would lose its session, and a client program has one timeout for all calls.
        let has_programs = matches!(plan.system.info().client_source, ClientSource::Namespace);
        plan.read_timeout_ms = rng.pick(&READ_TIMEOUTS_MS).filter(|_| !plan.workload.has_leases() && !has_programs);
    }
}

fn hold_throughout(plan: &mut Plan, is_short: bool, rng: &mut Rng) {
    let nodes = NodeSelector { group: NodeGroup::All, nodes: NodeId::all(plan.layout().servers).collect() };
    let period_ms = plan.time_limit_ms / PERIODS;
    plan.schedule.entries.retain(|entry| entry.fault.kind() != FaultKind::Hold);
    for period in 0..PERIODS {
        let mut hold = Hold::random(nodes.clone(), rng.pick(SITES_THROUGHOUT), rng);
        if is_short {
            let requests = rng.pick(&REQUESTS_PER_SHORT_HOLD);
            hold.options.max_us = hold.options.max_us.min(requests * 1_000_000 / plan.rate);
        }
        plan.schedule.entries.push(ScheduledFault::new(period * period_ms, period_ms, Fault::Hold(hold)));
    }
    plan.schedule.entries.sort_by_key(|entry| entry.at_ms);
    plan.nemesis = FaultKind::ALL.into_iter().filter(|kind| plan.fault_kinds().contains(kind)).collect();
}

/// On one core, runtimes such as Go and tokio run all tasks in one thread, and a hold would stop all of them.
pub(super) fn with_cores(mut kernel: KernelBehaviors, plan: &Plan) -> KernelBehaviors {
    if plan.hold_sites().any(|sites| sites != HoldSites::File) {
        kernel.0.insert(KernelBehavior::ManyCores);
    }
    kernel
}
