//! Outcomes and latencies by call and by node.

use std::collections::BTreeMap;

use maud::{Markup, html};
use rashomon_history::Outcome;
use rashomon_verdict::describe::{clip, count, duration};
use rashomon_verdict::statistics::{OutcomeCounts, Quantiles};

use super::Page;
use super::details::shortened;

/// Rows of the table for calls, and for nodes.
const MAX_ROWS: usize = 60;
/// The width of the pictures of latencies.
const PICTURE_PX: f64 = 180.0;

struct Row<'a> {
    name: &'a str,
    counts: OutcomeCounts,
    /// Latencies of the successful operations.
    latency: Option<Quantiles>,
}

impl Page<'_> {
    pub(super) fn performance(&self) -> Markup {
        let statistics = &self.input.verdict.statistics;
        let calls = statistics.by_f.iter().take(MAX_ROWS);
        let calls: Vec<Row<'_>> =
            calls.map(|(f, call)| Row { name: f, counts: call.operations, latency: call.latency.ok }).collect();
        let mut by_node = self.latencies_by_node();
        let nodes = statistics.by_node.iter().take(MAX_ROWS);
        let nodes: Vec<Row<'_>> = nodes
            .map(|(node, counts)| Row {
                name: node,
                counts: *counts,
                latency: by_node.get_mut(node.as_str()).and_then(|latencies| Quantiles::of(latencies)),
            })
            .collect();
        let all = [Row { name: "all", counts: statistics.operations, latency: statistics.latency.ok }];
        let scale = Scale::of(all.iter().chain(&calls).chain(&nodes));
        html! {
            section id="operations-table" aria-labelledby="performance-title" {
                h2 id="performance-title" { "Operations" }
                div.scroll tabindex="0" role="group" aria-label="Outcomes and latencies" {
                    table.performance {
                        thead {
                            tr {
                                td {} th.number { "ok" } th.number { "fail" } th.number { "info" }
                                @if scale.is_some() { th.number { "p50" } th.number { "p99" } th.number { "Max" } th { "Latency, logarithmic" } }
                            }
                        }
                        @for (title, rows) in [("", &all[..]), ("By call", &calls), ("By node", &nodes)] {
                            @if title.is_empty() || rows.len() > 1 { tbody {
                                @if !title.is_empty() { tr { th colspan="8" scope="rowgroup" { (title) } } }
                                @for row in rows { (row.markup(scale)) }
                            } }
                        }
                    }
                }
                p.note { "ok: succeeded. fail: did not take effect. info: the outcome is unknown, for example after a timeout." @if scale.is_some() { " Latencies are those of successful operations." } }
                (shortened(MAX_ROWS, statistics.by_node.len(), "verdict.json"))
                @if !statistics.errors.is_empty() {
                    h3 { "Most frequent errors" }
                    table.errors { tbody { @for error in &statistics.errors { tr { td.number { (count(error.count)) } td.text { (clip(&error.error, 200)) (error.similar()) } } } } }
                }
            }
        }
    }

    fn latencies_by_node(&self) -> BTreeMap<&str, Vec<u64>> {
        let mut latencies: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
        for operation in self.operations.iter().filter(|_| self.has_times() && !self.is_excerpt()) {
            if let (Some(node), Some(completed), Outcome::Ok(_)) =
                (&operation.node, operation.completed, &operation.outcome)
            {
                latencies.entry(node).or_default().push(completed.0 - operation.invoked.0);
            }
        }
        latencies
    }
}

impl Row<'_> {
    fn markup(&self, scale: Option<Scale>) -> Markup {
        html! {
            tr {
                th.word scope="row" { (clip(self.name, 60)) }
                @for number in [self.counts.ok, self.counts.fail, self.counts.info] { td.number.zero[number == 0] { (count(number)) } }
                @match (scale, self.latency) {
                    (Some(scale), Some(latency)) => {
                        @for time in [latency.p50_ns, latency.p99_ns, latency.max_ns] { td.number { (duration(time)) } }
                        td { (scale.picture(latency)) }
                    }
                    (Some(_), None) => td colspan="4" {},
                    (None, _) => {}
                }
            }
        }
    }
}

/// A logarithmic scale that all rows share.
#[derive(Clone, Copy)]
struct Scale {
    low: f64,
    high: f64,
}

impl Scale {
    fn of<'a>(rows: impl Iterator<Item = &'a Row<'a>>) -> Option<Self> {
        let latencies: Vec<Quantiles> = rows.filter_map(|row| row.latency).collect();
        let low = latencies.iter().map(|latency| latency.p50_ns).min()?;
        let high = latencies.iter().map(|latency| latency.max_ns).max()?;
        Some(Self { low: (low.max(1) as f64 / 2.0).ln(), high: (high.max(2) as f64).ln() })
    }

    fn x(self, time_ns: u64) -> f64 {
        ((time_ns.max(1) as f64).ln() - self.low) / (self.high - self.low) * (PICTURE_PX - 4.0)
    }

    /// A bar from the median to the 99th percentile, and a line to the maximum.
    fn picture(self, latency: Quantiles) -> Markup {
        let [p50, p99, max] = [latency.p50_ns, latency.p99_ns, latency.max_ns].map(|time| self.x(time));
        html! {
            svg.latency width=(PICTURE_PX) height="14" aria-hidden="true" {
                line x1=(format!("{p50:.1}")) x2=(format!("{max:.1}")) y1="7" y2="7" {}
                rect x=(format!("{p50:.1}")) y="3" width=(format!("{:.1}", (p99 - p50).max(2.0))) height="8" rx="2" {}
            }
        }
    }
}
