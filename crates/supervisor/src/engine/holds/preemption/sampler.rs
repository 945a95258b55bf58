//! Chooses the places of holds, so that a rare place gets about as many as a frequent one.
//!
//! A breakpoint costs about 16 µs, and 48 µs if it stays for the next thread. A request may pass thousands of places, so each
//! breakpoint is removed when it is hit. That shows which places run. For each hold, one of those is armed again.
//!
//! ```text
//! unvisited ──hit──▶ visited ──chosen──▶ armed ──hit, and held──▶ visited
//!     ▲                                    │
//!     └────────── too many are armed ──────┘
//! ```

use std::collections::{BTreeSet, VecDeque};

use rashomon_core::Rng;

/// An armed place lets a random number of threads pass, up to one of these limits. It may be in a loop, or have several callers.
const MAX_PASSES: [u64; 8] = [0, 0, 0, 1, 2, 3, 7, 15];
/// After this many hits by threads that can't be held, the place is probably theirs.
const MAX_OTHER_HITS: u8 = 3;

/// The order of `P` has no influence on the choices.
pub(super) struct Sampler<P> {
    /// The visited places, in a list for random choices, and in a set for lookups.
    visited: Vec<P>,
    unwatched: BTreeSet<P>,
    /// The oldest first.
    armed: VecDeque<ArmedPlace<P>>,
    /// Otherwise all places of rare work, such as a flush, would be armed, and that work would hardly progress.
    max_armed: usize,
    /// The first visits since the recent holds were armed.
    first_visits: usize,
}

struct ArmedPlace<P> {
    place: P,
    passes: u64,
    other_hits: u8,
}

/// What happens to a thread at a place.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Visit {
    Pass,
    Hold,
    /// The thread passes, and has used up a hold that was meant for another class of threads.
    Miss,
}

impl<P: Copy + Ord> Sampler<P> {
    pub(super) fn new(max_armed: usize) -> Self {
        Self { visited: Vec::new(), unwatched: BTreeSet::new(), armed: VecDeque::new(), max_armed, first_visits: 0 }
    }

    /// Whether the place is unvisited or armed, and so needs a breakpoint.
    pub(super) fn watches(&self, place: P) -> bool {
        !self.unwatched.contains(&place)
    }

    /// This unvisited place never gets a hold.
    pub(super) fn ignore(&mut self, place: P) {
        self.unwatched.insert(place);
    }

    /// Arms a random visited place, if there is one.
    pub(super) fn arm(&mut self, rng: &mut Rng) -> Option<P> {
        self.first_visits /= 2;
        if self.visited.is_empty() {
            return None;
        }
        let place = self.visited.swap_remove(rng.below(self.visited.len()));
        self.unwatched.remove(&place);
        let max_passes = rng.pick(&MAX_PASSES);
        self.armed.push_back(ArmedPlace { place, passes: rng.between(0, max_passes), other_hits: 0 });
        if self.armed.len() > self.max_armed {
            self.armed.pop_front();
        }
        Some(place)
    }

    pub(super) fn visit(&mut self, place: P, can_hold: bool, rng: &mut Rng) -> Visit {
        if !self.watches(place) {
            return Visit::Pass;
        }
        let Some(index) = self.armed.iter().position(|armed| armed.place == place) else {
            return self.visit_for_first_time(place, can_hold, rng);
        };
        let armed = &mut self.armed[index];
        if can_hold && armed.passes > 0 {
            armed.passes -= 1;
            return Visit::Pass;
        }
        if !can_hold && armed.other_hits < MAX_OTHER_HITS {
            armed.other_hits += 1;
            return Visit::Pass;
        }
        self.armed.remove(index);
        self.mark_visited(place);
        if can_hold { Visit::Hold } else { Visit::Miss }
    }

    /// Some code only runs once, so it gets holds, too: about ln(n) for n new places in a row.
    fn visit_for_first_time(&mut self, place: P, can_hold: bool, rng: &mut Rng) -> Visit {
        self.mark_visited(place);
        if !can_hold {
            return Visit::Pass;
        }
        self.first_visits += 1;
        if rng.below(self.first_visits) == 0 { Visit::Hold } else { Visit::Pass }
    }

    fn mark_visited(&mut self, place: P) {
        self.visited.push(place);
        self.unwatched.insert(place);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each request arms one place, and then visits these. Returns the place of each hold.
    fn holds(requests: usize, path: impl Fn(usize) -> Vec<u32>) -> Vec<u32> {
        let rng = &mut Rng::from_seed(1);
        let mut sampler = Sampler::new(16);
        let mut held = Vec::new();
        for request in 0..requests {
            sampler.arm(rng);
            held.extend(path(request).into_iter().filter(|place| sampler.visit(*place, true, rng) == Visit::Hold));
        }
        held
    }

    #[test]
    fn a_place_in_a_loop_gets_no_more_holds_than_the_others() {
        let held = holds(5_000, |_| (0..50).chain([0; 200]).collect());
        for place in 0..50 {
            let count = held.iter().filter(|held| **held == place).count();
            assert!((50..200).contains(&count), "{place}: {count}");
        }
    }

    #[test]
    fn rare_work_with_many_places_gets_a_few_holds() {
        let held = holds(10_000, |request| if request % 1_000 == 0 { (0..500).collect() } else { Vec::new() });
        assert!((20..250).contains(&held.len()), "{}", held.len());
    }
}
