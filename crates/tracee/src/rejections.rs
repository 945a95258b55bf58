//! Collects the calls that the environment has rejected, in virtual time and in real time.

use std::collections::BTreeMap;

use nix::unistd::Pid;
use rashomon_core::RejectedCall;

/// A server may start a process for each request. Further processes of a program that make the same call add nothing new.
const MAX_PROCESSES_PER_CALL: usize = 64;

/// One entry for each process and call. `T` is a point in time.
#[derive(Debug)]
pub struct Rejections<T>(BTreeMap<(Pid, String), RejectedCall<T>>);

impl<T> Default for Rejections<T> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<T: Copy> Rejections<T> {
    /// Adds a call, or notes that the process has repeated it.
    pub fn add(&mut self, process: Pid, rejected: RejectedCall<T>) {
        let key = (process, rejected.call.clone());
        if let Some(earlier) = self.0.get_mut(&key) {
            earlier.repeated_at.get_or_insert(rejected.first_at);
            return;
        }
        let similar = self.0.values().filter(|other| other.call == rejected.call && other.program == rejected.program);
        if similar.count() < MAX_PROCESSES_PER_CALL {
            self.0.insert(key, rejected);
        }
    }

    /// Notes that a process has ended with this status of waitpid(2).
    pub fn note_exit(&mut self, process: Pid, status: i32, now: T) {
        for (_, rejected) in self.0.iter_mut().filter(|((caller, _), _)| *caller == process) {
            rejected.ended_at = Some(now);
            rejected.has_exited_cleanly = status == 0;
        }
    }

    /// All entries, ordered by process.
    pub fn calls(&self) -> impl Iterator<Item = RejectedCall<T>> {
        self.0.values().cloned()
    }
}
