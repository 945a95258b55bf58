//! The registers and the instruction bytes of x86-64. Other code refers to them by their purpose.

use gimli::{Register, X86_64};

/// The mode of the processor, for the decoder.
pub const BITNESS: u32 = 64;

/// The bytes of the instruction `cpuid`.
pub const CPUID: [u8; 2] = [0x0f, 0xa2];
/// The linker of Go fills the space between functions with `int3`.
pub(crate) const GO_PADDING: u8 = 0xcc;

// The registers of a frame, as unwind tables number them.
pub(crate) const STACK_POINTER: Register = X86_64::RSP;
pub(crate) const FRAME_POINTER: Register = X86_64::RBP;
pub(crate) const RETURN_ADDRESS: Register = X86_64::RA;

/// `void append_line(const char *text, size_t len)`. The path of the file follows the code.
pub(crate) const APPEND_LINE: &[&[u8]] = &[
    b"\x6a\x0a",               // push '\n'
    b"\x48\x89\xe0",           // mov rax, rsp
    b"\x6a\x01\x50",           // push 1; push rax: the iovec of the line break
    b"\x56\x57",               // push rsi; push rdi: the iovec of the text
    b"\x48\x8d\x3d\x2e\0\0\0", // lea rdi, [path]
    b"\xbe\x41\x04\x08\0",     // mov esi, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC
    b"\xba\xb6\x01\0\0",       // mov edx, 0o666
    b"\xb8\x02\0\0\0\x0f\x05", // open
    b"\x89\xc7",               // mov edi, eax
    b"\x48\x89\xe6",           // mov rsi, rsp
    b"\xba\x02\0\0\0",         // mov edx, 2
    b"\xb8\x14\0\0\0\x0f\x05", // writev
    b"\xb8\x03\0\0\0\x0f\x05", // close
    b"\x48\x83\xc4\x28",       // add rsp, 40
    b"\xc3",                   // ret
];
