//! Which thread runs next. A thread that can run does so after a short random delay, so the seed decides the order.

use std::os::fd::AsFd;
use std::time::Duration;

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::unistd::Pid;
use rashomon_core::Time;

use super::Supervisor;
use super::calls::{Call, Wait};
use super::clock::after;
use super::random::Purpose;
use crate::HostId;

/// A thread that never waits lets time pass after this many system calls.
const CALLS_PER_TURN: u32 = 256;
const TURN: Duration = Duration::from_micros(100);
const MAX_TURNS: u32 = 100;
const MAX_READS_LEFT: u64 = 100;

impl Supervisor {
    /// Replaces the time at which a thread runs.
    pub(super) fn schedule(&mut self, id: Pid, at: Time) {
        let Some(thread) = self.threads.get_mut(&id) else { return };
        self.queue.remove(&(std::mem::replace(&mut thread.runs_at, at), id));
        if at != Time::MAX {
            self.queue.insert((at, id));
        }
    }

    /// When a thread runs that can run at this time.
    pub(super) fn soon_after(&mut self, host: HostId, time: Time) -> Time {
        if time == Time::MAX {
            time
        } else {
            after(time, self.random.duration(host, Purpose::Scheduling, self.random.max_wake_up))
        }
    }

    /// Lets a thread that waits try its call again. That is always correct, since a call that can't finish waits again.
    pub(super) fn wake(&mut self, id: Pid) {
        self.wake_after(id, Duration::ZERO);
    }

    pub(super) fn wake_after(&mut self, id: Pid, delay: Duration) {
        let Some(thread) = self.threads.get_mut(&id).filter(|thread| thread.wait.is_some()) else { return };
        thread.wait.take_if(|_| delay.is_zero());
        let (host, runs_at) = (thread.host, thread.runs_at);
        self.polling.remove(&id);
        let soon = self.soon_after(host, after(self.clock.now(), delay));
        self.schedule(id, soon.min(runs_at));
    }

    pub(super) fn wake_all(&mut self, wants: impl Fn(&Call, &Wait) -> bool) {
        let waiting = self.threads.values().filter_map(|thread| Some((thread.call.as_deref()?, thread.wait.as_ref()?)));
        for id in Vec::from_iter(waiting.filter(|(call, wait)| wants(call, wait)).map(|(call, _)| call.thread)) {
            self.wake(id);
        }
    }

    pub(super) fn block(&mut self, mut call: Box<Call>, wait: Wait) {
        let (id, at) = (call.thread, self.soon_after(call.host, wait.until));
        let Some(thread) = self.threads.get_mut(&id) else { return };
        if !wait.files.is_empty() {
            self.polling.insert(id);
        }
        call.has_waited = true;
        (thread.call, thread.wait, thread.busy_calls) = (Some(call), Some(wait), 0);
        self.schedule(id, at);
    }

    /// Until when a thread must let others run before it makes a new call; `None` if it continues.
    pub(super) fn preemption(&mut self, id: Pid) -> Option<Time> {
        let now = self.clock.now();
        if self.paused_until(id).is_some() {
            return Some(now);
        }
        let thread = self.threads.get_mut(&id)?;
        thread.busy_calls += 1;
        let (host, calls, switch_per_mille) = (thread.host, thread.busy_calls, self.random.switch_per_mille);
        if calls.is_multiple_of(CALLS_PER_TURN) {
            return Some(after(now, TURN * (calls / CALLS_PER_TURN).min(MAX_TURNS)));
        }
        if let Some(delay) = self.starve(id, host) {
            self.host_mut(host).starved += 1;
            return Some(after(now, delay));
        }
        // The first host watches the others, and is not under test.
        let is_observer = host == HostId::FIRST && self.hosts.len() > 1;
        let switches = !is_observer && self.random.of(host, Purpose::Scheduling).per_mille(switch_per_mille);
        switches.then(|| self.soon_after(host, now))
    }

    /// For how long a fault holds back the thread now. Half of the time it lets the thread go on until a later read of the clock:
    /// programs measure their steps, so that is often between two steps that have no system call between them.
    fn starve(&mut self, id: Pid, host: HostId) -> Option<Duration> {
        let (starvation, thread) = (self.host(host).starvation, self.threads.get_mut(&id)?);
        let is_due = thread.reads_left.take_if(|left| *left == 0).is_some();
        let (starvation, rng) = (starvation?, self.random.of(host, Purpose::Scheduling));
        if !is_due && !rng.per_mille(starvation.per_mille.into()) {
            return None;
        }
        if !is_due && thread.reads_left.is_none() && rng.chance(50) {
            thread.reads_left = Some(rng.between(0, MAX_READS_LEFT));
            return None;
        }
        Some(self.random.duration(host, Purpose::Scheduling, starvation.max_delay))
    }

    /// `None` if the thread may run now.
    pub(super) fn paused_until(&self, id: Pid) -> Option<Time> {
        let thread = self.threads.get(&id)?;
        let host = self.host(thread.host);
        let is_paused = self.processes.get(&thread.process)?.is_stopped;
        if is_paused { Some(Time::MAX) } else { host.continues_at.filter(|at| *at > self.clock.now()) }
    }

    /// A pause has ended. Threads that are still paused will notice it.
    pub(super) fn release_held(&mut self) {
        for id in std::mem::take(&mut self.held) {
            let Some(host) = self.threads.get(&id).map(|thread| thread.host) else { continue };
            let at = self.soon_after(host, self.clock.now());
            self.schedule(id, at);
        }
    }

    /// Wakes the threads whose files are ready, and notices sockets that were closed.
    pub(super) fn wake_pollers(&mut self) {
        let (mut files, mut owners) = (vec![PollFd::new(self.network.closed_sockets(), PollFlags::POLLIN)], vec![None]);
        for id in &self.polling {
            for (file, events) in self.threads[id].wait.iter().flat_map(|wait| &wait.files) {
                files.push(PollFd::new(file.as_fd(), *events));
                owners.push(Some(*id));
            }
        }
        if poll_now(&mut files) == 0 {
            return;
        }
        let ready =
            Vec::from_iter(files.iter().zip(owners).filter(|(file, _)| file.any() != Some(false)).map(|(_, id)| id));
        for owner in ready {
            match owner {
                Some(id) => self.wake(id),
                None => {
                    self.network.now = self.clock.now();
                    self.network.handle_closed_sockets();
                }
            }
        }
    }
}

/// Returns the number of files that are ready.
pub(super) fn poll_now(files: &mut [PollFd<'_>]) -> i32 {
    loop {
        match poll(files, PollTimeout::ZERO) {
            Err(Errno::EINTR) => {}
            result => return result.unwrap_or(0),
        }
    }
}
