//! The system calls that have no safe wrapper, or none that accepts real-time signals. All `unsafe` code of the crate is here.

#![expect(unsafe_code, reason = "see above")]

use std::cell::Cell;
use std::os::fd::{AsRawFd, BorrowedFd};
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::sync::atomic::AtomicU64;

use nix::Result;
use nix::errno::Errno;
use nix::libc::{self, c_int, c_long};
use nix::sys::personality::{self, Persona};
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, sigaction};
use nix::unistd::Pid;

/// The number of the system call for [`Control`](crate::Control). Linux has none with it.
pub(crate) const CONTROL_CALL: u64 = 4000;

pub(crate) fn call_supervisor(request: &[u8], response: &mut [u8]) -> Result<()> {
    // SAFETY: the supervisor stays within both buffers. Without it, the call does nothing.
    let result = unsafe {
        libc::syscall(CONTROL_CALL as c_long, request.as_ptr(), request.len(), response.as_mut_ptr(), response.len())
    };
    Errno::result(result).map(drop)
}

/// `struct user_regs_struct` of x86-64.
#[derive(Clone, Copy, Debug, Default)]
#[repr(C)]
pub(crate) struct Registers {
    preserved: [u64; 6],
    r11: u64,
    pub(crate) r10: u64,
    pub(crate) r9: u64,
    pub(crate) r8: u64,
    pub(crate) rax: u64,
    pub(crate) rcx: u64,
    pub(crate) rdx: u64,
    pub(crate) rsi: u64,
    pub(crate) rdi: u64,
    /// The number of the system call, or -1 for none.
    pub(crate) orig_rax: u64,
    pub(crate) rip: u64,
    pub(crate) cs: u64,
    others: [u64; 9],
}

impl Registers {
    pub(crate) fn set_rbx(&mut self, value: u64) {
        self.preserved[5] = value;
    }
}

/// A thread that is stopped for this process.
#[derive(Clone, Copy)]
pub(crate) struct Tracee(pub(crate) Pid);

impl Tracee {
    /// Continues it, with a signal unless that is 0.
    pub(crate) fn resume(self, signal: c_int) -> Result<()> {
        self.request(libc::PTRACE_CONT as _, signal)
    }

    /// Continues it until it enters or leaves a system call.
    pub(crate) fn resume_until_call(self) -> Result<()> {
        self.request(libc::PTRACE_SYSCALL as _, 0)
    }

    pub(crate) fn detach(self) -> Result<()> {
        self.request(libc::PTRACE_DETACH as _, 0)
    }

    pub(crate) fn set_options(self, options: c_int) -> Result<()> {
        self.request(libc::PTRACE_SETOPTIONS as _, options)
    }

    pub(crate) fn registers(self) -> Result<Registers> {
        self.exchange(12, 0, Registers::default())
    }

    pub(crate) fn set_registers(self, registers: Registers) -> Result<()> {
        self.exchange(13, 0, registers).map(drop)
    }

    /// The detail of the last event. It fails as soon as the thread is being killed.
    pub(crate) fn event_message(self) -> Result<u64> {
        self.exchange(libc::PTRACE_GETEVENTMSG as _, 0, 0)
    }

    pub(crate) fn signal_mask(self) -> Result<u64> {
        self.exchange(0x420a, size_of::<u64>(), 0)
    }

    pub(crate) fn set_signal_mask(self, mask: u64) -> Result<()> {
        self.exchange(0x420b, size_of::<u64>(), mask).map(drop)
    }

    fn request(self, request: c_long, data: c_int) -> Result<()> {
        // SAFETY: these requests take no pointers.
        let result = unsafe { libc::syscall(libc::SYS_ptrace, request, self.0.as_raw(), 0usize, c_long::from(data)) };
        Errno::result(result).map(drop)
    }

    fn exchange<T>(self, request: c_long, address: usize, mut value: T) -> Result<T> {
        // SAFETY: each caller passes the plain data that its request reads or writes.
        let result = unsafe { libc::syscall(libc::SYS_ptrace, request, self.0.as_raw(), address, &raw mut value) };
        Errno::result(result).map(|_| value)
    }
}

/// Like waitpid(2), for threads too. Children of other threads of this process are left alone.
pub(crate) fn wait(thread: Option<Pid>, flags: c_int) -> Result<(Pid, c_int)> {
    let (mut status, flags) = (0, libc::__WALL | libc::__WNOTHREAD | flags);
    // SAFETY: the pointer is valid during the call.
    let changed = unsafe { libc::waitpid(thread.map_or(-1, Pid::as_raw), &raw mut status, flags) };
    Errno::result(changed).map(|changed| (Pid::from_raw(changed), status))
}

/// Sends a signal with the first words of a `siginfo_t` to a process, or to one of its threads.
pub(crate) fn queue_signal(
    process: Pid,
    thread: Option<Pid>,
    signal: c_int,
    code: c_int,
    fields: [u64; 2],
) -> Result<()> {
    let mut info = [0u64; 16];
    info[..4].copy_from_slice(&[signal.cast_unsigned().into(), code.cast_unsigned().into(), fields[0], fields[1]]);
    let (process, info) = (process.as_raw(), info.as_ptr());
    // SAFETY: `info` has the size of `siginfo_t`, and is only read.
    let result = unsafe {
        match thread {
            Some(thread) => libc::syscall(libc::SYS_rt_tgsigqueueinfo, process, thread.as_raw(), signal, info),
            None => libc::syscall(libc::SYS_rt_sigqueueinfo, process, signal, info),
        }
    };
    Errno::result(result).map(drop)
}

/// One of the requests of netdevice(7) that take a `struct ifreq` without pointers.
pub(crate) fn interface_request(socket: BorrowedFd<'_>, request: u16, data: &mut [u8; 40]) -> Result<()> {
    // From SIOCGIFFLAGS to SIOCSIFNETMASK.
    if !(0x8913..=0x891c).contains(&request) {
        return Err(Errno::EINVAL);
    }
    // SAFETY: these requests stay within the 40 bytes.
    Errno::result(unsafe { libc::ioctl(socket.as_raw_fd(), request.into(), data.as_mut_ptr()) }).map(drop)
}

/// Makes all mounts of this mount namespace read-only.
pub(crate) fn make_mounts_read_only() -> Result<()> {
    // `struct mount_attr`, of which the first field has the attributes to set.
    let attributes: [u64; 4] = [libc::MOUNT_ATTR_RDONLY, 0, 0, 0];
    let (root, size) = (c"/".as_ptr(), size_of_val(&attributes));
    // SAFETY: the pointers are valid during the call.
    let result = unsafe {
        libc::syscall(libc::SYS_mount_setattr, libc::AT_FDCWD, root, libc::AT_RECURSIVE, attributes.as_ptr(), size)
    };
    Errno::result(result).map(drop)
}

/// Creates shared memory that stays mapped until this process ends. Returns its id for shmat(2).
pub(crate) fn shared_words(count: usize) -> Result<(c_int, &'static [AtomicU64])> {
    // SAFETY: the new mapping has this size, is never removed, and is only used through atomics.
    unsafe {
        let id = Errno::result(libc::shmget(libc::IPC_PRIVATE, count * 8, 0o666))?;
        let address = Errno::result(libc::shmat(id, std::ptr::null(), 0));
        // Linux keeps it, and lets others attach it, as long as one process has it.
        libc::shmctl(id, libc::IPC_RMID, std::ptr::null_mut());
        Ok((id, std::slice::from_raw_parts(address?.cast(), count)))
    }
}

/// Makes a signal do nothing but interrupt the system call of a thread.
pub(crate) fn interrupt_with(signal: Signal) -> Result<()> {
    extern "C" fn nothing(_: c_int) {}
    // SAFETY: the handler does nothing.
    unsafe { sigaction(signal, &SigAction::new(SigHandler::Handler(nothing), SaFlags::empty(), SigSet::empty())) }
        .map(drop)
}

/// The request of arch_prctl(2) that allows or forbids `cpuid`.
pub(crate) const ARCH_SET_CPUID: u64 = 0x1012;

thread_local!(static HAS_TRAPS: Cell<bool> = const { Cell::new(false) });

/// While it exists, `rdtsc` and `cpuid` trap in this thread and in those that it starts, as they do in the programs. Otherwise Linux
/// would change two registers at each switch between them, which makes a stop five times as slow in a virtual machine.
///
/// A thread that does use one of the instructions loses its traps, and goes on.
pub(crate) struct OwnTraps(());

impl OwnTraps {
    pub(crate) fn new() -> Result<Self> {
        extern "C" fn remove_traps(_: c_int) {
            let (mut mode, errno) = (0, Errno::last_raw());
            // SAFETY: the pointer is valid during the call.
            unsafe { libc::prctl(libc::PR_GET_TSC, &raw mut mode) };
            if mode != libc::PR_TSC_SIGSEGV {
                // SAFETY: the default action is not a handler. This is a real crash, which happens again after the return.
                unsafe { libc::signal(libc::SIGSEGV, libc::SIG_DFL) };
            }
            set_traps(false);
            Errno::set_raw(errno);
        }
        let action = SigAction::new(SigHandler::Handler(remove_traps), SaFlags::SA_ONSTACK, SigSet::empty());
        // SAFETY: the handler neither locks nor allocates.
        unsafe { sigaction(Signal::SIGSEGV, &action) }?;
        SigSet::from(Signal::SIGSEGV).thread_unblock().map(|()| Self(()))
    }

    /// Sets the traps of this thread, if it has none.
    pub(crate) fn renew(&self) {
        if !HAS_TRAPS.get() {
            set_traps(true);
        }
    }
}

impl Drop for OwnTraps {
    fn drop(&mut self) {
        set_traps(false);
    }
}

fn set_traps(are_set: bool) {
    HAS_TRAPS.set(are_set);
    // SAFETY: the calls take no pointers. If they fail, the run is only slower.
    #[cfg(target_arch = "x86_64")]
    unsafe {
        if libc::prctl(libc::PR_SET_TSC, if are_set { libc::PR_TSC_SIGSEGV } else { libc::PR_TSC_ENABLE }) == 0 {
            libc::syscall(libc::SYS_arch_prctl, ARCH_SET_CPUID, u64::from(!are_set));
        }
    }
}

/// Makes the command stop before its first instruction, and inherit nothing that depends on who has started this process.
pub(crate) fn trace_from_start(command: &mut Command) {
    let prepare = || {
        nix::unistd::setsid()?;
        nix::sys::stat::umask(nix::sys::stat::Mode::from_bits_truncate(0o022));
        personality::set(Persona::ADDR_NO_RANDOMIZE)?;
        for (resource, limit) in
            [(Resource::RLIMIT_STACK, 8 << 20), (Resource::RLIMIT_NOFILE, 16_384), (Resource::RLIMIT_CORE, 0)]
        {
            let limit = getrlimit(resource)?.1.min(limit);
            setrlimit(resource, limit, limit)?;
        }
        for signal in Signal::iterator() {
            // SAFETY: the default action is not a handler. It fails for the signals that always have it.
            let _ = unsafe { nix::sys::signal::signal(signal, SigHandler::SigDfl) };
        }
        // SAFETY: the call takes no pointers, and the descriptors stay open until the program is executed.
        unsafe { libc::syscall(libc::SYS_close_range, 3, u32::MAX, libc::CLOSE_RANGE_CLOEXEC) };
        Ok(Tracee(Pid::from_raw(0)).request(libc::PTRACE_TRACEME as _, 0)?)
    };
    // SAFETY: between fork and exec, the closure only makes system calls, and neither locks nor allocates.
    unsafe { command.pre_exec(prepare) };
}

pub(crate) fn cpuid(_leaf: u32, _subleaf: u32) -> [u32; 4] {
    #[cfg(target_arch = "x86_64")]
    {
        // SAFETY: every x86-64 processor has the instruction.
        #[allow(unused_unsafe, reason = "it is safe since Rust 1.94")]
        let result = unsafe { std::arch::x86_64::__cpuid_count(_leaf, _subleaf) };
        [result.eax, result.ebx, result.ecx, result.edx]
    }
    #[cfg(not(target_arch = "x86_64"))]
    [0; 4]
}

/// The vDSO of `engine/vdso.s`.
pub(crate) fn vdso() -> &'static [u8] {
    #[cfg(target_arch = "x86_64")]
    {
        unsafe extern "C" {
            // SAFETY: it is defined below, with this size.
            safe static RASHOMON_VDSO: [u8; 1024];
        }
        &RASHOMON_VDSO
    }
    #[cfg(not(target_arch = "x86_64"))]
    &[]
}

#[cfg(target_arch = "x86_64")]
std::arch::global_asm!(include_str!("engine/vdso.s"), clock = const crate::engine::CLOCK_ADDRESS);
