//! The three kinds of timers: alarms, POSIX timers and timerfds.

use std::os::fd::{AsFd, RawFd};
use std::time::Duration;

use nix::Result;
use nix::errno::Errno;
use nix::libc::{self, clockid_t, timespec, timeval};
use nix::poll::PollFlags;
use nix::unistd::Pid;
use rashomon_core::Time;

use super::descriptors::NO_FLAGS;
use super::processor_time::ProcessorClock;
use super::time_structs::TimeStruct;
use super::{Action, Call, DONE, File, Handled, Ptr, Supervisor};
use crate::engine::clock::{NS_PER_SECOND, NS_PER_US, after, nanoseconds};
use crate::engine::memory::Buffers;
use crate::engine::network::Doorbell;
use crate::sys;

/// With a shorter interval, a run would consist of nothing but expirations.
const MIN_INTERVAL: Duration = Duration::from_micros(10);
const MAX_SIGNAL: i32 = 64;

/// `struct itimerspec` or `struct itimerval`: the interval, and the time of the next expiration.
type RawSetting<T> = [T; 2];

#[derive(Default)]
struct Setting {
    /// Zero if the timer expires only once.
    interval: Duration,
    /// The time of the next expiration; zero if the timer is off.
    value: Duration,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::engine) enum TimerId {
    /// One of setitimer(2), such as `ITIMER_REAL`, which alarm(2) also uses.
    Alarm(i32),
    Posix(i32),
    /// A timerfd. It belongs to the first process, because it lasts until any process closes its last descriptor.
    File(u32),
}

pub(in crate::engine) struct Timer {
    /// [`Time::MAX`] if it is off.
    expires_at: Time,
    interval: Duration,
    clock: clockid_t,
    /// The clock of `expires_at`, if that is not the monotonic one.
    processor_clock: Option<ProcessorClock>,
    effect: Effect,
}

/// What happens when a timer expires.
enum Effect {
    Nothing,
    Signal { signal: i32, thread: Option<Pid>, value: u64 },
    MakeReadable { doorbell: Doorbell, unread_expirations: u64 },
}

impl Setting {
    fn read(call: &Call, source: Ptr<RawSetting<impl TimeStruct>>) -> Result<Self> {
        let [interval, value] = call.memory.read(source)?;
        Ok(Self { interval: interval.to_duration()?, value: value.to_duration()? })
    }
}

impl Timer {
    fn new(clock: clockid_t, effect: Effect) -> Self {
        Self { expires_at: Time::MAX, interval: Duration::ZERO, clock, processor_clock: None, effect }
    }

    fn alarm(process: Pid, which: i32) -> Result<Self> {
        let (signal, processor_clock) = match which {
            libc::ITIMER_REAL => (libc::SIGALRM, None),
            libc::ITIMER_VIRTUAL => (libc::SIGVTALRM, Some(ProcessorClock::Process(process))),
            libc::ITIMER_PROF => (libc::SIGPROF, Some(ProcessorClock::Process(process))),
            _ => return Err(Errno::EINVAL),
        };
        let effect = Effect::Signal { signal, thread: None, value: 0 };
        Ok(Self { processor_clock, ..Self::new(libc::CLOCK_MONOTONIC, effect) })
    }

    /// Moves a timer that is due to its next expiration, and returns how many have passed.
    fn advance(&mut self, now: Time) -> u64 {
        if self.interval.is_zero() {
            self.expires_at = Time::MAX;
            return 1;
        }
        let interval_ns = nanoseconds(self.interval.max(MIN_INTERVAL));
        let count = now.0.saturating_sub(self.expires_at.0) / interval_ns + 1;
        self.expires_at = after(self.expires_at, Duration::from_nanos(interval_ns.saturating_mul(count)));
        count
    }

    fn setting(&self, now: Time) -> Setting {
        // A timer that is due must not look as if it were off, also in a `timeval`.
        let remaining_ns = self.expires_at.0.saturating_sub(now.0).max(NS_PER_US);
        let value = if self.expires_at == Time::MAX { Duration::ZERO } else { Duration::from_nanos(remaining_ns) };
        Setting { interval: self.interval, value }
    }

    fn doorbell(&self) -> Option<&Doorbell> {
        match &self.effect {
            Effect::MakeReadable { doorbell, .. } => Some(doorbell),
            Effect::Nothing | Effect::Signal { .. } => None,
        }
    }

    fn is_closed(&self) -> bool {
        self.doorbell().is_some_and(Doorbell::is_closed)
    }
}

impl Effect {
    /// `threads` are those of the calling process.
    fn requested_by(event: &libc::sigevent, threads: &[Pid]) -> Result<Self> {
        let receiver = Pid::from_raw(event.sigev_notify_thread_id);
        let thread = match event.sigev_notify {
            libc::SIGEV_NONE => return Ok(Self::Nothing),
            libc::SIGEV_SIGNAL | libc::SIGEV_THREAD => None,
            libc::SIGEV_THREAD_ID if threads.contains(&receiver) => Some(receiver),
            _ => return Err(Errno::EINVAL),
        };
        if !(1..=MAX_SIGNAL).contains(&event.sigev_signo) {
            return Err(Errno::EINVAL);
        }
        Ok(Self::Signal { signal: event.sigev_signo, thread, value: event.sigev_value.sival_ptr.addr() as u64 })
    }
}

impl Supervisor {
    pub(super) fn alarm(&mut self, call: &mut Call, seconds: u32) -> Handled {
        let new = Setting { interval: Duration::ZERO, value: Duration::from_secs(seconds.into()) };
        let old = self.replace_setting(call, TimerId::Alarm(libc::ITIMER_REAL), NO_FLAGS, Some(new))?;
        let rounded_seconds = nanoseconds(old.value).saturating_add(NS_PER_SECOND / 2) / NS_PER_SECOND;
        // 0 means that there was no alarm.
        let remaining_seconds = if old.value.is_zero() { 0 } else { rounded_seconds.max(1) };
        Ok(Action::Return(remaining_seconds.cast_signed()))
    }

    pub(super) fn setitimer(
        &mut self,
        call: &mut Call,
        which: i32,
        new: Ptr<RawSetting<timeval>>,
        old: Ptr<RawSetting<timeval>>,
    ) -> Handled {
        let mut new = if new.is_null() { Setting::default() } else { Setting::read(call, new)? };
        if which == libc::ITIMER_REAL && new.value.is_zero() {
            new.interval = Duration::ZERO;
        }
        self.exchange_setting(call, TimerId::Alarm(which), NO_FLAGS, Some(new), old)
    }

    pub(super) fn getitimer(&mut self, call: &mut Call, which: i32, target: Ptr<RawSetting<timeval>>) -> Handled {
        self.exchange_setting(call, TimerId::Alarm(which), NO_FLAGS, None, target.required()?)
    }

    pub(super) fn timer_create(
        &mut self,
        call: &mut Call,
        clock: clockid_t,
        event: Ptr<libc::sigevent>,
        id_target: Ptr<i32>,
    ) -> Handled {
        let event = call.memory.read_optional(event)?;
        let is_free = |id: &i32| !self.timers.contains_key(&(call.process, TimerId::Posix(*id)));
        let id = (0..).find(is_free).ok_or(Errno::EAGAIN)?;
        let processor_clock = self.timer_clock(call, clock)?;
        let effect = match event {
            Some(event) => Effect::requested_by(&event, &self.threads_of(call.process))?,
            None => Effect::Signal { signal: libc::SIGALRM, thread: None, value: id as u64 },
        };
        call.memory.write(id_target.required()?, id)?;
        self.timers.insert((call.process, TimerId::Posix(id)), Timer { processor_clock, ..Timer::new(clock, effect) });
        DONE
    }

    pub(super) fn timer_settime(
        &mut self,
        call: &mut Call,
        id: i32,
        flags: i32,
        new: Ptr<RawSetting<timespec>>,
        old: Ptr<RawSetting<timespec>>,
    ) -> Handled {
        if new.is_null() {
            return Err(Errno::EINVAL);
        }
        let new = Setting::read(call, new)?;
        self.exchange_setting(call, TimerId::Posix(id), flags, Some(new), old)
    }

    pub(super) fn timer_gettime(&mut self, call: &mut Call, id: i32, target: Ptr<RawSetting<timespec>>) -> Handled {
        self.exchange_setting(call, TimerId::Posix(id), NO_FLAGS, None, target.required()?)
    }

    pub(super) fn timer_delete(&mut self, call: &mut Call, id: i32) -> Handled {
        self.timers.remove(&(call.process, TimerId::Posix(id))).ok_or(Errno::EINVAL)?;
        DONE
    }

    pub(super) fn timerfd_create(&mut self, call: &mut Call, clock: clockid_t, flags: i32) -> Handled {
        let has_timers = matches!(
            clock,
            libc::CLOCK_REALTIME | libc::CLOCK_MONOTONIC | libc::CLOCK_BOOTTIME..=libc::CLOCK_BOOTTIME_ALARM
        );
        if !has_timers || flags & !(libc::TFD_NONBLOCK | libc::TFD_CLOEXEC) != 0 {
            return Err(Errno::EINVAL);
        }
        // Nothing reports that the last descriptor of a timer is closed, so old timers are removed here.
        self.timers.retain(|_, timer| !timer.is_closed());
        // The flags have the same values as those of sockets.
        let (fd, mut doorbell) = self.new_doorbell(call, flags)?;
        doorbell.make_unwritable(self.descriptor(call, fd)?.as_fd());
        let is_free = |id: &TimerId| !self.timers.contains_key(&(self.first, *id));
        let id = (0..).map(TimerId::File).find(is_free).ok_or(Errno::ENFILE)?;
        let effect = Effect::MakeReadable { doorbell, unread_expirations: 0 };
        self.timers.insert((self.first, id), Timer::new(clock, effect));
        Ok(Action::Return(fd.into()))
    }

    pub(super) fn timerfd_settime(
        &mut self,
        call: &mut Call,
        fd: RawFd,
        flags: i32,
        new: Ptr<RawSetting<timespec>>,
        old: Ptr<RawSetting<timespec>>,
    ) -> Handled {
        let new = Setting::read(call, new)?;
        if flags & !(libc::TFD_TIMER_ABSTIME | libc::TFD_TIMER_CANCEL_ON_SET) != 0 {
            return Err(Errno::EINVAL);
        }
        let file = self.file(call, fd)?;
        let id = self.timer_of(&file).ok_or(Errno::EINVAL)?;
        // A new setting discards them.
        self.take_expirations(id, &file);
        self.exchange_setting(call, id, flags, Some(new), old)
    }

    pub(super) fn timerfd_gettime(&mut self, call: &mut Call, fd: RawFd, target: Ptr<RawSetting<timespec>>) -> Handled {
        let file = self.file(call, fd)?;
        let id = self.timer_of(&file).ok_or(Errno::EINVAL)?;
        self.exchange_setting(call, id, NO_FLAGS, None, target.required()?)
    }

    /// `None` if the file is not a timerfd.
    pub(super) fn timer_of(&self, file: &File) -> Option<TimerId> {
        if file.kind != libc::S_IFSOCK {
            return None;
        }
        for ((_, id), timer) in &self.timers {
            if timer.doorbell().is_some_and(|doorbell| doorbell.inode == file.id.inode) {
                return Some(*id);
            }
        }
        None
    }

    pub(super) fn read_timer(&mut self, call: &mut Call, id: TimerId, file: File, buffers: &Buffers) -> Handled {
        if buffers.len() < size_of::<u64>() {
            return Err(Errno::EINVAL);
        }
        let expirations = self.take_expirations(id, &file);
        if expirations == 0 {
            return self.wait_if_blocking(call, file, NO_FLAGS, PollFlags::POLLIN);
        }
        call.return_bytes(buffers, &expirations.to_le_bytes())
    }

    fn take_expirations(&mut self, id: TimerId, file: &File) -> u64 {
        let Some(timer) = self.timers.get_mut(&(self.first, id)) else { return 0 };
        let Effect::MakeReadable { unread_expirations, .. } = &mut timer.effect else { return 0 };
        if *unread_expirations > 0 {
            Doorbell::make_unreadable(file.fd.as_fd());
        }
        std::mem::take(unread_expirations)
    }

    /// Writes the old setting, unless its pointer is null.
    fn exchange_setting<T: TimeStruct>(
        &mut self,
        call: &Call,
        id: TimerId,
        flags: i32,
        new: Option<Setting>,
        old: Ptr<RawSetting<T>>,
    ) -> Handled {
        let Setting { interval, value } = self.replace_setting(call, id, flags, new)?;
        call.memory.write(old, [T::from_ns(nanoseconds(interval)), T::from_ns(nanoseconds(value))])?;
        DONE
    }

    /// Returns the old setting.
    fn replace_setting(&mut self, call: &Call, id: TimerId, flags: i32, new: Option<Setting>) -> Result<Setting> {
        let Timer { clock, processor_clock, .. } = *self.timer_mut(call, id)?;
        let now = self.timer_now(processor_clock);
        let old = self.timer_mut(call, id)?.setting(now);
        let Some(new) = new else { return Ok(old) };
        let expires_at = if new.value.is_zero() {
            Time::MAX
        } else if flags & libc::TIMER_ABSTIME != 0 {
            self.to_monotonic(call, clock, new.value)
        } else {
            after(now, new.value)
        };
        let timer = self.timer_mut(call, id)?;
        timer.interval = new.interval;
        timer.expires_at = expires_at;
        Ok(old)
    }

    fn timer_mut(&mut self, call: &Call, id: TimerId) -> Result<&mut Timer> {
        match id {
            // Each process has its alarms without creating them.
            TimerId::Alarm(which) => {
                let unused = Timer::alarm(call.process, which)?;
                Ok(self.timers.entry((call.process, id)).or_insert(unused))
            }
            TimerId::Posix(_) => self.timers.get_mut(&(call.process, id)).ok_or(Errno::EINVAL),
            TimerId::File(_) => self.timers.get_mut(&(self.first, id)).ok_or(Errno::EINVAL),
        }
    }

    /// When the next timer expires, its owner, and its id.
    pub(in crate::engine) fn next_timer(&self) -> Option<(Time, Pid, TimerId)> {
        let running = self.timers.iter().filter(|(_, timer)| timer.expires_at != Time::MAX);
        running.filter_map(|(&(owner, id), timer)| Some((self.due_at(timer)?, owner, id))).min()
    }

    /// On the monotonic clock; `None` if it depends on processor time that was not used yet.
    fn due_at(&self, timer: &Timer) -> Option<Time> {
        match timer.processor_clock {
            Some(clock) => (self.processor_time(clock) >= timer.expires_at).then_some(self.clock.now()),
            None => Some(timer.expires_at),
        }
    }

    fn timer_now(&self, processor_clock: Option<ProcessorClock>) -> Time {
        processor_clock.map_or(self.clock.now(), |clock| self.processor_time(clock))
    }

    pub(in crate::engine) fn expire(&mut self, owner: Pid, id: TimerId) {
        let processor_clock = self.timers.get(&(owner, id)).and_then(|timer| timer.processor_clock);
        let now = self.timer_now(processor_clock);
        let Some(timer) = self.timers.get_mut(&(owner, id)) else { return };
        if timer.is_closed() {
            self.timers.remove(&(owner, id));
            return;
        }
        let expirations = timer.advance(now);
        match &mut timer.effect {
            Effect::Nothing => {}
            Effect::MakeReadable { doorbell, unread_expirations } => {
                if *unread_expirations == 0 {
                    doorbell.make_readable();
                }
                *unread_expirations += expirations;
            }
            Effect::Signal { signal, thread, value } => {
                let number = if let TimerId::Posix(number) = id { number } else { 0 };
                // The thread may have ended.
                let _ = sys::queue_timer_signal(owner, *thread, *signal, number, *value);
                // The signal may be SIGKILL.
                self.handle_exits();
                self.notify_process(owner);
            }
        }
    }
}
