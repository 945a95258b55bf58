//! TCP and UDP between hosts. The kernel's own can't be used: its timers run in real time.
//!
//! No operation waits: it fails with EAGAIN instead. An argument `program_end` is the descriptor that the program has
//! for the socket, see [`Doorbell`].

mod addresses;
mod arrival;
mod behaviors;
mod buffers;
mod connections;
mod data;
mod datagrams;
mod doorbell;
mod flows;
mod gates;
mod links;
mod listener_table;
mod listeners;
mod messages;
mod option_table;
mod options;
mod packets;
mod remote_calls;
mod socket;
mod time_wait;
mod timeouts;
mod traffic;

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::os::fd::{AsFd, BorrowedFd};

use nix::Result;
use nix::errno::Errno;
use nix::poll::PollTimeout;
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags};
use rashomon_control::HostId;
use rashomon_control::subnet::Subnet;
use rashomon_core::Time;

use super::recorder::Recorder;
use crate::Options;
pub(super) use addresses::interface_index;
use behaviors::Behaviors;
pub(super) use data::{Outgoing, Received, Sent};
pub(super) use datagrams::{DatagramHeader, DatagramOptions};
pub(super) use doorbell::Doorbell;
use flows::Flow;
use links::Links;
pub(super) use options::field;
pub(super) use remote_calls::CallProgress;
use remote_calls::RemoteCalls;
pub(super) use socket::{Socket, SocketId, State};
use time_wait::TimeWait;
use traffic::TrafficLog;

/// What is due for a flow or a socket.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    /// Of the first packet of the flow.
    Arrival,
    Timer,
    /// The connection tries again to get into a queue that was full.
    Admission {
        listener: SocketId,
    },
}

pub(super) struct Network {
    pub(super) now: Time,
    pub(super) links: Links,
    pub(super) traffic: TrafficLog,
    pub(super) calls: RemoteCalls,
    pub(super) subnet: Subnet,
    /// See [`Report::ignored_options`](crate::Report::ignored_options).
    pub(super) ignored_options: BTreeSet<String>,
    behaviors: Behaviors,
    /// In the order in which they were assigned.
    addresses: Vec<(Ipv4Addr, HostId)>,
    sockets: BTreeMap<SocketId, Socket>,
    time_wait: TimeWait,
    /// By the inode of the descriptor that programs have.
    by_inode: BTreeMap<u64, SocketId>,
    /// It has all doorbells, and reports those whose other end is closed.
    closed: Epoll,
    /// It has the ends of the programs, without keeping them open. It reports those that have hung up and still exist.
    hung_up: Epoll,
    /// The packets on their way. Those of one flow arrive in order. A flow of TCP has the id of its sender, and each
    /// datagram has a new id.
    flows: BTreeMap<SocketId, Flow>,
    events: BTreeSet<(Time, SocketId, Event)>,
    /// Where the search for a free port starts.
    next_ports: BTreeMap<HostId, u16>,
    next_id: u64,
    /// Files and processes use it, too, so that all events have one order.
    pub(super) recorder: Recorder,
}

impl Network {
    pub(super) fn new(options: &Options) -> Result<Self> {
        Ok(Self {
            now: Time::ZERO,
            links: Links::new(options.seed),
            traffic: TrafficLog::default(),
            calls: RemoteCalls::new(&options.roles),
            ignored_options: BTreeSet::new(),
            behaviors: Behaviors::new(options),
            subnet: Subnet::default(),
            addresses: Vec::new(),
            sockets: BTreeMap::new(),
            time_wait: TimeWait::default(),
            by_inode: BTreeMap::new(),
            closed: Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?,
            hung_up: Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?,
            flows: BTreeMap::new(),
            events: BTreeSet::new(),
            next_ports: BTreeMap::new(),
            next_id: 0,
            recorder: Recorder::new(options),
        })
    }

    /// Whether its programs are servers, and not clients.
    pub(super) fn is_under_test(&self, host: HostId) -> bool {
        !self.behaviors.clients.contains(&host)
    }

    /// When the next packet arrives, or the next timer of TCP expires.
    pub(super) fn next_arrival(&self) -> Option<Time> {
        self.events.first().map(|(at, ..)| *at)
    }

    pub(super) fn deliver_next(&mut self) {
        let Some((_, id, event)) = self.events.pop_first() else { return };
        match event {
            Event::Arrival => self.advance_flow(id),
            Event::Timer => self.expire_timer(id),
            Event::Admission { listener } => self.admit(id, listener),
        }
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
    pub(super) fn attach(&mut self, id: SocketId, doorbell: Doorbell, program_end: BorrowedFd<'_>) -> Result<()> {
        self.detach(id);
        self.close_hung_up_sockets();
        // An epoll always reports a hang-up, also without flags.
        let event = EpollEvent::new(EpollFlags::empty(), id.0);
        self.closed.add(doorbell.own_end.as_ref().ok_or(Errno::EBADF)?, event)?;
        self.hung_up.add(program_end, event)?;
        self.by_inode.insert(doorbell.inode, id);
        let socket = self.socket(id);
        socket.doorbell = Some(doorbell);
        socket.announce();
        Ok(())
    }

    fn detach(&mut self, id: SocketId) {
        if let Some(doorbell) = self.socket(id).doorbell.take() {
            self.by_inode.remove(&doorbell.inode);
        }
    }

    /// See [`Socket::hidden_events`].
    pub(super) fn has_hidden_events(&self, host: HostId) -> bool {
        self.sockets.values().any(|socket| socket.host == host && socket.hidden_events().is_some())
    }

    pub(super) fn find(&self, inode: u64) -> Option<SocketId> {
        self.by_inode.get(&inode).copied()
    }

    /// It exists as long as a program has a descriptor for it.
    /// The threads that have read from an accepted connection on this host, on which no response has followed.
    pub(super) fn threads_with_request(&self, host: HostId) -> Vec<nix::unistd::Pid> {
        let accepted = self.sockets.values().filter(|socket| socket.host == host && socket.has_port_of_listener);
        accepted.filter_map(|socket| socket.last_reader).collect()
    }

    pub(super) fn socket(&mut self, id: SocketId) -> &mut Socket {
        self.sockets.get_mut(&id).expect("an open socket")
    }

    /// It is readable if [`Self::handle_closed_sockets`] has something to do.
    pub(super) fn closed_sockets(&self) -> BorrowedFd<'_> {
        self.closed.0.as_fd()
    }

    pub(super) fn handle_closed_sockets(&mut self) {
        for id in self.reported_by(&self.closed) {
            self.close(id);
        }
        self.close_hung_up_sockets();
    }

    /// Nothing wakes the supervisor if one of these is closed. But that only frees its memory and its port.
    fn close_hung_up_sockets(&mut self) {
        let hung_up = self.sockets.iter().filter(|(_, socket)| socket.has_hung_up());
        let hung_up: BTreeSet<SocketId> = hung_up.map(|(id, _)| *id).collect();
        if hung_up.is_empty() {
            return;
        }
        for id in &hung_up - &self.reported_by(&self.hung_up) {
            self.close(id);
        }
    }

    /// They are sorted, because the seed does not determine the order of the kernel.
    fn reported_by(&self, epoll: &Epoll) -> BTreeSet<SocketId> {
        let mut events = vec![EpollEvent::empty(); self.by_inode.len() + 1];
        loop {
            let count = epoll.wait(&mut events, PollTimeout::ZERO).unwrap_or(0);
            if count < events.len() {
                return events[..count].iter().map(|event| SocketId(event.data())).collect();
            }
            // Other processes may still have doorbells that were replaced.
            events.resize(2 * count, EpollEvent::empty());
        }
    }
}
