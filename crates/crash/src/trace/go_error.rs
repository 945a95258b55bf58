//! Go errors with a stack, as `pkg/errors` and zap print them: a message, and then functions without arguments.

use std::sync::LazyLock;

use regex_lite::Regex;

use super::go::frame_of_path;
use super::{Fatality, Frame, Trace, is_indented};
use crate::error_line::{Severity, is_routine, message_of};
use crate::exit::Exit;
use crate::normalize::regex;

/// A wrapped error has one line for its cause, and one for each wrapper.
const MAX_MESSAGE_LINES: usize = 3;
const LOG_FATAL_EXIT: Exit = Exit::Code(1);

static LOCATION: LazyLock<Regex> = LazyLock::new(|| regex(r"\.(go|s):\d+$"));
/// A line with a time begins a new log entry.
static TIME: LazyLock<Regex> = LazyLock::new(|| regex(r"\d:\d\d:\d\d"));

pub(super) fn parse(lines: &[String], start: usize) -> Option<Trace> {
    let first_frame = stack_after_message(lines, start)?;
    let begins_error = TIME.is_match(&lines[start]) && !is_routine(&lines[start]);
    if first_frame > start + 1 && !begins_error {
        return None;
    }
    let mut messages = Vec::from_iter(&lines[start..first_frame]);
    let (frames, mut end) = stack(lines, first_frame);
    // Each wrapper adds its message and its own stack. The first stack is closest to the cause.
    while let Some(next_frame) = stack_after_message(lines, end).filter(|_| !TIME.is_match(&lines[end])) {
        messages.extend(&lines[end..next_frame]);
        (_, end) = stack(lines, next_frame);
    }
    // In the order in which Go prints a wrapped error on one line.
    let messages = Vec::from_iter(messages.iter().rev().take(MAX_MESSAGE_LINES).map(|line| message_of(line)));
    let is_fatal = Severity::of(&lines[start]) == Some(Severity::Fatal);
    let fatality = if is_fatal { Fatality::With(&[LOG_FATAL_EXIT]) } else { Fatality::Never };
    Some(Trace::new(start..end, &messages.join(": "), frames, fatality))
}

/// The index of the first frame, if the message at `start` has a stack.
fn stack_after_message(lines: &[String], start: usize) -> Option<usize> {
    let first_frame = (start + 1..=start + MAX_MESSAGE_LINES).find(|index| is_frame(lines, *index))?;
    let is_one_entry = !lines[start + 1..first_frame].iter().any(|line| TIME.is_match(line));
    is_one_entry.then_some(first_frame)
}

fn is_frame(lines: &[String], index: usize) -> bool {
    let Some([function, location, ..]) = lines.get(index..) else { return false };
    is_indented(location) && !function.contains(' ') && !function.ends_with(')') && LOCATION.is_match(location)
}

/// The frames, and the index of the line after them.
fn stack(lines: &[String], start: usize) -> (Vec<Frame>, usize) {
    let mut frames = Vec::new();
    let mut end = start;
    while is_frame(lines, end) {
        frames.push(frame_of_path(&lines[end]));
        end += 2;
    }
    (frames, end)
}
