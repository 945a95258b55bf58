//! The choices that the scenario `timed` makes in each environment.

use rashomon_core::Rng;
use rashomon_nemesis::{FaultKind, ScheduleOptions};

/// Few kinds are as likely as many: some bugs need two kinds and no others. `all` must not be empty.
pub(super) fn random_subset(all: &[FaultKind], rng: &mut Rng) -> Vec<FaultKind> {
    let percent = rng.pick(&[25, 25, 50, 75]);
    match rng.below(20) {
        0 => Vec::new(),
        1..=3 => vec![rng.pick(all)],
        _ => all.iter().copied().filter(|_| rng.chance(percent)).collect(),
    }
}

/// How often faults hit the leader, and how often two of them at once. In some runs the leader is the preferred target.
pub(super) fn random_aim(options: ScheduleOptions, rng: &mut Rng) -> ScheduleOptions {
    ScheduleOptions {
        leader_percent: rng.pick(&[20, 20, 50, 80]),
        companion_percent: rng.pick(&[0, 0, 30, 80]),
        ..options
    }
}
