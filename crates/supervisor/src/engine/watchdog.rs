//! Ends the run if the thread that runs never stops. It counts processor time, so a busy machine makes no difference.

use std::fs;
use std::time::Duration;

use nix::Result;
use nix::errno::Errno;
use nix::sys::signal::{SigEvent, SigevNotify, Signal};
use nix::sys::timer::{Expiration, Timer, TimerSetTimeFlags};
use nix::time::ClockId;
use nix::unistd::{Pid, gettid};

use super::{Supervisor, call_name};
use crate::{Ending, sys};

const INTERVAL: Duration = Duration::from_millis(250);
/// A thread that sleeps in this many checks in a row waits for something that can't happen.
const MAX_SLEEPS: u32 = 20;
/// The unit of processor time in `/proc`.
const TICK: Duration = Duration::from_millis(10);

/// What the checks since the last stop have found.
pub(super) struct Progress {
    first_ticks: u32,
    last_ticks: u32,
    sleeps: u32,
}

/// Interrupts the waits of this thread, until the timer is dropped.
pub(super) fn start() -> Result<Timer> {
    sys::interrupt_with(Signal::SIGALRM)?;
    let event = SigevNotify::SigevThreadId { signal: Signal::SIGALRM, thread_id: gettid().as_raw(), si_value: 0 };
    let mut timer = Timer::new(ClockId::CLOCK_MONOTONIC, SigEvent::new(event))?;
    timer.set(Expiration::Interval(INTERVAL.into()), TimerSetTimeFlags::empty())?;
    Ok(timer)
}

impl Supervisor {
    /// Fails if it has ended the run.
    pub(super) fn check_progress(&mut self, id: Pid, progress: &mut Option<Progress>) -> Result<()> {
        let stat = fs::read(format!("/proc/{id}/task/{id}/stat")).unwrap_or_default();
        let stat = String::from_utf8_lossy(&stat);
        let fields = Vec::from_iter(stat.rsplit(')').next().unwrap_or_default().split_ascii_whitespace());
        let ticks: u32 = fields.iter().skip(11).take(2).filter_map(|ticks| ticks.parse::<u32>().ok()).sum();
        let progress = progress.get_or_insert(Progress { first_ticks: ticks, last_ticks: ticks, sleeps: 0 });
        let is_idle =
            std::mem::replace(&mut progress.last_ticks, ticks) == ticks && matches!(fields.first(), Some(&("S" | "Z")));
        progress.sleeps = if is_idle { progress.sleeps + 1 } else { 0 };
        let thread = self.describe(id);
        if TICK * ticks.saturating_sub(progress.first_ticks) >= self.options.spin_limit {
            self.end(Ending::Spinning { thread, seconds: self.options.spin_limit.as_secs() });
        } else if progress.sleeps < MAX_SLEEPS {
            return Ok(());
        } else if fields[0] == "Z" {
            self.end(Ending::KilledFromOutside { thread });
        } else {
            let call = fs::read_to_string(format!("/proc/{id}/syscall")).unwrap_or_default();
            let call = call_name(call.split(' ').next().and_then(|number| number.parse().ok()).unwrap_or(u64::MAX));
            self.end(Ending::BlockedInKernel { thread, call });
        }
        self.kill_processes(Vec::from_iter(self.threads.get(&id).map(|thread| thread.process)));
        Err(Errno::ETIMEDOUT)
    }
}
