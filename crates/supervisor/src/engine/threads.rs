//! What the supervisor knows about processes and threads, and how it adopts new ones.

use std::collections::BTreeSet;
use std::os::fd::OwnedFd;
use std::path::Path;
use std::rc::Rc;

use nix::Result;
use nix::errno::Errno;
use nix::unistd::Pid;
use rashomon_control::HostId;
use rashomon_core::Time;
use rashomon_tracee::{CrashSite, FatalTrap, Origin, Tracee};

use super::Supervisor;
use super::budget::MemoryEstimate;
use super::calls::{Call, CoreSet, Wait, errno_of};
use super::code::{LoadedCode, ProcessTraps};
use super::holds::Operation;
use super::scheduler::CALLS_PER_TURN;
use super::spin::SpinState;
use super::stops::Watch;

/// A process has the id of its first thread.
pub(super) struct Process {
    /// Its pidfd, to copy its descriptors.
    pub(super) handle: OwnedFd,
    pub(super) name: String,
    pub(super) parent: Pid,
    /// The child of the first process from which it descends.
    pub(super) ancestor: Pid,
    /// The thread that waits in `vfork` until this process executes a program or ends.
    pub(super) vfork_parent: Option<Pid>,
    /// The TCP ports that it has opened for other hosts.
    pub(super) ports: BTreeSet<u16>,
    /// Whether its program has called `accept`.
    pub(super) has_accepted: bool,
    pub(super) origin: Origin,
    pub(super) created_at: Time,
    /// When it was created or last loaded a program.
    pub(super) started_at: Time,
    /// That of all its threads, also of those that have ended.
    pub(super) processor_time: Time,
    /// The signals that it reads from a signalfd, one bit each.
    pub(super) signalfd_mask: u64,
    /// Whether a fault or another process has sent it SIGSTOP.
    pub(super) is_stopped: bool,
    /// The address of its vDSO.
    pub(super) vdso: u64,
    pub(super) traps: ProcessTraps,
    /// Whether its program has opened a port, in this process or an earlier one.
    pub(super) is_server: bool,
    /// Its code that can have probes.
    pub(super) code: Rc<Vec<LoadedCode>>,
    pub(super) crash_site: CrashSite,
    pub(super) fatal_trap: FatalTrap,
    pub(super) memory: MemoryEstimate,
}

pub(super) struct Thread {
    pub(super) process: Pid,
    pub(super) host: HostId,
    /// The cores that a program has chosen for it.
    pub(super) affinity: Option<CoreSet>,
    /// The system call that it has not finished. It is tried again when the thread runs.
    pub(super) call: Option<Box<Call>>,
    /// What that call waits for; `None` once the thread is woken.
    pub(super) wait: Option<Wait>,
    /// Its time in the queue; [`Time::MAX`] if it is not in it.
    pub(super) runs_at: Time,
    /// What `CLOCK_THREAD_CPUTIME_ID` shows.
    pub(super) processor_time: Time,
    /// What getpriority(2) shows.
    pub(super) nice: i32,
    /// Its system calls since it last had to wait.
    pub(super) busy_calls: u32,
    /// Whether it has got something done in its current turn.
    pub(super) is_useful: bool,
    /// The calls in that turn that are no steps, such as `open`. They only count if it was already busy.
    pub(super) lookups: u32,
    /// Its calls of `sched_yield` in a row.
    pub(super) yields: u32,
    pub(super) spin: SpinState,
    /// How often it may still read the clock before it is held.
    pub(super) reads_left: Option<u64>,
    /// The probe at which it was held, until it goes on.
    pub(super) held_at: Option<u64>,
    /// Decides its [`ThreadClass`](rashomon_core::ThreadClass).
    pub(super) has_read_socket: bool,
    /// They identify the place of its next call, for holds.
    pub(super) last_call: Option<Operation>,
    pub(super) last_file_operation: Option<Operation>,
    /// If it is false, the supervisor saves the time to read the pending signals from `/proc`.
    pub(super) may_have_signals: bool,
}

impl Process {
    pub(super) fn new(id: Pid, parent: Pid) -> Result<Self> {
        let pid = rustix::process::Pid::from_raw(id.as_raw()).ok_or(Errno::ESRCH)?;
        let handle = rustix::process::pidfd_open(pid, rustix::process::PidfdFlags::empty());
        Ok(Self {
            handle: handle.map_err(errno_of)?,
            name: String::new(),
            parent,
            ancestor: id,
            vfork_parent: None,
            ports: BTreeSet::new(),
            has_accepted: false,
            origin: Origin::default(),
            created_at: Time::ZERO,
            started_at: Time::ZERO,
            processor_time: Time::ZERO,
            signalfd_mask: 0,
            is_stopped: false,
            vdso: 0,
            traps: ProcessTraps::default(),
            is_server: false,
            code: Rc::default(),
            crash_site: CrashSite::default(),
            fatal_trap: FatalTrap::default(),
            memory: MemoryEstimate::default(),
        })
    }
}

impl Thread {
    pub(super) fn new(process: Pid, host: HostId) -> Self {
        Self {
            process,
            host,
            call: None,
            wait: None,
            runs_at: Time::MAX,
            processor_time: Time::ZERO,
            nice: 0,
            busy_calls: 0,
            is_useful: false,
            lookups: 0,
            affinity: None,
            yields: 0,
            spin: SpinState::default(),
            reads_left: None,
            held_at: None,
            has_read_socket: false,
            last_call: None,
            last_file_operation: None,
            may_have_signals: false,
        }
    }

    /// Whether it has used up a whole turn since it last had to wait.
    pub(super) fn is_busy(&self) -> bool {
        self.busy_calls >= CALLS_PER_TURN
    }
}

impl Supervisor {
    /// Adds the thread or process that this thread has just created.
    pub(super) fn adopt_child(&mut self, parent: Pid, is_vfork: bool) -> Result<()> {
        let id = Pid::from_raw(Tracee(parent).event_message()? as i32);
        // The kernel may have reported the first stop of the child before that of its parent.
        if self.unhandled.remove(&id).is_none() {
            self.wait_for_stop(id, Watch::Thread)?;
        }
        let Thread { process: parent_process, host, affinity, nice, may_have_signals, .. } = self.threads[&parent];
        let is_thread = Path::new(&format!("/proc/{parent_process}/task/{id}")).exists();
        if !is_thread {
            let inherited = &self.processes[&parent_process];
            let child = Process {
                name: inherited.name.clone(),
                ancestor: if parent_process == self.first { id } else { inherited.ancestor },
                vfork_parent: is_vfork.then_some(parent),
                ports: inherited.ports.clone(),
                origin: inherited.origin.of_child(inherited.has_accepted && parent_process != self.first),
                created_at: self.clock.now(),
                started_at: self.clock.now(),
                signalfd_mask: inherited.signalfd_mask,
                vdso: inherited.vdso,
                traps: inherited.traps.clone(),
                is_server: inherited.is_server,
                code: Rc::clone(&inherited.code),
                ..Process::new(id, parent_process)?
            };
            self.processes.insert(id, child);
            self.network.traffic.forget(id);
        }
        let process = if is_thread { parent_process } else { id };
        // A signal that is pending for the process may go to the new thread.
        self.add_thread(id, Thread { affinity, nice, may_have_signals, ..Thread::new(process, host) });
        Ok(())
    }

    pub(super) fn add_thread(&mut self, id: Pid, thread: Thread) {
        let runs_at = self.soon_after(thread.host, self.clock.now());
        self.threads.insert(id, thread);
        self.schedule(id, runs_at);
    }

    pub(super) fn thread_mut(&mut self, id: Pid) -> Result<&mut Thread> {
        self.threads.get_mut(&id).ok_or(Errno::ESRCH)
    }

    pub(super) fn threads_of(&self, process: Pid) -> Vec<Pid> {
        self.threads.iter().filter(|(_, thread)| thread.process == process).map(|(id, _)| *id).collect()
    }
}
