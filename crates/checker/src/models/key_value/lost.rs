//! Appends that a later read misses, although nothing replaced the string in between.
//!
//! This does not need to know where the appended pieces end. So a lost append is shown with one read that misses it,
//! however long the string is. If the piece is also part of others, an earlier read shows what was there before.

use std::borrow::Cow;

use rashomon_history::{Call, Returned, Value};

use super::pieces::text;
use crate::model::{Contradiction, SubHistory};
use crate::operation::{Entry, Operation, Partition};
use crate::report::Kind;

/// Maximum number of pairs of a read and another operation to compare.
const PAIRS_MAX: usize = 10_000_000;

/// An operation with the string that it read, wrote or appended.
struct Piece<'a> {
    index: u32,
    invoked: u64,
    completed: u64,
    text: Cow<'a, str>,
}

/// The operations on one string, by what they did.
#[derive(Default)]
struct Pieces<'a> {
    reads: Vec<Piece<'a>>,
    /// Appends of at least one character.
    appends: Vec<Piece<'a>>,
    /// Writes and deletes.
    replacements: Vec<Piece<'a>>,
}

impl<'a> Pieces<'a> {
    fn new(partition: &Partition<'a, Call, Returned>) -> Self {
        let mut pieces = Self::default();
        for (index, entry) in (0..).zip(partition.iter()) {
            let (list, text) = match (entry.call, entry.returned) {
                (Call::Read { .. }, Some(Returned::Value(observed))) => (&mut pieces.reads, text(observed)),
                (Call::Append { value, .. }, _) if !text(value).is_empty() => (&mut pieces.appends, text(value)),
                (Call::Write { value, .. }, _) => (&mut pieces.replacements, text(value)),
                (Call::Delete { .. }, _) => (&mut pieces.replacements, Cow::Borrowed("")),
                _ => continue,
            };
            list.push(Piece { index, invoked: entry.invoked, completed: entry.completed, text });
        }
        pieces
    }
}

fn sort_by_completion(pieces: &mut [Piece<'_>]) {
    pieces.sort_by_key(|piece| piece.completed);
}

/// The pieces that completed before this time. They must be sorted by completion.
fn before<'p, 'a>(pieces: &'p [Piece<'a>], time: u64) -> &'p [Piece<'a>] {
    &pieces[..pieces.partition_point(|piece| piece.completed < time)]
}

/// Finds an append that a later read misses.
pub(super) fn find(partition: &Partition<'_, Call, Returned>) -> Option<Contradiction> {
    let Pieces { mut reads, mut appends, replacements } = Pieces::new(partition);
    sort_by_completion(&mut reads);
    sort_by_completion(&mut appends);
    let mut pairs = 0;
    for read in &reads {
        // The string was certainly not replaced from here until the read.
        let may_matter = |other: &&Piece<'_>| other.invoked <= read.completed && read.text.starts_with(&*other.text);
        let since = replacements.iter().filter(may_matter).map(|other| other.completed.saturating_add(1)).max();
        let since = since.unwrap_or(0);
        let earlier = before(&reads, read.invoked).last().filter(|earlier| earlier.invoked >= since);
        // That read had the appends before it, so this one has them, too.
        let checked = earlier.filter(|earlier| read.text.starts_with(&*earlier.text)).map_or(0, |read| read.invoked);
        let open = &before(&appends, read.invoked)[before(&appends, checked).len()..];
        pairs += replacements.len() + open.len();
        if pairs > PAIRS_MAX {
            return None;
        }
        for append in open.iter().filter(|append| append.invoked >= since) {
            let known = before(&reads, append.invoked).last();
            let known = known.filter(|known| known.invoked >= since && read.text.starts_with(&*known.text));
            if !read.text[known.map_or(0, |known| known.text.len())..].contains(&*append.text) {
                let known = known.filter(|_| read.text.contains(&*append.text));
                return Some(explain(partition, append, read, known));
            }
        }
    }
    None
}

fn explain(
    partition: &Partition<'_, Call, Returned>,
    append: &Piece<'_>,
    read: &Piece<'_>,
    known: Option<&Piece<'_>>,
) -> Contradiction {
    let piece = Value::from(&*append.text);
    let appended = partition.did(append.index);
    let missed = partition.did(read.index);
    let explanation = match known {
        None => format!("{appended}; but {missed}, without {piece}."),
        Some(known) => {
            let before = partition.did(known.index);
            format!("{before}; then {appended}; but {missed}, without {piece} after what was there before.")
        }
    };
    let operations = [known.map(|known| known.index), Some(append.index), Some(read.index)];
    let operations = operations.into_iter().flatten().collect();
    Contradiction { kind: Kind::LostWrite, operations, explanation, claims: Vec::new() }
}

/// The kept operations, if there is an append among them that a later read misses. Then every kept read counts as if it
/// had returned the string without any of the kept appends.
pub(super) fn sub_history(
    kept: &Partition<'_, Call, Returned>,
    dropped: &Partition<'_, Call, Returned>,
) -> Option<SubHistory<Call, Returned>> {
    let Pieces { mut reads, appends, replacements } = Pieces::new(kept);
    sort_by_completion(&mut reads);
    let first = reads.first()?;
    let last = reads.last()?;
    let appended = appends.iter().map(|append| append.invoked).min()?;
    let before = if first.completed < appended { &*first.text } else { "" };
    let misses = |read: &Piece<'_>| {
        let rest = read.text.strip_prefix(before);
        rest.is_some_and(|rest| appends.iter().all(|append| !rest.contains(&*append.text)))
    };
    let is_lost = appends.iter().any(|append| reads.iter().any(|read| append.completed < read.invoked));
    if !is_lost || !replacements.is_empty() || !reads.iter().all(misses) {
        return None;
    }
    let since = first.invoked.min(appended);
    let may_matter = |other: &Piece<'_>| {
        other.completed >= since
            && other.invoked <= last.completed
            && reads.iter().any(|read| read.text.starts_with(&*other.text))
    };
    if Pieces::new(dropped).replacements.iter().any(may_matter) {
        return None;
    }
    let without = |entry: &Entry<'_, Call, Returned>| {
        let returned = match entry.call {
            Call::Read { .. } => entry.returned.map(|_| Returned::Value(Value::Nil)),
            _ => entry.returned.cloned(),
        };
        let call = entry.call.clone();
        let invoked = entry.invoked;
        let completed = entry.completed;
        Some(Operation { process: 0, call, returned, invoked, completed })
    };
    Some(SubHistory::Weakened(kept.iter().map(without).collect()))
}
