//! Keys that are replaced by new ones after some calls.
//!
//! With a single key, its history would become too long to check. With a new key for each call, clients would never interact. So
//! clients share a few open keys, and each key is used for a limited number of calls.

use rashomon_core::Rng;
use rashomon_history::Key;

/// The keys of a generator: a few open ones, each of which is replaced after some calls.
pub struct KeyRotation {
    letter: char,
    open: Vec<OpenKey>,
    next_name: u64,
    calls_per_key: u32,
}

struct OpenKey {
    name: u64,
    calls: u32,
}

impl KeyRotation {
    /// Keys consist of the letter and a number: `r7`.
    #[must_use]
    pub fn new(letter: char, open_keys: usize, calls_per_key: u32) -> Self {
        // Staggered, so that not all keys are replaced at the same time.
        let stagger =
            |slot: usize| calls_per_key * u32::try_from(slot).unwrap_or(0) / u32::try_from(open_keys).unwrap_or(1);
        let open = (0..open_keys).map(|slot| OpenKey { name: slot as u64, calls: stagger(slot) }).collect();
        Self { letter, open, next_name: open_keys as u64, calls_per_key }
    }

    /// Keeps at most this many keys open, and at least one.
    pub fn limit(&mut self, max: usize) {
        self.open.truncate(max.max(1));
        self.next_name = self.open.len() as u64;
    }

    /// Replaces each key after at most this many calls.
    pub fn limit_calls(&mut self, max: u32) {
        self.calls_per_key = self.calls_per_key.min(max);
    }

    /// Chooses a random open key, and counts the call.
    pub fn choose(&mut self, rng: &mut Rng) -> Key {
        let slot = rng.below(self.open.len());
        let key = &mut self.open[slot];
        if key.calls >= self.calls_per_key {
            *key = OpenKey { name: self.next_name, calls: 0 };
            self.next_name += 1;
        }
        key.calls += 1;
        named(self.letter, key.name)
    }

    /// Whether [`choose`](Self::choose) may return the key again.
    pub(crate) fn is_open(&self, key: &Key) -> bool {
        self.open.iter().any(|open| named(self.letter, open.name) == *key)
    }

    /// All keys so far, the oldest first.
    pub fn all(&self) -> impl Iterator<Item = Key> + use<> {
        let letter = self.letter;
        (0..self.next_name).map(move |name| named(letter, name))
    }
}

fn named(letter: char, name: u64) -> Key {
    Key::from(format!("{letter}{name}"))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn keys_are_replaced_after_a_number_of_calls() {
        let mut rotation = KeyRotation::new('x', 3, 50);
        let mut rng = Rng::from_seed(7);
        let mut calls = BTreeMap::<Key, u32>::new();
        for _ in 0..1000 {
            *calls.entry(rotation.choose(&mut rng)).or_default() += 1;
        }
        assert!(calls.values().all(|&count| count <= 50), "{calls:?}");
        assert!((20..=25).contains(&calls.len()), "{}", calls.len());
        assert_eq!(rotation.all().count(), calls.len());
    }
}
