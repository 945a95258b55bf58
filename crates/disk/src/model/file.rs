//! The bytes of one file, and how to take back the writes that were not synced.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;

use super::lengths::{Cause, LengthChange, SurvivingLength};
use super::pages::{PAGE_BYTES, Pages, page_len, page_offsets, page_start, restore};
use super::tear::{PageLoss, Tear};
use super::{Inode, Storage};

/// The chance that a page in a former hole survives a power loss that tears writes.
const NEW_BLOCK_KEPT_PERCENT: u32 = 50;

/// Writes go to the storage at once. The bytes that they replace are kept until a sync has finished.
#[derive(Debug, Default)]
pub(super) struct File {
    pub(super) len: u64,
    /// The offsets of the pages that are known to have a block on the disk. The others count as holes.
    blocks: BTreeSet<u64>,
    /// The changes before syncs that have started, and up to the last punched hole, oldest first.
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
    /// By offset: the written pages that were holes, and the end of the journal then. The journal records their blocks.
    new_blocks: BTreeMap<u64, u64>,
    /// Oldest first.
    lengths: Vec<LengthChange>,
    /// A hole has a record of its own.
    hole: Option<Hole>,
}

/// A punched range. It survives a power loss exactly if its transaction does.
#[derive(Debug)]
struct Hole {
    range: Range<u64>,
    transaction: u64,
}

impl File {
    /// `journal_end` is not less than the number of any transaction so far.
    pub(super) fn write(
        &mut self,
        storage: &mut impl Storage,
        inode: Inode,
        offset: u64,
        data: &[u8],
        journal_end: u64,
    ) -> io::Result<()> {
        let end = offset + data.len() as u64;
        let old_len = self.len;
        let holes = Vec::from_iter(page_offsets(offset..end).filter(|page| !self.blocks.contains(page)));
        let changes = self.prepare_change(storage, inode, offset..end)?;
        changes.written.extend(page_offsets(offset..end));
        storage.write(inode, offset, data)?;
        changes.new_blocks.extend(holes.iter().map(|page| (*page, journal_end)));
        if end > old_len {
            changes.lengths.push(LengthChange { journal_end, cause: Cause::Append(offset.max(old_len)..end) });
            self.len = end;
        }
        self.blocks.extend(holes);
        Ok(())
    }

    /// `transaction` is the number of this change in the journal.
    pub(super) fn set_len(
        &mut self,
        storage: &mut impl Storage,
        inode: Inode,
        len: u64,
        transaction: u64,
    ) -> io::Result<()> {
        let cause = if len < self.len { Cause::Truncation(len) } else { Cause::Extension(len) };
        // The range is empty if the file grows.
        let changes = self.prepare_change(storage, inode, len..self.len)?;
        storage.set_len(inode, len)?;
        changes.min_len = changes.min_len.min(len);
        changes.lengths.push(LengthChange { journal_end: transaction, cause });
        self.resize(len);
        Ok(())
    }

    /// The range must be inside the file. `transaction` is the number of this change in the journal.
    pub(super) fn punch_hole(
        &mut self,
        storage: &mut impl Storage,
        inode: Inode,
        range: Range<u64>,
        transaction: u64,
    ) -> io::Result<()> {
        self.begin_sync();
        self.mark_dirty(range.clone()).hole = Some(Hole { range: range.clone(), transaction });
        // Logs punch everything before their head again and again, so most of the range may be a hole already.
        let pages = Vec::from_iter(self.blocks.range(page_start(range.start)..range.end).copied());
        for page in pages {
            let part = range.start.max(page)..range.end.min(page + PAGE_BYTES);
            let part_len = part.end - part.start;
            self.prepare_change(storage, inode, part.clone())?;
            storage.write(inode, part.start, &vec![0; part_len as usize])?;
            if part_len == PAGE_BYTES {
                self.blocks.remove(&page);
            }
        }
        // A failed sync must not drop the hole, because that is in the journal.
        self.begin_sync();
        Ok(())
    }

    fn resize(&mut self, len: u64) {
        self.len = len;
        drop(self.blocks.split_off(&len));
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
                let page = changes.old_page(storage, inode, offset, changes.min_len)?;
                self.dropping.entry(offset).or_insert(page);
            }
        }
        self.begin_sync();
        Ok(())
    }

    /// Returns the number up to which the journal must be committed, for the new length and the new blocks.
    pub(super) fn finish_sync(&mut self) -> u64 {
        self.dropped.append(&mut self.dropping);
        self.syncing.drain(..).map(|changes| changes.journal_end()).max().unwrap_or(0)
    }

    /// Whether the file has changed since the last sync started.
    pub(super) fn has_unsynced_changes(&self) -> bool {
        self.unsynced.is_some()
    }

    /// The number of pages that were written since the last sync started.
    pub(super) fn unsynced_pages(&self) -> usize {
        self.unsynced.as_ref().map_or(0, |changes| changes.written.len())
    }

    /// The offsets of the pages whose writes a power loss may undo.
    pub(super) fn volatile_pages(&self) -> BTreeSet<u64> {
        let written = self.syncing.iter().chain(&self.unsynced).flat_map(|changes| &changes.written);
        written.chain(self.dropped.keys()).copied().collect()
    }

    /// Undoes all changes that are not durable, or with `tear` a random part of them. Returns the number of lost bytes.
    /// `first_lost` is the number of the first transaction that the journal has lost.
    pub(super) fn lose_unsynced(
        &mut self,
        storage: &mut impl Storage,
        inode: Inode,
        first_lost: u64,
        tear: Option<&mut Tear<'_>>,
    ) -> io::Result<u64> {
        // A sync that has not finished protects nothing, so all changes are treated alike.
        self.begin_sync();
        let mut lost_bytes = self.undo_lost_holes(storage, inode, first_lost)?;
        if let Some(changes) = self.take_changes_outside_of_holes() {
            lost_bytes += self.undo(storage, inode, &changes, first_lost, tear)?;
        }
        // No sync has succeeded since these pages were dropped, so their changes were undone above.
        self.dropping.clear();
        for (offset, page) in std::mem::take(&mut self.dropped) {
            lost_bytes += restore(storage, inode, offset, page, self.len, None)?;
        }
        Ok(lost_bytes)
    }

    /// Undoes the first hole that the journal has lost, and all later changes. Returns the number of lost bytes.
    fn undo_lost_holes(&mut self, storage: &mut impl Storage, inode: Inode, first_lost: u64) -> io::Result<u64> {
        let is_lost = |changes: &Changes| changes.hole.as_ref().is_some_and(|hole| hole.transaction >= first_lost);
        let kept = self.syncing.iter().position(is_lost).unwrap_or(self.syncing.len());
        let lost = self.syncing.drain(kept..).reduce(Changes::followed_by);
        lost.map_or(Ok(0), |changes| self.undo(storage, inode, &changes, first_lost, None))
    }

    /// Merges all undo records. Their holes have survived.
    fn take_changes_outside_of_holes(&mut self) -> Option<Changes> {
        let mut merged: Option<Changes> = None;
        for mut changes in self.syncing.drain(..) {
            let hole = changes.hole.take();
            if let Some(earlier) = merged {
                changes = earlier.followed_by(changes);
            }
            if let Some(hole) = hole {
                changes.forget_old_data(&hole.range);
            }
            merged = Some(changes);
        }
        merged
    }

    /// Returns the number of lost bytes.
    fn undo(
        &mut self,
        storage: &mut impl Storage,
        inode: Inode,
        changes: &Changes,
        first_lost: u64,
        mut tear: Option<&mut Tear<'_>>,
    ) -> io::Result<u64> {
        let SurvivingLength { len, appended_from, old_data_end, lost_truncation } =
            SurvivingLength::choose(changes.old_len, &changes.lengths, first_lost, tear.as_deref_mut());
        let mut lost_bytes = self.len.saturating_sub(len);
        storage.set_len(inode, len)?;
        self.resize(len);

        let changed: BTreeSet<u64> = changes.old_pages.keys().chain(&changes.written).copied().collect();
        for &offset in changed.range(..len) {
            let end = offset + PAGE_BYTES;
            let new_block = changes.new_blocks.get(&offset);
            let needs_lost_transaction = new_block.is_some_and(|journal_end| *journal_end >= first_lost)
                || lost_truncation.is_some_and(|truncated_at| truncated_at < end);
            let is_appended = appended_from < len.min(end);
            let tear_of_sectors = match tear.as_deref_mut().filter(|_| !needs_lost_transaction) {
                None => None,
                Some(_) if is_appended => continue,
                Some(tear) => match tear.loss.of_page(offset) {
                    PageLoss::Kept => continue,
                    PageLoss::Lost => None,
                    // A block only becomes part of the file when all of it was written.
                    PageLoss::Torn if new_block.is_some() => {
                        if tear.rng.chance(NEW_BLOCK_KEPT_PERCENT) {
                            continue;
                        }
                        None
                    }
                    PageLoss::Torn => Some(tear),
                },
            };
            if new_block.is_some() {
                self.blocks.remove(&offset);
            }
            let old_page = changes.old_page(storage, inode, offset, old_data_end)?;
            if old_page.iter().any(|byte| *byte != 0) {
                // A lost truncation or hole had freed this block.
                self.blocks.insert(offset);
            }
            lost_bytes += restore(storage, inode, offset, old_page, len, tear_of_sectors)?;
        }
        Ok(lost_bytes)
    }

    /// Returns the undo record for a change of this range, with copies of the old pages.
    fn prepare_change(&mut self, storage: &impl Storage, inode: Inode, range: Range<u64>) -> io::Result<&mut Changes> {
        let blocks = self.blocks.range(page_start(range.start)..).take_while(|offset| **offset < range.end);
        let blocks = BTreeSet::from_iter(blocks.copied());
        let changes = self.mark_dirty(range.clone());
        changes.save_old_pages(storage, inode, range, &blocks)?;
        Ok(changes)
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
    fn journal_end(&self) -> u64 {
        let of_lengths = self.lengths.iter().map(|change| change.journal_end);
        let of_hole = self.hole.as_ref().map(|hole| hole.transaction);
        of_lengths.chain(of_hole).chain(self.new_blocks.values().copied()).max().unwrap_or(0)
    }

    /// One record for these changes and the next ones.
    fn followed_by(mut self, later: Self) -> Self {
        for (offset, page) in later.old_pages {
            self.old_pages.entry(offset).or_insert(page);
        }
        self.min_len = self.min_len.min(later.min_len);
        self.written.extend(later.written);
        self.new_blocks.extend(later.new_blocks);
        self.lengths.extend(later.lengths);
        self
    }

    /// Makes sure that an undo brings no data back into a hole that has survived.
    fn forget_old_data(&mut self, range: &Range<u64>) {
        for (&offset, page) in self.old_pages.range_mut(page_start(range.start)..range.end) {
            let end = page_len(offset, range.end).min(page.len());
            let start = page_len(offset, range.start).min(end);
            page[start..end].fill(0);
        }
    }

    /// Copies the pages in this range, before they change for the first time. Those that are not in `blocks` are holes.
    fn save_old_pages(
        &mut self,
        storage: &impl Storage,
        inode: Inode,
        range: Range<u64>,
        blocks: &BTreeSet<u64>,
    ) -> io::Result<()> {
        // Later bytes are new, or were saved when they were truncated.
        let end = range.end.min(self.min_len);
        if range.start >= end {
            return Ok(());
        }
        for offset in page_offsets(range.start..end) {
            if self.old_pages.contains_key(&offset) {
                continue;
            }
            // Reading holes would be slow: etcd truncates a sparse log of 64 MB at each start.
            if !blocks.contains(&offset) {
                self.old_pages.insert(offset, Vec::new());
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

    /// The content of a page if a truncation to `file_len` reaches the disk, but writes don't.
    fn old_page(&self, storage: &impl Storage, inode: Inode, offset: u64, file_len: u64) -> io::Result<Vec<u8>> {
        let len = page_len(offset, file_len);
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
