//! The visits of sites that the supervisor has noted, in the terms of a run.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_command::masked;
use rashomon_core::{NodeId, Time};
use rashomon_nemesis::{Exclusions, FaultKind, Site};
use rashomon_supervisor::{SiteName, SiteVisit, VisitedSite};
use rashomon_verdict::{Goal, GoalId, Required};

/// The lines that a node logs within this time are about the same point of its work.
const BURST_NS: u64 = 1_000_000;

/// By site, in the order of time.
pub(super) struct Visits(pub(super) BTreeMap<Site, Vec<SiteVisit>>);

pub(super) fn node_of(visit: &SiteVisit) -> NodeId {
    NodeId(visit.host.0)
}

impl Visits {
    /// Leaves out what no fault can hit: the setup before `start`, and all sites of an external role except its calls.
    pub(super) fn since(start: Time, sites: Vec<VisitedSite>, exclusions: &Exclusions) -> Self {
        let faults_of_nodes = || FaultKind::ALL.into_iter().filter(|kind| !kind.fails_calls());
        let mut all = BTreeMap::<Site, Vec<SiteVisit>>::new();
        for VisitedSite { name, mut visits } in sites {
            let site = match name {
                SiteName::File(name) => Site::File(name),
                SiteName::LogLine(text) => Site::Log(text),
                SiteName::Function(name) => Site::Code(name),
                SiteName::Call(name) => Site::Call(name),
            };
            visits.retain(|visit| visit.at >= start || visit.stopped_at.is_some());
            if !matches!(site, Site::Call(_)) {
                visits.retain(|visit| faults_of_nodes().any(|kind| exclusions.allows(kind, node_of(visit))));
            }
            // Plans and summaries name sites.
            let name = site.to_string();
            if *masked(&name) == *name {
                all.entry(site).or_default().append(&mut visits);
            }
        }
        all.values_mut().for_each(|visits| visits.sort_by_key(|visit| visit.at));
        let mut visits = Self(all);
        visits.thin_out_bursts();
        visits.0.retain(|_, visits| !visits.is_empty());
        visits
    }

    /// A server may log a hundred lines at its start. The rarest line of a burst stands for all of them.
    fn thin_out_bursts(&mut self) {
        let burst = |visit: &SiteVisit| (visit.host, visit.at.0 / BURST_NS);
        let mut lines = Vec::from_iter(self.0.iter_mut().filter(|(site, _)| matches!(site, Site::Log(_))));
        lines.sort_by_key(|(_, visits)| visits.len());
        let mut covered = BTreeSet::new();
        for (_, visits) in lines {
            let new_bursts = visits.iter().filter(|visit| covered.insert(burst(visit))).count();
            if new_bursts == 0 && visits.iter().all(|visit| visit.stopped_at.is_none()) {
                visits.clear();
            }
        }
    }

    /// When nodes were stopped, in order.
    pub(super) fn stops(&self) -> Vec<Time> {
        let visits = self.0.values().flatten().filter(|visit| visit.failure.is_none());
        let mut stops = Vec::from_iter(visits.filter_map(|visit| visit.stopped_at));
        stops.sort_unstable();
        stops
    }

    /// For each site: how often a node was stopped there or its call failed, of its visits.
    pub(super) fn goals(&self) -> Vec<Goal> {
        let goal = |(site, visits): (&Site, &Vec<SiteVisit>)| {
            let stops = visits.iter().filter(|visit| visit.stopped_at.is_some()).count();
            // The other visits of a function depend on the earlier runs, and a verdict must not.
            let attempts = if matches!(site, Site::Code(_)) { stops } else { visits.len() };
            Goal::new(GoalId::Site(site.clone()), Required::Never, stops, attempts)
        };
        self.0.iter().map(goal).filter(|goal| goal.attempts > 0).collect()
    }
}
