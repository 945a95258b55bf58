//! How many holds a host gets, and how long they last.

use rashomon_core::{Preemption, Rng, Time};

use super::FEW_PLACES;

/// Followers and background work have no responses, so this many holds are also due in the time of the longest one.
const HOLDS_PER_MAX_DURATION: u64 = 2;
/// The holds of this many responses can be saved up. Clients in lockstep get their responses at about the same time.
const SAVED_RESPONSES: usize = 12;
const MIN_SAVED_HOLDS: usize = 6;
/// The shortest hold is the longest one, halved this often. Short holds reorder steps, and long ones let whole requests pass.
const HALVINGS: u64 = 7;
/// The same if holds are few, have few places, or obstruct nobody.
const HALVINGS_OF_SPARSE_HOLDS: u64 = 4;
/// The share of the holds at [few places](FEW_PLACES) that last the whole time. A regression test has few requests, and should not depend on luck.
const FULL_DURATION_PERCENT: u32 = 60;
/// A held Python thread keeps the GIL. It only passes it on afterwards if another thread has waited for 5 ms.
const GIL_SWITCH_US: u64 = 5_500;
/// The whole process waits for the GIL, so a longer hold only causes timeouts.
const MAX_GIL_HOLD_US: u64 = 10_000;

/// Who probably has to wait for a held thread.
#[derive(Clone, Copy)]
pub(super) enum Obstruction {
    Nobody,
    Unknown,
    /// The thread has the GIL.
    Process,
}

/// Holds follow the responses, so they can't starve a server: the slower it gets, the fewer it has.
pub(super) struct Pace {
    /// The holds that have no place yet.
    due: usize,
    pub(super) capacity: usize,
    per_response: usize,
    max_us: u64,
    halvings: u64,
    has_few_places: bool,
    /// Until when the elapsed time has been turned into holds.
    counted_until: Time,
}

impl Pace {
    pub(super) fn new(options: &Preemption, now: Time) -> Self {
        let per_response = usize::from(options.per_response);
        let capacity = MIN_SAVED_HOLDS + SAVED_RESPONSES * per_response;
        let has_few_places = FEW_PLACES.contains(&options.places.len());
        let is_sparse = per_response == 0 || has_few_places;
        Self {
            // A shrunk run may only have two requests.
            due: if options.places.is_empty() { 0 } else { capacity },
            capacity,
            per_response,
            max_us: options.max_us.into(),
            halvings: if is_sparse { HALVINGS_OF_SPARSE_HOLDS } else { HALVINGS },
            has_few_places,
            counted_until: now,
        }
    }

    pub(super) fn note_response(&mut self) {
        self.add(self.per_response);
    }

    /// Removes all holds that are due, and returns their number.
    pub(super) fn take(&mut self, now: Time) -> usize {
        let interval_us = (self.max_us / HOLDS_PER_MAX_DURATION).max(1);
        let intervals = now.micros_since(self.counted_until) / interval_us;
        self.counted_until = self.counted_until.plus_micros(intervals * interval_us);
        self.add(intervals as usize);
        std::mem::take(&mut self.due)
    }

    pub(super) fn add(&mut self, holds: usize) {
        self.due = self.due.saturating_add(holds).min(self.capacity);
    }

    pub(super) fn random_duration_us(&self, obstruction: Obstruction, rng: &mut Rng) -> u64 {
        match obstruction {
            Obstruction::Nobody => self.halved_us(HALVINGS_OF_SPARSE_HOLDS, rng),
            Obstruction::Unknown => self.halved_us(self.halvings, rng),
            Obstruction::Process => MAX_GIL_HOLD_US.min(GIL_SWITCH_US + self.halved_us(self.halvings, rng)),
        }
    }

    fn halved_us(&self, halvings: u64, rng: &mut Rng) -> u64 {
        if self.has_few_places && rng.chance(FULL_DURATION_PERCENT) {
            return self.max_us.max(1);
        }
        let limit_us = self.max_us >> rng.between(0, halvings - 1);
        rng.between(limit_us / 2, limit_us).max(1)
    }
}
