//! adjtimex(2). Databases with hybrid clocks read from it whether the clock is synchronized, and how wrong it may be.

use std::mem::offset_of;

use nix::errno::Errno;
use nix::libc::{self, clockid_t, timeval, timex};
use rashomon_control::HostId;

use super::time_structs::TimeStruct;
use super::{Action, Call, Handled, Ptr, Supervisor};
use crate::engine::clock::{NS_PER_US, TICK};

/// The error that a correct clock reports.
const MIN_ERROR_US: u64 = 1000;
const PRECISION_US: u64 = 1;
/// 500 parts per million, with 16 bits for the fraction.
const MAX_DRIFT: u64 = 500 << 16;

impl Supervisor {
    pub(super) fn adjtimex(&mut self, call: &mut Call, status: Ptr<timex>) -> Handled {
        let modes: u32 = call.memory.read(status.field(offset_of!(timex, modes)))?;
        if modes != 0 && modes != libc::ADJ_OFFSET_SS_READ {
            return self.reject(call, Errno::EPERM);
        }
        let now = self.wall_time(call.host);
        // A server may rely on this bound, so it includes the effect of clock faults.
        let error_us = MIN_ERROR_US + now.0.abs_diff(self.wall_time(HostId::FIRST).0) / NS_PER_US;
        call.memory.write(status.cast(), [0u8; size_of::<timex>()])?;
        call.memory.write(status.field(offset_of!(timex, time)), timeval::from_ns(now.0))?;
        for (offset, value) in [
            (offset_of!(timex, maxerror), error_us),
            (offset_of!(timex, esterror), error_us),
            (offset_of!(timex, precision), PRECISION_US),
            (offset_of!(timex, tolerance), MAX_DRIFT),
            (offset_of!(timex, tick), TICK.as_micros() as u64),
        ] {
            call.memory.write(status.field(offset), value)?;
        }
        Ok(Action::Return(libc::TIME_OK.into()))
    }

    pub(super) fn clock_adjtime(&mut self, call: &mut Call, clock: clockid_t, status: Ptr<timex>) -> Handled {
        if clock != libc::CLOCK_REALTIME {
            return Err(Errno::EOPNOTSUPP);
        }
        self.adjtimex(call, status)
    }
}
