//! When the violation became likely.

use maud::{Markup, html};
use rashomon_verdict::describe::clip;

use super::Page;
use crate::chart::failure_chart;

const MAX_FAULTS: usize = 200;

impl Page<'_> {
    /// The result of `rashomon bisect`; empty for other runs.
    pub(super) fn bisection(&self) -> Markup {
        let Some(bisection) = &self.input.verdict.bisection else { return html! {} };
        html! {
            section id="bisection" aria-labelledby="bisection-title" {
                h2 id="bisection-title" { "When did it go wrong?" }
                p { (clip(&bisection.summary, 600)) }
                (failure_chart(bisection, self.faults.iter().take(MAX_FAULTS).cloned().collect(), self.end))
                p.note {
                    "For each point, the run was repeated up to that time. It then continued with other latencies, thread schedules and faults. "
                    "The chart shows how many of these runs had the same kind of violation."
                }
                @if !bisection.log_lines.is_empty() { h3 { "Server logs around the rise" } (self.log_table(&bisection.log_lines)) }
            }
        }
    }
}
