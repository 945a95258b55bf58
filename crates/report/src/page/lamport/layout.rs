//! Computes the positions of lanes, arrows and labels.

use rashomon_core::Time;
use rashomon_verdict::describe::ellipsis;
use rashomon_verdict::lamport::{Lamport, Lane, Mark, Message, Span, SpanKind};

use super::axis::{self, Axis};
use super::labels::{Area, LINE_PX, Occupied, chars_in};

/// Of more messages, only the last ones are drawn.
pub(super) const MAX_MESSAGES: usize = 400;
const WIDTH_PX: f64 = 1128.0;
/// The space left of the lanes, for the times.
pub(super) const TIMES_PX: f64 = 88.0;
/// The space right of the lanes.
const RIGHT_PX: f64 = 40.0;
/// The space right of the lanes if there are labels for marks that concern all lanes.
const RIGHT_TEXT_PX: f64 = 200.0;
const MIN_LANE_PX: f64 = 104.0;
const MAX_LANE_PX: f64 = 230.0;
/// Half of the width of a span.
pub(super) const HALF_BAR_PX: f64 = 5.0;
/// The height of the arrow of a lost message.
const LOST_PX: f64 = 12.0;

/// The elements of a diagram with their positions.
pub(super) struct Layout<'a> {
    pub(super) lanes: Vec<(&'a Lane, f64)>,
    pub(super) axis: Axis,
    pub(super) width: f64,
    pub(super) spans: Vec<Labeled<'a, Span>>,
    pub(super) marks: Vec<Labeled<'a, Mark>>,
    pub(super) messages: Vec<Labeled<'a, Message>>,
    /// The number of messages before the first one that is drawn.
    pub(super) left_out: usize,
    /// The number of labels that did not fit.
    pub(super) unlabelled: usize,
}

/// An element, and its label if that fits.
pub(super) struct Labeled<'a, T> {
    pub(super) thing: &'a T,
    pub(super) label: Option<Label>,
}

/// The text of a label and its area.
pub(super) struct Label {
    pub(super) text: String,
    pub(super) area: Area,
}

/// An arrow from one point to another.
#[derive(Clone, Copy, Debug)]
pub(super) struct Arrow {
    pub(super) from: (f64, f64),
    pub(super) to: (f64, f64),
}

impl Arrow {
    fn at(self, part: f64) -> (f64, f64) {
        let between = |from: f64, to: f64| from + part * (to - from);
        (between(self.from.0, self.to.0), between(self.from.1, self.to.1))
    }

    /// Whether the arrow crosses an area.
    fn crosses(self, area: Area) -> bool {
        let top = self.from.1.min(self.to.1);
        let bottom = self.from.1.max(self.to.1);
        if bottom < area.y || top > area.y + area.height {
            return false;
        }
        let height_at = |x: f64| {
            let part = ((x - self.from.0) / (self.to.0 - self.from.0)).clamp(0.0, 1.0);
            self.at(part).1
        };
        let left = self.from.0.min(self.to.0);
        let right = self.from.0.max(self.to.0);
        if right < area.x || left > area.x + area.width {
            return false;
        }
        let one = height_at(area.x);
        let other = height_at(area.x + area.width);
        one.min(other) <= area.y + area.height && one.max(other) >= area.y
    }
}

impl<'a> Layout<'a> {
    /// Positions all elements; `None` if there is nothing to draw.
    pub(super) fn new(lamport: &'a Lamport) -> Option<Self> {
        let count = lamport.lanes.len();
        let is_lane = |lane: usize| lane < count;
        let is_drawn = |message: &&Message| is_lane(message.from) && is_lane(message.to) && message.from != message.to;
        let mut messages: Vec<&Message> = lamport.messages.iter().filter(is_drawn).collect();
        messages.sort_by_key(|message| message.sent);
        let left_out = messages.len().saturating_sub(MAX_MESSAGES);
        messages.drain(..left_out);
        let begin = if left_out > 0 { messages.first().map_or(Time(0), |message| message.sent) } else { Time(0) };
        let spans = lamport.spans.iter().filter(|span| is_lane(span.lane) && span.to.is_none_or(|to| to >= begin));
        let marks = lamport.marks.iter().filter(|mark| mark.lane.is_none_or(is_lane) && mark.at >= begin);
        let spans: Vec<&Span> = spans.collect();
        let marks: Vec<&Mark> = marks.collect();
        let times = times(&messages, &spans, &marks, begin);
        times.last()?;
        let concerns_all = marks.iter().any(|mark| mark.lane.is_none());
        let right_px = if concerns_all { RIGHT_TEXT_PX } else { RIGHT_PX };
        let lane_px = ((WIDTH_PX - TIMES_PX - right_px) / count as f64).clamp(MIN_LANE_PX, MAX_LANE_PX);
        let x = |lane: usize| TIMES_PX + (lane as f64 + 0.5) * lane_px;
        let mut layout = Self {
            lanes: lamport.lanes.iter().enumerate().map(|(index, lane)| (lane, x(index))).collect(),
            axis: vertical(times),
            width: TIMES_PX + count as f64 * lane_px + right_px,
            spans: Vec::new(),
            marks: Vec::new(),
            messages: Vec::new(),
            left_out,
            unlabelled: 0,
        };
        layout.place_all(spans, marks, messages);
        Some(layout)
    }

    pub(super) fn height(&self) -> f64 {
        self.axis.length()
    }

    pub(super) fn x(&self, lane: usize) -> f64 {
        self.lanes[lane].1
    }

    pub(super) fn y(&self, time: Time) -> f64 {
        self.axis.position(time)
    }

    /// The top and the bottom of a span.
    pub(super) fn extent(&self, span: &Span) -> (f64, f64) {
        let from = self.y(span.from).max(0.0);
        (from, span.to.map_or(self.height(), |to| self.y(to)).max(from + 3.0))
    }

    pub(super) fn arrow(&self, message: &Message) -> Arrow {
        let from = (self.x(message.from), self.y(message.sent));
        let to_x = self.x(message.to);
        let side = if to_x > from.0 { HALF_BAR_PX } else { -HALF_BAR_PX };
        let to = match message.received {
            Some(received) => (to_x - side, self.y(received.max(message.sent))),
            None => (from.0 + 0.6 * (to_x - from.0), from.1 + LOST_PX),
        };
        Arrow { from: (from.0 + side, from.1), to }
    }

    /// Labels of marks and spans are placed first, then those of the messages in the order of time.
    fn place_all(&mut self, spans: Vec<&'a Span>, marks: Vec<&'a Mark>, messages: Vec<&'a Message>) {
        let mut occupied = Occupied::new(self.width, self.height());
        for (_, x) in &self.lanes {
            let lane = Area { x: x - HALF_BAR_PX, y: 0.0, width: 2.0 * HALF_BAR_PX, height: self.height() };
            occupied.take(lane);
        }
        self.marks = marks.into_iter().map(|mark| self.place_mark(mark, &mut occupied)).collect();
        self.spans = spans.into_iter().map(|span| self.place_span(span, &mut occupied)).collect();
        let arrows: Vec<Arrow> = messages.iter().map(|message| self.arrow(message)).collect();
        self.messages =
            messages.into_iter().map(|message| self.place_message(message, &arrows, &mut occupied)).collect();
        let unlabelled = |label: &Option<Label>, text: &str| usize::from(label.is_none() && !text.is_empty());
        self.unlabelled = self.marks.iter().map(|mark| unlabelled(&mark.label, &mark.thing.label)).sum::<usize>()
            + self.spans.iter().map(|span| unlabelled(&span.label, &span.thing.label)).sum::<usize>()
            + self.messages.iter().map(|one| unlabelled(&one.label, &one.thing.label)).sum::<usize>();
    }

    fn place_mark(&self, mark: &'a Mark, occupied: &mut Occupied) -> Labeled<'a, Mark> {
        let baseline = self.y(mark.at) + 4.0;
        let label = match mark.lane {
            Some(lane) => {
                self.side_label(lane, &mark.label, [0.0, LINE_PX, -LINE_PX].map(|down| baseline + down), occupied)
            }
            None => {
                let x = self.width - RIGHT_TEXT_PX;
                let text = ellipsis(&mark.label, chars_in(RIGHT_TEXT_PX)).into_owned();
                let chars = text.chars().count();
                let lines = [-0.6, 0.7, -1.7, 1.8, -2.8, 2.9].map(|line| baseline + line * LINE_PX);
                let area = occupied.first_free(lines.map(|baseline| Area::of_text(x, baseline, chars)));
                area.map(|area| Label { text, area })
            }
        };
        Labeled { thing: mark, label }
    }

    fn place_span(&self, span: &'a Span, occupied: &mut Occupied) -> Labeled<'a, Span> {
        let (from, to) = self.extent(span);
        let begin = from + 9.0;
        let middle = (from + to) / 2.0 + 4.0;
        let baselines = match span.kind {
            SpanKind::Operation(_) => [middle, begin, to],
            SpanKind::Leads | SpanKind::Down | SpanKind::Paused => [begin, begin + LINE_PX, middle],
        };
        let label = self.side_label(span.lane, &span.label, baselines, occupied);
        Labeled { thing: span, label }
    }

    /// A label right or left of a lane, at the first free height.
    fn side_label(&self, lane: usize, text: &str, baselines: [f64; 3], occupied: &mut Occupied) -> Option<Label> {
        const MARGIN_PX: f64 = HALF_BAR_PX + 4.0;
        let x = self.x(lane);
        let next = self.lanes.get(lane + 1).map_or(self.width, |(_, next)| *next - HALF_BAR_PX);
        let text = ellipsis(text, chars_in(next - x - MARGIN_PX - 2.0)).into_owned();
        let chars = text.chars().count();
        let right = baselines.map(|baseline| Area::of_text(x + MARGIN_PX, baseline, chars));
        let left = right.map(|area| Area { x: x - MARGIN_PX - area.width, ..area });
        let area = occupied.first_free(right.into_iter().chain(left)).filter(|_| chars > 0)?;
        Some(Label { text, area })
    }

    /// A label on its arrow, not wider than the arrow, at the place where the fewest other arrows pass. Places near
    /// the middle are preferred.
    fn place_message(&self, message: &'a Message, arrows: &[Arrow], occupied: &mut Occupied) -> Labeled<'a, Message> {
        const PARTS: [f64; 9] = [0.5, 0.42, 0.58, 0.34, 0.66, 0.26, 0.74, 0.18, 0.82];
        let arrow = self.arrow(message);
        let lane_px = if self.lanes.len() > 1 { self.x(1) - self.x(0) } else { MIN_LANE_PX };
        let span_px = (arrow.to.0 - arrow.from.0).abs().min(lane_px - 2.0 * HALF_BAR_PX);
        let text = ellipsis(&message.label, chars_in(span_px - 8.0)).into_owned();
        let chars = text.chars().count();
        let mut candidates = PARTS.map(|part| {
            let (x, y) = arrow.at(part);
            let area = Area::of_text(x, y - 3.0, chars);
            let area = Area { x: x - area.width / 2.0, ..area };
            (arrows.iter().filter(|other| other.crosses(area)).count(), area)
        });
        candidates.sort_by_key(|(crossings, _)| *crossings);
        let area = if chars == 0 { None } else { occupied.first_free(candidates.map(|(_, area)| area)) };
        Labeled { thing: message, label: area.map(|area| Label { text, area }) }
    }
}

/// The times of all events, sorted.
fn times(messages: &[&Message], spans: &[&Span], marks: &[&Mark], begin: Time) -> Vec<Time> {
    let of_messages = messages.iter().flat_map(|message| [Some(message.sent), message.received]);
    let of_spans = spans.iter().flat_map(|span| [Some(span.from.max(begin)), span.to]);
    let of_marks = marks.iter().map(|mark| Some(mark.at));
    let mut times: Vec<Time> = of_messages.chain(of_spans).chain(of_marks).flatten().collect();
    times.sort_unstable();
    times.dedup();
    times
}

/// The more events there are, the smaller are the gaps.
fn vertical(times: Vec<Time>) -> Axis {
    let count = times.len() as f64;
    let min_gap_px = (3000.0 / count).clamp(6.0, 14.0);
    let spacing = axis::Spacing { min_gap_px, max_gap_px: 64.0, before_px: 20.0, after_px: 24.0 };
    Axis::new(times, count * min_gap_px * 1.6 + 44.0, spacing)
}
