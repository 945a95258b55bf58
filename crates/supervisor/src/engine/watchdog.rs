//! Ends the run if the thread that runs never stops, or if time hardly passes. It counts processor time, so a busy
//! machine makes no difference.

use std::fs;
use std::time::Duration;

use nix::Result;
use nix::errno::Errno;
use nix::sys::signal::{SigEvent, SigevNotify, Signal};
use nix::sys::timer::{Expiration, Timer, TimerSetTimeFlags};
use nix::time::ClockId;
use nix::unistd::{Pid, gettid};
use rashomon_tracee::Registers;
use rashomon_tracee::procfs::{self, Activity, ThreadState};

use super::clock::{START, TICK};
use super::{Supervisor, call_name};
use crate::{Ending, sys};

const INTERVAL: Duration = Duration::from_millis(250);
const SPIN_INTERVAL: Duration = Duration::from_millis(5);
/// All processes together may compute for this many [spin limits](crate::Options::spin_limit), and then this much
/// longer than virtual time passes.
const START_LIMITS: u32 = 12;
const MAX_SLOWDOWN: u32 = 10;

/// What the checks since the last stop have found.
pub(super) struct Progress {
    /// The processor time of the thread at the first check, and at the latest one.
    first_ticks: u32,
    last_ticks: u32,
    /// The checks in a row at which the thread was waiting in the kernel.
    sleeps: u32,
}

/// Interrupts the waits of the thread that has started it.
pub(super) struct Watchdog {
    timer: Timer,
    period: Duration,
    since_check: Duration,
}

impl Watchdog {
    pub(super) fn start() -> Result<Self> {
        sys::interrupt_with(Signal::SIGALRM)?;
        let event = SigevNotify::SigevThreadId { signal: Signal::SIGALRM, thread_id: gettid().as_raw(), si_value: 0 };
        let timer = Timer::new(ClockId::CLOCK_MONOTONIC, SigEvent::new(event))?;
        let mut watchdog = Self { timer, period: Duration::ZERO, since_check: Duration::ZERO };
        watchdog.set_period(INTERVAL)?;
        Ok(watchdog)
    }

    /// A run with one spin loop often has many, and each one lasts until the supervisor is interrupted.
    pub(super) fn speed_up(&mut self) -> Result<()> {
        self.set_period(SPIN_INTERVAL)
    }

    fn set_period(&mut self, period: Duration) -> Result<()> {
        if self.period == period {
            return Ok(());
        }
        self.period = period;
        self.timer.set(Expiration::Interval(period.into()), TimerSetTimeFlags::empty())
    }
}

impl Supervisor {
    /// Fails if it has ended the run.
    pub(super) fn check_progress(&mut self, id: Pid, progress: &mut Option<Progress>) -> Result<()> {
        self.watchdog.since_check += self.watchdog.period;
        if self.watchdog.since_check < INTERVAL {
            return Ok(());
        }
        self.watchdog.since_check = Duration::ZERO;
        let ending =
            if self.has_allocated_too_much(id) { Some(Ending::OverBudget) } else { self.diagnose(id, progress) };
        let Some(ending) = ending else { return Ok(()) };
        self.end(ending);
        // The thread still runs, but the end of a run needs all threads to be stopped.
        if let Some(thread) = self.threads.get(&id) {
            self.kill_processes(&[thread.process]);
        }
        Err(Errno::ETIMEDOUT)
    }

    /// The reason to end the run, if there is one.
    fn diagnose(&self, id: Pid, progress: &mut Option<Progress>) -> Option<Ending> {
        let Activity { state, ticks } = Activity::read(format!("/proc/{id}/task/{id}/stat"));
        let progress = progress.get_or_insert(Progress { first_ticks: ticks, last_ticks: ticks, sleeps: 0 });
        let is_waiting = matches!(state, ThreadState::Sleeping | ThreadState::Zombie);
        let is_idle = is_waiting && progress.last_ticks == ticks && !self.is_disk_busy();
        progress.last_ticks = ticks;
        progress.sleeps = if is_idle { progress.sleeps + 1 } else { 0 };

        let limit = self.options.spin_limit;
        let thread = self.describe(id);
        if TICK * ticks.saturating_sub(progress.first_ticks) >= limit {
            let earlier_holds = self.holds_before_active(id);
            return Some(Ending::Spinning { thread, earlier_holds, seconds: limit.as_secs() });
        }
        if let Some(ending) = self.overload() {
            return Some(ending);
        }
        if INTERVAL * progress.sleeps < limit {
            return None;
        }
        if state == ThreadState::Zombie {
            return Some(Ending::KilledFromOutside { thread });
        }
        let number = procfs::current_call(id).unwrap_or(Registers::NO_CALL);
        Some(Ending::BlockedInKernel { thread, call: call_name(number) })
    }

    /// The other threads of this process serve the disks. On a busy machine, a program may wait long for them.
    fn is_disk_busy(&self) -> bool {
        if self.disks().next().is_none() {
            return false;
        }
        let Ok(threads) = fs::read_dir("/proc/self/task") else { return false };
        let states = threads.flatten().map(|thread| Activity::read(thread.path().join("stat")).state);
        // One of them is this thread.
        states.filter(|state| *state == ThreadState::Running).count() > 1
    }

    /// Computing takes no time, so a program that is always busy lets almost none pass.
    fn overload(&self) -> Option<Ending> {
        let mut ticks_by_process = Vec::new();
        for id in self.processes.keys() {
            ticks_by_process.push((*id, Activity::read(format!("/proc/{id}/stat")).ticks));
        }
        let used = TICK * ticks_by_process.iter().map(|(_, ticks)| ticks).sum::<u32>();
        let elapsed = Duration::from_nanos(self.clock.now().0 - START.0);
        let allowed = self.options.spin_limit * START_LIMITS + elapsed * MAX_SLOWDOWN;
        if used <= allowed {
            return None;
        }
        let (busiest, _) = ticks_by_process.into_iter().max_by_key(|(_, ticks)| *ticks)?;
        Some(Ending::Overloaded { thread: self.describe(busiest), seconds: used.as_secs() })
    }
}
