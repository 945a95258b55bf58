//! Receives packets from the kernel, and returns a verdict on each. The format is in `linux/netfilter/nfnetlink_queue.h`.
//!
//! The crate `nfq` can't wait for a packet and a timer at once.

use std::io;
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use std::time::Duration;

use nix::errno::Errno;
use nix::libc::{self, c_int};
use nix::poll::{PollFd, PollFlags, ppoll};
use nix::sys::socket::{
    AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, recv, send, setsockopt, socket, sockopt,
};

/// The headers of netlink and of netfilter.
const HEADERS: usize = 16 + 4;
const MAX_QUEUED_PACKETS: u32 = 65_536;
const BUFFER_BYTES: usize = 16 << 20;

/// Queue 0 of a network namespace.
pub(super) struct NfQueue {
    socket: OwnedFd,
    buffer: Vec<u8>,
}

/// A packet that waits for its verdict.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Packet {
    id: u32,
    /// From the IP header on.
    pub(super) bytes: Vec<u8>,
}

impl NfQueue {
    /// Binds the queue in the namespace of the calling thread.
    pub(super) fn bind() -> io::Result<Self> {
        let socket =
            socket(AddressFamily::Netlink, SockType::Raw, SockFlag::SOCK_CLOEXEC, SockProtocol::NetlinkNetFilter)?;
        // Only root may exceed the limit of the machine. If the buffer is full, the kernel drops packets.
        setsockopt(&socket, sockopt::RcvBufForce, &BUFFER_BYTES)
            .or_else(|_| setsockopt(&socket, sockopt::RcvBuf, &BUFFER_BYTES))?;
        let mut queue = Self { socket, buffer: vec![0; 128 << 10] };
        let copy_all = [&u32::from(u16::MAX).to_be_bytes()[..], &[libc::NFQNL_COPY_PACKET as u8]].concat();
        let config = [
            (libc::NFQA_CFG_CMD, &[libc::NFQNL_CFG_CMD_BIND as u8, 0, 0, 0][..]),
            (libc::NFQA_CFG_PARAMS, &copy_all),
            (libc::NFQA_CFG_QUEUE_MAXLEN, &MAX_QUEUED_PACKETS.to_be_bytes()),
        ];
        queue.send(libc::NFQNL_MSG_CONFIG, libc::NLM_F_ACK, &config)?;
        recv(queue.socket.as_raw_fd(), &mut queue.buffer, MsgFlags::empty())?;
        match queue.buffer[16..].first_chunk().map(|code| i32::from_ne_bytes(*code)) {
            Some(code @ ..0) => Err(io::Error::from_raw_os_error(-code)),
            _ => Ok(queue),
        }
    }

    /// The next packet; `None` after the timeout, or for other messages.
    pub(super) fn receive(&mut self, timeout: Duration) -> io::Result<Option<Packet>> {
        let ready = ppoll(&mut [PollFd::new(self.socket.as_fd(), PollFlags::POLLIN)], Some(timeout.into()), None);
        let len = match ready.and_then(|_| recv(self.socket.as_raw_fd(), &mut self.buffer, MsgFlags::MSG_DONTWAIT)) {
            Err(Errno::EAGAIN | Errno::EINTR | Errno::ENOBUFS) => return Ok(None),
            len => len?,
        };
        let message = &self.buffer[..len];
        let is_packet = message.get(4..6) == Some(&message_type(libc::NFQNL_MSG_PACKET)[..]);
        let packet = || {
            let id = u32::from_be_bytes(*attribute(message, libc::NFQA_PACKET_HDR)?.first_chunk()?);
            Some(Packet { id, bytes: attribute(message, libc::NFQA_PAYLOAD).unwrap_or_default().into() })
        };
        Ok(if is_packet { packet() } else { None })
    }

    /// Lets the packet pass, or drops it.
    pub(super) fn decide(&self, packet: &Packet, passes: bool) -> io::Result<()> {
        let verdict = if passes { libc::NF_ACCEPT } else { libc::NF_DROP };
        let header = [verdict.to_be_bytes(), packet.id.to_be_bytes()].concat();
        self.send(libc::NFQNL_MSG_VERDICT, 0, &[(libc::NFQA_VERDICT_HDR, &header)])
    }

    fn send(&self, kind: c_int, flags: c_int, attributes: &[(c_int, &[u8])]) -> io::Result<()> {
        let mut message = vec![0; HEADERS];
        message[4..6].copy_from_slice(&message_type(kind));
        message[6..8].copy_from_slice(&((libc::NLM_F_REQUEST | flags) as u16).to_ne_bytes());
        for (kind, value) in attributes {
            message.extend([4 + value.len() as u16, *kind as u16].into_iter().flat_map(u16::to_ne_bytes));
            message.extend_from_slice(value);
            message.resize(message.len().next_multiple_of(4), 0);
        }
        let len = message.len() as u32;
        message[..4].copy_from_slice(&len.to_ne_bytes());
        Ok(send(self.socket.as_raw_fd(), &message, MsgFlags::empty()).map(drop)?)
    }
}

fn message_type(kind: c_int) -> [u8; 2] {
    ((libc::NFNL_SUBSYS_QUEUE << 8 | kind) as u16).to_ne_bytes()
}

/// Each attribute is a length, a type and a value.
fn attribute(message: &[u8], wanted: c_int) -> Option<&[u8]> {
    let mut rest = message.get(HEADERS..)?;
    loop {
        let [len, kind] = [0, 2].map(|at| rest.get(at..)?.first_chunk().map(|bytes| u16::from_ne_bytes(*bytes)));
        let value = rest.get(4..usize::from(len?))?;
        if c_int::from(kind?) & libc::NLA_TYPE_MASK == wanted {
            return Some(value);
        }
        rest = rest.get(usize::from(len?).next_multiple_of(4)..)?;
    }
}
