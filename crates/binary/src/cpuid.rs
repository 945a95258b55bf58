//! Finds the instructions `cpuid` in a program or library, for processors that can't trap them.
//!
//! Its two bytes also occur in data, and inside of other instructions. They only count if jumps lead to them from the
//! start of a function. The tables for unwinding list the functions, also in stripped files.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;

use gimli::{BaseAddresses, EhFrame, EhFrameHdr, LittleEndian, UnwindSection};
use iced_x86::Mnemonic;
use memchr::memmem;

use crate::disassembly::reachable;
use crate::elf::{Elf, Section};
use crate::functions::unwind_ranges;

/// The bytes of the instruction.
pub const CPUID: [u8; 2] = [0x0f, 0xa2];
/// Code is searched in parts that fit into the cache of the processor.
const CHUNK_BYTES: usize = 128 << 10;

/// The offsets of `cpuid` in the file; `None` if it has no tables for unwinding, as in Go, or can't be read.
#[must_use]
pub fn find_cpuid(file: &File) -> Option<Vec<u64>> {
    let elf = Elf::open(file)?;
    let frames = elf.section(".eh_frame")?;
    let text = elf.section(".text")?;

    let candidates = candidates_in(text)?;
    let mut offsets = Vec::new();
    if candidates.is_empty() {
        return Some(offsets);
    }
    let functions = match elf.section(".eh_frame_hdr") {
        Some(index) => look_up_functions(frames, index, &candidates)?,
        // Static programs often have no index.
        None => unwind_ranges(frames)?,
    };
    for (start, end) in functions {
        if candidates.range(start..).next().is_none_or(|address| *address >= end) {
            continue;
        }
        let Some(code) = text.read(start..end) else { continue };
        for instruction in reachable(&code, start).unwrap_or_default() {
            if instruction.mnemonic() == Mnemonic::Cpuid && instruction.len() == CPUID.len() {
                offsets.push(text.offset_of(instruction.ip()));
            }
        }
    }
    Some(offsets)
}

/// The addresses that have the bytes of `cpuid`.
fn candidates_in(text: &Section<'_>) -> Option<BTreeSet<u64>> {
    let mut candidates = BTreeSet::new();
    for start in text.addresses.clone().step_by(CHUNK_BYTES - CPUID.len()) {
        let end = text.addresses.end.min(start.saturating_add(CHUNK_BYTES as u64));
        let chunk = text.read(start..end)?;
        candidates.extend(memmem::find_iter(&chunk, &CPUID).map(|position| start + position as u64));
    }
    Some(candidates)
}

/// The start and the end of each function that has one of the addresses.
fn look_up_functions(frames: &Section<'_>, index: &Section<'_>, wanted: &BTreeSet<u64>) -> Option<BTreeMap<u64, u64>> {
    let bases = BaseAddresses::default().set_eh_frame(frames.addresses.start).set_eh_frame_hdr(index.addresses.start);
    let frames = frames.read_all()?;
    let frames = EhFrame::new(&frames, LittleEndian);
    let index = index.read_all()?;
    let index = EhFrameHdr::new(&index, LittleEndian).parse(&bases, size_of::<u64>() as u8).ok()?;
    let table = index.table()?;
    let function_at = |address: &u64| table.fde_for_address(&frames, &bases, *address, EhFrame::cie_from_offset).ok();
    Some(wanted.iter().filter_map(function_at).map(|entry| (entry.initial_address(), entry.end_address())).collect())
}
