//! Recognizes the instructions with which threads synchronize: atomic ones, and calls of locks and channels.

use std::collections::BTreeMap;

use crate::arch::stubs;
use crate::disassembly::{Instruction, Kind, reachable};
use crate::elf::{Elf, Section};
use crate::functions::Function;

/// The starts of the names of such functions, in C and Go. Rust and C++ inline an atomic instruction, or call those of C.
const LOCK_FUNCTIONS: [&str; 12] = [
    // On arm64, compilers call these in place of an atomic instruction.
    "aarch64_",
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
/// Programs wrap their locks in short functions. The calls of such a wrapper are the places that matter.
const MAX_WRAPPER_BYTES: u64 = 128;
/// A function with one of these words in its name is a wrapper up to this size, and also if it is in a standard library.
const WRAPPER_WORDS: [&str; 6] = ["Lock", "_lock", "::lock", "nlock", "Mutex", "mutex"];
const MAX_NAMED_WRAPPER_BYTES: u64 = 400;
/// In C++, a guard calls the mutex, which calls a wrapper of the C function.
const WRAPPER_LEVELS: usize = 3;

/// What an instruction does to a lock.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Effect {
    Acquire,
    Release,
    /// It may do either, both or neither, like an atomic instruction.
    Unknown,
}

impl Effect {
    /// `None` unless it is one of the [`LOCK_FUNCTIONS`].
    fn of_function(name: &str) -> Option<Self> {
        let name = name.trim_start_matches('_');
        LOCK_FUNCTIONS.iter().find(|start| name.starts_with(*start))?;
        Some(match name.to_ascii_lowercase() {
            name if name.ends_with("unlock") => Self::Release,
            name if name.ends_with("lock") => Self::Acquire,
            _ => Self::Unknown,
        })
    }
}

/// The addresses of these functions, of their wrappers and stubs, and of the pointers to them.
pub(crate) struct Locks(BTreeMap<u64, Effect>);

impl Locks {
    pub(crate) fn of(elf: &Elf<'_>, text: &Section<'_>, functions: &[Function]) -> Self {
        let own = functions.iter().filter_map(|it| Some((it.addresses.start, Effect::of_function(&it.name)?)));
        let imports = elf.imports();
        let imported = imports.iter().filter_map(|(pointer, name)| Some((*pointer, Effect::of_function(name)?)));
        let mut locks = Self(own.chain(imported).collect());
        locks.add_all_stubs(elf);
        let pointers = elf.own_pointers();
        let others = functions.iter().filter(|function| !locks.0.contains_key(&function.addresses.start));
        let candidates = Vec::from_iter(others.filter_map(|function| possible_wrapper(function, text)));
        for _ in 0..WRAPPER_LEVELS {
            let with_effect = |code: &Vec<Instruction>| Some((code.first()?.address, locks.effect_of_all(code)?));
            let wrappers = BTreeMap::from_iter(candidates.iter().filter_map(with_effect));
            let to_wrappers = pointers.iter().filter_map(|(pointer, target)| Some((*pointer, *wrappers.get(target)?)));
            locks.0.extend(to_wrappers);
            locks.0.extend(wrappers);
            locks.add_all_stubs(elf);
        }
        locks
    }

    fn add_all_stubs(&mut self, elf: &Elf<'_>) {
        for section in STUB_SECTIONS.into_iter().filter_map(|name| elf.section(name)) {
            for (stub, pointer) in stubs(&section.read_all().unwrap_or_default(), section.addresses.start) {
                if let Some(&effect) = self.0.get(&pointer) {
                    self.0.insert(stub, effect);
                }
            }
        }
    }

    /// `None` if the instruction does not synchronize.
    pub(crate) fn effect_of(&self, instruction: &Instruction) -> Option<Effect> {
        if instruction.kind == Kind::Atomic {
            return Some(Effect::Unknown);
        }
        self.0.get(&instruction.callee?).copied()
    }

    fn effect_of_all(&self, code: &[Instruction]) -> Option<Effect> {
        let effects = code.iter().filter_map(|instruction| self.effect_of(instruction));
        effects.reduce(|one, other| if one == other { one } else { Effect::Unknown })
    }
}

/// The instructions of a function that is short enough for a wrapper.
fn possible_wrapper(function: &Function, text: &Section<'_>) -> Option<Vec<Instruction>> {
    let Function { addresses, name, is_infrastructure } = function;
    let bytes = addresses.end - addresses.start;
    let is_short = bytes <= MAX_WRAPPER_BYTES && !is_infrastructure;
    let is_named = bytes <= MAX_NAMED_WRAPPER_BYTES && WRAPPER_WORDS.iter().any(|word| name.contains(word));
    if !is_short && !is_named {
        return None;
    }
    reachable(&text.read(addresses.clone())?, addresses.start)
}
