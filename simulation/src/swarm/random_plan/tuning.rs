//! Random limits, sizes and intervals of the servers.

use std::collections::BTreeMap;

use rashomon_harness::{Simulator, Tunable};
use rashomon_random::Rng;

/// Changes none, a few or many of the tunables: a tight limit hides what only happens beyond it.
pub(super) fn random_tuning(simulator: &dyn Simulator, rng: &mut Rng) -> BTreeMap<String, u64> {
    let percent = rng.pick(&[0, 20, 50]);
    let all = simulator.tunables().into_iter().chain([Tunable::SEGMENT_BYTES]);
    all.filter_map(|Tunable { name, values }| rng.chance(percent).then(|| (name.to_owned(), rng.pick(values))))
        .collect()
}
