//! Exceptions of Java and Node.js: a message, and indented frames that begin with `at`.

use super::{
    Fatality, Frame, MAX_HEADER_LINES, Trace, after_last, before, column, end_of_block, is_exception_type, is_indented,
    starts_with_any,
};
use crate::exit::Exit;

const JAVA_LIBRARIES: [&str; 6] = ["java.", "javax.", "jdk.", "sun.", "com.sun.", "scala."];
const CAUSE: &str = "Caused by: ";

/// Recognizes a trace by its first frame, since the message can be any text.
pub(super) fn parse(lines: &[String], first_frame: usize) -> Option<Trace> {
    frame(&lines[first_frame])?;
    let previous = first_frame.checked_sub(1)?;
    // A message may have several lines.
    let mut above = (0..first_frame).rev().take(MAX_HEADER_LINES).take_while(|index| frame(&lines[*index]).is_none());
    let start = above.find(|index| from_exception_type(&lines[*index]).is_some()).unwrap_or(previous);
    // Node.js prints the properties of an error in braces.
    let end = end_of_block(lines, first_frame, |line| is_indented(line) || line.starts_with(CAUSE) || line == "}");

    let root_cause = (start..end).rfind(|index| lines[*index].starts_with(CAUSE)).unwrap_or(start);
    let headline = from_exception_type(&lines[root_cause]).unwrap_or(&lines[root_cause]);
    let frames = lines[root_cause..end].iter().filter_map(|line| frame(line)).collect();

    let next_line = lines[end..].iter().find(|line| !line.is_empty());
    let fatality = if next_line.is_some_and(|line| line.starts_with("Node.js v")) {
        Fatality::Always
    } else if lines[start].starts_with("Exception in thread \"main\"") {
        Fatality::With(&[Exit::Code(1)])
    } else {
        Fatality::Never
    };
    let mut trace = Trace::new(start..end, headline, frames, fatality);
    // Node.js has columns, and Java has none.
    let own = lines[root_cause..end].iter().find(|line| frame(line).is_some_and(|frame| !frame.is_library));
    trace.position = own.and_then(|line| column(line));
    // Leave out the package of Java, and the error code of Node.js.
    trace.kind = after_last(before(&trace.kind, " ["), ".").into();
    Some(trace)
}

/// The line from the type of the exception on, without the thread or the prefix of a logger.
fn from_exception_type(line: &str) -> Option<&str> {
    if let Some(thread) = line.strip_prefix("Exception in thread \"") {
        return thread.split_once("\" ").map(|(_, exception)| exception);
    }
    let word = line.split([' ', ':']).find(|word| is_exception_type(word))?;
    line.find(word).map(|offset| &line[offset..])
}

fn frame(line: &str) -> Option<Frame> {
    let call = line.strip_prefix(' ')?.trim_start().strip_prefix("at ")?;
    let call = call.trim_start_matches("async ");
    Some(match call.split_once('(') {
        Some((function, location)) if function.ends_with(' ') => node_frame(before(function.trim(), " [as "), location),
        Some((method, _)) => java_frame(method),
        None => node_frame(before(after_last(call, "/"), ":"), call),
    })
}

fn node_frame(function: &str, location: &str) -> Frame {
    Frame { function: function.into(), is_library: starts_with_any(location, &["node:", "<anonymous>"]) }
}

/// Shortens `java.base/java.util.ArrayList.get` to the class and the method.
fn java_frame(method: &str) -> Frame {
    let method = after_last(method, "/");
    let class_start = method.rmatch_indices('.').nth(1).map_or(0, |(offset, _)| offset + 1);
    Frame { function: method[class_start..].into(), is_library: starts_with_any(method, &JAVA_LIBRARIES) }
}
