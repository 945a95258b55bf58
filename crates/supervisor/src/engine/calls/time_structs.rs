//! Times and timeouts in the arguments of system calls.

use std::time::Duration;

use nix::Result;
use nix::errno::Errno;
use nix::libc::{timespec, timeval};
use rashomon_core::Time;

use super::{Call, Ptr};
use crate::engine::clock::{NS_PER_SECOND, NS_PER_US, after};
use crate::sys::{Plain, Unpadded};

/// A `timespec` or a `timeval`.
pub(super) trait TimeStruct: Unpadded {
    /// Fails if a field is out of range.
    fn to_duration(self) -> Result<Duration>;

    /// Rounds down.
    fn from_ns(ns: u64) -> Self;
}

impl TimeStruct for timespec {
    fn to_duration(self) -> Result<Duration> {
        checked_duration(self.tv_sec, self.tv_nsec)
    }

    fn from_ns(ns: u64) -> Self {
        let mut time = Self::zeroed();
        time.tv_sec = (ns / NS_PER_SECOND).cast_signed();
        time.tv_nsec = (ns % NS_PER_SECOND).cast_signed();
        time
    }
}

impl TimeStruct for timeval {
    fn to_duration(self) -> Result<Duration> {
        checked_duration(self.tv_sec, self.tv_usec.saturating_mul(NS_PER_US.cast_signed()))
    }

    fn from_ns(ns: u64) -> Self {
        let mut time = Self::zeroed();
        time.tv_sec = (ns / NS_PER_SECOND).cast_signed();
        time.tv_usec = (ns % NS_PER_SECOND / NS_PER_US).cast_signed();
        time
    }
}

fn checked_duration(seconds: i64, ns: i64) -> Result<Duration> {
    if seconds < 0 || !(0..NS_PER_SECOND.cast_signed()).contains(&ns) {
        return Err(Errno::EINVAL);
    }
    Ok(Duration::new(seconds.cast_unsigned(), ns as u32))
}

impl Call {
    /// When a timeout ends. A null pointer means never.
    pub(super) fn deadline(&self, timeout: Ptr<impl TimeStruct>) -> Result<Time> {
        match self.memory.read_optional(timeout)? {
            Some(timeout) => Ok(after(self.started_at, timeout.to_duration()?)),
            None => Ok(Time::MAX),
        }
    }

    /// A negative timeout means never.
    pub(super) fn deadline_in_ms(&self, timeout_ms: i32) -> Time {
        match u64::try_from(timeout_ms) {
            Ok(timeout_ms) => after(self.started_at, Duration::from_millis(timeout_ms)),
            Err(_) => Time::MAX,
        }
    }
}
