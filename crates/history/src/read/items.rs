//! Files of maps: one after another, each on any number of lines, or all in one vector or array.

use crate::read::edn::{Edn, SyntaxError};
use crate::read::input::Input;
use crate::read::wrapping::{FENCE, check_rest};
use crate::read::{ReadError, SAMPLE_BYTES};

/// Splits bytes into maps.
pub(crate) struct Items {
    enclosure: Enclosure,
}

/// The brackets around all maps.
#[derive(Clone, Copy, PartialEq)]
enum Enclosure {
    /// Not examined yet.
    Unknown,
    Nothing,
    Brackets {
        close: u8,
    },
    Closed,
}

/// The position of a map in the bytes.
struct Span {
    from: usize,
    to: usize,
}

impl Items {
    pub(crate) fn new() -> Self {
        Self { enclosure: Enclosure::Unknown }
    }

    /// Returns the result of `read` for the next map, and the position of the map. The result is `None` if there was
    /// only a bracket around the maps, or nothing. `is_all` means that no bytes can follow.
    fn next<'a, T>(
        &mut self,
        bytes: &'a [u8],
        is_all: bool,
        read: impl FnOnce(&mut Edn<'a>) -> Result<T, SyntaxError>,
    ) -> Result<(Option<T>, Span), SyntaxError> {
        let mut edn = Edn::new(bytes, is_all);
        let byte = edn.peek()?;
        let from = edn.at();
        self.enclosure = match (byte, self.enclosure) {
            (None, _) => return Ok((None, Span { from, to: from })),
            (Some(_), Enclosure::Closed) => {
                return edn.wrong("unexpected data after the closing bracket of the history");
            }
            (Some(b'['), Enclosure::Unknown) => Enclosure::Brackets { close: b']' },
            (Some(b'('), Enclosure::Unknown) => Enclosure::Brackets { close: b')' },
            (Some(byte), Enclosure::Brackets { close }) if byte == close => Enclosure::Closed,
            (Some(_), enclosure) => {
                let item = read(&mut edn)?;
                if enclosure == Enclosure::Unknown {
                    self.enclosure = Enclosure::Nothing;
                }
                return Ok((Some(item), Span { from, to: edn.at() }));
            }
        };
        Ok((None, Span { from, to: from + 1 }))
    }
}

/// Parses the maps at the beginning of a file, as far as they are complete.
pub(crate) fn sample<'a, T>(window: &'a [u8], mut read: impl FnMut(&mut Edn<'a>) -> Result<T, SyntaxError>) -> Vec<T> {
    let mut items = Items::new();
    let mut rest = window;
    let mut sample = Vec::new();
    while let Ok((item, span)) = items.next(rest, false, &mut read) {
        if item.is_none() && span.to == 0 {
            break;
        }
        sample.extend(item);
        rest = &rest[span.to..];
    }
    sample
}

/// Passes all maps of a file to `take`, each with its line. The outer error of `take` is about the syntax of a map,
/// the inner one about its meaning. Returns the number of bytes of an incomplete last map, which is left out.
pub(crate) fn each(
    input: &mut Input<'_>,
    mut take: impl FnMut(&mut Edn<'_>, usize) -> Result<Result<(), String>, SyntaxError>,
) -> Result<usize, ReadError> {
    let mut items = Items::new();
    let mut lines = input.lines_before();
    let mut count = 0;
    loop {
        let window = input.window();
        if input.is_wrapped()
            && (items.enclosure == Enclosure::Closed || window.trim_ascii_start().starts_with(&FENCE[..1]))
        {
            return check_rest(input).map(|()| 0);
        }
        let mut line = lines + 1;
        let item = items.next(window, input.is_over(), |edn| {
            line += line_breaks(&window[..edn.at()]);
            take(edn, line)
        });
        let used = match item {
            Ok((Some(taken), span)) => {
                taken.map_err(|reason| ReadError::Line { line, reason })?;
                count += 1;
                lines = line - 1 + line_breaks(&window[span.from..span.to]);
                span.to
            }
            Ok((None, span)) if span.to > 0 => {
                lines += line_breaks(&window[..span.to]);
                span.to
            }
            Ok((None, _)) | Err(SyntaxError::Torn)
                if input.is_over() && matches!(items.enclosure, Enclosure::Brackets { .. }) =>
            {
                let reason = "the vector that holds the history is never closed: is the file whole?".into();
                return Err(ReadError::Line { line: lines + 1, reason });
            }
            Ok((None, _)) if input.is_over() => return Ok(0),
            Err(SyntaxError::Torn) if input.is_over() => return torn(window, lines, count > 0),
            Ok((None, _)) | Err(SyntaxError::Torn) => {
                // A large map must not be parsed again for each block. A small one must not wait for a slow writer.
                input.fill_to(if window.len() < SAMPLE_BYTES { window.len() + 1 } else { 2 * window.len() })?;
                0
            }
            Err(SyntaxError::Wrong { at, reason }) => {
                let line = lines + line_breaks(&window[..at.min(window.len())]) + 1;
                return Err(ReadError::Line { line, reason });
            }
        };
        input.consume(used);
    }
}

/// Returns the size of an incomplete last map, which a crash leaves behind. It is an error if other maps follow it,
/// or if it is the only one.
fn torn(rest: &[u8], lines: usize, has_others: bool) -> Result<usize, ReadError> {
    let blank = rest.iter().take_while(|byte| byte.is_ascii_whitespace()).count();
    let line = lines + line_breaks(&rest[..blank]) + 1;
    let rest = &rest[blank..];
    let follows = rest.split(|&byte| byte == b'\n').skip(1).any(|line| matches!(line.first(), Some(b'{' | b'#')));
    if follows || !has_others {
        let reason = "the brackets or quotes of this event are never closed".into();
        return Err(ReadError::Line { line, reason });
    }
    Ok(rest.len())
}

fn line_breaks(bytes: &[u8]) -> usize {
    memchr::memchr_iter(b'\n', bytes).count()
}
