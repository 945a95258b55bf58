//! Functions as sites. A breakpoint in each would cost more than the run, so only two kinds of visits are noted.
//!
//! The probes for coverage show the first call of each function in a search. Those of a rare activity stand out that way.
//! And a thread may be held in a function until a fault hits its host.

use std::time::Duration;

use rashomon_control::HostId;
use rashomon_core::Time;

use crate::engine::Supervisor;
use crate::engine::clock::after;
use crate::{SiteName, SiteVisit, VisitedSite};

/// The first new function within this time stands for those that it calls.
const BURST: Duration = Duration::from_millis(1);
const MAX_FIRST_CALLS: usize = 1_000;

/// They depend on the earlier runs, so they must not displace any other visit.
#[derive(Default)]
pub(super) struct FirstCalls(pub(super) Vec<VisitedSite>);

impl FirstCalls {
    fn add(&mut self, host: HostId, function: String, now: Time) {
        let visits = self.0.iter().flat_map(|site| &site.visits);
        let mut recent = visits.rev().take_while(|visit| now < after(visit.at, BURST));
        if self.0.len() < MAX_FIRST_CALLS && recent.all(|visit| visit.host != host) {
            let visit = SiteVisit { at: now, host, calls: 1, stopped_at: None, failure: None };
            self.0.push(VisitedSite { name: SiteName::Function(function), visits: vec![visit] });
        }
    }
}

impl Supervisor {
    pub(in crate::engine) fn note_first_call(&mut self, host: HostId, function: String) {
        if self.has_sites(host) {
            self.visits.first_calls.add(host, function, self.clock.now());
        }
    }

    /// The hold has lasted its whole time at `until`, so a fault could follow.
    pub(in crate::engine) fn note_hold_in_function(&mut self, host: HostId, function: String, until: Time) {
        if self.has_sites(host) {
            self.visits.add(host, SiteName::Function(function.clone()), until);
            self.visits.add_stop(host, SiteName::Function(function), until);
        }
    }
}
