//! The vDSO that gives programs the virtual clock.

#![cfg_attr(target_arch = "x86_64", expect(unsafe_code, reason = "the assembly is only read here"))]

/// The offset of an instruction in the vDSO with which the supervisor makes its own system calls.
pub(crate) const VDSO_CALL_OFFSET: u64 = 64;

/// The ELF file of `vdso.s`.
pub(crate) fn vdso() -> &'static [u8] {
    #[cfg(target_arch = "x86_64")]
    {
        unsafe extern "C" {
            // SAFETY: it is defined below, with this size.
            safe static RASHOMON_VDSO: [u8; 1024];
        }
        &RASHOMON_VDSO
    }
    #[cfg(not(target_arch = "x86_64"))]
    &[]
}

#[cfg(target_arch = "x86_64")]
std::arch::global_asm!(include_str!("vdso.s"), clock = const crate::engine::CLOCK_ADDRESS, read_ns = const crate::engine::READ_NS);
