//! The charts of a long run, from its start to its end.

use maud::{Markup, html};
use rashomon_core::Time;
use rashomon_verdict::describe::clip;

use super::Page;
use crate::chart::curve_chart;

/// More faults would color the whole chart.
const MAX_FAULTS: usize = 100;

impl Page<'_> {
    pub(super) fn curves(&self) -> Markup {
        let verdict = self.input.verdict;
        let statistics = &self.input.verdict.statistics;
        let end = self.end.max(Time(statistics.started_ns.0.saturating_add(statistics.duration_ns)));
        let faults = if self.faults.len() <= MAX_FAULTS { &self.faults[..] } else { &[] };
        let violation = verdict.witness.iter().map(|operation| operation.invoked_ns).max();
        html! {
            @if !statistics.curves.is_empty() && self.has_times() {
                section id="curves" aria-labelledby="curves-title" {
                    h2 id="curves-title" { "Whole run" }
                    p.note {
                        "Each chart has its own scale."
                        @if !faults.is_empty() { " Faults are shaded." }
                        @if violation.is_some() { " The dashed line is the first violation." }
                    }
                    @for curve in statistics.curves.iter().filter(|curve| curve.values.iter().any(|value| *value > Some(0))) {
                        figure.run { figcaption { (clip(&curve.name, 80)) } (curve_chart(curve, faults, violation, end)) }
                    }
                }
            }
        }
    }
}
