//! Symbols of the diagram, and their legend.

use maud::{Markup, html};
use rashomon_verdict::OutcomeKind;
use rashomon_verdict::lamport::{MarkKind, SpanKind};

/// A coordinate with one decimal.
pub(super) fn px(number: f64) -> String {
    format!("{number:.1}")
}

/// The kinds of marks with their names in the legend.
pub(super) const MARKS: [(MarkKind, &str); 6] = [
    (MarkKind::Fault, "fault"),
    (MarkKind::Role, "role"),
    (MarkKind::Crash, "crash"),
    (MarkKind::Start, "start"),
    (MarkKind::Commit, "commit"),
    (MarkKind::Violation, "violation"),
];

pub(super) fn span_class(kind: SpanKind) -> &'static str {
    match kind {
        SpanKind::Operation(OutcomeKind::Ok) => "bar-ok",
        SpanKind::Operation(OutcomeKind::Fail) => "bar-fail",
        SpanKind::Operation(OutcomeKind::Info) => "bar-info",
        SpanKind::Leads => "leads",
        SpanKind::Down => "down",
        SpanKind::Paused => "paused",
    }
}

pub(super) fn mark_class(kind: MarkKind) -> &'static str {
    match kind {
        MarkKind::Fault => "fault",
        MarkKind::Role => "role",
        MarkKind::Crash => "crash",
        MarkKind::Start => "start",
        MarkKind::Commit => "commit",
        MarkKind::Violation => "violation",
        MarkKind::Omission => "omission",
    }
}

/// A symbol for each kind of mark. The shapes differ, too, so that colors are not needed.
pub(super) fn symbol(kind: MarkKind, x: f64, y: f64) -> Markup {
    let shape = |path: &str| html! { path transform={ "translate(" (px(x)) " " (px(y)) ")" } d=(path) {} };
    match kind {
        MarkKind::Fault => shape("M -6 5 L 0 -6 L 6 5 Z"),
        MarkKind::Role => shape("M 0 -6 L 6 0 L 0 6 L -6 0 Z"),
        MarkKind::Crash => shape("M -5 -5 L 5 5 M 5 -5 L -5 5"),
        MarkKind::Start => shape("M -5 -4 L 5 -4 L 0 6 Z"),
        MarkKind::Commit => html! { circle cx=(px(x)) cy=(px(y)) r="3.5" {} },
        MarkKind::Omission => html! {},
        MarkKind::Violation => shape("M -7 -7 H 7 V 7 H -7 Z"),
    }
}

pub(super) fn cross((x, y): (f64, f64)) -> Markup {
    html! { path.cross transform={ "translate(" (px(x)) " " (px(y)) ")" } d="M -4 -4 L 4 4 M 4 -4 L -4 4" {} }
}

pub(super) fn arrowhead(color: usize) -> Markup {
    html! {
        marker class={ "message-" (color) } id={ "message-head-" (color) } viewBox="0 0 10 10" refX="9.5" refY="5"
            markerWidth="8" markerHeight="8" markerUnits="userSpaceOnUse" orient="auto" { path d="M 0 1 L 10 5 L 0 9 Z" {} }
    }
}

pub(super) fn message_swatch(color: usize) -> Markup {
    html! {
        svg.swatch width="22" height="10" aria-hidden="true" {
            g class={ "message message-" (color) } {
                line.arrow x1="0" x2="21" y1="5" y2="5" marker-end={ "url(#message-head-" (color) ")" } {}
            }
        }
    }
}

pub(super) fn lost_swatch() -> Markup {
    html! {
        svg.swatch width="22" height="10" aria-hidden="true" {
            g.message."message-7".lost { line.arrow x1="0" x2="17" y1="5" y2="5" {} (cross((17.0, 5.0))) }
        }
    }
}

pub(super) fn span_swatch(kind: SpanKind) -> Markup {
    html! {
        svg.swatch width="10" height="12" aria-hidden="true" {
            g class={ "span " (span_class(kind)) } { rect x="1" y="1" width="8" height="10" rx="2" {} }
        }
    }
}

pub(super) fn mark_swatch(kind: MarkKind) -> Markup {
    html! {
        svg.swatch width="16" height="14" aria-hidden="true" { g class={ "mark " (mark_class(kind)) } { (symbol(kind, 8.0, 7.0)) } }
    }
}
