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
use super::time_structs::TimeStruct;
use super::{Action, Call, DONE, File, Handled, Ptr, Supervisor};
use crate::engine::clock::{NS_PER_SECOND, NS_PER_US, after, nanoseconds};
use crate::engine::memory::Buffers;
use crate::engine::network::Doorbell;
use crate::sys::{self, Plain};

/// With a shorter interval, a run would consist of nothing but expirations.
const MIN_INTERVAL: Duration = Duration::from_micros(10);

/// `struct itimerspec` or `struct itimerval`: the interval, and the time of the next expiration.
type RawSetting<T> = [T; 2];

struct Setting {
    /// Zero if the timer expires only once.
    interval: Duration,
    /// The time of the next expiration; zero if the timer is off.
    value: Duration,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::engine) enum TimerId {
    /// That of alarm(2) and setitimer(2).
    Alarm,
    Posix(i32),
    /// A timerfd. It belongs to the first process, because it lasts until any process closes its last descriptor.
    File(u32),
}

pub(in crate::engine) struct Timer {
    /// [`Time::MAX`] if it is off.
    expires_at: Time,
    interval: Duration,
    clock: clockid_t,
    effect: Effect,
}

/// What happens when a timer expires.
enum Effect {
    Nothing,
    Signal { signal: i32, thread: Option<Pid>, value: u64 },
    MakeReadable { doorbell: Doorbell, unread_expirations: u64 },
}

impl Timer {
    fn new(clock: clockid_t, effect: Effect) -> Self {
        Self { expires_at: Time::MAX, interval: Duration::ZERO, clock, effect }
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
    fn requested_by(event: &libc::sigevent) -> Self {
        let thread = match event.sigev_notify {
            libc::SIGEV_NONE => return Self::Nothing,
            libc::SIGEV_THREAD_ID => Some(Pid::from_raw(event.sigev_notify_thread_id)),
            _ => None,
        };
        Self::Signal { signal: event.sigev_signo, thread, value: event.sigev_value.sival_ptr.addr() as u64 }
    }
}

impl Supervisor {
    pub(super) fn alarm(&mut self, call: &mut Call, seconds: u32) -> Handled {
        let new = Setting { interval: Duration::ZERO, value: Duration::from_secs(seconds.into()) };
        let old = self.replace_setting(call, TimerId::Alarm, NO_FLAGS, Some(new))?;
        let remaining_seconds = nanoseconds(old.value).div_ceil(NS_PER_SECOND);
        Ok(Action::Return(remaining_seconds.cast_signed()))
    }

    pub(super) fn setitimer(
        &mut self,
        call: &mut Call,
        which: i32,
        new: Ptr<RawSetting<timeval>>,
        old: Ptr<RawSetting<timeval>>,
    ) -> Handled {
        if which != libc::ITIMER_REAL {
            // The timers for processor time never expire: computing takes no time.
            call.memory.write(old, RawSetting::zeroed())?;
            return DONE;
        }
        self.exchange_setting(call, TimerId::Alarm, NO_FLAGS, new, old)
    }

    pub(super) fn getitimer(&mut self, call: &mut Call, which: i32, target: Ptr<RawSetting<timeval>>) -> Handled {
        self.setitimer(call, which, Ptr::NULL, target)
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
        let effect = if !measures_elapsed_time(clock) {
            Effect::Nothing
        } else if let Some(event) = event {
            Effect::requested_by(&event)
        } else {
            Effect::Signal { signal: libc::SIGALRM, thread: None, value: id as u64 }
        };
        self.timers.insert((call.process, TimerId::Posix(id)), Timer::new(clock, effect));
        call.memory.write(id_target, id)?;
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
        self.exchange_setting(call, TimerId::Posix(id), flags, new, old)
    }

    pub(super) fn timer_gettime(&mut self, call: &mut Call, id: i32, target: Ptr<RawSetting<timespec>>) -> Handled {
        self.exchange_setting(call, TimerId::Posix(id), NO_FLAGS, Ptr::NULL, target)
    }

    pub(super) fn timer_delete(&mut self, call: &mut Call, id: i32) -> Handled {
        self.timers.remove(&(call.process, TimerId::Posix(id))).ok_or(Errno::EINVAL)?;
        DONE
    }

    pub(super) fn timerfd_create(&mut self, call: &mut Call, clock: clockid_t, flags: i32) -> Handled {
        // Nothing reports that the last descriptor of a timer is closed, so old timers are removed here.
        self.timers.retain(|_, timer| !timer.is_closed());
        // The flags have the same values as those of sockets.
        let (fd, doorbell) = self.new_doorbell(call, flags)?;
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
        let file = self.file(call, fd)?;
        let id = self.timer_of(&file).ok_or(Errno::EINVAL)?;
        // A new setting discards them.
        self.take_expirations(id, &file);
        self.exchange_setting(call, id, flags, new, old)
    }

    pub(super) fn timerfd_gettime(&mut self, call: &mut Call, fd: RawFd, target: Ptr<RawSetting<timespec>>) -> Handled {
        let file = self.file(call, fd)?;
        let id = self.timer_of(&file).ok_or(Errno::EINVAL)?;
        self.exchange_setting(call, id, NO_FLAGS, Ptr::NULL, target)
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

    /// Reads the new setting and writes the old one. Both pointers may be null.
    fn exchange_setting<T: TimeStruct>(
        &mut self,
        call: &Call,
        id: TimerId,
        flags: i32,
        new: Ptr<RawSetting<T>>,
        old: Ptr<RawSetting<T>>,
    ) -> Handled {
        let new = match call.memory.read_optional(new)? {
            Some([interval, value]) => Some(Setting { interval: interval.to_duration()?, value: value.to_duration()? }),
            None => None,
        };
        let Setting { interval, value } = self.replace_setting(call, id, flags, new)?;
        call.memory.write(old, [T::from_ns(nanoseconds(interval)), T::from_ns(nanoseconds(value))])?;
        DONE
    }

    /// Returns the old setting.
    fn replace_setting(&mut self, call: &Call, id: TimerId, flags: i32, new: Option<Setting>) -> Result<Setting> {
        let now = self.clock.now();
        let timer = self.timer_mut(call, id)?;
        let clock = timer.clock;
        let old = timer.setting(now);
        let Some(new) = new else { return Ok(old) };
        let expires_at = if new.value.is_zero() {
            Time::MAX
        } else if flags & libc::TIMER_ABSTIME != 0 {
            self.to_monotonic(call, clock, new.value).max(now)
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
            // Each process has an alarm without creating it.
            TimerId::Alarm => {
                let effect = Effect::Signal { signal: libc::SIGALRM, thread: None, value: 0 };
                Ok(self.timers.entry((call.process, id)).or_insert(Timer::new(libc::CLOCK_MONOTONIC, effect)))
            }
            TimerId::Posix(_) => self.timers.get_mut(&(call.process, id)).ok_or(Errno::EINVAL),
            TimerId::File(_) => self.timers.get_mut(&(self.first, id)).ok_or(Errno::EINVAL),
        }
    }

    /// When the next timer expires, its owner, and its id.
    pub(in crate::engine) fn next_timer(&self) -> Option<(Time, Pid, TimerId)> {
        let running = self.timers.iter().filter(|(_, timer)| timer.expires_at != Time::MAX);
        running.map(|(&(owner, id), timer)| (timer.expires_at, owner, id)).min()
    }

    pub(in crate::engine) fn expire(&mut self, owner: Pid, id: TimerId) {
        let Some(timer) = self.timers.get_mut(&(owner, id)) else { return };
        if timer.is_closed() {
            self.timers.remove(&(owner, id));
            return;
        }
        if timer.interval.is_zero() {
            timer.expires_at = Time::MAX;
        } else {
            timer.expires_at = after(timer.expires_at, timer.interval.max(MIN_INTERVAL));
        }
        match &mut timer.effect {
            Effect::Nothing => {}
            Effect::MakeReadable { doorbell, unread_expirations } => {
                if *unread_expirations == 0 {
                    doorbell.make_readable();
                }
                *unread_expirations += 1;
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

/// The other clocks measure processor time, or have no timers in Linux.
fn measures_elapsed_time(clock: clockid_t) -> bool {
    matches!(clock, libc::CLOCK_REALTIME | libc::CLOCK_MONOTONIC | libc::CLOCK_BOOTTIME..=libc::CLOCK_TAI)
}
