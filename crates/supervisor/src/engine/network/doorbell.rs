//! What a program has instead of a TCP or UDP socket, or a timerfd: one end of a Unix connection to the supervisor. No
//! data flows through it. It only makes `epoll` and `poll` of the kernel report the state of the simulated socket, and
//! shows when the last descriptor is closed.

use std::os::fd::{AsFd, AsRawFd, BorrowedFd};
use std::os::unix::net::UnixStream;

use nix::poll::PollFlags;
use nix::sys::socket::{MsgFlags, UnixAddr, connect, getsockopt, recv, send, setsockopt, sockopt};

use crate::engine::host::{Host, LISTENER_NAME};
use crate::engine::scheduler::is_ready;

/// That of the program, which Linux doubles. The socket is writable while at most a quarter is used.
const SEND_BUFFER_BYTES: usize = 4096;
/// The supervisor leaves it unread. If it then closes its end, that of the program gets `POLLERR`.
const MARKER: [u8; 1] = [0];
/// With it, the end of the program is not writable.
const FILLER: [u8; 2048] = [0; 2048];
/// More than the single bytes that fit into the send buffer of the supervisor, so that one call removes all.
const DRAIN_BYTES: usize = 1024;

pub(in crate::engine) struct Doorbell {
    /// `None` after a hang-up.
    pub(super) own_end: Option<UnixStream>,
    /// That of the end of the program.
    pub(in crate::engine) inode: u64,
    /// Whether [`FILLER`] is in the send buffer of the program.
    is_full: bool,
}

impl Doorbell {
    /// Connects a new Unix socket of a program on this host.
    pub(in crate::engine) fn connect(program_end: BorrowedFd<'_>, inode: u64, host: &Host) -> std::io::Result<Self> {
        setsockopt(&program_end, sockopt::SndBuf, &SEND_BUFFER_BYTES)?;
        connect(program_end.as_raw_fd(), &UnixAddr::new_abstract(LISTENER_NAME)?)?;
        let (own_end, _) = host.listener.accept()?;
        put(program_end, &MARKER);
        Ok(Self { own_end: Some(own_end), inode, is_full: false })
    }

    /// Whether no program has a descriptor for it any more.
    pub(in crate::engine) fn is_closed(&self) -> bool {
        self.own_end.as_ref().is_some_and(|own_end| is_ready(own_end, PollFlags::empty()))
    }

    /// Each time is an edge for `EPOLLET`.
    pub(in crate::engine) fn make_readable(&self) {
        if let Some(own_end) = &self.own_end {
            put(own_end.as_fd(), &[0]);
        }
    }

    /// Also reports `POLLRDHUP`.
    pub(super) fn make_readable_forever(&self) {
        if let Some(own_end) = &self.own_end {
            let _ = own_end.shutdown(std::net::Shutdown::Write);
        }
    }

    pub(in crate::engine) fn make_unreadable(program_end: BorrowedFd<'_>) {
        discard::<DRAIN_BYTES>(program_end);
    }

    pub(in crate::engine) fn make_unwritable(&mut self, program_end: BorrowedFd<'_>) {
        if !self.is_full {
            self.is_full = true;
            put(program_end, &FILLER);
            // The old one is read together with the filler.
            put(program_end, &MARKER);
        }
    }

    pub(super) fn make_writable(&mut self) {
        if self.is_full
            && let Some(own_end) = &self.own_end
        {
            self.is_full = false;
            discard::<{ MARKER.len() + FILLER.len() }>(own_end.as_fd());
        }
    }

    /// Makes it readable and writable forever, with `POLLHUP`. An error adds `POLLERR` until [`Self::clear_error`].
    pub(super) fn hang_up(&mut self, has_error: bool) {
        self.make_writable();
        if let Some(own_end) = self.own_end.take()
            && !has_error
        {
            discard::<{ MARKER.len() }>(own_end.as_fd());
        }
    }

    pub(super) fn clear_error(program_end: BorrowedFd<'_>) {
        let _ = getsockopt(&program_end, sockopt::SocketError);
    }
}

// These calls fail if the program has closed its end, or if they have had their effect already.

fn put(end: BorrowedFd<'_>, bytes: &[u8]) {
    let _ = send(end.as_raw_fd(), bytes, MsgFlags::MSG_DONTWAIT | MsgFlags::MSG_NOSIGNAL);
}

fn discard<const LEN: usize>(end: BorrowedFd<'_>) {
    let _ = recv(end.as_raw_fd(), &mut [0; LEN], MsgFlags::MSG_DONTWAIT);
}
