//! Reads the machine code of unmodified programs and libraries for Linux on x86-64 or arm64, which may be stripped.
//!
//! A [`CodeMap`] lists the instructions at which a breakpoint is safe and useful, and a [`CodeCache`] keeps it for later runs.
//! [`Coverage`] is the set of basic blocks that ran. Files are not trusted: what can't be understood is left out.
//!
//! ```no_run
//! let map = rashomon_binary::CodeMap::read(&std::fs::File::open("redis-server")?)?;
//! println!("{} blocks", map.blocks.len());
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

pub mod arch;
mod cache;
mod code_map;
mod coverage;
mod disassembly;
mod elf;
mod file_version;
mod functions;
mod go_table;
mod index_set;
mod infrastructure;
mod inputs;
mod locks;
mod redirect;
mod source_names;
mod untrapped;
mod unwind;

pub use cache::{BuildId, CodeCache};
pub use code_map::{CodeMap, LockSide, Site, UnreadableCode};
pub use coverage::{Coverage, FileCoverage, log_line_kind};
pub use file_version::FileVersion;
pub use go_table::is_go_program;
pub use index_set::IndexSet;
pub use infrastructure::{is_c_runtime_file, is_infrastructure_file, is_language_runtime, is_python};
pub use inputs::{InputCoverage, ShownValue};
pub use redirect::redirect_to_file;
pub use source_names::{SourceFrame, constants_range, go_lock_waits, has_symbol_table, source_frames};
pub use untrapped::find_untrapped;
pub use unwind::{Caller, FrameRegisters, UnwindTable};

#[cfg(test)]
mod tests;
