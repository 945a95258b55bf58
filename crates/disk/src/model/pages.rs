//! Copies of the old pages of a file.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;

use rashomon_core::Rng;

use super::{Inode, Storage};

/// The kernel writes back or drops this many bytes together.
pub(super) const PAGE_BYTES: u64 = 4096;
/// A disk writes this many bytes completely or not at all.
pub(super) const SECTOR_BYTES: u64 = 512;
/// The chance that a torn write loses an overwritten sector.
const SECTOR_LOST_PERCENT: u32 = 50;

/// By offset. Bytes after the end of an entry are zeros.
pub(super) type Pages = BTreeMap<u64, Vec<u8>>;

pub(super) fn page_start(offset: u64) -> u64 {
    offset / PAGE_BYTES * PAGE_BYTES
}

/// The offsets of the pages that contain these bytes.
pub(super) fn page_offsets(bytes: Range<u64>) -> impl Iterator<Item = u64> {
    (page_start(bytes.start)..bytes.end).step_by(PAGE_BYTES as usize)
}

/// How many bytes of the page at `offset` are inside a file of this length.
pub(super) fn page_len(offset: u64, file_len: u64) -> usize {
    file_len.saturating_sub(offset).min(PAGE_BYTES) as usize
}

/// Writes an old page back up to `file_len`, or with `tear` some of its sectors. Returns the number of changed bytes.
pub(super) fn restore(
    storage: &mut impl Storage,
    inode: Inode,
    offset: u64,
    mut old_page: Vec<u8>,
    file_len: u64,
    mut tear: Option<&mut Rng>,
) -> io::Result<u64> {
    if offset >= file_len {
        return Ok(0);
    }
    old_page.resize(page_len(offset, file_len), 0);
    let mut new_page = vec![0; old_page.len()];
    storage.read(inode, offset, &mut new_page)?;

    let mut changed_bytes = 0;
    let old_sectors = old_page.chunks(SECTOR_BYTES as usize);
    let new_sectors = new_page.chunks(SECTOR_BYTES as usize);
    for (index, (old_sector, new_sector)) in old_sectors.zip(new_sectors).enumerate() {
        if old_sector == new_sector {
            continue;
        }
        let is_lost = match &mut tear {
            Some(rng) => rng.chance(SECTOR_LOST_PERCENT),
            None => true,
        };
        if is_lost {
            changed_bytes += old_sector.iter().zip(new_sector).filter(|(old, new)| old != new).count() as u64;
            storage.write(inode, offset + index as u64 * SECTOR_BYTES, old_sector)?;
        }
    }
    Ok(changed_bytes)
}
