//! Children, namespaces, and the end of threads.

use std::os::fd::RawFd;
use std::os::unix::fs::MetadataExt;

use nix::libc::{self, rusage, siginfo_t};
use rashomon_control::HostId;

use super::{Action, Call, Handled, OnSignal, Ptr, Supervisor, Wait, nr};
use crate::engine::clock::SCRATCH;
use crate::engine::host::Host;
use crate::sys::Plain;

/// The offset of `si_pid` in `siginfo_t`. The field is private in `libc`.
const SI_PID_OFFSET: usize = 16;

/// With these flags, the supervisor would lose the ids of a process, its host, its clock, or the process itself.
const UNSUPPORTED_FLAGS: [(i32, &str); 4] = [
    (libc::CLONE_NEWPID, "a new PID namespace"),
    (libc::CLONE_NEWNET, "a new network namespace"),
    (libc::CLONE_NEWIPC, "a new IPC namespace"),
    (libc::CLONE_UNTRACED, "CLONE_UNTRACED"),
];

impl Supervisor {
    pub(super) fn clone(&mut self, call: &mut Call, flags: i32) -> Handled {
        self.pass_if_supported(call, flags)
    }

    pub(super) fn unshare(&mut self, call: &mut Call, flags: i32) -> Handled {
        self.pass_if_supported(call, flags)
    }

    /// Moves the thread to another host, or to its files.
    pub(super) fn setns(&mut self, call: &mut Call, namespace: RawFd, kind: i32) -> Handled {
        if kind == libc::CLONE_NEWNS {
            return Ok(Action::Pass);
        }
        let inode = self.file(call, namespace)?.id.inode;
        let has_namespace = |host: &Host| host.namespace.metadata().is_ok_and(|status| status.ino() == inode);
        let Some(index) = self.hosts.iter().position(has_namespace) else {
            return self.unsupported(call, "setns with a namespace that is not that of a host");
        };
        let result = self.execute_unchanged(call)?;
        if result == 0
            && let Some(thread) = self.threads.get_mut(&call.thread)
        {
            thread.host = HostId(index as u16);
        }
        Ok(Action::Return(result))
    }

    /// The first thread stays until it is the last one. Otherwise the files of its process could not be copied any
    /// more.
    pub(super) fn exit(&mut self, call: &mut Call) -> Handled {
        if call.thread != call.process {
            return Ok(Action::Pass);
        }
        let worker = self.worker_thread(call.process);
        if self.threads_of(call.process).into_iter().any(|id| id != call.thread && Some(id) != worker) {
            return Ok(Action::Wait(Wait::for_exit(OnSignal::Continue)));
        }
        self.end_worker(call.process);
        Ok(Action::Pass)
    }

    pub(super) fn exit_group(&mut self, call: &mut Call, code: u64) -> Handled {
        let Some(process) = self.processes.get_mut(&call.process) else { return Ok(Action::Pass) };
        process.fatal_trap.note_exit(call.thread);
        // Clients and test commands often fail, and reading their stacks takes time.
        if call.host != HostId::FIRST {
            process.crash_site.note_exit(call.thread, code as u8, process.has_accepted);
        }
        Ok(Action::Pass)
    }

    pub(super) fn wait4(
        &mut self,
        call: &mut Call,
        id: i32,
        status: Ptr<i32>,
        options: i32,
        usage: Ptr<rusage>,
    ) -> Handled {
        let without_waiting = options | libc::WNOHANG;
        let result = self.execute(call, nr::wait4, &[id as u64, status.address, without_waiting as u64])?;
        if result == 0 && options & libc::WNOHANG == 0 {
            return Ok(Action::Wait(Wait::for_exit(OnSignal::Restart)));
        }
        if result > 0 {
            // The real usage differs between runs.
            call.memory.write(usage, rusage::zeroed())?;
        }
        Ok(Action::Return(result))
    }

    pub(super) fn waitid(
        &mut self,
        call: &mut Call,
        id_type: u32,
        id: u32,
        info: Ptr<siginfo_t>,
        options: i32,
        usage: Ptr<rusage>,
    ) -> Handled {
        let without_waiting = options | libc::WNOHANG;
        let info = if info.is_null() { Ptr::new(SCRATCH) } else { info };
        let arguments = [id_type.into(), id.into(), info.address, without_waiting as u64];
        let result = self.execute(call, nr::waitid, &arguments)?;
        // The result is 0 whether or not a child has changed. Only `si_pid` shows the difference.
        if result == 0 && options & libc::WNOHANG == 0 {
            let child: libc::pid_t = call.memory.read(info.field(SI_PID_OFFSET))?;
            if child == 0 {
                return Ok(Action::Wait(Wait::for_exit(OnSignal::Restart)));
            }
        }
        call.memory.write(usage, rusage::zeroed())?;
        Ok(Action::Return(result))
    }

    fn pass_if_supported(&mut self, call: &Call, flags: i32) -> Handled {
        for (flag, description) in UNSUPPORTED_FLAGS {
            if flags & flag != 0 {
                return self.unsupported(call, description);
            }
        }
        Ok(Action::Pass)
    }
}
