//! What a packet does when it reaches its host.

use nix::errno::Errno;

use super::packets::{Payload, Route, Segment};
use super::socket::WINDOW;
use super::{Network, Socket, SocketId, State};

impl Network {
    pub(super) fn arrive(&mut self, sender: SocketId, route: Route, payload: Payload) {
        match payload {
            Payload::Connect => self.handle_connect(sender, route),
            Payload::Segment(receiver, segment) => self.handle_segment(sender, receiver, route, segment),
            Payload::Datagram(bytes) => self.handle_datagram(sender, route, bytes),
        }
    }

    /// As in Linux, the connection exists before the program accepts it.
    fn handle_connect(&mut self, client: SocketId, route: Route) {
        let Some(listener_id) = self.listener(route.to) else {
            // No socket sends this response, so it uses the flow of the client.
            return self.transmit(client, route.reversed(), Payload::Segment(client, Segment::Reset));
        };
        let listener = self.socket(listener_id);
        let mut connection = Socket::new(listener.host, listener.is_datagram, listener.is_ipv6);
        connection.state = State::Connected(client);
        connection.local = Some(route.to.address);
        connection.peer = Some(route.from.address);
        connection.has_timeout = listener.has_timeout;
        let connection = self.add(connection);

        let listener = self.socket(listener_id);
        if let State::Listening(backlog) = &mut listener.state {
            backlog.push_back(connection);
        }
        listener.announce();
        self.transmit(connection, route.reversed(), Payload::Segment(client, Segment::Accept));
    }

    fn handle_segment(&mut self, sender: SocketId, receiver: SocketId, route: Route, segment: Segment) {
        let Some(socket) = self.sockets.get_mut(&receiver).filter(|socket| socket.state != State::Failed) else {
            // The sender does not know yet that the connection is gone.
            if matches!(segment, Segment::Accept | Segment::Data(_)) {
                self.transmit(receiver, route.reversed(), Payload::Segment(sender, Segment::Reset));
            }
            return;
        };
        match segment {
            Segment::Accept => {
                socket.state = State::Connected(sender);
                socket.announce();
            }
            Segment::Data(bytes) => socket.push(route.from.address, bytes),
            Segment::Finish => {
                socket.state = State::Connected(sender);
                socket.has_received_all = true;
                socket.announce();
            }
            Segment::Reset if socket.state == State::Connecting => socket.fail(Errno::ECONNREFUSED),
            Segment::Reset if socket.has_received_all => {
                // Reads keep returning the end of the stream. Only writes fail.
                socket.fail(Errno::EPIPE);
                socket.error = None;
            }
            Segment::Reset => socket.fail(Errno::ECONNRESET),
        }
    }

    fn handle_datagram(&mut self, sender: SocketId, route: Route, bytes: Vec<u8>) {
        if let Some(receiver) = self.datagram_receiver(route) {
            let socket = self.socket(receiver);
            if socket.inbox_len < WINDOW {
                socket.push(route.from.address, bytes);
            }
        } else if let Some(socket) = self.sockets.get_mut(&sender)
            && socket.peer.is_some()
        {
            // "Port unreachable" of ICMP only reaches a connected socket.
            socket.error = Some(Errno::ECONNREFUSED);
            socket.announce();
        }
    }
}
