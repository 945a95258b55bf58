//! A measurement over the time of a run of any length, in a bounded number of steps.

use rashomon_core::Time;
use serde::{Deserialize, Serialize};

use crate::describe::{bytes, count, duration};

const SECOND_NS: u64 = 1_000_000_000;
const MAX_STEPS: u64 = 300;

/// One measurement over time.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Curve {
    /// What was measured: `Memory of n1`.
    pub name: String,
    /// The unit of the values.
    pub unit: Unit,
    /// The length of a step: a second times a power of two. The first step begins with the run.
    pub step_ns: u64,
    /// For each step, the mean of a rate or the maximum of anything else; `None` without a measurement.
    pub values: Vec<Option<u64>>,
}

/// The unit of a [`Curve`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Unit {
    /// Operations per second.
    PerSecond,
    /// A latency.
    Nanoseconds,
    /// Memory or disk space.
    Bytes,
    /// A plain number.
    Count,
}

impl Unit {
    /// The value for people: `1.50 MiB`.
    pub fn format(self, value: u64) -> String {
        match self {
            Self::Count => count(value),
            Self::PerSecond => format!("{}/s", count(value)),
            Self::Nanoseconds => duration(value),
            Self::Bytes => bytes(value),
        }
    }
}

impl Curve {
    /// A curve without measurements.
    #[must_use]
    pub fn new(name: impl Into<String>, unit: Unit) -> Self {
        Self { name: name.into(), unit, step_ns: SECOND_NS, values: Vec::new() }
    }

    /// Adds a measurement. If there would be too many steps, their length doubles.
    pub fn add(&mut self, time: Time, value: u64) {
        let is_count = self.unit == Unit::PerSecond;
        let merge = |one: u64, other: u64| if is_count { one + other } else { one.max(other) };
        while time.0 / self.step_ns >= MAX_STEPS {
            self.values = self.values.chunks(2).map(|pair| pair.iter().flatten().copied().reduce(merge)).collect();
            self.step_ns *= 2;
        }
        let step = (time.0 / self.step_ns) as usize;
        self.values.resize(self.values.len().max(step + 1), None);
        self.values[step] = Some(merge(self.values[step].unwrap_or(0), value));
    }

    /// Turns the numbers of operations in each step into rates.
    pub(super) fn per_second(mut self) -> Self {
        self.values.iter_mut().flatten().for_each(|count| *count = count.div_ceil(self.step_ns / SECOND_NS));
        self
    }
}
