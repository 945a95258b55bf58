//! Linux AIO, see io_submit(2). A read, a write or a sync is complete when it has been submitted, as it is in Linux without
//! `O_DIRECT`. A poll that has to wait is repeated whenever the program asks for results.

use std::collections::VecDeque;

use nix::errno::Errno;
use nix::libc::{self, iocb, iovec, timespec};
use nix::poll::PollFlags;

use super::poll::Interest;
use super::storage::is_synchronous;
use super::{Action, Call, DONE, Handled, OnSignal, Ptr, SharedFd, Supervisor, Wait, nr, raw_error};
use crate::engine::clock::SCRATCH;
use crate::sys::IoEvent;

/// The requests of a context whose results were not collected yet.
#[derive(Default)]
pub(in crate::engine) struct Completions {
    results: VecDeque<IoEvent>,
    /// In the order of their submission.
    polls: Vec<WaitingPoll>,
}

struct WaitingPoll {
    interest: Interest,
    /// It still lacks its result.
    event: IoEvent,
}

const MAX_CONTEXTS: u64 = 4096;

// From `linux/aio_abi.h`, which `libc` does not cover.
const IOCB_CMD_PREAD: u16 = 0;
const IOCB_CMD_PWRITE: u16 = 1;
const IOCB_CMD_FSYNC: u16 = 2;
const IOCB_CMD_FDSYNC: u16 = 3;
const IOCB_CMD_POLL: u16 = 5;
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
        self.completions.insert((call.process, context), Completions::default());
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
        let files = self.repeat_polls(call, context)?;
        let now = self.clock.now();
        let results = &mut self.completions_of(call, context)?.results;
        if results.len() < min && now < until {
            return Ok(Action::Wait(Wait { files, ..Wait::until(until, OnSignal::Fail) }));
        }
        let count = results.len().min(max);
        let events: Vec<IoEvent> = results.drain(..count).collect();
        call.memory.write_array(target, &events)?;
        Ok(Action::Return(count as i64))
    }

    /// Only a poll can still be in progress. As in Linux, its result arrives like any other.
    pub(super) fn io_cancel(&mut self, call: &mut Call, context: u64, request_address: u64) -> Handled {
        self.repeat_polls(call, context)?;
        let Completions { results, polls } = self.completions_of(call, context)?;
        let index = polls.iter().position(|poll| poll.event.request_address == request_address).ok_or(Errno::EINVAL)?;
        results.push_back(polls.remove(index).event);
        self.wake_collectors(call, context);
        Err(Errno::EINPROGRESS)
    }

    fn completions_of(&mut self, call: &Call, context: u64) -> Result<&mut Completions, Errno> {
        self.completions.get_mut(&(call.process, context)).ok_or(Errno::EINVAL)
    }

    /// Completes the polls whose files are ready. Returns what the others wait for.
    fn repeat_polls(&mut self, call: &Call, context: u64) -> Result<Vec<(SharedFd, PollFlags)>, Errno> {
        let interests = Vec::from_iter(self.completions_of(call, context)?.polls.iter().map(|poll| poll.interest));
        if interests.is_empty() {
            return Ok(Vec::new());
        }
        let polled = self.poll_files(call, &interests);
        let Completions { results, polls } = self.completions_of(call, context)?;
        for (poll, found) in std::mem::take(polls).into_iter().zip(polled.events) {
            if found.is_empty() {
                polls.push(poll);
            } else {
                results.push_back(IoEvent { result: found.bits().into(), ..poll.event });
            }
        }
        Ok(polled.files)
    }

    fn submit(&mut self, call: &mut Call, context: u64, entry: Ptr<u64>) -> Handled {
        if !self.completions.contains_key(&(call.process, context)) {
            return Err(Errno::EINVAL);
        }
        let request_address = call.memory.read(entry)?;
        let request: iocb = call.memory.read(Ptr::new(request_address))?;
        let event = IoEvent { data: request.aio_data, request_address, result: 0, second_result: 0 };
        let action = if request.aio_lio_opcode == IOCB_CMD_POLL {
            let interest = self.interest_of(call, &request)?;
            let found = self.poll_files(call, &[interest]).events[0];
            if found.is_empty() {
                return self.add_waiting_poll(call, context, &request, WaitingPoll { interest, event });
            }
            Action::Return(found.bits().into())
        } else {
            self.execute_request(call, &request)?
        };
        if let Action::Return(result) = action {
            self.completions_of(call, context)?.results.push_back(IoEvent { result, ..event });
            if request.aio_flags & IOCB_FLAG_RESFD != 0 {
                let eventfd = self.descriptor(call, request.aio_resfd.cast_signed())?;
                nix::unistd::write(eventfd, &1u64.to_le_bytes())?;
            }
            self.wake_collectors(call, context);
        }
        Ok(action)
    }

    fn interest_of(&mut self, call: &Call, poll: &iocb) -> Result<Interest, Errno> {
        let fd = poll.aio_fildes.cast_signed();
        self.descriptor(call, fd)?;
        let events = u16::try_from(poll.aio_buf).map_err(|_| Errno::EINVAL)?;
        if poll.aio_offset != 0 || poll.aio_nbytes != 0 || poll.aio_rw_flags != 0 {
            return Err(Errno::EINVAL);
        }
        Ok(Interest { fd, events: PollFlags::from_bits_retain(events.cast_signed()) })
    }

    fn add_waiting_poll(&mut self, call: &Call, context: u64, request: &iocb, poll: WaitingPoll) -> Handled {
        // Nothing would signal the eventfd while the program waits for that instead of the results.
        if request.aio_flags & IOCB_FLAG_RESFD != 0 {
            return Err(Errno::EINVAL);
        }
        self.completions_of(call, context)?.polls.push(poll);
        // They must also wait for this file.
        self.wake_collectors(call, context);
        DONE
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
