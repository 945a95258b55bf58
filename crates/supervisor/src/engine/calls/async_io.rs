//! Linux AIO, see io_submit(2). Each request is complete when it has been submitted, as it is in Linux without
//! `O_DIRECT`.

use std::collections::VecDeque;

use nix::errno::Errno;
use nix::libc::{self, iocb, iovec, timespec};

use super::storage::is_synchronous;
use super::{Action, Call, DONE, Handled, OnSignal, Ptr, Supervisor, Wait, nr, raw_error};
use crate::engine::clock::SCRATCH;
use crate::sys::IoEvent;

/// The results of a context that were not collected yet.
pub(in crate::engine) type Completions = VecDeque<IoEvent>;

const MAX_CONTEXTS: u64 = 4096;

// From `linux/aio_abi.h`, which `libc` does not cover.
const IOCB_CMD_PREAD: u16 = 0;
const IOCB_CMD_PWRITE: u16 = 1;
const IOCB_CMD_FSYNC: u16 = 2;
const IOCB_CMD_FDSYNC: u16 = 3;
const IOCB_CMD_PREADV: u16 = 7;
const IOCB_CMD_PWRITEV: u16 = 8;
const IOCB_FLAG_RESFD: u32 = 1;

impl Supervisor {
    pub(super) fn io_setup(&mut self, call: &mut Call, capacity: u32, context_target: Ptr<u64>) -> Handled {
        if call.memory.read(context_target)? != 0 || capacity == 0 {
            return Err(Errno::EINVAL);
        }
        // The id of a context must be a readable address. libaio makes system calls if it finds no ring there.
        let is_free = |context: &u64| !self.completions.contains_key(&(call.process, *context));
        let context = (SCRATCH..SCRATCH + MAX_CONTEXTS).find(is_free).ok_or(Errno::EAGAIN)?;
        self.completions.insert((call.process, context), Completions::new());
        call.memory.write(context_target, context)?;
        DONE
    }

    pub(super) fn io_destroy(&mut self, call: &mut Call, context: u64) -> Handled {
        self.wake_collectors(call, context);
        self.completions.remove(&(call.process, context)).ok_or(Errno::EINVAL)?;
        DONE
    }

    /// `requests` is an array of the addresses of `struct iocb`.
    pub(super) fn io_submit(&mut self, call: &mut Call, context: u64, count: usize, requests: Ptr<u64>) -> Handled {
        if count.cast_signed() < 0 {
            return Err(Errno::EINVAL);
        }
        while call.done < count {
            match self.submit(call, context, requests.element(call.done)) {
                Ok(Action::Return(_)) => call.done += 1,
                // The call only fails if nothing was submitted.
                Err(_) if call.done > 0 => break,
                wait_or_error => return wait_or_error,
            }
        }
        Ok(Action::Return(call.done as i64))
    }

    pub(super) fn io_getevents(
        &mut self,
        call: &mut Call,
        context: u64,
        min: usize,
        max: usize,
        target: Ptr<IoEvent>,
        timeout: Ptr<timespec>,
    ) -> Handled {
        let until = call.deadline(timeout)?;
        if min > max || max.cast_signed() < 0 {
            return Err(Errno::EINVAL);
        }
        let completions = self.completions.get_mut(&(call.process, context)).ok_or(Errno::EINVAL)?;
        if completions.len() < min && self.clock.now() < until {
            return Ok(Action::Wait(Wait::until(until, OnSignal::Fail)));
        }
        let count = completions.len().min(max);
        let events: Vec<IoEvent> = completions.drain(..count).collect();
        call.memory.write_array(target, &events)?;
        Ok(Action::Return(count as i64))
    }

    fn submit(&mut self, call: &mut Call, context: u64, entry: Ptr<u64>) -> Handled {
        if !self.completions.contains_key(&(call.process, context)) {
            return Err(Errno::EINVAL);
        }
        let request_address = call.memory.read(entry)?;
        let request: iocb = call.memory.read(Ptr::new(request_address))?;
        let action = self.execute_request(call, &request)?;
        if let Action::Return(result) = action {
            let event = IoEvent { data: request.aio_data, request_address, result, second_result: 0 };
            self.completions.entry((call.process, context)).or_default().push_back(event);
            if request.aio_flags & IOCB_FLAG_RESFD != 0 {
                let eventfd = self.descriptor(call, request.aio_resfd.cast_signed())?;
                nix::unistd::write(eventfd, &1u64.to_le_bytes())?;
            }
            self.wake_collectors(call, context);
        }
        Ok(action)
    }

    /// Makes the ordinary system call that does the same as the request.
    fn execute_request(&mut self, call: &mut Call, request: &iocb) -> Handled {
        let file = self.file(call, request.aio_fildes.cast_signed())?;
        // Other files could block.
        if !matches!(file.kind, libc::S_IFREG | libc::S_IFDIR) {
            return Err(Errno::EINVAL);
        }
        let number = match request.aio_lio_opcode {
            IOCB_CMD_PREAD | IOCB_CMD_PREADV => nr::preadv2,
            IOCB_CMD_PWRITE | IOCB_CMD_PWRITEV => nr::pwritev2,
            IOCB_CMD_FSYNC | IOCB_CMD_FDSYNC => nr::fsync,
            _ => return Err(Errno::EINVAL),
        };
        let mut parts = Ptr::new(request.aio_buf);
        let mut count = request.aio_nbytes;
        if matches!(request.aio_lio_opcode, IOCB_CMD_PREAD | IOCB_CMD_PWRITE) {
            // Only the calls for vectors take flags, so the buffer becomes a vector with one part.
            let start = std::ptr::without_provenance_mut(request.aio_buf as usize);
            parts = Ptr::new(SCRATCH);
            count = 1;
            call.memory.write(parts, iovec { iov_base: start, iov_len: request.aio_nbytes as usize })?;
        }
        // With this flag, the result would depend on the page cache of the machine.
        let flags = request.aio_rw_flags & !libc::RWF_NOWAIT;
        let offset = request.aio_offset.cast_unsigned();
        let offset_high = 0;
        let arguments = [request.aio_fildes.into(), parts.address, count, offset, offset_high, flags as u64];

        let is_write = number == nr::pwritev2;
        if is_write {
            self.metadata.note_write(file.id, self.wall_time(call.host));
        }
        if number == nr::fsync || (is_write && is_synchronous(&file, flags)) {
            return self.timed_sync(call, |supervisor, call| supervisor.execute(call, number, &arguments));
        }
        let result = self.execute(call, number, &arguments)?;
        // Linux checks the access mode before it accepts a request.
        if result == raw_error(Errno::EBADF) {
            return Err(Errno::EBADF);
        }
        Ok(Action::Return(result))
    }

    fn wake_collectors(&mut self, call: &Call, context: u64) {
        self.wake_all(|waiting, _| {
            let [awaited_context, ..] = waiting.registers.arguments();
            waiting.number == nr::io_getevents && waiting.process == call.process && awaited_context == context
        });
    }
}
