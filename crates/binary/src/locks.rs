//! Recognizes the instructions with which threads synchronize: atomic ones, and calls of locks and channels.

use std::collections::BTreeSet;

use iced_x86::{Decoder, DecoderOptions, Instruction, Mnemonic, OpKind};

use crate::BITNESS;
use crate::elf::Elf;
use crate::functions::Function;

/// The starts of the names of such functions, in C and Go. Rust and C++ inline an atomic instruction, or call those of C.
const LOCK_FUNCTIONS: [&str; 11] = [
    "pthread_mutex_",
    "pthread_rwlock_",
    "pthread_spin_",
    "pthread_cond_",
    "sem_",
    "mtx_",
    "sync.(*Mutex).Lock",
    "sync.(*Mutex).Unlock",
    "sync.(*RWMutex).",
    "runtime.chansend1",
    "runtime.closechan",
];
/// They have a stub for each imported function, which jumps to it.
const STUB_SECTIONS: [&str; 3] = [".plt", ".plt.sec", ".plt.got"];

/// The addresses of these functions, of their stubs, and of the pointers to them.
pub(crate) struct Locks(BTreeSet<u64>);

impl Locks {
    pub(crate) fn of(elf: &Elf<'_>, functions: &[Function]) -> Self {
        let is_lock = |name: &str| LOCK_FUNCTIONS.iter().any(|start| name.trim_start_matches('_').starts_with(start));
        let own = functions.iter().filter(|function| is_lock(&function.name)).map(|function| function.addresses.start);
        let imported = elf.imports().into_iter().filter(|(_, name)| is_lock(name)).map(|(pointer, _)| pointer);
        let mut locks = Self(own.chain(imported).collect());
        for stubs in STUB_SECTIONS.into_iter().filter_map(|name| elf.section(name)) {
            locks.add_stubs(&stubs.read_all().unwrap_or_default(), stubs.addresses.start);
        }
        locks
    }

    fn add_stubs(&mut self, code: &[u8], start: u64) {
        let mut stub = start;
        for instruction in Decoder::with_ip(BITNESS, code, start, DecoderOptions::NONE) {
            if self.is_used_by(&instruction) {
                self.0.insert(stub);
            }
            if instruction.mnemonic() != Mnemonic::Endbr64 {
                stub = instruction.next_ip();
            }
        }
    }

    pub(crate) fn is_used_by(&self, instruction: &Instruction) -> bool {
        match instruction.mnemonic() {
            Mnemonic::Call | Mnemonic::Jmp if instruction.is_ip_rel_memory_operand() => {
                self.0.contains(&instruction.ip_rel_memory_address())
            }
            Mnemonic::Call | Mnemonic::Jmp => self.0.contains(&instruction.near_branch_target()),
            // It is atomic without a prefix.
            Mnemonic::Xchg => instruction.op0_kind() == OpKind::Memory,
            Mnemonic::Mfence => true,
            _ => instruction.has_lock_prefix(),
        }
    }
}
