//! The instructions and basic blocks of one function.
//!
//! A breakpoint in data, or in the middle of an instruction, would change the program. So bytes only count as an instruction if
//! that is certain.

use std::collections::BTreeSet;

use iced_x86::{Decoder, DecoderOptions, FlowControl, Instruction, Mnemonic};

use crate::BITNESS;

/// The instructions of a function, in the order of their addresses; `None` if it is not ordinary code.
pub(crate) fn disassemble(code: &[u8], start: u64) -> Option<Vec<Instruction>> {
    let certain = reachable(code, start)?;
    let has_jump_table = certain.iter().any(|instruction| instruction.flow_control() == FlowControl::IndirectBranch);
    if has_jump_table && let Some(all) = sweep(code, start) {
        return Some(all);
    }
    // Some hand-written code jumps over the prefix of an instruction.
    certain.is_sorted_by(|first, second| first.next_ip() <= second.ip()).then_some(certain)
}

/// The instructions to which the start of the function leads, without tables of jumps.
pub(crate) fn reachable(code: &[u8], start: u64) -> Option<Vec<Instruction>> {
    let mut decoder = Decoder::new(BITNESS, code, DecoderOptions::NONE);
    let mut is_visited = vec![false; code.len()];
    let mut pending = vec![start];
    let mut found = Vec::new();
    while let Some(address) = pending.pop() {
        let position = address.wrapping_sub(start) as usize;
        if is_visited.get(position) != Some(&false) {
            continue;
        }
        is_visited[position] = true;
        decoder.set_position(position).ok()?;
        decoder.set_ip(address);
        let instruction = decoder.decode();
        if instruction.is_invalid() {
            return None;
        }
        pending.extend(jump_target(&instruction));
        if falls_through(&instruction) {
            pending.push(instruction.next_ip());
        }
        found.push(instruction);
    }
    found.sort_by_key(Instruction::ip);
    Some(found)
}

/// Decodes one instruction after the other. Compilers keep data out of functions; `None` if there is a sign of any.
fn sweep(code: &[u8], start: u64) -> Option<Vec<Instruction>> {
    let all = Vec::from_iter(Decoder::with_ip(BITNESS, code, start, DecoderOptions::NONE));
    let inside = start + 1..start + code.len() as u64;
    let is_ordinary = |instruction: &Instruction| {
        let inner_target = jump_target(instruction).filter(|target| inside.contains(target));
        !instruction.is_invalid()
            && !inside.contains(&instruction.memory_displacement64())
            && inner_target.is_none_or(|target| all.binary_search_by_key(&target, Instruction::ip).is_ok())
    };
    all.iter().all(is_ordinary).then_some(all)
}

/// The first instruction of each basic block. Calls don't end a block, and padding is none.
pub(crate) fn block_starts(instructions: &[Instruction]) -> Vec<&Instruction> {
    let targets = BTreeSet::from_iter(instructions.iter().filter_map(jump_target));
    let mut starts = Vec::new();
    let mut is_start = true;
    for instruction in instructions {
        is_start |= targets.contains(&instruction.ip());
        if is_start && allows_breakpoint(instruction) {
            starts.push(instruction);
            is_start = false;
        }
        is_start |= jump_target(instruction).is_some() || !falls_through(instruction);
    }
    starts
}

/// Whether a tracer can execute the instruction as one step, and never needs to read it.
pub(crate) fn allows_breakpoint(instruction: &Instruction) -> bool {
    match instruction.mnemonic() {
        Mnemonic::Syscall | Mnemonic::Sysenter | Mnemonic::Cpuid | Mnemonic::Rdtsc | Mnemonic::Rdtscp => false,
        Mnemonic::Pushf | Mnemonic::Pushfq | Mnemonic::Popf | Mnemonic::Popfq | Mnemonic::Iretq => false,
        // This is padding, or a place that tracing tools overwrite.
        Mnemonic::Nop => false,
        _ if instruction.is_string_instruction() => false,
        _ => !matches!(instruction.flow_control(), FlowControl::Interrupt | FlowControl::Exception),
    }
}

fn jump_target(instruction: &Instruction) -> Option<u64> {
    matches!(instruction.flow_control(), FlowControl::ConditionalBranch | FlowControl::UnconditionalBranch)
        .then(|| instruction.near_branch_target())
}

fn falls_through(instruction: &Instruction) -> bool {
    use FlowControl::{Call, ConditionalBranch, IndirectCall, Next};
    matches!(instruction.flow_control(), Next | Call | IndirectCall | ConditionalBranch)
}
