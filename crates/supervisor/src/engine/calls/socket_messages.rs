//! The control messages of UDP. See cmsg(3).

use std::mem::offset_of;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};

use nix::Result;
use nix::errno::Errno;
use nix::libc::{self, SOL_IP, SOL_IPV6, SOL_SOCKET, cmsghdr, in_pktinfo, in6_pktinfo, msghdr, timespec, timeval};

use super::descriptors::NO_FLAGS;
use super::time_structs::TimeStruct;
use super::transfer::Transfer;
use super::{Call, Ptr};
use crate::engine::network::{DatagramHeader, DatagramOptions, Socket, field, interface_index};
use crate::sys::Unpadded;

const HEADER_BYTES: usize = size_of::<cmsghdr>();
const ALIGNMENT: usize = size_of::<usize>();

pub(super) struct ControlMessage {
    level: i32,
    kind: i32,
    data: Vec<u8>,
}

/// Those that the options of the socket request for a datagram, in the order of Linux.
pub(super) fn control_messages(socket: &Socket, header: DatagramHeader, wall_offset_ns: i64) -> Vec<ControlMessage> {
    let mut messages = Vec::new();
    let mut offer = |level, option, kind, fields: &[&[u8]]| {
        if socket.options.is_on(level, option) {
            messages.push(ControlMessage { level, kind, data: fields.concat() });
        }
    };
    let wall_ns = header.received_at.0.saturating_add_signed(wall_offset_ns);
    let interface = interface_index(header.local);
    let hop_limit = i32::from(header.hop_limit);
    offer(SOL_SOCKET, libc::SO_TIMESTAMP, libc::SCM_TIMESTAMP, &[timeval::from_ns(wall_ns).as_bytes()]);
    offer(SOL_SOCKET, libc::SO_TIMESTAMPNS, libc::SCM_TIMESTAMPNS, &[timespec::from_ns(wall_ns).as_bytes()]);
    let as_ipv6 = match header.destination {
        IpAddr::V4(ip) => ip.to_ipv6_mapped(),
        IpAddr::V6(ip) => ip,
    };
    offer(SOL_IPV6, libc::IPV6_RECVPKTINFO, libc::IPV6_PKTINFO, &[&as_ipv6.octets(), interface.as_bytes()]);
    if let (IpAddr::V4(local), IpAddr::V4(to)) = (header.local, header.destination) {
        offer(SOL_IP, libc::IP_PKTINFO, libc::IP_PKTINFO, &[interface.as_bytes(), &local.octets(), &to.octets()]);
        offer(SOL_IP, libc::IP_RECVTTL, libc::IP_TTL, &[hop_limit.as_bytes()]);
        offer(SOL_IP, libc::IP_RECVTOS, libc::IP_TOS, &[&[header.traffic_class]]);
    } else {
        offer(SOL_IPV6, libc::IPV6_RECVHOPLIMIT, libc::IPV6_HOPLIMIT, &[hop_limit.as_bytes()]);
        offer(SOL_IPV6, libc::IPV6_RECVTCLASS, libc::IPV6_TCLASS, &[i32::from(header.traffic_class).as_bytes()]);
    }
    messages
}

impl Call {
    /// Returns `MSG_CTRUNC` if they don't fit.
    pub(super) fn write_control_messages(&self, header: Ptr<msghdr>, messages: &[ControlMessage]) -> Result<i32> {
        let (target, capacity) = if messages.is_empty() { (Ptr::NULL, 0) } else { self.control_buffer(header)? };
        let mut bytes = Vec::new();
        let mut flags = NO_FLAGS;
        for ControlMessage { level, kind, data } in messages {
            let full_len = HEADER_BYTES + data.len();
            let len = full_len.min(capacity - bytes.len());
            if len < full_len {
                flags = libc::MSG_CTRUNC;
            }
            if len >= HEADER_BYTES {
                bytes.extend([len.as_bytes(), level.as_bytes(), kind.as_bytes(), &data[..len - HEADER_BYTES]].concat());
                bytes.resize(bytes.len().next_multiple_of(ALIGNMENT).min(capacity), 0);
            }
        }
        self.memory.write_array(target, &bytes)?;
        self.memory.write(header.field(offset_of!(msghdr, msg_controllen)), bytes.len())?;
        Ok(flags)
    }

    /// What the address and the control messages of a write choose, for a socket with this peer.
    pub(super) fn read_datagram_options(
        &self,
        transfer: &Transfer,
        peer: Option<SocketAddr>,
    ) -> Result<DatagramOptions> {
        let mut options = DatagramOptions::default();
        if !transfer.address.is_null() {
            options.to = Some(self.read_socket_address(transfer.address)?);
        }
        let Some(to) = options.to.or(peer).filter(|_| transfer.has_control_data) else { return Ok(options) };
        let (source, len) = self.control_buffer(transfer.header)?;
        let bytes = self.memory.read_bytes(source, len)?;
        let mut rest = bytes.as_slice();
        while rest.len() >= HEADER_BYTES {
            let len: usize = field(rest, offset_of!(cmsghdr, cmsg_len))?;
            let message = ControlMessage {
                level: field(rest, offset_of!(cmsghdr, cmsg_level))?,
                kind: field(rest, offset_of!(cmsghdr, cmsg_type))?,
                data: rest.get(HEADER_BYTES..len).ok_or(Errno::EINVAL)?.to_vec(),
            };
            message.apply(to.ip(), &mut options)?;
            rest = rest.get(len.next_multiple_of(ALIGNMENT)..).unwrap_or_default();
        }
        options.source = options.source.filter(|ip| !ip.is_unspecified());
        Ok(options)
    }

    fn control_buffer(&self, header: Ptr<msghdr>) -> Result<(Ptr<u8>, usize)> {
        let header = self.memory.read(header)?;
        let len = if header.msg_control.is_null() { 0 } else { header.msg_controllen };
        Ok((Ptr::new(header.msg_control.addr() as u64), len))
    }
}

impl ControlMessage {
    fn apply(&self, to: IpAddr, options: &mut DatagramOptions) -> Result<()> {
        match (self.level, self.kind) {
            (SOL_IPV6, libc::IPV6_PKTINFO) => {
                let ip: [u8; 16] = field(&self.data, offset_of!(in6_pktinfo, ipi6_addr))?;
                options.source = Some(Ipv6Addr::from(ip).to_canonical());
            }
            // Linux skips the messages for other protocols.
            (SOL_IP, _) if to.is_ipv6() => {}
            (SOL_IPV6, _) if to.is_ipv4() => {}
            (SOL_SOCKET, libc::SCM_RIGHTS | libc::SCM_CREDENTIALS) => {}
            (SOL_IP, libc::IP_PKTINFO) => {
                let ip: [u8; 4] = field(&self.data, offset_of!(in_pktinfo, ipi_spec_dst))?;
                options.source = Some(ip.into());
            }
            (SOL_IP, libc::IP_TTL) | (SOL_IPV6, libc::IPV6_HOPLIMIT) => options.hop_limit = self.byte()?,
            (SOL_IP, libc::IP_TOS) if self.data.len() == 1 => options.traffic_class = Some(self.data[0]),
            (SOL_IP, libc::IP_TOS) | (SOL_IPV6, libc::IPV6_TCLASS) => options.traffic_class = self.byte()?,
            (SOL_SOCKET | SOL_IP | SOL_IPV6 | libc::SOL_UDP, _) => return Err(Errno::EINVAL),
            _ => {}
        }
        Ok(())
    }

    /// An `int` for a byte of the header; `None` for the default.
    fn byte(&self) -> Result<Option<u8>> {
        let bytes = self.data.as_slice().try_into().map_err(|_| Errno::EINVAL)?;
        match i32::from_ne_bytes(bytes) {
            -1 if self.level == SOL_IPV6 => Ok(None),
            0 if (self.level, self.kind) == (SOL_IP, libc::IP_TTL) => Err(Errno::EINVAL),
            number => number.try_into().map(Some).map_err(|_| Errno::EINVAL),
        }
    }
}
