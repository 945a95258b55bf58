//! The date at which a run in virtual time starts.

use std::ops::Range;
use std::str::FromStr;
use std::sync::LazyLock;
use std::time::Duration;
use std::{env, fmt};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::PlanError;

const SECONDS_PER_HOUR: i64 = 3600;
/// The default is a multiple of this, so that the same command gives the same run for half a day.
const STEP_SECONDS: i64 = 12 * SECONDS_PER_HOUR;
/// The default is at least this far ahead, because a build may create certificates after it was chosen.
const MIN_LEAD_SECONDS: i64 = 6 * SECONDS_PER_HOUR;
/// From 1980 to 2199. Clock faults need room on both sides, and nanoseconds since 1970 overflow in 2262.
const SUPPORTED_SECONDS: Range<i64> = 315_532_800..7_258_118_400;

/// What the wall clock shows when a run in virtual time starts, such as `2030-01-31T12:00:00Z`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct ClockStart(Timestamp);

impl ClockStart {
    /// The environment variable that replaces the default.
    pub const VARIABLE: &str = "RASHOMON_CLOCK_START";

    /// The start of runs without `--clock-start`: 6 to 18 hours from now, when a new certificate for one day is valid.
    /// It is chosen once for each process, so such a certificate does not expire during a long search.
    ///
    /// # Errors
    /// [`Self::VARIABLE`] is not a valid time.
    pub fn by_default() -> Result<Self, PlanError> {
        static DEFAULT: LazyLock<Result<ClockStart, String>> = LazyLock::new(|| match env::var(ClockStart::VARIABLE) {
            Ok(text) if !text.is_empty() => text.parse(),
            _ => Ok(ClockStart::soon_after(Timestamp::now())),
        });
        DEFAULT.clone().map_err(|reason| PlanError::Impossible(format!("invalid {}: {reason}", Self::VARIABLE)))
    }

    fn soon_after(now: Timestamp) -> Self {
        let steps = (now.as_second() + MIN_LEAD_SECONDS) / STEP_SECONDS + 1;
        Self(Timestamp::from_second(steps * STEP_SECONDS).unwrap_or(now))
    }

    /// The time since 1970.
    #[must_use]
    pub fn unix_time(self) -> Duration {
        self.0.as_duration().unsigned_abs()
    }
}

impl FromStr for ClockStart {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let time: Result<Timestamp, _> = text.parse().or_else(|_| format!("{text}T00:00:00Z").parse());
        match time {
            Ok(time) if SUPPORTED_SECONDS.contains(&time.as_second()) => Ok(Self(time)),
            Ok(_) => Err("the year must be from 1980 to 2199".into()),
            Err(_) => Err("expected a date or a time, such as 2030-01-31 or 2030-01-31T12:00:00Z".into()),
        }
    }
}

impl fmt::Display for ClockStart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl TryFrom<String> for ClockStart {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<ClockStart> for String {
    fn from(start: ClockStart) -> Self {
        start.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_is_6_to_18_hours_ahead() {
        for (now, start) in [
            ("2030-01-31T05:59:59Z", "2030-01-31T12:00:00Z"),
            ("2030-01-31T06:00:00Z", "2030-02-01T00:00:00Z"),
            ("2030-01-31T17:59:59Z", "2030-02-01T00:00:00Z"),
        ] {
            assert_eq!(ClockStart::soon_after(now.parse().unwrap()).to_string(), start);
        }
    }

    #[test]
    fn times_that_the_clock_cannot_show_are_rejected() {
        for text in ["1969-12-31", "2300-01-01", "soon"] {
            assert!(text.parse::<ClockStart>().is_err(), "{text}");
        }
    }
}
