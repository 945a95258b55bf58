//! Operations as Jepsen prints them, separated by tabs or blanks: `0 :invoke :cas [3 0]`. `history.txt` has nothing
//! else on a line. In `jepsen.log`, times, threads and names of loggers precede them, which differ between versions.

use crate::error::brief;
use crate::read::ReadError;
use crate::read::edn::{Edn, SyntaxError};
use crate::read::form::Form;
use crate::read::input::Input;
use crate::read::op::Op;
use crate::read::ops::Take;
use crate::read::wrapping::{FENCE, check_rest};

/// The text before every operation in porcupine's logs of etcd.
pub(crate) const PORCUPINE_MARK: &str = "jepsen.util - ";

/// The line before the operations with which old versions of Jepsen explain an error after the log of a test.
const EXPLANATION: &str = "Linearizable prefix was:";

const TYPES: [&str; 4] = [":invoke", ":ok", ":fail", ":info"];

/// Passes all events to `take`. Returns the number of bytes of an incomplete last line.
pub(crate) fn each(input: &mut Input<'_>, take: &mut Take<'_>) -> Result<usize, ReadError> {
    let sample = String::from_utf8_lossy(input.window());
    let mut events = sample.lines().filter_map(|line| Some((line, event(line)?))).peekable();
    // Only a log can have this much text before its first operation.
    let is_log =
        events.peek().is_none() && !input.is_over() || events.any(|(line, event_text)| !stands_alone(line, event_text));
    // Pasted text often lacks its last line break. In longer files, a number at the end may have been cut.
    let is_pasted = input.is_over();
    let mut number = input.lines_before();
    let is_wrapped = input.is_wrapped();
    let mut has_error = false;
    let mut is_explained = false;
    while let Some(line) = input.line()? {
        number += 1;
        if is_wrapped && line.bytes.starts_with(FENCE) {
            check_rest(input)?;
            break;
        }
        let wrong = |reason| ReadError::Line { line: number, reason };
        let text = &*String::from_utf8_lossy(line.bytes);
        is_explained |= is_log && text.contains(EXPLANATION);
        let Some(event_text) = event(text).filter(|event_text| !(is_explained && stands_alone(text, event_text)))
        else {
            if is_log && !is_explained && resembles_event(text) {
                return Err(wrong(format!(
                    "this operation is not written like the others: {}; write 0 :invoke :read nil",
                    brief(text)
                )));
            }
            // Errors may span several lines.
            if is_log || has_error || text.trim().is_empty() {
                continue;
            }
            return Err(wrong(format!("no operation: {}; write 0 :invoke :read nil", brief(text))));
        };
        let is_cut = !(line.is_whole || is_pasted || event_text.ends_with([']', '}', ')', '"']));
        match op(event_text) {
            Ok(_) if is_cut => return Ok(line.bytes.len()),
            Ok(mut op) => {
                has_error = !op.error.is_nil();
                take(number, &mut op).map_err(wrong)?;
            }
            Err(_) if !line.is_whole => return Ok(line.bytes.len()),
            Err(reason) => return Err(wrong(reason)),
        }
    }
    Ok(0)
}

/// Whether only brackets precede the operation of a line.
fn stands_alone(line: &str, event_text: &str) -> bool {
    line.trim_start_matches(|letter: char| letter.is_whitespace() || letter == '[').starts_with(event_text)
}

/// Whether a line invokes an operation that [`event`] can't read: a map, or one of a process without a number.
fn resembles_event(line: &str) -> bool {
    let f = line.split_whitespace().skip_while(|word| *word != ":invoke").nth(1);
    f.is_some_and(|f| f.starts_with(':')) || line.starts_with('{') && line.contains(":type :invoke")
}

/// The content of an operation that is written as a vector: `[0 :invoke :read nil]`.
fn in_brackets(line: &str) -> Option<&str> {
    let inside = line.trim().strip_prefix('[')?.strip_suffix(']')?;
    inside.split_whitespace().nth(1).filter(|word| TYPES.contains(word)).map(|_| inside)
}

fn ends_word(rest: &str) -> bool {
    rest.is_empty() || rest.starts_with(char::is_whitespace)
}

/// The operation in a line, without the text before it.
pub(crate) fn event(line: &str) -> Option<&str> {
    let line = in_brackets(line).unwrap_or(line);
    let is_type = |(at, _): &(usize, &str)| {
        // Splitting into words first would take quadratic time for a long word of colons.
        TYPES.iter().any(|kind| line[*at..].strip_prefix(kind).is_some_and(ends_word))
            && line[..*at].ends_with(char::is_whitespace)
    };
    let (at, _) = line.match_indices(':').find(is_type)?;
    let before = line[..at].trim_end();
    let from = before.trim_end_matches(|letter: char| !letter.is_whitespace()).len();
    let process = before[from..].trim_start_matches(':');
    let is_name =
        !process.is_empty() && process.chars().all(|letter| letter.is_alphanumeric() || "-_.".contains(letter));
    // After the name of a logger, only a number or the nemesis is a process. Other names must start the line.
    let is_alone = line[..from].trim_start().is_empty();
    (is_name && (is_alone || process.starts_with("nemesis") || process.parse::<u64>().is_ok())).then_some(&line[from..])
}

/// Whether text after the value that begins with this letter is another value, and not an error or the end of a color.
fn starts_value(letter: char) -> bool {
    letter.is_alphanumeric() || "-\"".contains(letter)
}

fn op(event_text: &str) -> Result<Op<'_>, String> {
    let mut edn = Edn::new(event_text.as_bytes(), true);
    let mut form = || -> Result<Form<'_>, SyntaxError> {
        match edn.peek()? {
            None => Ok(Form::Nil),
            Some(_) => edn.form(),
        }
    };
    let mut op = Op::default();
    let value = form().and_then(|process| {
        op.process = process;
        op.kind = form()?;
        op.f = form()?;
        form()
    });
    op.value = match value {
        Ok(value) => value,
        // An exception, as old versions print it.
        Err(_) if matches!(op.kind.name(), Some("fail" | "info")) => Form::Nil,
        Err(SyntaxError::Torn) => return Err(format!("the brackets of {} are never closed", brief(event_text))),
        Err(SyntaxError::Wrong { reason, .. }) => return Err(reason),
    };
    let error = event_text.get(edn.at()..).unwrap_or_default().trim();
    if matches!(op.kind.name(), Some("invoke" | "ok")) && !op.is_nemesis() && error.starts_with(starts_value) {
        return Err(format!("{} follows the value; write several parts as a list, such as [key value]", brief(error)));
    } else if !error.is_empty() {
        op.error = Form::Text(error.into());
    } else if matches!((op.kind.name(), &op.value), (Some("fail" | "info"), Form::Word(_))) {
        // Old versions write the error in place of the value.
        op.error = std::mem::take(&mut op.value);
    }
    Ok(op)
}
