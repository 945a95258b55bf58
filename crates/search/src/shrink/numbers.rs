//! Lowers the numbers of a plan by bisection, which needs few runs.

use rashomon_core::NodeId;
use rashomon_system::{Burst, Plan};

use super::method::Method;
use super::search::Search;
use super::smaller_plan::{renumber_paused, until, without_node};

/// The lowest request rate that is tried in real time.
const MIN_RATE: u64 = 50;
/// A number is only replaced by a smaller one if that removes at least a fifth. Runs take seconds.
pub(super) const MIN_GAIN: u64 = 5;
/// The numbers of keys that are tried.
const FEW_KEYS: [u16; 2] = [1, 2];

/// Lowers a number from `now` towards `min`. `with` returns the plan with another value.
fn lower(plan: &mut Plan, search: &mut Search<'_>, mut min: u64, mut now: u64, with: impl Fn(&Plan, u64) -> Plan) {
    while min < now {
        let middle = min.midpoint(now);
        if (now - middle) * MIN_GAIN < now {
            return;
        }
        if search.replace(plan, with(plan, middle)) {
            now = middle;
        } else {
            min = middle + 1;
        }
    }
}

/// Lowers the time limit, in whole seconds.
pub(super) fn seconds(plan: &mut Plan, search: &mut Search<'_>) {
    lower(plan, search, 1, plan.load.time_limit_ms.div_ceil(1000), |plan, seconds| until(plan, seconds * 1000));
}

/// Removes the last nodes, unless they are hosts of the user.
pub(super) fn nodes(plan: &mut Plan, search: &mut Search<'_>) {
    if plan.hosts().is_some() {
        return;
    }
    let for_faults = plan.fault_kinds().into_iter().map(|kind| kind.min_nodes(plan.environment())).max().unwrap_or(1);
    // Any system may lose data that is damaged on a majority.
    let lasting = plan.planned_faults().into_iter().filter(|fault| fault.is_lasting());
    let damaged = lasting.map(|fault| fault.targets(None, plan.nodes).nodes.len() as u16).max().unwrap_or(0);
    // A smaller role may have no majority left.
    if damaged > 0 && !plan.system.abilities().configuration.roles(plan).is_empty() {
        return;
    }
    let min_nodes = for_faults.max(plan.layout().min_nodes).max(2 * damaged + 1);
    lower(plan, search, min_nodes.into(), plan.nodes.into(), |plan, nodes| {
        let mut smaller = plan.clone();
        while u64::from(smaller.nodes) > nodes {
            let layout = smaller.layout();
            let gone = layout.expendable.last().map_or(layout.servers, |node| node.0);
            smaller = without_node(&smaller, NodeId(gone));
        }
        smaller
    });
}

/// Lowers the numbers of clients and keys and the request rate, unless a script has replaced them.
pub(super) fn load(plan: &mut Plan, search: &mut Search<'_>) {
    if plan.load.script.is_none() {
        burst(plan, search);
        clients(plan, search);
        keys(plan, search);
        rate(plan, search);
    }
}

fn burst(plan: &mut Plan, search: &mut Search<'_>) {
    if let Some(burst) = plan.load.burst
        && !search.replace(plan, plan.changed(|plan| plan.load.burst = None))
    {
        lower(plan, search, 1, burst.requests, |plan, requests| {
            plan.changed(|plan| plan.load.burst = Some(Burst { requests, ..burst }))
        });
    }
    if plan.load.lockstep {
        search.replace(plan, plan.changed(|plan| plan.load.lockstep = false));
    }
    if plan.load.read_timeout_ms.is_some() {
        search.replace(plan, plan.changed(|plan| plan.load.read_timeout_ms = None));
    }
    if plan.load.max_calls_per_key.is_some() {
        search.replace(plan, plan.changed(|plan| plan.load.max_calls_per_key = None));
    }
}

fn clients(plan: &mut Plan, search: &mut Search<'_>) {
    lower(plan, search, 1, plan.load.clients.into(), |plan, clients| {
        let mut smaller = plan.changed(|plan| plan.load.clients = clients as u16);
        renumber_paused(&mut smaller, |client| (u64::from(client) < clients).then_some(client));
        smaller
    });
}

fn keys(plan: &mut Plan, search: &mut Search<'_>) {
    let fewer = FEW_KEYS.into_iter().filter(|keys| plan.load.max_keys.is_none_or(|now| *keys < now));
    let smaller = Vec::from_iter(fewer.map(|keys| plan.changed(|plan| plan.load.max_keys = Some(keys))));
    search.replace_by_first(plan, &smaller);
}

fn rate(plan: &mut Plan, search: &mut Search<'_>) {
    let min = if search.method == Method::Statistical { MIN_RATE } else { 1 };
    lower(plan, search, min, plan.load.rate.into(), |plan, rate| plan.changed(|plan| plan.load.rate = rate as u32));
}
