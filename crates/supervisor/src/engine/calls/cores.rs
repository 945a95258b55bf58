//! The cores on which threads seem to run. In fact, all share one.

use nix::Result;
use nix::errno::Errno;
use nix::unistd::Pid;

use super::{Action, Call, DONE, Handled, Ptr, Supervisor};

/// `cpu_set_t` of the kernel, with one bit for each core.
pub(in crate::engine) type CoreSet = u64;

const SET_BYTES: usize = size_of::<CoreSet>();

impl Supervisor {
    pub(super) fn getcpu(&mut self, call: &mut Call, core: Ptr<u32>, numa_node: Ptr<u32>) -> Handled {
        let first_allowed = self.affinity(call.thread)?.trailing_zeros();
        call.memory.write(core, first_allowed)?;
        call.memory.write(numa_node, 0)?;
        DONE
    }

    pub(super) fn sched_getaffinity(
        &mut self,
        call: &mut Call,
        id: Pid,
        capacity: u32,
        target: Ptr<CoreSet>,
    ) -> Handled {
        if capacity == 0 || !(capacity as usize).is_multiple_of(SET_BYTES) {
            return Err(Errno::EINVAL);
        }
        let cores = self.affinity(or_caller(id, call))?;
        if target.is_null() {
            return Err(Errno::EFAULT);
        }
        call.memory.write(target, cores)?;
        Ok(Action::Return(SET_BYTES as i64))
    }

    pub(super) fn sched_setaffinity(&mut self, call: &mut Call, id: Pid, len: u32, source: Ptr<u8>) -> Handled {
        let given = call.memory.read_bytes(source, SET_BYTES.min(len as usize))?;
        let mut bytes = [0; SET_BYTES];
        bytes[..given.len()].copy_from_slice(&given);
        let cores = CoreSet::from_le_bytes(bytes) & first_cores(self.options.cores());
        let thread = self.threads.get_mut(&or_caller(id, call)).ok_or(Errno::ESRCH)?;
        if cores == 0 {
            return Err(Errno::EINVAL);
        }
        thread.affinity = Some(cores);
        DONE
    }

    fn affinity(&self, id: Pid) -> Result<CoreSet> {
        let thread = self.threads.get(&id).ok_or(Errno::ESRCH)?;
        // More threads in the runtimes of clients would only cost time.
        let count = if self.is_under_test(thread.host) { self.options.cores() } else { 1 };
        Ok(thread.affinity.unwrap_or(first_cores(count)))
    }
}

fn first_cores(count: u32) -> CoreSet {
    (1 << count) - 1
}

/// The id 0 stands for the thread that makes the call.
fn or_caller(id: Pid, call: &Call) -> Pid {
    if id.as_raw() == 0 { call.thread } else { id }
}
