//! Which requests a failing disk rejects or cuts short, and when its errors pass.

use std::collections::BTreeSet;
use std::io;

use nix::errno::Errno;

use crate::Failures;
use crate::model::{Inode, PAGE_BYTES};
use crate::state::DiskState;

/// What a request needs from the disk.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Need {
    /// A kernel would have the response in memory.
    Nothing,
    /// The request fails if the disk has lasting I/O errors. The kernel also reads ahead, so passing errors could go unnoticed.
    Read,
    /// The request fails if the disk has I/O errors.
    Access,
    /// The same for a request that changes a directory, but needs no space.
    Change,
    /// The request also fails if the disk is full.
    Space,
}

/// What has happened since the errors of a disk have begun.
#[derive(Debug, Default)]
pub(crate) struct ErrorState {
    /// The requests that have failed.
    count: u32,
    /// Whether a full disk has given out its last block, or has rejected a request.
    is_exhausted: bool,
    /// The files with a write that the failing disk has accepted. They can't be synced while it is full.
    pub(crate) overwritten: BTreeSet<Inode>,
}

impl DiskState {
    pub(crate) fn set_failures(&mut self, failures: Failures) {
        if !failures.sync_error_once {
            self.syncs.has_failed_once = false;
        }
        // A fault on another disk or a slow sync must not bring back errors that have passed.
        if failures != (Failures { slow_sync: failures.slow_sync, ..self.requested_failures }) {
            self.errors = ErrorState::default();
        }
        self.requested_failures = failures;
    }

    /// Without the errors that have passed.
    pub(crate) fn failures(&self) -> Failures {
        let requested = self.requested_failures;
        let have_passed = requested.max_errors.is_some_and(|max| self.errors.count >= max);
        if have_passed { Failures { io_error: false, full: false, ..requested } } else { requested }
    }

    /// Counts a request that has failed or was cut short.
    pub(crate) fn count_error(&mut self) {
        self.errors.count += 1;
        self.errors.is_exhausted = true;
        self.affected_requests += 1;
    }

    pub(crate) fn error_for(&self, need: Need) -> Option<Errno> {
        let failures = self.failures();
        match need {
            Need::Read if failures.io_error && failures.max_errors.is_none() => Some(Errno::EIO),
            Need::Access | Need::Change | Need::Space if failures.io_error => Some(Errno::EIO),
            Need::Space if failures.full => Some(Errno::ENOSPC),
            _ => None,
        }
    }

    /// How many of the bytes of a write the disk stores.
    ///
    /// The kernel has already copied the data into its cached pages, and some versions keep it there after an error. Programs would
    /// read bytes that no sync can save. So a failing disk accepts the part inside the file, and the next sync reports the error.
    pub(crate) fn accept_write(&mut self, inode: Inode, offset: u64, count: u64) -> io::Result<u64> {
        let Some(error) = self.error_for(Need::Space) else { return Ok(count) };
        let len = self.files.attributes(inode)?.len;
        let end = offset + count;
        if offset < len {
            self.errors.overwritten.insert(inode);
        }
        if end <= len {
            return Ok(count);
        }
        // ext4 allocates block by block, so the write that fills it up ends at the end of a block (write(2), "RETURN VALUE").
        let end_of_last_block = (len + 1).next_multiple_of(PAGE_BYTES);
        let gets_last_block = error == Errno::ENOSPC && !self.errors.is_exhausted && end >= end_of_last_block;
        let accepted = if gets_last_block { end_of_last_block } else { len }.saturating_sub(offset);
        self.errors.is_exhausted = true;
        if accepted < count {
            self.count_error();
        }
        if accepted == 0 { Err(error.into()) } else { Ok(accepted) }
    }
}
