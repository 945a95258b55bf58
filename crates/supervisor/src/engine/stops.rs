//! Runs one thread from one ptrace stop to the next, until it has to wait.

use std::collections::BTreeSet;
use std::time::Duration;

use nix::Result;
use nix::errno::Errno;
use nix::libc;
use nix::unistd::Pid;
use rashomon_core::Time;

use super::calls::{Action, Call, OnSignal, is_recorded, nr};
use super::clock::after;
use super::{Process, Supervisor, Thread};
use crate::sys::{self, Registers, Tracee};
use crate::{Ending, HostId};

/// With it, the kernel repeats a call after a signal whose handler has `SA_RESTART`, and otherwise returns EINTR.
const ERESTARTSYS: i64 = 512;
const CALL_STOP: i32 = libc::SIGTRAP | 0x80;
/// The length of the instruction `syscall`.
pub(super) const CALL_BYTES: u64 = 2;

/// A thread that looks for files this often in a row may wait for another one to create them.
const MAX_UNRECORDED_CALLS: u32 = 2000;
const FILE_POLL_PAUSE: Duration = Duration::from_millis(50);

/// How a stopped thread continues.
#[derive(Clone, Copy, Default)]
struct Resume {
    signal: i32,
    /// Whether other threads may end meanwhile. The kernel may report those first.
    may_end_others: bool,
}

impl Supervisor {
    pub(super) fn run(&mut self, id: Pid) {
        let paused_until = self.paused_until(id);
        self.schedule(id, paused_until.unwrap_or(Time::MAX));
        self.polling.remove(&id);
        let Some(thread) = self.threads.get_mut(&id) else { return };
        thread.wait = None;
        if paused_until.is_some() {
            self.held.insert(id);
            return;
        }
        let call = thread.call.take();
        self.held.remove(&id);
        if self.run_until_wait(id, call).is_err() {
            self.handle_exits();
            if self.threads.contains_key(&id) {
                self.end(Ending::KilledFromOutside { thread: self.describe(id) });
            }
        }
    }

    /// An error means that the thread has ended, or the run.
    fn run_until_wait(&mut self, mut id: Pid, mut call: Option<Box<Call>>) -> Result<()> {
        let (mut resume, mut unrecorded_calls) = (Resume::default(), 0);
        loop {
            if let Some(call) = call.take() {
                let Some(after_call) = self.try_call(call)? else { return Ok(()) };
                resume = after_call;
            }
            let thread = self.threads.get(&id).ok_or(Errno::ESRCH)?;
            let (process, host) = (thread.process, thread.host);
            self.clock.publish(self.wall_offset_ns(host), thread.reads_left);
            self.traps.renew();
            Tracee(id).resume(resume.signal)?;
            let stop = self.wait_for_stop(id, std::mem::take(&mut resume).may_end_others);
            let reads = self.clock.collect();
            if let Some(left) = self.threads.get_mut(&id).and_then(|thread| thread.reads_left.as_mut()) {
                *left = left.saturating_sub(reads);
            }
            match stop? {
                (libc::PTRACE_EVENT_SECCOMP, _) => {
                    let new = Box::new(Call::new(id, process, host, Tracee(id).registers()?, self.clock.now()));
                    unrecorded_calls = if is_recorded(new.number) { 0 } else { unrecorded_calls + 1 };
                    let until = match unrecorded_calls {
                        0 => self.preemption(id),
                        MAX_UNRECORDED_CALLS => Some(after(self.clock.now(), FILE_POLL_PAUSE)),
                        _ => None,
                    };
                    if let Some(until) = until {
                        self.threads.entry(id).and_modify(|thread| thread.call = Some(new));
                        self.schedule(id, until);
                        return Ok(());
                    }
                    call = Some(new);
                }
                (libc::PTRACE_EVENT_EXEC, _) => {
                    self.replace_threads(id, process);
                    id = process;
                    self.prepare_program(process, host)?;
                }
                (event @ (libc::PTRACE_EVENT_CLONE | libc::PTRACE_EVENT_FORK | libc::PTRACE_EVENT_VFORK), _) => {
                    if self.adopt_child(id, event == libc::PTRACE_EVENT_VFORK)? {
                        return Ok(());
                    }
                }
                (_, libc::SIGSEGV) if self.emulate_instruction(id)? => {
                    if let Some(until) = self.preemption(id) {
                        self.schedule(id, until);
                        return Ok(());
                    }
                }
                // Without job control, these would stop the process forever. SIGSTOP of other processes never gets here.
                (_, libc::SIGSTOP | libc::SIGTSTP | libc::SIGTTIN | libc::SIGTTOU) => {}
                (_, signal) => resume = Resume { signal, may_end_others: true },
            }
        }
    }

    /// Returns `None` if the thread has to wait.
    fn try_call(&mut self, mut call: Box<Call>) -> Result<Option<Resume>> {
        let (id, number) = (call.thread, call.number);
        if is_recorded(number) {
            self.trace.record(self.clock.now(), call.host.0, id.as_raw(), number);
        }
        self.network.now = self.clock.now();
        let mut action = self.handle(&mut call).unwrap_or_else(Action::failure);
        if self.ending.is_some() {
            return Ok(None);
        }
        if let Action::Wait(wait) = action {
            action = match wait.on_signal {
                _ if !self.is_interrupted(&call, &wait) => {
                    self.block(call, wait);
                    return Ok(None);
                }
                _ if call.done > 0 => Action::Return(call.done as i64),
                OnSignal::Restart => Action::Return(-ERESTARTSYS),
                OnSignal::Pass => Action::Pass,
                OnSignal::Fail | OnSignal::Continue => Action::failure(Errno::EINTR),
            };
            self.futexes.retain(|waiter| waiter.thread != id);
        }
        if let Action::Return(result) = action {
            // The kernel only restarts a call that it has made.
            if result == -ERESTARTSYS && !call.is_executed {
                self.execute(&mut call, nr::getpid, [0; 6])?;
            }
            let mut registers = call.registers;
            registers.rax = result.cast_unsigned();
            registers.orig_rax = if result == -ERESTARTSYS { number } else { u64::MAX };
            Tracee(id).set_registers(registers)?;
        }
        Ok(Some(Resume {
            signal: 0,
            may_end_others: matches!(number, nr::execve | nr::execveat | nr::exit | nr::exit_group),
        }))
    }

    /// Lets the thread make a system call that does not block, and returns its raw result. The handler must then
    /// [return](Action::Return) a result or wait: the kernel no longer has the call of the program.
    pub(super) fn execute(&mut self, call: &mut Call, number: u64, args: [u64; 6]) -> Result<i64> {
        let (tracee, mut registers) = (Tracee(call.thread), call.registers);
        [registers.rdi, registers.rsi, registers.rdx, registers.r10, registers.r8, registers.r9] = args;
        registers.orig_rax = number;
        let (mut stops, mut mask) = (1, None);
        if std::mem::replace(&mut call.is_executed, true) {
            // The thread must run the instruction again, and no signal handler before that.
            (registers.rip, registers.rax, registers.orig_rax) = (registers.rip - CALL_BYTES, number, u64::MAX);
            (stops, mask) = (2, Some(tracee.signal_mask()?));
            tracee.set_signal_mask(u64::MAX)?;
        }
        tracee.set_registers(registers)?;
        while stops > 0 {
            tracee.resume_until_call()?;
            let may_end_others = matches!(number, nr::kill | nr::tkill | nr::tgkill | nr::pidfd_send_signal);
            stops -= i32::from(self.wait_for_stop(call.thread, may_end_others)?.1 == CALL_STOP);
        }
        mask.map_or(Ok(()), |mask| tracee.set_signal_mask(mask))?;
        tracee.registers().map(|Registers { rax, .. }| rax.cast_signed())
    }

    /// Returns the ptrace event and the signal of the next stop; an error if the thread ends instead, or the run.
    pub(super) fn wait_for_stop(&mut self, id: Pid, may_end_others: bool) -> Result<(i32, i32)> {
        let mut progress = None;
        loop {
            // Waiting for any thread takes longer the more there are.
            match sys::wait((!may_end_others).then_some(id), 0) {
                // A thread that executes a program gets the number of its process.
                Ok((changed, status))
                    if libc::WIFSTOPPED(status) && (changed == id || status >> 16 == libc::PTRACE_EVENT_EXEC) =>
                {
                    return Ok((status >> 16, libc::WSTOPSIG(status)));
                }
                Ok((changed, status)) => {
                    self.unhandled.insert(changed, status);
                    if changed == id {
                        return Err(Errno::ESRCH);
                    }
                }
                Err(Errno::EINTR) => self.check_progress(id, &mut progress)?,
                Err(errno) => return Err(errno),
            }
        }
    }

    /// Returns whether the parent must wait for the child.
    fn adopt_child(&mut self, parent: Pid, is_vfork: bool) -> Result<bool> {
        let id = Pid::from_raw(Tracee(parent).event_message()? as i32);
        if self.unhandled.remove(&id).is_none() {
            self.wait_for_stop(id, false)?;
        }
        let Thread { mut process, host, may_have_signals, .. } = self.threads[&parent];
        if !std::path::Path::new(&format!("/proc/{process}/task/{id}")).exists() {
            let Process { name, ancestor, ports, signalfd_mask, .. } = &self.processes[&process];
            let child = Process {
                name: name.clone(),
                ancestor: if process == self.first { id } else { *ancestor },
                vfork_parent: is_vfork.then_some(parent),
                ports: ports.clone(),
                signalfd_mask: *signalfd_mask,
                ..Process::new(id, process)?
            };
            self.processes.insert(id, child);
            process = id;
        }
        self.add_thread(id, process, host);
        self.threads.entry(id).and_modify(|thread| thread.may_have_signals = may_have_signals);
        Ok(is_vfork)
    }

    pub(super) fn add_thread(&mut self, id: Pid, process: Pid, host: HostId) {
        self.threads.insert(id, Thread::new(process, host));
        let at = self.soon_after(host, self.clock.now());
        self.schedule(id, at);
    }
}

impl Process {
    pub(super) fn new(id: Pid, parent: Pid) -> Result<Self> {
        let pid = rustix::process::Pid::from_raw(id.as_raw()).ok_or(Errno::ESRCH)?;
        let handle = rustix::process::pidfd_open(pid, rustix::process::PidfdFlags::empty());
        Ok(Self {
            handle: handle.map_err(|error| Errno::from_raw(error.raw_os_error()))?,
            name: String::new(),
            parent,
            ancestor: id,
            vfork_parent: None,
            ports: BTreeSet::new(),
            signalfd_mask: 0,
            is_stopped: false,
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
            busy_calls: 0,
            yields: 0,
            reads_left: None,
            may_have_signals: false,
        }
    }
}
