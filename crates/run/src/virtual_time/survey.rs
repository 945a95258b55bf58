//! Tells a search which sites a run has reached during which activity, and which of them its faults have hit.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_core::{CallFailure, NodeId, Time};
use rashomon_nemesis::{FaultKind, Site};
use rashomon_rules::{Activity, Period, periods};
use rashomon_supervisor::SiteVisit;
use rashomon_system::{FinishedRun, PlayedRound};
use rashomon_verdict::statistics::{FaultInterval, fault_intervals};
use serde::{Deserialize, Serialize};

use super::sites::{Visits, node_of};

/// A fault that waits for a site follows the stop within this time. Some wait for a hold first.
const MAX_HIT_DELAY_NS: u64 = 100_000_000;

/// What a run in virtual time has shown about the work of its servers.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Survey {
    /// One for each activity, and each site that was reached during it.
    pub sightings: Vec<Sighting>,
    /// By time.
    pub hits: Vec<Hit>,
    /// The nodes that have changed any file.
    pub writing_nodes: BTreeSet<NodeId>,
    /// If the run had our disks: the nodes that have not written to theirs.
    pub unused_disks: Option<BTreeSet<NodeId>>,
}

/// A site that was reached during an activity.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Sighting {
    /// What the nodes were doing.
    pub activity: Activity,
    /// What they have reached.
    pub site: Site,
    /// How often the activity took place.
    pub periods: u32,
    /// How many of these periods had the site.
    pub seen: u32,
    /// How many of those had it at the node that the activity is about.
    pub seen_at_own_node: u32,
    /// The visits of the whole run, during any activity.
    pub visits: u32,
    /// The median time from the start of a period to the site.
    pub delay_ms: u32,
    /// The largest number of calls in the first visit of a period.
    pub calls: u32,
}

/// A fault that began while a node was stopped at a site, or that has hit a call.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Hit {
    /// In the time of the history.
    pub at: Time,
    /// Those that were going on.
    pub activities: BTreeSet<Activity>,
    /// Where the node was.
    pub site: Site,
    /// It may have hit another node.
    pub fault: SiteFault,
}

/// The faults that count as different at a site.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(untagged)]
pub enum SiteFault {
    /// It hits a node that is stopped there.
    Kind(FaultKind),
    /// The site is a call, which fails in this way.
    Call(CallFailure),
}

impl SiteFault {
    /// `kill`, `lost-reply`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Kind(kind) => kind.name(),
            Self::Call(failure) => failure.name(),
        }
    }
}

impl Survey {
    pub(super) fn of(run: &FinishedRun, visits: &Visits) -> Self {
        let faults = fault_intervals(&run.history);
        let periods = periods(run, &faults);
        let activities = BTreeSet::from_iter(periods.iter().map(|period| &period.activity));
        let mut survey = Self::default();
        for (site, visits) in &visits.0 {
            if matches!(site, Site::Call(_)) {
                survey.sightings.extend(sightings_of_call(site, visits, &periods, &run.observed.rounds));
                survey.hits.extend(visits.iter().filter_map(|visit| hit_of_call(visit, site, &faults, &periods)));
                continue;
            }
            for activity in &activities {
                survey.sightings.extend(sighting(activity, &periods, site, visits));
            }
            survey.hits.extend(visits.iter().filter_map(|visit| hit(visit, site, &faults, &periods)));
            if matches!(site, Site::File(_)) {
                survey.writing_nodes.extend(visits.iter().map(node_of));
            }
        }
        survey.hits.sort_by_key(|hit| hit.at);
        survey.unused_disks = run.plan.needs_disk().then(|| run.observed.unused_disks.iter().copied().collect());
        survey
    }
}

fn sighting(activity: &Activity, all_periods: &[Period], site: &Site, visits: &[SiteVisit]) -> Option<Sighting> {
    // Writes go on during a failover or a recovery, but further writes would not bring the nodes back to these sites.
    let is_explained = |visit: &SiteVisit| {
        let is_about = |period: &&Period| period.activity == Activity::Failover || period.node == Some(node_of(visit));
        *activity == Activity::Load
            && all_periods.iter().filter(is_about).any(|period| period.includes(node_of(visit), visit.at))
    };
    let periods = all_periods.iter().filter(|period| period.activity == *activity);
    let periods = Vec::from_iter(periods.filter(|period| !returns_during_failover(period, all_periods)));
    let mut delays_ms = Vec::new();
    let mut seen_at_own_node = 0;
    let mut calls = 0;
    for period in &periods {
        let earliest = period.node.map_or(period.times.start, |node| period.start_for(node));
        let start = visits.partition_point(|visit| visit.at < earliest);
        let during = visits[start..].iter().take_while(|visit| visit.at < period.times.end);
        let during = during.filter(|visit| period.includes(node_of(visit), visit.at) && !is_explained(visit));
        let own = during.clone().find(|visit| period.node == Some(node_of(visit)));
        let Some(first) = own.or(during.clone().next()) else { continue };
        delays_ms.push(first.at.max(period.times.start).micros_since(period.times.start) / 1000);
        seen_at_own_node += u32::from(own.is_some());
        calls = calls.max(first.calls);
    }
    delays_ms.sort_unstable();
    Some(Sighting {
        delay_ms: *delays_ms.get(delays_ms.len() / 2)? as u32,
        activity: activity.clone(),
        site: site.clone(),
        periods: periods.len() as u32,
        seen: delays_ms.len() as u32,
        seen_at_own_node,
        visits: visits.len() as u32,
        calls,
    })
}

fn sightings_of_call(site: &Site, visits: &[SiteVisit], periods: &[Period], rounds: &[PlayedRound]) -> Vec<Sighting> {
    let mut by_activity = BTreeMap::<&Activity, Vec<(usize, &SiteVisit)>>::new();
    for visit in visits {
        let (activity, number) = match cause_of_call(visit, periods) {
            Some(index) => (&periods[index].activity, index),
            // A worker may call long after a request, so a whole round is one period of load.
            None => (&Activity::Load, rounds.partition_point(|round| round.started_at <= visit.at).max(1)),
        };
        by_activity.entry(activity).or_default().push((number, visit));
    }
    let sighting = |(activity, during): (&Activity, Vec<(usize, &SiteVisit)>)| {
        let count = match activity {
            Activity::Load => rounds.len().max(1),
            _ => periods.iter().filter(|period| period.activity == *activity).count(),
        };
        let seen = BTreeSet::from_iter(during.iter().map(|(number, _)| number)).len() as u32;
        Sighting {
            activity: activity.clone(),
            site: site.clone(),
            periods: count as u32,
            seen,
            seen_at_own_node: seen,
            visits: visits.len() as u32,
            delay_ms: 0,
            calls: during.iter().map(|(_, visit)| visit.calls).max().unwrap_or(1),
        }
    };
    by_activity.into_iter().map(sighting).collect()
}

/// The index of the caller's latest recovery or command, if that is still going on. All other calls count as load.
fn cause_of_call(visit: &SiteVisit, periods: &[Period]) -> Option<usize> {
    let caller = node_of(visit);
    periods.iter().rposition(|period| {
        let makes_calls = matches!(period.activity, Activity::Recovery | Activity::Command(_));
        makes_calls && period.node == Some(caller) && period.includes(caller, visit.at)
    })
}

fn hit_of_call(visit: &SiteVisit, site: &Site, faults: &[FaultInterval], periods: &[Period]) -> Option<Hit> {
    let hit = hit(visit, site, faults, periods)?;
    let activity = cause_of_call(visit, periods).map_or(Activity::Load, |index| periods[index].activity.clone());
    Some(Hit { activities: [activity].into(), ..hit })
}

/// Most sites of such a period belong to the election, and a wait for them in another repair would be in vain.
fn returns_during_failover(period: &Period, all_periods: &[Period]) -> bool {
    let is_of_other_node = |other: &&Period| other.activity == Activity::Failover && other.node != period.node;
    let overlaps = |other: &Period| other.times.start < period.times.end && period.times.start < other.times.end;
    period.is_return() && all_periods.iter().filter(is_of_other_node).any(overlaps)
}

/// `None` if the node was not stopped, or no fault has followed.
fn hit(visit: &SiteVisit, site: &Site, faults: &[FaultInterval], periods: &[Period]) -> Option<Hit> {
    let at = visit.stopped_at?;
    let next = faults.get(faults.partition_point(|fault| fault.started_at < at));
    let kind = next.filter(|next| next.started_at.0 - at.0 <= MAX_HIT_DELAY_NS).and_then(FaultInterval::known_kind);
    let fault = visit.failure.map(SiteFault::Call).or(kind.map(SiteFault::Kind))?;
    let current = periods.iter().filter(|period| period.includes(node_of(visit), at));
    Some(Hit { at, activities: current.map(|period| period.activity.clone()).collect(), site: site.clone(), fault })
}
