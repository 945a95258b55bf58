//! select(2), by means of poll(2).

use std::os::fd::RawFd;

use nix::Result;
use nix::errno::Errno;
use nix::libc::{self, timespec, timeval};
use nix::poll::PollFlags;
use rashomon_core::Time;
use rashomon_tracee::procfs;

use super::poll::{Interest, wait_for_files};
use super::time::MIN_SLEEP;
use super::time_structs::TimeStruct;
use super::{Action, Call, Handled, Ptr, SignalSet, Supervisor};
use crate::engine::clock::after;

/// An `fd_set` of any length: words with one bit for each descriptor.
type SetPtr = Ptr<u64>;
const WORD_BITS: usize = u64::BITS as usize;

/// The event that each of the three sets stands for.
const EVENTS: [PollFlags; 3] = [PollFlags::POLLIN, PollFlags::POLLOUT, PollFlags::POLLPRI];

impl Supervisor {
    pub(super) fn select(
        &mut self,
        call: &mut Call,
        count: i32,
        readable: SetPtr,
        writable: SetPtr,
        exceptional: SetPtr,
        timeout: Ptr<timeval>,
    ) -> Handled {
        let until = match call.memory.read_optional(timeout)? {
            Some(timeout) => after(call.started_at, carry_seconds(timeout).to_duration()?),
            None => Time::MAX,
        };
        self.select_sets(call, count, [readable, writable, exceptional], timeout, until, Ptr::NULL)
    }

    /// The last argument points to a struct that starts with the address of the signal mask.
    pub(super) fn pselect6(
        &mut self,
        call: &mut Call,
        count: i32,
        readable: SetPtr,
        writable: SetPtr,
        exceptional: SetPtr,
        timeout: Ptr<timespec>,
        mask_address: Ptr<u64>,
    ) -> Handled {
        let mask = call.memory.read_optional(mask_address)?.map_or(Ptr::NULL, Ptr::new);
        self.select_sets(call, count, [readable, writable, exceptional], timeout, call.deadline(timeout)?, mask)
    }

    fn select_sets<T: TimeStruct>(
        &mut self,
        call: &Call,
        count: i32,
        sets: [SetPtr; 3],
        timeout: Ptr<T>,
        mut until: Time,
        mask: Ptr<SignalSet>,
    ) -> Handled {
        let count = effective_count(call, count)?;
        let interests = read_sets(call, sets, count)?;
        // Without descriptors, the call is a sleep.
        if count == 0 && until > call.started_at {
            until = until.max(after(call.started_at, MIN_SLEEP));
        }

        let polled = self.poll_files(call, &interests);
        if polled.events.contains(&PollFlags::POLLNVAL) {
            return Err(Errno::EBADF);
        }
        let mut ready = Vec::new();
        for (interest, found) in interests.into_iter().zip(polled.events) {
            if is_selected(interest.events, found) {
                ready.push(interest);
            }
        }
        let action = if ready.is_empty() && self.clock.now() < until {
            wait_for_files(call, polled.files, until, mask)?
        } else {
            write_sets(call, sets, count, &ready)?;
            Action::Return(ready.len() as i64)
        };
        self.update_timeout(call, &action, timeout, until);
        Ok(action)
    }
}

/// Only select(2) accepts a second or more in the fraction.
fn carry_seconds(time: timeval) -> timeval {
    const US_PER_SECOND: i64 = 1_000_000;
    timeval { tv_sec: time.tv_sec.saturating_add(time.tv_usec / US_PER_SECOND), tv_usec: time.tv_usec % US_PER_SECOND }
}

/// Programs pass their limit of descriptors with a small set. Linux stops at the end of their table.
fn effective_count(call: &Call, count: i32) -> Result<usize> {
    let count = usize::try_from(count).map_err(|_| Errno::EINVAL)?;
    if count <= libc::FD_SETSIZE {
        return Ok(count);
    }
    let status = procfs::read(format!("/proc/{}/status", call.thread));
    let table_size = procfs::value(&status, "FDSize").and_then(|size| size.parse().ok());
    Ok(count.min(table_size.unwrap_or(count)))
}

/// An error makes a file readable and writable. A hang-up only makes it readable.
fn is_selected(wanted: PollFlags, found: PollFlags) -> bool {
    match wanted {
        PollFlags::POLLIN => !found.is_empty(),
        PollFlags::POLLOUT => found.intersects(PollFlags::POLLOUT | PollFlags::POLLERR),
        _ => found.contains(PollFlags::POLLPRI),
    }
}

fn read_sets(call: &Call, sets: [SetPtr; 3], count: usize) -> Result<Vec<Interest>> {
    let mut interests = Vec::new();
    for (set, events) in sets.into_iter().zip(EVENTS) {
        if set.is_null() {
            continue;
        }
        let words = call.memory.read_array(set, count.div_ceil(WORD_BITS))?;
        for fd in 0..count {
            if words[fd / WORD_BITS] & (1 << (fd % WORD_BITS)) != 0 {
                interests.push(Interest { fd: fd as RawFd, events });
            }
        }
    }
    Ok(interests)
}

fn write_sets(call: &Call, sets: [SetPtr; 3], count: usize, ready: &[Interest]) -> Result<()> {
    for (set, events) in sets.into_iter().zip(EVENTS) {
        let mut words = vec![0; count.div_ceil(WORD_BITS)];
        for interest in ready.iter().filter(|interest| interest.events == events) {
            let fd = interest.fd as usize;
            words[fd / WORD_BITS] |= 1 << (fd % WORD_BITS);
        }
        call.memory.write_array(set, &words)?;
    }
    Ok(())
}
