//! The functions of the source code that an instruction belongs to.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::fs::File;

use addr2line::Context;
use gimli::{DwarfSections, EndianSlice, LittleEndian};

use crate::elf::Elf;
use crate::functions::{Function, demangle, functions_at};

/// Larger debug information would take too much time and memory.
const MAX_DEBUG_INFO_BYTES: u64 = 128 << 20;

/// For each file offset: the functions that were inlined there, the innermost first, and then the function that contains them.
/// Without debug information there is only the latter, and a stripped file has no names.
#[must_use]
pub fn source_names(file: &File, offsets: &[u64]) -> BTreeMap<u64, Vec<String>> {
    let Some(elf) = Elf::open(file) else { return BTreeMap::new() };
    let Some(text) = elf.section(".text") else { return BTreeMap::new() };
    let sections = debug_sections(&elf);
    let debug_info = Context::from_dwarf(sections.borrow(|bytes| EndianSlice::new(bytes, LittleEndian))).ok();
    let addresses = offsets.iter().map(|offset| text.address_of(*offset)).collect();
    let functions = functions_at(&elf, &addresses);
    let names_at = |address| {
        let with_inlined = debug_info.as_ref().and_then(|context| names_in_debug_info(context, address));
        with_inlined.unwrap_or_else(|| Vec::from_iter(symbol_name(&functions, address)))
    };
    offsets.iter().map(|offset| (*offset, names_at(text.address_of(*offset)))).collect()
}

/// False for a stripped file.
#[must_use]
pub fn has_symbol_table(file: &File) -> bool {
    Elf::open(file).is_some_and(|elf| elf.section(".symtab").is_some())
}

fn debug_sections(elf: &Elf<'_>) -> DwarfSections<Vec<u8>> {
    let size = elf.section(".debug_info").map_or(0, |info| info.addresses.end - info.addresses.start);
    if size > MAX_DEBUG_INFO_BYTES {
        return DwarfSections::default();
    }
    let Ok(sections) = DwarfSections::load(|id| Ok::<_, Infallible>(elf.bytes(id.name())));
    sections
}

fn names_in_debug_info(context: &Context<EndianSlice<'_, LittleEndian>>, address: u64) -> Option<Vec<String>> {
    let mut frames = context.find_frames(address).skip_all_loads().ok()?;
    let mut names = Vec::new();
    while let Some(frame) = frames.next().ok()? {
        names.push(demangle(&frame.function?.raw_name().ok()?));
    }
    (!names.is_empty()).then_some(names)
}

fn symbol_name(functions: &[Function], address: u64) -> Option<String> {
    let name = &functions.iter().find(|function| function.addresses.contains(&address))?.name;
    // Compilers split and copy functions, and add suffixes that change with each build.
    let suffixes = [" [clone", ".cold", ".part.", ".isra.", ".constprop.", ".lto_priv."];
    let end = suffixes.iter().filter_map(|suffix| name.find(suffix)).min().unwrap_or(name.len());
    (end > 0).then(|| name[..end].to_owned())
}
