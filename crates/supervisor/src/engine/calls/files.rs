//! What takes time with files: syncs and locks.

use std::time::Duration;

use nix::errno::Errno;
use nix::libc;
use rashomon_disk::Disk;
use rustix::fs::OFlags;

use super::{Action, Call, DONE, File, Handled, OnSignal, Wait, errno_of, nr};
use crate::engine::Supervisor;
use crate::engine::clock::{ZERO_TIMEOUT, after};
use crate::engine::random::Purpose;
use crate::{Breakpoint, HostId};

/// The supervisor does not see when a lock is released.
const LOCK_RETRY: Duration = Duration::from_millis(1);
const MAX_LOCK_RETRY: Duration = Duration::from_millis(50);

impl Supervisor {
    pub(super) fn sync(&mut self, call: &mut Call) -> Handled {
        self.execute_sync(call, call.number, call.args)
    }

    /// It must wait for its writes. Otherwise they would reach the disk at any time.
    pub(super) fn write_back(&mut self, call: &mut Call) -> Handled {
        let mut args = call.args;
        args[3] |= u64::from(libc::SYNC_FILE_RANGE_WAIT_AFTER);
        self.execute(call, call.number, args).map(Action::Return)
    }

    pub(super) fn write_file(&mut self, call: &mut Call, file: &File) -> Handled {
        self.file_names.note_write(file, self.wall_time(call.host));
        let flags = if call.number == nr::pwritev2 { call.args[5] } else { 0 };
        if is_synchronous(file, flags) { self.sync(call) } else { Ok(Action::Pass) }
    }

    /// Makes a system call that syncs, and returns its result after a while. It covers the writes before its start, and these become
    /// durable at its end.
    pub(super) fn execute_sync(&mut self, call: &mut Call, number: u64, args: [u64; 6]) -> Handled {
        let now = self.clock.now();
        if call.sync.is_none() {
            self.host_mut(call.host).reach(Breakpoint::BeforeSync, now);
            if self.paused_until(call.thread).is_some() {
                return Ok(Action::Wait(Wait::until(now, OnSignal::Continue)));
            }
            let (duration, delay) =
                (self.random.duration(call.host, Purpose::Disk, self.random.max_sync), self.host(call.host).slow_sync);
            let ends_at = after(self.wall_time(HostId::FIRST), duration + delay);
            self.host(call.host).disk.iter().for_each(|disk| disk.delay_syncs(ends_at));
            let result = if matches!(number, nr::sync | nr::syncfs) {
                // The real call would wait for the disks of the machine.
                let is_durable = self.host(call.host).disk.as_ref().is_none_or(Disk::try_sync_all);
                Ok(if is_durable || number == nr::sync { 0 } else { -(Errno::EIO as i64) })
            } else {
                self.execute(call, number, args)
            };
            let host = self.host_mut(call.host);
            let is_on_disk = host.disk.as_ref().is_some_and(Disk::end_sync_delay);
            host.slow_syncs += u64::from(is_on_disk && !delay.is_zero());
            call.sync = Some((after(now, duration + delay * u32::from(is_on_disk)), result?));
        }
        let (until, result) = call.sync.unwrap_or_default();
        if now < until {
            return Ok(Action::Wait(Wait::until(until, OnSignal::Continue)));
        }
        call.sync = None;
        self.host(call.host).disk.iter().for_each(|disk| disk.set_time(self.wall_time(HostId::FIRST)));
        self.host_mut(call.host).reach(Breakpoint::AfterSync, now);
        Ok(Action::Return(result))
    }

    /// A hole reads the same, and is far faster than memory that is filled with zeros.
    pub(super) fn allocate(&mut self, call: &mut Call) -> Handled {
        let (file, end) = (self.descriptor(call, call.int(0))?, call.args[2].saturating_add(call.args[3]));
        let is_in_memory =
            rustix::fs::fstatfs(&file).is_ok_and(|status| status.f_type as u32 == libc::TMPFS_MAGIC as u32);
        match call.int(1) {
            0 if is_in_memory && rustix::fs::fstat(&file).map_err(errno_of)?.st_size.cast_unsigned() < end => {
                rustix::fs::ftruncate(&file, end).map_err(errno_of).and(DONE)
            }
            0 | libc::FALLOC_FL_KEEP_SIZE if is_in_memory => DONE,
            _ => Ok(Action::Pass),
        }
    }

    /// Tries to get a lock of a file, or a semaphore, without waiting.
    pub(super) fn lock(&mut self, call: &mut Call) -> Handled {
        let (mut number, mut args, mut until) = (call.number, call.args, rashomon_core::Time::MAX);
        match number {
            nr::flock if call.int(1) & (libc::LOCK_NB | libc::LOCK_UN) != 0 => return Ok(Action::Pass),
            nr::flock => args[1] |= libc::LOCK_NB as u64,
            // The commands that don't wait come just before those that do.
            nr::fcntl => args[1] -= 1,
            _ => {
                until = call.deadline(if number == nr::semtimedop { args[3] } else { 0 }, 1)?;
                (number, args[3]) = (nr::semtimedop, ZERO_TIMEOUT);
                let operations = call.memory.read(args[1], (args[2] as u32).min(500) as usize * 6)?;
                if operations.chunks(6).any(|operation| i32::from(operation[5]) << 8 & libc::IPC_NOWAIT != 0) {
                    until = call.started_at;
                }
            }
        }
        let (result, now) = (self.execute(call, number, args)?, self.clock.now());
        if result != -(Errno::EAGAIN as i64) || now >= until {
            return Ok(Action::Return(result));
        }
        let pause = Duration::from_nanos((now.0 - call.started_at.0) / 8).clamp(LOCK_RETRY, MAX_LOCK_RETRY);
        let on_signal = if number == nr::semtimedop { OnSignal::Fail } else { OnSignal::Restart };
        Ok(Action::Wait(Wait::until(after(now, pause).min(until), on_signal)))
    }
}

/// Whether a write with these flags of pwritev2(2) syncs.
pub(super) fn is_synchronous(file: &File, flags: u64) -> bool {
    // The wrapper gives the bits of O_SYNC for both.
    file.flags().intersects(OFlags::DSYNC) || flags as i32 & (libc::RWF_DSYNC | libc::RWF_SYNC) != 0
}
