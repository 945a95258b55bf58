//! TCP and UDP between hosts. The kernel's own can't be used: its timers run in real time.

mod doorbell;
mod links;
mod socket;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::os::fd::{AsFd, BorrowedFd};

use nix::Result;
use nix::errno::Errno;
use nix::poll::PollTimeout;
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags};
use rashomon_core::Time;

use crate::{HostId, Message, Options};
pub(super) use doorbell::Doorbell;
use links::{Links, Packet};
pub(super) use socket::{Socket, SocketId, State};

/// The ports that Linux chooses from by default.
const EPHEMERAL_PORTS: std::ops::Range<u16> = 32768..61000;

pub(super) struct Network {
    pub(super) now: Time,
    pub(super) links: Links,
    /// In the order in which they were assigned.
    addresses: Vec<(Ipv4Addr, HostId)>,
    sockets: BTreeMap<SocketId, Socket>,
    by_inode: BTreeMap<u64, SocketId>,
    /// It has all doorbells, and reports those whose other end is closed.
    closed: Epoll,
    /// The packets on their way. Those of one flow arrive in order.
    flows: BTreeMap<SocketId, VecDeque<Packet>>,
    /// When the first packet of each flow arrives.
    arrivals: BTreeSet<(Time, SocketId)>,
    next_ports: BTreeMap<HostId, u16>,
    next_id: u64,
    messages: Option<Vec<Message>>,
}

impl Network {
    pub(super) fn new(options: &Options) -> Result<Self> {
        Ok(Self {
            now: Time::ZERO,
            links: Links::new(options.seed),
            addresses: Vec::new(),
            sockets: BTreeMap::new(),
            by_inode: BTreeMap::new(),
            closed: Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?,
            flows: BTreeMap::new(),
            arrivals: BTreeSet::new(),
            next_ports: BTreeMap::new(),
            next_id: 0,
            messages: options.records_messages.then(Vec::new),
        })
    }

    pub(super) fn assign_address(&mut self, host: HostId, address: Ipv4Addr) {
        self.addresses.retain(|(other, _)| *other != address);
        self.addresses.push((address, host));
    }

    /// The host that gets what this one sends to the address.
    pub(super) fn route(&self, from: HostId, to: IpAddr) -> Result<HostId> {
        let owner = || self.addresses.iter().find(|(address, _)| *address == to).map(|(_, host)| *host);
        if to.is_loopback() || to.is_unspecified() { Ok(from) } else { owner().ok_or(Errno::ENETUNREACH) }
    }

    pub(super) fn add(&mut self, socket: Socket) -> SocketId {
        let id = self.new_id();
        self.sockets.insert(id, socket);
        id
    }

    fn new_id(&mut self) -> SocketId {
        self.next_id += 1;
        SocketId(self.next_id)
    }

    /// A program has got a descriptor for the socket.
    pub(super) fn attach(&mut self, id: SocketId, doorbell: Doorbell) -> Result<()> {
        self.closed.add(&doorbell.own_end, EpollEvent::new(EpollFlags::empty(), id.0))?;
        self.by_inode.insert(doorbell.inode, id);
        let socket = self.socket(id);
        socket.doorbell = Some(doorbell);
        socket.announce();
        Ok(())
    }

    pub(super) fn find(&self, inode: u64) -> Option<SocketId> {
        self.by_inode.get(&inode).copied()
    }

    /// It exists as long as a program has a descriptor for it.
    pub(super) fn socket(&mut self, id: SocketId) -> &mut Socket {
        self.sockets.get_mut(&id).expect("an open socket")
    }

    pub(super) fn closed_sockets(&self) -> BorrowedFd<'_> {
        self.closed.0.as_fd()
    }

    pub(super) fn handle_closed_sockets(&mut self) {
        let mut events = vec![EpollEvent::empty(); self.by_inode.len() + 1];
        let count = self.closed.wait(&mut events, PollTimeout::ZERO).unwrap_or(0);
        BTreeSet::from_iter(events[..count].iter().map(|event| SocketId(event.data())))
            .into_iter()
            .for_each(|id| self.close(id));
    }

    pub(super) fn listening(&self, host: HostId) -> BTreeSet<SocketAddr> {
        let listens = |socket: &&Socket| socket.host == host && matches!(socket.state, State::Listening(_));
        self.sockets.values().filter(listens).filter_map(|socket| socket.local).collect()
    }

    pub(super) fn bind(&mut self, id: SocketId, mut address: SocketAddr) -> Result<()> {
        let Socket { host, local, is_datagram, .. } = *self.socket(id);
        if local.is_some() {
            return Err(Errno::EINVAL);
        }
        if self.route(host, address.ip()) != Ok(host) {
            return Err(Errno::EADDRNOTAVAIL);
        }
        // Connections don't keep a port, as with `SO_REUSEADDR`.
        let new = &self.sockets[&id];
        let is_chosen = address.port() != 0;
        let is_taken = |address: SocketAddr| {
            let others = self.sockets.values().filter(|other| (other.host, other.is_datagram) == (host, is_datagram));
            let mut others =
                others.filter(|other| (is_datagram || other.peer.is_none()) && !(is_chosen && new.shares_port(other)));
            others.any(|other| {
                other.local.is_some_and(|local| other.accepts(local, address) || new.accepts(address, local))
            })
        };
        if address.port() == 0 {
            let first = self.next_ports.get(&host).copied().unwrap_or(EPHEMERAL_PORTS.start);
            let mut ports = (first..EPHEMERAL_PORTS.end).chain(EPHEMERAL_PORTS);
            address
                .set_port(ports.find(|port| !is_taken(SocketAddr::new(address.ip(), *port))).ok_or(Errno::EADDRINUSE)?);
            self.next_ports.insert(host, address.port() + 1);
        } else if is_taken(address) {
            return Err(Errno::EADDRINUSE);
        }
        self.socket(id).local = Some(address);
        Ok(())
    }

    /// The address from which a socket sends to this one. It gets a port if it has none.
    fn source(&mut self, id: SocketId, to: SocketAddr) -> Result<SocketAddr> {
        if self.socket(id).local.is_none() {
            let any = self.socket(id).unspecified();
            self.bind(id, any)?;
        }
        let Socket { host, local, .. } = *self.socket(id);
        let mut source = local.ok_or(Errno::EINVAL)?;
        if source.ip().is_unspecified() {
            let own = self.addresses.iter().find(|(_, owner)| *owner == host).map(|(address, _)| IpAddr::V4(*address));
            source.set_ip(own.filter(|_| self.route(host, to.ip()) != Ok(host)).unwrap_or(to.ip()));
        }
        Ok(source)
    }

    /// The socket that gets a datagram from this sender, or without one a new connection.
    fn receiver(&self, host: HostId, address: SocketAddr, sender: Option<SocketAddr>) -> Option<SocketId> {
        let is_open = |socket: &Socket| match sender {
            Some(sender) => socket.is_datagram && socket.peer.is_none_or(|peer| peer == sender),
            None => matches!(socket.state, State::Listening(_)),
        };
        let matches = |socket: &Socket| socket.local.is_some_and(|local| socket.accepts(local, address));
        let sockets =
            self.sockets.iter().filter(|(_, socket)| socket.host == host && is_open(socket) && matches(socket));
        sockets.min_by_key(|(_, socket)| socket.peer.is_none()).map(|(id, _)| *id)
    }

    pub(super) fn reseed(&mut self, seed: u64) {
        self.links.reseed(seed);
    }

    pub(super) fn take_messages(&mut self) -> Vec<Message> {
        self.messages.take().unwrap_or_default()
    }
}
