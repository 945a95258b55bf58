//! Children, namespaces, and the end of threads.

use std::os::unix::fs::MetadataExt;

use nix::libc;

use super::{Action, Call, Handled, OnSignal, Wait, nr};
use crate::HostId;
use crate::engine::Supervisor;

impl Supervisor {
    pub(super) fn wait_for_child(&mut self, call: &mut Call) -> Handled {
        let (options, usage) = if call.number == nr::wait4 { (2, call.args[3]) } else { (3, call.args[4]) };
        let mut args = call.args;
        args[options] |= libc::WNOHANG as u64;
        let result = self.execute(call, call.number, args)?;
        // The field `si_pid` is 0 if no child has changed.
        let has_changed = result != 0
            || call.number == nr::waitid && (args[2] == 0 || call.memory.int(args[2].wrapping_add(16))? != 0);
        if !has_changed && call.int(options) & libc::WNOHANG == 0 {
            return Wait::for_exit(OnSignal::Restart);
        }
        call.memory.write(usage, &[0; size_of::<libc::rusage>()]).map(|()| Action::Return(result))
    }

    /// The first thread stays until it is the last one. Otherwise the files of its process could not be copied any more.
    pub(super) fn exit_thread(&mut self, call: &mut Call) -> Handled {
        let is_last = || self.threads.iter().all(|(id, thread)| thread.process != call.process || *id == call.thread);
        if call.thread != call.process || is_last() { Ok(Action::Pass) } else { Wait::for_exit(OnSignal::Continue) }
    }

    pub(super) fn check_namespaces(&mut self, call: &mut Call) -> Handled {
        let unsupported = [
            (libc::CLONE_NEWPID, "a new PID namespace"),
            (libc::CLONE_NEWNET, "a new network namespace"),
            (libc::CLONE_NEWIPC, "a new IPC namespace"),
            (libc::CLONE_UNTRACED, "CLONE_UNTRACED"),
        ];
        match unsupported.into_iter().find(|(flag, _)| call.int(0) & flag != 0) {
            Some((_, what)) => self.unsupported(call, what),
            None => Ok(Action::Pass),
        }
    }

    pub(super) fn enter_host(&mut self, call: &mut Call) -> Handled {
        let inode = self.file(call, call.int(0))?.inode;
        let Some(host) =
            self.hosts.iter().position(|host| host.namespace.metadata().is_ok_and(|found| found.ino() == inode))
        else {
            return self.unsupported(call, "setns with a namespace that is not that of a host");
        };
        let result = self.execute_unchanged(call)?;
        if result == 0 {
            self.threads.entry(call.thread).and_modify(|thread| thread.host = HostId(host as u16));
        }
        Ok(Action::Return(result))
    }
}
