//! Counts the messages of a link, and recognizes those that repeat an earlier one.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use crate::MessageCounts;

/// Offsets and sequence numbers come early in a message, and hashing large values would be slow.
const HASHED_BYTES: usize = 1024;
/// Then all hashes are forgotten, which bounds the memory.
const MAX_HASHES: usize = 4096;

#[derive(Default)]
pub(super) struct DeliveredMessages {
    pub(super) counts: MessageCounts,
    recent_hashes: BTreeSet<u64>,
}

impl DeliveredMessages {
    pub(super) fn add(&mut self, message: &[u8]) {
        if self.recent_hashes.len() == MAX_HASHES {
            self.recent_hashes.clear();
        }
        // Its keys are fixed, so runs stay deterministic.
        let mut hasher = DefaultHasher::new();
        message[..message.len().min(HASHED_BYTES)].hash(&mut hasher);
        self.counts.total += 1;
        if self.recent_hashes.insert(hasher.finish()) {
            self.counts.distinct += 1;
        }
    }
}
