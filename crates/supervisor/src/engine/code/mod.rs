//! The machine code of unmodified programs: where it comes from, [`traps`] and [`probes`] in it, and [`stepping`] through it.

mod crash_site;
mod fatal_trap;
mod goroutines;
mod loading;
mod mappings;
mod probes;
mod programs;
mod python_stack;
mod stack;
mod stepping;
mod traps;

pub use crash_site::{CrashPlace, CrashSite};
pub use fatal_trap::FatalTrap;
pub(super) use loading::{CODE_PROTECTION, LIBRARY_FLAGS, maps_code};
pub(super) use mappings::site_at;
pub(super) use programs::{FileIndex, FileSite, LoadedCode, ProgramFile, Programs};
pub(super) use python_stack::python_frames;
pub(super) use stack::{CallStack, StackReader};
pub(super) use stepping::{NextInstruction, register_value};
pub(super) use traps::{ProcessTraps, TrapPurpose, TrapsByFile};
