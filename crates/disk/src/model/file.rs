//! The bytes of one file, and how to take back the writes that were not synced.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;

use rashomon_core::Rng;

use super::{Inode, Storage};

const PAGE: u64 = 4096;
/// A disk writes this many bytes completely or not at all.
const SECTOR: u64 = 512;

/// Writes go to the storage at once. The bytes that they replace are kept until a sync has finished.
#[derive(Debug, Default)]
pub(super) struct File {
    pub(super) len: u64,
    /// The changes before syncs that have begun, oldest first.
    syncing: Vec<Changes>,
    /// The changes since the last sync began. That sync does not cover them.
    unsynced: Option<Changes>,
}

#[derive(Debug)]
struct Changes {
    old_len: u64,
    /// Smaller than `old_len` if the file was truncated.
    min_len: u64,
    /// By offset; empty for a page of zeros.
    old_pages: BTreeMap<u64, Vec<u8>>,
}

impl File {
    pub(super) fn write(&mut self, storage: &mut impl Storage, inode: Inode, at: u64, data: &[u8]) -> io::Result<()> {
        let end = at + data.len() as u64;
        self.changes().keep(storage, inode, at..end)?;
        storage.write(inode, at, data)?;
        self.len = self.len.max(end);
        Ok(())
    }

    pub(super) fn set_len(&mut self, storage: &mut impl Storage, inode: Inode, len: u64) -> io::Result<()> {
        let changes = self.changes();
        changes.keep(storage, inode, len..changes.min_len)?;
        storage.set_len(inode, len)?;
        changes.min_len = changes.min_len.min(len);
        self.len = len;
        Ok(())
    }

    pub(super) fn begin_sync(&mut self) {
        self.syncing.extend(self.unsynced.take());
    }

    /// Returns whether the whole file is durable now.
    pub(super) fn finish_sync(&mut self) -> bool {
        self.syncing.clear();
        self.unsynced.is_none()
    }

    /// Takes back all changes that are not durable, or with `tear` a random part of them. Returns the number of lost bytes.
    pub(super) fn lose_unsynced(
        &mut self,
        storage: &mut impl Storage,
        inode: Inode,
        mut tear: Option<&mut Rng>,
    ) -> io::Result<u64> {
        self.begin_sync();
        let mut lost = 0;
        while let Some(Changes { old_len, min_len, old_pages }) = self.syncing.pop() {
            let is_truncated = min_len < old_len;
            // A truncation that is lost takes all later writes with it.
            let is_torn = tear.as_deref_mut().is_some_and(|rng| !is_truncated || rng.chance(50));
            if is_torn && is_truncated {
                // The truncation has reached the disk, after all earlier changes.
                self.syncing.clear();
            }
            let mut rng = tear.as_deref_mut().filter(|_| is_torn);
            // File systems record a new length only after the data, so appends leave no holes.
            let kept = match &mut rng {
                Some(rng) => (rng.between(min_len, self.len + SECTOR) / SECTOR * SECTOR).max(min_len).min(self.len),
                None => min_len,
            };
            lost += self.len - kept;
            storage.set_len(inode, kept)?;
            let (len, restored_len) = if is_torn { (kept, min_len) } else { (old_len, old_len) };
            storage.set_len(inode, len)?;
            self.len = len;
            for (at, mut old) in old_pages.into_iter().filter(|(at, _)| *at < restored_len) {
                old.resize(PAGE.min(restored_len - at) as usize, 0);
                let mut page = vec![0; old.len()];
                storage.read(inode, at, &mut page)?;
                for ((at, old), new) in (at..).step_by(SECTOR as usize).zip(sectors(&old)).zip(sectors(&page)) {
                    if old != new && rng.as_deref_mut().is_none_or(|rng| rng.chance(50)) {
                        lost += old.iter().zip(new).filter(|(old, new)| old != new).count() as u64;
                        storage.write(inode, at, old)?;
                    }
                }
            }
        }
        Ok(lost)
    }

    fn changes(&mut self) -> &mut Changes {
        self.unsynced.get_or_insert(Changes { old_len: self.len, min_len: self.len, old_pages: BTreeMap::new() })
    }
}

impl Changes {
    /// Keeps the old bytes in this range, before they change for the first time.
    fn keep(&mut self, storage: &impl Storage, inode: Inode, range: Range<u64>) -> io::Result<()> {
        let end = range.end.min(self.min_len);
        if range.start >= end {
            return Ok(());
        }
        for at in (range.start / PAGE * PAGE..end).step_by(PAGE as usize) {
            if !self.old_pages.contains_key(&at) {
                let mut page = vec![0; PAGE.min(self.old_len - at) as usize];
                storage.read(inode, at, &mut page)?;
                // Logs are often created with their final size, and full of zeros.
                self.old_pages.insert(at, if page.iter().all(|byte| *byte == 0) { Vec::new() } else { page });
            }
        }
        Ok(())
    }
}

fn sectors(page: &[u8]) -> impl Iterator<Item = &[u8]> {
    page.chunks(SECTOR as usize)
}
