//! The call stack of a stopped thread. Reading it changes nothing in the process.

use std::fs::File;
use std::os::unix::fs::FileExt;

use nix::unistd::Pid;
use rashomon_binary::{Caller, FrameRegisters, UnwindTable, is_c_runtime_file, is_own_function, source_names};

use super::mappings::CodeMapping;
use crate::sys::Tracee;

const MAX_DEPTH: usize = 32;
/// How far the stack is searched for a return address, if a function has no unwind table.
const MAX_SCANNED_WORDS: u64 = 256;
const WORD_BYTES: u64 = 8;
/// Templates have names of any length.
const MAX_NAME_CHARS: usize = 120;

pub(super) struct CallStack {
    /// They stay open, because looking up names is slow, and only needed after the process has died.
    files: Vec<StackFile>,
    /// The innermost first: an index of `files`, and the offset of an instruction in that file.
    frames: Vec<(usize, u64)>,
    /// Whether the innermost function has an unwind table. Go and the code of a JIT compiler have none.
    pub(super) starts_in_native_code: bool,
}

struct StackFile {
    mapping: CodeMapping,
    file: File,
    table: Option<UnwindTable>,
}

impl CallStack {
    /// `None` if the thread was killed, or its memory can't be read.
    pub(super) fn read(thread: Pid) -> Option<Self> {
        let registers = Tracee(thread).registers().ok()?;
        let memory = File::open(format!("/proc/{thread}/mem")).ok()?;
        let mappings = CodeMapping::all_of(thread);
        let mut stack = Self { files: Vec::new(), frames: Vec::new(), starts_in_native_code: false };
        let mut frame = FrameRegisters { instruction: registers.rip, stack: registers.rsp, base: registers.rbp };
        for depth in 0..MAX_DEPTH {
            // After a call that never returns, the return address may be in the next function.
            let address = frame.instruction.saturating_sub(u64::from(depth > 0));
            let location = stack.locate(thread, &mappings, address);
            stack.frames.extend(location);
            let caller = location.and_then(|(index, offset)| {
                stack.files[index].table.as_ref()?.caller(offset, frame, |address| read_word(&memory, address))
            });
            stack.starts_in_native_code |= depth == 0 && caller.is_some();
            match caller.unwrap_or_else(|| guess_caller(&memory, &mappings, frame)) {
                Caller::Frame(caller) => frame = caller,
                Caller::EndOfStack => break,
            }
        }
        Some(stack)
    }

    /// The index of the file with this instruction, and the offset in it.
    fn locate(&mut self, thread: Pid, mappings: &[CodeMapping], address: u64) -> Option<(usize, u64)> {
        let mapping = mappings.iter().find(|mapping| mapping.addresses.contains(&address))?;
        let index = self.files.iter().position(|file| file.mapping.starts_like(mapping)).unwrap_or(self.files.len());
        if index == self.files.len() {
            let file = mapping.open(thread)?;
            self.files.push(StackFile { mapping: mapping.clone(), table: UnwindTable::read(&file), file });
        }
        Some((index, mapping.offset_of(address)))
    }

    /// The functions outside of standard libraries, the innermost first. A stripped one is like `server+0x11a9`.
    pub(super) fn own_functions(&self) -> Vec<String> {
        let mut names_by_file = Vec::new();
        for (index, StackFile { mapping, file, .. }) in self.files.iter().enumerate() {
            let in_file = self.frames.iter().filter(|(file_index, _)| *file_index == index);
            let offsets = Vec::from_iter(in_file.map(|(_, offset)| *offset));
            let is_own = !is_c_runtime_file(&mapping.file_name());
            names_by_file.push(is_own.then(|| source_names(file, &offsets)));
        }
        let mut functions = Vec::new();
        for (index, offset) in &self.frames {
            let Some(names) = &names_by_file[*index] else { continue };
            match names.get(offset).filter(|names| !names.is_empty()) {
                Some(names) => functions.extend(names.iter().filter(|name| is_own_function(name)).cloned()),
                None => functions.push(format!("{}+{offset:#x}", self.files[*index].mapping.file_name())),
            }
        }
        functions.iter().take(MAX_DEPTH).map(|name| name.chars().take(MAX_NAME_CHARS).collect()).collect()
    }
}

/// Takes the nearest pointer to code as the return address. musl has no unwind tables, and neither has a null function pointer.
fn guess_caller(memory: &File, mappings: &[CodeMapping], frame: FrameRegisters) -> Caller {
    let caller_at = |index| {
        let slot = frame.stack.checked_add(index * WORD_BYTES)?;
        let instruction = read_word(memory, slot)?;
        let is_code = mappings.iter().any(|mapping| mapping.addresses.contains(&instruction));
        is_code.then(|| FrameRegisters { instruction, stack: slot + WORD_BYTES, ..frame })
    };
    (0..MAX_SCANNED_WORDS).find_map(caller_at).map_or(Caller::EndOfStack, Caller::Frame)
}

fn read_word(memory: &File, address: u64) -> Option<u64> {
    let mut bytes = [0; WORD_BYTES as usize];
    memory.read_exact_at(&mut bytes, address).ok()?;
    Some(u64::from_le_bytes(bytes))
}
