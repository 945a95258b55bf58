//! The HTML report of a run: one file that needs no others.

mod anomalies;
mod bisection;
mod curves;
mod cycle;
mod details;
mod events;
mod faults;
mod header;
mod lamport;
mod load;
mod locks;
mod packed;
mod performance;
mod rounds;
mod timeline;

#[cfg(test)]
mod tests;

use std::time::Duration;

use maud::{Markup, html};
use rashomon_core::Time;
use rashomon_events::Events;
use rashomon_history::{History, Operation};
use rashomon_plan::PlayedRound;
use rashomon_verdict::VerdictFile;
use rashomon_verdict::describe::clip;
use rashomon_verdict::lamport::Lamport;
use rashomon_verdict::statistics::{FaultInterval, fault_intervals};

use crate::html::document;

/// The contents of a report.
#[derive(Clone, Copy, Debug)]
pub struct ReportInput<'a> {
    /// A short title: `raft register`.
    pub title: &'a str,
    /// The contents of `verdict.json`.
    pub verdict: &'a VerdictFile,
    /// All operations and faults of the run.
    pub history: &'a History,
    /// The settings of the run as names and values, the most important first: `("seed", "7")`.
    pub plan: &'a [(&'a str, String)],
    /// Links to other files, with label and relative path: `("n1", "nodes/n1/node.log")`.
    pub links: &'a [(String, String)],
    /// The events of a run of real servers, with those of the history.
    pub events: Option<&'a Events>,
    /// The messages of the run, if they were recorded.
    pub lamport: Option<&'a Lamport>,
    /// The lease duration of a lock service, if it has leases.
    pub lease_ttl: Option<Duration>,
    /// What happened in the rounds of the scenario, if it has any.
    pub rounds: &'a [PlayedRound],
}

/// The input of all sections.
struct Page<'a> {
    input: &'a ReportInput<'a>,
    operations: &'a [Operation],
    faults: Vec<FaultInterval>,
    /// The time of the last event.
    end: Time,
}

/// The scripts of the page, in the order in which they need each other.
const SCRIPTS: [&str; 9] = [
    include_str!("../../assets/format.js"),
    include_str!("../../assets/operations.js"),
    include_str!("../../assets/tracks.js"),
    include_str!("../../assets/clients.js"),
    include_str!("../../assets/overview.js"),
    include_str!("../../assets/timeline.js"),
    include_str!("../../assets/gestures.js"),
    include_str!("../../assets/events.js"),
    include_str!("../../assets/report.js"),
];

/// Renders the report. Styles, scripts and data are part of the page, and it needs no network.
///
/// The page has at most 20 MB, and 8 MB for events: it contains up to a million operations, and long texts and lists are shortened.
#[must_use]
pub fn render(input: &ReportInput<'_>) -> String {
    let operations = input.history.operations();
    let client_times = operations.iter().map(|operation| operation.completed.unwrap_or(operation.invoked));
    let marks = input.lamport.iter().flat_map(|lamport| lamport.marks.iter().map(|mark| mark.at));
    let last_event = input.events.and_then(|events| events.list.last()).map(|last| last.time);
    let end = client_times.chain(input.history.nemesis().map(|event| event.time)).chain(marks).chain(last_event).max();
    let page = Page { input, operations, faults: fault_intervals(input.history), end: end.unwrap_or_default() };
    let verdict = input.verdict.verdict.as_str().to_uppercase();
    let title = format!("{verdict}: {} · {}", clip(&input.verdict.summary, 200), input.title);
    document(&title, "", &SCRIPTS, &page.body())
}

impl Page<'_> {
    fn body(&self) -> Markup {
        html! {
            (self.header())
            main {
                (self.bisection())
                // The timeline shows a proof that consists of operations, but not a crash.
                @if self.input.verdict.witness.is_empty() {
                    (self.anomalies()) (self.first_trail()) (self.timeline()) (self.rounds()) (self.events())
                } @else {
                    (self.first_trail()) (self.timeline()) (self.rounds()) (self.events()) (self.anomalies())
                }
                (self.server_logs())
                (self.messages())
                (self.tiles())
                (self.curves())
                (self.performance())
                (self.load())
                (self.fault_table())
                (self.exits_and_restarts())
                (self.goals())
                (self.checkers())
                (self.plan())
                (self.command())
            }
            footer {
                (self.files())
                p { "Rashomon " (self.input.verdict.rashomon_version) " · " @if self.has_times() { "times are seconds since the start of the run" } @else { "the history has no times" } }
            }
        }
    }

    /// Whether the page has only some of the operations that the statistics count.
    fn is_excerpt(&self) -> bool {
        let statistics = &self.input.verdict.statistics;
        !statistics.curves.is_empty() && (self.operations.len() as u64) < statistics.operations.total
    }

    fn has_times(&self) -> bool {
        self.input.history.has_times()
    }
}
