//! Candidates for a hold in the machine code of servers. Each one has a probe in every server process of its host.

use std::collections::BTreeMap;
use std::ops::Range;

use nix::unistd::Pid;
use rashomon_binary::{CodeMap, Site};
use rashomon_core::HoldSites;

use super::{Holds, Search, State};
use crate::engine::Supervisor;
use crate::engine::code::{FileIndex, FileSite};
use crate::{HostId, RunHash};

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
    /// `functions` has the sites of each function with the requested name.
    fn choose_sites(
        &mut self,
        files: &[(FileIndex, &[Site])],
        functions: &[(FileIndex, &[Site])],
    ) -> BTreeMap<FileSite, u8> {
        let chosen = match (self.only_function, self.only_place) {
            (None, None) => return self.random_sites(files),
            (None, Some(offset)) => sites_at(offset, files),
            (Some(_), None) => self.random_sites(functions),
            (Some(_), Some(index)) => sites_with_index(index, functions),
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
    pub(super) fn add_code_candidates(&mut self, host: HostId) {
        let mut servers = self.processes_on(host);
        servers.retain(|id| self.processes[id].is_server);
        let holds = &mut self.hosts[usize::from(host.0)].holds;
        let State::Searching(search) = &mut holds.state else { return };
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
        let mut functions = Vec::new();
        if let Some(hash) = search.only_function {
            for (file, sites) in &files {
                let find = || ranges_of_function(&self.programs.file(*file).map, hash);
                let ranges = holds.function_ranges.entry((*file, hash)).or_insert_with(find);
                functions.extend(ranges.iter().map(|range| (*file, sites_in(sites, range))));
            }
        }
        let added = search.choose_sites(&files, &functions);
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
        let (function, number) = locate(&self.programs.file(site.0).map, sites, site.1);
        self.hold(id, self.programs.describe(site), sites, function, number);
        true
    }
}

/// The hash of the function's name and the index of the site in it. Without a name, only the offset of the site.
fn locate(map: &CodeMap, kind: HoldSites, site: Site) -> (Option<u32>, u32) {
    let started = &map.functions[..map.functions.partition_point(|entry| entry.offset <= site.offset)];
    let Some((name, entry)) = map.function_name(site).zip(started.last()) else { return (None, site.offset as u32) };
    let earlier = sites_in(sites_of(map, kind), &(entry.offset..site.offset));
    (Some(name_hash(name)), earlier.len() as u32)
}

/// Regression tests store it, so it must not change.
fn name_hash(name: &str) -> u32 {
    RunHash(0).with(name.as_bytes()).0 as u32
}

fn ranges_of_function(map: &CodeMap, hash: u32) -> Vec<Range<u64>> {
    map.function_ranges().filter(|(name, _)| name_hash(name) == hash).map(|(_, range)| range).collect()
}

fn sites_in<'a>(sites: &'a [Site], offsets: &Range<u64>) -> &'a [Site] {
    let index = |offset| sites.partition_point(|site| site.offset < offset);
    sites.get(index(offsets.start)..index(offsets.end)).unwrap_or_default()
}

/// If an edit has shortened a function, its last site is the nearest one.
fn sites_with_index(index: u32, functions: &[(FileIndex, &[Site])]) -> BTreeMap<FileSite, u8> {
    let find = |(file, sites): &(FileIndex, &[Site])| {
        let site = sites.get(index as usize).or(sites.last())?;
        Some(((*file, *site), 0))
    };
    functions.iter().filter_map(find).collect()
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
