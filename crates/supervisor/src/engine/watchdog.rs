//! Ends the run if the thread that runs never stops, or if time hardly passes. It counts processor time, so a busy machine makes no difference.

use std::fs;
use std::time::Duration;

use nix::Result;
use nix::errno::Errno;
use nix::sys::signal::{SigEvent, SigevNotify, Signal};
use nix::sys::timer::{Expiration, Timer, TimerSetTimeFlags};
use nix::time::ClockId;
use nix::unistd::{Pid, gettid};

use super::clock::START;
use super::{Supervisor, call_name};
use crate::{Ending, sys};

const INTERVAL: Duration = Duration::from_millis(250);
/// All processes together may compute for this many [spin limits](crate::Options::spin_limit), and then this much longer than
/// virtual time passes.
const START_LIMITS: u32 = 12;
const MAX_SLOWDOWN: u32 = 10;
/// The unit of processor time in `/proc`.
const TICK: Duration = Duration::from_millis(10);

/// What the checks since the last stop have found.
pub(super) struct Progress {
    first_ticks: u32,
    last_ticks: u32,
    /// The checks in a row at which the thread was waiting in the kernel.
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
        let (state, ticks) = state_and_ticks(&format!("/proc/{id}/task/{id}/stat"));
        let progress = progress.get_or_insert(Progress { first_ticks: ticks, last_ticks: ticks, sleeps: 0 });
        let is_idle = std::mem::replace(&mut progress.last_ticks, ticks) == ticks
            && matches!(state, 'S' | 'Z')
            && !self.is_disk_busy();
        progress.sleeps = if is_idle { progress.sleeps + 1 } else { 0 };
        let thread = self.describe(id);
        if TICK * ticks.saturating_sub(progress.first_ticks) >= self.options.spin_limit {
            let is_starved = self.threads.get(&id).is_some_and(|thread| self.host(thread.host).starvation.is_some());
            self.end(Ending::Spinning { thread, is_starved, seconds: self.options.spin_limit.as_secs() });
        } else if let Some(ending) = self.overload() {
            self.end(ending);
        } else if INTERVAL * progress.sleeps < self.options.spin_limit {
            return Ok(());
        } else if state == 'Z' {
            self.end(Ending::KilledFromOutside { thread });
        } else {
            let call = fs::read_to_string(format!("/proc/{id}/syscall")).unwrap_or_default();
            let call = call_name(call.split(' ').next().and_then(|number| number.parse().ok()).unwrap_or(u64::MAX));
            self.end(Ending::BlockedInKernel { thread, call });
        }
        self.kill_processes(Vec::from_iter(self.threads.get(&id).map(|thread| thread.process)));
        Err(Errno::ETIMEDOUT)
    }

    /// The other threads of this process serve the disks. On a busy machine, a program may wait long for them.
    fn is_disk_busy(&self) -> bool {
        let threads = fs::read_dir("/proc/self/task").into_iter().flatten().flatten();
        let states = threads.map(|thread| state_and_ticks(&thread.path().join("stat").to_string_lossy()).0);
        self.hosts.iter().any(|host| host.disk.is_some()) && states.filter(|state| *state == 'R').count() > 1
    }

    /// Computing takes no time, so a program that is always busy lets almost none pass.
    fn overload(&self) -> Option<Ending> {
        let used =
            Vec::from_iter(self.processes.keys().map(|id| (state_and_ticks(&format!("/proc/{id}/stat")).1, *id)));
        let total = TICK * used.iter().map(|(ticks, _)| ticks).sum::<u32>();
        let elapsed = Duration::from_nanos(self.clock.now().0 - START.0);
        let (_, busiest) = used
            .into_iter()
            .max()
            .filter(|_| total > self.options.spin_limit * START_LIMITS + elapsed * MAX_SLOWDOWN)?;
        Some(Ending::Overloaded { thread: self.describe(busiest), seconds: total.as_secs() })
    }
}

/// The state and the processor time in a file such as `/proc/1/stat`.
fn state_and_ticks(path: &str) -> (char, u32) {
    let stat = fs::read(path).unwrap_or_default();
    let stat = String::from_utf8_lossy(&stat);
    let fields = stat.rsplit(')').next().unwrap_or_default().trim_start();
    let ticks = fields.split(' ').skip(11).take(2).filter_map(|ticks| ticks.parse::<u32>().ok());
    (fields.chars().next().unwrap_or('?'), ticks.sum())
}
