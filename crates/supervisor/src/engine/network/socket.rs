//! One socket, and what programs and packets do to it. No operation waits: it fails with EAGAIN instead.

use std::collections::{BTreeMap, VecDeque};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::fd::BorrowedFd;

use nix::Result;
use nix::errno::Errno;
use nix::libc;

use super::links::{Endpoint, Packet, Payload};
use super::{Doorbell, Network};
use crate::HostId;

/// The bytes that a socket may have sent, but its peer has not read. For UDP, the bytes that it keeps.
const WINDOW: usize = 1 << 20;
const MAX_DATAGRAM: usize = 65_507;

/// Numbers are never used again.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(in crate::engine) struct SocketId(pub(super) u64);

#[derive(Clone, PartialEq, Eq, Debug)]
pub(in crate::engine) enum State {
    New,
    /// With the connections that were not accepted yet.
    Listening(VecDeque<SocketId>),
    Connecting,
    Connected(SocketId),
    /// The connection was refused or reset.
    Failed,
}

/// Addresses of IPv4 are stored as such, also in a socket of IPv6.
pub(in crate::engine) struct Socket {
    pub(in crate::engine) host: HostId,
    pub(in crate::engine) is_datagram: bool,
    pub(in crate::engine) is_ipv6: bool,
    pub(in crate::engine) state: State,
    pub(in crate::engine) local: Option<SocketAddr>,
    /// The address that the program has chosen with `bind`.
    pub(in crate::engine) bound_ip: Option<IpAddr>,
    pub(in crate::engine) peer: Option<SocketAddr>,
    /// It is reported once.
    pub(in crate::engine) error: Option<Errno>,
    /// By level and name. Most have no effect.
    pub(in crate::engine) options: BTreeMap<(i32, i32), Vec<u8>>,
    /// Whether a program has set `SO_RCVTIMEO` or `SO_SNDTIMEO`.
    pub(in crate::engine) has_timeout: bool,
    pub(super) doorbell: Option<Doorbell>,
    /// The packets that have arrived, with their senders.
    inbox: VecDeque<(SocketAddr, VecDeque<u8>)>,
    inbox_len: usize,
    /// See [`WINDOW`].
    in_flight: usize,
    has_received_all: bool,
    has_sent_all: bool,
}

impl Socket {
    pub(in crate::engine) fn new(host: HostId, is_datagram: bool, is_ipv6: bool) -> Self {
        Self {
            host,
            is_datagram,
            is_ipv6,
            state: State::New,
            local: None,
            bound_ip: None,
            peer: None,
            error: None,
            options: BTreeMap::new(),
            has_timeout: false,
            doorbell: None,
            inbox: VecDeque::new(),
            inbox_len: 0,
            in_flight: 0,
            has_received_all: false,
            has_sent_all: false,
        }
    }

    pub(in crate::engine) fn unspecified(&self) -> SocketAddr {
        SocketAddr::new(if self.is_ipv6 { Ipv6Addr::UNSPECIFIED.into() } else { Ipv4Addr::UNSPECIFIED.into() }, 0)
    }

    /// Also forgets the local address that `connect` has chosen. getaddrinfo(3) relies on that.
    pub(in crate::engine) fn disconnect(&mut self) {
        let ip = self.bound_ip.unwrap_or(self.unspecified().ip());
        (self.local, self.peer) = (self.local.map(|local| SocketAddr::new(ip, local.port())), None);
    }

    /// What `FIONREAD` returns.
    pub(in crate::engine) fn readable_len(&self) -> usize {
        if self.is_datagram { self.inbox.front().map_or(0, |(_, bytes)| bytes.len()) } else { self.inbox_len }
    }

    fn is_on(&self, level: i32, name: i32) -> bool {
        self.options.get(&(level, name)).is_some_and(|value| value.iter().any(|byte| *byte != 0))
    }

    /// Whether it may have the same address as the other one, which has it already.
    pub(super) fn shares_port(&self, other: &Self) -> bool {
        let have_both = |name| self.is_on(libc::SOL_SOCKET, name) && other.is_on(libc::SOL_SOCKET, name);
        have_both(libc::SO_REUSEPORT) || have_both(libc::SO_REUSEADDR) && !matches!(other.state, State::Listening(_))
    }

    /// For a call that has transferred something before this error. The next call reports it.
    pub(in crate::engine) fn postpone(&mut self, error: Errno) {
        self.error = Some(error).filter(|error| *error == Errno::ECONNRESET);
    }

    /// The error of `connect` for a socket that has failed. One that was refused can try again afterwards.
    pub(in crate::engine) fn report_failure(&mut self, file: BorrowedFd<'_>) -> Errno {
        if !self.has_received_all {
            (self.state, self.peer) = (State::New, None);
            Doorbell::make_unreadable(file);
        }
        self.error.take().unwrap_or(Errno::ECONNABORTED)
    }

    /// Whether it gets what is sent to an address, if it is bound to `local`.
    pub(super) fn accepts(&self, local: SocketAddr, to: SocketAddr) -> bool {
        let has_family =
            local.is_ipv4() == to.is_ipv4() || local.is_ipv6() && !self.is_on(libc::IPPROTO_IPV6, libc::IPV6_V6ONLY);
        local.port() == to.port() && (local.ip() == to.ip() || local.ip().is_unspecified() && has_family)
    }

    /// Shows the program what has changed.
    pub(super) fn announce(&mut self) {
        let is_waiting = matches!(&self.state, State::Listening(queue) if !queue.is_empty());
        let Some(doorbell) = &mut self.doorbell else { return };
        if self.has_received_all {
            doorbell.make_readable_forever();
        } else if is_waiting || !self.inbox.is_empty() || self.error.is_some() {
            doorbell.make_readable();
        }
        let has_room = self.state != State::Connecting && self.in_flight <= WINDOW / 2;
        if has_room || self.state == State::Failed || self.has_sent_all {
            doorbell.make_writable();
        }
    }

    fn fail(&mut self, error: Errno) {
        (self.state, self.error, self.has_received_all) = (State::Failed, Some(error), error != Errno::ECONNREFUSED);
        self.announce();
    }

    fn push(&mut self, from: SocketAddr, bytes: Vec<u8>) {
        self.inbox_len += bytes.len();
        self.inbox.push_back((from, bytes.into()));
        self.announce();
    }
}

/// `file` is the descriptor that the program has for the socket.
impl Network {
    pub(in crate::engine) fn listen(&mut self, id: SocketId) -> Result<SocketAddr> {
        let any = self.socket(id).unspecified();
        if self.socket(id).local.is_none() {
            self.bind(id, any)?;
        }
        let Socket { host, local, .. } = *self.socket(id);
        let other = local.and_then(|local| self.receiver(host, local, None)).filter(|other| *other != id);
        let is_taken = other.is_some_and(|other| !self.sockets[&id].shares_port(&self.sockets[&other]));
        let socket = self.socket(id);
        match socket.state {
            _ if socket.is_datagram => return Err(Errno::EOPNOTSUPP),
            _ if is_taken => return Err(Errno::EADDRINUSE),
            State::New => socket.state = State::Listening(VecDeque::new()),
            State::Listening(_) => {}
            _ => return Err(Errno::EINVAL),
        }
        Ok(socket.local.unwrap_or(any))
    }

    pub(in crate::engine) fn accept(&mut self, id: SocketId, file: BorrowedFd<'_>) -> Result<SocketId> {
        let State::Listening(queue) = &mut self.socket(id).state else { return Err(Errno::EINVAL) };
        if queue.len() <= 1 {
            Doorbell::make_unreadable(file);
        }
        queue.pop_front().ok_or(Errno::EAGAIN)
    }

    /// For TCP, it only begins: the socket is writable when it is done.
    pub(in crate::engine) fn connect(&mut self, id: SocketId, file: BorrowedFd<'_>, mut to: SocketAddr) -> Result<()> {
        if to.ip().is_unspecified() {
            to.set_ip(if to.is_ipv4() { IpAddr::from(Ipv4Addr::LOCALHOST) } else { Ipv6Addr::LOCALHOST.into() });
        }
        let endpoints = self.endpoints(id, to)?;
        let socket = self.socket(id);
        (socket.local, socket.peer) = (Some(endpoints[0].address), Some(to));
        if !socket.is_datagram {
            socket.state = State::Connecting;
            socket.doorbell.iter_mut().for_each(|doorbell| doorbell.make_unwritable(file));
            self.transmit(id, endpoints, Payload::Connect);
        }
        Ok(())
    }

    /// Returns how many bytes were sent, and the host that gets them.
    pub(in crate::engine) fn send(
        &mut self,
        id: SocketId,
        file: BorrowedFd<'_>,
        bytes: &[u8],
        to: Option<SocketAddr>,
    ) -> Result<(usize, HostId)> {
        let socket = self.socket(id);
        socket.error.take().map_or(Ok(()), Err)?;
        if socket.is_datagram {
            let to = to.or(socket.peer).ok_or(Errno::EDESTADDRREQ)?;
            let endpoints = if bytes.len() > MAX_DATAGRAM { Err(Errno::EMSGSIZE) } else { self.endpoints(id, to) }?;
            self.transmit(id, endpoints, Payload::Datagram(bytes.into()));
            return Ok((bytes.len(), endpoints[1].host));
        }
        let peer = match socket.state {
            State::Connected(peer) if !socket.has_sent_all => peer,
            State::Connecting => return Err(Errno::EAGAIN),
            _ => return Err(Errno::EPIPE),
        };
        let len = bytes.len().min(WINDOW - socket.in_flight);
        socket.in_flight += len;
        if socket.in_flight == WINDOW {
            socket.doorbell.iter_mut().for_each(|doorbell| doorbell.make_unwritable(file));
        }
        let host = socket.host;
        match len {
            0 if !bytes.is_empty() => Err(Errno::EAGAIN),
            0 => Ok((0, host)),
            _ => Ok((len, self.send_to_peer(id, Payload::Data(peer, bytes[..len].into())).unwrap_or(host))),
        }
    }

    /// Returns the sender, and up to `max` bytes of a stream, or a whole datagram.
    pub(in crate::engine) fn receive(
        &mut self,
        id: SocketId,
        file: BorrowedFd<'_>,
        max: usize,
        is_peek: bool,
    ) -> Result<(Option<SocketAddr>, Vec<u8>)> {
        let socket = self.socket(id);
        let Some((from, first)) = socket.inbox.front() else {
            if socket.is_datagram {
                Doorbell::make_unreadable(file);
            }
            socket.error.take().map_or(Ok(()), Err)?;
            return match socket.state {
                State::New | State::Listening(_) if !socket.is_datagram => Err(Errno::ENOTCONN),
                State::Failed => Ok((None, Vec::new())),
                _ if socket.has_received_all || max == 0 => Ok((None, Vec::new())),
                _ => Err(Errno::EAGAIN),
            };
        };
        let (from, len) =
            if socket.is_datagram { (Some(*from), first.len()) } else { (None, max.min(socket.inbox_len)) };
        if is_peek {
            return Ok((from, socket.inbox.iter().flat_map(|(_, bytes)| bytes).copied().take(len).collect()));
        }
        let mut bytes = Vec::with_capacity(len);
        while let Some((_, first)) = socket.inbox.front_mut() {
            bytes.extend(first.drain(..first.len().min(len - bytes.len())));
            if first.is_empty() {
                socket.inbox.pop_front();
            }
            if bytes.len() == len {
                break;
            }
        }
        socket.inbox_len -= len;
        if socket.inbox.is_empty() {
            Doorbell::make_unreadable(file);
        }
        if let State::Connected(peer) = socket.state
            && let Some(peer) = self.sockets.get_mut(&peer)
        {
            peer.in_flight = peer.in_flight.saturating_sub(len);
            peer.doorbell.iter_mut().filter(|_| peer.in_flight <= WINDOW / 2).for_each(Doorbell::make_writable);
        }
        Ok((from, bytes))
    }

    pub(in crate::engine) fn shut_down(&mut self, id: SocketId, reads: bool, writes: bool) -> Result<()> {
        let socket = self.socket(id);
        socket.has_received_all |= reads;
        socket.announce();
        match std::mem::replace(&mut socket.state, State::Failed) {
            // Programs end a waiting `accept` or `connect` this way.
            State::Listening(queue) => queue.into_iter().for_each(|connection| self.close(connection)),
            State::Connecting => socket.fail(Errno::ECONNRESET),
            state @ State::Connected(peer) => {
                socket.state = state;
                if writes && !std::mem::replace(&mut socket.has_sent_all, true) {
                    socket.announce();
                    self.send_to_peer(id, Payload::Finish(peer));
                }
            }
            state => {
                socket.state = state;
                return Err(Errno::ENOTCONN);
            }
        }
        Ok(())
    }

    pub(in crate::engine) fn close(&mut self, id: SocketId) {
        let Some(socket) = self.sockets.get(&id) else { return };
        let is_abortive = socket
            .options
            .get(&(libc::SOL_SOCKET, libc::SO_LINGER))
            .is_some_and(|linger| *linger == [1, 0, 0, 0, 0, 0, 0, 0]);
        match socket.state {
            State::Connected(peer) if is_abortive || socket.inbox_len > 0 || socket.doorbell.is_none() => {
                self.send_to_peer(id, Payload::Reset(peer));
            }
            _ => drop(self.shut_down(id, false, true)),
        }
        if let Some(doorbell) = self.sockets.remove(&id).and_then(|socket| socket.doorbell) {
            self.by_inode.remove(&doorbell.inode);
        }
    }

    pub(super) fn arrive(&mut self, Packet { sender, from, to, payload, .. }: Packet) {
        match payload {
            Payload::Connect => {
                let Some(listener) = self.receiver(to.host, to.address, None) else {
                    return self.transmit(sender, [to, from], Payload::Reset(sender));
                };
                let id = self.add(Socket {
                    state: State::Connected(sender),
                    local: Some(to.address),
                    peer: Some(from.address),
                    has_timeout: self.sockets[&listener].has_timeout,
                    ..Socket::new(to.host, false, self.sockets[&listener].is_ipv6)
                });
                if let State::Listening(queue) = &mut self.socket(listener).state {
                    queue.push_back(id);
                }
                self.socket(listener).announce();
                self.transmit(id, [to, from], Payload::Accept(sender));
            }
            Payload::Datagram(bytes) => {
                match self.receiver(to.host, to.address, Some(from.address)).map(|id| self.socket(id)) {
                    Some(socket) if socket.inbox_len < WINDOW => {
                        socket.push(from.address, bytes);
                    }
                    Some(_) => {}
                    None => {
                        // ICMP only reaches a connected socket.
                        if let Some(socket) = self.sockets.get_mut(&sender).filter(|socket| socket.peer.is_some()) {
                            socket.error = Some(Errno::ECONNREFUSED);
                            socket.announce();
                        }
                    }
                }
            }
            Payload::Accept(id) | Payload::Data(id, _) | Payload::Finish(id) | Payload::Reset(id) => {
                let socket = self.sockets.get_mut(&id).filter(|socket| socket.state != State::Failed);
                match (socket, payload) {
                    (None, Payload::Reset(_) | Payload::Finish(_)) => {}
                    (None, _) => self.transmit(id, [to, from], Payload::Reset(sender)),
                    (Some(socket), Payload::Data(_, bytes)) => socket.push(from.address, bytes),
                    (Some(socket), Payload::Reset(_)) if socket.state == State::Connecting => {
                        socket.fail(Errno::ECONNREFUSED)
                    }
                    (Some(socket), Payload::Reset(_)) if socket.has_received_all => {
                        socket.fail(Errno::EPIPE);
                        socket.error = None;
                    }
                    (Some(socket), Payload::Reset(_)) => socket.fail(Errno::ECONNRESET),
                    (Some(socket), payload) => {
                        socket.state = State::Connected(sender);
                        socket.has_received_all |= matches!(payload, Payload::Finish(_));
                        socket.announce();
                    }
                }
            }
        }
    }

    /// A fault resets the connection of this socket at both ends.
    pub(super) fn reset(&mut self, id: SocketId) {
        let Some(&Socket { state: State::Connected(peer), .. }) = self.sockets.get(&id) else { return };
        self.send_to_peer(id, Payload::Reset(peer));
        self.socket(id).fail(Errno::ECONNRESET);
    }

    fn endpoints(&mut self, id: SocketId, to: SocketAddr) -> Result<[Endpoint; 2]> {
        let host = self.socket(id).host;
        let receiver = Endpoint { host: self.route(host, to.ip())?, address: to };
        Ok([Endpoint { host, address: self.source(id, to)? }, receiver])
    }

    fn send_to_peer(&mut self, id: SocketId, payload: Payload) -> Option<HostId> {
        let peer = self.socket(id).peer?;
        let endpoints = self.endpoints(id, peer).ok()?;
        self.transmit(id, endpoints, payload);
        Some(endpoints[1].host)
    }
}
