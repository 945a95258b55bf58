//! The sites in machine code that take part in preemption.

use nix::unistd::Pid;
use rashomon_binary::{LockSide, Site};
use rashomon_control::{HostId, RunHash};
use rashomon_core::{HoldSites, Preemption};

use super::python_locks::possible_lock_methods;
use super::{Place, Preempter, avoids_critical_sections};
use crate::engine::Supervisor;
use crate::engine::code::{FileSite, ProgramFile};
use crate::engine::holds::code_places::{sites_at, sites_of};

/// Each site that runs costs a stop, and each page with a site must be copied. So a larger file gets a random sample.
const MAX_SITES_PER_FILE: usize = 40_000;
/// The same without holds per response.
const MAX_SITES_FOR_SPARSE_HOLDS: usize = 4_000;

impl Preempter {
    pub(in crate::engine::holds) fn watches(&self, (file, site): FileSite) -> bool {
        let is_chosen = self.sites_by_file.get(&file).is_some_and(|sites| sites.binary_search(&site).is_ok());
        is_chosen && self.sampler.watches(Place::Code((file, site)))
    }
}

impl Supervisor {
    pub(in crate::engine::holds) fn set_preemption_probes(&mut self, host: HostId, process: Pid) {
        let Some(preempter) = &mut self.hosts[usize::from(host.0)].holds.preempter else { return };
        let mut probes = Vec::new();
        for code in self.processes[&process].code.iter().filter(|code| code.allows_holds) {
            let choose = || choose_sites(self.programs.file(code.file), &preempter.options);
            let sites = preempter.sites_by_file.entry(code.file).or_insert_with(choose);
            probes.extend(sites.iter().map(|site| (code.file, *site)));
        }
        probes.retain(|site| preempter.sampler.watches(Place::Code(*site)));
        self.set_probes(process, &probes);
    }
}

/// The result is sorted.
fn choose_sites(file: &ProgramFile, options: &Preemption) -> Vec<Site> {
    if file.is_python && options.sites == HoldSites::Lock {
        return possible_lock_methods(&file.map, options);
    }
    if !options.places.is_empty() {
        let mut sites =
            Vec::from_iter(options.places.iter().flat_map(|place| sites_at(&file.map, options.sites, place)));
        sites.sort_unstable();
        sites.dedup();
        return sites;
    }
    // Python only switches threads between bytecodes, so its blocks add nothing to its functions.
    if file.is_python && options.sites == HoldSites::Block {
        return Vec::new();
    }
    let all = sites_of(&file.map, options.sites);
    let max_sites = if options.per_response == 0 { MAX_SITES_FOR_SPARSE_HOLDS } else { MAX_SITES_PER_FILE };
    let rank = |site: &Site| RunHash(options.seed.into()).with(&site.offset.to_le_bytes()).0 as usize % all.len();
    let mut sites = Vec::from_iter(all.iter().copied().filter(|site| rank(site) < max_sites));
    if avoids_critical_sections(options) {
        sites.retain(|site| file.map.side_of(*site) != LockSide::Inside);
    }
    sites
}
