//! The difference between a wall clock and the clock of the machine.

use std::time::{SystemTime, UNIX_EPOCH};

const NS_PER_MS: i64 = 1_000_000;
const PARTS_PER_MILLION: i128 = 1_000_000;

/// The wall clock of a node, relative to the clock of the machine.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct WallClock {
    /// The machine time at which the clock was [`Self::ahead_ns`] ahead, in nanoseconds since 1970.
    pub since_ns: i64,
    /// It is negative if the clock is behind.
    pub ahead_ns: i64,
    /// The microseconds that the clock gains or loses per second.
    pub rate_ppm: i32,
    /// The clock is this much further ahead while the machine time has the bit `strobe_bit`.
    pub strobe_ns: i64,
    /// A power of two, or 0.
    pub strobe_bit: i64,
}

impl WallClock {
    /// Whether the clock shows the same time as the machine.
    #[must_use]
    pub fn is_right(&self) -> bool {
        self.ahead_ns == 0 && self.rate_ppm == 0 && self.strobe_ns == 0
    }

    /// The clock after a jump, which goes back if `ahead_ms` is negative.
    #[must_use]
    pub fn jumped(self, ahead_ms: i32) -> Self {
        let now = self.at(machine_ns());
        Self { ahead_ns: now.ahead_ns + i64::from(ahead_ms) * NS_PER_MS, ..now }
    }

    /// The clock with another rate from now on.
    #[must_use]
    pub fn at_rate(self, rate_ppm: i32) -> Self {
        if rate_ppm == self.rate_ppm { self } else { Self { rate_ppm, ..self.at(machine_ns()) } }
    }

    /// The clock that keeps jumping `ahead_ms` forth and back. The time between two jumps is `every_ms`, rounded to 2^n
    /// ns.
    #[must_use]
    pub fn with_strobe(self, ahead_ms: i32, every_ms: u32) -> Self {
        let every_ns = i64::from(every_ms) * NS_PER_MS;
        // The logarithm rounds down. With one half more, the result is within a factor of 1.5.
        let strobe_bit = (every_ns + every_ns / 2).checked_ilog2().map_or(0, |bit| 1 << bit);
        Self { strobe_ns: i64::from(ahead_ms) * NS_PER_MS, strobe_bit, ..self }
    }

    /// How far the clock is ahead at this machine time.
    #[must_use]
    pub fn ahead_at(self, machine_ns: i64) -> i64 {
        let strobe_ns = if machine_ns & self.strobe_bit == 0 { 0 } else { self.strobe_ns };
        self.at(machine_ns).ahead_ns + strobe_ns
    }

    /// The same clock with another reference time.
    fn at(self, since_ns: i64) -> Self {
        let drifted = i128::from(since_ns - self.since_ns) * i128::from(self.rate_ppm) / PARTS_PER_MILLION;
        // An overflow takes centuries.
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
        let clock = WallClock { since_ns: 1_000_000_000, ahead_ns: 5, rate_ppm: 100_000, ..WallClock::default() };
        let later = clock.at(3_000_000_000);
        assert_eq!(later, WallClock { since_ns: 3_000_000_000, ahead_ns: 200_000_005, ..clock });
        let jumped = WallClock::default().jumped(1500);
        let slower = WallClock::default().at_rate(-50);
        assert_eq!((jumped.ahead_ns, jumped.rate_ppm), (1_500_000_000, 0));
        assert_eq!((slower.ahead_ns, slower.rate_ppm), (0, -50));
        assert!(WallClock::default().is_right() && !jumped.is_right() && !slower.is_right());
    }
}
