//! Failed assertions and other fatal errors of native code, which name at most one function.

use super::{Fatality, Frame, Trace, after_last, before, find_nearby};
use crate::exit::Exit;

pub(super) fn parse(lines: &[String], start: usize) -> Option<Trace> {
    let line = &lines[start];
    let (headline, function) =
        c_assertion(line).or_else(|| cpp_exception(lines, start)).or_else(|| jvm_error(lines, start))?;
    let frames = function.map(|function| Frame::new(function, &[])).into_iter().collect();
    Some(Trace::new(start..start + 1, &headline, frames, Fatality::With(&[Exit::ABORT, Exit::SEGFAULT])))
}

/// The headline, and the function or the file.
type Parsed<'a> = (String, Option<&'a str>);

fn c_assertion(line: &str) -> Option<Parsed<'_>> {
    let (condition, function) = if let Some((location, rest)) = line.split_once(": Assertion `") {
        // glibc: "kv: kv.c:7: add: Assertion `n < 10' failed." In C++ the function has its types.
        (before(rest, "' failed"), after_last(before(after_last(location, ": "), "("), " "))
    } else if let Some(rest) = line.strip_prefix("Assertion failed: ") {
        // musl: "Assertion failed: n < 10 (kv.c: add: 7)"
        let (condition, location) = rest.rsplit_once(" (")?;
        (condition, location.split(": ").nth(1)?)
    } else {
        // Redis and its forks: "==> db.c:7 'n < 10' is not true"
        let (location, condition) = after_last(line.strip_suffix("' is not true")?, "==> ").split_once(" '")?;
        (condition, before(after_last(location, "/"), ":"))
    };
    // In `assert(n < 10 && "the index is full")`, the text is no value.
    Some((format!("assertion failed: {}", condition.replace('"', "")), Some(function)))
}

fn cpp_exception(lines: &[String], start: usize) -> Option<Parsed<'_>> {
    let class = lines[start].strip_prefix("terminate called after throwing an instance of ")?.trim_matches('\'');
    let message = lines.get(start + 1).and_then(|line| line.trim().strip_prefix("what():"));
    Some((format!("{class}: {}", message.unwrap_or_default().trim()), None))
}

fn jvm_error(lines: &[String], start: usize) -> Option<Parsed<'_>> {
    if !lines[start].starts_with("# A fatal error has been detected by the Java Runtime") {
        return None;
    }
    // The line after this header is like "# V  [libjvm.so+0xe5c1a4]  Unsafe_PutInt+0x124".
    let header = find_nearby(lines, start, |line| line.starts_with("# Problematic frame"));
    let frame = header.and_then(|header| lines.get(header + 1)?.split_once("]  "));
    Some(("fatal error of the JVM".into(), frame.map(|(_, symbol)| before(before(symbol, "+"), "("))))
}
