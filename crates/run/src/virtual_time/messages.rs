//! The diagram of the messages around a violation.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use rashomon_command::{masked, masked_start};
use rashomon_core::{NodeId, Time};
use rashomon_report::Anomaly;
use rashomon_report::describe::{counted, ellipsis};
use rashomon_report::lamport::{self, Lamport, Lane, Mark, MarkKind, Span, SpanKind, fault_marks};
use rashomon_sandbox::Sandbox;

use super::Message;
use crate::phases::ObservedRun;

/// The lane of all clients. The nodes follow, so the lane of a node is its number.
const CLIENTS: usize = 0;
/// The messages that are drawn around each event.
const MESSAGES_PER_EVENT: usize = 16;
/// Of a longer witness, only the last operations are drawn.
const MAX_OPERATIONS: usize = 6;
const MAX_FAULTS: usize = 2;
const LABEL_CHARS: usize = 32;

/// The messages that are closest to the operations and faults of the first violation; `None` if there is none, or no message.
pub(super) fn diagram(checked: &ObservedRun, messages: &[Message]) -> Option<Lamport> {
    let run = &checked.run;
    let anomaly = checked.verdict.anomalies.first()?;
    let nodes = || NodeId::all(run.plan.nodes);
    let lane_of = |address: SocketAddr| {
        nodes().find(|node| address.ip() == Sandbox::address(*node)).map_or(CLIENTS, |node| node.0.into())
    };
    let spans = operation_spans(anomaly);
    // Health probes and other clients would hide the rest.
    let is_relevant = |message: &&Message| match (lane_of(message.from), lane_of(message.to)) {
        (from, to) if from == to => false,
        (CLIENTS, node) | (node, CLIENTS) => anomaly.operations.iter().any(|operation| {
            let during = operation.invoked_ns..=operation.completed_ns.unwrap_or(operation.invoked_ns);
            during.contains(&message.sent_at) && operation.responder() == Some(&format!("n{node}"))
        }),
        _ => true,
    };
    let mut messages: Vec<&Message> = messages.iter().filter(is_relevant).collect();
    messages.sort_by_key(|message| message.sent_at);

    let fault_events =
        anomaly.faults.iter().rev().take(MAX_FAULTS).flat_map(|fault| [Some(fault.from_ns), fault.to_ns]);
    let mut events: Vec<Time> =
        spans.iter().flat_map(|span| [Some(span.from), span.to]).chain(fault_events).flatten().collect();
    if events.is_empty() {
        events.push(run.violated_at.unwrap_or(messages.last()?.sent_at));
    }
    let around = |event: &Time| {
        let next = messages.partition_point(|message| message.sent_at < *event);
        next.saturating_sub(MESSAGES_PER_EVENT / 4)..messages.len().min(next + MESSAGES_PER_EVENT * 3 / 4)
    };
    let shown = Vec::from_iter(events.iter().flat_map(around).collect::<BTreeSet<usize>>());
    let times = || shown.iter().map(|index| messages[*index].sent_at).chain(events.iter().copied());
    let window = times().min()?..=times().max()?;

    let mut marks: Vec<Mark> = fault_marks(&run.history).into_iter().filter(|mark| window.contains(&mark.at)).collect();
    for pair in shown.windows(2).filter(|pair| pair[1] > pair[0] + 1) {
        let label = format!("{} not shown", counted(pair[1] - pair[0] - 1, "message"));
        marks.push(Mark {
            lane: None,
            at: messages[pair[0] + 1].sent_at,
            kind: MarkKind::Omission,
            label,
            detail: String::new(),
        });
    }
    if let Some(at) = spans.iter().filter_map(|span| span.to).max().or(run.violated_at) {
        marks.push(Mark {
            lane: None,
            at,
            kind: MarkKind::Violation,
            label: anomaly.kind.clone(),
            detail: anomaly.summary.clone(),
        });
    }
    let names = ["clients".into()].into_iter().chain(nodes().map(|node| node.to_string()));
    let lanes = names.map(|name| Lane { name, note: String::new() }).collect();
    let arrows = shown.iter().map(|index| messages[*index]).map(|it| arrow(it, lane_of(it.from), lane_of(it.to)));
    (!shown.is_empty()).then(|| Lamport { lanes, messages: arrows.collect(), spans, marks })
}

fn operation_spans(anomaly: &Anomaly) -> Vec<Span> {
    let spans = anomaly.operations.iter().rev().take(MAX_OPERATIONS).map(|operation| Span {
        lane: CLIENTS,
        from: operation.invoked_ns,
        to: operation.completed_ns,
        kind: SpanKind::Operation(operation.outcome),
        label: operation.text.clone(),
        detail: format!("process {}", operation.process.0),
    });
    spans.collect()
}

fn arrow(message: &Message, from: usize, to: usize) -> lamport::Message {
    let text = readable(&message.start, message.len > message.start.len());
    let size = counted(message.len, "byte");
    // The first word of a text protocol is its command.
    let is_text = message.start.iter().take(8).all(|byte| byte.is_ascii_graphic() || byte.is_ascii_whitespace());
    let command = text.split(|char: char| !char.is_ascii_alphabetic()).find(|word| word.len() > 1).filter(|_| is_text);
    lamport::Message {
        from,
        sent: message.sent_at,
        to,
        received: message.received_at,
        kind: ellipsis(command.unwrap_or(if is_text { "text" } else { "binary" }), 12).into(),
        label: if is_text { ellipsis(&text, LABEL_CHARS).into() } else { size.clone() },
        detail: format!("{} to {}, {size}: {text}", message.from, message.to),
    }
}

/// The bytes without secrets, with a space for each run of white space, and a dot for each run of bytes that are not printable ASCII.
fn readable(bytes: &[u8], is_cut: bool) -> String {
    let replace = |char: char| match char {
        _ if char.is_ascii_graphic() => char,
        _ if char.is_ascii_whitespace() => ' ',
        _ => '·',
    };
    let text = String::from_utf8_lossy(bytes);
    let text = if is_cut { masked_start(&text) } else { masked(&text).into() };
    let mut chars: Vec<char> = text.chars().map(replace).collect();
    chars.dedup_by(|next, last| next == last && !next.is_ascii_graphic());
    chars.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn untrusted_bytes_become_printable() {
        assert_eq!(readable(b"*2\r\n$3\r\nGET\r\n\x1b[2J\x00\xff\xe2\x80\xaeend", false), "*2 $3 GET ·[2J·end");
    }
}
