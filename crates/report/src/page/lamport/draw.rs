//! Draws the diagram.

use maud::{Markup, html};
use rashomon_core::Time;
use rashomon_verdict::OutcomeKind;
use rashomon_verdict::describe::{between, clip, count, counted, ellipsis};
use rashomon_verdict::lamport::{Lamport, Mark, MarkKind, Message, Span, SpanKind};

use super::axis::Break;
use super::layout::{Arrow, HALF_BAR_PX, Label, Labeled, Layout, TIMES_PX};
use super::symbols::{
    MARKS, arrowhead, cross, lost_swatch, mark_class, mark_swatch, message_swatch, px, span_class, span_swatch, symbol,
};

/// The number of message types with their own color. The others share the last one.
const COLORS: usize = 7;
const HEAD_PX: f64 = 40.0;
const TICK_PX: f64 = 15.0;
/// Characters of a tooltip.
const TOOLTIP_CHARS: usize = 1500;

/// The diagram with its legend; `None` if there is nothing to draw.
pub(super) fn diagram(lamport: &Lamport) -> Option<Markup> {
    let layout = Layout::new(lamport)?;
    Some(Diagram { kinds: kinds(&layout), layout: &layout }.figure())
}

/// The message types in the order of their first appearance, with the number of messages.
fn kinds<'a>(layout: &Layout<'a>) -> Vec<(&'a str, u64)> {
    let mut kinds: Vec<(&str, u64)> = Vec::new();
    for message in &layout.messages {
        let kind = message.thing.kind.as_str();
        match kinds.iter_mut().find(|(other, _)| *other == kind) {
            Some((_, times)) => *times += 1,
            None => kinds.push((kind, 1)),
        }
    }
    kinds
}

struct Diagram<'a> {
    layout: &'a Layout<'a>,
    kinds: Vec<(&'a str, u64)>,
}

impl Diagram<'_> {
    fn figure(&self) -> Markup {
        let width = px(self.layout.width);
        let height = px(self.layout.height());
        html! {
            figure.lamport {
                div.scroll tabindex="0" role="group" aria-label="Diagram of the messages; scrolls both ways" {
                    (self.heads())
                    svg width=(width) height=(height) role="group" aria-label="Messages between clients and nodes, from top to bottom" {
                        defs { @for color in 0..=COLORS { (arrowhead(color)) } }
                        (self.times())
                        @for mark in self.layout.marks.iter().filter(|mark| mark.thing.lane.is_none()) { (self.line(mark.thing)) }
                        @for (_, x) in &self.layout.lanes { line.lane x1=(px(*x)) x2=(px(*x)) y1="0" y2=(height) {} }
                        @for span in &self.layout.spans { (self.span(span)) }
                        @for message in &self.layout.messages { (self.message(message)) }
                        @for message in &self.layout.messages { (self.message_text(message)) }
                        @for mark in &self.layout.marks { (self.mark(mark)) }
                    }
                }
                figcaption { (self.legend()) p.note { (self.caption()) } }
            }
        }
    }

    /// The names of the lanes, which stay visible while scrolling.
    fn heads(&self) -> Markup {
        let lane_px = self.layout.lanes.first().map_or(0.0, |(_, x)| (x - TIMES_PX) * 2.0);
        let chars = |char_px: f64| ((lane_px - 6.0) / char_px).max(1.0) as usize;
        html! {
            svg.heads width=(px(self.layout.width)) height=(px(HEAD_PX)) aria-hidden="true" {
                rect width="100%" height="100%" {}
                @for (lane, x) in &self.layout.lanes {
                    text.name x=(px(*x)) y="17" { (ellipsis(&lane.name, chars(7.4))) title { (lane.name) } }
                    text.about x=(px(*x)) y="32" { (ellipsis(&lane.note, chars(6.2))) title { (lane.note) } }
                }
            }
        }
    }

    fn times(&self) -> Markup {
        html! {
            g.times aria-hidden="true" {
                @for time in self.layout.axis.ticks(TICK_PX) {
                    @let y = self.layout.y(time);
                    line x1=(px(TIMES_PX - 8.0)) x2=(px(TIMES_PX)) y1=(px(y)) y2=(px(y)) {}
                    text x=(px(TIMES_PX - 12.0)) y=(px(y + 3.5)) { (seconds(time)) }
                }
                @for broken in self.layout.axis.breaks() { (self.gap(&broken)) }
            }
        }
    }

    fn gap(&self, broken: &Break) -> Markup {
        let y = (self.layout.y(broken.from) + self.layout.y(broken.to)) / 2.0;
        html! {
            g.gap {
                line x1=(px(TIMES_PX)) x2=(px(self.layout.width)) y1=(px(y)) y2=(px(y)) {}
                text x=(px(TIMES_PX - 12.0)) y=(px(y + 3.5)) { (between(broken.from, broken.to)) }
            }
        }
    }

    fn span(&self, labeled: &Labeled<'_, Span>) -> Markup {
        let span = labeled.thing;
        let (from, to) = self.layout.extent(span);
        let x = self.layout.x(span.lane) - HALF_BAR_PX;
        let until = span.to.map_or_else(|| "the end".into(), seconds);
        html! {
            g class={ "span " (span_class(span.kind)) } {
                rect x=(px(x)) y=(px(from)) width=(px(2.0 * HALF_BAR_PX)) height=(px(to - from)) rx="2" {}
                (text(labeled.label.as_ref()))
                title { (tooltip(&span.label, &span.detail)) (seconds(span.from)) " to " (until) }
            }
        }
    }

    fn message(&self, labeled: &Labeled<'_, Message>) -> Markup {
        let message = labeled.thing;
        let arrow = self.layout.arrow(message);
        let color = self.color(&message.kind);
        let class = format!("message message-{color}{}", if message.received.is_none() { " lost" } else { "" });
        let head = message.received.map(|_| format!("url(#message-head-{color})"));
        html! {
            g class=(class) {
                (line("reach", arrow, None))
                (line("arrow", arrow, head))
                @if message.received.is_none() { (cross(arrow.to)) }
                title { (tooltip(&message.label, &message.detail)) (self.route(message)) }
            }
        }
    }

    /// Labels are drawn above all arrows.
    fn message_text(&self, labeled: &Labeled<'_, Message>) -> Markup {
        html! { @if let Some(label) = &labeled.label { g class={ "message message-" (self.color(&labeled.thing.kind)) } { (text(Some(label))) } } }
    }

    fn route(&self, message: &Message) -> String {
        let name = |lane: usize| self.layout.lanes[lane].0.name.as_str();
        let received = match message.received {
            Some(received) => format!("received {} ({})", seconds(received), between(message.sent, received)),
            None => "lost".into(),
        };
        format!("{} to {}: sent {}, {received}", name(message.from), name(message.to), seconds(message.sent))
    }

    /// The line of a mark that concerns all lanes.
    fn line(&self, mark: &Mark) -> Markup {
        let y = px(self.layout.y(mark.at));
        html! { line class={ "across " (mark_class(mark.kind)) } x1=(px(TIMES_PX)) x2=(px(self.layout.width)) y1=(y) y2=(y) {} }
    }

    fn mark(&self, labeled: &Labeled<'_, Mark>) -> Markup {
        let mark = labeled.thing;
        let y = self.layout.y(mark.at);
        html! {
            g class={ "mark " (mark_class(mark.kind)) } {
                @if let Some(lane) = mark.lane { (symbol(mark.kind, self.layout.x(lane), y)) }
                (text(labeled.label.as_ref()))
                title { (tooltip(&mark.label, &mark.detail)) (seconds(mark.at)) }
            }
        }
    }

    fn color(&self, kind: &str) -> usize {
        self.kinds.iter().position(|(other, _)| *other == kind).unwrap_or(COLORS).min(COLORS)
    }

    fn legend(&self) -> Markup {
        let spans = |kind: SpanKind| self.layout.spans.iter().any(|span| span.thing.kind == kind);
        let marks = |kind: MarkKind| self.layout.marks.iter().any(|mark| mark.thing.kind == kind);
        html! {
            p.legend {
                @for (kind, number) in &self.kinds {
                    span.key { (message_swatch(self.color(kind))) (ellipsis(kind, 40)) " " (count(*number)) }
                }
                @if self.layout.messages.iter().any(|message| message.thing.received.is_none()) { span.key { (lost_swatch()) "lost" } }
            }
            p.legend {
                @for outcome in [OutcomeKind::Ok, OutcomeKind::Fail, OutcomeKind::Info] {
                    @if spans(SpanKind::Operation(outcome)) { span.key { (span_swatch(SpanKind::Operation(outcome))) (outcome.as_str()) } }
                }
                @for (kind, name) in [(SpanKind::Leads, "leader"), (SpanKind::Down, "down"), (SpanKind::Paused, "paused")] {
                    @if spans(kind) { span.key { (span_swatch(kind)) (name) } }
                }
                @for (kind, name) in MARKS {
                    @if marks(kind) { span.key { (mark_swatch(kind)) (name) } }
                }
            }
        }
    }

    fn caption(&self) -> String {
        let not_shown = |number: usize, what: &str| match number {
            0 => String::new(),
            _ => format!(" Not shown: {}.", counted(number, what)),
        };
        let messages = not_shown(self.layout.left_out, "earlier message");
        let labels = not_shown(self.layout.unlabelled, "label");
        format!("Time runs from top to bottom. The order is exact; long gaps are shortened.{messages}{labels}")
    }
}

fn line(class: &str, arrow: Arrow, head: Option<String>) -> Markup {
    html! {
        line class=(class) x1=(px(arrow.from.0)) y1=(px(arrow.from.1)) x2=(px(arrow.to.0)) y2=(px(arrow.to.1)) marker-end=[head] {}
    }
}

fn text(label: Option<&Label>) -> Markup {
    html! { @if let Some(label) = label { text x=(px(label.area.x)) y=(px(label.area.baseline())) { (label.text) } } }
}

/// The first lines of a tooltip.
fn tooltip(label: &str, detail: &str) -> String {
    let lines = [label, detail].into_iter().filter(|line| !line.is_empty());
    lines.map(|line| format!("{}\n", clip(line, TOOLTIP_CHARS))).collect()
}

/// With four decimals, since messages take microseconds.
fn seconds(time: Time) -> String {
    format!("{:.4} s", time.as_secs_f64())
}
