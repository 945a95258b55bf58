//! Whether another plan fails as often as the original.

use rashomon_plan::Rate;

/// A plan is accepted at these odds that it fails as often as the original, not half as often.
const ACCEPT: f64 = 8.0;
/// A plan is rejected at these odds.
const REJECT: f64 = 0.25;

/// Decides whether a plan fails as often as the original: a sequential probability ratio test (Wald, 1945) against half of the rate.
///
/// Each failure doubles the odds, and each run without it lowers them, the more the higher the rate of the original is. A plan that
/// fails as often is rejected in at most a quarter of the cases, and one that fails half as often is accepted in at most an eighth. A plan
/// that never fails is rejected after 2 runs if the original always failed, and after about `1.9 / rate` runs if it rarely did.
pub(crate) struct Comparison {
    /// The rate of the original.
    rate: f64,
    odds: f64,
}

impl Comparison {
    /// A comparison with a plan that failed at least once.
    #[expect(clippy::cast_precision_loss, reason = "there are few runs")]
    pub(crate) fn with(original: Rate) -> Self {
        // Three failures of three runs don't show that the plan always fails.
        Self { rate: original.failed as f64 / (original.runs + 1) as f64, odds: 1.0 }
    }

    /// Adds a run. Returns whether the plan is accepted, as soon as that is decided.
    pub(crate) fn add(&mut self, has_failed: bool) -> Option<bool> {
        self.odds *= if has_failed { 2.0 } else { (1.0 - self.rate) / (1.0 - self.rate / 2.0) };
        (self.odds >= ACCEPT).then_some(true).or((self.odds <= REJECT).then_some(false))
    }
}

#[cfg(test)]
mod tests {
    use rashomon_core::Rng;

    use super::*;

    /// Whether a plan that fails in `percent` of its runs is accepted, and after how many runs.
    fn compared(original: Rate, percent: f64, rng: &mut Rng) -> (bool, u32) {
        let mut comparison = Comparison::with(original);
        let mut runs = 0;
        loop {
            runs += 1;
            let has_failed = (rng.below(100_000) as f64) < percent * 1000.0;
            if let Some(accepted) = comparison.add(has_failed) {
                return (accepted, runs);
            }
        }
    }

    #[test]
    fn plans_that_fail_as_often_are_accepted_and_those_that_fail_half_as_often_are_not() {
        let mut rng = Rng::from_seed(1);
        for original in [(3, 3), (3, 5), (3, 9), (3, 29)].map(|(failed, runs)| Rate { failed, runs }) {
            let percent = 100.0 * original.failed as f64 / (original.runs + 1) as f64;
            let mut accepted =
                |percent| (0..2000).filter(|_| compared(original, percent, &mut rng).0).count() as f64 / 2000.0;
            assert!(accepted(percent) > 0.73, "{original:?}");
            assert!(accepted(percent / 2.0) < 0.14, "{original:?}");
        }
    }

    #[test]
    fn a_plan_that_never_fails_needs_few_runs() {
        let mut rng = Rng::from_seed(1);
        let mut runs = |failed, runs| compared(Rate { failed, runs }, 0.0, &mut rng);
        assert_eq!((runs(3, 3), runs(3, 5), runs(3, 9)), ((false, 2), (false, 4), (false, 8)));
    }
}
