//! Sends IPv4 packets with any sender: copies of packets, and resets of TCP connections.

use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::fd::{AsRawFd, OwnedFd};

use nix::sys::socket::{AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, SockaddrIn, sendto, socket};

use crate::addresses::subnet;

const TCP: u8 = 6;
const SYN: u8 = 0x02;
const RST: u8 = 0x04;
/// Offsets in the IP header.
const SOURCE: usize = 12;
const DESTINATION: usize = 16;

pub(super) struct RawSocket(OwnedFd);

impl RawSocket {
    /// Opens a socket in the namespace of the calling thread.
    pub(super) fn open() -> io::Result<Self> {
        Ok(Self(socket(AddressFamily::Inet, SockType::Raw, SockFlag::SOCK_CLOEXEC, SockProtocol::Raw)?))
    }

    /// Returns whether the kernel took the packet. It fills in the length and the checksum of the IP header.
    pub(super) fn send(&self, packet: &[u8]) -> bool {
        let to = address(packet, DESTINATION).map(|ip| SockaddrIn::from(SocketAddrV4::new(ip, 0)));
        to.is_some_and(|to| sendto(self.0.as_raw_fd(), packet, &to, MsgFlags::MSG_DONTWAIT).is_ok())
    }

    /// Resets both ends of the connection of this packet. Returns `false` if it is not part of an open TCP connection.
    pub(super) fn reset(&self, packet: &[u8]) -> bool {
        let tcp = packet.first().and_then(|first| packet.get(usize::from(first & 0x0f) * 4..)?.first_chunk::<20>());
        let Some(tcp) = tcp.filter(|tcp| packet[9] == TCP && tcp[13] & (SYN | RST) == 0) else { return false };
        let sender = (&packet[SOURCE..][..4], &tcp[..2]);
        let receiver = (&packet[DESTINATION..][..4], &tcp[2..4]);
        // A host only accepts a reset with exactly the sequence number that it expects (RFC 5961, section 3.2).
        self.send(&reset_packet(sender, receiver, &tcp[4..8])) & self.send(&reset_packet(receiver, sender, &tcp[8..12]))
    }
}

pub(super) fn source(packet: &[u8]) -> Option<Ipv4Addr> {
    address(packet, SOURCE)
}

pub(super) fn is_unicast(packet: &[u8]) -> bool {
    address(packet, DESTINATION)
        .is_some_and(|ip| !ip.is_multicast() && !ip.is_broadcast() && ip != subnet().broadcast())
}

fn address(packet: &[u8], at: usize) -> Option<Ipv4Addr> {
    Some(Ipv4Addr::from(*packet.get(at..)?.first_chunk::<4>()?))
}

/// `from` and `to` are an address and a port. RFC 9293, section 3.1, has the header and the checksum.
fn reset_packet(from: (&[u8], &[u8]), to: (&[u8], &[u8]), sequence: &[u8]) -> Vec<u8> {
    let mut tcp = [from.1, to.1, sequence, &[0, 0, 0, 0, 5 << 4, RST, 0, 0, 0, 0, 0, 0]].concat();
    let summed = [from.0, to.0, &[0, TCP, 0, tcp.len() as u8], &tcp].concat();
    let sum: u32 = summed.chunks(2).map(|pair| u32::from(u16::from_be_bytes([pair[0], pair[1]]))).sum();
    let fold = |sum: u32| (sum & 0xffff) + (sum >> 16);
    tcp[16..18].copy_from_slice(&(!(fold(fold(sum)) as u16)).to_be_bytes());
    [&[0x45, 0, 0, 0, 0, 0, 0, 0, 64, TCP, 0, 0], from.0, to.0, &tcp].concat()
}
