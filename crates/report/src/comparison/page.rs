use std::collections::BTreeSet;

use maud::{Markup, html};
use rashomon_core::Time;
use rashomon_history::EventRef;
use rashomon_verdict::describe::clip;
use rashomon_verdict::statistics::fault_intervals;

use super::{Compared, Figures, time};
use crate::chart::{Chart, Scales};
use crate::html::{command, document, verdict_class};
use crate::palette::fault_color;

/// Steps of a chart.
const MAX_BUCKETS: u64 = 120;

/// An HTML page that compares runs. It needs no other files.
#[must_use]
pub fn comparison_page(title: &str, runs: &[Compared<'_>]) -> String {
    let figures: Vec<Figures> = runs.iter().map(Figures::of).collect();
    let end_of = |run: &Compared<'_>| run.history.events().last().map(EventRef::time).unwrap_or_default();
    let end = runs.iter().map(end_of).max().unwrap_or_default();
    let charts: Vec<Chart<'_>> = runs.iter().map(|run| chart(run, end)).collect();
    let scales = Scales::of(&charts, end);
    let kinds: BTreeSet<&str> = charts.iter().flat_map(Chart::kinds).collect();
    let body = html! {
        header { h1 { (title) } }
        main {
            (super::cap::chart(runs))
            (table(runs, &figures))
            h2 { "Successful operations over time" }
            p.legend {
                span.key { span.swatch.ok {} "successful operations" }
                @for kind in kinds { " " span.key { span.swatch style={ "background:var(--" (fault_color(kind)) ")" } {} (clip(kind, 40)) } }
            }
            @for (run, chart) in runs.iter().zip(&charts) {
                figure.run { figcaption { (clip(&run.name, 100)) " " span class=(verdict_class(run.verdict.verdict)) { (run.verdict.verdict) } } (chart.markup(&scales)) }
            }
            p.note { "All charts have the same scales. Point at a chart, tap it, or use Tab and the arrow keys to see the numbers." }
            h2 { "Verdicts" }
            @for run in runs {
                h3 { (clip(&run.name, 100)) ": " span class=(verdict_class(run.verdict.verdict)) { (run.verdict.verdict.as_str()) } }
                p { (clip(&run.verdict.reason, 1500)) }
                @for remark in &run.verdict.remarks { p.note { (clip(&remark.title, 200)) ": " (clip(&remark.text, 1000)) } }
                (command(&run.verdict.command))
            }
        }
        footer { "Rashomon " (env!("CARGO_PKG_VERSION")) }
    };
    document(title, include_str!("../../assets/comparison.css"), &[], &body)
}

fn chart<'a>(run: &'a Compared<'_>, end: Time) -> Chart<'a> {
    Chart::new(&run.name, run.history.operations(), fault_intervals(run.history), end, MAX_BUCKETS)
}

fn table(runs: &[Compared<'_>], figures: &[Figures]) -> Markup {
    html! {
        div.scroll tabindex="0" role="region" aria-label="Comparison of the runs" {
            table {
                thead {
                    tr {
                        th { "Run" } th { "Verdict" } th { "Anomalies" } th.number { "ok/s" } th.number { "p50" } th.number { "p99" }
                        th.number { "ok during faults" } th.number { "ok otherwise" } th.number { "Unavailable" } th.number { "Recovery" }
                    }
                }
                tbody {
                    @for (run, figures) in runs.iter().zip(figures) {
                        tr {
                            td { (name(run)) br; span.note { (clip(&run.what, 300)) } }
                            td { strong class=(verdict_class(run.verdict.verdict)) { (run.verdict.verdict.as_str()) } }
                            td.text { (figures.anomalies_text()) }
                            td.number { (format!("{:.0}", figures.per_second)) }
                            td.number { (time(figures.p50_ns)) }
                            td.number { (time(figures.p99_ns)) }
                            td.number { (figures.during_faults.text()) }
                            td.number { (figures.without_faults.text()) }
                            td.number { (time(figures.longest_without_ok_ns)) }
                            td.number { (figures.recovery_text()) }
                        }
                    }
                }
            }
        }
        p.note {
            "ok during faults, ok otherwise: share of successful operations. Unavailable: longest time without a successful operation "
            "while clients waited. Recovery: longest time from the end of a fault to the next successful operation. p50, p99: latency "
            "of successful operations."
        }
    }
}

fn name(run: &Compared<'_>) -> Markup {
    html! {
        @match &run.link {
            Some(link) => a href=(link) { strong { (clip(&run.name, 100)) } },
            None => strong { (clip(&run.name, 100)) },
        }
    }
}
