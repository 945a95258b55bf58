//! The instructions that would show real time, the core, or a source of randomness. The kernel turns them into SIGSEGV.

use nix::Result;
use nix::unistd::Pid;
use rashomon_tracee::Tracee;

use super::Supervisor;
use super::memory::{Memory, Ptr};
use crate::arch::MAX_EMULATED_BYTES;

impl Supervisor {
    /// Returns `false` if the signal has another reason.
    pub(super) fn emulate_instruction(&mut self, id: Pid) -> Result<bool> {
        let mut registers = Tracee(id).registers()?;
        let address = Ptr::new(registers.instruction_pointer());
        let Ok(code) = Memory(id).read_bytes(address, MAX_EMULATED_BYTES) else { return Ok(false) };
        if !self.emulator.execute(&code, &mut registers, || self.clock.read()) {
            return Ok(false);
        }
        Tracee(id).set_registers(registers)?;
        Ok(true)
    }

    /// For a thread that has hit the trap in place of the instruction.
    pub(super) fn emulate_cpuid(&mut self, id: Pid) -> Result<()> {
        let mut registers = Tracee(id).registers()?;
        self.emulator.execute_cpuid(&mut registers);
        Tracee(id).set_registers(registers)
    }
}
