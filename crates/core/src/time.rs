//! Points in time, and how durations are written.

use std::fmt;

use borsh::{BorshDeserialize, BorshSerialize};
use serde::{Deserialize, Serialize};

/// A point in time, in nanoseconds of a monotonic clock.
///
/// In a history the clock starts with the run. A server has a clock of its own, which starts at an arbitrary value and advances in
/// whole microseconds.
#[derive(
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Debug,
    Default,
    Serialize,
    Deserialize,
    BorshSerialize,
    BorshDeserialize,
)]
#[serde(transparent)]
pub struct Time(pub u64);

impl Time {
    /// The start of the clock.
    pub const ZERO: Self = Self(0);
    /// Later than every other time: a deadline that never passes.
    pub const MAX: Self = Self(u64::MAX);

    /// Saturates at [`Time::MAX`].
    #[must_use]
    pub const fn from_micros(micros: u64) -> Self {
        Self(micros.saturating_mul(1000))
    }

    /// Rounds down.
    #[must_use]
    pub const fn as_micros(self) -> u64 {
        self.0 / 1000
    }

    /// This many microseconds later. Saturates at [`Time::MAX`].
    #[must_use]
    pub const fn plus_micros(self, micros: u64) -> Self {
        Self(self.0.saturating_add(Self::from_micros(micros).0))
    }

    /// Whole microseconds from `earlier` to this time; 0 if `earlier` is later.
    #[must_use]
    pub const fn micros_since(self, earlier: Self) -> u64 {
        self.0.saturating_sub(earlier.0) / 1000
    }

    /// The time in seconds.
    #[must_use]
    #[expect(clippy::cast_precision_loss, reason = "for people; 2^53 ns are 104 days")]
    pub fn as_secs_f64(self) -> f64 {
        self.0 as f64 / 1e9
    }
}

impl fmt::Display for Time {
    /// Seconds with milliseconds: `1.204 s`. Below a millisecond: `51 ns`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            ns @ 1..1_000_000 => write!(f, "{ns} ns"),
            _ => write!(f, "{:.3} s", self.as_secs_f64()),
        }
    }
}
