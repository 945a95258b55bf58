//! Linux AIO, see io_submit(2). Each request is complete when it has been submitted, as it is in Linux without `O_DIRECT`.

use std::collections::VecDeque;

use nix::errno::Errno;
use nix::libc;

use super::files::is_synchronous;
use super::{Action, Call, DONE, Handled, OnSignal, Wait, nr};
use crate::engine::Supervisor;
use crate::engine::clock::SCRATCH;

/// The `struct io_event` of each request that was not collected yet.
pub(in crate::engine) type Completions = VecDeque<[u64; 4]>;

const MAX_CONTEXTS: u64 = 4096;
/// `IOCB_FLAG_RESFD`.
const HAS_EVENTFD: u64 = 1;

impl Supervisor {
    /// libaio reads from the address that is the id of a context, and makes system calls if it finds no ring there.
    pub(super) fn create_context(&mut self, call: &mut Call) -> Handled {
        let id = (SCRATCH..SCRATCH + MAX_CONTEXTS).find(|id| !self.completions.contains_key(&(call.process, *id)));
        let id = id.ok_or(Errno::EAGAIN)?;
        self.completions.insert((call.process, id), Completions::new());
        call.memory.write_words(call.args[1], &[id]).and(DONE)
    }

    pub(super) fn destroy_context(&mut self, call: &mut Call) -> Handled {
        self.wake_collectors(call);
        self.completions.remove(&(call.process, call.args[0])).ok_or(Errno::EINVAL).and(DONE)
    }

    pub(super) fn submit(&mut self, call: &mut Call) -> Handled {
        while (call.done as u64) < call.args[1] {
            match self.submit_next(call) {
                Ok(Action::Return(_)) => call.done += 1,
                Err(_) if call.done > 0 => break,
                wait_or_error => return wait_or_error,
            }
        }
        Ok(Action::Return(call.done as i64))
    }

    fn submit_next(&mut self, call: &mut Call) -> Handled {
        let context = (call.process, call.args[0]);
        self.completions.get(&context).ok_or(Errno::EINVAL)?;
        let [address] = call.memory.words(call.args[2].wrapping_add(8 * call.done as u64))?;
        // `struct iocb`.
        let [data, flags, operation, mut parts, mut count, offset, _, notification] = call.memory.words(address)?;
        let (fd, flags) = (operation >> 32, flags >> 32 & !(libc::RWF_NOWAIT as u64));
        let file = self.file(call, fd as i32)?;
        let number = match operation as u16 {
            _ if !matches!(file.kind, libc::S_IFREG | libc::S_IFDIR) => return Err(Errno::EINVAL),
            0 | 7 => nr::preadv2,
            1 | 8 => nr::pwritev2,
            2 | 3 => nr::fsync,
            _ => return Err(Errno::EINVAL),
        };
        if operation as u16 <= 1 {
            call.memory.write_words(SCRATCH, &[parts, count])?;
            (parts, count) = (SCRATCH, 1);
        }
        let args = [fd, parts, count, offset, 0, flags];
        if number == nr::pwritev2 {
            self.file_names.note_write(&file, self.wall_time(call.host));
        }
        let action = if number == nr::fsync || number == nr::pwritev2 && is_synchronous(&file, flags) {
            self.execute_sync(call, number, args)?
        } else {
            Action::Return(self.execute(call, number, args)?)
        };
        if let Action::Return(result) = action {
            self.completions.entry(context).or_default().push_back([data, address, result.cast_unsigned(), 0]);
            if notification & HAS_EVENTFD != 0 {
                nix::unistd::write(self.descriptor(call, (notification >> 32) as i32)?, &1u64.to_le_bytes())?;
            }
            self.wake_collectors(call);
        }
        Ok(action)
    }

    pub(super) fn collect(&mut self, call: &mut Call) -> Handled {
        let [context, min, max, events, timeout, _] = call.args;
        let until = call.deadline(timeout, 1)?;
        let completions = self.completions.get_mut(&(call.process, context)).ok_or(Errno::EINVAL)?;
        if (completions.len() as u64) < min && self.clock.now() < until {
            return Ok(Action::Wait(Wait::until(until, OnSignal::Fail)));
        }
        let taken = Vec::from_iter(completions.drain(..completions.len().min(max as usize)));
        call.memory.write_words(events, taken.as_flattened()).map(|()| Action::Return(taken.len() as i64))
    }

    fn wake_collectors(&mut self, call: &Call) {
        self.wake_all(|other, _| {
            (other.number, other.process, other.args[0]) == (nr::io_getevents, call.process, call.args[0])
        });
    }
}
