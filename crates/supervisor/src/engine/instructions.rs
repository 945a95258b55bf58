//! The instructions that would show real time, the core, or a source of randomness. The kernel turns them into SIGSEGV.

use nix::Result;
use nix::unistd::Pid;
use rashomon_binary::CPUID;

use super::Supervisor;
use super::memory::{Memory, Ptr};
use crate::sys::{self, CpuidResult, Registers, Tracee};

/// The processor runs at 2 GHz.
const TICKS_PER_NS: u64 = 2;

const RDTSC: [u8; 2] = [0x0f, 0x31];
const RDTSCP: [u8; 3] = [0x0f, 0x01, 0xf9];

// The leaves of `cpuid`. See the Intel SDM, volume 2, and the AMD APM, volume 3.
const FEATURES: u32 = 1;
const CACHES: u32 = 4;
const EXTENDED_FEATURES: u32 = 7;
const TOPOLOGY: u32 = 0xb;
const CORE_TYPE: u32 = 0x1a;
const TOPOLOGY_V2: u32 = 0x1f;
const AMD_SIZES: u32 = 0x8000_0008;
const AMD_CACHES: u32 = 0x8000_001d;
const AMD_CORE_IDS: u32 = 0x8000_001e;
const AMD_TOPOLOGY: u32 = 0x8000_0026;

// The bits in their results.
const APIC_ID_AND_PROCESSOR_COUNT: u32 = 0xffff_0000;
const ONE_PROCESSOR: u32 = 1 << 16;
const OTHER_CORES_OF_CACHE: u32 = 0xffff_c000;
const RDRAND: u32 = 1 << 30;
const RDSEED: u32 = 1 << 18;
const RDPID: u32 = 1 << 22;
/// HLE and RTM. Any interrupt aborts a transaction.
const TRANSACTIONAL_MEMORY: u32 = (1 << 4) | (1 << 11);

impl Supervisor {
    /// Returns `false` if the signal has another reason.
    pub(super) fn emulate_instruction(&mut self, id: Pid) -> Result<bool> {
        let mut registers = Tracee(id).registers()?;
        let Ok(code) = Memory(id).read_bytes(Ptr::new(registers.rip), RDTSCP.len()) else { return Ok(false) };
        if code.starts_with(&CPUID) {
            self.cpuid(&mut registers);
            registers.rip += CPUID.len() as u64;
        } else if code.starts_with(&RDTSC) {
            self.rdtsc(&mut registers);
            registers.rip += RDTSC.len() as u64;
        } else if code.starts_with(&RDTSCP) {
            self.rdtsc(&mut registers);
            // It also returns the number of the core.
            registers.rcx = 0;
            registers.rip += RDTSCP.len() as u64;
        } else {
            return Ok(false);
        }
        Tracee(id).set_registers(registers)?;
        Ok(true)
    }

    /// For a thread that has hit the trap in place of the instruction.
    pub(super) fn emulate_cpuid(&mut self, id: Pid) -> Result<()> {
        let mut registers = Tracee(id).registers()?;
        self.cpuid(&mut registers);
        registers.rip += CPUID.len() as u64;
        Tracee(id).set_registers(registers)
    }

    fn cpuid(&mut self, registers: &mut Registers) {
        let leaf = registers.rax as u32;
        let subleaf = registers.rcx as u32;
        // The real instruction is slow, because it also traps in the supervisor.
        let result = self.cpuid_cache.entry((leaf, subleaf)).or_insert_with(|| deterministic_cpuid(leaf, subleaf));
        registers.rax = result.eax.into();
        registers.rbx = result.ebx.into();
        registers.rcx = result.ecx.into();
        registers.rdx = result.edx.into();
    }

    fn rdtsc(&mut self, registers: &mut Registers) {
        let ticks = self.clock.read().0 * TICKS_PER_NS;
        registers.rax = ticks & u64::from(u32::MAX);
        registers.rdx = ticks >> u32::BITS;
    }
}

/// This processor as one core, without the instructions that give other results each time and can't be trapped.
fn deterministic_cpuid(leaf: u32, subleaf: u32) -> CpuidResult {
    let mut result = sys::cpuid(leaf, subleaf);
    match leaf {
        FEATURES => {
            result.ebx &= !APIC_ID_AND_PROCESSOR_COUNT;
            result.ebx |= ONE_PROCESSOR;
            result.ecx &= !RDRAND;
        }
        CACHES | AMD_CACHES => result.eax &= !OTHER_CORES_OF_CACHE,
        EXTENDED_FEATURES if subleaf == 0 => {
            result.ebx &= !(TRANSACTIONAL_MEMORY | RDSEED);
            result.ecx &= !RDPID;
        }
        TOPOLOGY | TOPOLOGY_V2 => {
            // Each level that exists has one processor (ebx). Its id (edx) is 0, and needs no bits (eax).
            result.eax = 0;
            result.ebx = result.ebx.min(1);
            result.edx = 0;
        }
        // It has the number of other cores.
        AMD_SIZES => result.ecx = 0,
        CORE_TYPE | AMD_CORE_IDS | AMD_TOPOLOGY => result = CpuidResult::default(),
        _ => {}
    }
    result
}
