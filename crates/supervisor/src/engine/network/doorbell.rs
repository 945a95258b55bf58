//! What a program has instead of a TCP or UDP socket, or a timerfd: one end of a Unix connection to the supervisor. No
//! data flows through it. It only makes `epoll` and `poll` of the kernel report the state of the simulated socket, and
//! shows when the last descriptor is closed.

use std::os::fd::{AsRawFd, BorrowedFd};
use std::os::unix::net::UnixStream;

use nix::poll::PollFlags;
use nix::sys::socket::{MsgFlags, UnixAddr, connect, recv, send, setsockopt, sockopt};

use crate::engine::host::{Host, LISTENER_NAME};
use crate::engine::scheduler::is_ready;

/// It is more than a quarter of the smallest send buffer, so that the end of the program is not writable.
const FILLER: [u8; 2048] = [0; 2048];
/// More than the single bytes that fit into the send buffer of the supervisor, so that one call removes all.
const DRAIN_BYTES: usize = 1024;

pub(in crate::engine) struct Doorbell {
    pub(super) own_end: UnixStream,
    /// That of the end of the program.
    pub(in crate::engine) inode: u64,
    /// Whether [`FILLER`] is in the send buffer of the program.
    is_full: bool,
}

impl Doorbell {
    /// Connects a new Unix socket of a program on this host.
    pub(in crate::engine) fn connect(program_end: BorrowedFd<'_>, inode: u64, host: &Host) -> std::io::Result<Self> {
        // The kernel rounds it up to the smallest size.
        setsockopt(&program_end, sockopt::SndBuf, &0)?;
        connect(program_end.as_raw_fd(), &UnixAddr::new_abstract(LISTENER_NAME)?)?;
        let (own_end, _) = host.listener.accept()?;
        Ok(Self { own_end, inode, is_full: false })
    }

    /// Whether no program has a descriptor for it any more.
    pub(in crate::engine) fn is_closed(&self) -> bool {
        is_ready(&self.own_end, PollFlags::empty())
    }

    // These calls fail if the program has closed its end, or if they have had their effect already.

    /// Each time is an edge for `EPOLLET`.
    pub(in crate::engine) fn make_readable(&self) {
        let _ = send(self.own_end.as_raw_fd(), &[0], MsgFlags::MSG_DONTWAIT | MsgFlags::MSG_NOSIGNAL);
    }

    pub(super) fn make_readable_forever(&self) {
        let _ = self.own_end.shutdown(std::net::Shutdown::Write);
    }

    pub(in crate::engine) fn make_unreadable(program_end: BorrowedFd<'_>) {
        let _ = recv(program_end.as_raw_fd(), &mut [0; DRAIN_BYTES], MsgFlags::MSG_DONTWAIT);
    }

    pub(super) fn make_unwritable(&mut self, program_end: BorrowedFd<'_>) {
        if !self.is_full {
            self.is_full = true;
            let _ = send(program_end.as_raw_fd(), &FILLER, MsgFlags::MSG_DONTWAIT | MsgFlags::MSG_NOSIGNAL);
        }
    }

    pub(super) fn make_writable(&mut self) {
        if self.is_full {
            self.is_full = false;
            let _ = recv(self.own_end.as_raw_fd(), &mut [0; FILLER.len()], MsgFlags::MSG_DONTWAIT);
        }
    }
}
