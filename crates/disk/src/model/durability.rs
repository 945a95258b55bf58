//! Syncs, write-back and power losses: when changes become durable, and how they are lost.

use std::io;

use rashomon_core::{Rng, Time};

use super::journal::Transaction;
use super::node::{Content, file_of};
use super::tear::{FileLoss, Tear};
use super::{FileSystem, Inode, Storage};

/// The default of `vm.dirty_expire_centisecs` in Linux, and of the interval at which XFS commits its journal.
pub const WRITE_BACK_AFTER: Time = Time(30_000_000_000);

/// Write-back visits all dirty files, which is too slow for each request.
const WRITE_BACK_INTERVAL: Time = Time(1_000_000_000);

/// The share of the torn power losses that keep all names and lengths. Otherwise a long journal would hardly ever survive.
const WHOLE_JOURNAL_PERCENT: u32 = 30;
const MIN_LONG_JOURNAL: usize = 3;

/// What a power loss has taken back.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct Loss {
    /// Bytes that were appended, or that differed from the durable ones.
    pub bytes: u64,
    /// The files that lost bytes.
    pub files: usize,
    /// Creations, renames and deletions.
    pub directory_changes: usize,
    /// When the oldest change was made that was not durable; `None` if nothing was lost.
    pub oldest_change: Option<Time>,
    /// Whether a sector has a mix of old and new bytes.
    pub has_torn_sector: bool,
    /// Whether ext4 might not have left the same names.
    pub has_posix_names: bool,
}

/// A sync that has started. When it finishes, so do all others of its file.
#[derive(Debug)]
pub struct PendingSync {
    inode: Inode,
    journal_end: u64,
    /// No transaction had a higher number when the sync started.
    last_number: u64,
}

impl<S: Storage> FileSystem<S> {
    /// Sets the time, and makes old changes durable.
    pub fn advance(&mut self, now: Time) {
        let is_new_interval = self.now.0 / WRITE_BACK_INTERVAL.0 != now.0 / WRITE_BACK_INTERVAL.0;
        self.now = now;
        if is_new_interval {
            self.write_back(Time(now.0.saturating_sub(WRITE_BACK_AFTER.0)));
        }
    }

    /// Makes everything durable, like `sync`.
    pub fn sync_all(&mut self) {
        self.write_back(Time::MAX);
    }

    /// Makes the next sync an `fsync` instead of an `fdatasync`: it also commits the time of the last write, which is in the journal.
    pub fn include_time_in_sync(&mut self, inode: Inode) {
        self.update_node(inode, |node| node.journal_end = node.journal_end.max(node.modified_after));
    }

    /// Begins a sync. It covers the changes so far, but only when it has finished.
    pub fn begin_sync(&mut self, inode: Inode) -> PendingSync {
        if let Ok(file) = file_of(&mut self.nodes, inode) {
            file.begin_sync();
        }
        self.number_at_last_sync = self.last_number;
        let journal_end = self.nodes.get(&inode).map_or(0, |node| node.journal_end);
        PendingSync { inode, journal_end, last_number: self.last_number }
    }

    /// Lets a sync of a file fail, and drops its pages. Returns `false` if the file has nothing to write.
    pub fn fail_sync(&mut self, inode: Inode) -> io::Result<bool> {
        let is_dirty = self.dirty.contains_key(&inode);
        if is_dirty {
            file_of(&mut self.nodes, inode)?.fail_sync(&self.storage, inode)?;
        }
        Ok(is_dirty)
    }

    /// The largest number of pages in one file that were written since its last sync started.
    pub(crate) fn max_unsynced_pages(&self) -> usize {
        let pages = |inode| match &self.nodes.get(inode)?.content {
            Content::File(file) => Some(file.unsynced_pages()),
            Content::Directory(_) | Content::Other(_) => None,
        };
        self.dirty.keys().filter_map(pages).max().unwrap_or(0)
    }

    /// Whether the journal has a change that is newer than the start of the last sync. Appends have no record there.
    pub(crate) fn has_new_metadata(&self) -> bool {
        let mut newest = self.journal.back().into_iter().chain(self.unordered.last());
        newest.any(|transaction| transaction.number > self.number_at_last_sync)
    }

    /// Makes durable what the sync covers. Without this call, the next sync covers it.
    pub fn finish_sync(&mut self, sync: PendingSync) {
        let mut journal_end = sync.journal_end;
        if let Ok(file) = file_of(&mut self.nodes, sync.inode) {
            journal_end = journal_end.max(file.finish_sync());
            if !file.has_unsynced_changes() {
                self.dirty.remove(&sync.inode);
            }
        }
        self.commit_journal(journal_end);
        self.commit_unordered(|change| change.number <= sync.last_number && change.changes_directory(sync.inode));
    }

    /// Loses everything that is not durable, or with `tear` a random part of it: any sectors of overwritten data, the end of
    /// appended data, and the end of the journal. Files are no longer [in use](Self::retain).
    pub fn lose_power(&mut self, mut tear: Option<&mut Rng>) -> io::Result<Loss> {
        let transactions = self.journal.iter().chain(&self.unordered);
        let oldest_change = transactions.map(|change| change.time).chain(self.dirty.values().copied()).min();
        // Without a tear, ext4 also loses all changes after its last commit.
        let is_unordered = |change: &Transaction| tear.is_some() || change.number <= self.committed_until;
        let has_posix_names = self.unordered.iter().any(is_unordered);
        let mut kept_transactions = 0;
        if let Some(rng) = &mut tear {
            let count = self.journal.len();
            let keeps_all = count >= MIN_LONG_JOURNAL && rng.chance(WHOLE_JOURNAL_PERCENT);
            kept_transactions = if keeps_all { count } else { rng.below(count + 1) };
        }
        let first_lost = self.journal.get(kept_transactions).map_or(u64::MAX, |transaction| transaction.number);
        let mut lost = Vec::from(self.journal.split_off(kept_transactions));
        lost.extend(self.take_lost_unordered(tear.as_deref_mut()));
        let directory_changes = lost.iter().filter(|transaction| !transaction.name_changes().is_empty()).count();
        let mut loss = Loss { directory_changes, ..Loss::default() };
        self.recover_journal(lost);

        let tears_sectors = self.rules.tears_sectors;
        for inode in self.inodes() {
            // A file whose name is lost loses all of its data.
            let has_name = self.nodes[&inode].links > 0;
            if let Ok(file) = file_of(&mut self.nodes, inode) {
                let mut tear = tear.as_deref_mut().filter(|_| has_name).map(|rng| {
                    let loss = FileLoss::random(&file.volatile_pages(), rng);
                    Tear { loss, tears_sectors, has_torn_sector: false, rng }
                });
                let bytes = file.lose_unsynced(&mut self.storage, inode, first_lost, tear.as_mut())?;
                loss.has_torn_sector |= tear.is_some_and(|tear| tear.has_torn_sector);
                if bytes > 0 {
                    loss.bytes += bytes;
                    loss.files += 1;
                }
            }
            self.update_node(inode, |node| node.references = 0);
            self.free_if_unused(inode);
        }
        self.dirty.clear();
        if loss == Loss::default() {
            return Ok(loss);
        }
        Ok(Loss { oldest_change, has_posix_names, ..loss })
    }

    /// Makes the changes up to this time durable, and later ones of the same files.
    fn write_back(&mut self, until: Time) {
        let expired = self.dirty.iter().filter(|(_, since)| **since <= until).map(|(inode, _)| *inode);
        for inode in Vec::from_iter(expired) {
            let sync = self.begin_sync(inode);
            self.finish_sync(sync);
        }
        if let Some(last_expired) = self.journal.iter().rfind(|transaction| transaction.time <= until) {
            self.commit_journal(last_expired.number);
        }
        self.commit_unordered(|change| change.time <= until);
    }
}
