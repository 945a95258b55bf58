//! Candidates for a hold in the machine code of servers. Each one has a probe in every server process of its host.

use std::collections::BTreeMap;

use nix::unistd::Pid;
use rashomon_binary::{CodeMap, Site};
use rashomon_core::HoldSites;

use super::{Holds, Search, State};
use crate::HostId;
use crate::engine::Supervisor;
use crate::engine::code::{FileIndex, FileSite};

/// If thousands of candidates are not reached, the server runs little code that we can see.
const MAX_ROUNDS: u32 = 11;
/// A request may reach a site several times, for different callers.
const PASSING_HITS: [u8; 8] = [0, 0, 0, 1, 1, 2, 3, 5];

impl Holds {
    pub(super) fn has_failed_in_code(&self) -> bool {
        let State::Searching(search) = &self.state else { return false };
        search.only_place.is_none() && (self.code_candidates.is_empty() || search.rounds > MAX_ROUNDS)
    }
}

impl Search {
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
    pub(super) fn add_code_candidates(&mut self, host: HostId) {
        let mut servers = self.processes_on(host);
        servers.retain(|id| self.processes[id].is_server);
        let Some(search) = self.hosts[usize::from(host.0)].holds.search() else { return };
        if !self.options.holds_in_code || (search.rounds > MAX_ROUNDS && search.only_place.is_none()) {
            return;
        }
        // In the order of the processes and their addresses, which is the same with and without coverage.
        let mut files = Vec::new();
        for code in servers.iter().flat_map(|id| self.processes[id].code.iter()) {
            if code.allows_holds && files.iter().all(|(file, _)| *file != code.file) {
                files.push((code.file, sites_of(&self.programs.file(code.file).map, search.sites)));
            }
        }
        let added = match search.only_place {
            Some(offset) => sites_at(offset, &files),
            None => search.random_sites(&files),
        };
        let sites = Vec::from_iter(added.keys().copied());
        self.host_mut(host).holds.code_candidates.extend(added);
        for id in servers {
            self.set_probes(id, &sites);
        }
    }

    /// The sites at which this thread may be held, now or by the next search.
    pub(in crate::engine) fn code_candidates(&self, id: Pid) -> Option<&BTreeMap<FileSite, u8>> {
        let thread = self.threads.get(&id)?;
        self.processes.get(&thread.process)?.is_server.then_some(&self.host(thread.host).holds.code_candidates)
    }

    pub(in crate::engine) fn is_code_candidate(&self, id: Pid, site: FileSite) -> bool {
        let code = || self.processes[&self.threads[&id].process].code.iter();
        self.code_candidates(id).is_some_and(|sites| sites.contains_key(&site))
            && code().any(|code| code.file == site.0 && code.allows_holds)
    }

    /// The thread has reached a candidate. Returns whether it is held.
    pub(in crate::engine) fn hold_in_code(&mut self, id: Pid, site: FileSite) -> bool {
        let holds = &mut self.host_mut(self.threads[&id].host).holds;
        let Some(passing_hits) = holds.code_candidates.remove(&site) else { return false };
        // Another thread is held. Each further hit would cost two stops, so the candidate is dropped.
        let Some(sites) = holds.search().map(|search| search.sites) else { return false };
        if passing_hits > 0 {
            holds.code_candidates.insert(site, passing_hits - 1);
            return false;
        }
        self.hold(id, self.programs.describe(site), sites, site.1.offset as u32);
        true
    }
}

fn sites_at(offset: u32, files: &[(FileIndex, &[Site])]) -> BTreeMap<FileSite, u8> {
    let find = |(file, sites): &(FileIndex, &[Site])| {
        let index = sites.binary_search_by_key(&offset.into(), |site| site.offset).ok()?;
        Some(((*file, sites[index]), 0))
    };
    files.iter().filter_map(find).collect()
}

fn sites_of(map: &CodeMap, kind: HoldSites) -> &[Site] {
    match kind {
        HoldSites::Function => &map.functions,
        HoldSites::Lock => &map.locks,
        HoldSites::Block => &map.blocks,
        HoldSites::Call | HoldSites::File | HoldSites::Clock => &[],
    }
}
