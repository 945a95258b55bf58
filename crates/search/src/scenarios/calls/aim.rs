//! Chooses the call that a round hits, and the work that brings it about.

use std::num::NonZeroU16;

use rashomon_core::{CallRole, NodeId, split_call_site};
use rashomon_rules::Activity;
use rashomon_run::virtual_time::SiteFault;

use crate::map::{CallAim, weighted_choice};
use crate::scenarios::draft::{MaintenanceCommand, is_external};
use crate::scenarios::{Draft, FaultName};

/// Without a map, a fault may skip this many calls to reach the later ones of a request.
const MAX_BLIND_NUMBER: u64 = 4;
/// Somebody else's service has no transaction in common with the application.
const EXTERNAL_WEIGHT: f64 = 5.0;
/// A caller can repeat these without harm.
const READS: [&str; 6] = ["GET", "HEAD", "OPTIONS", "SELECT", "BEGIN", "ROLLBACK"];
const READ_WEIGHT: f64 = 0.25;
/// The share of the rounds that run a maintenance command, if there are any.
const COMMAND_PERCENT: u32 = 35;
/// The share of the others that restart a caller, if it may use an external role.
const RECOVERY_PERCENT: u32 = 15;

/// What makes a node call another role.
pub(super) enum Work {
    /// Requests of clients, and timers.
    Load,
    Command(MaintenanceCommand),
    /// The start after this kill.
    Recovery(FaultName),
}

impl Work {
    pub(super) fn random(draft: &mut Draft, roles: &[CallRole]) -> Self {
        let mut commands = draft.commands();
        if !commands.is_empty() && draft.rng.chance(COMMAND_PERCENT) {
            return Self::Command(commands.swap_remove(draft.rng.below(commands.len())));
        }
        match draft.allowed_fault("kill") {
            Some(kill) if roles.iter().any(is_external) && draft.rng.chance(RECOVERY_PERCENT) => Self::Recovery(kill),
            _ => Self::Load,
        }
    }

    pub(super) fn in_map(&self) -> Activity {
        match self {
            Self::Load => Activity::Load,
            Self::Command(command) => command.activity(),
            Self::Recovery(_) => Activity::Recovery,
        }
    }

    /// One of these faults, and a call of this work that it can hit.
    pub(super) fn aim(&self, draft: &mut Draft, faults: &[SiteFault], roles: &[CallRole]) -> Option<CallAim> {
        let weight = |site: &str, fault: SiteFault| self.pair_weight(site, fault, roles);
        if draft.targets.has_calls(&self.in_map()) {
            return draft.targets.aim_at_call(&self.in_map(), faults, weight, &mut draft.rng);
        }
        let sites = possible_callees(draft).into_iter().map(|role| format!(">{role}"));
        let pairs = sites.flat_map(|site| faults.iter().map(move |fault| (site.clone(), *fault)));
        let pairs = pairs.map(|(site, fault)| ((site.clone(), fault), weight(&site, fault)));
        let (site, fault) = weighted_choice(pairs, &mut draft.rng)?;
        Some(CallAim { site, fault, number: NonZeroU16::new(draft.rng.between(1, MAX_BLIND_NUMBER) as u16)? })
    }

    /// 0 if the fault is impossible at this site.
    fn pair_weight(&self, site: &str, fault: SiteFault, roles: &[CallRole]) -> f64 {
        let (caller, callee, request) = split_call_site(site);
        let role = |name: &str| roles.iter().find(|role| role.name == name);
        let calls_external = role(callee).is_some_and(is_external);
        let is_possible = match fault {
            SiteFault::Kind(_) => !role(caller).is_some_and(is_external),
            SiteFault::Call(failure) => {
                // Without a caller, the site stands for all calls to its role.
                let may_be_http = request.contains('/') || caller.is_empty();
                let allows_faults = [caller, callee].into_iter().filter_map(role).all(|role| role.allows_faults);
                allows_faults && (!failure.is_error_status() || (calls_external && may_be_http))
            }
        };
        let is_recovery = matches!(self, Self::Recovery(_));
        // Many applications exit by design if their database fails during their start.
        if !is_possible || (is_recovery && !calls_external) {
            return 0.0;
        }
        let of_callee = if calls_external { EXTERNAL_WEIGHT } else { 1.0 };
        // A recovery that takes a failed read for missing data loses that data.
        let of_request = if is_read(site) && !is_recovery { READ_WEIGHT } else { 1.0 };
        of_callee * of_request
    }
}

/// Only clients call the nodes in front, unless there are no others.
fn possible_callees(draft: &Draft) -> Vec<String> {
    let plan = &draft.plan;
    let mut callees = plan.roles();
    callees.retain(|_, nodes| nodes.iter().any(|node| plan.system.port(plan, *node) != 0));
    let is_in_front = |nodes: &[_]| nodes.iter().all(|node| plan.layout().client_nodes.contains(node));
    let has_backend = callees.values().any(|nodes| !is_in_front(nodes));
    callees.retain(|_, nodes| !has_backend || !is_in_front(nodes));
    callees.into_keys().collect()
}

/// A node that may make this call. Dependencies mostly get calls, so they only count if the site names them.
pub(super) fn random_caller(draft: &mut Draft, site: &str) -> Option<NodeId> {
    let plan = &draft.plan;
    let (caller, ..) = split_call_site(site);
    let definition = plan.system.abilities().definition;
    let is_dependency = |node: &NodeId| definition.is_some_and(|it| it.is_dependency(plan, *node));
    let own_nodes = || NodeId::all(draft.servers).filter(|node| !is_dependency(node)).collect();
    let nodes: Vec<NodeId> = plan.roles().remove(caller).unwrap_or_else(own_nodes);
    (!nodes.is_empty()).then(|| draft.rng.pick(&nodes))
}

pub(super) fn is_read(site: &str) -> bool {
    let (.., request) = split_call_site(site);
    request.split(' ').next().is_some_and(|verb| READS.contains(&verb))
}
