//! Waiting for several files. The supervisor polls copies of their descriptors.

use std::os::fd::{AsFd, OwnedFd};
use std::time::Duration;

use nix::errno::Errno;
use nix::libc;
use nix::poll::{PollFd, PollFlags};
use rashomon_core::Time;

use super::time::MIN_SLEEP;
use super::{Action, Call, DONE, File, Handled, OnSignal, Wait, nr};
use crate::engine::Supervisor;
use crate::engine::clock::after;
use crate::engine::scheduler::poll_now;

pub(super) const SIGNALFD: &str = "anon_inode:[signalfd]";

/// The result of polling: the events of each descriptor, and how to wait for them.
struct Polled {
    events: Vec<PollFlags>,
    files: Vec<(OwnedFd, PollFlags)>,
}

impl Supervisor {
    pub(super) fn poll(&mut self, call: &mut Call) -> Handled {
        let (until, mask) = match call.number {
            nr::poll => (deadline_in_ms(call, 2), 0),
            _ => (call.deadline(call.args[2], 1)?, call.args[3]),
        };
        // Each `struct pollfd` has the descriptor, the wanted events and the found ones.
        let mut bytes = call.memory.read(call.args[0], call.args[1] as u32 as usize * 8)?;
        let entries = bytes.as_chunks_mut::<8>().0;
        let wanted = |[a, b, c, d, e, f, ..]: [u8; 8]| {
            (i32::from_le_bytes([a, b, c, d]), PollFlags::from_bits_retain(i16::from_le_bytes([e, f])))
        };
        let Polled { events, files } = self.poll_files(call, &Vec::from_iter(entries.iter().copied().map(wanted)));
        let count = events.iter().filter(|events| !events.is_empty()).count();
        if count == 0 && self.clock.now() < until {
            return wait(call, files, until, mask);
        }
        entries
            .iter_mut()
            .zip(events)
            .for_each(|(entry, events)| entry[6..].copy_from_slice(&events.bits().to_le_bytes()));
        call.memory.write(call.args[0], &bytes).map(|()| Action::Return(count as i64))
    }

    pub(super) fn select(&mut self, call: &mut Call) -> Handled {
        const EVENTS: [PollFlags; 3] = [PollFlags::POLLIN, PollFlags::POLLOUT, PollFlags::POLLPRI];
        let (mut count, timeout) = (usize::try_from(call.int(0)).map_err(|_| Errno::EINVAL)?, call.args[4]);
        if count > libc::FD_SETSIZE {
            // Programs pass their limit of descriptors with a small set. Linux stops at the end of their table.
            let status = std::fs::read_to_string(format!("/proc/{}/status", call.thread)).unwrap_or_default();
            let size = status.lines().find_map(|line| line.strip_prefix("FDSize:")?.trim().parse().ok());
            count = count.min(size.unwrap_or(count));
        }
        let (unit_ns, mask) = match call.args[5] {
            _ if call.number == nr::select => (1000, 0),
            0 => (1, 0),
            address => (1, call.memory.words::<1>(address)?[0]),
        };
        let (mut wanted, len) = (Vec::new(), count.div_ceil(64) * 8);
        for (address, events) in call.args[1..4].iter().zip(EVENTS).filter(|(address, _)| **address != 0) {
            let set = call.memory.read(*address, len)?;
            wanted.extend((0..count).filter(|fd| set[fd / 8] >> (fd % 8) & 1 == 1).map(|fd| (fd as i32, events)));
        }
        let mut until = call.deadline(timeout, unit_ns)?;
        if count == 0 && until > call.started_at {
            until = until.max(after(call.started_at, MIN_SLEEP));
        }
        let Polled { events, files } = self.poll_files(call, &wanted);
        if events.contains(&PollFlags::POLLNVAL) {
            return Err(Errno::EBADF);
        }
        let is_ready = |((_, wanted), found): &(&(i32, PollFlags), PollFlags)| match *wanted {
            PollFlags::POLLIN => !found.is_empty(),
            PollFlags::POLLOUT => found.intersects(PollFlags::POLLOUT | PollFlags::POLLERR),
            _ => found.contains(PollFlags::POLLPRI),
        };
        let ready = Vec::from_iter(wanted.iter().zip(events).filter(is_ready).map(|(wanted, _)| *wanted));
        if ready.is_empty() && self.clock.now() < until {
            return wait(call, files, until, mask);
        }
        for (address, events) in call.args[1..4].iter().zip(EVENTS) {
            let mut set = vec![0u8; len];
            ready
                .iter()
                .filter(|(_, found)| *found == events)
                .for_each(|(fd, _)| set[*fd as usize / 8] |= 1 << (fd % 8));
            call.memory.write(*address, &set)?;
        }
        call.write_duration(timeout, until.0.saturating_sub(self.clock.now().0), unit_ns)?;
        Ok(Action::Return(ready.len() as i64))
    }

    pub(super) fn epoll_wait(&mut self, call: &mut Call) -> Handled {
        let until =
            if call.number == nr::epoll_pwait2 { call.deadline(call.args[3], 1)? } else { deadline_in_ms(call, 3) };
        let mask = if call.number == nr::epoll_wait { 0 } else { call.args[4] };
        let is_over = self.clock.now() >= until;
        let has_signal = self.has_signalfd_input(call);
        if has_signal || call.is_executed {
            match self.execute(call, nr::epoll_wait, [call.args[0], call.args[1], call.args[2], 0, 0, 0])? {
                0 if !is_over => {}
                result => return Ok(Action::Return(result)),
            }
        }
        let files = vec![(self.descriptor(call, call.int(0))?, PollFlags::POLLIN)];
        match () {
            () if call.is_executed => wait(call, files, until, 0),
            () if poll_now(&mut [PollFd::new(files[0].0.as_fd(), PollFlags::POLLIN)]) > 0 => Ok(Action::Pass),
            () if is_over => DONE,
            () => wait(call, files, until, mask),
        }
    }

    /// Negative descriptors are ignored.
    fn poll_files(&mut self, call: &Call, wanted: &[(i32, PollFlags)]) -> Polled {
        let (mut events, mut files, mut indexes) = (vec![PollFlags::empty(); wanted.len()], Vec::new(), Vec::new());
        let has_signal = self.has_signalfd_input(call);
        for (index, (fd, wanted)) in wanted.iter().copied().enumerate().filter(|(_, (fd, _))| *fd >= 0) {
            match self.descriptor(call, fd) {
                Ok(file) if has_signal && File::path(&file) == SIGNALFD => events[index] = wanted & PollFlags::POLLIN,
                Ok(file) => {
                    files.push((file, wanted));
                    indexes.push(index);
                }
                Err(_) => events[index] = PollFlags::POLLNVAL,
            }
        }
        let mut polled = Vec::from_iter(files.iter().map(|(file, wanted)| PollFd::new(file.as_fd(), *wanted)));
        poll_now(&mut polled);
        // The wrapper does not know POLLRDHUP.
        let found = |(file, (_, wanted)): (&PollFd<'_>, &(OwnedFd, PollFlags))| {
            file.revents().unwrap_or(*wanted - PollFlags::POLLPRI)
        };
        indexes.into_iter().zip(polled.iter().zip(&files).map(found)).for_each(|(index, found)| events[index] = found);
        Polled { events, files }
    }
}

/// `mask` is the address of the signals that are blocked meanwhile, or null. Only the kernel can run a handler with them.
fn wait(call: &Call, files: Vec<(OwnedFd, PollFlags)>, until: Time, mask: u64) -> Handled {
    let (signal_mask, on_signal) =
        if mask == 0 { (None, OnSignal::Fail) } else { (Some(call.memory.words::<1>(mask)?[0]), OnSignal::Pass) };
    Ok(Action::Wait(Wait { files, signal_mask, ..Wait::until(until, on_signal) }))
}

fn deadline_in_ms(call: &Call, index: usize) -> Time {
    u64::try_from(call.int(index)).map_or(Time::MAX, |ms| after(call.started_at, Duration::from_millis(ms)))
}
