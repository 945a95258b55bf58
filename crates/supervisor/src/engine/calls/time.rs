//! Clocks, sleeps and timers.

use std::os::fd::AsFd;
use std::time::Duration;

use nix::errno::Errno;
use nix::libc;
use nix::poll::PollFlags;
use nix::unistd::Pid;
use rashomon_core::Time;

use super::{Action, Call, DONE, File, Handled, OnSignal, Wait, nr};
use crate::engine::Supervisor;
use crate::engine::clock::after;
use crate::engine::memory::Buffers;
use crate::engine::network::Doorbell;
use crate::sys;

/// The monitor thread of Go sleeps for 20 µs at a time, which would take most of the processor time of a run.
pub(super) const MIN_SLEEP: Duration = Duration::from_millis(1);
const FIRST_YIELD: Duration = Duration::from_micros(10);
/// A thread that keeps yielding waits twice as long each time, up to 10 ms.
const MAX_YIELD_DOUBLINGS: u32 = 10;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::engine) enum TimerId {
    /// That of alarm(2) and setitimer(2).
    Alarm,
    Posix(i32),
    /// A timerfd. It belongs to the first process, because it lasts until any process closes its last descriptor.
    File(u32),
}

pub(in crate::engine) struct Timer {
    expires_at: Time,
    interval: Duration,
    is_wall: bool,
    effect: Effect,
}

enum Effect {
    Nothing,
    Signal {
        signal: i32,
        thread: Option<Pid>,
        value: u64,
    },
    /// It makes the timerfd readable. The number is that of the expirations since the last read.
    Count(Doorbell, u64),
}

impl Timer {
    fn new(clock: i32, effect: Effect) -> Self {
        Self { expires_at: Time::MAX, interval: Duration::ZERO, is_wall: is_wall(clock), effect }
    }
}

impl Supervisor {
    /// When the clock of the caller shows this time. A jump of the wall clock makes waiting threads ask again.
    pub(super) fn monotonic(&self, call: &Call, time: Duration, is_wall: bool) -> Time {
        match after(Time::ZERO, time) {
            time if is_wall && time != Time::MAX => Time(time.0.saturating_add_signed(-self.wall_offset_ns(call.host))),
            time => time,
        }
    }

    pub(super) fn read_clock(&mut self, call: &mut Call) -> Handled {
        let (now, wall) = (self.clock.read().0, self.wall_time(call.host).0);
        match call.number {
            nr::clock_gettime => call.write_duration(call.args[1], if is_wall(call.int(0)) { wall } else { now }, 1)?,
            nr::gettimeofday => {
                call.write_duration(call.args[0], wall, 1000).and(call.memory.write_words(call.args[1], &[0]))?
            }
            _ => {
                let seconds = wall / 1_000_000_000;
                return call
                    .memory
                    .write_words(call.args[0], &[seconds])
                    .map(|()| Action::Return(seconds.cast_signed()));
            }
        }
        DONE
    }

    pub(super) fn sleep(&mut self, call: &mut Call) -> Handled {
        let has_clock = call.number == nr::clock_nanosleep;
        let [requested, remaining] =
            if has_clock { [call.args[2], call.args[3]] } else { [call.args[0], call.args[1]] };
        let (time, is_absolute) = (call.duration(requested, 1)?, has_clock && call.int(1) & libc::TIMER_ABSTIME != 0);
        let until = if is_absolute {
            self.monotonic(call, time, is_wall(call.int(0)))
        } else {
            after(call.started_at, time.max(MIN_SLEEP))
        };
        if self.clock.now() >= until {
            return DONE;
        }
        let wait = Wait::until(until, OnSignal::Fail);
        if !is_absolute && self.is_interrupted(call, &wait) {
            call.write_duration(remaining, until.0 - self.clock.now().0, 1)?;
        }
        Ok(Action::Wait(wait))
    }

    pub(super) fn yield_turn(&mut self, call: &mut Call) -> Handled {
        let Some(thread) = self.threads.get_mut(&call.thread).filter(|_| !call.has_waited) else { return DONE };
        // The call itself is the only one since the last wait.
        thread.yields = if thread.busy_calls > 1 { 0 } else { MAX_YIELD_DOUBLINGS.min(thread.yields + 1) };
        Ok(Action::Wait(Wait::until(after(self.clock.now(), FIRST_YIELD * (1 << thread.yields)), OnSignal::Continue)))
    }

    pub(super) fn alarm(&mut self, call: &mut Call) -> Handled {
        let [_, left] = self.replace_timer(
            call,
            TimerId::Alarm,
            Some([Duration::ZERO, Duration::from_secs(call.args[0] as u32 as u64)]),
            false,
        )?;
        Ok(Action::Return(left.div_ceil(1_000_000_000).cast_signed()))
    }

    /// The timers for processor time never expire: computing takes no time.
    pub(super) fn interval_timer(&mut self, call: &mut Call) -> Handled {
        let [new, old] = if call.number == nr::setitimer { [call.args[1], call.args[2]] } else { [0, call.args[1]] };
        if call.int(0) == libc::ITIMER_REAL {
            self.exchange_timer(call, TimerId::Alarm, [new, old], 1000, false)
        } else {
            call.memory.write_words(old, &[0; 4]).and(DONE)
        }
    }

    pub(super) fn create_timer(&mut self, call: &mut Call) -> Handled {
        let id = (0..).find(|id| !self.timers.contains_key(&(call.process, TimerId::Posix(*id)))).unwrap_or_default();
        let mut effect = Effect::Signal { signal: libc::SIGALRM, thread: None, value: id as u64 };
        if call.args[1] != 0 {
            // `struct sigevent`.
            let [value, signal_and_method, thread] = call.memory.words(call.args[1])?;
            let (signal, method) = (signal_and_method as i32, (signal_and_method >> 32) as i32);
            let thread = (method == libc::SIGEV_THREAD_ID).then_some(Pid::from_raw(thread as i32));
            effect =
                if method == libc::SIGEV_NONE { Effect::Nothing } else { Effect::Signal { signal, thread, value } };
        }
        if !matches!(call.int(0), 0 | 1 | 7..=11) {
            effect = Effect::Nothing;
        }
        self.timers.insert((call.process, TimerId::Posix(id)), Timer::new(call.int(0), effect));
        call.memory.write(call.args[2], &id.to_le_bytes()).and(DONE)
    }

    pub(super) fn delete_timer(&mut self, call: &mut Call) -> Handled {
        self.timers.remove(&(call.process, TimerId::Posix(call.int(0)))).ok_or(Errno::EINVAL).and(DONE)
    }

    pub(super) fn create_timer_file(&mut self, call: &mut Call) -> Handled {
        self.timers.retain(|_, timer| !matches!(&timer.effect, Effect::Count(doorbell, _) if doorbell.is_closed()));
        let (fd, doorbell) = self.new_doorbell(call, call.int(1))?;
        let key = (0..).map(|id| (self.first, TimerId::File(id))).find(|key| !self.timers.contains_key(key));
        self.timers.insert(key.ok_or(Errno::ENFILE)?, Timer::new(call.int(0), Effect::Count(doorbell, 0)));
        Ok(Action::Return(fd))
    }

    pub(super) fn timer_of(&self, file: &File) -> Option<TimerId> {
        let has_file =
            |timer: &Timer| matches!(&timer.effect, Effect::Count(doorbell, _) if doorbell.inode == file.inode);
        self.timers.iter().find(|(_, timer)| file.kind == libc::S_IFSOCK && has_file(timer)).map(|((_, id), _)| *id)
    }

    pub(super) fn read_timer(&mut self, call: &mut Call, id: TimerId, file: File, buffers: &Buffers) -> Handled {
        if buffers.len() < size_of::<u64>() {
            return Err(Errno::EINVAL);
        }
        match self.take_expirations(id, &file) {
            0 => self.wait_if_blocking(call, file, 0, PollFlags::POLLIN),
            count => call.memory.scatter(buffers, &count.to_le_bytes()).map(|()| Action::Return(8)),
        }
    }

    fn take_expirations(&mut self, id: TimerId, file: &File) -> u64 {
        let Some(Timer { effect: Effect::Count(_, count @ 1..), .. }) = self.timers.get_mut(&(self.first, id)) else {
            return 0;
        };
        Doorbell::make_unreadable(file.fd.as_fd());
        std::mem::take(count)
    }

    pub(super) fn set_timer(&mut self, call: &mut Call) -> Handled {
        let mut id = TimerId::Posix(call.int(0));
        if matches!(call.number, nr::timerfd_settime | nr::timerfd_gettime) {
            let file = self.first_file(call)?;
            id = self.timer_of(&file).ok_or(Errno::EINVAL)?;
            if call.number == nr::timerfd_settime {
                self.take_expirations(id, &file);
            }
        }
        if matches!(call.number, nr::timer_gettime | nr::timerfd_gettime) {
            return self.exchange_timer(call, id, [0, call.args[1]], 1, false);
        }
        self.exchange_timer(call, id, [call.args[2], call.args[3]], 1, call.int(1) & libc::TIMER_ABSTIME != 0)
    }

    /// Both addresses have an interval and a time, or are null.
    fn exchange_timer(
        &mut self,
        call: &Call,
        id: TimerId,
        [new, old]: [u64; 2],
        unit_ns: u64,
        is_absolute: bool,
    ) -> Handled {
        let new = if new == 0 {
            None
        } else {
            Some([call.duration(new, unit_ns)?, call.duration(new.wrapping_add(16), unit_ns)?])
        };
        let [interval, left] = self.replace_timer(call, id, new, is_absolute)?;
        if old != 0 {
            call.write_duration(old, interval, unit_ns).and(call.write_duration(
                old.wrapping_add(16),
                left,
                unit_ns,
            ))?;
        }
        DONE
    }

    /// Returns the interval and the remaining time from before, in nanoseconds.
    fn replace_timer(
        &mut self,
        call: &Call,
        id: TimerId,
        new: Option<[Duration; 2]>,
        is_absolute: bool,
    ) -> Result<[u64; 2], Errno> {
        let owner = if let TimerId::File(_) = id { self.first } else { call.process };
        let (key, now) = ((owner, id), self.clock.now());
        if id == TimerId::Alarm {
            let effect = Effect::Signal { signal: libc::SIGALRM, thread: None, value: 0 };
            self.timers.entry(key).or_insert(Timer::new(libc::CLOCK_MONOTONIC, effect));
        }
        let &Timer { expires_at, interval, is_wall, .. } = self.timers.get(&key).ok_or(Errno::EINVAL)?;
        if let Some([interval, time]) = new {
            let at = if is_absolute { self.monotonic(call, time, is_wall).max(now) } else { after(now, time) };
            self.timers.entry(key).and_modify(|timer| {
                (timer.interval, timer.expires_at) = (interval, if time.is_zero() { Time::MAX } else { at })
            });
        }
        Ok([
            after(Time::ZERO, interval).0,
            if expires_at == Time::MAX { 0 } else { expires_at.0.saturating_sub(now.0).max(1000) },
        ])
    }

    pub(in crate::engine) fn next_timer(&self) -> Option<(Time, (Pid, TimerId))> {
        self.timers.iter().map(|(key, timer)| (timer.expires_at, *key)).min().filter(|(at, _)| *at != Time::MAX)
    }

    pub(in crate::engine) fn expire(&mut self, (process, id): (Pid, TimerId)) {
        let Some(timer) = self.timers.get_mut(&(process, id)) else { return };
        timer.expires_at =
            if timer.interval.is_zero() { Time::MAX } else { after(timer.expires_at, timer.interval.max(FIRST_YIELD)) };
        match timer.effect {
            Effect::Nothing => {}
            Effect::Count(ref doorbell, _) if doorbell.is_closed() => drop(self.timers.remove(&(process, id))),
            Effect::Count(ref doorbell, ref mut count) => {
                if *count == 0 {
                    doorbell.make_readable();
                }
                *count += 1;
            }
            Effect::Signal { signal, thread, value } => {
                let number = if let TimerId::Posix(number) = id { number as u64 } else { 0 };
                // The thread may have ended.
                let _ = sys::queue_signal(process, thread, signal, libc::SI_TIMER, [number, value]);
                self.handle_exits();
                self.notify_process(process);
            }
        }
    }
}

fn is_wall(clock: i32) -> bool {
    matches!(clock, libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE | libc::CLOCK_REALTIME_ALARM | libc::CLOCK_TAI)
}
