//! Decodes the system calls with which a program contacts another host.

use std::mem::offset_of;
use std::net::IpAddr;

use nix::libc::{self, c_long, sockaddr_in, sockaddr_in6};
use nix::unistd::Pid;

use super::access::read_memory;

/// The calls that [`peer_of_call`] decodes.
pub(super) const PEER_CALLS: [c_long; 2] = [libc::SYS_connect, libc::SYS_sendto];

/// The IP address that the call of a stopped thread names, if any.
pub(super) fn peer_of_call(thread: Pid, number: c_long, arguments: [u64; 6]) -> Option<IpAddr> {
    let pointer = if number == libc::SYS_connect { arguments[1] } else { arguments[4] };
    let address = read_memory(thread, pointer, size_of::<sockaddr_in6>())?;
    let family = u16::from_ne_bytes(*address.first_chunk()?);
    let ip = match i32::from(family) {
        libc::AF_INET => IpAddr::from(*address.get(offset_of!(sockaddr_in, sin_addr)..)?.first_chunk::<4>()?),
        libc::AF_INET6 => IpAddr::from(*address.get(offset_of!(sockaddr_in6, sin6_addr)..)?.first_chunk::<16>()?),
        _ => return None,
    };
    Some(ip.to_canonical())
}
