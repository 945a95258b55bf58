//! The hash that identifies a run, and the sites and places in it.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Covers every step of a run, and the bytes that programs wrote or sent. It is shown as 16 hexadecimal digits, and is
/// not cryptographic.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct RunHash(pub u64);

impl RunHash {
    /// The hash that also covers these bytes.
    #[must_use]
    pub fn with(self, bytes: &[u8]) -> Self {
        let (words, rest) = bytes.as_chunks();
        let mut hash = self.with_word(bytes.len() as u64);
        for word in words {
            hash = hash.with_word(u64::from_le_bytes(*word));
        }
        for byte in rest {
            hash = hash.with_word(u64::from(*byte));
        }
        hash
    }

    /// The hash that also covers this number. Each operation can be reversed, so hashes that differ stay different.
    #[must_use]
    #[inline]
    pub fn with_word(self, word: u64) -> Self {
        /// 2^64 divided by the golden ratio. It is odd, so the multiplication loses nothing.
        const MULTIPLIER: u64 = 0x9e37_79b9_7f4a_7c15;
        let product = (self.0 ^ word).wrapping_add(1).wrapping_mul(MULTIPLIER);
        // A multiplication only spreads differences to higher bits. The shift brings them back down.
        Self(product ^ (product >> 29))
    }
}

impl fmt::Display for RunHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}
