//! Finds the one place at which a thread must be held.
//!
//! Random holds move with each change of the plan, so most smaller plans would miss the race. Holds at one place don't.

use std::cmp::Reverse;

use rashomon_core::{HoldOptions, NodeId, Time};
use rashomon_nemesis::faults::hold::Hold;
use rashomon_nemesis::{Fault, FaultKind, NodeSelector, ScheduledFault};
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

    let mut places = Vec::new();
    for place in holds.into_iter().filter_map(|hold| hold.host.parse::<NodeId>().ok().zip(hold.again)) {
        if places.len() < MAX_PLACES && !places.contains(&place) {
            places.push(place);
        }
    }
    let smaller = Vec::from_iter(places.into_iter().map(|(node, options)| with_only(plan, node, options)));
    search.replace_by_first(plan, &smaller);
}

fn with_only(plan: &Plan, node: NodeId, options: HoldOptions) -> Plan {
    let mut plan = plan.clone();
    let hold = Fault::Hold(Hold { nodes: NodeSelector::from(node), options });
    plan.schedule.entries.retain(|entry| entry.fault.kind() != FaultKind::Hold);
    plan.schedule.entries.insert(0, ScheduledFault::new(0, plan.time_limit_ms, hold));
    plan
}
