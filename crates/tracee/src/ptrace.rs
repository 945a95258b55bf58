//! ptrace(2): resumes, reads and changes a stopped thread. [`arch`](crate::arch) adds the requests for its registers.

#![expect(unsafe_code, reason = "the wrappers of nix don't accept real-time signals, and lack some requests")]

use nix::Result;
use nix::errno::Errno;
use nix::libc::{self, c_int, c_long, c_uint};
use nix::unistd::Pid;
use rashomon_command::read_memory;

/// A thread that is stopped for this process.
#[derive(Clone, Copy)]
pub struct Tracee(pub Pid);

impl Tracee {
    /// Continues it, with a signal unless that is 0.
    pub fn resume(self, signal: c_int) -> Result<()> {
        self.request(libc::PTRACE_CONT, signal)
    }

    /// Continues it until it enters or leaves a system call.
    pub fn resume_until_call(self) -> Result<()> {
        self.request(libc::PTRACE_SYSCALL, 0)
    }

    /// Continues it until SIGTRAP reports that it has executed one instruction.
    pub fn resume_for_one_instruction(self) -> Result<()> {
        self.request(libc::PTRACE_SINGLESTEP, 0)
    }

    /// Lets it run on without a tracer.
    pub fn detach(self) -> Result<()> {
        self.request(libc::PTRACE_DETACH, 0)
    }

    /// Replaces its flags, such as `PTRACE_O_TRACEEXEC`.
    pub fn set_options(self, options: c_int) -> Result<()> {
        self.request(libc::PTRACE_SETOPTIONS, options)
    }

    /// `si_code` of the signal for which it has stopped.
    pub fn signal_code(self) -> Result<c_int> {
        Ok(self.signal_info()?.si_code)
    }

    /// The process that has sent the signal for which it has stopped; `None` if an instruction or the kernel has caused it.
    pub fn signal_sender(self) -> Option<Pid> {
        let info = self.signal_info().ok()?;
        // SAFETY: the structure is initialized, and with these codes it has a sender.
        let sender = [libc::SI_USER, libc::SI_TKILL].contains(&info.si_code).then(|| unsafe { info.si_pid() });
        sender.map(Pid::from_raw)
    }

    /// The detail of the last event. It fails as soon as the thread is being killed.
    pub fn event_message(self) -> Result<u64> {
        self.exchange(libc::PTRACE_GETEVENTMSG, 0, 0)
    }

    /// The signals that it blocks. The lowest bit stands for signal 1.
    pub fn signal_mask(self) -> Result<u64> {
        self.exchange(libc::PTRACE_GETSIGMASK, size_of::<u64>(), 0)
    }

    /// Replaces the [signals that it blocks](Self::signal_mask).
    pub fn set_signal_mask(self, mask: u64) -> Result<()> {
        self.exchange(libc::PTRACE_SETSIGMASK, size_of::<u64>(), mask).map(drop)
    }

    /// `None` unless all of these bytes of its memory are readable.
    pub(crate) fn read_exactly(self, address: u64, len: usize) -> Option<Vec<u8>> {
        read_memory(self.0, address, len).filter(|bytes| bytes.len() == len)
    }

    fn signal_info(self) -> Result<libc::siginfo_t> {
        // SAFETY: the struct consists of integers and raw pointers.
        let empty = unsafe { std::mem::zeroed() };
        self.exchange(libc::PTRACE_GETSIGINFO, 0, empty)
    }

    fn request(self, request: c_uint, data: c_int) -> Result<()> {
        let request = c_long::from(request);
        // SAFETY: these requests take no pointers.
        let result = unsafe { libc::syscall(libc::SYS_ptrace, request, self.0.as_raw(), 0usize, c_long::from(data)) };
        Errno::result(result).map(drop)
    }

    pub(crate) fn exchange<T>(self, request: c_uint, address: usize, mut value: T) -> Result<T> {
        let request = c_long::from(request);
        // SAFETY: each caller passes the plain data that its request reads or writes.
        let result = unsafe { libc::syscall(libc::SYS_ptrace, request, self.0.as_raw(), address, &raw mut value) };
        Errno::result(result).map(|_| value)
    }
}

/// Makes the parent the tracer of this thread. It may be called between fork and exec.
pub fn request_tracing() -> Result<()> {
    // This request ignores the id of the thread.
    Tracee(Pid::from_raw(0)).request(libc::PTRACE_TRACEME, 0)
}
