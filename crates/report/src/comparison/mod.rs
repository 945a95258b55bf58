//! Comparison of several runs.

mod cap;
mod page;
mod terminal;

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use rashomon_core::Time;
use rashomon_history::{History, Outcome};
use rashomon_verdict::VerdictFile;
use rashomon_verdict::describe::duration;
use rashomon_verdict::statistics::fault_intervals;

pub use page::comparison_page;
pub use terminal::comparison_table;

/// One of the compared runs.
#[derive(Clone, Debug)]
pub struct Compared<'a> {
    /// The system, with the settings that differ from the other runs: `etcd`, `zookeeper reads=plain`.
    pub name: String,
    /// A short description of the run: `register under partition,kill, 3 nodes, 10 clients`.
    pub what: String,
    /// The contents of `verdict.json`.
    pub verdict: &'a VerdictFile,
    /// All operations and faults of the run.
    pub history: &'a History,
    /// Whether partitions cut clients off together with their node.
    pub cuts_clients: bool,
    /// The path of the run's own report, relative to the comparison page.
    pub link: Option<String>,
}

/// The compared figures of a run. Those about faults leave out the final reads, which come after all faults.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Figures {
    /// The number of anomalies of each kind.
    anomalies: BTreeMap<String, u64>,
    per_second: f64,
    p50_ns: Option<u64>,
    p99_ns: Option<u64>,
    during_faults: Share,
    without_faults: Share,
    longest_without_ok_ns: Option<u64>,
    recovery: Recovery,
}

/// Successful operations among all operations.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
struct Share {
    ok: u64,
    total: u64,
}

/// The time from the end of a fault to the next successful operation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Recovery {
    /// No fault ended while clients sent requests.
    None,
    /// The longest recovery time of all faults.
    Slowest(u64),
    /// After one of the faults no operation succeeded any more.
    Never,
}

impl Figures {
    pub(crate) fn of(compared: &Compared<'_>) -> Self {
        let statistics = &compared.verdict.statistics;
        let mut anomalies = BTreeMap::new();
        for anomaly in &compared.verdict.anomalies {
            *anomalies.entry(anomaly.kind.clone()).or_default() += 1;
        }
        let (during_faults, without_faults) = shares(compared.history);
        Self {
            anomalies,
            per_second: statistics.acknowledged_per_second,
            p50_ns: statistics.latency.ok.map(|latency| latency.p50_ns),
            p99_ns: statistics.latency.ok.map(|latency| latency.p99_ns),
            during_faults,
            without_faults,
            longest_without_ok_ns: statistics.longest_without_ok.map(|window| window.length_ns()),
            recovery: recovery(compared),
        }
    }

    fn anomalies_text(&self) -> String {
        let kinds: Vec<String> = self
            .anomalies
            .iter()
            .map(|(kind, count)| if *count == 1 { kind.clone() } else { format!("{kind} ×{count}") })
            .collect();
        if kinds.is_empty() { "none".into() } else { kinds.join(", ") }
    }

    fn recovery_text(&self) -> String {
        match self.recovery {
            Recovery::None => "-".into(),
            Recovery::Slowest(ns) => duration(ns),
            Recovery::Never => "never".into(),
        }
    }
}

impl Share {
    fn text(self) -> String {
        let per_mille = (self.ok * 1000).checked_div(self.total);
        per_mille.map_or_else(|| "-".into(), |share| format!("{}.{} %", share / 10, share % 10))
    }
}

/// The share of successful operations among those invoked during faults, and among all others.
fn shares(history: &History) -> (Share, Share) {
    let faults: Vec<(Time, Time)> = fault_intervals(history)
        .into_iter()
        .filter(|fault| fault.failed.is_none())
        .map(|fault| (fault.started_at, fault.ended_by(Time(u64::MAX))))
        .collect();
    let mut during = Share::default();
    let mut without = Share::default();
    for operation in history.operations().iter().filter(|operation| !operation.is_final) {
        let is_during = faults.iter().any(|(started_at, ended)| (*started_at..=*ended).contains(&operation.invoked));
        let share = if is_during { &mut during } else { &mut without };
        share.ok += u64::from(matches!(operation.outcome, Outcome::Ok(_)));
        share.total += 1;
    }
    (during, without)
}

fn recovery(compared: &Compared<'_>) -> Recovery {
    let ended: Vec<u64> = fault_intervals(compared.history)
        .iter()
        .filter(|fault| fault.ended.is_some())
        .map(|fault| fault.number)
        .collect();
    let after: Vec<Option<u64>> = compared
        .verdict
        .statistics
        .availability
        .iter()
        .filter(|fault| ended.contains(&fault.fault))
        .map(|fault| fault.ok_after_ns)
        .collect();
    match after.iter().flatten().max() {
        _ if after.contains(&None) => Recovery::Never,
        Some(slowest) => Recovery::Slowest(*slowest),
        None => Recovery::None,
    }
}

fn time(ns: Option<u64>) -> String {
    ns.map_or_else(|| "-".into(), duration)
}
