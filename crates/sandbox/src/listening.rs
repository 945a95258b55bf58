//! The ports on which the processes of a node accept connections.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};
use std::os::fd::RawFd;

use crate::{NAME_SERVER, NetNamespace, Processes};
use nix::libc::{self, c_long};
use nix::unistd::Pid;
use rashomon_core::NodeId;
use rustix::process::{PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};

use super::{Sandbox, SandboxError};

/// The state of a listening socket in the tables of the kernel.
const LISTEN: &str = "0A";
/// The flags of a listening Unix socket.
const UNIX_LISTEN: &str = "00010000";
/// The system calls in which servers wait for connections.
const WAITING_CALLS: &[c_long] = &[
    libc::SYS_accept,
    libc::SYS_accept4,
    libc::SYS_epoll_pwait,
    libc::SYS_epoll_pwait2,
    libc::SYS_io_uring_enter,
    libc::SYS_ppoll,
    libc::SYS_pselect6,
    #[cfg(target_arch = "x86_64")]
    libc::SYS_epoll_wait,
    #[cfg(target_arch = "x86_64")]
    libc::SYS_poll,
    #[cfg(target_arch = "x86_64")]
    libc::SYS_select,
];

/// A socket that accepts TCP connections.
struct Socket {
    address: SocketAddr,
    inode: u64,
}

impl Sandbox {
    /// The addresses on which a node accepts TCP connections.
    pub fn listening(&self, node: NodeId) -> Result<BTreeSet<SocketAddr>, SandboxError> {
        if let Some(host) = self.node(node)?.namespace().host {
            return Ok(host.status().listening);
        }
        let sockets = self.node(node)?.namespace().inside(sockets);
        let sockets = sockets.map_err(SandboxError::io(format!("list the ports of {node}")))?;
        Ok(sockets.into_iter().map(|socket| socket.address).collect())
    }
}

/// The processes of a node that accept connections.
#[derive(Default)]
pub(super) struct Listeners {
    /// Those that hold the port for clients open for other hosts.
    pub(super) of_client_port: BTreeSet<Pid>,
    /// Those that wait for connections on any TCP or Unix socket.
    pub(super) accepting: BTreeSet<Pid>,
}

pub(super) fn listeners(namespace: &NetNamespace, processes: Processes, client_port: Option<u16>) -> Listeners {
    let (tcp, mut inodes) = namespace.inside(|| Ok((sockets()?, unix_sockets()))).unwrap_or_default();
    inodes.extend(tcp.iter().map(|socket| socket.inode));
    let mut listeners = Listeners::default();
    if inodes.is_empty() {
        return listeners;
    }
    let is_for_clients = |address: SocketAddr| Some(address.port()) == client_port && !address.ip().is_loopback();
    // By socket: the program of the oldest ancestor that has it. Other programs have only inherited it by accident.
    let mut owners = BTreeMap::new();
    for process in processes.list() {
        // This comes first: a child that waits has already closed the sockets of its parent that it does not need.
        let is_waiting = may_wait_for_connections(process);
        let program = fs::read_link(format!("/proc/{process}/exe")).ok();
        for inode in open_sockets(process).filter(|inode| inodes.contains(inode)) {
            if tcp.iter().any(|socket| socket.inode == inode && is_for_clients(socket.address)) {
                listeners.of_client_port.insert(process);
            }
            let owner = owners.entry(inode).or_insert_with(|| program.clone());
            if is_waiting && *owner == program {
                listeners.accepting.insert(process);
            }
        }
    }
    listeners
}

/// The port to which a socket of a traced process is bound, unless only its own node can reach that address.
pub(super) fn public_port(process: Pid, socket: RawFd) -> Option<u16> {
    let process = pidfd_open(rustix::process::Pid::from_raw(process.as_raw())?, PidfdFlags::empty()).ok()?;
    let socket = pidfd_getfd(process, socket, PidfdGetfdFlags::empty()).ok()?;
    let address = TcpListener::from(socket).local_addr().ok()?;
    (!address.ip().to_canonical().is_loopback()).then_some(address.port())
}

/// The inodes of all sockets of a process.
fn open_sockets(process: Pid) -> impl Iterator<Item = u64> {
    let descriptors = fs::read_dir(format!("/proc/{process}/fd")).into_iter().flatten().flatten();
    descriptors.filter_map(|descriptor| {
        let target = fs::read_link(descriptor.path()).ok()?;
        target.to_str()?.strip_prefix("socket:[")?.strip_suffix(']')?.parse().ok()
    })
}

/// Whether a thread of the process is blocked in one of the [`WAITING_CALLS`].
fn may_wait_for_connections(process: Pid) -> bool {
    let mut threads = fs::read_dir(format!("/proc/{process}/task")).into_iter().flatten().flatten();
    threads.any(|thread| {
        let call = fs::read_to_string(thread.path().join("syscall")).unwrap_or_default();
        let number = call.split(' ').next().and_then(|number| number.parse::<c_long>().ok());
        number.is_some_and(|number| WAITING_CALLS.contains(&number))
    })
}

/// The inodes of the listening Unix sockets in the namespace of this thread.
fn unix_sockets() -> BTreeSet<u64> {
    let table = fs::read("/proc/thread-self/net/unix").unwrap_or_default();
    // The fields are: address, references, protocol, flags, type, state, inode, path.
    let listening = |line: &str| -> Option<u64> {
        let mut fields = line.split_ascii_whitespace();
        let flags = fields.nth(3)?;
        fields.nth(2).filter(|_| flags == UNIX_LISTEN)?.parse().ok()
    };
    String::from_utf8_lossy(&table).lines().filter_map(listening).collect()
}

/// The listening sockets in the namespace of this thread, without that of our name server.
fn sockets() -> io::Result<Vec<Socket>> {
    // There is no such file if the kernel has no IPv6.
    let tables = [Some(File::open("/proc/thread-self/net/tcp")?), File::open("/proc/thread-self/net/tcp6").ok()];
    // After the heading the kernel lists the listening sockets, and then the connections, which may be many.
    let listening = |table| BufReader::new(table).lines().skip(1).map_while(|line| parse_socket(&line.ok()?));
    let sockets = tables.into_iter().flatten().flat_map(listening);
    Ok(sockets.filter(|socket| socket.address != NAME_SERVER).collect())
}

/// A line of the table: number, own address, remote address, state, five other fields, inode, ...
fn parse_socket(line: &str) -> Option<Socket> {
    let mut fields = line.split_ascii_whitespace().skip(1);
    let own = fields.next()?;
    let state = fields.nth(1)?;
    let inode = fields.nth(5)?.parse().ok()?;
    let address = parse_address(own)?;
    (state == LISTEN).then_some(Socket { address, inode })
}

/// An address in a table of sockets, such as `0100007F:0050`.
pub(super) fn parse_address(text: &str) -> Option<SocketAddr> {
    let (ip, port) = text.split_once(':')?;
    // Each group of eight digits is a number in the byte order of the machine.
    let groups = ip.as_bytes().chunks(8).map(|digits| u32::from_str_radix(std::str::from_utf8(digits).ok()?, 16).ok());
    let bytes: Vec<u8> = groups.collect::<Option<Vec<u32>>>()?.into_iter().flat_map(u32::to_ne_bytes).collect();
    let ip = match <[u8; 4]>::try_from(bytes.as_slice()) {
        Ok(bytes) => IpAddr::from(Ipv4Addr::from(bytes)),
        Err(_) => Ipv6Addr::from(<[u8; 16]>::try_from(bytes).ok()?).to_canonical(),
    };
    Some(SocketAddr::new(ip, u16::from_str_radix(port, 16).ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listening_sockets_are_found_in_the_tables_of_the_kernel() {
        let sockets = ["127.0.0.1:0", "[::]:0"].map(|address| TcpListener::bind(address).unwrap());
        let found: BTreeSet<SocketAddr> = super::sockets().unwrap().iter().map(|socket| socket.address).collect();
        for socket in sockets {
            assert!(found.contains(&socket.local_addr().unwrap()), "{socket:?}: {found:?}");
        }
    }
}
