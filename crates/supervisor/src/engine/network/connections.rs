//! Opens and closes connections.

use std::collections::VecDeque;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, Shutdown, SocketAddr};
use std::os::fd::BorrowedFd;

use nix::Result;
use nix::errno::Errno;

use super::packets::{Endpoint, Payload, Segment};
use super::{Doorbell, Network, Socket, SocketId, State};
use crate::HostId;

impl Network {
    /// Returns the address on which the socket listens.
    pub(in crate::engine) fn listen(&mut self, id: SocketId) -> Result<SocketAddr> {
        let address = self.bind_if_needed(id)?;
        let socket = &self.sockets[&id];
        if socket.is_datagram {
            return Err(Errno::EOPNOTSUPP);
        }
        // With `SO_REUSEADDR`, several sockets can be bound to a port, but only one can listen.
        if let Some(other) = self.listener(Endpoint { host: socket.host, address })
            && other != id
            && !socket.shares_port(&self.sockets[&other])
        {
            return Err(Errno::EADDRINUSE);
        }
        match socket.state {
            State::New => self.socket(id).state = State::Listening(VecDeque::new()),
            State::Listening(_) => {}
            State::Connecting | State::Connected(_) | State::Failed => return Err(Errno::EINVAL),
        }
        Ok(address)
    }

    pub(in crate::engine) fn accept(&mut self, id: SocketId, program_end: BorrowedFd<'_>) -> Result<SocketId> {
        let State::Listening(backlog) = &mut self.socket(id).state else { return Err(Errno::EINVAL) };
        let connection = backlog.pop_front();
        if backlog.is_empty() {
            Doorbell::make_unreadable(program_end);
        }
        connection.ok_or(Errno::EAGAIN)
    }

    /// For TCP, it only starts to connect: the socket is writable when that is done.
    pub(in crate::engine) fn connect(
        &mut self,
        id: SocketId,
        program_end: BorrowedFd<'_>,
        mut to: SocketAddr,
    ) -> Result<()> {
        if to.ip().is_unspecified() {
            let localhost =
                if to.is_ipv4() { IpAddr::V4(Ipv4Addr::LOCALHOST) } else { IpAddr::V6(Ipv6Addr::LOCALHOST) };
            to.set_ip(localhost);
        }
        let route = self.route(id, to)?;
        let socket = self.socket(id);
        socket.local = Some(route.from.address);
        socket.peer = Some(to);
        if !socket.is_datagram {
            socket.state = State::Connecting;
            socket.make_unwritable(program_end);
            self.transmit(id, route, Payload::Connect);
        }
        Ok(())
    }

    pub(in crate::engine) fn shut_down(&mut self, id: SocketId, direction: Shutdown) -> Result<()> {
        let socket = self.socket(id);
        if direction != Shutdown::Write {
            socket.has_received_all = true;
        }
        socket.announce();
        match socket.state {
            // Programs end a waiting `accept` or `connect` this way.
            State::Listening(ref mut backlog) => {
                let backlog = std::mem::take(backlog);
                socket.state = State::Failed;
                for connection in backlog {
                    self.close(connection);
                }
            }
            State::Connecting => socket.fail(Errno::ECONNRESET),
            State::Connected(peer) => {
                if direction != Shutdown::Read && !socket.has_sent_all {
                    socket.has_sent_all = true;
                    socket.announce();
                    self.send_segment(id, peer, Segment::Finish);
                }
            }
            State::New | State::Failed => return Err(Errno::ENOTCONN),
        }
        Ok(())
    }

    pub(in crate::engine) fn close(&mut self, id: SocketId) {
        let Some(socket) = self.sockets.get(&id) else { return };
        if let State::Connected(peer) = socket.state
            && socket.resets_on_close()
        {
            self.send_segment(id, peer, Segment::Reset);
        } else {
            // It only fails if there is no connection to end.
            let _ = self.shut_down(id, Shutdown::Write);
        }
        if let Some(socket) = self.sockets.remove(&id)
            && let Some(doorbell) = socket.doorbell
        {
            self.by_inode.remove(&doorbell.inode);
        }
    }

    /// A fault resets the connection of this socket at both ends.
    pub(super) fn reset(&mut self, id: SocketId) {
        let Some(&Socket { state: State::Connected(peer), .. }) = self.sockets.get(&id) else { return };
        self.send_segment(id, peer, Segment::Reset);
        self.socket(id).fail(Errno::ECONNRESET);
    }

    /// Returns the host that gets it; `None` if no host has the address of the peer.
    pub(super) fn send_segment(&mut self, id: SocketId, peer: SocketId, segment: Segment) -> Option<HostId> {
        let address = self.socket(id).peer?;
        let route = self.route(id, address).ok()?;
        self.transmit(id, route, Payload::Segment(peer, segment));
        Some(route.to.host)
    }
}
