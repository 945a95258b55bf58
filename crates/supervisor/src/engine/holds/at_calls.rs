//! Candidates for a hold at system calls. They work in any language.
//!
//! The stack of an interpreter does not show which code makes a call. So a place is a call together with the one before it, and
//! for files also the name without its digits.

use std::time::Duration;

use rashomon_core::HoldSites;

use crate::RunHash;
use crate::engine::calls::{Call, nr};
use crate::engine::clock::after;
use crate::engine::{Supervisor, call_name};

/// In this round, each place is a candidate; in each earlier one, half as many.
const LAST_ROUND: u32 = 7;
/// A place that was not reached for this long belongs to rare work, such as a recovery or a snapshot. That would be over before
/// it has a candidate, so each of its places gets a chance at once.
const RARE: Duration = Duration::from_millis(700);
const RARE_PERCENT: u64 = 10;
/// Just before the sync after such a call, a disk can keep the most combinations of old and new data, names and sizes.
const LAYOUT_CALLS: [u64; 7] =
    [nr::ftruncate, nr::fallocate, nr::rename, nr::renameat, nr::renameat2, nr::unlink, nr::unlinkat];
const SYNC_CALLS: [u64; 2] = [nr::fsync, nr::fdatasync];
const LAYOUT_SYNC_PERCENT: u64 = 50;
/// A hold at the clock begins at one of so many reads after a candidate.
const MAX_CLOCK_READS: u64 = 30;

impl Supervisor {
    /// Returns whether the thread is held before this call.
    pub(in crate::engine) fn hold_at_call(&mut self, call: &Call, kind: CallKind) -> bool {
        if !self.options.has_holds || !self.is_under_test(call.host) {
            return false;
        }
        let file = self.changed_file(call);
        if kind == CallKind::Unrecorded && file.is_none() {
            return false;
        }
        let sites = self.host_mut(call.host).holds.search().map(|search| search.sites);
        // Other holds must be the same whether or not such calls stop.
        if kind == CallKind::Passed && sites != Some(HoldSites::Call) {
            return false;
        }
        let candidate = self.reach_call(call, kind, file.as_deref());
        let is_candidate = candidate.is_some();
        let Some(thread) = self.threads.get_mut(&call.thread) else { return false };
        // Also if the search has ended: otherwise the thread would yield at every read.
        let is_at_clock = call.number == nr::sched_yield && thread.reads_left.take_if(|left| *left == 0).is_some();
        let holds = &mut self.hosts[usize::from(call.host.0)].holds;
        let has_failed_in_code = holds.has_failed_in_code();
        let Some(search) = holds.search() else { return false };
        let is_held = match search.sites {
            HoldSites::Clock => {
                if is_candidate && !is_at_clock {
                    thread.reads_left.get_or_insert_with(|| search.rng.between(0, MAX_CLOCK_READS));
                }
                is_at_clock
            }
            HoldSites::Call => is_candidate,
            HoldSites::File => is_candidate && file.is_some(),
            HoldSites::Function | HoldSites::Lock | HoldSites::Block => is_candidate && has_failed_in_code,
        };
        if is_held {
            let place = match file {
                _ if is_at_clock => "before a read of the clock".into(),
                Some(file) => format!("before {} of {file}", call_name(call.number)),
                None => format!("before the system call {}", call_name(call.number)),
            };
            let sites = if search.sites.are_in_code() { HoldSites::Call } else { search.sites };
            self.hold(call.thread, place, sites, None, candidate.unwrap_or_default());
        }
        is_held
    }

    /// Returns the number of its place, if that is a candidate.
    fn reach_call(&mut self, call: &Call, kind: CallKind, file: Option<&str>) -> Option<u32> {
        let thread = self.threads.get_mut(&call.thread)?;
        let name = Vec::from_iter(file.unwrap_or_default().bytes().filter(|byte| !byte.is_ascii_hexdigit()));
        let operation = RunHash(call.number).with(&name);
        // File operations follow each other in a fixed order, whichever other calls are between them.
        let before = match (kind, file) {
            (CallKind::Passed, _) => thread.last_call,
            (_, Some(_)) => std::mem::replace(&mut thread.last_file_operation, operation),
            (_, None) => std::mem::replace(&mut thread.last_call, operation),
        };
        let place = operation.with(&before.0.to_le_bytes());

        let now = self.clock.now();
        let holds = &mut self.host_mut(call.host).holds;
        let last_reached_at = holds.reached_at.insert(operation.0, now);
        let is_rare = last_reached_at.is_none_or(|last| after(last, RARE) < now);
        holds.has_new_layout |= file.is_some() && LAYOUT_CALLS.contains(&call.number);
        let syncs_layout = SYNC_CALLS.contains(&call.number) && std::mem::take(&mut holds.has_new_layout);
        let percent_at_once = match (syncs_layout, is_rare) {
            (true, _) => LAYOUT_SYNC_PERCENT,
            (false, true) => RARE_PERCENT,
            (false, false) => 0,
        };
        let search = holds.search()?;
        let rank = place.with(&search.seed.to_le_bytes()).0;
        let is_chosen = rank <= u64::MAX >> LAST_ROUND.saturating_sub(search.rounds) || rank % 100 < percent_at_once;
        let number = place.0 as u32;
        search.only_place.map_or(is_chosen, |only| only == number).then_some(number)
    }
}

/// How the supervisor treats a call, apart from holds.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::engine) enum CallKind {
    /// It is a step of the trace.
    Recorded,
    /// The number of such calls depends on the machine.
    Unrecorded,
    /// The thread has only stopped because of [`Options::stops_at_all_calls`](crate::Options::stops_at_all_calls).
    Passed,
}
