//! What a packet does when it reaches its host.

use nix::errno::Errno;

use super::messages::MessageEnd;
use super::packets::{Packet, Payload, Route, Segment};
use super::{Network, SocketId, State};

impl Network {
    pub(super) fn arrive(&mut self, Packet { sender, route, payload, message, .. }: Packet) {
        if let Some(message) = message {
            self.record_arrival(message);
        }
        match payload {
            Payload::Connect => self.handle_connect(sender, route),
            Payload::Segment(receiver, segment) => self.handle_segment(sender, receiver, route, segment, message),
            Payload::Datagram(datagram) => self.handle_datagram(sender, route, datagram, message),
        }
    }

    pub(super) fn handle_segment(
        &mut self,
        sender: SocketId,
        receiver: SocketId,
        route: Route,
        segment: Segment,
        message: Option<MessageEnd>,
    ) {
        self.traffic.note_arrival(receiver, &segment, self.now);
        let is_expected = |state: &State| match state {
            State::Connecting => matches!(segment, Segment::Accept | Segment::Reject),
            state => *state == State::Connected(sender),
        };
        let Some(socket) = self.sockets.get_mut(&receiver).filter(|socket| is_expected(&socket.state)) else {
            return self.handle_stray_segment(sender, receiver, route, &segment);
        };
        socket.timer.note_response(self.now);
        match segment {
            Segment::Accept => {
                socket.state = State::Connected(sender);
                socket.announce();
                self.restart_keepalive(receiver);
            }
            Segment::Data(_) if socket.has_received_all && socket.has_sent_all => {
                self.send_segment(receiver, Segment::Reject);
                self.fail(receiver, Errno::ECONNRESET);
            }
            Segment::Data(bytes) => socket.push(None, bytes, message),
            Segment::Repeat(_) => {}
            Segment::Finish => {
                socket.has_received_all = true;
                socket.has_peer_finished = true;
                socket.announce();
            }
            Segment::Reset | Segment::Reject => {
                let error = match socket.state {
                    State::Connecting => Errno::ECONNREFUSED,
                    _ if socket.has_peer_finished => Errno::EPIPE,
                    _ => Errno::ECONNRESET,
                };
                self.fail(receiver, error);
            }
        }
    }

    /// The sender does not know yet that the connection is gone.
    fn handle_stray_segment(&mut self, sender: SocketId, receiver: SocketId, route: Route, segment: &Segment) {
        let is_rejected = match segment {
            Segment::Accept | Segment::Data(_) => true,
            // Linux remembers a connection that its program has closed in order.
            Segment::Finish | Segment::Repeat(_) => {
                let is_unaware = self.connected(sender, receiver).is_some_and(|socket| !socket.has_peer_finished);
                is_unaware && !self.flows.contains_key(&receiver)
            }
            Segment::Reset | Segment::Reject => return self.abort_closed(receiver),
        };
        if is_rejected {
            self.transmit(receiver, route.reversed(), Payload::Segment(sender, Segment::Reject));
            self.abort_closed(receiver);
        }
    }

    /// A socket that is still open may have a new connection by now.
    fn abort_closed(&mut self, id: SocketId) {
        if !self.sockets.contains_key(&id) {
            self.abort_flow(id);
        }
    }
}
