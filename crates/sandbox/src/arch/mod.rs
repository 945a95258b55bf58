//! The machine code that the sandbox gives to other processes. Its programs are empty on other processors than x86-64.

use nix::libc::PATH_MAX;

pub(crate) use code::{LINK_PROGRAM, WRONG_CLOCK};

/// `jmp` with a distance of 32 bits.
pub(crate) const JUMP: u8 = 0xe9;
pub(crate) const JUMP_LENGTH: u64 = 5;

const LINK_CODE_BYTES: usize = 256;
/// In its file, [`LINK_PROGRAM`] is followed by the path of the link, and then by zeros.
pub(crate) const LINK_FILE_BYTES: usize = LINK_CODE_BYTES + PATH_MAX as usize;

#[cfg(target_arch = "x86_64")]
#[expect(unsafe_code, reason = "the assembler code is only read here, and guarantees its length")]
mod code {
    use super::{LINK_CODE_BYTES, LINK_FILE_BYTES};

    core::arch::global_asm!(include_str!("wrong_clock.s"));
    core::arch::global_asm!(
        include_str!("link_program.s"),
        code_bytes = const LINK_CODE_BYTES,
        file_bytes = const LINK_FILE_BYTES,
    );

    unsafe extern "C" {
        #[link_name = "rashomon_wrong_clock"]
        pub(crate) safe static WRONG_CLOCK: [u8; 288];
        #[link_name = "rashomon_link_program"]
        pub(crate) safe static LINK_PROGRAM: [u8; LINK_CODE_BYTES];
    }
}

/// There, clocks can't be changed, and a script replaces the link program.
#[cfg(not(target_arch = "x86_64"))]
mod code {
    pub(crate) static WRONG_CLOCK: [u8; 0] = [];
    pub(crate) static LINK_PROGRAM: [u8; 0] = [];
}
