//! What a program has instead of a TCP or UDP socket, or a timerfd: one end of a Unix connection to the supervisor. No data flows through it. It only
//! makes `epoll` and `poll` of the kernel report the state of the simulated socket, and shows when the last descriptor is closed.

use std::os::fd::{AsFd, AsRawFd, BorrowedFd};
use std::os::unix::net::UnixStream;

use nix::poll::{PollFd, PollFlags};
use nix::sys::socket::{MsgFlags, UnixAddr, connect, recv, send, setsockopt, sockopt};

use crate::engine::host::{Host, LISTENER_NAME};
use crate::engine::scheduler::poll_now;

/// It is more than a quarter of the smallest send buffer, so that the end of the program is not writable.
const FILLER: [u8; 2048] = [0; 2048];

pub(in crate::engine) struct Doorbell {
    pub(super) own_end: UnixStream,
    /// That of the end of the program.
    pub(in crate::engine) inode: u64,
    is_full: bool,
}

impl Doorbell {
    /// Connects a new Unix socket of a program on this host.
    pub(in crate::engine) fn connect(program_end: BorrowedFd<'_>, inode: u64, host: &Host) -> std::io::Result<Self> {
        setsockopt(&program_end, sockopt::SndBuf, &0)?;
        connect(program_end.as_raw_fd(), &UnixAddr::new_abstract(LISTENER_NAME)?)?;
        Ok(Self { own_end: host.listener.accept()?.0, inode, is_full: false })
    }

    /// Whether no program has a descriptor for it any more.
    pub(in crate::engine) fn is_closed(&self) -> bool {
        poll_now(&mut [PollFd::new(self.own_end.as_fd(), PollFlags::empty())]) > 0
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
        let _ = recv(program_end.as_raw_fd(), &mut [0; 1024], MsgFlags::MSG_DONTWAIT);
    }

    pub(super) fn make_unwritable(&mut self, program_end: BorrowedFd<'_>) {
        if !std::mem::replace(&mut self.is_full, true) {
            let _ = send(program_end.as_raw_fd(), &FILLER, MsgFlags::MSG_DONTWAIT | MsgFlags::MSG_NOSIGNAL);
        }
    }

    pub(super) fn make_writable(&mut self) {
        if std::mem::take(&mut self.is_full) {
            let _ = recv(self.own_end.as_raw_fd(), &mut [0; FILLER.len()], MsgFlags::MSG_DONTWAIT);
        }
    }
}
