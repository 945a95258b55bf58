//! The state of one socket.

use std::collections::{BTreeMap, VecDeque};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::fd::BorrowedFd;

use nix::errno::Errno;
use nix::libc;

use super::Doorbell;
use crate::HostId;
use crate::sys::Unpadded;

/// The bytes that a socket may have sent, but its peer has not read. For UDP, the bytes that it keeps.
pub(super) const WINDOW: usize = 1 << 20;
/// A full socket is writable again when no more than this is in flight.
const LOW_WATERMARK: usize = WINDOW / 2;

/// Numbers are never used again.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(in crate::engine) struct SocketId(pub(super) u64);

#[derive(Clone, PartialEq, Eq, Debug)]
pub(in crate::engine) enum State {
    New,
    /// With the connections that were not accepted yet.
    Listening(VecDeque<SocketId>),
    Connecting,
    /// With the socket at the other end, which may be closed.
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
    /// `None` until a program has accepted the connection.
    pub(super) doorbell: Option<Doorbell>,
    /// The packets that have arrived, with their senders.
    pub(super) inbox: VecDeque<(SocketAddr, VecDeque<u8>)>,
    /// In bytes.
    pub(super) inbox_len: usize,
    /// See [`WINDOW`].
    pub(super) in_flight: usize,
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
        if self.is_datagram { self.inbox.front().map_or(0, |(_, bytes)| bytes.len()) } else { self.inbox_len }
    }

    fn is_on(&self, level: i32, name: i32) -> bool {
        self.options.get(&(level, name)).is_some_and(|value| value.iter().any(|byte| *byte != 0))
    }

    /// Whether it may have the same address as the other one, which has it already.
    pub(super) fn shares_port(&self, other: &Self) -> bool {
        let have_both = |name| self.is_on(libc::SOL_SOCKET, name) && other.is_on(libc::SOL_SOCKET, name);
        have_both(libc::SO_REUSEPORT) || (have_both(libc::SO_REUSEADDR) && !other.is_listening())
    }

    /// Whether it would compete with the other socket for packets, if it were bound to this address.
    pub(super) fn overlaps(&self, address: SocketAddr, other: &Self) -> bool {
        if other.host != self.host || other.is_datagram != self.is_datagram {
            return false;
        }
        // Connections don't keep a port, as with `SO_REUSEADDR`.
        if !other.is_datagram && other.peer.is_some() {
            return false;
        }
        other.local.is_some_and(|taken| other.accepts(taken, address) || self.accepts(address, taken))
    }

    /// Whether closing it sends RST instead of FIN.
    pub(super) fn resets_on_close(&self) -> bool {
        let abort = libc::linger { l_onoff: 1, l_linger: 0 };
        let linger = self.options.get(&(libc::SOL_SOCKET, libc::SO_LINGER));
        let is_requested = linger.is_some_and(|linger| linger == abort.as_bytes());
        let has_unread_bytes = self.inbox_len > 0;
        let was_never_accepted = self.doorbell.is_none();
        is_requested || has_unread_bytes || was_never_accepted
    }

    /// For a call that has transferred something before this error. The next call reports it.
    pub(in crate::engine) fn postpone(&mut self, error: Errno) {
        // Other errors follow from the state, and happen again anyway.
        self.error = (error == Errno::ECONNRESET).then_some(error);
    }

    /// The error of `connect` for a socket that has failed. One that was refused can try again afterwards.
    pub(in crate::engine) fn report_failure(&mut self, program_end: BorrowedFd<'_>) -> Errno {
        if !self.has_received_all {
            self.state = State::New;
            self.peer = None;
            Doorbell::make_unreadable(program_end);
        }
        self.error.take().unwrap_or(Errno::ECONNABORTED)
    }

    /// Whether it gets what is sent to an address, if it is bound to `local`.
    pub(super) fn accepts(&self, local: SocketAddr, to: SocketAddr) -> bool {
        if local.port() != to.port() {
            return false;
        }
        if local.ip() == to.ip() {
            return true;
        }
        let is_dual_stack = local.is_ipv6() && !self.is_on(libc::IPPROTO_IPV6, libc::IPV6_V6ONLY);
        local.ip().is_unspecified() && (local.is_ipv4() == to.is_ipv4() || is_dual_stack)
    }

    /// Shows the program what has changed.
    pub(super) fn announce(&mut self) {
        let can_accept = matches!(&self.state, State::Listening(backlog) if !backlog.is_empty());
        let Some(doorbell) = &mut self.doorbell else { return };
        if self.has_received_all {
            doorbell.make_readable_forever();
        } else if can_accept || !self.inbox.is_empty() || self.error.is_some() {
            doorbell.make_readable();
        }
        let can_send = self.state != State::Connecting && self.in_flight <= LOW_WATERMARK;
        // A write that fails does not wait either.
        let sending_fails = self.state == State::Failed || self.has_sent_all;
        if can_send || sending_fails {
            doorbell.make_writable();
        }
    }

    pub(super) fn make_unwritable(&mut self, program_end: BorrowedFd<'_>) {
        if let Some(doorbell) = &mut self.doorbell {
            doorbell.make_unwritable(program_end);
        }
    }

    /// The peer has read this many bytes.
    pub(super) fn open_window(&mut self, len: usize) {
        self.in_flight = self.in_flight.saturating_sub(len);
        if self.in_flight <= LOW_WATERMARK
            && let Some(doorbell) = &mut self.doorbell
        {
            doorbell.make_writable();
        }
    }

    pub(super) fn fail(&mut self, error: Errno) {
        self.state = State::Failed;
        self.error = Some(error);
        // A socket that was refused can connect again, so its doorbell must not become readable forever.
        self.has_received_all = error != Errno::ECONNREFUSED;
        self.announce();
    }

    pub(super) fn push(&mut self, from: SocketAddr, bytes: Vec<u8>) {
        self.inbox_len += bytes.len();
        self.inbox.push_back((from, bytes.into()));
        self.announce();
    }

    /// Copies the first bytes of the inbox.
    pub(super) fn peek(&self, len: usize) -> Vec<u8> {
        self.inbox.iter().flat_map(|(_, packet)| packet).copied().take(len).collect()
    }

    /// Removes the first bytes from the inbox, which must have that many.
    pub(super) fn pop(&mut self, len: usize) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(len);
        while let Some((_, packet)) = self.inbox.front_mut() {
            let taken = packet.len().min(len - bytes.len());
            bytes.extend(packet.drain(..taken));
            if packet.is_empty() {
                self.inbox.pop_front();
            }
            // This comes last, so that an empty datagram is removed, too.
            if bytes.len() == len {
                break;
            }
        }
        self.inbox_len -= len;
        bytes
    }
}
