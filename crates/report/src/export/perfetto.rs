//! The events as a trace for Perfetto: a group of tracks for each node, and an arrow for each message.
//!
//! The types have the names and the numbers of `perfetto_trace.proto`. Crates with all of that schema take minutes to compile.

use std::collections::BTreeMap;
use std::io::{self, Write};

use prost::Message;
use rashomon_core::Time;
use rashomon_events::{Action, Event, Events, Kind};
use rashomon_verdict::describe::ellipsis;

const SLICE_BEGIN: i32 = 1;
const SLICE_END: i32 = 2;
const INSTANT: i32 = 3;
/// All packets have one writer.
const SEQUENCE: u32 = 1;
const MAX_NAME_CHARS: usize = 120;
const MAX_TEXT_CHARS: usize = 4000;

#[derive(Message)]
struct Trace {
    #[prost(message, repeated, tag = "1")]
    packet: Vec<TracePacket>,
}

#[derive(Message)]
struct TracePacket {
    #[prost(uint64, optional, tag = "8")]
    timestamp: Option<u64>,
    #[prost(uint32, tag = "10")]
    trusted_packet_sequence_id: u32,
    #[prost(message, optional, tag = "11")]
    track_event: Option<TrackEvent>,
    #[prost(message, optional, tag = "60")]
    track_descriptor: Option<TrackDescriptor>,
}

#[derive(Message)]
struct TrackDescriptor {
    #[prost(uint64, tag = "1")]
    uuid: u64,
    #[prost(string, tag = "2")]
    name: String,
    #[prost(uint64, optional, tag = "5")]
    parent_uuid: Option<u64>,
}

#[derive(Message)]
struct TrackEvent {
    #[prost(message, repeated, tag = "4")]
    debug_annotations: Vec<DebugAnnotation>,
    #[prost(int32, tag = "9")]
    r#type: i32,
    #[prost(uint64, tag = "11")]
    track_uuid: u64,
    #[prost(string, tag = "23")]
    name: String,
    #[prost(fixed64, repeated, packed = "false", tag = "47")]
    flow_ids: Vec<u64>,
    #[prost(fixed64, repeated, packed = "false", tag = "48")]
    terminating_flow_ids: Vec<u64>,
}

#[derive(Message)]
struct DebugAnnotation {
    #[prost(string, tag = "6")]
    string_value: String,
    #[prost(string, tag = "10")]
    name: String,
}

#[derive(Default)]
struct TraceBuilder {
    trace: Trace,
    groups: BTreeMap<String, u64>,
    /// By group and kind. Slices of one track must not overlap, so there may be several, which Perfetto shows as one.
    tracks: BTreeMap<(u64, Kind), Vec<Track>>,
}

struct Track {
    uuid: u64,
    free_at: Time,
}

/// Operations, faults, holds and syncs are slices. All other events are instants.
///
/// # Errors
/// Writing failed.
pub fn perfetto(events: &Events, file: &mut dyn Write) -> io::Result<()> {
    let roles = &events.roles;
    let mut ends = BTreeMap::new();
    for event in &events.list {
        ends.extend(span_of(event).map(|span| (span, event.time)));
    }

    let mut builder = TraceBuilder::default();
    for (flow, event) in (1..).zip(&events.list) {
        let end = match &event.action {
            Action::File(call) => call.returned_ns,
            Action::Hold { until_ns, .. } => Some(*until_ns),
            // Only the first event of an operation or a fault becomes a slice.
            _ => span_of(event).and_then(|span| ends.remove(&span)),
        };
        let text = ellipsis(&event.text(roles), MAX_TEXT_CHARS).into_owned();
        let mut first = TrackEvent {
            name: ellipsis(&text, MAX_NAME_CHARS).into(),
            debug_annotations: vec![DebugAnnotation { name: "text".into(), string_value: text }],
            ..TrackEvent::default()
        };
        if let Action::Message(message) = &event.action
            && let Some(time) = message.read_ns
        {
            first.flow_ids.push(flow);
            let name = format!("read a message of {}", roles.name_or_client(event.node));
            let receiver = message.receiver.map_or_else(|| "clients".into(), |node| roles.name(node));
            let read = TrackEvent { name, terminating_flow_ids: vec![flow], ..TrackEvent::default() };
            builder.add(receiver, Kind::Message, (time, None), read);
        }
        builder.add(event.origin(roles), event.kind(), (event.time, end.filter(|end| *end > event.time)), first);
    }
    builder.trace.packet.sort_by_key(|packet| packet.timestamp);
    file.write_all(&builder.trace.encode_to_vec())
}

/// What the events of one operation or one fault have in common.
fn span_of(event: &Event) -> Option<(Kind, u64)> {
    match event.action {
        Action::Operation { index: number, .. } | Action::Fault { number, .. } => Some((event.kind(), number)),
        _ => None,
    }
}

impl TraceBuilder {
    fn add(&mut self, group: String, kind: Kind, (start, end): (Time, Option<Time>), event: TrackEvent) {
        let trace = &mut self.trace;
        let group = *self.groups.entry(group).or_insert_with_key(|name| trace.add_track(name, None));
        let tracks = self.tracks.entry((group, kind)).or_default();
        let free = tracks.iter().position(|track| track.free_at <= start).unwrap_or_else(|| {
            tracks.push(Track { uuid: trace.add_track(kind.name(), Some(group)), free_at: Time::ZERO });
            tracks.len() - 1
        });
        let track_uuid = tracks[free].uuid;
        let Some(end) = end else { return trace.add_event(start, TrackEvent { r#type: INSTANT, track_uuid, ..event }) };
        tracks[free].free_at = end;
        trace.add_event(start, TrackEvent { r#type: SLICE_BEGIN, track_uuid, ..event });
        trace.add_event(end, TrackEvent { r#type: SLICE_END, track_uuid, ..TrackEvent::default() });
    }
}

impl Trace {
    fn add_track(&mut self, name: &str, parent_uuid: Option<u64>) -> u64 {
        let uuid = self.packet.len() as u64 + 1;
        let track_descriptor = Some(TrackDescriptor { uuid, name: name.into(), parent_uuid });
        self.packet.push(TracePacket {
            trusted_packet_sequence_id: SEQUENCE,
            track_descriptor,
            ..TracePacket::default()
        });
        uuid
    }

    fn add_event(&mut self, time: Time, event: TrackEvent) {
        let timestamp = Some(time.0);
        self.packet.push(TracePacket {
            timestamp,
            trusted_packet_sequence_id: SEQUENCE,
            track_event: Some(event),
            track_descriptor: None,
        });
    }
}
