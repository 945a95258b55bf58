//! Servers whose wall clock is wrong, on a machine whose clock is right.
//!
//! Programs don't ask the kernel for the time, but functions that the kernel maps into every process (the vDSO, vdso(7)). A
//! process has a copy of its own of the pages that are written to, so those functions can be made to tell another time in one
//! process, while it runs. The monotonic clock stays as it is: timers, and whatever else the kernel measures for the process,
//! go on by the clock of the machine. A program that makes the system call by itself, past the vDSO, is told the true time.

mod vdso;
mod wall_clock;

use std::fs::{self, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::{Duration, Instant};

use super::process::threads;
use super::{ProcessGroup, SignalError};
use vdso::{Mapping, Vdso};
pub use wall_clock::WallClock;

/// Why a clock could not be set.
#[derive(Debug, thiserror::Error)]
pub enum ClockError {
    /// The functions that tell the time are not as they are expected.
    #[error("clocks of servers can't be changed on this machine: {0}")]
    Machine(String),
    /// The processes could not be stopped, or not let go on.
    #[error(transparent)]
    Signal(#[from] SignalError),
    /// The kernel refused.
    #[error("can't change what the time is in {}: {source}", process.display())]
    Memory {
        /// Its folder in `/proc`.
        process: PathBuf,
        /// What the kernel said.
        source: io::Error,
    },
    /// The functions are always in use.
    #[error("a thread was asking for the time whenever it was stopped, for {deadline_ms} ms")]
    Busy {
        /// How long was tried.
        deadline_ms: u128,
    },
}

const DEADLINE: Duration = Duration::from_secs(10);
/// On a busy machine a thread that may go on waits for a processor: stopped again too soon, it has not moved.
const LONGEST_PAUSE: Duration = Duration::from_millis(32);

impl ProcessGroup {
    /// Sets the wall clock of every process that is in the group now; answers how many there are. They are stopped for
    /// some milliseconds, and go on unless they were stopped before.
    ///
    /// # Errors
    /// [`ClockError`], within some seconds.
    pub fn set_wall_clock(self, clock: &WallClock) -> Result<usize, ClockError> {
        let vdso = Vdso::of_this_machine()?;
        let was_stopped = self.thread_states().keys().all(|state| !matches!(state, 'R' | 'S' | 'D'));
        self.stop()?;
        let began = Instant::now();
        let mut pause = Duration::from_millis(1);
        let set = loop {
            match self.set_while_stopped(vdso, clock) {
                Ok(None) if began.elapsed() > DEADLINE => {
                    break Err(ClockError::Busy { deadline_ms: DEADLINE.as_millis() });
                }
                Ok(None) => {
                    self.go_on()?;
                    sleep(pause);
                    pause = (pause * 2).min(LONGEST_PAUSE);
                    self.stop()?;
                }
                Ok(Some(count)) => break Ok(count),
                Err(error) => break Err(error),
            }
        };
        if !was_stopped {
            self.go_on()?;
        }
        set
    }

    /// Answers `None`, and changes nothing, where a thread stands in what is to be changed.
    fn set_while_stopped(self, vdso: &Vdso, clock: &WallClock) -> Result<Option<usize>, ClockError> {
        let processes: Vec<(PathBuf, Mapping)> = self
            .processes()
            // One that has ended has no memory.
            .filter_map(|process| Mapping::of(&process).map(|mapping| (process, mapping)))
            .collect();
        if processes.iter().any(|(process, mapping)| threads(process).any(|thread| stands_in(&thread, vdso, mapping))) {
            return Ok(None);
        }
        for (process, mapping) in &processes {
            let write = || {
                let memory = OpenOptions::new().write(true).open(process.join("mem"))?;
                vdso.writes(clock, mapping)?.into_iter().try_for_each(|(at, bytes)| memory.write_all_at(&bytes, at))
            };
            write().map_err(|source| ClockError::Memory { process: process.clone(), source })?;
        }
        Ok(Some(processes.len()))
    }
}

/// Whether a stopped thread is in the middle of what is to be changed.
fn stands_in(thread: &Path, vdso: &Vdso, mapping: &Mapping) -> bool {
    let Ok(line) = fs::read_to_string(thread.join("syscall")) else { return false };
    // It ends with the stack pointer and the address of the instruction: proc_pid_syscall(5).
    let instruction = line.split_ascii_whitespace().next_back().and_then(|word| word.strip_prefix("0x"));
    match instruction.and_then(|digits| u64::from_str_radix(digits, 16).ok()) {
        Some(instruction) => vdso.is_in_use_at(instruction, mapping),
        // `running`: it has not yet come to a stop.
        None => true,
    }
}

#[cfg(test)]
mod tests;
