//! poll(2). The supervisor polls copies of the descriptors.

use std::os::fd::{AsFd, RawFd};

use nix::libc::{POLLRDHUP, pollfd, timespec};
use nix::poll::{PollFd, PollFlags};
use rashomon_core::Time;

use super::descriptors::is_signalfd;
use super::time_structs::TimeStruct;
use super::{Action, Call, Handled, OnSignal, Ptr, SharedFd, SignalSet, Supervisor, Wait};
use crate::engine::scheduler::poll_now;

/// A descriptor of a program, and the events that the program waits for.
#[derive(Clone, Copy)]
pub(super) struct Interest {
    pub(super) fd: RawFd,
    pub(super) events: PollFlags,
}

pub(super) struct Polled {
    /// The events that were found, for each interest.
    pub(super) events: Vec<PollFlags>,
    /// What to wait for if there are none.
    pub(super) files: Vec<(SharedFd, PollFlags)>,
}

impl Supervisor {
    pub(super) fn poll(&mut self, call: &mut Call, array: Ptr<pollfd>, count: u32, timeout_ms: i32) -> Handled {
        self.poll_until(call, array, count, call.deadline_in_ms(timeout_ms), Ptr::NULL)
    }

    pub(super) fn ppoll(
        &mut self,
        call: &mut Call,
        array: Ptr<pollfd>,
        count: u32,
        timeout: Ptr<timespec>,
        mask: Ptr<SignalSet>,
    ) -> Handled {
        let until = call.deadline(timeout)?;
        let action = self.poll_until(call, array, count, until, mask)?;
        self.update_timeout(call, &action, timeout, until);
        Ok(action)
    }

    /// Replaces the timeout by the remaining time, if the call ends with this action.
    pub(super) fn update_timeout<T: TimeStruct>(&mut self, call: &Call, action: &Action, timeout: Ptr<T>, until: Time) {
        let is_ending = match action {
            Action::Wait(wait) => wait.on_signal == OnSignal::Fail && self.is_interrupted(call, wait),
            Action::Return(_) | Action::Pass => true,
        };
        if is_ending {
            // Linux accepts a timeout in read-only memory.
            let _ = call.memory.write(timeout, T::from_ns(until.0.saturating_sub(self.clock.now().0)));
        }
    }

    fn poll_until(
        &mut self,
        call: &Call,
        array: Ptr<pollfd>,
        count: u32,
        until: Time,
        mask: Ptr<SignalSet>,
    ) -> Handled {
        let mut entries = call.memory.read_array(array, count as usize)?;
        let interest = |entry: &pollfd| Interest { fd: entry.fd, events: PollFlags::from_bits_retain(entry.events) };
        let interests: Vec<Interest> = entries.iter().map(interest).collect();
        let polled = self.poll_files(call, &interests);
        let ready = polled.events.iter().filter(|found| !found.is_empty()).count();
        if ready == 0 && self.clock.now() < until {
            return wait_for_files(call, polled.files, until, mask);
        }
        for (entry, found) in entries.iter_mut().zip(polled.events) {
            entry.revents = found.bits();
        }
        call.memory.write_array(array, &entries)?;
        Ok(Action::Return(ready as i64))
    }

    /// Negative descriptors are ignored.
    pub(super) fn poll_files(&mut self, call: &Call, interests: &[Interest]) -> Polled {
        let has_signal = self.has_signalfd_input(call);
        let has_hidden_events = self.network.has_hidden_events(call.host);
        let mut events = vec![PollFlags::empty(); interests.len()];
        let mut files = Vec::new();
        // For each file, the index of its interest.
        let mut indexes = Vec::new();
        for (index, interest) in interests.iter().enumerate() {
            if interest.fd < 0 {
                continue;
            }
            if has_hidden_events && let Some(found) = self.hidden_events(call, interest.fd) {
                events[index] = found & (interest.events | PollFlags::POLLERR | PollFlags::POLLHUP);
                continue;
            }
            match self.descriptor(call, interest.fd) {
                Ok(file) if has_signal && is_signalfd(&file) => events[index] = interest.events & PollFlags::POLLIN,
                Ok(file) => {
                    files.push((file, interest.events));
                    indexes.push(index);
                }
                Err(_) => events[index] = PollFlags::POLLNVAL,
            }
        }

        let mut entries: Vec<_> = files.iter().map(|(file, wanted)| PollFd::new(file.as_fd(), *wanted)).collect();
        poll_now(&mut entries);
        for (entry, &index) in entries.iter().zip(&indexes) {
            events[index] = found_events(entry, interests[index].events);
        }
        // select(2) may ignore a hang-up, which must not end its wait again and again.
        let quiet = files.into_iter().zip(indexes).filter(|(_, index)| events[*index].is_empty());
        let files = quiet.map(|(file, _)| file).collect();
        Polled { events, files }
    }

    fn hidden_events(&mut self, call: &Call, fd: RawFd) -> Option<PollFlags> {
        let id = self.simulated_socket(call, fd).ok()??;
        self.network.socket(id).hidden_events()
    }
}

/// `nix` returns no events if POLLRDHUP is among them, so the others need another call.
fn found_events(entry: &PollFd<'_>, wanted: PollFlags) -> PollFlags {
    entry.revents().unwrap_or_else(|| {
        let mut known = [PollFd::new(entry.as_fd(), wanted & PollFlags::all())];
        poll_now(&mut known);
        known[0].revents().unwrap_or(PollFlags::empty()) | PollFlags::from_bits_retain(POLLRDHUP)
    })
}

/// `mask` has the signals that are blocked meanwhile, or is null.
pub(super) fn wait_for_files(
    call: &Call,
    files: Vec<(SharedFd, PollFlags)>,
    until: Time,
    mask: Ptr<SignalSet>,
) -> Handled {
    let signal_mask = call.memory.read_optional(mask)?;
    // Only the kernel can run a signal handler with a temporary mask.
    let on_signal = if signal_mask.is_some() { OnSignal::Pass } else { OnSignal::Fail };
    Ok(Action::Wait(Wait { files, signal_mask, ..Wait::until(until, on_signal) }))
}
