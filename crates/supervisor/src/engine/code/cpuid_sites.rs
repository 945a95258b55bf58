//! Finds the instructions `cpuid` in a program or library, for processors that can't trap them.
//!
//! Its two bytes also occur in data, and inside of other instructions. They only count if jumps lead to them from the
//! start of a function. The tables for unwinding list the functions, also in stripped files.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::ops::Range;
use std::os::unix::fs::FileExt;

use gimli::{BaseAddresses, CieOrFde, EhFrame, EhFrameHdr, LittleEndian, UnwindSection};
use iced_x86::{Decoder, DecoderOptions, FlowControl, Mnemonic};
use memchr::memmem;
use object::elf::{FileHeader64, SectionHeader64};
use object::read::elf::{FileHeader, SectionHeader};
use object::read::{ReadCache, ReadCacheOps};

use super::BITNESS;
use crate::engine::instructions::CPUID;

/// Code is searched in parts that fit into the cache of the processor.
const CHUNK_BYTES: usize = 128 << 10;

/// The offsets in the file; `None` if it has no tables for unwinding, as in Go, or can't be read.
pub(super) fn find(file: &File) -> Option<Vec<u64>> {
    let reader = ReadCache::new(FileReader(file));
    let header = FileHeader64::<object::LittleEndian>::parse(&reader).ok()?;
    let sections = header.sections(object::LittleEndian, &reader).ok()?;
    let section = |name: &str| Section::new(file, sections.section_by_name(object::LittleEndian, name.as_bytes())?.1);
    let frames = section(".eh_frame")?;
    let text = section(".text")?;

    let candidates = candidates_in(&text)?;
    let mut offsets = Vec::new();
    if candidates.is_empty() {
        return Some(offsets);
    }
    let functions = match section(".eh_frame_hdr") {
        Some(index) => look_up_functions(&frames, &index, &candidates)?,
        None => search_functions(&frames, &candidates)?,
    };
    for (start, end) in functions {
        let Some(code) = text.read(start..end) else { continue };
        offsets.extend(reachable_in(&code).into_iter().map(|position| text.offset_of(start) + position));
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

/// Like [`look_up_functions`], but slower. Static programs often have no index.
fn search_functions(frames: &Section<'_>, wanted: &BTreeSet<u64>) -> Option<BTreeMap<u64, u64>> {
    let bases = BaseAddresses::default().set_eh_frame(frames.addresses.start);
    let frames = frames.read_all()?;
    let frames = EhFrame::new(&frames, LittleEndian);
    let mut functions = BTreeMap::new();
    let mut entries = frames.entries(&bases);
    while let Some(entry) = entries.next().ok()? {
        let CieOrFde::Fde(entry) = entry else { continue };
        let entry = entry.parse(EhFrame::cie_from_offset).ok()?;
        if wanted.range(entry.initial_address()..).next().is_some_and(|address| entry.contains(*address)) {
            functions.insert(entry.initial_address(), entry.end_address());
        }
    }
    Some(functions)
}

/// The positions of `cpuid` to which the start of the function leads. It does not follow tables of jumps.
fn reachable_in(function: &[u8]) -> Vec<u64> {
    let mut decoder = Decoder::new(BITNESS, function, DecoderOptions::NONE);
    let mut is_visited = vec![false; function.len()];
    let mut pending = vec![0];
    let mut found = Vec::new();
    while let Some(position) = pending.pop() {
        if is_visited.get(position as usize) != Some(&false) || decoder.set_position(position as usize).is_err() {
            continue;
        }
        is_visited[position as usize] = true;
        decoder.set_ip(position);
        let instruction = decoder.decode();
        if instruction.is_invalid() {
            // This may be data.
            return Vec::new();
        }
        if instruction.mnemonic() == Mnemonic::Cpuid && instruction.len() == CPUID.len() {
            found.push(position);
        }
        match instruction.flow_control() {
            FlowControl::Next | FlowControl::Call | FlowControl::IndirectCall => pending.push(instruction.next_ip()),
            FlowControl::ConditionalBranch => pending.extend([instruction.next_ip(), instruction.near_branch_target()]),
            FlowControl::UnconditionalBranch => pending.push(instruction.near_branch_target()),
            _ => {}
        }
    }
    found
}

/// A section that is completely in its file. Addresses are those that the linker has chosen.
struct Section<'a> {
    file: &'a File,
    offset: u64,
    addresses: Range<u64>,
}

impl<'a> Section<'a> {
    fn new(file: &'a File, header: &SectionHeader64<object::LittleEndian>) -> Option<Self> {
        let (offset, len) = header.file_range(object::LittleEndian)?;
        let start = header.sh_addr(object::LittleEndian);
        let is_in_file = offset.checked_add(len)? <= file.metadata().ok()?.len();
        is_in_file.then_some(Self { file, offset, addresses: start..start.checked_add(len)? })
    }

    fn offset_of(&self, address: u64) -> u64 {
        self.offset + (address - self.addresses.start)
    }

    fn read(&self, part: Range<u64>) -> Option<Vec<u8>> {
        if part.is_empty() || part.start < self.addresses.start || part.end > self.addresses.end {
            return None;
        }
        let mut bytes = vec![0; (part.end - part.start) as usize];
        self.file.read_exact_at(&mut bytes, self.offset_of(part.start)).ok()?;
        Some(bytes)
    }

    fn read_all(&self) -> Option<Vec<u8>> {
        self.read(self.addresses.clone())
    }
}

/// Lets `object` read only the headers of a file, which may have hundreds of megabytes.
struct FileReader<'a>(&'a File);

impl ReadCacheOps for FileReader<'_> {
    fn len(&mut self) -> Result<u64, ()> {
        self.0.metadata().map(|status| status.len()).map_err(drop)
    }

    fn seek(&mut self, position: u64) -> Result<u64, ()> {
        Seek::seek(&mut self.0, SeekFrom::Start(position)).map_err(drop)
    }

    fn read(&mut self, buffer: &mut [u8]) -> Result<usize, ()> {
        Read::read(&mut self.0, buffer).map_err(drop)
    }

    fn read_exact(&mut self, buffer: &mut [u8]) -> Result<(), ()> {
        Read::read_exact(&mut self.0, buffer).map_err(drop)
    }
}
