//! Which thread runs next. A thread that can run does so after a short random delay, so the seed decides the order.

use std::os::fd::AsFd;
use std::time::Duration;

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::unistd::Pid;
use rashomon_control::HostId;
use rashomon_core::Time;

use super::Supervisor;
use super::calls::{Call, Wait, nr};
use super::clock::after;
use super::random::Purpose;

/// A thread that never waits lets time pass after this many system calls.
pub(super) const CALLS_PER_TURN: u32 = 256;
/// The pause after its first turn. Each further turn adds as much, up to [`MAX_TURNS`] times.
const PAUSE_PER_TURN: Duration = Duration::from_micros(100);
const MAX_TURNS: u32 = 100;

/// What waits for a file.
enum Poller {
    Network,
    Thread(Pid),
}

impl Supervisor {
    /// Replaces the time at which a thread runs. [`Time::MAX`] removes it from the queue.
    pub(super) fn schedule(&mut self, id: Pid, at: Time) {
        let Some(thread) = self.threads.get_mut(&id) else { return };
        let was_queued = self.queue.remove(&(thread.runs_at, id));
        assert_eq!(was_queued, thread.runs_at != Time::MAX, "thread {id} is missing from the queue");
        thread.runs_at = at;
        if at != Time::MAX {
            self.queue.insert((at, id));
        }
    }

    /// When a thread runs that can run at this time.
    pub(super) fn soon_after(&mut self, host: HostId, time: Time) -> Time {
        if time == Time::MAX {
            return time;
        }
        let delay = self.random.duration(host, Purpose::Scheduling, self.random.max_wake_up);
        after(time, delay)
    }

    /// Lets a thread that waits try its call again. That is always correct, since a call that can't finish waits again.
    pub(super) fn wake(&mut self, id: Pid) {
        self.wake_after(id, Duration::ZERO);
    }

    pub(super) fn wake_after(&mut self, id: Pid, delay: Duration) {
        let Some(thread) = self.threads.get_mut(&id).filter(|thread| thread.wait.is_some()) else { return };
        // With a delay the thread still counts as waiting, so that another event can wake it sooner.
        if delay.is_zero() {
            thread.wait = None;
        }
        let host = thread.host;
        let runs_at = thread.runs_at;
        self.polling.remove(&id);
        let soon = self.soon_after(host, after(self.clock.now(), delay));
        self.schedule(id, soon.min(runs_at));
    }

    pub(super) fn wake_all(&mut self, should_wake: impl Fn(&Call, &Wait) -> bool) {
        let mut woken = Vec::new();
        for thread in self.threads.values() {
            if let Some(call) = &thread.call
                && let Some(wait) = &thread.wait
                && should_wake(call, wait)
            {
                woken.push(call.thread);
            }
        }
        for id in woken {
            self.wake(id);
        }
    }

    /// Keeps the thread stopped in its call until it is woken, or until its deadline.
    pub(super) fn block(&mut self, mut call: Box<Call>, wait: Wait) {
        let runs_at = if wait.has_wake_up_delay { self.soon_after(call.host, wait.until) } else { wait.until };
        let Some(thread) = self.threads.get_mut(&call.thread) else { return };
        if !wait.files.is_empty() {
            self.polling.insert(call.thread);
        }
        thread.wait = Some(wait);
        thread.busy_calls = 0;
        if call.number != nr::sched_yield {
            thread.yields = 0;
        }
        call.has_waited = true;
        self.postpone(call, runs_at);
    }

    /// Lets the thread try its call at this time.
    pub(super) fn postpone(&mut self, call: Box<Call>, until: Time) {
        self.assert_has_turn(call.thread);
        self.schedule(call.thread, until);
        if let Some(thread) = self.threads.get_mut(&call.thread) {
            assert!(thread.call.is_none(), "thread {} is in two system calls", call.thread);
            thread.call = Some(call);
        }
    }

    /// Until when a thread must let others run before it makes a new call; `None` if it continues.
    pub(super) fn preemption(&mut self, id: Pid) -> Option<Time> {
        let now = self.clock.now();
        self.count_steps(id, 1);
        if self.paused_until(id).is_some() {
            // The thread is paused when it gets its next turn.
            return Some(now);
        }
        let thread = self.threads.get_mut(&id)?;
        thread.busy_calls += 1;
        if thread.busy_calls.is_multiple_of(CALLS_PER_TURN) {
            let turns = thread.busy_calls / CALLS_PER_TURN;
            let pause = PAUSE_PER_TURN * turns.min(MAX_TURNS);
            self.add_processor_time(id, pause);
            self.end_turn(id, CALLS_PER_TURN);
            return Some(after(now, pause));
        }
        let host = thread.host;
        let process = thread.process;
        if !self.is_under_test(host) {
            if process != self.first {
                self.network.traffic.note_system_call(self.processes.get(&process)?.ancestor);
            }
            return None;
        }
        let switch_per_mille = self.random.switch_per_mille;
        if self.random.stream(host, Purpose::Scheduling).per_mille(switch_per_mille) {
            return Some(self.soon_after(host, now));
        }
        None
    }

    /// `None` if the thread may run now.
    pub(super) fn paused_until(&self, id: Pid) -> Option<Time> {
        let thread = self.threads.get(&id)?;
        if self.processes.get(&thread.process)?.is_stopped {
            return Some(Time::MAX);
        }
        self.host(thread.host).continues_at.filter(|at| *at > self.clock.now())
    }

    /// Pauses or resumes processes, like SIGSTOP and SIGCONT. The kernel does not know of it.
    pub(super) fn set_stopped(&mut self, processes: &[Pid], is_stopped: bool) {
        for id in processes {
            if let Some(process) = self.processes.get_mut(id) {
                process.is_stopped = is_stopped;
            }
        }
        self.release_paused();
    }

    /// A pause has ended. Threads that are still paused will notice it.
    pub(super) fn release_paused(&mut self) {
        for id in std::mem::take(&mut self.paused) {
            let Some(host) = self.threads.get(&id).map(|thread| thread.host) else { continue };
            let at = self.soon_after(host, self.clock.now());
            self.schedule(id, at);
        }
    }

    /// Wakes the threads whose files are ready, and notices sockets that were closed.
    pub(super) fn wake_pollers(&mut self) {
        // This happens before each event, so one system call checks everything.
        let mut files = vec![PollFd::new(self.network.closed_sockets(), PollFlags::POLLIN)];
        let mut pollers = vec![Poller::Network];
        for id in &self.polling {
            let Some(wait) = &self.threads[id].wait else { continue };
            for (file, events) in &wait.files {
                files.push(PollFd::new(file.as_fd(), *events));
                pollers.push(Poller::Thread(*id));
            }
        }
        if poll_now(&mut files) == 0 {
            return;
        }
        let mut ready = Vec::new();
        for (file, poller) in files.iter().zip(pollers) {
            // `None` stands for an event that `nix` does not know, such as POLLRDHUP.
            if file.any().unwrap_or(true) {
                ready.push(poller);
            }
        }
        for poller in ready {
            match poller {
                Poller::Thread(id) => self.wake(id),
                Poller::Network => {
                    self.network.now = self.clock.now();
                    self.network.handle_closed_sockets();
                }
            }
        }
    }
}

/// Whether a file has one of these events, an error or a hang-up.
pub(super) fn is_ready(file: impl AsFd, events: PollFlags) -> bool {
    poll_now(&mut [PollFd::new(file.as_fd(), events)]) > 0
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
