"""Reads a trace with the schema of Perfetto, checks its structure, and prints the names of its tracks and events."""

import sys
from pathlib import Path

from perfetto.protos.perfetto.trace.perfetto_trace_pb2 import Trace, TrackEvent

trace = Trace.FromString(Path(sys.argv[1]).read_bytes())
size = trace.ByteSize()
trace.DiscardUnknownFields()
assert trace.ByteSize() == size, "the schema lacks a field"

open_slices, open_flows = {}, set()
for packet in trace.packet:
    assert packet.trusted_packet_sequence_id
    if packet.HasField("track_descriptor"):
        track = packet.track_descriptor
        assert not track.parent_uuid or track.parent_uuid in open_slices
        open_slices[track.uuid] = 0
        print("track", track.name)
        continue
    event = packet.track_event
    change = {TrackEvent.TYPE_SLICE_BEGIN: 1, TrackEvent.TYPE_SLICE_END: -1, TrackEvent.TYPE_INSTANT: 0}
    open_slices[event.track_uuid] += change[event.type]
    assert open_slices[event.track_uuid] in (0, 1), packet
    open_flows.update(event.flow_ids)
    for flow in event.terminating_flow_ids:
        open_flows.remove(flow)
    print(*(annotation.string_value for annotation in event.debug_annotations))
assert not open_flows and not any(open_slices.values())
