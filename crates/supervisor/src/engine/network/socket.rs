//! The state of one socket.

use std::collections::VecDeque;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::fd::BorrowedFd;

use nix::errno::Errno;
use nix::libc;
use nix::poll::PollFlags;
use nix::unistd::Pid;
use rashomon_control::HostId;

use super::buffers::SendBuffer;
use super::listeners::AcceptQueue;
use super::messages::MessageEnd;
use super::options::SocketOptions;
use super::timeouts::SocketTimer;
use super::{DatagramHeader, Doorbell};

/// Numbers are never used again.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(in crate::engine) struct SocketId(pub(super) u64);

#[derive(Clone, PartialEq, Eq, Debug)]
pub(in crate::engine) enum State {
    New,
    Listening(AcceptQueue),
    Connecting,
    /// With the socket at the other end, which may be closed.
    Connected(SocketId),
    /// The connection was refused or reset, or has timed out.
    Failed,
}

/// The part of a packet that no program has read yet.
pub(super) struct UnreadPacket {
    /// Only a datagram has one.
    pub(super) header: Option<DatagramHeader>,
    pub(super) bytes: VecDeque<u8>,
    /// The recorded message that is complete with it.
    message: Option<MessageEnd>,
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
    /// Whether a listener has created it, and its host has not lost power since.
    pub(super) has_port_of_listener: bool,
    /// The thread that has read from it last, unless something was sent since.
    pub(in crate::engine) last_reader: Option<Pid>,
    /// It is reported once.
    pub(super) error: Option<Errno>,
    pub(in crate::engine) options: SocketOptions,
    /// Whether `connect` has started a handshake, and has not returned its result yet.
    pub(in crate::engine) is_connect_pending: bool,
    /// Whether a program has set `SO_RCVTIMEO` or `SO_SNDTIMEO`.
    pub(in crate::engine) has_timeout: bool,
    /// `None` until a program has accepted the connection.
    pub(super) doorbell: Option<Doorbell>,
    /// The packets that have arrived.
    pub(super) inbox: VecDeque<UnreadPacket>,
    /// In bytes.
    pub(super) inbox_len: usize,
    pub(super) send_buffer: SendBuffer,
    pub(super) timer: SocketTimer,
    pub(super) last_message: Option<MessageEnd>,
    /// Whether FIN has arrived.
    pub(in crate::engine) has_peer_finished: bool,
    /// Whether the stream ends after the inbox.
    pub(super) has_received_all: bool,
    /// Whether the program has shut it down for writing.
    pub(super) has_sent_all: bool,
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
            has_port_of_listener: false,
            last_reader: None,
            error: None,
            options: SocketOptions::default(),
            is_connect_pending: false,
            has_timeout: false,
            doorbell: None,
            inbox: VecDeque::new(),
            inbox_len: 0,
            send_buffer: SendBuffer::EMPTY,
            timer: SocketTimer::default(),
            last_message: None,
            has_peer_finished: false,
            has_received_all: false,
            has_sent_all: false,
        }
    }

    pub(in crate::engine) fn is_listening(&self) -> bool {
        matches!(self.state, State::Listening(_))
    }

    /// `0.0.0.0:0` or `[::]:0`.
    pub(in crate::engine) fn unspecified(&self) -> SocketAddr {
        SocketAddr::new(if self.is_ipv6 { Ipv6Addr::UNSPECIFIED.into() } else { Ipv4Addr::UNSPECIFIED.into() }, 0)
    }

    /// Also forgets the local address that `connect` has chosen. getaddrinfo(3) relies on that.
    pub(in crate::engine) fn disconnect(&mut self) {
        let ip = self.bound_ip.unwrap_or(self.unspecified().ip());
        self.local = self.local.map(|local| SocketAddr::new(ip, local.port()));
        self.peer = None;
    }

    /// What `FIONREAD` returns.
    pub(in crate::engine) fn readable_len(&self) -> usize {
        if self.is_datagram { self.inbox.front().map_or(0, |packet| packet.bytes.len()) } else { self.inbox_len }
    }

    /// Whether a stream has received some of this many bytes, and may still get the rest.
    pub(in crate::engine) fn has_only_part_of(&self, len: usize) -> bool {
        matches!(self.state, State::Connected(_)) && !self.has_received_all && (1..len).contains(&self.inbox_len)
    }

    /// Whether it is a connection that keeps others from binding to the port of its listener.
    pub(super) fn holds_server_port(&self) -> bool {
        self.has_port_of_listener && matches!(self.state, State::Connected(_)) && !self.is_finished()
    }

    /// As a destination, the unspecified address stands for the own host.
    pub(super) fn resolve(&self, to: SocketAddr) -> SocketAddr {
        let bound_ip = self.bound_ip.filter(|ip| ip.is_ipv4() && !ip.is_unspecified());
        let ip = match to.ip() {
            IpAddr::V4(Ipv4Addr::UNSPECIFIED) => bound_ip.unwrap_or(Ipv4Addr::LOCALHOST.into()),
            IpAddr::V6(Ipv6Addr::UNSPECIFIED) => Ipv6Addr::LOCALHOST.into(),
            ip => ip,
        };
        SocketAddr::new(ip, to.port())
    }

    /// Whether it may have the same address as the other one, which has it already.
    pub(super) fn shares_port(&self, other: &Self) -> bool {
        let have_both =
            |name| self.options.is_on(libc::SOL_SOCKET, name) && other.options.is_on(libc::SOL_SOCKET, name);
        have_both(libc::SO_REUSEPORT) || (have_both(libc::SO_REUSEADDR) && !other.is_listening())
    }

    /// Whether it would compete with the other socket for packets, if it were bound to this address.
    pub(super) fn overlaps(&self, address: SocketAddr, other: &Self) -> bool {
        if other.host != self.host || other.is_datagram != self.is_datagram {
            return false;
        }
        // A port that `connect` has chosen at random must not keep a server from starting.
        if !other.is_datagram && other.peer.is_some() && !other.holds_server_port() {
            return false;
        }
        other.local.is_some_and(|taken| other.accepts(taken, address) || self.accepts(address, taken))
    }

    /// Whether both ends have sent FIN.
    pub(in crate::engine) fn is_finished(&self) -> bool {
        self.has_sent_all && self.has_peer_finished
    }

    /// Whether closing it sends RST instead of FIN.
    pub(super) fn resets_on_close(&self) -> bool {
        if self.is_finished() {
            return false;
        }
        let has_unread_bytes = self.inbox_len > 0;
        let was_never_accepted = self.doorbell.is_none();
        self.options.aborts_on_close() || has_unread_bytes || was_never_accepted
    }

    /// For a call that has transferred something before this error. The next call reports it.
    pub(in crate::engine) fn postpone(&mut self, error: Errno) {
        // Other errors follow from the state, and happen again anyway.
        self.error = matches!(error, Errno::ECONNREFUSED | Errno::ECONNRESET | Errno::ETIMEDOUT).then_some(error);
    }

    pub(in crate::engine) fn take_error(&mut self, program_end: BorrowedFd<'_>) -> Option<Errno> {
        let error = self.error.take()?;
        Doorbell::clear_error(program_end);
        self.announce_if_empty(program_end);
        Some(error)
    }

    /// The error of `connect` for a socket that has failed. It can try again afterwards.
    pub(in crate::engine) fn report_failure(&mut self, program_end: BorrowedFd<'_>) -> Errno {
        let error = self.take_error(program_end);
        self.disconnect();
        *self = Self {
            local: self.local,
            bound_ip: self.bound_ip,
            has_timeout: self.has_timeout,
            options: std::mem::take(&mut self.options),
            doorbell: self.doorbell.take(),
            ..Self::new(self.host, self.is_datagram, self.is_ipv6)
        };
        error.unwrap_or(Errno::ECONNABORTED)
    }

    pub(super) fn is_bound_to(&self, address: SocketAddr) -> bool {
        self.local.is_some_and(|local| self.accepts(local, address))
    }

    /// Whether it gets what is sent to an address, if it is bound to `local`.
    fn accepts(&self, local: SocketAddr, to: SocketAddr) -> bool {
        if local.port() != to.port() {
            return false;
        }
        if local.ip() == to.ip() {
            return true;
        }
        let is_dual_stack = local.is_ipv6() && !self.options.is_on(libc::IPPROTO_IPV6, libc::IPV6_V6ONLY);
        local.ip().is_unspecified() && (local.is_ipv4() == to.is_ipv4() || is_dual_stack)
    }

    /// Shows the program what has changed.
    pub(super) fn announce(&mut self) {
        let can_accept = matches!(&self.state, State::Listening(queue) if !queue.connections.is_empty());
        // After a hang-up, `close` is noticed late. So it must not have to send anything.
        let is_over = !self.is_datagram && self.has_received_all && self.has_sent_all && !self.resets_on_close();
        let Some(doorbell) = &mut self.doorbell else { return };
        if self.state == State::Failed || is_over {
            doorbell.hang_up(self.error.is_some());
        } else if self.has_received_all {
            doorbell.make_readable_forever();
        } else if can_accept || !self.inbox.is_empty() || self.error.is_some() {
            doorbell.make_readable();
        }
        self.announce_space();
    }

    pub(in crate::engine) fn announce_space(&mut self) {
        // A write that fails does not wait either.
        if matches!(self.state, State::Connected(_))
            && (self.is_writable() || self.has_sent_all)
            && let Some(doorbell) = &mut self.doorbell
        {
            doorbell.make_writable();
        }
    }

    pub(super) fn announce_if_empty(&self, program_end: BorrowedFd<'_>) {
        if self.inbox.is_empty() && self.error.is_none() {
            Doorbell::make_unreadable(program_end);
        }
    }

    pub(in crate::engine) fn has_hung_up(&self) -> bool {
        self.doorbell.as_ref().is_some_and(|doorbell| doorbell.own_end.is_none())
    }

    /// All its events for poll(2), if its doorbell can't show them: that could not take them back.
    pub(in crate::engine) fn hidden_events(&self) -> Option<PollFlags> {
        let writable = PollFlags::POLLOUT | PollFlags::POLLWRNORM;
        if !self.is_datagram {
            return (self.state == State::New).then_some(writable | PollFlags::POLLHUP);
        }
        let mut events = writable | PollFlags::POLLERR;
        events.set(PollFlags::POLLIN | PollFlags::POLLRDNORM, !self.inbox.is_empty());
        self.error.map(|_| events)
    }

    pub(super) fn make_unwritable(&mut self, program_end: BorrowedFd<'_>) {
        if let Some(doorbell) = &mut self.doorbell {
            doorbell.make_unwritable(program_end);
        }
    }

    pub(super) fn push(&mut self, header: Option<DatagramHeader>, bytes: Vec<u8>, message: Option<MessageEnd>) {
        self.inbox_len += bytes.len();
        self.inbox.push_back(UnreadPacket { header, bytes: bytes.into(), message });
        self.announce();
    }

    /// Copies the first bytes of the inbox.
    pub(super) fn peek(&self, len: usize) -> Vec<u8> {
        self.inbox.iter().flat_map(|packet| &packet.bytes).copied().take(len).collect()
    }

    /// Removes the first bytes from the inbox, which must have that many. Also returns the messages that end in them.
    pub(super) fn pop(&mut self, len: usize) -> (Vec<u8>, Vec<MessageEnd>) {
        let mut messages = Vec::new();
        let mut bytes = Vec::with_capacity(len);
        while let Some(UnreadPacket { bytes: packet, message, .. }) = self.inbox.front_mut() {
            let taken = packet.len().min(len - bytes.len());
            // An iterator would copy byte by byte.
            bytes.extend_from_slice(&packet.make_contiguous()[..taken]);
            packet.drain(..taken);
            if packet.is_empty() {
                messages.extend(*message);
                self.inbox.pop_front();
            }
            // This comes last, so that an empty datagram is removed, too.
            if bytes.len() == len {
                break;
            }
        }
        self.inbox_len -= len;
        (bytes, messages)
    }
}
