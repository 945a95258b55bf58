//! Sends signals to traced programs, and interrupts the supervisor itself.

use nix::Result;
use nix::errno::Errno;
use nix::libc::{self, c_int};
use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, sigaction};
use nix::unistd::Pid;

/// `siginfo_t` with the fields for timers, which are private in `libc`.
#[derive(Default)]
#[repr(C)]
struct SignalInfo {
    signal: c_int,
    errno: c_int,
    code: c_int,
    padding: c_int,
    timer: c_int,
    overruns: c_int,
    value: u64,
    unused: [u64; 12],
}

const _: () = assert!(size_of::<SignalInfo>() == size_of::<libc::siginfo_t>());

/// Sends a signal to a process, or to one of its threads. Unlike kill(2), it does not show the sender.
pub(crate) fn queue_signal(process: Pid, thread: Option<Pid>, signal: c_int) -> Result<()> {
    queue(process, thread, &SignalInfo { signal, code: libc::SI_QUEUE, ..SignalInfo::default() })
}

/// Sends the signal of an expired timer, with the value that the program has given to timer_create(2).
pub(crate) fn queue_timer_signal(
    process: Pid,
    thread: Option<Pid>,
    signal: c_int,
    timer: c_int,
    value: u64,
) -> Result<()> {
    queue(process, thread, &SignalInfo { signal, code: libc::SI_TIMER, timer, value, ..SignalInfo::default() })
}

fn queue(process: Pid, thread: Option<Pid>, info: &SignalInfo) -> Result<()> {
    let process = process.as_raw();
    let signal = info.signal;
    let info = std::ptr::from_ref(info);
    // SAFETY: `info` has the size of `siginfo_t`, and is only read.
    let result = unsafe {
        match thread {
            Some(thread) => libc::syscall(libc::SYS_rt_tgsigqueueinfo, process, thread.as_raw(), signal, info),
            None => libc::syscall(libc::SYS_rt_sigqueueinfo, process, signal, info),
        }
    };
    Errno::result(result).map(drop)
}

/// Makes a signal do nothing but interrupt the system call of a thread.
pub(crate) fn interrupt_with(signal: Signal) -> Result<()> {
    extern "C" fn nothing(_: c_int) {}
    let action = SigAction::new(SigHandler::Handler(nothing), SaFlags::empty(), SigSet::empty());
    // SAFETY: the handler does nothing.
    unsafe { sigaction(signal, &action) }?;
    Ok(())
}
