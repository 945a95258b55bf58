//! io_uring_setup(2), and the calls of mmap(2) that map the queues.

use std::os::fd::{AsFd, RawFd};

use linux_raw_sys::io_uring::*;
use nix::Result;
use nix::errno::Errno;
use nix::libc::{MAP_FIXED, MAP_POPULATE, MAP_SHARED, MAP_SHARED_VALIDATE, O_CLOEXEC};

use super::queues::Queues;
use super::ring::{Ring, RingId};
use super::{Accepted, check_flags};
use crate::engine::Supervisor;
use crate::engine::calls::{Action, Call, Handled, Ptr, nr, raw_error};

const MAX_SQ_ENTRIES: u32 = 32_768;
const MAX_CQ_ENTRIES: u32 = 2 * MAX_SQ_ENTRIES;

/// These only say on which thread and core Linux does the work.
const IGNORED_FLAGS: u32 = IORING_SETUP_IOPOLL
    | IORING_SETUP_SQ_AFF
    | IORING_SETUP_ATTACH_WQ
    | IORING_SETUP_COOP_TASKRUN
    | IORING_SETUP_TASKRUN_FLAG
    | IORING_SETUP_SINGLE_ISSUER
    | IORING_SETUP_DEFER_TASKRUN;
const SUPPORTED_FLAGS: u32 = IGNORED_FLAGS
    | IORING_SETUP_SQPOLL
    | IORING_SETUP_CQSIZE
    | IORING_SETUP_CLAMP
    | IORING_SETUP_R_DISABLED
    | IORING_SETUP_SUBMIT_ALL
    | IORING_SETUP_NO_SQARRAY;
/// Each version of Linux has all features up to some bit.
const FEATURES: u32 = (IORING_FEAT_LINKED_FILE << 1) - 1;

/// The flags with which programs map a ring. The seccomp filter can't see which file a call maps.
pub(in crate::engine) const RING_MAP_FLAGS: [i32; 6] = [
    MAP_SHARED,
    MAP_SHARED | MAP_POPULATE,
    MAP_SHARED | MAP_FIXED,
    MAP_SHARED | MAP_FIXED | MAP_POPULATE,
    MAP_SHARED_VALIDATE,
    MAP_SHARED_VALIDATE | MAP_POPULATE,
];

pub(in crate::engine) fn may_map_ring(call: &Call) -> bool {
    let [_, _, _, flags, ..] = call.registers.arguments();
    call.number == nr::mmap && RING_MAP_FLAGS.contains(&(flags as i32)) && !call.registers.is_32_bit_call()
}

impl Supervisor {
    pub(in crate::engine::calls) fn io_uring_setup(
        &mut self,
        call: &mut Call,
        entries: u32,
        address: Ptr<io_uring_params>,
    ) -> Handled {
        self.remove_rings(Ring::is_closed);
        let mut parameters = call.memory.read(address)?;
        choose_parameters(&mut parameters, entries).map_err(|rejection| self.error_for(call, rejection))?;
        let queues = Queues::create(&mut parameters)?;
        call.memory.write(address, parameters)?;
        let (ring, file) = Ring::create(queues, parameters.flags)?;
        let fd = self.give_descriptor(call, file.as_fd(), O_CLOEXEC)?;
        let id = RingId(self.io_uring.next_id());
        self.io_uring.rings.insert(id, ring);
        Ok(Action::Return(fd.into()))
    }

    /// Makes a call that [may map a ring](may_map_ring). Returns false if it maps another file, which is left to the kernel.
    pub(in crate::engine) fn map_ring(&mut self, call: &mut Call) -> Result<bool> {
        let [.., fd, _] = call.registers.arguments();
        let Ok(id) = self.ring_at(call, fd as RawFd) else { return Ok(false) };
        let result = self.map_queues(call, id).unwrap_or_else(raw_error);
        self.set_result(call, result)?;
        Ok(true)
    }

    fn map_queues(&mut self, call: &mut Call, id: RingId) -> Result<i64> {
        let [address, len, protection, flags, _, offset] = call.registers.arguments();
        let offset = match u32::try_from(offset) {
            Ok(IORING_OFF_SQ_RING | IORING_OFF_CQ_RING) => 0,
            Ok(IORING_OFF_SQES) => offset,
            _ => return Err(Errno::EINVAL),
        };
        let memory = nix::unistd::dup(&self.io_uring.ring(id)?.queues.memory)?;
        self.lend_descriptor(call, memory.as_fd(), |supervisor, call, fd| {
            supervisor.execute(call, nr::mmap, &[address, len, protection, flags, fd as u64, offset])
        })
    }
}

/// Sets the sizes of the queues and the features.
fn choose_parameters(parameters: &mut io_uring_params, entries: u32) -> Accepted<()> {
    let flags = parameters.flags;
    check_flags("setup", flags, SUPPORTED_FLAGS)?;
    let size = |wanted: u32, max: u32| {
        let is_valid = wanted > 0 && (wanted <= max || flags & IORING_SETUP_CLAMP != 0);
        if is_valid { Ok(wanted.min(max).next_power_of_two()) } else { Err(Errno::EINVAL) }
    };
    parameters.sq_entries = size(entries, MAX_SQ_ENTRIES)?;
    parameters.cq_entries = match flags & IORING_SETUP_CQSIZE {
        0 => 2 * parameters.sq_entries,
        _ => size(parameters.cq_entries, MAX_CQ_ENTRIES)?,
    };
    if parameters.cq_entries < parameters.sq_entries || parameters.resv.iter().any(|word| *word != 0) {
        return Err(Errno::EINVAL.into());
    }
    parameters.features = FEATURES;
    Ok(())
}
