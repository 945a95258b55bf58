//! Holds one thread of a host, as Linux may do at any instruction, while the others go on.
//!
//! The place should be chosen evenly among those that run: a race is as likely in code that runs once per request as in an inner
//! loop. But which places run is not known. So a [`Search`] begins with a few random candidates, and doubles them until a thread
//! reaches one. The next search begins with almost that many. [`in_code`] and [`at_calls`] have the two kinds of candidates.

mod at_calls;
mod in_code;

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use nix::unistd::Pid;
use rashomon_core::{HoldOptions, HoldSites, Rng, Time};

use super::Supervisor;
use super::clock::after;
use super::code::{FileIndex, FileSite};
use super::host::BREAKPOINT_PAUSE;
use crate::{HeldThread, HostId};
pub(super) use at_calls::CallKind;

/// The candidates double after this time, in which a few requests arrive.
const ROUND: Duration = Duration::from_millis(25);
/// Shorter holds only make sense with more requests, so their rounds are shorter, too.
const MIN_ROUND: Duration = Duration::from_millis(4);
/// The interesting file operations are rare, so they are worth a longer wait.
const FILE_ROUND: Duration = Duration::from_millis(200);
/// A search skips the rounds of the one before it, except for this many. The early ones have too few candidates to be worth their time.
const REPEATED_ROUNDS: u32 = 2;
/// A longer search only shows that the server was idle.
const MAX_SKIPPED_ROUNDS: u32 = 5;
/// Later holds are counted, but not listed.
const MAX_LISTED_HOLDS: usize = 100_000;

/// The holds of one host.
#[derive(Default)]
pub(super) struct Holds {
    /// Those of a fault, one after the other.
    repeated: Option<Source>,
    /// The one that another fault waits for. The repeated ones pause meanwhile.
    awaited: Option<Source>,
    state: State,
    /// Each with the number of hits that still pass. Those that no thread has reached stay for the next search. Otherwise code that
    /// runs rarely, such as an election, would hardly ever have one.
    code_candidates: BTreeMap<FileSite, u8>,
    /// By file and [name hash](HoldOptions::function). Looking through all names in each round would be slow.
    function_ranges: BTreeMap<(FileIndex, u32), Vec<Range<u64>>>,
    skipped_rounds: u32,
    /// Of the repeated ones, since the start of the run.
    pub(super) count: u64,
    /// When each kind of system call was last made.
    reached_at: BTreeMap<u64, Time>,
    /// Whether a file has got another name or size since the last sync, other than by a write.
    has_new_layout: bool,
}

struct Source {
    options: HoldOptions,
    /// Each search gets its seed from here, so that its choices don't depend on how long the earlier ones took.
    seeds: Rng,
}

#[derive(Default)]
enum State {
    #[default]
    Idle,
    Searching(Box<Search>),
    Holding {
        thread: Pid,
        until: Time,
        /// `for 20 ms in wal.Save (etcd+0x5f1c20)`.
        description: String,
    },
}

struct Search {
    sites: HoldSites,
    /// See [`HoldOptions::place`].
    only_place: Option<u32>,
    /// See [`HoldOptions::function`].
    only_function: Option<u32>,
    duration: Duration,
    seed: u64,
    rng: Rng,
    rounds: u32,
    round: Duration,
    next_round_at: Time,
}

impl Source {
    fn new(options: HoldOptions, host: HostId) -> Self {
        Self { options, seeds: Rng::stream(options.seed.into(), &format!("holds {}", host.0)) }
    }

    fn next_search(&mut self, skipped_rounds: u32) -> Search {
        let seed = self.seeds.next_u64();
        let max_us = u64::from(self.options.max_us);
        let round = match self.options.sites {
            HoldSites::File => FILE_ROUND,
            _ => Duration::from_micros(max_us).clamp(MIN_ROUND, ROUND),
        };
        Search {
            sites: self.options.sites,
            only_place: self.options.place,
            only_function: self.options.function,
            duration: Duration::from_micros(self.seeds.between(max_us / 2, max_us)),
            seed,
            rng: Rng::from_seed(seed),
            rounds: skipped_rounds,
            round,
            next_round_at: Time::ZERO,
        }
    }
}

impl Holds {
    pub(super) fn is_holding(&self) -> bool {
        matches!(self.state, State::Holding { .. })
    }

    fn search(&mut self) -> Option<&mut Search> {
        match &mut self.state {
            State::Searching(search) => Some(search),
            State::Idle | State::Holding { .. } => None,
        }
    }
}

impl Supervisor {
    pub(super) fn set_repeated_holds(&mut self, host: HostId, options: Option<HoldOptions>) {
        let holds = &mut self.host_mut(host).holds;
        if holds.repeated.as_ref().map(|source| source.options) == options {
            return;
        }
        holds.repeated = options.map(|options| Source::new(options, host));
        if holds.awaited.is_none() {
            self.end_hold(host);
        }
    }

    pub(super) fn set_awaited_hold(&mut self, host: HostId, options: Option<HoldOptions>) {
        let holds = &mut self.host_mut(host).holds;
        if holds.awaited.is_some() || options.is_some() {
            holds.awaited = options.map(|options| Source::new(options, host));
            self.end_hold(host);
        }
    }

    /// Holds this thread as the awaited hold of its host, without a search. The caller must leave it stopped.
    pub(super) fn begin_awaited_hold(&mut self, id: Pid, place: String, options: HoldOptions) {
        let host = self.threads[&id].host;
        self.set_awaited_hold(host, Some(options));
        self.advance_holds(host, id);
        self.hold(id, place, options.sites, None, 0);
    }

    /// Describes the awaited hold, once it has lasted long enough.
    pub(super) fn completed_hold(&self, host: HostId) -> Option<String> {
        let holds = &self.host(host).holds;
        let State::Holding { thread, until, description } = &holds.state else { return None };
        let is_complete = holds.awaited.is_some() && *until <= self.clock.now() && self.threads.contains_key(thread);
        is_complete.then(|| description.clone())
    }

    /// A thread of this host is about to run. Nothing needs to happen while none does.
    pub(super) fn advance_holds(&mut self, host: HostId, next: Pid) {
        if let State::Holding { thread, .. } = self.host(host).holds.state
            && (thread == next || !self.threads.contains_key(&thread))
        {
            self.note_release(thread);
            self.host_mut(host).holds.state = State::Idle;
        }
        let now = self.clock.now();
        let holds = &mut self.host_mut(host).holds;
        if matches!(holds.state, State::Idle)
            && let Some(source) = holds.awaited.as_mut().or(holds.repeated.as_mut())
        {
            holds.state = State::Searching(source.next_search(holds.skipped_rounds).into());
        }
        if let Some(search) = holds.search().filter(|search| search.next_round_at <= now) {
            search.rounds += 1;
            search.next_round_at = after(now, search.round);
            self.add_code_candidates(host);
        }
    }

    /// Ends the search of its host with this thread, which the caller must leave stopped. `sites`, `function` and `number`
    /// identify the place.
    fn hold(&mut self, id: Pid, place: String, sites: HoldSites, function: Option<u32>, number: u32) {
        let host = self.threads[&id].host;
        let now = self.clock.now();
        let holds = &mut self.host_mut(host).holds;
        let Some(&mut Search { duration, rounds, .. }) = holds.search() else { return };
        holds.skipped_rounds = rounds.saturating_sub(REPEATED_ROUNDS).min(MAX_SKIPPED_ROUNDS);
        let until = after(now, duration);
        let description = match until.0 - now.0 {
            0 => place.clone(),
            ns => format!("for {} {place}", rashomon_core::duration(ns)),
        };
        holds.state = State::Holding { thread: id, until, description };
        holds.count += u64::from(holds.awaited.is_none());
        // The fault needs some time to hit.
        let runs_at = if holds.awaited.is_some() { after(until, BREAKPOINT_PAUSE) } else { until };
        let source = holds.awaited.as_ref().or(holds.repeated.as_ref()).filter(|_| sites != HoldSites::Clock);
        let again = source.map(|source| HoldOptions { sites, function, place: Some(number), ..source.options });
        self.schedule(id, runs_at);
        if self.held_threads.len() < MAX_LISTED_HOLDS {
            let host = self.host_name(host).into();
            let program = self.processes[&self.threads[&id].process].name.replace(char::is_control, "?");
            self.held_threads.push(HeldThread {
                host,
                program,
                thread: id.as_raw(),
                from: now,
                to: runs_at,
                place,
                again,
            });
        }
    }

    /// Also ends a search.
    fn end_hold(&mut self, host: HostId) {
        let holds = &mut self.host_mut(host).holds;
        holds.code_candidates.clear();
        holds.skipped_rounds = 0;
        if let State::Holding { thread, .. } = std::mem::take(&mut holds.state) {
            self.note_release(thread);
            self.schedule(thread, self.clock.now());
        }
    }

    fn note_release(&mut self, id: Pid) {
        if let Some(held) = self.held_threads.iter_mut().rfind(|held| held.thread == id.as_raw()) {
            held.to = held.to.min(self.clock.now());
        }
    }
}
