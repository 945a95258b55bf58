//! Finds the caller of a function with the unwind tables, which stripped files have, too.

use std::fs::File;

use gimli::{BaseAddresses, CfaRule, EhFrame, LittleEndian, RegisterRule, UnwindContext, UnwindSection, X86_64};

use crate::elf::Elf;

/// The registers that locate a stack frame.
#[derive(Clone, Copy, Debug)]
pub struct FrameRegisters {
    /// `rip`. In all frames but the innermost one, this is a return address.
    pub instruction: u64,
    /// `rsp`.
    pub stack: u64,
    /// `rbp`.
    pub base: u64,
}

/// The `.eh_frame` section of a program or library.
pub struct UnwindTable {
    bytes: Vec<u8>,
    bases: BaseAddresses,
    /// Converts the file offset of an instruction to the address that the linker has chosen.
    offset_to_address: u64,
}

/// What an unwind table says about a frame.
pub enum Caller {
    /// The registers after the function has returned.
    Frame(FrameRegisters),
    /// The function is the first one of its thread.
    EndOfStack,
}

impl UnwindTable {
    /// `None` if the file has none, as in Go.
    #[must_use]
    pub fn read(file: &File) -> Option<Self> {
        let elf = Elf::open(file)?;
        let frames = elf.section(".eh_frame")?;
        Some(Self {
            bytes: frames.read_all()?,
            bases: BaseAddresses::default().set_eh_frame(frames.addresses.start),
            offset_to_address: elf.section(".text")?.address_of(0),
        })
    }

    /// Unwinds the frame whose instruction is at this file offset. `None` if the table has no simple rule for it.
    pub fn caller(&self, offset: u64, frame: FrameRegisters, read_word: impl Fn(u64) -> Option<u64>) -> Option<Caller> {
        let address = offset.wrapping_add(self.offset_to_address);
        let table = EhFrame::new(&self.bytes, LittleEndian);
        let mut context = UnwindContext::new();
        let row = table.unwind_info_for_address(&self.bases, &mut context, address, EhFrame::cie_from_offset).ok()?;
        let stack = match *row.cfa() {
            CfaRule::RegisterAndOffset { register: X86_64::RSP, offset } => frame.stack.checked_add_signed(offset)?,
            CfaRule::RegisterAndOffset { register: X86_64::RBP, offset } => frame.base.checked_add_signed(offset)?,
            _ => return None,
        };
        let saved = |register| match row.register(register) {
            Some(RegisterRule::Offset(offset)) => read_word(stack.checked_add_signed(offset)?),
            _ => None,
        };
        let Some(instruction) = saved(X86_64::RA) else { return Some(Caller::EndOfStack) };
        Some(Caller::Frame(FrameRegisters { instruction, stack, base: saved(X86_64::RBP).unwrap_or(frame.base) }))
    }
}
