//! `sockaddr_in` and `sockaddr_in6` in the memory of a program.

use std::mem::offset_of;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use nix::Result;
use nix::errno::Errno;
use nix::libc::{self, in6_addr, sa_family_t, sockaddr, sockaddr_in, sockaddr_in6, socklen_t};

use super::socket_options::checked_len;
use super::{Call, Ptr};
use crate::sys::{Plain, Unpadded};

impl Call {
    pub(super) fn read_family(&self, source: Ptr<sockaddr>) -> Result<i32> {
        let family: sa_family_t = self.memory.read(source.field(offset_of!(sockaddr, sa_family)))?;
        Ok(family.into())
    }

    pub(super) fn check_address_len(&self, source: Ptr<sockaddr>, len: socklen_t) -> Result<()> {
        let min = match self.read_family(source)? {
            libc::AF_INET => size_of::<sockaddr_in>(),
            libc::AF_INET6 => offset_of!(sockaddr_in6, sin6_scope_id),
            _ => size_of::<sa_family_t>(),
        };
        if (min..=size_of::<libc::sockaddr_storage>()).contains(&(len as usize)) { Ok(()) } else { Err(Errno::EINVAL) }
    }

    /// An address such as `::ffff:10.0.0.1` becomes one of IPv4.
    pub(super) fn read_socket_address(&self, source: Ptr<sockaddr>) -> Result<SocketAddr> {
        // Both structs start with the family and the port.
        let start: sockaddr_in = self.memory.read(source.cast())?;
        let ip = match i32::from(start.sin_family) {
            libc::AF_INET => Ipv4Addr::from_bits(u32::from_be(start.sin_addr.s_addr)).into(),
            libc::AF_INET6 => {
                let ip: in6_addr = self.memory.read(source.field(offset_of!(sockaddr_in6, sin6_addr)))?;
                Ipv6Addr::from(ip.s6_addr).to_canonical()
            }
            _ => return Err(Errno::EAFNOSUPPORT),
        };
        Ok(SocketAddr::new(ip, u16::from_be(start.sin_port)))
    }

    /// Writes as many bytes as `target_len` allows, and replaces that by the full length: 0 without an address.
    pub(super) fn write_socket_address(
        &self,
        target: Ptr<sockaddr>,
        target_len: Ptr<socklen_t>,
        address: Option<SocketAddr>,
        is_ipv6: bool,
    ) -> Result<()> {
        if target.is_null() {
            return Ok(());
        }
        let bytes = address.map(|address| encode(address, is_ipv6)).unwrap_or_default();
        let capacity = checked_len(self.memory.read(target_len)?)?;
        self.memory.write_array(target.cast(), &bytes[..bytes.len().min(capacity)])?;
        self.memory.write(target_len, bytes.len() as socklen_t)
    }
}

fn encode(address: SocketAddr, is_ipv6_socket: bool) -> Vec<u8> {
    let port = address.port();
    match address.ip() {
        IpAddr::V4(ip) if is_ipv6_socket => ipv6_sockaddr(ip.to_ipv6_mapped(), port).as_bytes().to_vec(),
        IpAddr::V4(ip) => ipv4_sockaddr(ip, port).as_bytes().to_vec(),
        IpAddr::V6(ip) => ipv6_sockaddr(ip, port).as_bytes().to_vec(),
    }
}

fn ipv4_sockaddr(ip: Ipv4Addr, port: u16) -> sockaddr_in {
    let mut address = sockaddr_in::zeroed();
    address.sin_family = libc::AF_INET as sa_family_t;
    address.sin_port = port.to_be();
    address.sin_addr.s_addr = ip.to_bits().to_be();
    address
}

fn ipv6_sockaddr(ip: Ipv6Addr, port: u16) -> sockaddr_in6 {
    let mut address = sockaddr_in6::zeroed();
    address.sin6_family = libc::AF_INET6 as sa_family_t;
    address.sin6_port = port.to_be();
    address.sin6_addr.s6_addr = ip.octets();
    address
}
