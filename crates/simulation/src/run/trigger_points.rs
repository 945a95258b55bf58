//! Chooses moments for faults among the things that servers do.
//!
//! The nth event of a kind is chosen with a probability of 1/n. So a vote or a snapshot is hit about as often as a heartbeat,
//! although there are a thousand times more heartbeats. No system has to list its interesting moments.

use std::collections::BTreeMap;
use std::fmt::{self, Write};

use rashomon_core::{NodeId, Rng};

/// A message is only read this far.
const MAX_NAMES: u32 = 6;

/// Something that a server has just done.
pub(super) struct TriggerPoint {
    pub(super) node: NodeId,
    /// The receiver of the message; `node` for other events.
    pub(super) peer: NodeId,
    /// The event in words.
    pub(super) text: String,
}

pub(super) struct TriggerPoints {
    counts: BTreeMap<u64, usize>,
    rng: Rng,
    /// Whether a fault waits for a moment.
    pub(super) is_wanted: bool,
    pub(super) chosen: Option<TriggerPoint>,
}

impl TriggerPoints {
    pub(super) fn new(seed: u64) -> Self {
        Self { counts: BTreeMap::new(), rng: Rng::stream(seed, "moments"), is_wanted: false, chosen: None }
    }

    pub(super) fn offer(&mut self, node: NodeId, peer: NodeId, event: &dyn fmt::Debug, verb: impl FnOnce() -> String) {
        if !self.is_wanted {
            return;
        }
        let count = self.counts.entry(kind(event)).or_default();
        *count += 1;
        if self.rng.below(*count) == 0 {
            self.is_wanted = false;
            self.chosen = Some(TriggerPoint { node, peer, text: format!("{node} {}", verb()) });
        }
    }
}

/// The events besides messages.
#[derive(Debug)]
pub(super) enum Event {
    Start,
    Append,
    Checkpoint,
    Durable,
}

/// A hash of the first names of types and variants in a value, and of its flags, but not of its numbers and texts.
fn kind(event: &dyn fmt::Debug) -> u64 {
    let mut names = Names::default();
    // An error only means that the rest is not needed.
    write!(names, "{event:?}").ok();
    names.hash
}

#[derive(Default)]
struct Names {
    hash: u64,
    count: u32,
}

impl Write for Names {
    fn write_str(&mut self, word: &str) -> fmt::Result {
        if word == "true" || word.starts_with(|letter: char| letter.is_ascii_uppercase()) {
            self.hash = word.bytes().fold(self.hash, |hash, byte| hash.wrapping_mul(31).wrapping_add(byte.into()));
            self.count += 1;
        }
        if self.count == MAX_NAMES || word.ends_with('"') { Err(fmt::Error) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rare_message_is_chosen_about_as_often_as_a_frequent_one() {
        let mut trigger_points = TriggerPoints::new(1);
        let mut chosen = [0, 0];
        for round in 0..100_000 {
            let is_rare = round % 100 == 0;
            let message = if is_rare { None } else { Some(round) };
            trigger_points.is_wanted = true;
            trigger_points.offer(NodeId(1), NodeId(2), &message, String::new);
            chosen[usize::from(is_rare)] += usize::from(trigger_points.chosen.take().is_some());
        }
        assert!(chosen[1] > 1 && chosen[0] < 5 * chosen[1], "{chosen:?}");
    }
}
