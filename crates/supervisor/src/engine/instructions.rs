//! The instructions that would show real time, the core, or a source of randomness. The kernel turns them into SIGSEGV.

use nix::Result;
use nix::unistd::Pid;

use super::Supervisor;
use super::memory::Memory;
use crate::sys::Tracee;

const TICKS_PER_NS: u64 = 2;

impl Supervisor {
    /// Returns `false` if the signal has another reason.
    pub(super) fn emulate_instruction(&mut self, id: Pid) -> Result<bool> {
        let mut registers = Tracee(id).registers()?;
        let len = match Memory(id).array(registers.rip) {
            Ok([0x0f, 0xa2, _]) => {
                let inputs = (registers.rax as u32, registers.rcx as u32);
                let [a, b, c, d] = self.processor.entry(inputs).or_insert_with(|| cpuid(inputs)).map(u64::from);
                (registers.rax, registers.rcx, registers.rdx) = (a, c, d);
                registers.set_rbx(b);
                2
            }
            // `rdtsc`, and `rdtscp`, which also returns the core.
            Ok(code @ ([0x0f, 0x31, _] | [0x0f, 0x01, 0xf9])) => {
                let (ticks, has_core) = (self.clock.read().0 * TICKS_PER_NS, code[1] == 0x01);
                (registers.rax, registers.rdx) = (ticks & u64::from(u32::MAX), ticks >> 32);
                registers.rcx = if has_core { 0 } else { registers.rcx };
                2 + u64::from(has_core)
            }
            _ => return Ok(false),
        };
        registers.rip += len;
        Tracee(id).set_registers(registers).map(|()| true)
    }
}

/// This processor as one core without RDRAND, RDSEED, RDPID and transactional memory (Intel SDM, volume 2, CPUID).
fn cpuid((leaf, subleaf): (u32, u32)) -> [u32; 4] {
    let [a, b, c, d] = crate::sys::cpuid(leaf, subleaf);
    match (leaf, subleaf) {
        (1, _) => [a, b & 0xffff | 1 << 16, c & !(1 << 30), d],
        (4 | 0x8000_001d, _) => [a & 0x3fff, b, c, d],
        (7, 0) => [a, b & !(1 << 4 | 1 << 11 | 1 << 18), c & !(1 << 22), d],
        (0xb | 0x1f, _) => [0, b.min(1), c, 0],
        (0x8000_0008, _) => [a, b, 0, d],
        (0x1a | 0x8000_001e | 0x8000_0026, _) => [0; 4],
        _ => [a, b, c, d],
    }
}
