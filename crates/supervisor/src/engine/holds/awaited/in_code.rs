//! Candidates for the hold in the machine code of servers. Each one has a probe in every server process of its host.

use std::collections::BTreeMap;

use nix::unistd::Pid;
use rashomon_binary::Site;
use rashomon_control::HostId;
use rashomon_core::HoldOptions;

use super::{AwaitedHold, Search, State};
use crate::engine::Supervisor;
use crate::engine::code::{FileIndex, FileSite};
use crate::engine::holds::code_places::{locate, name_hash, sites_at, sites_of};

/// If thousands of candidates are not reached, the server runs little code that we can see.
const MAX_ROUNDS: u32 = 11;
/// A request may reach a site several times, for different callers.
const PASSING_HITS: [u8; 8] = [0, 0, 0, 1, 1, 2, 3, 5];

impl AwaitedHold {
    /// The result is sorted.
    pub(in crate::engine::holds) fn code_candidates(&self) -> Vec<FileSite> {
        self.code_candidates.keys().copied().collect()
    }

    pub(in crate::engine::holds) fn is_candidate(&self, site: FileSite) -> bool {
        self.code_candidates.contains_key(&site)
    }

    pub(super) fn has_failed_in_code(&self) -> bool {
        let State::Searching(search) = &self.state else { return false };
        search.options.place.is_none() && (self.code_candidates.is_empty() || search.rounds > MAX_ROUNDS)
    }
}

impl Search {
    /// `requested` has the sites at [`HoldOptions::only_place`].
    fn choose_sites(
        &mut self,
        files: &[(FileIndex, &[Site])],
        requested: &[(FileIndex, &[Site])],
    ) -> BTreeMap<FileSite, u8> {
        let chosen = if self.options.place.is_some() {
            requested.iter().flat_map(|(file, sites)| sites.iter().map(|site| ((*file, *site), 0))).collect()
        } else {
            self.random_sites(requested)
        };
        // A rebuild may have removed the place, but not the race.
        if chosen.is_empty() && self.rounds <= MAX_ROUNDS { self.random_sites(files) } else { chosen }
    }

    fn random_sites(&mut self, files: &[(FileIndex, &[Site])]) -> BTreeMap<FileSite, u8> {
        let total = files.iter().map(|(_, sites)| sites.len()).sum();
        let mut chosen = BTreeMap::new();
        for _ in 0..usize::min(total, 1 << self.rounds) {
            let mut index = self.rng.below(total);
            for (file, sites) in files {
                if let Some(site) = sites.get(index) {
                    chosen.insert((*file, *site), self.rng.pick(&PASSING_HITS));
                    break;
                }
                index -= sites.len();
            }
        }
        chosen
    }
}

impl Supervisor {
    pub(in crate::engine::holds) fn add_code_candidates(&mut self, host: HostId) {
        let allows_other_places = !self.awaits_function(host);
        let servers = self.servers_on(host);
        let awaited = &mut self.hosts[usize::from(host.0)].holds.awaited;
        let State::Searching(search) = &mut awaited.state else { return };
        let options = search.options;
        if !self.options.holds_in_code || (search.rounds > MAX_ROUNDS && options.place.is_none()) {
            return;
        }
        // In the order of the processes and their addresses, which is the same with and without coverage.
        let mut files = Vec::new();
        for code in servers.iter().flat_map(|id| self.processes[id].code.iter()) {
            let file = self.programs.file(code.file);
            // A thread that is held with the GIL would stop all others.
            if code.allows_holds && !file.is_python && files.iter().all(|(index, _)| *index != code.file) {
                files.push((code.file, sites_of(&file.map, options.sites)));
                let find =
                    || options.only_place().map(|place| sites_at(&file.map, options.sites, &place)).unwrap_or_default();
                awaited.requested_sites.entry(code.file).or_insert_with(find);
            }
        }
        let requested = Vec::from_iter(files.iter().map(|(file, _)| (*file, &awaited.requested_sites[file][..])));
        let added = search.choose_sites(if allows_other_places { &files } else { &[] }, &requested);
        let sites = Vec::from_iter(added.keys().copied());
        awaited.code_candidates.extend(added);
        for id in servers {
            self.set_probes(id, &sites);
        }
    }

    /// Returns whether the thread is held at this site.
    pub(in crate::engine::holds) fn await_in_code(&mut self, id: Pid, site: FileSite) -> bool {
        let awaited = self.awaited_hold(self.threads[&id].host);
        let Some(passing_hits) = awaited.code_candidates.remove(&site) else { return false };
        // Another thread is held. Each further hit would cost two stops, so the candidate is dropped.
        let Some(options) = awaited.search().map(|search| search.options) else { return false };
        if passing_hits > 0 {
            awaited.code_candidates.insert(site, passing_hits - 1);
            return false;
        }
        let located = locate(&self.programs.file(site.0).map, options.sites, site.1);
        let again = match located {
            Some((name, index)) => HoldOptions { function: Some(name_hash(name)), place: Some(index), ..options },
            None => HoldOptions { function: None, place: Some(site.1.offset as u32), ..options },
        };
        let function = located.map(|(name, _)| name.into());
        self.end_search(id, self.programs.describe(site), function, Some(again));
        true
    }
}
