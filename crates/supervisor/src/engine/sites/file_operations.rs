//! Counts the calls that change or sync files, and stops a host before the one that a fault waits for.
//!
//! The stack of an interpreter does not show which code makes a call, and Go moves its code between threads. So a *site* is a call on
//! a kind of file, together with the previous call on that kind of file.

use std::collections::{BTreeMap, BTreeSet};

use nix::unistd::Pid;
use rashomon_control::{Breakpoint, HostId, OperationFilter, ReachedOperation};
use rashomon_core::Time;
use rashomon_events::file_pattern;

use crate::SiteName;
use crate::engine::calls::{Call, nr};
use crate::engine::{Supervisor, call_name};

const OPENS: [u64; 3] = [nr::creat, nr::open, nr::openat];
const REMOVALS: [u64; 2] = [nr::unlink, nr::unlinkat];

#[derive(Default)]
pub(in crate::engine) struct FileOperations {
    /// By host and pattern: the number of the last system call.
    previous_calls: BTreeMap<(HostId, String), u64>,
    /// By host: the site of its last file operation, with the thread and the number of that call.
    last_sites: BTreeMap<HostId, (Pid, u64, String)>,
}

/// The operations of one host since its breakpoint was set.
#[derive(Default)]
pub(in crate::engine) struct AwaitedOperations {
    /// The number of calls of each kind.
    counts: BTreeMap<String, u64>,
    sites: BTreeSet<String>,
    /// The kind of the call at which the host has stopped.
    reached_kind: Option<String>,
}

impl AwaitedOperations {
    pub(in crate::engine) fn reached(&self) -> Option<ReachedOperation> {
        let kind = self.reached_kind.clone()?;
        let number = self.counts[&kind].try_into().ok()?;
        Some(ReachedOperation { kind, number })
    }

    /// Returns whether the call counts for the breakpoint.
    fn add(&mut self, kind: &str, site: String, filter: OperationFilter) -> bool {
        *self.counts.entry(kind.into()).or_default() += 1;
        match filter {
            OperationFilter::All => true,
            OperationFilter::NewSites => self.sites.insert(site),
            OperationFilter::Kind(hash) => [kind, &site].map(ReachedOperation::hash_of_kind).contains(&hash),
        }
    }
}

impl Supervisor {
    /// Until when the thread must wait before this call; `None` if it continues.
    pub(in crate::engine) fn stop_at_file_operation(&mut self, call: &Call) -> Option<Time> {
        if !self.has_sites(call.host) {
            return None;
        }
        let file = self.changed_file(call)?;
        let (kind, site) = self.file_operations.count(call, &file);
        let now = self.clock.now();
        self.visits.add(call.host, SiteName::File(site.clone()), now);
        let host = self.host_mut(call.host);
        let Some(Breakpoint::FileOperation { skipped, filter, hold }) = &mut host.breakpoint else { return None };
        if !host.awaited_operations.add(&kind, site, *filter) {
            return None;
        }
        if *skipped > 0 {
            *skipped -= 1;
            return None;
        }
        let hold = *hold;
        host.breakpoint = None;
        host.awaited_operations.reached_kind = Some(kind);
        self.count_stop(call);

        let place = format!("before {} of {file}", call_name(call.number));
        match hold {
            Some(options) => {
                self.begin_awaited_hold(call.thread, place, options);
                Some(self.threads[&call.thread].runs_at)
            }
            None => {
                self.host_mut(call.host).pause(Some(place), now);
                Some(now)
            }
        }
    }

    /// A breakpoint has stopped the host before this call.
    pub(in crate::engine) fn count_stop(&mut self, call: &Call) {
        if let Some((thread, number, site)) = self.file_operations.last_sites.get(&call.host)
            && (*thread, *number) == (call.thread, call.number)
        {
            self.visits.add_stop(call.host, SiteName::File(site.clone()), self.clock.now());
        }
    }
}

impl FileOperations {
    /// Returns the [kind](ReachedOperation::kind) and the site of the call.
    fn count(&mut self, call: &Call, file: &str) -> (String, String) {
        let pattern = file_pattern(file);
        let kind = format!("{} of {pattern}", call_name(call.number));
        let mut site = kind.clone();
        // An old segment is removed while a newer one with the same pattern is in use.
        let is_removal = REMOVALS.contains(&call.number);
        let previous = if is_removal { None } else { self.previous_calls.insert((call.host, pattern), call.number) };
        // What precedes an open belongs to another use of the file.
        if let Some(previous) = previous.filter(|previous| *previous != call.number && !OPENS.contains(&call.number)) {
            site += &format!(" after {}", call_name(previous));
        }
        self.last_sites.insert(call.host, (call.thread, call.number, site.clone()));
        (kind, site)
    }
}
