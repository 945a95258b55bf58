//! Forgets writes to a resource that checks fencing tokens.

use rashomon_history::{Operation, Outcome, Returned};

use super::locks::token;
use crate::operations::end;

/// A later write contradicts an old one only if it contradicts the highest version or the highest token.
pub(super) fn keep_highest_writes(writes: &mut Vec<Operation>, horizon: u64) {
    let old_writes = || writes.iter().filter(|write| end(write) < horizon && version(write).is_some());
    let highest_version = old_writes().max_by_key(|write| version(write));
    let highest_token = old_writes().max_by_key(|write| token(write));
    // The position of its completion identifies a write.
    let kept_ends = [highest_version.map(end), highest_token.map(end)];
    writes.retain(|write| end(write) >= horizon || kept_ends.contains(&Some(end(write))));
}

fn version(write: &Operation) -> Option<u64> {
    match write.outcome {
        Outcome::Ok(Returned::Versioned { version, .. }) => Some(version),
        _ => None,
    }
}
