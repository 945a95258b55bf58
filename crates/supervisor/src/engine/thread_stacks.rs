//! The call stacks that explain a race or a deadlock. They are only read with [`Options::records_events`](crate::Options::records_events).

use std::collections::BTreeMap;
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
    goroutines: BTreeMap<HostId, Vec<GoroutineDump>>,
}

/// The parked goroutines of a host. Go does not record since when they have been waiting.
struct GoroutineDump {
    at: Time,
    stacks: Vec<CallStack>,
}

impl Supervisor {
    pub(super) fn record_stack_of_hold(&mut self, id: Pid, index: usize) {
        if self.options.records_events
            && self.stacks.of_holds.len() < MAX_STACKS_OF_HOLDS
            && let Some(stack) = self.stacks.reader.read_with_python(id)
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
            let is_known = self.stacks.blocked.iter().any(|(known, _)| known.thread == Some(id.as_raw()));
            if is_known || self.stacks.blocked.len() == MAX_BLOCKED_THREADS {
                continue;
            }
            // The threads of Go wait in its scheduler, whatever its goroutines do.
            let Some(stack) = self.stacks.reader.read_with_python(*id).filter(|stack| !stack.starts_in_go) else {
                continue;
            };
            let host = self.host_name(host).into();
            self.stacks
                .blocked
                .push((BlockedThread { host, thread: Some(id.as_raw()), from, stack: Vec::new() }, stack));
        }
        self.record_goroutines(host);
    }

    fn record_goroutines(&mut self, host: HostId) {
        let now = self.clock.now();
        let servers = self.servers_on(host);
        let dumps = self.stacks.goroutines.entry(host).or_default();
        if dumps.last().is_some_and(|dump| now < after(dump.at, MIN_BLOCKED_TIME)) {
            return;
        }
        let stacks = servers.into_iter().flat_map(|server| self.stacks.reader.read_goroutines(server)).collect();
        dumps.push(GoroutineDump { at: now, stacks });
    }

    /// `None` unless the thread has long been waiting for a lock.
    fn blocked_since(&self, thread: &Thread) -> Option<Time> {
        let call = thread.call.as_ref().filter(|call| LOCK_CALLS.contains(&call.number))?;
        (after(call.started_at, MIN_BLOCKED_TIME) <= self.clock.now()).then_some(call.started_at)
    }

    /// Adds the names of the functions to the holds, and returns the blocked threads.
    pub(super) fn name_stacks(&mut self) -> Vec<BlockedThread> {
        let ThreadStacks { reader, of_holds, mut blocked, goroutines } = std::mem::take(&mut self.stacks);
        let waits_for_lock = reader.go_lock_test();
        for (host, mut dumps) in goroutines {
            for dump in &mut dumps {
                dump.stacks.retain(&waits_for_lock);
            }
            // Requests pile up behind a deadlock.
            let Some(dump) = dumps.into_iter().max_by_key(|dump| dump.stacks.len()) else { continue };
            let host = self.host_name(host).into();
            let goroutine = BlockedThread { host, thread: None, from: dump.at, stack: Vec::new() };
            blocked.extend(dump.stacks.into_iter().map(|stack| (goroutine.clone(), stack)));
        }
        // Debug information is slow to read.
        if of_holds.is_empty() && blocked.is_empty() {
            return Vec::new();
        }
        let names = reader.names();
        for (index, stack) in of_holds {
            self.held_threads[index].stack = names.own_frames(&stack);
        }
        blocked.into_iter().map(|(thread, stack)| BlockedThread { stack: names.own_frames(&stack), ..thread }).collect()
    }
}
