//! The bytes of one file, and how to take back the writes that were not synced.

use std::collections::BTreeSet;
use std::io;
use std::ops::Range;

use rashomon_core::Rng;

use super::pages::{Pages, SECTOR_BYTES, page_len, page_offsets, page_start, restore};
use super::{Inode, Storage};

/// The chance that a truncation survives a power loss that tears writes.
const TRUNCATION_KEPT_PERCENT: u32 = 50;

/// Writes go to the storage at once. The bytes that they replace are kept until a sync has finished.
#[derive(Debug, Default)]
pub(super) struct File {
    pub(super) len: u64,
    /// The changes before syncs that have started, oldest first.
    syncing: Vec<Changes>,
    /// The changes since the last sync started. That sync does not cover them.
    unsynced: Option<Changes>,
    /// What the disk has instead of the pages that a failed sync has dropped. It matters only if a later sync succeeds.
    dropping: Pages,
    /// The same after a later sync has succeeded.
    dropped: Pages,
}

/// The undo record for the changes between the starts of two syncs.
#[derive(Debug, Default)]
struct Changes {
    old_len: u64,
    /// Smaller than `old_len` if the file was truncated.
    min_len: u64,
    old_pages: Pages,
    /// The offsets of the pages that were written. A file may also grow by a hole of any size.
    written: BTreeSet<u64>,
}

impl File {
    pub(super) fn write(
        &mut self,
        storage: &mut impl Storage,
        inode: Inode,
        offset: u64,
        data: &[u8],
    ) -> io::Result<()> {
        let end = offset + data.len() as u64;
        let changes = self.mark_dirty(offset..end);
        changes.save_old_pages(storage, inode, offset..end)?;
        changes.written.extend(page_offsets(offset..end));
        storage.write(inode, offset, data)?;
        self.len = self.len.max(end);
        Ok(())
    }

    pub(super) fn set_len(&mut self, storage: &mut impl Storage, inode: Inode, len: u64) -> io::Result<()> {
        // Both ranges are empty if the file grows.
        let changes = self.mark_dirty(len..self.len);
        changes.save_old_pages(storage, inode, len..changes.min_len)?;
        storage.set_len(inode, len)?;
        changes.min_len = changes.min_len.min(len);
        self.len = len;
        Ok(())
    }

    pub(super) fn begin_sync(&mut self) {
        if let Some(changes) = self.unsynced.take() {
            self.syncing.push(changes);
        }
    }

    /// Drops the pages that are not durable: they stay readable, but no later sync writes them unless they change again.
    pub(super) fn fail_sync(&mut self, storage: &impl Storage, inode: Inode) -> io::Result<()> {
        if let Some(changes) = &self.unsynced {
            for &offset in changes.old_pages.keys().chain(&changes.written) {
                let page = changes.page_on_disk(storage, inode, offset)?;
                self.dropping.entry(offset).or_insert(page);
            }
        }
        self.begin_sync();
        Ok(())
    }

    pub(super) fn finish_sync(&mut self) {
        self.syncing.clear();
        self.dropped.append(&mut self.dropping);
    }

    /// Whether the file has changed since the last sync started.
    pub(super) fn has_unsynced_changes(&self) -> bool {
        self.unsynced.is_some()
    }

    /// Undoes all changes that are not durable, or with `tear` a random part of them. Returns the number of lost bytes.
    pub(super) fn lose_unsynced(
        &mut self,
        storage: &mut impl Storage,
        inode: Inode,
        mut tear: Option<&mut Rng>,
    ) -> io::Result<u64> {
        // A sync that has not finished protects nothing, so all changes are treated alike, the newest first.
        self.begin_sync();
        let mut lost_bytes = 0;
        while let Some(changes) = self.syncing.pop() {
            lost_bytes += match &mut tear {
                Some(rng) => self.undo_partly(storage, inode, changes, rng)?,
                None => self.undo(storage, inode, changes)?,
            };
        }
        // No sync has succeeded since these pages were dropped, so the loop has handled their changes.
        self.dropping.clear();
        let dropped = std::mem::take(&mut self.dropped);
        lost_bytes += restore(storage, inode, dropped, self.len, None)?;
        Ok(lost_bytes)
    }

    /// Returns the number of lost bytes.
    fn undo(&mut self, storage: &mut impl Storage, inode: Inode, changes: Changes) -> io::Result<u64> {
        let appended_bytes = self.len - changes.min_len;
        // The first call removes what was appended, and the second makes space for what was truncated.
        storage.set_len(inode, changes.min_len)?;
        storage.set_len(inode, changes.old_len)?;
        self.len = changes.old_len;
        let overwritten_bytes = restore(storage, inode, changes.old_pages, changes.old_len, None)?;
        Ok(appended_bytes + overwritten_bytes)
    }

    /// Returns the number of lost bytes.
    fn undo_partly(
        &mut self,
        storage: &mut impl Storage,
        inode: Inode,
        changes: Changes,
        rng: &mut Rng,
    ) -> io::Result<u64> {
        let was_truncated = changes.min_len < changes.old_len;
        if was_truncated {
            if !rng.chance(TRUNCATION_KEPT_PERCENT) {
                // A truncation that is lost takes all later writes with it.
                return self.undo(storage, inode, changes);
            }
            // The truncation has reached the disk, after all earlier changes.
            self.syncing.clear();
        }
        // File systems record a new length only after the data, so appends leave no holes.
        // The additional sector lets an incomplete last one survive, too.
        let kept_sectors = rng.between(changes.min_len, self.len + SECTOR_BYTES) / SECTOR_BYTES;
        let kept_len = (kept_sectors * SECTOR_BYTES).max(changes.min_len).min(self.len);
        let appended_bytes = self.len - kept_len;
        storage.set_len(inode, kept_len)?;
        self.len = kept_len;
        let overwritten_bytes = restore(storage, inode, changes.old_pages, changes.min_len, Some(rng))?;
        Ok(appended_bytes + overwritten_bytes)
    }

    /// Returns the undo record for a change of this range. The next sync writes dropped pages in the range again.
    fn mark_dirty(&mut self, range: Range<u64>) -> &mut Changes {
        let changes =
            self.unsynced.get_or_insert(Changes { old_len: self.len, min_len: self.len, ..Changes::default() });
        if range.is_empty() {
            return changes;
        }
        for pages in [&mut self.dropping, &mut self.dropped] {
            let offsets: Vec<u64> =
                pages.range(page_start(range.start)..range.end).map(|(offset, _)| *offset).collect();
            for offset in offsets {
                // An undo must restore what the disk has, not what programs could read.
                if let Some(page) = pages.remove(&offset) {
                    changes.old_pages.insert(offset, page);
                }
            }
        }
        changes
    }
}

impl Changes {
    /// Copies the pages in this range, before they change for the first time.
    fn save_old_pages(&mut self, storage: &impl Storage, inode: Inode, range: Range<u64>) -> io::Result<()> {
        // Later bytes are new, or were saved when they were truncated.
        let end = range.end.min(self.min_len);
        if range.start >= end {
            return Ok(());
        }
        for offset in page_offsets(range.start..end) {
            if self.old_pages.contains_key(&offset) {
                continue;
            }
            let mut page = vec![0; page_len(offset, self.old_len)];
            storage.read(inode, offset, &mut page)?;
            // This saves memory: logs are often created with their final size, and full of zeros.
            if page.iter().all(|byte| *byte == 0) {
                page = Vec::new();
            }
            self.old_pages.insert(offset, page);
        }
        Ok(())
    }

    /// The content of a page if truncations reach the disk, but writes don't.
    fn page_on_disk(&self, storage: &impl Storage, inode: Inode, offset: u64) -> io::Result<Vec<u8>> {
        let len = page_len(offset, self.min_len);
        if let Some(old_page) = self.old_pages.get(&offset) {
            let mut page = old_page.clone();
            page.resize(len, 0);
            return Ok(page);
        }
        // Data was only appended to this page, so its old bytes are still in the storage.
        let mut page = vec![0; len];
        if len > 0 {
            storage.read(inode, offset, &mut page)?;
        }
        Ok(page)
    }
}
