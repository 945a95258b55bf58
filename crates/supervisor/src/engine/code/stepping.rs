//! Executes single instructions of a thread, in a way that its program can't notice.

use iced_x86::{Decoder, DecoderOptions, FlowControl, Instruction, Mnemonic, Register};
use nix::Result;
use nix::libc;
use nix::unistd::Pid;
use rashomon_binary::BITNESS;

use crate::engine::Supervisor;
use crate::engine::memory::{Memory, PAGE_BYTES, Ptr};
use crate::engine::stops::{Stop, Watch};
use crate::sys::{Registers, Tracee};

const MAX_INSTRUCTION_BYTES: u64 = 15;
/// In a set of signals.
const SIGTRAP_BIT: u64 = 1 << (libc::SIGTRAP - 1);
/// The bits TF and RF of the flags. They depend on how the thread was stopped.
const DEBUG_FLAGS: u64 = (1 << 8) | (1 << 16);

/// What a stopped thread executes next.
pub(in crate::engine) struct NextInstruction {
    pub(in crate::engine) instruction: Instruction,
    /// Only what the program has computed.
    pub(in crate::engine) registers: Registers,
}

impl Supervisor {
    /// Like [`Self::step_while`], for at most this many instructions.
    pub(in crate::engine) fn step(&mut self, id: Pid, instructions: usize) -> Result<Option<Stop>> {
        let mut remaining = 0..instructions;
        self.step_while(id, |_| remaining.next().is_some())
    }

    /// Executes instructions while `goes_on` accepts them, but no system call or trap. If the thread stops for another
    /// reason, such as a signal, the caller must handle the returned stop.
    pub(in crate::engine) fn step_while(
        &mut self,
        id: Pid,
        mut goes_on: impl FnMut(&NextInstruction) -> bool,
    ) -> Result<Option<Stop>> {
        let tracee = Tracee(id);
        // Linux would remove the handler of a blocked SIGTRAP.
        let signal_mask = tracee.signal_mask()?;
        tracee.set_signal_mask(signal_mask & !SIGTRAP_BIT)?;
        let other_stop = loop {
            let next = NextInstruction::read(id)?;
            // A probe for coverage must not end the steps: other runs of this seed don't have it.
            if next.instruction.mnemonic() == Mnemonic::Int3
                && let Some(site) = self.reach_site(id, next.registers.rip)
                && self.remove_unused_probe(id, next.registers.rip, site)?
            {
                continue;
            }
            if !next.can_be_stepped() || !goes_on(&next) {
                break None;
            }
            tracee.resume_for_one_instruction()?;
            let stop = self.wait_for_stop(id, Watch::Thread)?;
            // Signals that programs send have no positive code.
            if stop != Stop::Signal(libc::SIGTRAP) || tracee.signal_code()? <= libc::SI_USER {
                break Some(stop);
            }
        };
        tracee.set_signal_mask(signal_mask)?;
        Ok(other_stop)
    }
}

impl NextInstruction {
    fn read(id: Pid) -> Result<Self> {
        let mut registers = Tracee(id).registers()?;
        registers.eflags &= !DEBUG_FLAGS;
        registers.orig_rax = Registers::NO_CALL;
        let read = |len: u64| Memory(id).read_bytes(Ptr::new(registers.rip), len as usize);
        // The next page may not be readable.
        let rest_of_page = PAGE_BYTES - registers.rip % PAGE_BYTES;
        let code = read(MAX_INSTRUCTION_BYTES).or_else(|_| read(rest_of_page)).unwrap_or_default();
        let instruction = Decoder::with_ip(BITNESS, &code, registers.rip, DecoderOptions::NONE).decode();
        Ok(Self { instruction, registers })
    }

    fn can_be_stepped(&self) -> bool {
        match self.instruction.mnemonic() {
            Mnemonic::Syscall | Mnemonic::Sysenter => false,
            // The program would see or keep the flag for single steps.
            Mnemonic::Pushf | Mnemonic::Pushfq | Mnemonic::Popf | Mnemonic::Popfq | Mnemonic::Iretq => false,
            _ => !matches!(self.instruction.flow_control(), FlowControl::Interrupt | FlowControl::Exception),
        }
    }
}

/// The value of a general register, or the base of a segment; `None` for all other registers.
pub(in crate::engine) fn register_value(registers: &Registers, register: Register) -> Option<u64> {
    let full = || registers.general()[register.full_register().number()];
    match register {
        Register::FS => Some(registers.fs_base),
        Register::GS => Some(registers.gs_base),
        Register::CS | Register::DS | Register::ES | Register::SS => Some(0),
        Register::AH | Register::BH | Register::CH | Register::DH => Some((full() >> u8::BITS) & u64::from(u8::MAX)),
        _ if register.is_gpr() => Some(full() & (u64::MAX >> (u64::BITS - u8::BITS * register.size() as u32))),
        _ => None,
    }
}
