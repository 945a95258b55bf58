//! Signals. The kernel keeps and delivers them. The supervisor only has to notice when one should end a wait.

use std::fs;
use std::os::fd::AsRawFd;
use std::time::Duration;

use nix::errno::Errno;
use nix::libc;
use nix::unistd::{Pid, getpgid};
use rashomon_core::Time;

use super::{Action, Call, DONE, Handled, OnSignal, Wait, nr};
use crate::engine::Supervisor;

/// As in Linux, the first thread gets the signals of its process if it can.
const OTHER_THREADS_AFTER: Duration = Duration::from_millis(1);
/// Those that do nothing without a handler.
const HARMLESS: u64 = bit(libc::SIGCHLD) | bit(libc::SIGURG) | bit(libc::SIGWINCH) | bit(libc::SIGCONT);

const fn bit(signal: i32) -> u64 {
    1 << (signal - 1)
}

/// Sets of signals of a thread.
#[derive(Default)]
struct Signals {
    pending: u64,
    blocked: u64,
    /// A traced process gets these, too.
    ignored: u64,
}

impl Supervisor {
    pub(super) fn send_signal(&mut self, call: &mut Call) -> Handled {
        let (first, second) = (Pid::from_raw(call.int(0)), Pid::from_raw(call.int(1)));
        let (thread, signal) = match call.number {
            nr::tkill => (Some(first), call.int(1)),
            nr::tgkill | nr::rt_tgsigqueueinfo => (Some(second), call.int(2)),
            _ => (None, call.int(1)),
        };
        let target =
            if call.number == nr::pidfd_send_signal { self.process_of_pidfd(call)? } else { thread.unwrap_or(first) };
        let group = |id| getpgid(Some(id)).ok();
        let is_target = |id: &Pid| match target.as_raw() {
            1.. => self.threads.get(&target).is_some_and(|thread| thread.process == *id),
            0 => group(*id) == group(call.process),
            -1 => *id != call.process,
            _ => group(*id).is_some_and(|group| group.as_raw().checked_neg() == Some(target.as_raw())),
        };
        let processes = Vec::from_iter(self.processes.keys().copied().filter(is_target));
        if signal == libc::SIGSTOP || signal == libc::SIGCONT {
            for id in &processes {
                self.processes.entry(*id).and_modify(|process| process.is_stopped = signal == libc::SIGSTOP);
            }
            self.release_held();
        }
        if signal == libc::SIGSTOP {
            return if processes.is_empty() { Err(Errno::ESRCH) } else { DONE };
        }
        let result = self.execute_unchanged(call)?;
        match thread {
            _ if signal == 0 => {}
            _ if signal == libc::SIGKILL => self.handle_exits(),
            Some(thread) => self.notify(thread, Duration::ZERO),
            None => processes.into_iter().for_each(|process| self.notify_process(process)),
        }
        Ok(Action::Return(result))
    }

    fn process_of_pidfd(&self, call: &Call) -> Result<Pid, Errno> {
        let file = self.descriptor(call, call.int(0))?;
        let details = fs::read_to_string(format!("/proc/self/fdinfo/{}", file.as_raw_fd())).unwrap_or_default();
        let process = details.lines().find_map(|line| line.strip_prefix("Pid:")?.trim().parse().ok());
        // One that has ended has the number -1.
        Ok(Pid::from_raw(process.filter(|id| *id > 0).unwrap_or(i32::MAX)))
    }

    pub(super) fn suspend(&mut self, call: &mut Call) -> Handled {
        let signal_mask = if call.number == nr::pause { None } else { Some(call.memory.words::<1>(call.args[0])?[0]) };
        Ok(Action::Wait(Wait { signal_mask, ..Wait::until(Time::MAX, OnSignal::Pass) }))
    }

    pub(super) fn wait_for_signal(&mut self, call: &mut Call) -> Handled {
        let ([wanted], until) = (call.memory.words(call.args[0])?, call.deadline(call.args[2], 1)?);
        // The kernel may have sent one, such as SIGPIPE.
        self.threads.entry(call.thread).and_modify(|thread| thread.may_have_signals = true);
        match self.signals(call).pending & wanted {
            0 if self.clock.now() >= until => Err(Errno::EAGAIN),
            0 => Ok(Action::Wait(Wait::until(until, OnSignal::Fail))),
            _ => Ok(Action::Pass),
        }
    }

    pub(super) fn signalfd(&mut self, call: &mut Call) -> Handled {
        let [mask] = call.memory.words(call.args[1])?;
        self.processes.entry(call.process).and_modify(|process| process.signalfd_mask |= mask);
        Ok(Action::Pass)
    }

    /// Whether a signalfd of the caller may be readable. Polling it here would show the signals of the supervisor, and polling an
    /// epoll that has it would even lose the event.
    pub(super) fn has_signalfd_input(&mut self, call: &Call) -> bool {
        let mask = self.processes[&call.process].signalfd_mask;
        mask != 0 && self.signals(call).pending & mask != 0
    }

    pub(in crate::engine) fn is_interrupted(&mut self, call: &Call, wait: &Wait) -> bool {
        let Signals { pending, blocked, ignored } = self.signals(call);
        wait.on_signal != OnSignal::Continue && pending & !ignored & !wait.signal_mask.unwrap_or(blocked) != 0
    }

    /// A signal was sent to the process.
    pub(in crate::engine) fn notify_process(&mut self, process: Pid) {
        for id in Vec::from_iter(self.threads.iter().filter(|(_, thread)| thread.process == process).map(|(id, _)| *id))
        {
            self.notify(id, if id == process { Duration::ZERO } else { OTHER_THREADS_AFTER });
        }
    }

    pub(super) fn notify(&mut self, id: Pid, delay: Duration) {
        self.threads.entry(id).and_modify(|thread| thread.may_have_signals = true);
        self.wake_after(id, delay);
    }

    fn signals(&mut self, call: &Call) -> Signals {
        let Some(thread) = self.threads.get_mut(&call.thread).filter(|thread| thread.may_have_signals) else {
            return Signals::default();
        };
        let status = fs::read(format!("/proc/{}/task/{}/status", call.process, call.thread)).unwrap_or_default();
        let status = String::from_utf8_lossy(&status);
        let set = |name| {
            status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix(name)?.trim(), 16).ok()).unwrap_or(0)
        };
        let pending = set("SigPnd:") | set("ShdPnd:");
        thread.may_have_signals = pending != 0;
        Signals { pending, blocked: set("SigBlk:"), ignored: set("SigIgn:") | HARMLESS & !set("SigCgt:") }
    }
}
