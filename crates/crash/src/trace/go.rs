//! Panics, fatal errors and data races of Go.

use super::{Fatality, Frame, Trace, after_last, before, end_of_block, find_nearby, is_indented, starts_with_any};
use crate::error_line::message_of;
use crate::exit::Exit;

const HEADLINES: [&str; 5] = ["panic: ", "fatal error: ", "SIGSEGV: ", "SIGABRT: ", "SIGBUS: "];
const RACE_EXIT: Exit = Exit::Code(66);
/// The first segments of the paths of standard packages that often are on the stack of a panic.
const STANDARD_PACKAGES: &[&str] = &[
    "bufio",
    "bytes",
    "container",
    "encoding",
    "fmt",
    "internal",
    "io",
    "log",
    "maps",
    "math",
    "net",
    "os",
    "reflect",
    "runtime",
    "slices",
    "sort",
    "strconv",
    "strings",
    "sync",
    "syscall",
    "time",
];
const LOGGERS: [&str; 3] = ["go.uber.org/zap", "github.com/sirupsen/logrus", "k8s.io/klog"];

pub(super) fn parse_panic(lines: &[String], start: usize) -> Option<Trace> {
    if !starts_with_any(&lines[start], &HEADLINES) {
        return None;
    }
    let next = find_nearby(lines, start, |line| is_goroutine(line) || starts_with_any(line, &HEADLINES))?;
    // Several goroutines may print the same fatal error before one of them prints the stacks.
    if !is_goroutine(&lines[next]) && lines[next] != lines[start] {
        return None;
    }
    let goroutine = find_nearby(lines, start, is_goroutine)?;
    let (frames, end) = stack(lines, goroutine + 1);
    let is_printed_by_program = lines.get(goroutine + 1).is_some_and(|line| line.starts_with("runtime/debug."));
    let fatality = if is_printed_by_program { Fatality::Never } else { Fatality::Always };
    let trace = Trace::new(start..end, before(&lines[start], " [recovered"), frames, fatality);
    Some(with_code_offset(trace, &lines[goroutine + 1..end]))
}

/// A stack that the program has logged after a message of its own, as `net/http` does.
pub(super) fn parse_recovered(lines: &[String], start: usize) -> Option<Trace> {
    let goroutine = start + 1;
    if !is_goroutine(lines.get(goroutine)?) || !lines[goroutine].contains("[running") {
        return None;
    }
    let (frames, end) = stack(lines, goroutine + 1);
    let headline = if lines[start].is_empty() { "panic".into() } else { message_of(&lines[start]) };
    Some(with_code_offset(Trace::new(start..end, &headline, frames, Fatality::Never), &lines[goroutine + 1..end]))
}

/// All nil pointers have the same message, and line numbers move with each edit above them. But a location such as `kv.go:31 +0x1d`
/// ends with the offset in the code of its function. An inlined function has that of its caller.
fn with_code_offset(mut trace: Trace, stack: &[String]) -> Trace {
    if trace.message.contains("runtime error: ") {
        let panic = stack.iter().rposition(|line| line.starts_with("panic(")).unwrap_or(0);
        let mut from_own = stack[panic..].iter().skip_while(|line| {
            line.starts_with("panic(") || is_indented(line) || frame(line).is_none_or(|frame| frame.is_library)
        });
        let offset = from_own.find_map(|line| Some(before(line.split_once(" +0x")?.1, " ")));
        trace.position = offset.map(|offset| format!("+0x{offset}"));
    }
    trace
}

pub(super) fn parse_race(lines: &[String], start: usize) -> Option<Trace> {
    if lines[start] != "WARNING: DATA RACE" {
        return None;
    }
    let mut accesses = Vec::new();
    let mut end = start + 1;
    while let Some(header) = find_nearby(lines, end - 1, |line| line.contains(" at 0x")) {
        end = end_of_block(lines, header + 1, is_indented);
        let mut frames = lines[header + 1..end].iter().filter_map(|line| frame(line.trim()));
        accesses.extend(frames.find(|frame| !frame.is_library));
        if lines[header].starts_with("Previous ") {
            break;
        }
    }
    // Which of the two accesses came first depends on chance.
    accesses.sort_by(|first, second| first.function.cmp(&second.function));
    Some(Trace::new(start..end, "data race", accesses, Fatality::With(&[RACE_EXIT])))
}

fn is_goroutine(line: &str) -> bool {
    line.starts_with("goroutine ") && line.ends_with("]:")
}

/// The frames of one goroutine, and the index of the line after them. Each frame is a call and an indented location.
fn stack(lines: &[String], start: usize) -> (Vec<Frame>, usize) {
    let mut frames = Vec::new();
    let mut end = start;
    while let [call, location, ..] = &lines[end..]
        && is_indented(location)
    {
        if call.starts_with("panic(") {
            // The frames so far are deferred functions that handle the panic.
            frames.clear();
        } else {
            frames.extend(frame(call));
        }
        end += 2;
    }
    (frames, end)
}

/// Parses `example.com/kv/store.(*Log).Append(0xc000012345)`.
fn frame(call: &str) -> Option<Frame> {
    let (path, _arguments) = call.strip_suffix(')')?.rsplit_once('(')?;
    Some(frame_of_path(path))
}

/// The same without the arguments.
pub(super) fn frame_of_path(path: &str) -> Frame {
    let package = before(before(path, "/"), ".");
    let function = after_last(path, "/").replace("[...]", "").replace(['(', '*', ')'], "");
    let is_logger = starts_with_any(path, &LOGGERS) || function.ends_with(".Panicf");
    Frame { function, is_library: is_logger || STANDARD_PACKAGES.contains(&package) }
}
