//! A cycle of transactions as SVG: boxes from top to bottom, with an arrow back from the last to the first.

use maud::{Markup, html};
use rashomon_verdict::describe::{clip, ellipsis, process_of};
use rashomon_verdict::{Anomaly, Cycle, CycleEdge, OperationRecord};

use super::Page;

/// Longer cycles show only their first and last transactions.
const MAX_TRANSACTIONS: usize = 12;
const BOX_LEFT_PX: usize = 120;
const BOX_WIDTH_PX: usize = 880;
const BOX_PX: usize = 44;
/// The space between two boxes, for the arrow and its reason.
const GAP_PX: usize = 62;
const ARROW_PX: usize = 28;
/// Characters that fit into a box.
const BOX_CHARS: usize = 124;
/// Characters that fit into a line of a reason.
const REASON_CHARS: usize = 116;

impl Page<'_> {
    /// The cycle of an anomaly, if it has one.
    pub(super) fn cycle(&self, anomaly: &Anomaly, anchor: &str) -> Markup {
        html! {
            @if let Some(cycle) = anomaly.cycle.as_ref().filter(|cycle| is_consistent(cycle)) { (draw(cycle, anchor, self.has_times())) }
        }
    }
}

/// In an edited file, edges may refer to missing transactions.
fn is_consistent(cycle: &Cycle) -> bool {
    let count = cycle.transactions.len();
    count > 0 && cycle.edges.len() == count && cycle.edges.iter().all(|edge| edge.from < count && edge.to < count)
}

fn draw(cycle: &Cycle, anchor: &str, has_times: bool) -> Markup {
    let shown = shown(cycle.transactions.len());
    let height = shown.len() * (BOX_PX + GAP_PX) + 20;
    html! {
        figure.cycle {
            div.scroll tabindex="0" role="group" aria-label="Cycle of transactions; scrolls sideways" {
                svg width=(BOX_LEFT_PX + BOX_WIDTH_PX + 20) height=(height) role="group" aria-label="Each transaction must come before the one that its arrow points to" {
                    defs {
                        marker id={ (anchor) "-arrow" } viewBox="0 0 10 10" refX="9" refY="5" markerWidth="8" markerHeight="8" orient="auto-start-reverse" {
                            path d="M 0 0 L 10 5 L 0 10 z" {}
                        }
                    }
                    @for (row, index) in shown.iter().enumerate() {
                        @match index {
                            Some(index) => {
                                (transaction(&cycle.transactions[*index], *index, row, has_times))
                                @if *index + 1 < cycle.transactions.len() { (arrow_down(&cycle.edges[*index], row, anchor)) }
                            }
                            None => { (left_out(cycle.transactions.len() + 1 - shown.len(), row, anchor)) }
                        }
                    }
                    (arrow_back(&cycle.edges[cycle.edges.len() - 1], shown.len(), anchor))
                }
            }
            figcaption { p.note {
                "Each transaction must come before the next one, which is a contradiction. ww: the next one overwrote its value; "
                "wr: the next one read its value; rw: it read a value that the next one overwrote; "
                "process, realtime: it ended before the next one began."
            } }
        }
    }
}

/// The index of the transaction in each row. `None` is the row that replaces the transactions in the middle.
fn shown(count: usize) -> Vec<Option<usize>> {
    if count <= MAX_TRANSACTIONS {
        return (0..count).map(Some).collect();
    }
    let half = MAX_TRANSACTIONS / 2;
    (0..half).map(Some).chain([None]).chain((count - half..count).map(Some)).collect()
}

fn top(row: usize) -> usize {
    10 + row * (BOX_PX + GAP_PX)
}

fn transaction(record: &OperationRecord, index: usize, row: usize, has_times: bool) -> Markup {
    let y = top(row);
    html! {
        g.transaction {
            rect x=(BOX_LEFT_PX) y=(y) width=(BOX_WIDTH_PX) height=(BOX_PX) rx="6" {}
            text.name x=(BOX_LEFT_PX + 12) y=(y + 18) { "T" (index + 1) ", " (process_of(record)) @if has_times { ", " (record.invoked_ns.to_string()) } }
            text x=(BOX_LEFT_PX + 12) y=(y + 35) { (ellipsis(&record.text, BOX_CHARS)) }
            title { (clip(&record.text, 2000)) }
        }
    }
}

fn label(edge: &CycleEdge) -> String {
    match &edge.key {
        Some(key) => format!("{} {}", edge.kind, ellipsis(key, 24)),
        None => edge.kind.clone(),
    }
}

fn arrow_down(edge: &CycleEdge, row: usize, anchor: &str) -> Markup {
    let from = top(row) + BOX_PX;
    let x = BOX_LEFT_PX + ARROW_PX;
    html! {
        g.edge {
            line x1=(x) x2=(x) y1=(from + 2) y2=(from + GAP_PX - 2) marker-end={ "url(#" (anchor) "-arrow)" } {}
            (reason(edge, from + 20))
        }
    }
}

/// The edge from the last transaction back to the first one, on the left side.
fn arrow_back(edge: &CycleEdge, rows: usize, anchor: &str) -> Markup {
    let first = top(0) + BOX_PX / 2;
    let last = top(rows - 1) + BOX_PX / 2;
    let path = if rows == 1 {
        let up = first - 12;
        let down = first + 12;
        format!("M {BOX_LEFT_PX} {down} C 40 {down} 40 {up} {} {up}", BOX_LEFT_PX - 2)
    } else {
        format!("M {BOX_LEFT_PX} {last} C 30 {last} 30 {first} {} {first}", BOX_LEFT_PX - 2)
    };
    html! {
        g.edge.back {
            path.line d=(path) marker-end={ "url(#" (anchor) "-arrow)" } {}
            (reason(edge, top(rows - 1) + BOX_PX + 20))
        }
    }
}

fn reason(edge: &CycleEdge, y: usize) -> Markup {
    let x = BOX_LEFT_PX + ARROW_PX + 14;
    html! {
        text.kind x=(x) y=(y) { "T" (edge.from + 1) " before T" (edge.to + 1) ": " (label(edge)) }
        text x=(x) y=(y + 17) { (ellipsis(&edge.reason, REASON_CHARS)) title { (clip(&edge.reason, 2000)) } }
    }
}

fn left_out(count: usize, row: usize, anchor: &str) -> Markup {
    let y = top(row);
    let x = BOX_LEFT_PX + ARROW_PX;
    html! {
        g.edge {
            text x=(x + 14) y=(y + 26) { (count) " more transactions, each before the next" }
            line x1=(x) x2=(x) y1=(y) y2=(y + BOX_PX + GAP_PX - 2) stroke-dasharray="4 4" marker-end={ "url(#" (anchor) "-arrow)" } {}
        }
    }
}
