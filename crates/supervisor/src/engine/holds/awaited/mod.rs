//! Holds one thread of a host until another fault has hit it.
//!
//! The place should be chosen evenly among those that run: a bug is as likely in code that runs once per request as in an inner
//! loop. But finding all of them would cost too much for a single hold.
//! So a [`Search`] begins with a few random candidates, and doubles them until a thread
//! reaches one. [`in_code`] and [`at_calls`] have the two kinds of candidates.

mod at_calls;
mod in_code;

use std::collections::BTreeMap;
use std::time::Duration;

use nix::unistd::Pid;
use rashomon_binary::Site;
use rashomon_control::{Breakpoint, HostId};
use rashomon_core::{HoldOptions, HoldSites, Rng, Time};

use crate::HoldCause;
use crate::engine::Supervisor;
use crate::engine::clock::after;
use crate::engine::code::{FileIndex, FileSite};
use crate::engine::holds::code_places::name_hash;
use crate::engine::host::BREAKPOINT_PAUSE;

/// The candidates double after this time, in which a few requests arrive.
const ROUND: Duration = Duration::from_millis(25);
/// The interesting file operations are rare, so they are worth a longer wait.
const FILE_ROUND: Duration = Duration::from_millis(200);
/// Long enough for the other threads to respond, and for many timers to save what they see.
const FUNCTION_HOLD_US: u32 = 250_000;

/// `None` if the breakpoint needs no search for a place.
pub(in crate::engine) fn hold_of(breakpoint: &Breakpoint) -> Option<HoldOptions> {
    match breakpoint {
        Breakpoint::Hold(options) => Some(*options),
        Breakpoint::Function(name) => {
            let hash = name_hash(name);
            let sites = HoldSites::Function;
            Some(HoldOptions { sites, max_us: FUNCTION_HOLD_US, seed: hash, place: Some(0), function: Some(hash) })
        }
        _ => None,
    }
}

/// The state of one host.
#[derive(Default)]
pub(super) struct AwaitedHold {
    /// `None` if no fault is waiting.
    source: Option<Source>,
    state: State,
    /// Each with the number of hits that still pass.
    code_candidates: BTreeMap<FileSite, u8>,
    /// The sites at [`HoldOptions::only_place`]. Looking through all names in each round would be slow.
    requested_sites: BTreeMap<FileIndex, Vec<Site>>,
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
        /// The function of the place, if it is in the code and has a name.
        function: Option<String>,
        /// A stop kills the node at a completed hold. The round that waits for the hold asks only after that.
        was_complete: bool,
    },
}

struct Search {
    options: HoldOptions,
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

    fn next_search(&mut self) -> Search {
        let seed = self.seeds.next_u64();
        let max_us = u64::from(self.options.max_us);
        let round = if self.options.sites == HoldSites::File { FILE_ROUND } else { ROUND };
        Search {
            options: self.options,
            duration: Duration::from_micros(self.seeds.between(max_us / 2, max_us)),
            seed,
            rng: Rng::from_seed(seed),
            rounds: 0,
            round,
            next_round_at: Time::ZERO,
        }
    }
}

impl AwaitedHold {
    /// `None` if no fault is waiting.
    pub(super) fn sites(&self) -> Option<HoldSites> {
        self.source.as_ref().map(|source| source.options.sites)
    }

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
    /// Also ends the previous search or hold.
    pub(in crate::engine) fn set_awaited_hold(&mut self, host: HostId, options: Option<HoldOptions>) {
        let awaited = self.awaited_hold(host);
        awaited.source = options.map(|options| Source::new(options, host));
        awaited.code_candidates.clear();
        awaited.requested_sites.clear();
        if let State::Holding { thread, until, function, .. } = std::mem::take(&mut awaited.state) {
            self.release(thread);
            if let Some(function) = function.filter(|_| until <= self.clock.now()) {
                self.note_hold_in_function(host, function, until);
            }
        }
        if options.is_some() {
            self.release_preempted(host);
        }
    }

    /// Holds this thread without a search. The caller must leave it stopped.
    pub(in crate::engine) fn begin_awaited_hold(&mut self, id: Pid, place: String, options: HoldOptions) {
        let host = self.threads[&id].host;
        self.set_awaited_hold(host, Some(options));
        self.advance_awaited_hold(host, id);
        self.end_search(id, place, None, None);
    }

    /// Describes the hold, once it has lasted long enough.
    pub(in crate::engine) fn completed_hold(&mut self, host: HostId) -> Option<String> {
        let State::Holding { thread, until, .. } = self.awaited_hold(host).state else { return None };
        let is_complete = until <= self.clock.now() && self.threads.contains_key(&thread);
        let State::Holding { description, was_complete, .. } = &mut self.awaited_hold(host).state else { return None };
        *was_complete |= is_complete;
        was_complete.then(|| description.clone())
    }

    pub(super) fn advance_awaited_hold(&mut self, host: HostId, next: Pid) {
        if let State::Holding { thread, .. } = self.awaited_hold(host).state
            && (thread == next || !self.threads.contains_key(&thread))
        {
            self.note_release(thread);
            self.awaited_hold(host).state = State::Idle;
        }
        let now = self.clock.now();
        let awaited = self.awaited_hold(host);
        if matches!(awaited.state, State::Idle)
            && let Some(source) = &mut awaited.source
        {
            awaited.state = State::Searching(source.next_search().into());
        }
        if let Some(search) = awaited.search().filter(|search| search.next_round_at <= now) {
            search.rounds += 1;
            search.next_round_at = after(now, search.round);
            self.add_code_candidates(host);
        }
    }

    /// Holds this thread, which the caller must leave stopped. See [`HoldCause::Awaited`] for `again`.
    fn end_search(&mut self, id: Pid, place: String, function: Option<String>, again: Option<HoldOptions>) {
        let now = self.clock.now();
        let awaited = self.awaited_hold(self.threads[&id].host);
        let Some(search) = awaited.search() else { return };
        let until = after(now, search.duration);
        let description = match until.0 - now.0 {
            0 => place.clone(),
            ns => format!("for {} {place}", rashomon_core::duration(ns)),
        };
        awaited.state = State::Holding { thread: id, until, description, function, was_complete: false };
        // The fault needs some time to hit.
        self.hold_until(id, after(until, BREAKPOINT_PAUSE), place, HoldCause::Awaited { again });
    }

    pub(super) fn awaits_function(&self, host: HostId) -> bool {
        matches!(self.host(host).breakpoint, Some(Breakpoint::Function(_)))
    }

    fn awaited_hold(&mut self, host: HostId) -> &mut AwaitedHold {
        &mut self.host_mut(host).holds.awaited
    }
}
