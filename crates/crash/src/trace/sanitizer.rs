//! Reports of the sanitizers of GCC and Clang.

use super::{Fatality, Frame, Trace, after_last, before, end_of_block, find_nearby};
use crate::exit::Exit;

const LIBRARIES: [&str; 4] = ["__", "_start", "std::", "operator"];
const THREAD_SANITIZER_EXIT: Exit = Exit::Code(66);

pub(super) fn parse(lines: &[String], start: usize) -> Option<Trace> {
    parse_report(lines, start).or_else(|| parse_undefined_behavior(lines, start))
}

/// Parses `==7==ERROR: AddressSanitizer: heap-use-after-free on address 0x6020`, and the first stack after it.
fn parse_report(lines: &[String], start: usize) -> Option<Trace> {
    let (prefix, problem) = lines[start].split_once("Sanitizer: ")?;
    let (level, tool) = prefix.rsplit_once(": ")?;
    let fatality = match after_last(level, "=") {
        "ERROR" => Fatality::Always,
        "WARNING" => Fatality::With(&[THREAD_SANITIZER_EXIT, Exit::Code(1), Exit::ABORT]),
        _ => return None,
    };
    let problem = before(before(problem, " on "), " (");
    let first_frame = find_nearby(lines, start, is_frame).unwrap_or(start + 1);
    let end = end_of_block(lines, first_frame, is_frame);
    let frames = lines[first_frame..end].iter().filter_map(|line| frame(line)).collect();
    Some(Trace::new(start..end, &format!("{tool}Sanitizer: {problem}"), frames, fatality))
}

/// Parses `kv.c:3:5: runtime error: division by zero`. By default, the program continues after it.
fn parse_undefined_behavior(lines: &[String], start: usize) -> Option<Trace> {
    let (location, problem) = lines[start].split_once(": runtime error: ")?;
    if location.contains(' ') || after_last(location, ":").parse::<u32>().is_err() {
        return None;
    }
    let end = end_of_block(lines, start + 1, |line| is_frame(line) || line.is_empty() || line.starts_with("SUMMARY: "));
    let file = Frame::new(before(after_last(location, "/"), ":"), &[]);
    Some(Trace::new(start..end, &format!("undefined behavior: {problem}"), vec![file], Fatality::Never))
}

fn is_frame(line: &str) -> bool {
    line.starts_with("    #")
}

/// Parses `#0 0x4011f6 in add /src/kv.c:7` and `#0 add /src/kv.c:7`. A frame without a symbol has only an address.
fn frame(line: &str) -> Option<Frame> {
    let symbol = line.split_whitespace().skip(1).find(|word| !word.starts_with("0x") && *word != "in")?;
    let mut frame = Frame::new(before(symbol, "("), &LIBRARIES);
    frame.is_library |= line.contains("libsanitizer") || line.contains("compiler-rt");
    (!frame.function.is_empty()).then_some(frame)
}
