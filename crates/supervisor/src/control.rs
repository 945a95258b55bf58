//! How the first process of a run asks the supervisor for hosts and faults. Each request is one system call.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::OnceLock;
use std::time::Duration;

use rashomon_core::{HoldOptions, Preemption, Rng};
use rashomon_disk::model::{Loss, Rules};
use rashomon_disk::{Disk, Failures, OutsideWrites};
use rashomon_node_files::{NodeMounts, RunPaths};
use rashomon_tracee::{CrashPlace, Origin};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::subnet::Subnet;
use crate::{Pressure, Reading, RunHash, WallClock, sys};

const MAX_RESPONSE_BYTES: usize = 1 << 16;

/// A host: addresses, a clock, and the processes in one network namespace.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct HostId(pub u16);

impl HostId {
    /// The host of the first process.
    pub const FIRST: Self = Self(0);
}

/// The address of a sender, and that of a receiver.
pub type Link = (Ipv4Addr, Ipv4Addr);

/// What happens to the packets of a link. By default nothing.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Disturbance {
    /// The minimum and the maximum delay in microseconds. If they differ, packets are reordered.
    pub delay_us: (u32, u32),
    /// Lost packets per 1,000.
    pub loss_per_mille: u16,
    /// Duplicated packets per 1,000.
    pub duplicate_per_mille: u16,
    /// Packets per 1,000 whose TCP connection is reset.
    pub reset_per_mille: u16,
    /// The bandwidth in kbit/s; 0 = unlimited.
    pub kbit_per_s: u32,
}

/// A time at which a host is paused, so that a fault can hit it there.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Breakpoint {
    /// A thread has begun a sync, and its writes are not durable yet.
    BeforeSync,
    /// The same, and a file on the disk of the host has unsynced writes in several pages.
    BeforeLargeSync,
    /// The first sync after a file on the disk of the host was created, renamed, deleted or resized has begun.
    BeforeMetadataSync,
    /// A thread is about to change or sync a file. It needs [`Options::counted_hosts`](crate::Options::counted_hosts).
    FileOperation {
        /// This many such calls pass before.
        skipped: u16,
        /// All other calls pass without being counted.
        filter: OperationFilter,
        /// If set, only that thread is paused, as for [`Self::Hold`].
        hold: Option<HoldOptions>,
    },
    /// A sync has finished, and the host has not sent anything since.
    AfterSync,
    /// The host has sent three messages within a millisecond.
    AfterBurst,
    /// The host has sent a message to the [first host](HostId::FIRST).
    AfterResponse,
    /// One thread has been held for some time. Only that thread is paused.
    Hold(HoldOptions),
}

/// The file operations that count for a breakpoint.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum OperationFilter {
    /// Each call that changes or syncs a file.
    All,
    /// The first call at each site since the breakpoint was set.
    NewSites,
    /// The calls whose [kind](ReachedOperation::kind) has this [hash](ReachedOperation::hash_of_kind).
    Kind(RunHash),
}

/// The file operation at which a host has stopped.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ReachedOperation {
    /// The call, and the pattern of the file name: `rename of *.tmp`.
    pub kind: String,
    /// 1 if it is the first of its kind since the breakpoint was set.
    pub number: u16,
}

impl ReachedOperation {
    /// For [`OperationFilter::Kind`].
    #[must_use]
    pub fn hash_of_kind(kind: &str) -> RunHash {
        RunHash::default().with(kind.as_bytes())
    }
}

/// The state of a host, and its counters since the start of the run.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct HostStatus {
    /// The number of living processes.
    pub processes: usize,
    /// The number of their threads.
    pub threads: usize,
    /// The addresses on which they accept TCP connections.
    pub listening: BTreeSet<SocketAddr>,
    /// How often [`Control::hold`] has held a thread.
    pub holds: u64,
    /// Whether the last [`Breakpoint`] was reached.
    pub is_at_breakpoint: bool,
    /// If that is a hold or a file operation: how long and where, as in `for 20 ms in wal.Save (etcd+0x5f1c20)`.
    pub breakpoint_place: Option<String>,
    /// If it is a file operation: which one.
    pub reached_operation: Option<ReachedOperation>,
    /// The writes that its disk has received.
    pub disk_writes: u64,
    /// The requests that failures of its disk have delayed or rejected.
    pub affected_requests: u64,
}

/// The messages that have arrived on some links.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct MessageCounts {
    /// Including those that open or close a connection.
    pub all: u64,
    /// Those with the same bytes as a recent one on their link.
    pub repeated: u64,
    /// Those with other bytes.
    pub new: u64,
}

/// The end of a process.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Exit {
    /// Its number.
    pub process: i32,
    /// As in waitpid(2).
    pub status: i32,
    /// The name of its program.
    pub name: String,
    /// The TCP ports on which it accepted connections from other hosts, and on which nothing does any more.
    pub closed_ports: BTreeSet<u16>,
    /// The process that has created it.
    pub parent: i32,
    /// The name of the parent's program, if the parent still runs and has called `accept`.
    pub accepting_parent: Option<String>,
    /// Whether its program has called `accept`, on any kind of socket.
    pub has_accepted: bool,
    /// The signal of the trap that has ended it, also if a handler has turned that into an exit or an abort.
    pub trap: Option<i32>,
    /// Its program, and that of its parent.
    pub origin: Origin,
    /// The time since it was created or last loaded a program.
    pub age: Duration,
    /// Where it has failed.
    pub crash_place: CrashPlace,
}

/// The requests that a process and its descendants have sent.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Traffic {
    /// The addresses that they have tried to reach.
    pub peers: BTreeSet<IpAddr>,
    /// The peers that have accepted no connection, and were sent no datagram.
    pub unreached_peers: BTreeSet<IpAddr>,
    /// What became of the requests.
    pub responses: Responses,
}

/// A request fails if its connection breaks, if the client stops waiting, or with the HTTP status 408, 429 or 5xx.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Responses {
    /// All requests used HTTP, and none has failed.
    AllServed,
    /// None has failed, but a response in another protocol may have been an error.
    AllReceived,
    /// A request has failed, but not the last one.
    EarlierFailed,
    /// The last request has failed.
    LastFailed,
}

/// The methods of a [`Disk`] that change it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the disk explains them")]
pub enum DiskRequest {
    SetRules(Rules),
    SetFailures(Failures),
    SetServing(bool),
    SyncAll,
    LoseUnsynced { tear_seed: Option<u64> },
    ClearWriteErrors,
    Unmount,
}

impl DiskRequest {
    /// Only [`Self::LoseUnsynced`] loses anything.
    pub fn apply(self, disk: &Disk) -> io::Result<Loss> {
        match self {
            Self::SetRules(rules) => disk.set_rules(rules),
            Self::SetFailures(failures) => disk.set_failures(failures),
            Self::SetServing(is_serving) => disk.set_serving(is_serving),
            Self::SyncAll => disk.sync_all(),
            Self::LoseUnsynced { tear_seed } => return disk.lose_unsynced(tear_seed.map(Rng::from_seed).as_mut()),
            Self::ClearWriteErrors => disk.clear_write_errors(),
            Self::Unmount => disk.unmount()?,
        }
        Ok(Loss::default())
    }
}

/// One for each method of [`Control`], with its arguments.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    Hello,
    StartClock,
    Spending,
    AwaitPressure(Pressure),
    SetFaults(bool),
    Readings,
    AddHost(String),
    SetSubnet(Subnet),
    AssignAddress(HostId, Ipv4Addr),
    Status(HostId),
    NextExit(i32),
    Signal(HostId, i32),
    SetClock(HostId, WallClock),
    Hold(HostId, Option<Preemption>),
    SetBreakpoint(HostId, Option<Breakpoint>),
    MountDisk(HostId, PathBuf, PathBuf),
    Disk(HostId, DiskRequest),
    Cut(BTreeSet<Link>),
    CloseGates(BTreeSet<Link>),
    PassMessage(BTreeSet<Link>),
    DropMessages(BTreeSet<Link>),
    DeliveredMessages(BTreeSet<Link>),
    UseSlowestNetwork,
    Disturb(BTreeMap<Link, Disturbance>),
    AffectedPackets(BTreeSet<Link>),
    Connections,
    Traffic(i32),
    ForgetConnections(HostId),
    OutsideWrites(HostId),
    MountLayer(RunPaths),
    SeparateFiles(HostId),
}

/// Proof that this is the first process of a supervised run. The errors of its methods are those of the kernel in the
/// supervisor.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Control(());

static CONNECTED: OnceLock<Control> = OnceLock::new();

impl Control {
    /// Fails if this process is not the first one of a supervised run.
    pub fn connect() -> io::Result<Self> {
        Self(()).request::<()>(&Request::Hello)?;
        Ok(*CONNECTED.get_or_init(|| Self(())))
    }

    /// The result of an earlier [`connect`](Self::connect).
    #[must_use]
    pub fn current() -> Option<Self> {
        CONNECTED.get().copied()
    }

    /// Makes now the time zero of the options and of the report. Without a connection it is the start of the run.
    pub fn start_clock(self) -> io::Result<()> {
        self.request(&Request::StartClock)
    }

    /// The number of steps so far, and the state of the budget. Unlike processor time, they are the same in each repetition.
    pub fn spending(self) -> io::Result<(u64, Pressure)> {
        self.request(&Request::Spending)
    }

    /// Waits until the pressure is above this one, and returns it.
    pub fn await_pressure(self, known: Pressure) -> io::Result<Pressure> {
        self.request(&Request::AwaitPressure(known))
    }

    /// Says whether a fault is active, which excuses busy loops. The first call marks the start of the workload.
    pub fn set_faults(self, are_active: bool) -> io::Result<()> {
        self.request(&Request::SetFaults(are_active))
    }

    /// What each node uses now.
    pub fn readings(self) -> io::Result<Vec<Reading>> {
        self.request(&Request::Readings)
    }

    /// Returns the host, and the path of its network namespace for `setns`. The name is for messages.
    pub fn add_host(self, name: &str) -> io::Result<(HostId, PathBuf)> {
        self.request(&Request::AddHost(name.into()))
    }

    /// Adds an address to a host, or moves it there. Connections come from the first address of their host.
    pub fn assign_address(self, host: HostId, address: Ipv4Addr) -> io::Result<()> {
        self.request(&Request::AssignAddress(host, address))
    }

    /// Replaces the default network. No host may have an address yet.
    pub fn set_subnet(self, subnet: Subnet) -> io::Result<()> {
        self.request(&Request::SetSubnet(subnet))
    }

    /// Mounts the [`Layer`](rashomon_node_files::Layer) of the run, and returns the mounts for clients.
    pub fn mount_layer(self, paths: RunPaths) -> io::Result<NodeMounts> {
        self.request_mounts(&Request::MountLayer(paths))
    }

    /// Creates a mount namespace in which a host sees that layer, but has its own `/tmp` and home folder.
    pub fn separate_files(self, host: HostId) -> io::Result<NodeMounts> {
        self.request_mounts(&Request::SeparateFiles(host))
    }

    fn request_mounts(self, request: &Request) -> io::Result<NodeMounts> {
        let [namespace, root]: [PathBuf; 2] = self.request(request)?;
        Ok(NodeMounts { namespace: File::open(namespace)?, root: File::open(root)? })
    }

    /// See [`HostStatus`].
    pub fn status(self, host: HostId) -> io::Result<HostStatus> {
        self.request(&Request::Status(host))
    }

    /// Waits until this child or one of its descendants has ended; `None` if all have been reported.
    pub fn next_exit(self, child: i32) -> io::Result<Option<Exit>> {
        self.request(&Request::NextExit(child))
    }

    /// Signals all processes of a host at the same instant, and returns their number. After SIGKILL they are dead.
    /// SIGSTOP and SIGCONT pause and resume them, and no process notices that.
    pub fn signal(self, host: HostId, signal: i32) -> io::Result<usize> {
        self.request(&Request::Signal(host, signal))
    }

    /// Sets the wall clock of a host, relative to that of the first one.
    pub fn set_clock(self, host: HostId, clock: WallClock) -> io::Result<()> {
        self.request(&Request::SetClock(host, clock))
    }

    /// Starts or ends the preemption of the threads of a host. It needs [`Options::has_holds`](crate::Options::has_holds).
    pub fn hold(self, host: HostId, options: Option<Preemption>) -> io::Result<()> {
        self.request(&Request::Hold(host, options))
    }

    /// Pauses the host the next time that it gets there, for 250 ms or until the next call.
    pub fn set_breakpoint(self, host: HostId, breakpoint: Option<Breakpoint>) -> io::Result<()> {
        self.request(&Request::SetBreakpoint(host, breakpoint))
    }

    /// See [`Disk::mount`]. The disk belongs to the supervisor, and uses virtual time.
    pub fn mount_disk(self, host: HostId, mount_point: PathBuf, storage: PathBuf) -> io::Result<()> {
        self.request(&Request::MountDisk(host, mount_point, storage))
    }

    /// See [`DiskRequest::apply`].
    pub fn disk(self, host: HostId, request: DiskRequest) -> io::Result<Loss> {
        self.request(&Request::Disk(host, request))
    }

    /// See [`Disk::outside_writes`]; `None` if the host has no disk.
    pub fn outside_writes(self, host: HostId) -> io::Result<Option<OutsideWrites>> {
        self.request(&Request::OutsideWrites(host))
    }

    /// Drops the packets on exactly these links. TCP sends them again later.
    pub fn cut(self, links: BTreeSet<Link>) -> io::Result<()> {
        self.request(&Request::Cut(links))
    }

    /// Holds the packets on exactly these links. The packets that other links have held arrive now.
    pub fn close_gates(self, links: BTreeSet<Link>) -> io::Result<()> {
        self.request(&Request::CloseGates(links))
    }

    /// Lets the oldest held message on these links arrive, and returns whether there was one. A message is what one call has sent.
    pub fn pass_message(self, links: BTreeSet<Link>) -> io::Result<bool> {
        self.request(&Request::PassMessage(links))
    }

    /// Drops the held messages on these links, and resets the sockets that send on them. TCP loses data in no other way.
    pub fn drop_messages(self, links: BTreeSet<Link>) -> io::Result<()> {
        self.request(&Request::DropMessages(links))
    }

    /// How many messages have ever arrived on these links.
    pub fn delivered_messages(self, links: BTreeSet<Link>) -> io::Result<MessageCounts> {
        self.request(&Request::DeliveredMessages(links))
    }

    /// Gives all links the longest latencies that a seed can choose. Other runs have them from the start, so this is no fault.
    pub fn use_slowest_network(self) -> io::Result<()> {
        self.request(&Request::UseSlowestNetwork)
    }

    /// Disturbs exactly these links.
    pub fn disturb(self, links: BTreeMap<Link, Disturbance>) -> io::Result<()> {
        self.request(&Request::Disturb(links))
    }

    /// How many packets on these links were ever dropped by a cut or held by a gate, and how many were disturbed.
    pub fn affected_packets(self, links: BTreeSet<Link>) -> io::Result<(u64, u64)> {
        self.request(&Request::AffectedPackets(links))
    }

    /// The links on which a host has ever opened a connection or sent a datagram.
    pub fn connections(self) -> io::Result<BTreeSet<Link>> {
        self.request(&Request::Connections)
    }

    /// The traffic of a child of this process, which may have ended.
    pub fn traffic(self, child: i32) -> io::Result<Traffic> {
        self.request(&Request::Traffic(child))
    }

    /// Ends the connections of a paused host without FIN or RST, as a power loss does. A peer only notices that when it
    /// sends something. The connections of clients stay until the processes are killed.
    pub fn forget_connections(self, host: HostId) -> io::Result<()> {
        self.request(&Request::ForgetConnections(host))
    }

    fn request<T: DeserializeOwned>(self, request: &Request) -> io::Result<T> {
        let request = postcard::to_stdvec(request).map_err(io::Error::other)?;
        let mut response = vec![0; MAX_RESPONSE_BYTES];
        sys::call_supervisor(&request, &mut response)?;
        let result: Result<T, String> = postcard::from_bytes(&response).map_err(io::Error::other)?;
        result.map_err(io::Error::other)
    }
}
