//! The packets of one sender, which arrive in order. One that is lost, or for which the receiver has no space, holds up
//! the later ones.
//!
//! Acknowledgements are no packets. They take no time, and only a cut of the way back stops them.

use std::collections::VecDeque;
use std::time::Duration;

use nix::errno::Errno;
use rashomon_core::Time;

use super::packets::{Obstacle, Packet, Payload, Segment};
use super::timeouts::{DATA_TIMEOUT, MAX_RETRANSMISSION};
use super::{Event, Network, Socket, SocketId, State};
use crate::engine::clock::after;

/// Only so many packets wait for a later one, and only if they were sent so shortly before it.
const MAX_JOINED_PACKETS: usize = 8;
const MAX_JOINED_AGE: Duration = Duration::from_millis(4);

#[derive(Default)]
pub(super) struct Flow {
    pub(super) packets: VecDeque<Packet>,
    /// The time of its [`Event::Arrival`].
    due_at: Time,
    /// Whether the sender has forgotten the connection. What is on the wire still arrives, but nothing is sent again.
    is_aborted: bool,
}

impl Flow {
    /// Lets the latest packets arrive together with this new one.
    pub(super) fn join(&mut self, new: &Packet) {
        for packet in self.packets.iter_mut().rev().take(MAX_JOINED_PACKETS) {
            if !packet.payload.bytes().is_empty() && new.sent_at <= after(packet.sent_at, MAX_JOINED_AGE) {
                packet.arrives_at = packet.arrives_at.max(new.arrives_at);
            }
        }
    }
}

impl Network {
    pub(super) fn change_flow(&mut self, id: SocketId, change: impl FnOnce(&mut Flow)) {
        change(self.flows.entry(id).or_default());
        self.schedule_flow(id);
    }

    /// Must follow each change of a flow. A flow only exists while it has packets.
    fn schedule_flow(&mut self, id: SocketId) {
        let Some(flow) = self.flows.get_mut(&id) else { return };
        self.events.remove(&(flow.due_at, id, Event::Arrival));
        if flow.is_aborted && flow.packets.front().is_some_and(|first| first.obstacle.is_some()) {
            flow.packets.retain(Packet::outlives_sender);
        }
        let Some(first) = flow.packets.front() else {
            self.flows.remove(&id);
            return;
        };
        flow.due_at = first.arrives_at.max(self.now);
        if flow.due_at != Time::MAX {
            self.events.insert((flow.due_at, id, Event::Arrival));
        }
    }

    pub(super) fn abort_flow(&mut self, id: SocketId) {
        self.change_flow(id, |flow| flow.is_aborted = true);
    }

    /// The receiver of a flow has space again, or is gone.
    pub(super) fn resume_flow(&mut self, id: SocketId) {
        self.clear_obstacle(id, Obstacle::FullWindow);
    }

    pub(super) fn clear_obstacle(&mut self, id: SocketId, obstacle: Obstacle) {
        let first = self.flows.get_mut(&id).and_then(|flow| flow.packets.front_mut());
        if let Some(first) = first.filter(|first| first.obstacle == Some(obstacle)) {
            first.obstacle = None;
            first.gives_up_at = Time::MAX;
            first.arrives_at = self.now;
            self.schedule_flow(id);
        }
    }

    /// The first packet of the flow is due.
    pub(super) fn advance_flow(&mut self, id: SocketId) {
        let Some(mut packet) = self.flows.get_mut(&id).and_then(|flow| flow.packets.pop_front()) else { return };
        if self.now >= packet.gives_up_at {
            self.change_flow(id, |flow| flow.packets.clear());
            return self.fail(id, Errno::ETIMEDOUT);
        }
        if self.meets_gate(&packet) {
            return self.wait_at_gate(id, packet);
        }
        if self.is_lost(&packet) {
            return self.retransmit(id, packet);
        }
        if self.is_reset(&packet) {
            self.change_flow(id, |flow| flow.packets.clear());
            self.send_segment(id, Segment::Reject);
            return self.fail(id, Errno::ECONNRESET);
        }
        if let Some(window) = self.window_for(&packet) {
            if window == 0 {
                return self.wait_for_window(id, packet);
            }
            if window < packet.payload.bytes().len() {
                let rest = packet.split_off(window);
                self.change_flow(id, |flow| flow.packets.push_front(rest));
            }
        }
        if let Some(link) = packet.route.link()
            && !packet.is_continuation
        {
            self.links.count_delivered(link, packet.payload.bytes());
        }
        self.acknowledge(id, &packet);
        self.schedule_flow(id);
        self.arrive(packet);
    }

    fn is_lost(&mut self, packet: &Packet) -> bool {
        if self.drop_if_cut(packet.route) {
            return true;
        }
        // Without the response, the client sends it again.
        if matches!(packet.payload, Payload::Connect)
            && (self.drop_if_cut(packet.route.reversed()) || self.ignores_connect(packet.route))
        {
            return true;
        }
        !packet.is_continuation && self.hits(packet.route, |faults| faults.loss_per_mille)
    }

    fn is_reset(&mut self, packet: &Packet) -> bool {
        let is_write = matches!(packet.payload, Payload::Segment(_, Segment::Data(_))) && !packet.is_continuation;
        // A socket that is closed could not pass the reset on to its peer.
        let is_open = matches!(self.sockets.get(&packet.sender), Some(Socket { state: State::Connected(_), .. }));
        is_write && is_open && self.hits(packet.route, |faults| faults.reset_per_mille)
    }

    fn retransmit(&mut self, id: SocketId, mut packet: Packet) {
        if matches!(packet.payload, Payload::Datagram(_) | Payload::Segment(_, Segment::Reset)) {
            return self.schedule_flow(id);
        }
        if packet.obstacle.is_none() {
            packet.gives_up_at = after(self.now, self.user_timeout(id).unwrap_or(DATA_TIMEOUT));
        }
        packet.obstacle = Some(Obstacle::Lost);
        packet.arrives_at = after(self.now, packet.timeout).min(packet.gives_up_at);
        packet.timeout = MAX_RETRANSMISSION.min(packet.timeout * 2);
        self.change_flow(id, |flow| flow.packets.push_front(packet));
    }

    /// `None` if the packet needs no space.
    fn window_for(&self, packet: &Packet) -> Option<usize> {
        let Payload::Segment(receiver, Segment::Data(_)) = packet.payload else { return None };
        self.connected(receiver, packet.sender).map(|socket| self.window(socket))
    }

    fn wait_for_window(&mut self, id: SocketId, mut packet: Packet) {
        let first_probe_at = after(self.now, packet.timeout);
        packet.gives_up_at = self.user_timeout(id).map_or(Time::MAX, |timeout| after(first_probe_at, timeout));
        packet.arrives_at = packet.gives_up_at;
        packet.obstacle = Some(Obstacle::FullWindow);
        packet.is_continuation = true;
        self.change_flow(id, |flow| flow.packets.push_front(packet));
    }

    /// The packet has arrived. If the sender can't learn that, it repeats the packet, and sends nothing new.
    fn acknowledge(&mut self, id: SocketId, packet: &Packet) {
        let (receiver, len) = match &packet.payload {
            Payload::Segment(receiver, Segment::Data(bytes)) => (*receiver, bytes.len()),
            Payload::Segment(receiver, Segment::Repeat(len)) => (*receiver, *len),
            _ => return,
        };
        if self.drop_if_cut(packet.route.reversed()) {
            let payload = Payload::Segment(receiver, Segment::Repeat(len));
            self.retransmit(id, Packet { payload, message: None, ..*packet });
        } else if let Some(sender) = self.sockets.get_mut(&id) {
            sender.timer.note_response(self.now);
            sender.acknowledge(len);
        }
    }
}
