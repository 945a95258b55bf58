//! The machine code of unmodified programs: where it comes from, [`traps`] in it, and [`stepping`] through it.

mod cpuid_sites;
mod mappings;
mod stepping;
mod traps;

pub(super) use mappings::site_at;
pub(super) use stepping::{NextInstruction, register_value};
pub(super) use traps::{ProcessTraps, TrapPurpose, TrapsByFile};

/// The mode of the processor, for the decoder.
const BITNESS: u32 = 64;
