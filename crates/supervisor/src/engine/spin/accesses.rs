//! The memory that an instruction reads and writes.

use iced_x86::{InstructionInfo, OpAccess};

use crate::engine::code::{NextInstruction, register_value};

pub(super) struct Access {
    pub(super) address: u64,
    pub(super) len: usize,
    pub(super) may_write: bool,
}

/// `None` if they are not known, as with a vector of addresses.
pub(super) fn memory_accesses(next: &NextInstruction, info: &InstructionInfo) -> Option<Vec<Access>> {
    let mut accesses = Vec::new();
    for used in info.used_memory() {
        let address = used.virtual_address(0, |register, _, _| register_value(&next.registers, register))?;
        // An instruction with `rep` has no total size, but a step only handles one element.
        let sizes = [used.memory_size().size(), next.instruction.memory_size().size()];
        let len = sizes.into_iter().find(|size| *size > 0)?;
        let may_write = !matches!(used.access(), OpAccess::Read | OpAccess::CondRead);
        accesses.push(Access { address, len, may_write });
    }
    Some(accesses)
}
