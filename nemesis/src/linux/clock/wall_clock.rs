//! How far a wall clock is from that of its machine.

use std::time::{SystemTime, UNIX_EPOCH};

/// The wall clock of a node, told by how it differs from that of the machine: it may be ahead, and run at another rate.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct WallClock {
    /// Machine time since 1970, in nanoseconds, at which it was [`Self::ahead_ns`] ahead.
    pub(super) since_ns: i64,
    pub(super) ahead_ns: i64,
    /// In a second of the machine it shows so many microseconds more than a second, or less.
    pub(super) rate_ppm: i32,
}

impl WallClock {
    /// Whether it shows what the machine's clock shows.
    #[must_use]
    pub fn is_right(&self) -> bool {
        (self.ahead_ns, self.rate_ppm) == (0, 0)
    }

    /// It jumps forward, now.
    #[must_use]
    pub fn jumped(self, ahead_ms: u32) -> Self {
        let now = self.at(machine_ns());
        Self { ahead_ns: now.ahead_ns + i64::from(ahead_ms) * 1_000_000, ..now }
    }

    /// It runs at this rate, from now on.
    #[must_use]
    pub fn at_rate(self, rate_ppm: i32) -> Self {
        if rate_ppm == self.rate_ppm { self } else { Self { rate_ppm, ..self.at(machine_ns()) } }
    }

    /// The same clock, told from another time on.
    fn at(self, since_ns: i64) -> Self {
        let drifted = i128::from(since_ns - self.since_ns) * i128::from(self.rate_ppm) / 1_000_000;
        // A drift of 64 bits of nanoseconds takes centuries.
        Self { since_ns, ahead_ns: self.ahead_ns + drifted as i64, ..self }
    }
}

fn machine_ns() -> i64 {
    let since_1970 = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since_1970.as_nanos()).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jumps_and_drifts_add_up() {
        let clock = WallClock { since_ns: 1_000_000_000, ahead_ns: 5, rate_ppm: 100_000 };
        let later = clock.at(3_000_000_000);
        assert_eq!(later, WallClock { since_ns: 3_000_000_000, ahead_ns: 200_000_005, rate_ppm: 100_000 });
        let (jumped, slower) = (WallClock::default().jumped(1500), WallClock::default().at_rate(-50));
        assert_eq!((jumped.ahead_ns, jumped.rate_ppm), (1_500_000_000, 0));
        assert_eq!((slower.ahead_ns, slower.rate_ppm), (0, -50));
        assert!(WallClock::default().is_right() && !jumped.is_right() && !slower.is_right());
    }
}
