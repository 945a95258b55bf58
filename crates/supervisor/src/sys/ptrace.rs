//! ptrace(2): starts a traced program, waits for its stops, and reads and changes its stopped threads.

use std::io;
use std::os::unix::process::CommandExt;
use std::process::Command;

use nix::Result;
use nix::errno::Errno;
use nix::libc::{self, c_int, c_long, c_uint};
use nix::sys::personality::{self, Persona};
use nix::sys::resource::setrlimit;
use nix::sys::signal::{SigHandler, Signal};
use nix::sys::stat::{Mode, umask};
use nix::unistd::Pid;

use super::Plain;
use crate::machine::LIMITS;

// `libc` only has these requests and the registers for some processors, but the crate must compile for all.
const PTRACE_GETREGS: c_uint = 12;
const PTRACE_SETREGS: c_uint = 13;

/// `struct user_regs_struct` of x86-64.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
#[repr(C)]
pub(crate) struct Registers {
    r15: u64,
    r14: u64,
    r13: u64,
    r12: u64,
    pub(crate) rbp: u64,
    pub(crate) rbx: u64,
    r11: u64,
    r10: u64,
    r9: u64,
    r8: u64,
    /// The number of a system call before the instruction `syscall`, and its result afterwards.
    pub(crate) rax: u64,
    pub(crate) rcx: u64,
    pub(crate) rdx: u64,
    rsi: u64,
    pub(crate) rdi: u64,
    /// The number of the system call that the thread is in, or [`Self::NO_CALL`].
    pub(crate) orig_rax: u64,
    pub(crate) rip: u64,
    pub(crate) cs: u64,
    pub(crate) eflags: u64,
    pub(crate) rsp: u64,
    ss: u64,
    pub(crate) fs_base: u64,
    pub(crate) gs_base: u64,
    ds: u64,
    es: u64,
    fs: u64,
    gs: u64,
}

impl Registers {
    /// With this in `orig_rax`, the kernel skips the system call, and does not restart it.
    pub(crate) const NO_CALL: u64 = u64::MAX;

    /// The arguments of a system call.
    pub(crate) fn arguments(&self) -> [u64; 6] {
        [self.rdi, self.rsi, self.rdx, self.r10, self.r8, self.r9]
    }

    /// In the order of their numbers in instructions.
    pub(crate) fn general(&self) -> [u64; 16] {
        let Self { rax, rcx, rdx, rbx, rsp, rbp, rsi, rdi, r8, r9, r10, r11, r12, r13, r14, r15, .. } = *self;
        [rax, rcx, rdx, rbx, rsp, rbp, rsi, rdi, r8, r9, r10, r11, r12, r13, r14, r15]
    }

    /// Missing arguments are 0.
    pub(crate) fn set_arguments(&mut self, arguments: &[u64]) {
        let mut all = [0; 6];
        all[..arguments.len()].copy_from_slice(arguments);
        [self.rdi, self.rsi, self.rdx, self.r10, self.r8, self.r9] = all;
    }
}

/// A thread that is stopped for this process.
#[derive(Clone, Copy)]
pub(crate) struct Tracee(pub(crate) Pid);

impl Tracee {
    /// Continues it, with a signal unless that is 0.
    pub(crate) fn resume(self, signal: c_int) -> Result<()> {
        self.request(libc::PTRACE_CONT, signal)
    }

    /// Continues it until it enters or leaves a system call.
    pub(crate) fn resume_until_call(self) -> Result<()> {
        self.request(libc::PTRACE_SYSCALL, 0)
    }

    pub(crate) fn resume_for_one_instruction(self) -> Result<()> {
        self.request(libc::PTRACE_SINGLESTEP, 0)
    }

    pub(crate) fn detach(self) -> Result<()> {
        self.request(libc::PTRACE_DETACH, 0)
    }

    pub(crate) fn set_options(self, options: c_int) -> Result<()> {
        self.request(libc::PTRACE_SETOPTIONS, options)
    }

    pub(crate) fn registers(self) -> Result<Registers> {
        self.exchange(PTRACE_GETREGS, 0, Registers::default())
    }

    pub(crate) fn set_registers(self, registers: Registers) -> Result<()> {
        self.exchange(PTRACE_SETREGS, 0, registers).map(drop)
    }

    /// All that the instruction `xsave` stores.
    pub(crate) fn vector_registers(self) -> Result<Vec<u8>> {
        const NT_X86_XSTATE: usize = 0x202;
        const MAX_BYTES: usize = 16 << 10;
        let mut bytes = vec![0u8; MAX_BYTES];
        let buffer = libc::iovec { iov_base: bytes.as_mut_ptr().cast(), iov_len: bytes.len() };
        let filled = self.exchange(libc::PTRACE_GETREGSET, NT_X86_XSTATE, buffer)?;
        bytes.truncate(filled.iov_len);
        Ok(bytes)
    }

    /// `si_code` of the signal for which it has stopped.
    pub(crate) fn signal_code(self) -> Result<c_int> {
        Ok(self.exchange(libc::PTRACE_GETSIGINFO, 0, libc::siginfo_t::zeroed())?.si_code)
    }

    /// The process that has sent the signal for which it has stopped; `None` if an instruction or the kernel has caused it.
    pub(crate) fn signal_sender(self) -> Option<Pid> {
        let info = self.exchange(libc::PTRACE_GETSIGINFO, 0, libc::siginfo_t::zeroed()).ok()?;
        // SAFETY: the structure is initialized, and with these codes it has a sender.
        #[expect(unsafe_code, reason = "the sender is a field of a union")]
        let sender = [libc::SI_USER, libc::SI_TKILL].contains(&info.si_code).then(|| unsafe { info.si_pid() });
        sender.map(Pid::from_raw)
    }

    /// The detail of the last event. It fails as soon as the thread is being killed.
    pub(crate) fn event_message(self) -> Result<u64> {
        self.exchange(libc::PTRACE_GETEVENTMSG, 0, 0)
    }

    pub(crate) fn signal_mask(self) -> Result<u64> {
        self.exchange(libc::PTRACE_GETSIGMASK, size_of::<u64>(), 0)
    }

    pub(crate) fn set_signal_mask(self, mask: u64) -> Result<()> {
        self.exchange(libc::PTRACE_SETSIGMASK, size_of::<u64>(), mask).map(drop)
    }

    fn request(self, request: c_uint, data: c_int) -> Result<()> {
        let request = c_long::from(request);
        // SAFETY: these requests take no pointers.
        let result = unsafe { libc::syscall(libc::SYS_ptrace, request, self.0.as_raw(), 0usize, c_long::from(data)) };
        Errno::result(result).map(drop)
    }

    fn exchange<T>(self, request: c_uint, address: usize, mut value: T) -> Result<T> {
        let request = c_long::from(request);
        // SAFETY: each caller passes the plain data that its request reads or writes.
        let result = unsafe { libc::syscall(libc::SYS_ptrace, request, self.0.as_raw(), address, &raw mut value) };
        Errno::result(result).map(|_| value)
    }
}

/// Like waitpid(2), for threads too. Children of other threads of this process are left alone.
pub(crate) fn wait(thread: Option<Pid>, flags: c_int) -> Result<(Pid, c_int)> {
    const ANY_THREAD: libc::pid_t = -1;
    let thread = thread.map_or(ANY_THREAD, Pid::as_raw);
    let mut status = 0;
    // SAFETY: the pointer is valid during the call.
    let result = unsafe { libc::waitpid(thread, &raw mut status, libc::__WALL | libc::__WNOTHREAD | flags) };
    let changed = Pid::from_raw(Errno::result(result)?);
    Ok((changed, status))
}

/// Makes the command stop before its first instruction.
pub(crate) fn trace_from_start(command: &mut Command) {
    let prepare = || {
        reset_inherited_state()?;
        // This request ignores the id of the thread.
        Tracee(Pid::from_raw(0)).request(libc::PTRACE_TRACEME, 0)?;
        Ok(())
    };
    // SAFETY: between fork and exec, the closure only makes system calls, and neither locks nor allocates.
    unsafe { command.pre_exec(prepare) };
}

/// A run must not depend on the shell or the program that has started the supervisor.
fn reset_inherited_state() -> io::Result<()> {
    nix::unistd::setsid()?;
    umask(Mode::S_IWGRP | Mode::S_IWOTH);
    personality::set(Persona::ADDR_NO_RANDOMIZE)?;
    for limit in LIMITS {
        let value = limit.value();
        setrlimit(limit.resource, value, value)?;
    }
    for signal in Signal::iterator() {
        // SAFETY: the default action is not a handler. It fails for the signals that always have it.
        let _ = unsafe { nix::sys::signal::signal(signal, SigHandler::SigDfl) };
    }
    // SAFETY: the call takes no pointers, and the descriptors stay open until the program is executed.
    unsafe { libc::syscall(libc::SYS_close_range, libc::STDERR_FILENO + 1, u32::MAX, libc::CLOSE_RANGE_CLOEXEC) };
    Ok(())
}
