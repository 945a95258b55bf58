//! Waiting for signals. The kernel keeps and delivers them. The supervisor only has to notice when one ends a wait.

use std::os::fd::RawFd;
use std::time::Duration;

use nix::errno::Errno;
use nix::libc::{self, siginfo_t, timespec};
use nix::unistd::Pid;
use rashomon_core::Time;
use rashomon_tracee::procfs;

use super::{Action, Call, Handled, OnSignal, Ptr, Supervisor, Wait};

/// `sigset_t` of the kernel, with one [`bit`] for each signal.
pub(super) type SignalSet = u64;

/// As in Linux, the first thread gets the signals of its process if it can.
const OTHER_THREADS_AFTER: Duration = Duration::from_millis(1);
const IGNORED_BY_DEFAULT: SignalSet = bit(libc::SIGCHLD) | bit(libc::SIGURG) | bit(libc::SIGWINCH) | bit(libc::SIGCONT);

const fn bit(signal: i32) -> SignalSet {
    1 << (signal - 1)
}

#[derive(Default)]
struct ThreadSignals {
    /// For the thread or for its process.
    pending: SignalSet,
    blocked: SignalSet,
    /// In a traced process, these become pending, too.
    ignored: SignalSet,
}

impl Supervisor {
    pub(super) fn pause(&mut self, _call: &mut Call) -> Handled {
        Ok(Action::Wait(Wait::until(Time::MAX, OnSignal::Pass)))
    }

    pub(super) fn rt_sigsuspend(&mut self, call: &mut Call, mask: Ptr<SignalSet>, set_bytes: usize) -> Handled {
        if set_bytes != size_of::<SignalSet>() {
            return Err(Errno::EINVAL);
        }
        let signal_mask = Some(call.memory.read(mask)?);
        Ok(Action::Wait(Wait { signal_mask, ..Wait::until(Time::MAX, OnSignal::Pass) }))
    }

    pub(super) fn rt_sigtimedwait(
        &mut self,
        call: &mut Call,
        wanted: Ptr<SignalSet>,
        _info: Ptr<siginfo_t>,
        timeout: Ptr<timespec>,
        set_bytes: usize,
    ) -> Handled {
        if set_bytes != size_of::<SignalSet>() {
            return Err(Errno::EINVAL);
        }
        let wanted = call.memory.read(wanted)?;
        let until = call.deadline(timeout)?;
        // The kernel may have sent one, such as SIGPIPE.
        self.expect_signals(call.thread);
        if self.signals(call).pending & wanted != 0 {
            return Ok(Action::Pass);
        }
        if self.clock.now() >= until {
            return Err(Errno::EAGAIN);
        }
        Ok(Action::Wait(Wait::until(until, OnSignal::Fail)))
    }

    pub(super) fn signalfd(&mut self, call: &mut Call, _fd: RawFd, mask: Ptr<SignalSet>) -> Handled {
        let mask = call.memory.read(mask)?;
        if let Some(process) = self.processes.get_mut(&call.process) {
            process.signalfd_mask |= mask;
        }
        Ok(Action::Pass)
    }

    pub(super) fn signalfd4(&mut self, call: &mut Call, fd: RawFd, mask: Ptr<SignalSet>) -> Handled {
        self.signalfd(call, fd, mask)
    }

    /// Whether a signalfd of the caller may be readable. Polling it here would show the signals of the supervisor, and
    /// polling an epoll that has it would even lose the event.
    pub(super) fn has_signalfd_input(&mut self, call: &Call) -> bool {
        let mask = self.processes[&call.process].signalfd_mask;
        mask != 0 && self.signals(call).pending & mask != 0
    }

    /// Whether a pending signal ends this wait.
    pub(in crate::engine) fn is_interrupted(&mut self, call: &Call, wait: &Wait) -> bool {
        let signals = self.signals(call);
        let blocked = wait.signal_mask.unwrap_or(signals.blocked);
        let deliverable = signals.pending & !signals.ignored & !blocked;
        wait.on_signal != OnSignal::Continue && deliverable != 0
    }

    /// A signal was sent to the process.
    pub(in crate::engine) fn notify_process(&mut self, process: Pid) {
        for id in self.threads_of(process) {
            let delay = if id == process { Duration::ZERO } else { OTHER_THREADS_AFTER };
            self.notify(id, delay);
        }
    }

    /// Lets a thread check its signals after the delay.
    pub(super) fn notify(&mut self, id: Pid, delay: Duration) {
        self.expect_signals(id);
        self.wake_after(id, delay);
    }

    fn expect_signals(&mut self, id: Pid) {
        if let Some(thread) = self.threads.get_mut(&id) {
            thread.may_have_signals = true;
        }
    }

    /// All sets are empty if no signal can be pending.
    fn signals(&mut self, call: &Call) -> ThreadSignals {
        let Some(thread) = self.threads.get_mut(&call.thread).filter(|thread| thread.may_have_signals) else {
            return ThreadSignals::default();
        };
        let status = procfs::read(format!("/proc/{}/task/{}/status", call.process, call.thread));
        let set = |name| {
            let digits = procfs::value(&status, name).unwrap_or_default();
            SignalSet::from_str_radix(digits, 16).unwrap_or(0)
        };
        let pending = set("SigPnd") | set("ShdPnd");
        let with_handler = set("SigCgt");
        let ignored = set("SigIgn") | (IGNORED_BY_DEFAULT & !with_handler);
        thread.may_have_signals = pending != 0;
        ThreadSignals { pending, blocked: set("SigBlk"), ignored }
    }
}
