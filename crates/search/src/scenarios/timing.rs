//! What a scenario with a schedule needs besides its own faults.

#[derive(Clone, Copy)]
pub(crate) struct Timing {
    /// Whether the faults are random ones that follow the user's options, instead of those of the scenario.
    pub(crate) has_independent_faults: bool,
    /// Whether the run is short and busy, and preempts threads from start to end. It gets no further outages.
    pub(crate) is_about_races: bool,
    /// Whether the run takes the whole default time of the system.
    pub(crate) needs_full_time: bool,
    /// Whether a cluster may get very few requests.
    pub(crate) allows_low_rate: bool,
    /// The share of the runs with a burst of requests. Such a run costs several times as much as the others.
    pub(crate) burst_percent: u32,
    pub(crate) bursts_at_first_fault: bool,
    /// The share of the runs whose kills and power losses wait for a hold, which makes them late.
    pub(crate) held_crash_percent: u32,
}

impl Timing {
    pub(crate) const DEFAULT: Self = Self {
        has_independent_faults: false,
        is_about_races: false,
        needs_full_time: false,
        allows_low_rate: true,
        burst_percent: 6,
        bursts_at_first_fault: false,
        held_crash_percent: 0,
    };
    pub(super) const RACES: Self =
        Self { is_about_races: true, burst_percent: 0, held_crash_percent: 50, ..Self::DEFAULT };
}
