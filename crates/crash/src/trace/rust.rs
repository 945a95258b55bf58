//! Panics of Rust, with or without a backtrace.

use super::{
    Fatality, Frame, Trace, after_last, before, column, end_of_block, find_nearby, is_indented, starts_with_any,
};
use crate::exit::Exit;

const BACKTRACE_HEADER: &str = "stack backtrace:";
const EXITS: &[Exit] = &[Exit::Code(101), Exit::ABORT];
const LIBRARIES: [&str; 6] = ["std::", "core::", "alloc::", "tokio::", "rust_begin_unwind", "__"];
const LIBRARY_FOLDERS: [&str; 5] = ["/rustc/", "library/core/", "library/std/", "library/alloc/", "/tokio-"];
/// Parts of the messages of panics that an earlier panic has caused.
const CONSEQUENCES: [&str; 6] = [
    "PoisonError",
    "Any { .. }",
    "JoinError::Panic",
    "a scoped thread panicked",
    "panic in a function that cannot unwind",
    "panic in a destructor",
];

pub(super) fn parse(lines: &[String], start: usize) -> Option<Trace> {
    let location = panic_location(&lines[start])?;
    let message = lines.get(start + 1)?;
    let next = find_nearby(lines, start, |line| line == BACKTRACE_HEADER || panic_location(line).is_some());
    let backtrace = next.filter(|index| panic_location(&lines[*index]).is_none());
    let body = backtrace.unwrap_or(start + 1) + 1;
    let end = end_of_block(lines, body, continues_panic);
    let mut frames: Vec<Frame> = (body..end).filter_map(|index| frame(&lines[index], lines.get(index + 1))).collect();
    if frames.iter().all(|frame| frame.is_library) {
        // In a stripped program, only the line separates two calls of `unwrap` in one file.
        let file_and_line = Vec::from_iter(after_last(location, "/").split(':').take(2)).join(":");
        frames = vec![Frame::new(&file_and_line, &[])];
    }
    let mut trace =
        Trace::new(start..end, &format!("panic: {}", message.replace('`', "")), frames, Fatality::With(EXITS));
    trace.position = column(location);
    trace.is_consequence = CONSEQUENCES.iter().any(|text| message.contains(text));
    Some(trace)
}

/// The lines of a log without Rust backtraces, which would push the message of a panic out of a short excerpt.
#[must_use]
pub fn lines_without_backtraces(log: &str) -> Vec<&str> {
    let mut is_in_backtrace = false;
    let is_kept = |line: &&str| {
        is_in_backtrace = *line == BACKTRACE_HEADER || (is_in_backtrace && continues_panic(line));
        !is_in_backtrace
    };
    log.lines().filter(is_kept).collect()
}

fn continues_panic(line: &str) -> bool {
    is_indented(line) || line.starts_with("note: ")
}

/// Parses `thread 'main' panicked at src/main.rs:4:5:`.
fn panic_location(line: &str) -> Option<&str> {
    let (thread, location) = line.split_once(" panicked at ")?;
    thread.contains("thread '").then_some(location)
}

/// Parses `3: kv::add`, and `3: 0x55d0c1 - kv::add::h0123456789abcdef` of a full backtrace. Its path may follow.
fn frame(line: &str, next_line: Option<&String>) -> Option<Frame> {
    let (number, symbol) = line.trim().split_once(": ")?;
    number.parse::<u32>().ok()?;
    let symbol = after_last(symbol, " - ");
    let function = match symbol.rsplit_once("::h") {
        Some((function, hash)) if u64::from_str_radix(hash, 16).is_ok() => function,
        _ => symbol,
    };
    // In `<u8 as kv::Codec>::encode`, the type has no crate, but the trait belongs to the program.
    let mut type_and_trait = function.trim_start_matches('<').splitn(2, " as ");
    let is_library = type_and_trait.all(|path| starts_with_any(path, &LIBRARIES) || !before(path, ">").contains("::"));
    // With only line tables, an inlined function has no module, so its file decides.
    let is_short = !function.starts_with(['<', '_']) && !before(function, "<").contains("::");
    let path = next_line.and_then(|line| line.trim().strip_prefix("at ")).filter(|path| path.contains(".rs:"));
    let is_library = match path {
        Some(path) if is_short => LIBRARY_FOLDERS.iter().any(|folder| path.contains(folder)),
        _ => is_library,
    };
    Some(Frame { function: function.replace("::{{closure}}", ""), is_library })
}
