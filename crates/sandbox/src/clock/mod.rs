//! Changes the wall clock of single processes, without changing the clock of the machine.
//!
//! Programs read the time through functions that the kernel maps into each process (the vDSO, see vdso(7)). Modified pages are
//! private to a process, so these functions can be replaced in one running process. Only the wall clock changes: the monotonic
//! clock and all timers follow the clock of the machine. Programs that use the system call directly, without the vDSO, see the
//! correct time.

mod vdso;

use std::fs::{self, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::{Duration, Instant};

use nix::unistd::Pid;

use super::processes::{folder, threads};
use super::{Processes, SignalError, WallClock};
use vdso::{Mapping, Vdso};

/// A clock could not be changed.
#[derive(Debug, thiserror::Error)]
pub enum ClockError {
    /// The vDSO of this machine is not supported.
    #[error("can't change the clocks of servers on this machine: {0}")]
    Machine(String),
    /// The processes could not be stopped or resumed.
    #[error(transparent)]
    Signal(#[from] SignalError),
    /// The memory of a process could not be changed.
    #[error("can't change the clock of {}: {error}", process.display())]
    Memory {
        /// The directory of the process in `/proc`.
        process: PathBuf,
        /// The error of the kernel.
        error: io::Error,
    },
    /// The clock functions were in use each time.
    #[error("can't change the clock: a thread was reading it each time it was stopped, for {deadline_ms} ms")]
    Busy {
        /// The time limit.
        deadline_ms: u128,
    },
}

const DEADLINE: Duration = Duration::from_secs(10);
/// On a busy machine, a resumed thread needs some time before it runs again.
const LONGEST_PAUSE: Duration = Duration::from_millis(32);

impl Processes {
    /// Sets the wall clock of all current processes, and returns their number. The processes are stopped for some
    /// milliseconds, and then resumed unless they are paused.
    ///
    /// # Errors
    /// [`ClockError`], after some seconds at the latest.
    pub fn set_wall_clock(self, clock: &WallClock, is_paused: bool) -> Result<usize, ClockError> {
        let vdso = Vdso::of_this_machine()?;
        self.stop()?;
        let started_at = Instant::now();
        let mut pause = Duration::from_millis(1);
        let set = loop {
            match self.set_while_stopped(vdso, clock) {
                Ok(None) if started_at.elapsed() > DEADLINE => {
                    break Err(ClockError::Busy { deadline_ms: DEADLINE.as_millis() });
                }
                Ok(None) => {
                    self.resume()?;
                    sleep(pause);
                    pause = (pause * 2).min(LONGEST_PAUSE);
                    self.stop()?;
                }
                Ok(Some(count)) => break Ok(count),
                Err(error) => break Err(error),
            }
        };
        if !is_paused {
            self.resume()?;
        }
        set
    }

    /// Returns `None` without any changes if a thread is executing the code that must be changed.
    fn set_while_stopped(self, vdso: &Vdso, clock: &WallClock) -> Result<Option<usize>, ClockError> {
        // Processes that have ended have no memory.
        let mapped = |process| Mapping::of(&folder(process)).map(|mapping| (process, mapping));
        let processes: Vec<(Pid, Mapping)> = self.list().into_iter().filter_map(mapped).collect();
        if processes
            .iter()
            .any(|(process, mapping)| threads(*process).any(|thread| is_executing(&thread, vdso, mapping)))
        {
            return Ok(None);
        }
        processes.iter().try_for_each(|(process, _)| set_clock(clock, *process))?;
        Ok(Some(processes.len()))
    }
}

/// Checks that clocks can be changed on this machine.
///
/// # Errors
/// [`ClockError::Machine`].
pub fn check_clocks() -> Result<(), ClockError> {
    Vdso::of_this_machine().map(drop)
}

/// Sets the clock of a stopped process, in which no thread is reading the clock.
///
/// # Errors
/// [`ClockError`].
pub(crate) fn set_clock(clock: &WallClock, process: Pid) -> Result<(), ClockError> {
    let vdso = Vdso::of_this_machine()?;
    let process = folder(process);
    let Some(mapping) = Mapping::of(&process) else { return Ok(()) };
    let write = || {
        let memory = OpenOptions::new().write(true).open(process.join("mem"))?;
        vdso.writes(clock, &mapping)?.into_iter().try_for_each(|(at, bytes)| memory.write_all_at(&bytes, at))
    };
    write().map_err(|error| ClockError::Memory { process: process.clone(), error })
}

/// Whether a stopped thread is executing the code that must be changed.
fn is_executing(thread: &Path, vdso: &Vdso, mapping: &Mapping) -> bool {
    let Ok(line) = fs::read_to_string(thread.join("syscall")) else { return false };
    // The line ends with the stack pointer and the instruction pointer, see proc_pid_syscall(5).
    let instruction = line.split_ascii_whitespace().next_back().and_then(|word| word.strip_prefix("0x"));
    match instruction.and_then(|digits| u64::from_str_radix(digits, 16).ok()) {
        Some(instruction) => vdso.is_in_use_at(instruction, mapping),
        // `running`: the thread has not stopped yet.
        None => true,
    }
}

#[cfg(test)]
mod tests;
