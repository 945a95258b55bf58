//! Tracebacks and fatal errors of Python.

use super::{Fatality, Frame, Trace, end_of_block, find_nearby, is_indented, starts_with_any};
use crate::exit::Exit;
use crate::normalize::truncated;

const HEADER: &str = "Traceback (most recent call last):";
const MAX_STATEMENT_CHARS: usize = 60;
const MAX_LINES_AFTER_END: usize = 5;
/// The outermost frames of a script, and of `python -m`.
const ENTRY_POINTS: [&str; 2] = ["<module>", "_run_module_as_main"];

pub(super) fn parse_traceback(lines: &[String], start: usize) -> Option<Trace> {
    let margin = lines[start].strip_suffix(HEADER).filter(|margin| !margin.ends_with("Exception Group "))?;
    // The members of an exception group have a margin of bars.
    let is_in_group = margin.ends_with("| ");
    let margin = if is_in_group { margin } else { "" };
    let last = end_of_block(lines, start + 1, |line| line.strip_prefix(margin).is_some_and(is_indented));
    let body: Vec<&str> = lines[start + 1..last].iter().map(|line| line[margin.len()..].trim()).collect();
    let frames: Vec<Frame> = body.iter().rev().filter_map(|line| frame(line)).collect();
    let has_reached_top = frames.last().is_some_and(|frame| ENTRY_POINTS.contains(&frame.function.as_str()));
    // The top level of a script may also catch an exception. After an uncaught one, only other threads can log a little more.
    let is_near_end = lines.len() - last <= MAX_LINES_AFTER_END;
    let fatality = if (has_reached_top || is_in_group) && is_near_end {
        Fatality::With(&[Exit::Code(1)])
    } else {
        Fatality::Never
    };
    let exception = lines.get(last).map_or("exception", |line| line.trim_start_matches([' ', '|']));
    let mut trace = Trace::new(start..lines.len().min(last + 1), exception, frames, fatality);
    // Without a message, only the statement distinguishes two bugs in one function. The message of a `KeyError` is the key.
    if trace.message.is_empty() || trace.kind == "KeyError" {
        let innermost = body.iter().rposition(|line| frame(line).is_some());
        let statement = innermost.and_then(|index| body.get(index + 1));
        trace.message = statement.copied().unwrap_or_default().into();
    }
    let own = body.iter().rposition(|line| frame(line).is_some_and(|frame| !frame.is_library));
    if let Some(statement) = own.and_then(|index| body.get(index + 1)).filter(|line| frame(line).is_none()) {
        trace.position = Some(format!(" (`{}`)", truncated(statement, MAX_STATEMENT_CHARS)));
        let is_deliberate = starts_with_any(statement, &["raise ", "assert "]);
        trace.source = is_deliberate.then(|| body.join("\n"));
    }
    Some(trace)
}

/// The report of the interpreter or of `faulthandler`, which has the innermost frame first.
pub(super) fn parse_fatal_error(lines: &[String], start: usize) -> Option<Trace> {
    if !lines[start].starts_with("Fatal Python error: ") {
        return None;
    }
    let thread = find_nearby(lines, start, |line| line.starts_with("Current thread ")).unwrap_or(start);
    let end = end_of_block(lines, thread + 1, is_indented);
    let frames = lines[thread + 1..end].iter().filter_map(|line| frame(line.trim())).collect();
    Some(Trace::new(start..end, &lines[start], frames, Fatality::Always))
}

/// Parses `File "/srv/kv.py", line 7, in answer`.
fn frame(line: &str) -> Option<Frame> {
    let (path, rest) = line.strip_prefix("File \"")?.split_once('"')?;
    let (_, function) = rest.split_once(" in ")?;
    let is_standard = path.starts_with("<frozen") || (path.contains("/python3") && !path.contains("-packages/"));
    // Names such as `<listcomp>` say nothing, and depend on the version of Python.
    Some(Frame { function: function.into(), is_library: is_standard || function.starts_with('<') })
}
