//! How often a failure comes back.

use std::fmt;

use rashomon_core::counted;
use serde::{Deserialize, Serialize};

/// The quantile of the normal distribution for a confidence of 95%.
const Z: f64 = 1.96;

/// How many runs failed in the same way.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Rate {
    /// The runs with the failure.
    pub failed: u64,
    /// All runs, also those without a verdict.
    pub runs: u64,
}

impl Rate {
    /// Adds a run.
    pub fn add(&mut self, has_failed: bool) {
        self.failed += u64::from(has_failed);
        self.runs += 1;
    }

    /// The share of runs that failed, from 0 to 1.
    #[expect(clippy::cast_precision_loss, reason = "there are few runs")]
    #[must_use]
    pub fn share(self) -> f64 {
        self.failed as f64 / self.runs.max(1) as f64
    }

    /// The interval that contains the true rate with a confidence of 95% (Wilson, 1927).
    #[expect(clippy::cast_precision_loss, reason = "there are few runs")]
    #[must_use]
    pub fn interval(self) -> [f64; 2] {
        if self.runs == 0 {
            return [0.0, 1.0];
        }
        let share = self.share();
        let runs = self.runs as f64;
        let scale = 1.0 + Z * Z / runs;
        let center = (share + Z * Z / (2.0 * runs)) / scale;
        let margin = Z / scale * (share * (1.0 - share) / runs + Z * Z / (4.0 * runs * runs)).sqrt();
        [(center - margin).max(0.0), (center + margin).min(1.0)]
    }

    /// The probability that this many further runs all miss the failure, if its rate is at the lower end of the interval.
    #[must_use]
    #[expect(clippy::cast_precision_loss, reason = "there are few runs")]
    pub fn miss_probability(self, runs: u64) -> f64 {
        let [min_rate, _] = self.interval();
        (1.0 - min_rate).powf(runs as f64)
    }

    /// Describes a pass of a regression test with this [measured rate](crate::RegressionTest::measured_rate). It states no
    /// probability, because the rate belongs to the old code, and an incomplete fix makes a failure rarer.
    #[must_use]
    pub fn describe_pass(self, valid_runs: u64) -> String {
        let measurement = match self {
            Self { runs: 0, .. } => {
                "This plan was edited or never measured, so check that it fails without the fix".into()
            }
            Self { failed: 0, runs } => {
                format!(
                    "When the test was saved, 0 of {runs} variations failed, so check that it fails without the fix"
                )
            }
            Self { failed, runs } => format!("When the test was saved, {failed} of {runs} variations failed"),
        };
        format!("the failure did not come back in {}. {measurement}", counted(valid_runs as usize, "valid variation"))
    }
}

impl fmt::Display for Rate {
    /// `35% (95% confidence: 18% to 57%)`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [min, max] = self.interval().map(|share| share * 100.0);
        write!(f, "{:.0}% (95% confidence: {min:.0}% to {max:.0}%)", self.share() * 100.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_failure_rate_of_few_runs_is_uncertain() {
        assert_eq!(Rate { failed: 7, runs: 20 }.to_string(), "35% (95% confidence: 18% to 57%)");
        assert_eq!(Rate { failed: 3, runs: 3 }.to_string(), "100% (95% confidence: 44% to 100%)");
        assert_eq!(Rate { failed: 0, runs: 10 }.to_string(), "0% (95% confidence: 0% to 28%)");
        assert_eq!(Rate::default().interval(), [0.0, 1.0]);
    }

    #[test]
    fn a_pass_is_doubtful_if_no_variation_has_ever_failed() {
        let is_doubtful = |failed, runs| Rate { failed, runs }.describe_pass(36).contains("check that it fails");
        assert!(is_doubtful(0, 0));
        assert!(is_doubtful(0, 3));
        assert!(!is_doubtful(1, 3));
    }
}
