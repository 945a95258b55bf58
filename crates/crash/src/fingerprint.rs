//! What identifies the bug behind a crash: the place in the code, and for a deliberate exit also its message without the data in it.
//!
//! An invalid access needs no more than its place. A deliberate exit often happens in a helper such as `die`, so it also has the callers up to
//! the function that has decided to give up.

use memchr::memmem;

use crate::error_line::INIT_NOTICE;
use crate::exit::Exit;
use crate::logged_error::is_programming_error;
use crate::normalize::normalize;
use crate::trace::{MAX_FRAMES, Trace, native_location};

/// Random data has shorter words of the program by chance, even next to one of its words.
const MIN_WORD_LETTERS: usize = 4;
/// From this length on, that also does not happen without a neighbor.
const MIN_LONE_WORD_LETTERS: usize = 7;
/// Short words that decide what a message means.
const SHORT_WORDS: [&str; 3] = ["no", "not", "EOF"];
/// Messages are cut off, and the length of the data decides where.
const MAX_WORDS: usize = 12;
const SEPARATOR: &str = " < ";
/// Parts of the names of functions that only end the program for their callers. A wrong match just adds one more caller.
const HELPER_WORDS: [&str; 14] = [
    "abort",
    "assert",
    "check",
    "crash",
    "die",
    "ensure",
    "exit",
    "expect",
    "fail",
    "fatal",
    "must",
    "panic",
    "terminate",
    "verify",
];

/// A function on the stack of a compiled program.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NativeFrame {
    /// Its name, or an offset such as `server+0x11a9`.
    pub function: String,
    /// The line, counted from the start of the function. It needs debug information.
    pub line: Option<u64>,
}

impl NativeFrame {
    fn position(&self) -> Option<String> {
        self.line.map(|line| format!("+{line}"))
    }
}

/// For a process that has logged no trace. `message` is normalized.
pub(crate) fn of_exit(exit: Exit, message: &str, frames: &[NativeFrame], constants: &[Vec<u8>]) -> String {
    let message = match frames {
        [_, ..] if !exit.is_deliberate() => String::new(),
        // The constants of our init lack the name of the process that has ended.
        _ if constants.is_empty() || message.starts_with(INIT_NOTICE) => message.into(),
        _ => literal_words(message, constants),
    };
    let position = frames.first().and_then(NativeFrame::position);
    let names = Vec::from_iter(frames.iter().map(|frame| frame.function.as_str()));
    let helpers = count_helpers(&names);
    if position.is_some() && exit.is_deliberate() && helpers > 0 {
        let place = frames[helpers].position().unwrap_or_default();
        return describe(&exit.to_string(), &message, &names[..=helpers], position) + &place;
    }
    let location = native_location(&Vec::from_iter(frames.iter().map(|frame| frame.function.clone())), exit);
    let mut functions = Vec::from_iter(location.split_terminator(SEPARATOR));
    if position.is_some() && !exit.is_deliberate() {
        functions.truncate(1);
    } else if position.is_some() && !message.is_empty() {
        functions.truncate(MAX_FRAMES);
    }
    describe(&exit.to_string(), &message, &functions, position)
}

pub(crate) fn of_trace(trace: &Trace, frames: &[NativeFrame], constants: &[Vec<u8>]) -> String {
    let mut functions = trace.own_functions();
    functions.truncate(MAX_FRAMES.max(count_helpers(&functions) + 1));
    let logged = functions.first().copied();
    // The stack of the tracer begins in the code that has printed the trace.
    let mut native = frames.iter().skip_while(|frame| logged.is_some_and(|own| own != frame.function));
    let innermost = native.next();
    let position = trace.position.clone().or_else(|| innermost?.position());
    if functions.is_empty() {
        functions.extend(innermost.map(|frame| frame.function.as_str()));
    }
    if let [only] = functions[..] {
        functions.extend(native.map(|frame| frame.function.as_str()).find(|caller| *caller != only));
    }

    let message = normalize(&trace.message);
    let is_assertion = trace.kind.to_lowercase().starts_with("assertion") || message.starts_with("assertion");
    let is_invalid_access = trace.source.is_none() && !is_assertion && is_invalid_access(trace);
    if is_invalid_access && position.is_some() {
        functions.truncate(1);
    }
    let message = match &trace.source {
        Some(source) => literal_words(&message, &[source.clone().into_bytes()]),
        None if is_assertion || is_invalid_access => message,
        // A panic must have the same fingerprint if its process survives it. The constants are unknown then.
        None if trace.kind == "panic" || !constants.is_empty() => literal_words(&message, constants),
        None => message,
    };
    describe(&trace.normalized_kind(), &message, &functions, position)
}

/// The number of functions such as `fatal` and `check` at the top of a stack. Zero if it has nothing else.
fn count_helpers(functions: &[&str]) -> usize {
    let is_helper = |function: &str| HELPER_WORDS.iter().any(|word| function.to_lowercase().contains(word));
    functions.iter().position(|function| !is_helper(function)).unwrap_or(0)
}

/// Whether the runtime has noticed the error, and not the program.
fn is_invalid_access(trace: &Trace) -> bool {
    trace.message.contains("runtime error: ") || trace.kind.ends_with("Sanitizer") || is_programming_error(&trace.kind)
}

/// `SIGABRT: corrupt record at load+9 < main`.
fn describe(kind: &str, message: &str, functions: &[&str], position: Option<String>) -> String {
    let mut text = kind.to_owned();
    if !message.is_empty() {
        text += &format!(": {message}");
    }
    if let [innermost, callers @ ..] = functions {
        text += &format!(" at {innermost}{}", position.unwrap_or_default());
        text.extend(callers.iter().map(|caller| format!("{SEPARATOR}{caller}")));
    }
    text
}

/// The words of a message that the programmer has written. No pattern tells them from the text of a torn record, but only they are in
/// the constants of the program. If none is, the message comes from elsewhere, and all words count.
fn literal_words(message: &str, constants: &[Vec<u8>]) -> String {
    let is_constant = |text: &str| constants.iter().any(|bytes| memmem::find(bytes, text.as_bytes()).is_some());
    let words = words_with_offsets(message);
    let pair_is_constant = |second: usize| {
        let Some(&[(start, _), (offset, word)]) = second.checked_sub(1).and_then(|first| words.get(first..=second))
        else {
            return false;
        };
        is_constant(&message[start..offset + word.len()])
    };
    let is_literal = |index: &usize| {
        let (_, word) = words[*index];
        let is_distinctive = word.len() >= MIN_LONE_WORD_LETTERS || is_type_name(word);
        (is_distinctive && is_constant(word)) || pair_is_constant(*index) || pair_is_constant(index + 1)
    };
    let counts = |index: &usize| words[*index].1.len() >= MIN_WORD_LETTERS || SHORT_WORDS.contains(&words[*index].1);
    let candidates = Vec::from_iter((0..words.len()).filter(counts));
    let literal = Vec::from_iter(candidates.iter().copied().filter(is_literal).take(MAX_WORDS));
    let kept = if literal.is_empty() { candidates } else { literal };
    Vec::from_iter(kept.into_iter().take(MAX_WORDS).map(|index| words[index].1)).join(" ")
}

/// Like `Closed`, which Rust prints for a variant of an error.
fn is_type_name(word: &str) -> bool {
    let mut letters = word.chars();
    letters.next().is_some_and(char::is_uppercase) && letters.all(char::is_lowercase)
}

fn words_with_offsets(text: &str) -> Vec<(usize, &str)> {
    let mut words = Vec::new();
    let mut offset = 0;
    for part in text.as_bytes().chunk_by(|one, other| one.is_ascii_alphabetic() == other.is_ascii_alphabetic()) {
        if part[0].is_ascii_alphabetic() {
            words.push((offset, &text[offset..offset + part.len()]));
        }
        offset += part.len();
    }
    words
}
