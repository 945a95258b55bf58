//! Does to the network what a failed call needs. Each effect is one that a proxy between the two ends can have.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use nix::errno::Errno;
use rashomon_control::HostId;
use rashomon_core::CallFault;

use super::{CallProgress, Effect, Request, State};
use crate::engine::clock::after;
use crate::engine::network::packets::{Packet, Payload, Route, Segment};
use crate::engine::network::{Network, SocketId};

const CONTINUE: &[u8] = b"HTTP/1.1 100 Continue\r\n\r\n";
/// The connection of a late request stays open for this long. Many servers cancel their work when the caller is gone.
const LINGER: Duration = Duration::from_millis(200);

/// A request that arrives when its fault ends.
pub(super) struct LateRequest {
    fault: CallFault,
    request: Request,
    /// The send buffer of the caller limits them, because they are not acknowledged.
    packets: Vec<Packet>,
}

impl LateRequest {
    pub(super) fn new(fault: CallFault, request: Request) -> Self {
        Self { fault, request, packets: Vec::new() }
    }
}

impl Network {
    /// Sends a packet with data from one socket to another, unless it is part of a call that fails.
    pub(in crate::engine::network) fn transmit_or_fail(
        &mut self,
        mut packet: Packet,
        receiver: SocketId,
        queued: usize,
    ) -> Option<CallProgress> {
        let Packet { sender, route, .. } = packet;
        let len = packet.payload.bytes().len();
        let has_arrived = self.connected(receiver, sender).is_none_or(|socket| socket.unacknowledged_len() == 0);
        let has_read_all = has_arrived && self.socket(sender).inbox_len == 0;
        let (effect, progress) = self.calls.follow([sender, receiver], packet.payload.bytes(), has_read_all);
        match effect {
            Effect::Deliver => self.transmit_data(packet, queued),
            Effect::Discard => self.socket(sender).acknowledge(len),
            Effect::ResetAfter(kept) => {
                if kept > 0 {
                    packet.split_off(kept);
                    self.transmit_data(packet, queued);
                }
                self.reset(sender);
            }
            Effect::Answer(response) => {
                self.socket(sender).acknowledge(len);
                let is_from_caller = self.calls.connections.contains_key(&sender);
                let (callee, caller, route) =
                    if is_from_caller { (receiver, sender, route.reversed()) } else { (sender, receiver, route) };
                self.answer(callee, caller, route, response);
                self.transmit(callee, route, Payload::Segment(caller, Segment::Finish));
            }
            Effect::Hold => self.hold_part(packet, receiver),
        }
        progress
    }

    /// See [`Control::fail_calls`](rashomon_control::Control::fail_calls).
    pub(in crate::engine) fn fail_calls(&mut self, faults: BTreeMap<CallFault, BTreeSet<HostId>>) {
        self.calls.faults.set(faults);
        let mut ended = Vec::new();
        for (caller, connection) in &mut self.calls.connections {
            let fault = match &connection.state {
                State::Silent(fault) => fault,
                State::Late(late) => &late.fault,
                _ => continue,
            };
            if !self.calls.faults.is_active(fault) {
                ended.push((*caller, std::mem::replace(&mut connection.state, State::Idle)));
            }
        }
        for (caller, state) in ended {
            match state {
                State::Late(late) => self.release(caller, late.packets),
                _ => self.reset(caller),
            }
        }
    }

    fn reset(&mut self, socket: SocketId) {
        self.send_segment(socket, Segment::Reset);
        self.fail(socket, Errno::ECONNRESET);
    }

    /// Sends bytes in the name of the callee.
    fn answer(&mut self, callee: SocketId, caller: SocketId, route: Route, bytes: Vec<u8>) {
        let message = self.record_message(route, false, &bytes);
        let packet = self.new_packet(callee, route, Payload::Segment(caller, Segment::Data(bytes)));
        self.transmit_data(Packet { message, ..packet }, 0);
    }

    /// The caller loses its connection as soon as it has sent the whole request.
    fn hold_part(&mut self, packet: Packet, callee: SocketId) {
        let Packet { sender: caller, route, .. } = packet;
        let Some(State::Late(late)) = self.calls.connections.get_mut(&caller).map(|it| &mut it.state) else {
            unreachable!("only a late request is held");
        };
        let is_first = late.packets.is_empty();
        let len = late.packets.iter().chain([&packet]).map(|packet| packet.payload.bytes().len()).sum();
        let is_complete = late.request.ends_with(packet.payload.bytes(), len);
        late.packets.push(packet);
        if is_complete {
            self.fail(caller, Errno::ECONNRESET);
        } else if is_first && late.request.expects_continue() {
            self.answer(callee, caller, route.reversed(), CONTINUE.into());
        }
    }

    fn release(&mut self, caller: SocketId, packets: Vec<Packet>) {
        let Some(&Packet { route, payload: Payload::Segment(callee, _), .. }) = packets.first() else { return };
        for packet in packets {
            self.transmit_data(Packet { arrives_at: self.now, ..packet }, 0);
        }
        if self.connected(caller, callee).is_none_or(|socket| socket.has_sent_all) {
            self.calls.connections.remove(&caller);
            let finish = self.new_packet(caller, route, Payload::Segment(callee, Segment::Finish));
            let arrives_at = after(self.now, LINGER);
            self.change_flow(caller, |flow| flow.packets.push_back(Packet { arrives_at, ..finish }));
        }
    }
}
