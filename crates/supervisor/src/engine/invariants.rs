//! Assertions about the scheduler. They hold whatever the programs do, and are also active in release builds.
//!
//! A thread that the supervisor forgets looks like a server that hangs. So a broken invariant panics instead: the run then has no
//! [`Report`](crate::Report), and ends with an error of Rashomon and without a verdict.

use std::collections::BTreeSet;

use nix::unistd::Pid;
use rashomon_core::Time;

use super::Supervisor;
use super::calls::{FutexWaiter, nr};

/// A check of all threads takes longer than an event, but a lost thread stays lost until the next one.
const EVENTS_PER_CHECK: u64 = 4096;

impl Supervisor {
    /// Only one thread runs at a time. During its turn, others only make system calls for the supervisor.
    #[track_caller]
    pub(super) fn assert_has_turn(&self, id: Pid) {
        assert_eq!(self.turn, Some(id), "a thread runs outside of its turn");
    }

    /// The thread is about to execute its own code, so it must have finished its last system call.
    #[track_caller]
    pub(super) fn assert_can_run(&self, id: Pid) {
        self.assert_has_turn(id);
        let is_in_call = self.threads.get(&id).is_some_and(|thread| thread.call.is_some() || thread.wait.is_some());
        assert!(!is_in_call, "thread {id} runs although its system call has no result");
    }

    /// Nothing would ever remove another entry from the queue.
    pub(super) fn assert_is_due(&self, id: Pid, due_at: Time) {
        let runs_at = self.threads.get(&id).map(|thread| thread.runs_at);
        assert_eq!(runs_at, Some(due_at), "the queue has a stale entry of thread {id}");
    }

    /// Checks all threads from time to time. It must be called between two events.
    pub(super) fn count_event(&mut self) {
        self.handled_events += 1;
        if self.handled_events.is_multiple_of(EVENTS_PER_CHECK) {
            self.assert_no_thread_is_lost();
        }
    }

    /// Each thread that waits is in the tables through which it is woken. It must be called between two events.
    pub(super) fn assert_no_thread_is_lost(&self) {
        let futex_waiters = BTreeSet::from_iter(self.futexes.iter().map(FutexWaiter::thread));
        for (id, thread) in &self.threads {
            let is_queued = self.queue.contains(&(thread.runs_at, *id));
            assert!(is_queued || thread.runs_at == Time::MAX, "thread {id} is missing from the queue");

            let Some(wait) = &thread.wait else { continue };
            let Some(call) = &thread.call else { panic!("thread {id} waits outside of a system call") };
            // After a signal for its process, it is no longer polled, but soon tries its call again.
            let notices_files = self.polling.contains(id) || is_queued;
            assert!(wait.files.is_empty() || notices_files, "thread {id} waits for files that are not polled");
            let is_in_futex = call.number == nr::futex;
            assert!(!is_in_futex || futex_waiters.contains(id), "thread {id} is missing from the queue of its futex");
        }
    }
}
