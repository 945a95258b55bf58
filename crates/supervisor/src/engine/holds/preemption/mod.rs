//! Holds many threads of a host at once, often and briefly.
//!
//! The [`pace`] decides how many holds are due, and the [`sampler`] gives each one a place: a system call, or one of the [`probes`].
//! Like rr's chaos mode, this starves threads for some time. A mere switch would rarely let a whole request overtake another one.

mod pace;
mod probes;
mod python_locks;
mod sampler;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use nix::unistd::Pid;
use rashomon_binary::{LockSide, Site};
use rashomon_control::HostId;
use rashomon_core::{HoldPlace, HoldSites, Preemption, Rng, ThreadClass};

use super::call_places::{CallPlace, MAX_CLOCK_READS};
use super::code_places::locate;
use crate::HoldCause;
use crate::engine::Supervisor;
use crate::engine::calls::Call;
use crate::engine::code::{FileIndex, FileSite};
use pace::{Obstruction, Pace};
use sampler::{Sampler, Visit};

/// If no thread was held during this many responses, the server lacks the chosen class of threads, or runs no code with probes.
const RESPONSES_BEFORE_FALLBACK: u64 = 20;
/// The share of the [missed](Visit::Miss) holds that get another place. With all of them, the cost would have no limit.
const RETRY_PERCENT: u32 = 50;
/// Once shrinking has left this many places, holds get longer, and their stacks are worth reading.
const FEW_PLACES: RangeInclusive<usize> = 1..=8;

/// The preemption of one host, during one fault.
pub(super) struct Preempter {
    options: Preemption,
    rng: Rng,
    pace: Pace,
    sampler: Sampler<Place>,
    /// Each list is sorted.
    sites_by_file: BTreeMap<FileIndex, Vec<Site>>,
    held: BTreeSet<Pid>,
    responses: u64,
    has_held: bool,
    /// Whether all threads are held, whatever the options say.
    ignores_class: bool,
    has_hit_probe: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Place {
    Code(FileSite),
    Call(u32),
    /// A method of a lock, and a hash of the Python functions that call it.
    PythonLock(FileSite, u32),
}

/// A hold inside a critical section mostly makes other threads queue up, so that no request overtakes another one.
/// Code that reads without the lock needs such holds, though. So the seed leaves them out of half of the dense faults.
fn avoids_critical_sections(options: &Preemption) -> bool {
    let is_dense = options.per_response > 0 && options.places.is_empty();
    is_dense && options.sites == HoldSites::Lock && options.seed.is_multiple_of(2)
}

impl Preempter {
    pub(super) fn sites(&self) -> HoldSites {
        self.options.sites
    }

    pub(super) fn is_holding(&self) -> bool {
        !self.held.is_empty()
    }

    pub(super) fn note_response(&mut self) {
        self.pace.note_response();
        self.responses += 1;
        self.ignores_class |= !self.has_held && self.responses >= RESPONSES_BEFORE_FALLBACK;
        // Background work gets few holds, but requests need many.
        if self.ignores_class && self.options.threads == ThreadClass::Background {
            self.pace.add(1);
        }
    }

    fn includes_thread(&self, has_read_socket: bool) -> bool {
        match self.options.threads {
            _ if self.ignores_class => true,
            ThreadClass::All => true,
            ThreadClass::Request => has_read_socket,
            ThreadClass::Background => !has_read_socket,
        }
    }

    /// The hash of the place, if threads may be held there. A saved place keeps its hash on each processor.
    fn included_call(&self, call: &CallPlace) -> Option<u32> {
        if !self.options.places.is_empty() {
            return self.options.places.iter().find_map(|place| match place {
                HoldPlace::Call(saved) if call.is_saved_as(*saved) => Some(*saved),
                _ => None,
            });
        }
        let is_included = match self.options.sites {
            HoldSites::Call | HoldSites::Clock => true,
            HoldSites::File => call.file.is_some(),
            // Processes have no common locks, and a JVM has no code with probes.
            HoldSites::Lock => call.file.is_some() || !self.has_hit_probe,
            HoldSites::Function | HoldSites::Block => !self.has_hit_probe,
        };
        is_included.then(|| call.hash().0 as u32)
    }

    /// Returns whether the thread should be held.
    fn visit(&mut self, place: Place, can_hold: bool) -> bool {
        let visit = self.sampler.visit(place, can_hold, &mut self.rng);
        if visit == Visit::Miss && self.rng.chance(RETRY_PERCENT) {
            self.pace.add(1);
        }
        visit == Visit::Hold
    }
}

impl Supervisor {
    pub(in crate::engine) fn set_preemption(&mut self, host: HostId, options: Option<Preemption>) {
        if self.preempter(host).map(|preempter| &preempter.options) == options.as_ref() {
            return;
        }
        self.release_preempted(host);
        self.host_mut(host).holds.preempter = None;
        let Some(options) = options else { return };
        let pace = Pace::new(&options, self.clock.now());
        self.host_mut(host).holds.preempter = Some(Preempter {
            rng: Rng::stream(self.options.seed, &format!("preemption {} {}", host.0, options.seed)),
            options,
            sampler: Sampler::new(pace.capacity),
            pace,
            sites_by_file: BTreeMap::new(),
            held: BTreeSet::new(),
            responses: 0,
            has_held: false,
            ignores_class: false,
            has_hit_probe: false,
        });
        for server in self.servers_on(host) {
            self.set_preemption_probes(host, server);
        }
    }

    /// Lets all preempted threads of the host go on. A thread that spins probably waits for one of them.
    pub(in crate::engine) fn release_preempted(&mut self, host: HostId) {
        let Some(preempter) = self.preempter(host) else { return };
        for id in std::mem::take(&mut preempter.held) {
            self.release(id);
        }
    }

    /// Arms a place for each hold that is due.
    pub(super) fn advance_preemption(&mut self, host: HostId, next: Pid) {
        let Some(preempter) = &mut self.hosts[usize::from(host.0)].holds.preempter else { return };
        preempter.held.retain(|id| *id != next && self.threads.contains_key(id));
        let mut due = preempter.pace.take(self.clock.now());
        let mut probes = Vec::new();
        while due > 0
            && let Some(place) = preempter.sampler.arm(&mut preempter.rng)
        {
            due -= 1;
            if let Place::Code(site) = place {
                probes.push(site);
            }
        }
        preempter.pace.add(due);
        if probes.is_empty() {
            return;
        }
        probes.sort_unstable();
        for server in self.servers_on(host) {
            self.set_probes(server, &probes);
        }
    }

    pub(super) fn preempt_in_code(&mut self, id: Pid, site: FileSite) -> bool {
        let can_hold = self.can_preempt(id);
        let host = self.threads[&id].host;
        let is_python = self.programs.file(site.0).is_python;
        let Some(preempter) = self.preempter(host).filter(|preempter| preempter.watches(site)) else { return false };
        if is_python && preempter.sites() == HoldSites::Lock {
            return self.preempt_at_python_lock(id, site);
        }
        preempter.has_hit_probe = true;
        if !preempter.visit(Place::Code(site), can_hold) {
            return false;
        }
        let kind = preempter.sites();
        let avoids_sections = avoids_critical_sections(&preempter.options);
        let file = self.programs.file(site.0);
        let place = match locate(&file.map, kind, site.1) {
            Some((name, index)) => HoldPlace::Function { name: name.into(), index: Some(index) },
            None => HoldPlace::Offset(site.1.offset as u32),
        };
        let obstruction = match file.map.side_of(site.1) {
            _ if is_python => Obstruction::Process,
            LockSide::Outside if avoids_sections => Obstruction::Nobody,
            _ => Obstruction::Unknown,
        };
        self.preempt(id, self.programs.describe(site), Some(place), obstruction);
        true
    }

    pub(super) fn preempt_at_call(&mut self, call: &Call, place: &CallPlace) -> bool {
        // Calls need no breakpoint, so those of other threads need not count as visits.
        if !self.can_preempt(call.thread) {
            return false;
        }
        let Some(preempter) = self.preempter(call.host) else { return false };
        let aims_at_clock = preempter.sites() == HoldSites::Clock;
        if aims_at_clock && place.is_at_clock {
            self.preempt(call.thread, place.describe(), None, Obstruction::Unknown);
            return true;
        }
        let Some(hash) = preempter.included_call(place) else { return false };
        if !preempter.visit(Place::Call(hash), true) {
            return false;
        }
        if aims_at_clock {
            let reads = preempter.rng.between(0, MAX_CLOCK_READS);
            if let Some(thread) = self.threads.get_mut(&call.thread) {
                thread.reads_left.get_or_insert(reads);
            }
            return false;
        }
        self.preempt(call.thread, place.describe(), Some(HoldPlace::Call(hash)), Obstruction::Unknown);
        true
    }

    fn can_preempt(&self, id: Pid) -> bool {
        let thread = &self.threads[&id];
        let holds = &self.host(thread.host).holds;
        let is_included = holds.preempter.as_ref().is_some_and(|it| it.includes_thread(thread.has_read_socket));
        is_included && holds.awaited.sites().is_none()
    }

    fn preempt(&mut self, id: Pid, description: String, place: Option<HoldPlace>, obstruction: Obstruction) {
        let host = self.threads[&id].host;
        let Some(preempter) = self.preempter(host) else { return };
        preempter.held.insert(id);
        preempter.has_held = true;
        let duration_us = preempter.pace.random_duration_us(obstruction, &mut preempter.rng);
        let cause = HoldCause::Preemption { seed: preempter.options.seed, place };
        let needs_stack = FEW_PLACES.contains(&preempter.options.places.len());
        self.host_mut(host).holds.count += 1;
        let index = self.hold_until(id, self.clock.now().plus_micros(duration_us), description, cause);
        if let Some(index) = index.filter(|_| needs_stack) {
            self.record_stack_of_hold(id, index);
        }
    }

    fn preempter(&mut self, host: HostId) -> Option<&mut Preempter> {
        self.host_mut(host).holds.preempter.as_mut()
    }
}
