//! The instructions of a file that can get a breakpoint.

use std::fs::File;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::arch::Patch;
use crate::disassembly::{Instruction, block_starts, disassemble};
use crate::elf::{Elf, Section};
use crate::functions::functions;
use crate::locks::{Effect, Locks};

/// With breakpoints, each process has its own copy of the code.
const MAX_CODE_MB: u64 = 128;
/// A file counts as unreadable if it has this many times more code than its tables list.
const MAX_UNLISTED_RATIO: u64 = 8;
/// Templates have names of any length.
const MAX_NAME_CHARS: usize = 120;

/// The code of a program or library, without standard libraries and the like. Each list is sorted.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct CodeMap {
    /// The first block of each function.
    pub functions: Vec<Site>,
    /// The first instruction of each basic block.
    pub blocks: Vec<Site>,
    /// The atomic instructions and the calls of locks and their wrappers, and the instruction after each.
    pub locks: Vec<Site>,
    /// In the order of `locks`.
    pub(crate) sides: Vec<LockSide>,
    /// In the order of `functions`; empty if not known.
    pub(crate) names: Vec<String>,
}

/// An instruction.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct Site {
    /// In the file.
    pub offset: u64,
    /// A breakpoint replaces them.
    pub first_bytes: Patch,
}

/// Where a site is, seen from the critical section that begins or ends there.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum LockSide {
    /// The thread has just taken the lock, or is about to release it.
    Inside,
    /// The thread is about to take the lock, or has just released it.
    Outside,
    /// For example, at an atomic instruction.
    Unknown,
}

/// Why a file has no [`CodeMap`]. The text follows the name of the file.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages explain them")]
pub enum UnreadableCode {
    #[error("has no readable section with code for this processor")]
    NoCode,
    #[error("has more than {MAX_CODE_MB} MB of code")]
    TooLarge,
    #[error("has no table of its functions")]
    NoFunctions,
}

impl CodeMap {
    /// Disassembles a file. That takes about a second for 20 MB of code.
    ///
    /// # Errors
    /// The file is packed, damaged, too large, or was built without tables for unwinding.
    pub fn read(file: &File) -> Result<Self, UnreadableCode> {
        let elf = Elf::open(file).ok_or(UnreadableCode::NoCode)?;
        let text = text_of(&elf)?;
        let functions = functions(&elf);
        // The start code of the C library has tables even if the program has none.
        let listed = functions.iter().filter(|function| text.addresses.contains(&function.addresses.start));
        let listed_bytes: u64 = listed.map(|function| function.addresses.end - function.addresses.start).sum();
        if listed_bytes < (text.addresses.end - text.addresses.start) / MAX_UNLISTED_RATIO {
            return Err(UnreadableCode::NoFunctions);
        }
        let locks = Locks::of(&elf, text, &functions);
        let mut map = Self::default();
        for function in functions.iter().filter(|function| !function.is_infrastructure) {
            let start = function.addresses.start;
            let Some(code) = text.read(function.addresses.clone()) else { continue };
            let Some(instructions) = disassemble(&code, start) else { continue };
            let site = |instruction: &Instruction| Site {
                offset: text.offset_of(instruction.address),
                first_bytes: std::array::from_fn(|index| code[(instruction.address - start) as usize + index]),
            };
            let blocks = block_starts(&instructions);
            let Some(entry) = blocks.first() else { continue };
            map.functions.push(site(entry));
            map.names.push(function.name.chars().filter(|char| !char.is_control()).take(MAX_NAME_CHARS).collect());
            map.blocks.extend(blocks.into_iter().map(site));
            for (instruction, side) in around_locks(&instructions, &locks) {
                map.locks.push(site(instruction));
                map.sides.push(side);
            }
        }
        Ok(map)
    }

    /// The index of the block that starts at this offset.
    #[must_use]
    pub fn block_at(&self, offset: u64) -> Option<usize> {
        self.blocks.binary_search_by_key(&offset, |site| site.offset).ok()
    }

    /// The site of any kind at this offset.
    #[must_use]
    pub fn site_at(&self, offset: u64) -> Option<Site> {
        let find =
            |sites: &[Site]| sites.binary_search_by_key(&offset, |site| site.offset).ok().map(|index| sites[index]);
        find(&self.blocks).or_else(|| find(&self.locks))
    }

    /// `Unknown` unless the site is one of the `locks`.
    #[must_use]
    pub fn side_of(&self, site: Site) -> LockSide {
        let side = self.locks.binary_search(&site).ok().and_then(|index| self.sides.get(index));
        side.copied().unwrap_or(LockSide::Unknown)
    }

    /// The name of each function, with the offsets up to the next function. Several functions may have the same name.
    pub fn function_ranges(&self) -> impl Iterator<Item = (&str, Range<u64>)> {
        let starts = self.functions.iter().map(|entry| entry.offset);
        let ends = starts.clone().skip(1).chain([u64::MAX]);
        self.names.iter().map(String::as_str).zip(starts.zip(ends).map(|(start, end)| start..end))
    }

    /// The name of the function that starts at this site, if the file has names.
    #[must_use]
    pub fn function_starting_at(&self, site: Site) -> Option<&str> {
        self.functions.binary_search(&site).ok()?;
        self.function_name(site)
    }

    /// The name of the function that has this site, if the file has names.
    #[must_use]
    pub fn function_name(&self, site: Site) -> Option<&str> {
        let index = self.functions.partition_point(|entry| entry.offset <= site.offset).checked_sub(1)?;
        self.names.get(index).map(String::as_str).filter(|name| !name.is_empty())
    }
}

pub(crate) fn text_of<'e, 'f>(elf: &'e Elf<'f>) -> Result<&'e Section<'f>, UnreadableCode> {
    let text = elf.section(".text").ok_or(UnreadableCode::NoCode)?;
    if text.addresses.end - text.addresses.start > MAX_CODE_MB << 20 {
        return Err(UnreadableCode::TooLarge);
    }
    Ok(text)
}

/// A race may need another thread to run just before a lock is taken, or just after a value is published.
fn around_locks<'i>(instructions: &'i [Instruction], locks: &Locks) -> Vec<(&'i Instruction, LockSide)> {
    let mut found = Vec::new();
    let mut previous = None;
    for instruction in instructions.iter().filter(|instruction| instruction.allows_breakpoint()) {
        let next = locks.effect_of(instruction);
        let side = match (previous, next) {
            (None, None) => continue,
            (Some(Effect::Acquire), _) | (_, Some(Effect::Release)) => LockSide::Inside,
            (Some(Effect::Release), _) | (_, Some(Effect::Acquire)) => LockSide::Outside,
            _ => LockSide::Unknown,
        };
        found.push((instruction, side));
        previous = next;
    }
    found
}
