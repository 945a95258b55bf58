//! What takes time with files: syncs and locks.

use std::time::Duration;

use nix::errno::Errno;
use nix::libc;
use rustix::fs::OFlags;

use super::{Action, Call, DONE, File, Handled, OnSignal, Wait, errno_of, nr};
use crate::Breakpoint;
use crate::engine::Supervisor;
use crate::engine::clock::{ZERO_TIMEOUT, after};
use crate::engine::random::Purpose;

/// The supervisor does not see when a lock is released.
const LOCK_RETRY: Duration = Duration::from_millis(1);
const MAX_LOCK_RETRY: Duration = Duration::from_millis(50);

impl Supervisor {
    pub(super) fn sync(&mut self, call: &mut Call) -> Handled {
        if let Some(wait) = self.wait_for_disk(call) {
            return Ok(Action::Wait(wait));
        }
        if matches!(call.number, nr::sync | nr::syncfs) {
            self.host(call.host).disk.iter().for_each(rashomon_disk::Disk::sync_all);
            return DONE;
        }
        self.finish_sync(call)
    }

    pub(super) fn write_file(&mut self, call: &mut Call, file: &File) -> Handled {
        self.file_names.note_write(file, self.wall_time(call.host));
        // The wrapper gives the bits of O_SYNC for both.
        if !file.flags().intersects(OFlags::DSYNC) {
            return Ok(Action::Pass);
        }
        self.wait_for_disk(call).map_or_else(|| self.finish_sync(call), |wait| Ok(Action::Wait(wait)))
    }

    /// The data only becomes durable at the end of the wait.
    fn wait_for_disk(&mut self, call: &mut Call) -> Option<Wait> {
        let now = self.clock.now();
        let until = *call.ends_at.get_or_insert_with(|| {
            let duration = self.random.duration(call.host, Purpose::Disk, self.random.max_sync);
            let host = self.host_mut(call.host);
            host.reach(Breakpoint::BeforeSync, now);
            host.slow_syncs += u64::from(!host.slow_sync.is_zero());
            after(now, duration + host.slow_sync)
        });
        (now < until).then(|| Wait::until(until, OnSignal::Continue))
    }

    fn finish_sync(&mut self, call: &Call) -> Handled {
        let now = self.clock.now();
        self.host_mut(call.host).reach(Breakpoint::AfterSync, now);
        Ok(Action::Pass)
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
