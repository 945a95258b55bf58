//! The thread that makes the system calls for the requests of a process, like the `iou-wrk` threads of Linux.
//!
//! It shares the memory and the descriptors of the process, but never runs its code. To the scheduler it is a thread that waits in a
//! call. So requests go on while the program is busy, and they pause and die with their process.

use std::collections::{BTreeSet, VecDeque};
use std::os::fd::AsFd;

use nix::Result;
use nix::errno::Errno;
use nix::libc;
use nix::poll::PollFd;
use nix::unistd::Pid;
use rashomon_core::Time;

use super::operation::Operation;
use super::request::{ActiveRequest, RequestId, Stage};
use super::system_call::ARGUMENT_AREA_BYTES;
use crate::engine::calls::descriptors::is_signalfd;
use crate::engine::calls::{Call, OnSignal, Wait, nr};
use crate::engine::scheduler::poll_now;
use crate::engine::stops::Watch;
use crate::engine::{Supervisor, Thread};

const THREAD_FLAGS: i32 =
    libc::CLONE_VM | libc::CLONE_FS | libc::CLONE_FILES | libc::CLONE_SIGHAND | libc::CLONE_THREAD;

pub(super) struct Worker {
    thread: Pid,
    /// The address of memory for the arguments of its calls.
    pub(super) argument_area: u64,
    /// The requests that have had no attempt yet, in their order.
    pub(super) new_requests: VecDeque<RequestId>,
}

impl Supervisor {
    pub(in crate::engine) fn worker_thread(&self, process: Pid) -> Option<Pid> {
        self.io_uring.workers.get(&process).map(|worker| worker.thread)
    }

    /// Whether the call stands for a request.
    pub(in crate::engine) fn is_of_worker(&self, call: &Call) -> bool {
        self.worker_thread(call.process) == Some(call.thread)
    }

    /// The turn of a worker. An error means that it has ended.
    pub(in crate::engine) fn run_worker(&mut self, mut worker: Box<Call>) -> Result<()> {
        let stopped_until = self.advance_requests(&mut worker, &[Stage::Inline, Stage::Queued, Stage::Running]);
        if self.unhandled.contains_key(&worker.thread) {
            return Err(Errno::ESRCH);
        }
        if let Some(until) = stopped_until {
            self.postpone(worker, until);
            return Ok(());
        }
        let mut wait = Wait::until(Time::MAX, OnSignal::Continue);
        for (_, active) in self.requests_of(worker.process) {
            wait.until = wait.until.min(active.wait.until);
            wait.files.extend(active.wait.files.iter().cloned());
        }
        self.block(worker, wait);
        Ok(())
    }

    /// The worker would keep a process alive whose own threads have all ended.
    pub(in crate::engine::calls) fn end_worker(&mut self, process: Pid) {
        let Some(mut worker) = self.call_of_worker(process) else { return };
        // The call does not return, which counts as an error.
        let _ = self.execute(&mut worker, nr::exit, &[]);
        self.handle_exits();
        self.release_rings_of(process);
    }

    /// Starts the worker if the process of the caller has none yet.
    pub(super) fn worker_of(&mut self, call: &mut Call) -> Result<&Worker> {
        if !self.io_uring.workers.contains_key(&call.process) {
            let worker = self.start_worker(call)?;
            self.io_uring.workers.insert(call.process, worker);
        }
        Ok(&self.io_uring.workers[&call.process])
    }

    pub(super) fn wake_worker(&mut self, process: Pid) {
        if let Some(thread) = self.worker_thread(process) {
            self.wake(thread);
        }
    }

    /// Does what Linux does before `io_uring_enter` returns. Programs rely on it, for example for the order of their sends.
    pub(super) fn advance_requests_inline(&mut self, process: Pid) {
        if let Some(mut worker) = self.call_of_worker(process) {
            self.advance_requests(&mut worker, &[Stage::Inline]);
            self.wake_worker(process);
        }
    }

    fn start_worker(&mut self, call: &mut Call) -> Result<Worker> {
        let protection = (libc::PROT_READ | libc::PROT_WRITE) as u64;
        let anonymous = (libc::MAP_PRIVATE | libc::MAP_ANONYMOUS) as u64;
        let area = self.execute_checked(call, nr::mmap, &[0, ARGUMENT_AREA_BYTES as u64, protection, anonymous])?;
        // All signals are blocked during each call after the first one, and the new thread inherits that.
        let id = self.execute_checked(call, nr::clone, &[THREAD_FLAGS as u64])?;
        let id = Pid::from_raw(id as i32);
        self.wait_for_stop(id, Watch::Thread)?;

        let mut registers = call.registers;
        // It has no stack, and must not seem to have that of the caller.
        registers.clear_stack();
        let idle_call = self.call_in_vdso(id, call.process, call.host, registers);
        let thread =
            Thread { call: Some(idle_call.into()), may_have_signals: true, ..Thread::new(call.process, call.host) };
        self.add_thread(id, thread);
        Ok(Worker { thread: id, argument_area: area.cast_unsigned(), new_requests: VecDeque::new() })
    }

    /// The worker is always stopped, so it can also make system calls during the turn of another thread.
    fn call_of_worker(&self, process: Pid) -> Option<Call> {
        let thread = self.threads.get(&self.worker_thread(process)?)?;
        Some(thread.call.as_ref()?.successor(self.clock.now()))
    }

    /// Attempts the requests in these stages that are ready, then the new ones, then the timeouts.
    /// Returns a time if the worker must do nothing until then.
    fn advance_requests(&mut self, worker: &mut Call, stages: &[Stage]) -> Option<Time> {
        let process = worker.process;
        let stopped_until = self.ready_requests(worker, stages).into_iter().find_map(|id| self.attempt(worker, id));
        loop {
            while let Some(id) = self.io_uring.workers.get_mut(&process)?.new_requests.pop_front() {
                self.attempt(worker, id);
            }
            // Completions and jumps of the clock can end a timeout early, so all of them get an attempt.
            let timeouts = self.requests_of(process).filter(|(_, active)| is_timeout(active));
            for (_, id) in BTreeSet::from_iter(timeouts.map(|(id, active)| (active.wait.until, id))) {
                self.attempt(worker, id);
            }
            if self.io_uring.workers.get(&process)?.new_requests.is_empty() {
                return stopped_until;
            }
        }
    }

    /// The requests whose waits have ended, except for timeouts. Those for streams keep their order.
    fn ready_requests(&mut self, worker: &Call, stages: &[Stage]) -> Vec<RequestId> {
        let has_signal = self.has_signalfd_input(worker);
        let mut ready = BTreeSet::new();
        let mut files = Vec::new();
        // For each file, the position and the id of its request.
        let mut owners = Vec::new();
        for (id, active) in self.requests_of(worker.process) {
            if !stages.contains(&active.stage) || is_timeout(active) {
                continue;
            }
            let position = if active.stage == Stage::Inline { Time::ZERO } else { active.wait.until };
            let gets_signal = has_signal && active.file.as_ref().is_some_and(|file| is_signalfd(&file.fd));
            if active.wait.until <= self.clock.now() || gets_signal {
                ready.insert((position, id));
            }
            for (file, events) in &active.wait.files {
                files.push(PollFd::new(file.as_fd(), *events));
                owners.push((position, id));
            }
        }
        poll_now(&mut files);
        for (file, owner) in files.iter().zip(owners) {
            // `None` stands for an event that `nix` does not know, such as POLLRDHUP.
            if file.any().unwrap_or(true) {
                ready.insert(owner);
            }
        }
        ready.into_iter().map(|(_, id)| id).collect()
    }

    pub(super) fn requests_of(&self, process: Pid) -> impl Iterator<Item = (RequestId, &ActiveRequest)> {
        let all = self.io_uring.requests.iter().map(|(id, active)| (*id, active));
        all.filter(move |(_, active)| active.request.process == process)
    }
}

fn is_timeout(active: &ActiveRequest) -> bool {
    matches!(active.request.operation, Operation::Timeout(_))
}
