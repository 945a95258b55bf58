//! The report of checking a property.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::report::{AnomalyKind, Claim, Damage, Verdict, WitnessOperation};

/// The maximum number of anomalies of one kind in a report. All anomalies are counted.
pub const MAX_LISTED: usize = 16;

/// The result of a check, with its evidence and statistics.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct PropertyReport {
    /// The name of the property.
    pub property: &'static str,
    /// It is only valid if some operations could have violated the property.
    #[serde(flatten, serialize_with = "Verdict::serialize_briefly")]
    pub verdict: Verdict<(), (), ()>,
    /// The amount of damage, if the history violates the property and the amount is known exactly.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub damage: Option<Damage>,
    /// The anomalies that violate the property, the earliest first; at most [`MAX_LISTED`] of each kind.
    pub anomalies: Vec<PropertyAnomaly>,
    /// Anomalies that the checked property allows, such as stale elements of a set that need not be linearizable; at
    /// most [`MAX_LISTED`] of each kind.
    pub allowed: Vec<PropertyAnomaly>,
    /// Counts by name. All anomalies are counted under the names of their kinds, even if the report does not show them.
    pub counts: BTreeMap<&'static str, u64>,
    /// Statistics and measurements of the check.
    pub statistics: PropertyStatistics,
}

/// An anomaly, with a few operations that show it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct PropertyAnomaly {
    /// The kind.
    pub kind: AnomalyKind,
    /// The object that has the anomaly; `None` if the anomaly concerns all objects.
    pub object: Option<String>,
    /// The operations, by invocation.
    pub operations: Vec<WitnessOperation>,
    /// The explanation in plain sentences.
    pub explanation: String,
    /// What the explanation states about the whole history.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub claims: Vec<Claim>,
}

/// Statistics and measurements of a check.
#[derive(Clone, PartialEq, Debug, Default, Serialize)]
pub struct PropertyStatistics {
    /// The number of operations.
    pub operations: usize,
    /// The number of objects that they use.
    pub objects: usize,
    /// An estimate of the peak memory of the check in bytes, without the history itself.
    pub peak_memory_bytes: usize,
    /// The wall time of the check, in seconds.
    pub check_seconds: f64,
    /// Latencies by name in nanoseconds, such as the time until all reads returned an element.
    pub latencies_ns: BTreeMap<&'static str, Quantiles>,
}

/// A distribution.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Quantiles {
    /// The number of values.
    pub count: u64,
    /// The smallest value.
    pub min: u64,
    /// Half of the values are not larger.
    pub p50: u64,
    /// 95% of the values are not larger.
    pub p95: u64,
    /// 99% of the values are not larger.
    pub p99: u64,
    /// The largest value.
    pub max: u64,
}

impl Quantiles {
    /// The quantiles of the values, which are sorted in place; `None` if there are no values.
    pub(super) fn of(values: &mut [u64]) -> Option<Self> {
        values.sort_unstable();
        let last = values.len().checked_sub(1)?;
        let at = |percent: usize| values[(values.len() * percent).div_ceil(100) - 1];
        Some(Self {
            count: values.len() as u64,
            min: values[0],
            p50: at(50),
            p95: at(95),
            p99: at(99),
            max: values[last],
        })
    }
}
