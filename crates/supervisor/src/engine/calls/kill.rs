//! The calls that send signals. The kernel sends all but SIGSTOP, and the supervisor wakes the receivers.

use std::os::fd::{AsRawFd, RawFd};
use std::time::Duration;

use nix::errno::Errno;
use nix::libc;
use nix::unistd::{Pid, getpgid};
use rashomon_tracee::procfs;

use super::{Action, Call, DONE, Handled, Supervisor};

/// It only checks whether the receiver exists.
const NULL_SIGNAL: i32 = 0;

#[derive(Clone, Copy)]
enum Target {
    Thread(Pid),
    /// With the id of any of its threads.
    Process(Pid),
    Group(Pid),
    GroupOfCaller,
    AllButCaller,
    EndedProcess,
}

impl Supervisor {
    pub(super) fn kill(&mut self, call: &mut Call, id: i32, signal: i32) -> Handled {
        let target = match id {
            1.. => Target::Process(Pid::from_raw(id)),
            0 => Target::GroupOfCaller,
            -1 => Target::AllButCaller,
            _ => Target::Group(Pid::from_raw(id.wrapping_neg())),
        };
        self.send_signal(call, target, signal)
    }

    pub(super) fn tkill(&mut self, call: &mut Call, thread: Pid, signal: i32) -> Handled {
        self.send_signal(call, Target::Thread(thread), signal)
    }

    pub(super) fn tgkill(&mut self, call: &mut Call, _process: Pid, thread: Pid, signal: i32) -> Handled {
        self.send_signal(call, Target::Thread(thread), signal)
    }

    pub(super) fn rt_sigqueueinfo(&mut self, call: &mut Call, process: Pid, signal: i32) -> Handled {
        self.send_signal(call, Target::Process(process), signal)
    }

    pub(super) fn rt_tgsigqueueinfo(&mut self, call: &mut Call, _process: Pid, thread: Pid, signal: i32) -> Handled {
        self.send_signal(call, Target::Thread(thread), signal)
    }

    pub(super) fn pidfd_send_signal(&mut self, call: &mut Call, pidfd: RawFd, signal: i32) -> Handled {
        let pidfd = self.descriptor(call, pidfd)?;
        let details = procfs::read(format!("/proc/self/fdinfo/{}", pidfd.as_raw_fd()));
        let target = match procfs::value(&details, "Pid").and_then(|id| id.parse().ok()) {
            Some(id @ 1..) => Target::Process(Pid::from_raw(id)),
            _ => Target::EndedProcess,
        };
        self.send_signal(call, target, signal)
    }

    fn send_signal(&mut self, call: &mut Call, target: Target, signal: i32) -> Handled {
        let processes = self.receivers(call, target);
        if signal == libc::SIGSTOP {
            // The supervisor just does not run their threads any more.
            self.set_stopped(&processes, true);
            return if processes.is_empty() { Err(Errno::ESRCH) } else { DONE };
        }
        if signal == libc::SIGCONT {
            self.set_stopped(&processes, false);
        }
        let result = self.execute_unchanged(call)?;
        match (signal, target) {
            (NULL_SIGNAL, _) => {}
            // Only this signal takes effect while the receiver is in a ptrace stop.
            (libc::SIGKILL, _) => self.handle_exits(),
            (_, Target::Thread(thread)) => self.notify(thread, Duration::ZERO),
            _ => {
                for process in processes {
                    self.notify_process(process);
                }
            }
        }
        Ok(Action::Return(result))
    }

    /// The processes in which a thread gets the signal.
    fn receivers(&self, call: &Call, target: Target) -> Vec<Pid> {
        let group_of = |process| getpgid(Some(process)).ok();
        let is_receiver = |process: Pid| match target {
            Target::Thread(id) | Target::Process(id) => {
                self.threads.get(&id).is_some_and(|thread| thread.process == process)
            }
            Target::Group(group) => group_of(process) == Some(group),
            Target::GroupOfCaller => group_of(process) == group_of(call.process),
            Target::AllButCaller => process != call.process,
            Target::EndedProcess => false,
        };
        self.processes.keys().copied().filter(|process| is_receiver(*process)).collect()
    }
}
