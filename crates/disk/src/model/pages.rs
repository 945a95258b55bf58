//! Copies of the old pages of a file.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;

use super::sectors::surviving_sector;
use super::tear::Tear;
use super::{Inode, Storage};

/// The kernel writes back or drops this many bytes together.
pub(crate) const PAGE_BYTES: u64 = 4096;
/// A disk writes this many bytes completely or not at all, unless the rules let it tear them.
pub(super) const SECTOR_BYTES: u64 = 512;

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
    mut tear: Option<&mut Tear<'_>>,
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
        let sector = match &mut tear {
            Some(tear) => surviving_sector(old_sector, new_sector, tear.tears_sectors, tear.rng),
            None => old_sector.to_vec(),
        };
        if let Some(tear) = &mut tear {
            tear.has_torn_sector |= sector != old_sector && sector != new_sector;
        }
        changed_bytes += sector.iter().zip(new_sector).filter(|(left, new)| left != new).count() as u64;
        storage.write(inode, offset + index as u64 * SECTOR_BYTES, &sector)?;
    }
    Ok(changed_bytes)
}
