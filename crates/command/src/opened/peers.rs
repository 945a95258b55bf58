//! Decodes the system calls with which a program contacts another host.

use std::ffi::CString;
use std::mem::offset_of;
use std::net::IpAddr;

use nix::libc::{self, c_long, sockaddr_in, sockaddr_in6};
use nix::unistd::Pid;

use super::access::read_memory;

/// The calls that [`peer_of_call`] decodes.
pub(super) const PEER_CALLS: [c_long; 2] = [libc::SYS_connect, libc::SYS_sendto];

/// A host that a program has tried to reach.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Peer {
    /// Never an IPv4 address in the form of IPv6.
    pub ip: IpAddr,
    /// `None` for other protocols.
    pub tcp_port: Option<u16>,
}

/// The peer that the call of a stopped thread names, if any.
pub(super) fn peer_of_call(thread: Pid, number: c_long, arguments: [u64; 6]) -> Option<Peer> {
    let pointer = if number == libc::SYS_connect { arguments[1] } else { arguments[4] };
    let address = read_memory(thread, pointer, size_of::<sockaddr_in6>())?;
    let family = u16::from_ne_bytes(*address.first_chunk()?);
    let ip = match i32::from(family) {
        libc::AF_INET => IpAddr::from(*address.get(offset_of!(sockaddr_in, sin_addr)..)?.first_chunk::<4>()?),
        libc::AF_INET6 => IpAddr::from(*address.get(offset_of!(sockaddr_in6, sin6_addr)..)?.first_chunk::<16>()?),
        _ => return None,
    };
    // Both families have the port at this offset.
    let port = u16::from_be_bytes(*address.get(offset_of!(sockaddr_in, sin_port)..)?.first_chunk()?);
    Some(Peer { ip: ip.to_canonical(), tcp_port: is_tcp(thread, arguments[0] as u32).then_some(port) })
}

fn is_tcp(thread: Pid, descriptor: u32) -> bool {
    let Ok(path) = CString::new(format!("/proc/{thread}/fd/{descriptor}")) else { return false };
    let mut protocol = [0_u8; 32];
    // SAFETY: both strings end with a zero, and the kernel writes at most the given number of bytes.
    #[expect(unsafe_code, reason = "nix has no wrapper for getxattr")]
    let length = unsafe {
        libc::getxattr(path.as_ptr(), c"system.sockprotoname".as_ptr(), protocol.as_mut_ptr().cast(), protocol.len())
    };
    length > 0 && protocol.starts_with(b"TCP")
}
