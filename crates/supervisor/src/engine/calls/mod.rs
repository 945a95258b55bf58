//! The system calls that the supervisor emulates. A handler never waits. It says what the thread waits for, and is called again when
//! that may have happened.

mod async_io;
mod file_status;
mod file_times;
mod files;
mod futex;
mod machine;
mod poll;
mod processes;
mod requests;
mod signals;
mod sockets;
mod table;
mod time;
mod transfer;

use std::os::fd::{AsFd, OwnedFd};
use std::time::Duration;

use nix::errno::Errno;
use nix::libc;
use nix::poll::{PollFd, PollFlags};
use nix::unistd::Pid;
use rashomon_core::Time;
use rustix::fs::{AtFlags, OFlags, StatxFlags};
use rustix::process::{PidfdGetfdFlags, pidfd_getfd};

use super::Supervisor;
use super::clock::after;
use super::memory::Memory;
use super::scheduler::poll_now;
use crate::sys::Registers;
use crate::{Ending, HostId};
pub(super) use async_io::Completions;
pub(super) use file_status::FileNames;
pub(super) use futex::FutexWaiter;
pub(crate) use table::name;
pub(super) use table::{is_recorded, nr, seccomp_filter};
pub(super) use time::{Timer, TimerId};

/// An error is the result for the program.
type Handled = Result<Action, Errno>;

/// A system call that a thread has begun.
pub(super) struct Call {
    pub(super) thread: Pid,
    process: Pid,
    pub(super) host: HostId,
    pub(super) number: u64,
    args: [u64; 6],
    memory: Memory,
    pub(super) registers: Registers,
    /// Its timeouts count from here.
    started_at: Time,
    pub(super) has_waited: bool,
    /// See [`Supervisor::execute`].
    pub(super) is_executed: bool,
    /// The bytes that it has transferred so far.
    pub(super) done: usize,
    /// When the sync ends that it has begun, and its result.
    sync: Option<(Time, i64)>,
    /// The file for which it waits. Another thread may close the descriptor meanwhile, and use its number again.
    file: Option<File>,
}

pub(super) enum Action {
    /// The kernel makes the call. It must not block.
    Pass,
    Return(i64),
    Wait(Wait),
}

pub(super) struct Wait {
    pub(super) until: Time,
    pub(super) files: Vec<(OwnedFd, PollFlags)>,
    /// Whether the end of a process or thread ends it.
    pub(super) is_for_exit: bool,
    pub(super) on_signal: OnSignal,
    /// The signals that are blocked meanwhile, if not those of the thread.
    signal_mask: Option<u64>,
}

/// What happens if a signal arrives during a wait. See signal(7).
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OnSignal {
    /// With EINTR.
    Fail,
    /// After the handler, if that has `SA_RESTART`.
    Restart,
    /// The kernel makes the call, which it then interrupts itself.
    Pass,
    Continue,
}

/// A copy of a descriptor of a program.
struct File {
    fd: OwnedFd,
    kind: u32,
    device: (u32, u32),
    inode: u64,
    /// The number of a character device.
    special: (u32, u32),
}

impl Call {
    pub(super) fn new(thread: Pid, process: Pid, host: HostId, registers: Registers, started_at: Time) -> Self {
        let Registers { orig_rax: number, rdi, rsi, rdx, r10, r8, r9, .. } = registers;
        let (args, memory) = ([rdi, rsi, rdx, r10, r8, r9], Memory(thread));
        Self {
            thread,
            process,
            host,
            number,
            args,
            memory,
            registers,
            started_at,
            has_waited: false,
            is_executed: false,
            done: 0,
            sync: None,
            file: None,
        }
    }

    /// An argument of the type `int`. The upper half of its register may be anything.
    fn int(&self, index: usize) -> i32 {
        self.args[index] as i32
    }

    /// Reads a `timespec`, or with the unit 1,000 a `timeval`.
    fn duration(&self, address: u64, unit_ns: u64) -> Result<Duration, Errno> {
        let [seconds, fraction] = self.memory.words(address)?;
        let is_valid = seconds.cast_signed() >= 0 && fraction < 1_000_000_000 / unit_ns;
        if is_valid { Ok(Duration::new(seconds, (fraction * unit_ns) as u32)) } else { Err(Errno::EINVAL) }
    }

    /// Like [`Self::duration`], for a timeout. A null pointer means none.
    fn deadline(&self, address: u64, unit_ns: u64) -> Result<Time, Errno> {
        if address == 0 { Ok(Time::MAX) } else { Ok(after(self.started_at, self.duration(address, unit_ns)?)) }
    }

    fn write_duration(&self, address: u64, ns: u64, unit_ns: u64) -> Result<(), Errno> {
        self.memory.write_words(address, &[ns / 1_000_000_000, ns % 1_000_000_000 / unit_ns])
    }
}

impl Action {
    pub(super) fn failure(errno: Errno) -> Self {
        Self::Return(-(errno as i64))
    }
}

impl Wait {
    fn until(until: Time, on_signal: OnSignal) -> Self {
        Self { until, files: Vec::new(), is_for_exit: false, on_signal, signal_mask: None }
    }

    fn for_exit(on_signal: OnSignal) -> Handled {
        Ok(Action::Wait(Self { is_for_exit: true, ..Self::until(Time::MAX, on_signal) }))
    }
}

impl File {
    fn flags(&self) -> OFlags {
        rustix::fs::fcntl_getfl(&self.fd).unwrap_or(OFlags::empty())
    }

    fn is_ready(&self, events: PollFlags) -> bool {
        poll_now(&mut [PollFd::new(self.fd.as_fd(), events)]) > 0
    }

    /// The path, or a text such as `anon_inode:[signalfd]`.
    fn path(fd: &OwnedFd) -> String {
        let path = std::fs::read_link(format!("/proc/self/fd/{}", std::os::fd::AsRawFd::as_raw_fd(fd)));
        path.unwrap_or_default().to_string_lossy().into_owned()
    }
}

impl Supervisor {
    fn descriptor(&self, call: &Call, fd: i32) -> Result<OwnedFd, Errno> {
        pidfd_getfd(&self.processes[&call.process].handle, fd, PidfdGetfdFlags::empty()).map_err(errno_of)
    }

    fn file(&self, call: &Call, fd: i32) -> Result<File, Errno> {
        let fd = self.descriptor(call, fd)?;
        let flags = AtFlags::EMPTY_PATH | AtFlags::STATX_DONT_SYNC;
        let status = rustix::fs::statx(&fd, c"", flags, StatxFlags::TYPE | StatxFlags::INO).map_err(errno_of)?;
        let (device, special) =
            ((status.stx_dev_major, status.stx_dev_minor), (status.stx_rdev_major, status.stx_rdev_minor));
        Ok(File { fd, kind: u32::from(status.stx_mode) & libc::S_IFMT, device, inode: status.stx_ino, special })
    }

    /// The file in the first argument, as it was when the call began.
    fn first_file(&self, call: &mut Call) -> Result<File, Errno> {
        call.file.take().map_or_else(|| self.file(call, call.int(0)), Ok)
    }

    /// Whether the kernel would now find another file than [this one](Self::first_file).
    fn is_replaced(&self, call: &Call, file: &File) -> bool {
        call.has_waited
            && !self.file(call, call.int(0)).is_ok_and(|now| (now.device, now.inode) == (file.device, file.inode))
    }

    /// Makes the call of the program as it is, so that the handler can change the result.
    fn execute_unchanged(&mut self, call: &mut Call) -> Result<i64, Errno> {
        self.execute(call, call.number, call.args)
    }

    fn unsupported(&mut self, call: &Call, what: &str) -> Handled {
        self.end(Ending::Unsupported { thread: self.describe(call.thread), what: what.into() });
        Err(Errno::ENOSYS)
    }
}

fn errno_of(error: rustix::io::Errno) -> Errno {
    Errno::from_raw(error.raw_os_error())
}

const DONE: Handled = Ok(Action::Return(0));
