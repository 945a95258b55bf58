//! Stack traces in a log, with one parser for each format.

mod assertion;
mod defect;
mod exception;
mod go;
mod go_error;
mod python;
mod rust;
mod sanitizer;

use std::fmt;
use std::ops::Range;

pub use defect::Defect;
pub use rust::lines_without_backtraces;

use crate::exit::Exit;
use crate::normalize::{normalize, truncated};

/// One frame would merge all callers of a helper such as `must`. More than two would split a bug by the paths that lead to it.
pub(crate) const MAX_FRAMES: usize = 2;
/// Programs call `abort` through helpers of their own. In Redis, the first two frames are the same for all panics.
const MAX_ABORT_FRAMES: usize = 4;
/// Including those that may belong to the C library of a static program: frames without a name, or with a reserved one.
const MAX_NATIVE_FRAMES: usize = 6;
const MAX_NAME_CHARS: usize = 60;
/// The maximum number of lines between a message and its first frame.
const MAX_HEADER_LINES: usize = 30;

/// Returns the trace that it recognizes by the line with this index. The trace includes that line.
type Parser = fn(&[String], usize) -> Option<Trace>;

const PARSERS: [Parser; 10] = [
    go::parse_panic,
    go::parse_recovered,
    go::parse_race,
    rust::parse,
    python::parse_traceback,
    python::parse_fatal_error,
    exception::parse,
    sanitizer::parse,
    assertion::parse,
    go_error::parse,
];

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Trace {
    /// The indexes of its lines in the log.
    pub(crate) lines: Range<usize>,
    /// Whether it only reports an earlier error of another thread.
    pub(crate) is_consequence: bool,
    /// `panic`, or the type of an exception.
    pub(crate) kind: String,
    /// Not normalized yet.
    pub(crate) message: String,
    /// Where the innermost function of the program was, in a form that edits outside of it don't change: ` (column 9)`.
    pub(crate) position: Option<String>,
    /// The source code of the frames, if the program has raised the error itself and the trace quotes that code.
    pub(crate) source: Option<String>,
    /// The innermost first.
    frames: Vec<Frame>,
    fatality: Fatality,
}

/// Whether the runtime ends the process after it has printed a trace.
#[derive(Clone, PartialEq, Eq, Debug)]
enum Fatality {
    Always,
    /// If it does, then in one of these ways.
    With(&'static [Exit]),
    /// The program has caught the error.
    Never,
}

#[derive(Clone, PartialEq, Eq, Debug)]
struct Frame {
    function: String,
    /// Whether it is part of the runtime, the standard library or a logger.
    is_library: bool,
}

impl Frame {
    fn new(function: &str, library_prefixes: &[&str]) -> Self {
        Self { function: function.into(), is_library: starts_with_any(function, library_prefixes) }
    }
}

/// All traces, in the order of the log.
pub(crate) fn find_traces(lines: &[String]) -> Vec<Trace> {
    let mut traces = Vec::new();
    let mut index = 0;
    while index < lines.len() {
        let trace = PARSERS.iter().find_map(|parse| parse(lines, index));
        index = trace.as_ref().map_or(index + 1, |trace| trace.lines.end);
        traces.extend(trace);
    }
    traces
}

impl Trace {
    /// `headline` is the kind, optionally followed by a colon and a message.
    fn new(lines: Range<usize>, headline: &str, frames: Vec<Frame>, fatality: Fatality) -> Self {
        let (kind, message) = headline.split_once(": ").unwrap_or((headline, ""));
        let kind = kind.trim().into();
        let message = message.into();
        Self { lines, is_consequence: false, kind, message, position: None, source: None, frames, fatality }
    }

    /// Whether the runtime ends a process in this way after such a trace.
    pub(crate) fn explains(&self, exit: Exit) -> bool {
        match self.fatality {
            Fatality::Always => true,
            Fatality::With(exits) => exits.contains(&exit),
            Fatality::Never => false,
        }
    }

    pub(crate) fn has_frames(&self) -> bool {
        !self.frames.is_empty()
    }

    /// The function, if the trace names only one.
    pub(crate) fn only_function(&self) -> Option<&str> {
        let [frame] = &self.frames[..] else { return None };
        Some(&frame.function)
    }

    /// The functions of the program itself, or else of its libraries. The innermost is first.
    pub(crate) fn own_functions(&self) -> Vec<&str> {
        let has_own_frames = self.frames.iter().any(|frame| !frame.is_library);
        let frames = self.frames.iter().filter(|frame| !(has_own_frames && frame.is_library));
        let mut functions: Vec<&str> = frames.map(|frame| truncated(&frame.function, MAX_NAME_CHARS)).collect();
        // The depth of a recursion depends on the data.
        functions.dedup();
        functions
    }

    fn top_functions(&self) -> Vec<&str> {
        let mut functions = self.own_functions();
        functions.truncate(MAX_FRAMES);
        functions
    }

    pub(crate) fn normalized_kind(&self) -> String {
        // The digits in a type such as `sqlite3.Error` are no values.
        if is_exception_type(&self.kind) { truncated(&self.kind, MAX_NAME_CHARS).into() } else { normalize(&self.kind) }
    }
}

impl fmt::Display for Trace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.normalized_kind())?;
        if !self.message.is_empty() {
            write!(f, ": {}", normalize(&self.message))?;
        }
        if self.has_frames() {
            write!(f, " at {}", self.top_functions().join(" < "))?;
        }
        Ok(())
    }
}

/// The top of a native stack: `rotate_log < serve`. A function without a name is like `server+0x11a9`.
pub(crate) fn native_location(functions: &[String], exit: Exit) -> String {
    let mut functions = Vec::from_iter(functions.iter().map(|function| truncated(function, MAX_NAME_CHARS)));
    functions.dedup();
    let wanted = if exit == Exit::ABORT { MAX_ABORT_FRAMES } else { MAX_FRAMES };
    let may_be_library = |function: &str| function.contains("+0x") || function.starts_with('_');
    let mut own_positions = (0..functions.len()).filter(|position| !may_be_library(functions[*position]));
    let length = own_positions.nth(wanted - 1).map_or(functions.len(), |position| position + 1);
    functions.truncate(length.min(MAX_NATIVE_FRAMES));
    functions.join(" < ")
}

/// The position in a location such as `kv.rs:4:9`. Unlike the line, the column stays if code is added above it.
fn column(location: &str) -> Option<String> {
    let mut numbers = location.trim_end_matches([':', ')']).rsplit(':').map(str::parse::<u32>);
    let column = numbers.next()?.ok()?;
    numbers.next()?.is_ok().then(|| format!(" (column {column})"))
}

fn is_exception_type(word: &str) -> bool {
    !word.contains(' ') && (word.ends_with("Error") || word.ends_with("Exception"))
}

fn starts_with_any(text: &str, prefixes: &[&str]) -> bool {
    prefixes.iter().any(|prefix| text.starts_with(prefix))
}

/// The text before the first separator, or all of it.
fn before<'a>(text: &'a str, separator: &str) -> &'a str {
    text.split_once(separator).map_or(text, |(start, _)| start)
}

/// The text after the last separator, or all of it.
fn after_last<'a>(text: &'a str, separator: &str) -> &'a str {
    text.rsplit_once(separator).map_or(text, |(_, end)| end)
}

/// The index of the first line from `start` on that does not belong to a block.
fn end_of_block(lines: &[String], start: usize, belongs: impl Fn(&str) -> bool) -> usize {
    (start..lines.len()).find(|index| !belongs(&lines[*index])).unwrap_or(lines.len())
}

/// The index of the first matching line that closely follows the line `start`.
fn find_nearby(lines: &[String], start: usize, is_match: impl Fn(&str) -> bool) -> Option<usize> {
    (start + 1..lines.len()).take(MAX_HEADER_LINES).find(|index| is_match(&lines[*index]))
}

fn is_indented(line: &str) -> bool {
    line.starts_with(' ')
}
