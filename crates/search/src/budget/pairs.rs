//! Covers all pairs of setting values in few runs. It is the greedy method of Cohen et al., *The AETG System* (TSE 1997): among some
//! random candidates, take the one with the most new pairs.

use std::collections::{BTreeSet, VecDeque};

/// A plan is compared with this many earlier candidates, which were skipped for that.
const CANDIDATES: usize = 4;

/// The workload, and the value of each setting, as in `fsync=no`. The order is the same in all plans.
pub(super) type Configuration = Vec<String>;

#[derive(Default)]
pub(super) struct PairCoverage {
    covered: BTreeSet<(String, String)>,
    /// The numbers of new pairs of the last candidates since a run has started.
    candidates: VecDeque<usize>,
    runs: u64,
}

impl PairCoverage {
    /// Notes a candidate, and returns whether it has as many new pairs as any recent one. In the end, all have none.
    pub(super) fn is_best(&mut self, candidate: &Configuration) -> bool {
        let new_pairs = self.new_pairs(candidate);
        let is_best = self.candidates.len() == CANDIDATES && self.candidates.iter().all(|other| *other <= new_pairs);
        self.candidates.push_front(new_pairs);
        self.candidates.truncate(CANDIDATES);
        is_best
    }

    pub(super) fn add_run(&mut self, configuration: &Configuration) {
        self.covered.extend(pairs(configuration));
        self.candidates.clear();
        self.runs += 1;
    }

    pub(super) fn runs(&self) -> u64 {
        self.runs
    }

    fn new_pairs(&self, configuration: &Configuration) -> usize {
        pairs(configuration).filter(|pair| !self.covered.contains(pair)).count()
    }
}

fn pairs(values: &[String]) -> impl Iterator<Item = (String, String)> {
    let with_earlier =
        move |index: usize| values[..index].iter().map(move |other| (other.clone(), values[index].clone()));
    (0..values.len()).flat_map(with_earlier)
}

#[cfg(test)]
mod tests {
    use rashomon_core::Rng;

    use super::*;

    /// For eight settings with three values each.
    fn runs_for_all_pairs(seed: u64, skips: bool) -> usize {
        let mut rng = Rng::from_seed(seed);
        let mut coverage = PairCoverage::default();
        let mut runs = 0;
        while coverage.covered.len() < 28 * 9 {
            let candidate = Vec::from_iter((0..8).map(|setting| format!("{setting}={}", rng.below(3))));
            if !skips || coverage.is_best(&candidate) {
                coverage.add_run(&candidate);
                runs += 1;
            }
        }
        runs
    }

    #[test]
    fn all_pairs_take_fewer_runs_than_by_chance() {
        let total = |skips| (0..20).map(|seed| runs_for_all_pairs(seed, skips)).sum::<usize>();
        assert!(total(true) * 4 < total(false) * 3, "{} against {}", total(true), total(false));
    }
}
