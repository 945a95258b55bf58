//! The call stacks that explain a race or a deadlock.
//!
//! Those of stuck threads identify a stall, so every run reads them. The others need [`Options::records_events`](crate::Options::records_events).

use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use nix::libc;
use nix::unistd::Pid;
use rashomon_binary::{is_language_runtime, is_python};
use rashomon_control::HostId;
use rashomon_core::Time;
use rashomon_tracee::{CallStack, StackReader};

use super::Supervisor;
use super::calls::{Call, nr};
use super::clock::after;
use super::memory::Ptr;
use crate::{BlockedThread, WaitReason};

const MAX_STACKS_OF_HOLDS: usize = 5_000;
const MAX_BLOCKED_THREADS: usize = 500;
/// The calls with which threads and processes wait for locks and condition variables.
const LOCK_CALLS: [u64; 4] = [nr::futex, nr::flock, nr::fcntl, nr::semop];
const MIN_BLOCKED_TIME: Duration = Duration::from_secs(3);
/// In glibc: the state of a `pthread_mutex_t` that has waiters, and the offset of the id of its owner.
const MUTEX_IS_CONTENDED: u32 = 2;
const MUTEX_OWNER_OFFSET: u64 = 8;

#[derive(Default)]
pub(super) struct ThreadStacks {
    reader: StackReader,
    /// Each with the index of its hold.
    of_holds: Vec<(usize, CallStack)>,
    blocked: Vec<(BlockedThread, CallStack)>,
    goroutines: BTreeMap<HostId, Vec<GoroutineDump>>,
    /// When each process first got a signal to end.
    stop_requests: BTreeMap<Pid, Time>,
}

/// A thread in `pthread_mutex_lock`.
struct MutexWait {
    thread: Pid,
    from: Time,
    address: u64,
    owner: Pid,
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

    /// These processes of the host are about to end.
    pub(super) fn record_blocked_threads(&mut self, host: HostId, processes: &[Pid]) {
        let until = self.clock.now();
        for (id, from, reason) in self.waiting_threads(host) {
            let mut known = self.stacks.blocked.iter_mut().map(|(thread, _)| thread);
            if let Some(known) = known.find(|known| known.thread == Some(id.as_raw()) && known.from == from) {
                known.until = until;
                continue;
            }
            // Idle threads must not use up the space of those that are stuck.
            let of_same_class = self.stacks.blocked.iter().filter(|(it, _)| it.reason.is_some() == reason.is_some());
            if (reason.is_none() && !self.options.records_events) || of_same_class.count() == MAX_BLOCKED_THREADS {
                continue;
            }
            // The threads of Go wait in its scheduler, whatever its goroutines do.
            let Some(stack) = self.stacks.reader.read_with_python(id).filter(|stack| !stack.starts_in_go) else {
                continue;
            };
            let host = self.host_name(host).into();
            let thread = BlockedThread { host, thread: Some(id.as_raw()), from, until, reason, stack: Vec::new() };
            self.stacks.blocked.push((thread, stack));
        }
        self.record_goroutines(host);
        for process in processes {
            self.stacks.stop_requests.entry(*process).or_insert(until);
        }
    }

    /// Those that have long been waiting for a lock or a condition variable, each with the start of its wait.
    fn waiting_threads(&self, host: HostId) -> Vec<(Pid, Time, Option<WaitReason>)> {
        let calls = self.threads.values().filter(|thread| thread.host == host).filter_map(|it| it.call.as_deref());
        let is_long = |call: &&Call| after(call.started_at, MIN_BLOCKED_TIME) <= self.clock.now();
        let waits = Vec::from_iter(calls.filter(|call| LOCK_CALLS.contains(&call.number)).filter(is_long));
        let mutex_waits = Vec::from_iter(waits.iter().filter_map(|call| MutexWait::of(call)));
        let with_request = self.network.threads_with_request(host);
        let reason = |call: &Call| {
            let stop_requested_at = self.stacks.stop_requests.get(&call.process);
            if blocks_others(call.thread, &mutex_waits) {
                Some(WaitReason::HoldsLock)
            } else if mutex_waits.iter().any(|wait| wait.thread == call.thread) {
                Some(WaitReason::NeedsLock)
            } else if with_request.contains(&call.thread) {
                Some(WaitReason::HasRequest)
            } else {
                stop_requested_at.filter(|at| **at <= call.started_at).map(|_| WaitReason::IsStopping)
            }
        };
        let describe =
            |call: &&Call| (call.thread, call.started_at, reason(call).filter(|_| has_own_frames(call.process)));
        waits.iter().map(describe).collect()
    }

    fn record_goroutines(&mut self, host: HostId) {
        let now = self.clock.now();
        let mut servers = self.servers_on(host);
        // The scan of a heap would double the cost of a run with many quick crashes.
        servers.retain(|server| after(self.processes[server].started_at, MIN_BLOCKED_TIME) <= now);
        let dumps = self.stacks.goroutines.entry(host).or_default();
        if servers.is_empty() || dumps.last().is_some_and(|dump| now < after(dump.at, MIN_BLOCKED_TIME)) {
            return;
        }
        let stacks = servers.into_iter().flat_map(|server| self.stacks.reader.read_goroutines(server)).collect();
        dumps.push(GoroutineDump { at: now, stacks });
    }

    /// Adds the names of the functions to the holds, and returns the blocked threads.
    pub(super) fn name_stacks(&mut self) -> Vec<BlockedThread> {
        let ThreadStacks { reader, of_holds, mut blocked, goroutines, .. } = std::mem::take(&mut self.stacks);
        let waits_for_lock = reader.go_lock_test();
        for (host, mut dumps) in goroutines {
            for dump in &mut dumps {
                dump.stacks.retain(&waits_for_lock);
            }
            // Requests pile up behind a deadlock.
            let Some(dump) = dumps.into_iter().max_by_key(|dump| dump.stacks.len()) else { continue };
            let host = self.host_name(host).into();
            let reason = Some(WaitReason::NeedsLock);
            let goroutine =
                BlockedThread { host, thread: None, from: dump.at, until: dump.at, reason, stack: Vec::new() };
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

/// Whether the stacks of a process show the functions of its program. Those of the JVM, for example, only show the JVM.
fn has_own_frames(process: Pid) -> bool {
    let program = fs::read_link(format!("/proc/{process}/exe")).unwrap_or_default();
    let program = program.to_string_lossy();
    !is_language_runtime(&program) || is_python(&program)
}

/// Whether another thread waits for a mutex that this one holds.
fn blocks_others(thread: Pid, waits: &[MutexWait]) -> bool {
    let own = waits.iter().find(|wait| wait.thread == thread);
    let mut blocked = waits.iter().filter(|wait| wait.owner == thread && wait.thread != thread).peekable();
    // A thread that has forgotten to unlock a mutex later queues up for it like any other.
    let is_in_queue = |first: &MutexWait| own.is_some_and(|own| own.address == first.address && own.from > first.from);
    blocked.peek().is_some() && !blocked.any(is_in_queue)
}

impl MutexWait {
    /// `None` for other waits. Condition variables and semaphores use `FUTEX_WAIT_BITSET`.
    fn of(call: &Call) -> Option<Self> {
        let [address, operation, expected, ..] = call.registers.arguments();
        let is_plain_wait = call.number == nr::futex && operation as i32 & libc::FUTEX_CMD_MASK == libc::FUTEX_WAIT;
        if !is_plain_wait || expected as u32 != MUTEX_IS_CONTENDED {
            return None;
        }
        let owner = call.memory.read::<i32>(Ptr::new(address.checked_add(MUTEX_OWNER_OFFSET)?)).ok()?;
        Some(Self { thread: call.thread, from: call.started_at, address, owner: Pid::from_raw(owner) })
    }
}
