//! Finds the one place at which a thread must be held.
//!
//! Random holds move with each change of the plan, so most smaller plans would miss the race. Holds at one place don't.

use std::cmp::Reverse;

use rashomon_core::{HoldOptions, NodeId, Time};
use rashomon_nemesis::faults::hold::Hold;
use rashomon_nemesis::{Event, Fault, FaultKind, NodeSelector, ScheduledFault};
use rashomon_plan::Plan;
use rashomon_run::HeldThread;

use super::search::Search;
use crate::variation::witness_times;

const MAX_PLACES: usize = 8;

/// Replaces all faults `hold` by one that always holds at the same place. The holds nearest to the witness are tried first.
pub(super) fn one_place(plan: &mut Plan, search: &mut Search<'_>) {
    let is_random = |entry: &ScheduledFault| matches!(&entry.fault, Fault::Hold(hold) if hold.options.place.is_none());
    let Some(run) = search.checked_run().filter(|_| plan.schedule.entries.iter().any(is_random)) else { return };
    let times = witness_times(&run.verdict, &search.signature);
    let distance = |hold: &HeldThread| {
        let later = times.iter().filter(|time| **time >= hold.from);
        later.map(|time| time.0.saturating_sub(hold.to.0)).min().unwrap_or(Time::MAX.0)
    };
    let mut holds = Vec::from_iter(&run.holds);
    holds.sort_by_key(|hold| (distance(hold), Reverse(hold.from)));

    let awaited = Vec::from_iter(plan.schedule.entries.iter().filter_map(awaited_hold));
    holds.retain(|hold| !awaited.iter().any(|options| is_caused_by(hold, options)));
    let mut places = Vec::new();
    for place in holds.into_iter().filter_map(|hold| hold.host.parse::<NodeId>().ok().zip(hold.again)) {
        if places.len() < MAX_PLACES && !places.contains(&place) {
            places.push(place);
        }
    }
    let smaller = Vec::from_iter(places.into_iter().map(|(node, options)| with_only(plan, node, options)));
    search.replace_by_first(plan, &smaller);
}

/// Lets each fault that waits for a random hold wait for the place that it has hit in the latest run.
pub(super) fn awaited_places(plan: &mut Plan, search: &mut Search<'_>) {
    let Some(run) = search.checked_run() else { return };
    let mut pinned = plan.clone();
    for trigger in pinned.schedule.entries.iter_mut().filter_map(|entry| entry.when.as_mut()) {
        let Some(options) = trigger.event.hold_options().filter(|options| options.place.is_none()) else { continue };
        if let Some(again) = run.holds.iter().find(|hold| is_caused_by(hold, &options)).and_then(|hold| hold.again) {
            trigger.event = Event::of_hold(again);
        }
    }
    if pinned != *plan {
        search.replace(plan, pinned);
    }
}

fn awaited_hold(entry: &ScheduledFault) -> Option<HoldOptions> {
    entry.when.as_ref()?.event.hold_options()
}

fn is_caused_by(hold: &HeldThread, options: &HoldOptions) -> bool {
    hold.again.is_some_and(|again| again.seed == options.seed)
}

fn with_only(plan: &Plan, node: NodeId, options: HoldOptions) -> Plan {
    let mut plan = plan.clone();
    let hold = Fault::Hold(Hold { nodes: NodeSelector::from(node), options });
    plan.schedule.entries.retain(|entry| entry.fault.kind() != FaultKind::Hold);
    plan.schedule.entries.insert(0, ScheduledFault::new(0, plan.time_limit_ms, hold));
    plan
}
