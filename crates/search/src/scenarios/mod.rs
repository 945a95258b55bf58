//! Scenarios: the ways in which a run combines faults and requests.
//!
//! To add one, write a file with a [`Scenario`], and list it in [`ALL`]. A program can also pass its own to
//! [`RandomSearch::with_scenario`](crate::RandomSearch::with_scenario).

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod aimed_crashes;
mod calls;
mod crashes;
mod deploys;
pub(crate) mod draft;
mod drawn;
mod long_outage;
mod races;
mod redelivery;
mod relay;
mod thresholds;
pub(crate) mod timing;

use rashomon_plan::PlanError;
use rashomon_system::Environment;

pub(crate) use crashes::maybe_add_early_crash;
pub use draft::Draft;
pub(crate) use races::RACES;
pub use rashomon_nemesis::Event;
pub use rashomon_nemesis::rounds::{Delay, FaultName, Gate, NodeChoice, NodeName, Request, Round};
use timing::Timing;

/// The built-in scenarios.
pub static ALL: [Scenario; 13] = [
    TIMED,
    relay::RELAY,
    drawn::DRAWN,
    drawn::REPAIRS,
    long_outage::LONG_OUTAGE,
    crashes::QUICK_CRASHES,
    crashes::HELD_CRASHES,
    crashes::CRASH_IN_RECOVERY,
    aimed_crashes::AIMED_CRASHES,
    RACES,
    redelivery::REDELIVERY,
    calls::CALLS,
    deploys::DEPLOYS,
];

/// It follows all options for faults, and so fits every run.
pub(crate) const TIMED: Scenario = Scenario::new(
    "timed",
    "independent faults at random times, under a steady load",
    |draft| match draft.own_servers() {
        // There it also aims faults at rare events inside the servers.
        _ if draft.is_in_process() => 90,
        1 => 25,
        _ => 10,
    },
    |_| {},
)
.with_timing(Timing { has_independent_faults: true, held_crash_percent: 50, ..Timing::DEFAULT });

/// 2^64 divided by the golden ratio. Its multiples are spread more evenly than random numbers.
const GOLDEN_STEP: u64 = 0x9e37_79b9_7f4a_7c15;

/// Chooses the faults and requests of a run. It only runs while the plan is made, so a saved plan does not need it.
#[derive(Clone, Copy)]
pub struct Scenario {
    /// The name for `--scenario` and in summaries.
    pub name: &'static str,
    /// One line for `rashomon list scenarios`.
    pub description: &'static str,
    pub(crate) weight: fn(&Draft) -> u32,
    pub(crate) build: fn(&mut Draft),
    /// `None` if it has rounds instead of a schedule.
    pub(crate) timing: Option<Timing>,
    pub(crate) focus: Focus,
}

/// What the rounds of a scenario are about. That decides which settings its runs change, and whether they aim with the map.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Focus {
    /// They matter most in the default modes of a system.
    Elections,
    /// With the default settings, a few hundred small writes rarely create or resize a file.
    Files,
    /// Elections and repairs, in any order.
    Replication,
    /// A node only needs a snapshot if the thresholds are small, and its transfer only has parts if the values are large.
    Repairs,
    /// A server only flushes or compacts its data in another service if its thresholds are small.
    Calls,
}

impl Scenario {
    /// `weight` returns about the percentage of the seeds that the scenario should get, or 0 if it does not fit the system.
    /// `build` [adds the rounds](Draft::add_round), and must take all its random choices from the draft.
    #[must_use]
    pub const fn new(
        name: &'static str,
        description: &'static str,
        weight: fn(&Draft) -> u32,
        build: fn(&mut Draft),
    ) -> Self {
        Self { name, description, weight, build, timing: None, focus: Focus::Elections }
    }

    const fn with_focus(self, focus: Focus) -> Self {
        Self { focus, ..self }
    }

    const fn with_timing(self, timing: Timing) -> Self {
        Self { timing: Some(timing), ..self }
    }

    pub(crate) fn named(name: &str) -> Result<Self, PlanError> {
        ALL.into_iter().find(|scenario| scenario.name == name).ok_or_else(|| {
            let known = ALL.map(|scenario| scenario.name).join(", ");
            PlanError::Impossible(format!("there is no scenario {name:?}; use one of {known}"))
        })
    }

    /// A few consecutive seeds already have each scenario about as often as its weight says. Seed 1 has the first one.
    pub(crate) fn of_seed(draft: &Draft, seed: u64) -> Self {
        let weight =
            |scenario: Self| if scenario.can_run_in(draft.plan.environment()) { (scenario.weight)(draft) } else { 0 };
        let weights = ALL.map(weight).map(u128::from);
        let fraction = seed.wrapping_sub(1).wrapping_mul(GOLDEN_STEP);
        let mut position = (u128::from(fraction) * weights.iter().sum::<u128>()) >> u64::BITS;
        for (scenario, weight) in ALL.into_iter().zip(weights) {
            if position < weight {
                return scenario;
            }
            position -= weight;
        }
        TIMED
    }

    /// The in-process simulation plays no rounds.
    pub(crate) fn can_run_in(&self, environment: Environment) -> bool {
        self.timing.is_some() || environment.has_real_servers()
    }

    pub(crate) fn has_independent_faults(&self) -> bool {
        self.timing.is_some_and(|timing| timing.has_independent_faults)
    }
}
