//! Virtual time, in memory that all processes share with the supervisor.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use rashomon_core::Time;

use super::Supervisor;
use crate::{HostId, sys};

/// Where each process has the shared memory. Without address randomization, nothing else is there.
pub(crate) const CLOCK_ADDRESS: u64 = 0x6f00_0000_0000;
/// The address of an empty `timespec` in each process.
pub(super) const ZERO_TIMEOUT: u64 = CLOCK_ADDRESS + 64;
/// Free for the arguments of system calls that the supervisor makes in a process.
pub(super) const SCRATCH: u64 = CLOCK_ADDRESS + 128;
/// The monotonic clock at the start. Some programs take 0 for "never".
pub(super) const START: Time = Time(1_000_000_000_000);
/// The wall clock at the start, 2027-01-15 08:00 UTC, in nanoseconds since 1970.
const WALL_START_NS: i64 = 1_800_000_000_000_000_000;

/// How often a thread may read the time before it must yield. Each read takes 50 ns.
const READS_BEFORE_YIELD: u64 = 2000;
const READ_NS: u64 = 50;

/// The words of `vdso.s`: the monotonic time, what the wall clock adds to it, and the reads that are left.
pub(super) struct Clock {
    pub(super) memory_id: i32,
    words: &'static [AtomicU64],
    now: Time,
}

impl Clock {
    pub(super) fn new() -> nix::Result<Self> {
        let (memory_id, words) = sys::shared_words(1024)?;
        Ok(Self { memory_id, words, now: START })
    }

    pub(super) fn now(&self) -> Time {
        self.now
    }

    /// The time for a thread that reads it by other means than the vDSO.
    pub(super) fn read(&mut self) -> Time {
        self.now.0 += READ_NS;
        self.now
    }

    /// Shows the time to the thread that runs next. It yields when it has used up its reads.
    pub(super) fn publish(&self, wall_offset_ns: i64, reads: Option<u64>) {
        let reads = reads.unwrap_or(READS_BEFORE_YIELD);
        for (word, value) in self.words.iter().zip([self.now.0, wall_offset_ns.cast_unsigned(), reads]) {
            word.store(value, Relaxed);
        }
    }

    /// Adds the reads of the thread that has run, and returns their number. It could have written anything.
    pub(super) fn collect(&mut self) -> u64 {
        let reads = (self.words[0].load(Relaxed).saturating_sub(self.now.0) / READ_NS).min(READS_BEFORE_YIELD + 1);
        self.now.0 += reads * READ_NS;
        reads
    }
}

impl Supervisor {
    pub(super) fn set_time(&mut self, now: Time) {
        const MILLISECOND: u64 = 1_000_000;
        if std::mem::replace(&mut self.clock.now, now).0 / MILLISECOND != now.0 / MILLISECOND {
            let wall_time = self.wall_time(HostId::FIRST);
            self.hosts.iter().filter_map(|host| host.disk.as_ref()).for_each(|disk| disk.set_time(wall_time));
        }
        self.network.now = now;
    }

    /// The wall clock of a host minus the monotonic clock.
    pub(super) fn wall_offset_ns(&self, host: HostId) -> i64 {
        let offset = WALL_START_NS - START.0.cast_signed();
        offset.saturating_add(self.host(host).clock.ahead_at(offset + self.clock.now.0.cast_signed()))
    }

    /// Since 1970.
    pub(super) fn wall_time(&self, host: HostId) -> Time {
        Time(self.clock.now.0.saturating_add_signed(self.wall_offset_ns(host)))
    }
}

/// Saturates at [`Time::MAX`].
pub(super) fn after(time: Time, duration: Duration) -> Time {
    Time(time.0.saturating_add(duration.as_nanos().try_into().unwrap_or(u64::MAX)))
}
