//! Sites are the named points at which a host can be stopped. This notes when hosts reach them, which never changes a run.

mod file_operations;
mod functions;
mod log_lines;
mod remote_calls;

use std::collections::BTreeMap;
use std::time::Duration;

use rashomon_control::HostId;
use rashomon_core::Time;

use super::Supervisor;
use super::clock::after;
use crate::{SiteName, SiteVisit, VisitedSite};
pub(super) use file_operations::{AwaitedOperations, FileOperations};
use functions::FirstCalls;

/// Further sites of each type are not listed. Random names without digits could make them endless.
const MAX_SITES: usize = 300;
const MAX_VISITS: usize = 50_000;
/// Calls that follow within this time, such as the writes of one snapshot, belong to the same visit.
const VISIT_DURATION: Duration = Duration::from_millis(20);

#[derive(Default)]
pub(super) struct Visits {
    files: BTreeMap<String, SiteState>,
    log_lines: BTreeMap<String, SiteState>,
    functions: BTreeMap<String, SiteState>,
    calls: BTreeMap<String, SiteState>,
    count: usize,
    first_calls: FirstCalls,
}

#[derive(Default)]
struct SiteState {
    visits: Vec<SiteVisit>,
    /// By host: the index of its last visit.
    last_visits: BTreeMap<HostId, usize>,
}

impl Visits {
    fn sites_like(&mut self, name: SiteName) -> (&mut BTreeMap<String, SiteState>, String) {
        match name {
            SiteName::File(name) => (&mut self.files, name),
            SiteName::LogLine(text) => (&mut self.log_lines, text),
            SiteName::Function(name) => (&mut self.functions, name),
            SiteName::Call(name) => (&mut self.calls, name),
        }
    }

    fn add(&mut self, host: HostId, name: SiteName, now: Time) {
        let has_room = self.count < MAX_VISITS;
        let (sites, name) = self.sites_like(name);
        if !has_room || (sites.len() == MAX_SITES && !sites.contains_key(&name)) {
            return;
        }
        let site = sites.entry(name).or_default();
        let last = site.last_visits.get(&host).map(|index| &mut site.visits[*index]);
        if let Some(visit) = last.filter(|visit| now < after(visit.at, VISIT_DURATION) && visit.stopped_at.is_none()) {
            visit.calls += 1;
            return;
        }
        site.last_visits.insert(host, site.visits.len());
        site.visits.push(SiteVisit { at: now, host, calls: 1, stopped_at: None, failure: None });
        self.count += 1;
    }

    /// A breakpoint has stopped the host at the site that it has just reached.
    fn add_stop(&mut self, host: HostId, name: SiteName, now: Time) {
        if let Some(visit) = self.last_visit(host, name) {
            visit.stopped_at = Some(now);
        }
    }

    fn last_visit(&mut self, host: HostId, name: SiteName) -> Option<&mut SiteVisit> {
        let (sites, name) = self.sites_like(name);
        let site = sites.get_mut(&name)?;
        site.visits.get_mut(*site.last_visits.get(&host)?)
    }

    /// Converts all times. A function may be listed several times.
    pub(super) fn finish(self, since_origin: impl Fn(Time) -> Time) -> Vec<VisitedSite> {
        let files = self.files.into_iter().map(|(name, site)| (SiteName::File(name), site));
        let log_lines = self.log_lines.into_iter().map(|(text, site)| (SiteName::LogLine(text), site));
        let functions = self.functions.into_iter().map(|(name, site)| (SiteName::Function(name), site));
        let calls = self.calls.into_iter().map(|(name, site)| (SiteName::Call(name), site));
        let all = files.chain(log_lines).chain(functions).chain(calls);
        let mut sites = self.first_calls.0;
        sites.extend(all.map(|(name, site)| VisitedSite { name, visits: site.visits }));
        for visit in sites.iter_mut().flat_map(|site| &mut site.visits) {
            visit.at = since_origin(visit.at);
            visit.stopped_at = visit.stopped_at.map(&since_origin);
        }
        sites
    }
}

impl Supervisor {
    fn has_sites(&self, host: HostId) -> bool {
        self.is_clock_started && self.options.counted_hosts.contains(&host)
    }
}
