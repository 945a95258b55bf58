//! The call stacks that explain a race or a deadlock. They are only read with [`Options::records_events`](crate::Options::records_events).

use std::time::Duration;

use nix::unistd::Pid;
use rashomon_core::Time;

use super::calls::nr;
use super::clock::after;
use super::code::{CallStack, StackReader};
use super::{Supervisor, Thread};
use crate::{BlockedThread, HostId};

const MAX_STACKS_OF_HOLDS: usize = 5_000;
const MAX_BLOCKED_THREADS: usize = 500;
/// The calls with which threads and processes wait for locks and condition variables.
const LOCK_CALLS: [u64; 4] = [nr::futex, nr::flock, nr::fcntl, nr::semop];
const MIN_BLOCKED_TIME: Duration = Duration::from_secs(3);

#[derive(Default)]
pub(super) struct ThreadStacks {
    reader: StackReader,
    /// Each with the index of its hold.
    of_holds: Vec<(usize, CallStack)>,
    blocked: Vec<(BlockedThread, CallStack)>,
}

impl Supervisor {
    pub(super) fn record_stack_of_hold(&mut self, id: Pid, index: usize) {
        if self.options.records_events
            && self.stacks.of_holds.len() < MAX_STACKS_OF_HOLDS
            && let Some(stack) = self.stacks.reader.read(id)
        {
            self.stacks.of_holds.push((index, stack));
        }
    }

    /// The processes of this host are about to end.
    pub(super) fn record_blocked_threads(&mut self, host: HostId) {
        if !self.options.records_events {
            return;
        }
        for (id, thread) in self.threads.iter().filter(|(_, thread)| thread.host == host) {
            let Some(from) = self.blocked_since(thread) else { continue };
            let is_known = self.stacks.blocked.iter().any(|(known, _)| known.thread == id.as_raw());
            if is_known || self.stacks.blocked.len() == MAX_BLOCKED_THREADS {
                continue;
            }
            // The threads of Go wait in its scheduler, whatever its goroutines do.
            let Some(stack) = self.stacks.reader.read(*id).filter(|stack| !stack.starts_in_go) else { continue };
            let host = self.host_name(host).into();
            self.stacks.blocked.push((BlockedThread { host, thread: id.as_raw(), from, stack: Vec::new() }, stack));
        }
    }

    /// `None` unless the thread has long been waiting for a lock.
    fn blocked_since(&self, thread: &Thread) -> Option<Time> {
        let call = thread.call.as_ref().filter(|call| LOCK_CALLS.contains(&call.number))?;
        (after(call.started_at, MIN_BLOCKED_TIME) <= self.clock.now()).then_some(call.started_at)
    }

    /// Adds the names of the functions to the holds, and returns the blocked threads.
    pub(super) fn name_stacks(&mut self) -> Vec<BlockedThread> {
        let ThreadStacks { reader, of_holds, blocked } = std::mem::take(&mut self.stacks);
        let names = reader.names();
        for (index, stack) in of_holds {
            self.held_threads[index].stack = names.own_frames(&stack);
        }
        blocked.into_iter().map(|(thread, stack)| BlockedThread { stack: names.own_frames(&stack), ..thread }).collect()
    }
}
