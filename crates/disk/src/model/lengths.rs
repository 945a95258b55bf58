//! The lengths that a file can have after a power loss.

use std::ops::Range;

use super::pages::page_offsets;
use super::tear::Tear;

/// A change of the length that no sync of its file has covered.
#[derive(Debug)]
pub(super) struct LengthChange {
    /// It can only survive together with the transactions up to this number.
    pub(super) journal_end: u64,
    pub(super) cause: Cause,
}

#[derive(Debug)]
pub(super) enum Cause {
    /// `ftruncate` to this smaller length. It is a transaction of its own.
    Truncation(u64),
    /// `ftruncate` or `fallocate` to this larger length. It is a transaction of its own.
    Extension(u64),
    /// A write of these bytes after the end. The journal only gets the length when the data is on the disk.
    Append(Range<u64>),
}

/// What a power loss leaves of the changes of a length. All fields are in bytes.
pub(super) struct SurvivingLength {
    pub(super) len: u64,
    /// The bytes from here to `len` were appended, so they are on the disk.
    pub(super) appended_from: u64,
    /// The synced data ends here, or a truncation has removed the rest.
    pub(super) old_data_end: u64,
    /// The shortest length of the truncations that were lost. Writes after it are lost, too.
    pub(super) lost_truncation: Option<u64>,
}

impl SurvivingLength {
    /// `first_lost` is the number of the first transaction that is lost. Appends only survive with `tear`.
    pub(super) fn choose(
        synced_len: u64,
        changes: &[LengthChange],
        first_lost: u64,
        tear: Option<&mut Tear<'_>>,
    ) -> Self {
        let (kept, lost) = changes.split_at(changes.partition_point(|change| change.journal_end < first_lost));
        let mut old_data_end = synced_len;
        let mut candidates = vec![synced_len];
        for change in kept {
            match &change.cause {
                Cause::Truncation(len) | Cause::Extension(len) => {
                    old_data_end = old_data_end.min(*len);
                    candidates = vec![*len];
                }
                Cause::Append(bytes) => {
                    // The kernel writes back whole pages.
                    candidates.extend(page_offsets(bytes.clone()).skip(1));
                    candidates.push(bytes.end);
                }
            }
        }
        let truncations = lost.iter().filter_map(|change| match change.cause {
            Cause::Truncation(len) => Some(len),
            Cause::Extension(_) | Cause::Append(_) => None,
        });
        let lost_truncation = truncations.min();
        let appended_from = candidates[0];
        let len = match tear {
            // The model has no copy of bytes that were appended and then truncated.
            Some(tear) if lost_truncation.is_none() => tear.length(&candidates),
            _ => appended_from,
        };
        Self { len, appended_from, old_data_end, lost_truncation }
    }
}
