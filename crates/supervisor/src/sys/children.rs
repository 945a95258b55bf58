//! Starts a traced program, and waits for the stops of its threads.

use std::io;
use std::os::unix::process::CommandExt;
use std::process::Command;

use nix::Result;
use nix::errno::Errno;
use nix::libc::{self, c_int};
use nix::sys::personality::{self, Persona};
use nix::sys::resource::setrlimit;
use nix::sys::signal::{SigHandler, Signal};
use nix::sys::stat::{Mode, umask};
use nix::unistd::Pid;
use rashomon_tracee::request_tracing;

use crate::machine::LIMITS;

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
        request_tracing()?;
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
