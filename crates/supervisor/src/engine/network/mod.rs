//! TCP and UDP between hosts. The kernel's own can't be used: its timers run in real time.
//!
//! No operation waits: it fails with EAGAIN instead. An argument `program_end` is the descriptor that the program has
//! for the socket, see [`Doorbell`].

mod addresses;
mod arrival;
mod connections;
mod data;
mod doorbell;
mod links;
mod packets;
mod socket;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::Ipv4Addr;
use std::os::fd::{AsFd, BorrowedFd};

use nix::Result;
use nix::poll::PollTimeout;
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags};
use rashomon_core::Time;

use crate::{HostId, Message, Options};
pub(super) use data::{Received, Sent};
pub(super) use doorbell::Doorbell;
use links::Links;
use packets::Packet;
pub(super) use socket::{Socket, SocketId, State};

pub(super) struct Network {
    pub(super) now: Time,
    pub(super) links: Links,
    /// In the order in which they were assigned.
    addresses: Vec<(Ipv4Addr, HostId)>,
    sockets: BTreeMap<SocketId, Socket>,
    /// By the inode of the descriptor that programs have.
    by_inode: BTreeMap<u64, SocketId>,
    /// It has all doorbells, and reports those whose other end is closed.
    closed: Epoll,
    /// The packets on their way. Those of one flow arrive in order. A flow of TCP has the id of its sender, and each
    /// datagram has a new id.
    flows: BTreeMap<SocketId, VecDeque<Packet>>,
    /// When the first packet of each flow arrives.
    arrivals: BTreeSet<(Time, SocketId)>,
    /// Where the search for a free port starts.
    next_ports: BTreeMap<HostId, u16>,
    next_id: u64,
    /// `None` if they are not recorded.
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
        // An epoll always reports a hang-up, also without flags.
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

    /// It is readable if [`Self::handle_closed_sockets`] has something to do.
    pub(super) fn closed_sockets(&self) -> BorrowedFd<'_> {
        self.closed.0.as_fd()
    }

    pub(super) fn handle_closed_sockets(&mut self) {
        let mut events = vec![EpollEvent::empty(); self.by_inode.len() + 1];
        let count = self.closed.wait(&mut events, PollTimeout::ZERO).unwrap_or(0);
        // They are sorted, because the seed does not determine the order of the kernel.
        let closed: BTreeSet<SocketId> = events[..count].iter().map(|event| SocketId(event.data())).collect();
        for id in closed {
            self.close(id);
        }
    }

    pub(super) fn take_messages(&mut self) -> Vec<Message> {
        self.messages.take().unwrap_or_default()
    }
}
