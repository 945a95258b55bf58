//! Process 1 of the sandbox. When it ends, for whatever reason, the kernel kills all other processes inside.

use std::io;

use nix::sys::signal::Signal;
use nix::sys::signalfd::SignalFd;
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;

use super::enter::held_signals;
use super::outer::{KILLED, next_signal, pass_on, print_message};

/// Reaps orphans until the controller is dead, and exits with its exit code.
pub(super) fn run(controller: Pid) -> ! {
    let code = watch(controller).unwrap_or_else(|error| {
        print_message(format_args!("the init of the sandbox can't continue: {error}"));
        KILLED
    });
    std::process::exit(i32::from(code));
}

fn watch(controller: Pid) -> io::Result<u8> {
    let signals = SignalFd::new(&held_signals())?;
    loop {
        if let Some(code) = reap(controller)? {
            return Ok(code);
        }
        if let Some((signal, from_terminal)) = next_signal(&signals)? {
            pass_on(signal, from_terminal, controller);
        }
    }
}

/// Reaps all dead children. Returns the exit code of the controller if it is among them.
fn reap(controller: Pid) -> io::Result<Option<u8>> {
    loop {
        match waitpid(None, Some(WaitPidFlag::WNOHANG))? {
            WaitStatus::Exited(pid, code) if pid == controller => {
                return Ok(Some(u8::try_from(code).unwrap_or(KILLED)));
            }
            // The user has asked for that.
            WaitStatus::Signaled(pid, Signal::SIGINT | Signal::SIGTERM, _) if pid == controller => {
                return Ok(Some(KILLED));
            }
            WaitStatus::Signaled(pid, signal, _) if pid == controller => {
                print_message(format_args!("the controller was killed by {signal}; nothing of the sandbox is left"));
                return Ok(Some(KILLED));
            }
            WaitStatus::StillAlive => return Ok(None),
            _ => {}
        }
    }
}
