//! Whether the machine has run out of disk space.

use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use nix::sys::statvfs::statvfs;

/// With less free space, a server may fail because of the machine.
const MIN_FREE_BYTES: u64 = 16 << 20;
const POLL_INTERVAL: Duration = Duration::from_millis(25);
/// How long a server may take to exit after a write has failed.
const MAX_EXIT_DELAY: Duration = Duration::from_secs(5);

/// Remembers when the machine was last out of space. There may be space again by the time that a server has exited.
#[derive(Debug, Default)]
pub(crate) struct SpaceWatch {
    full_at: Mutex<Option<Instant>>,
}

impl SpaceWatch {
    /// Polls the file systems of these folders, until the sender is dropped.
    pub(crate) fn poll_until(&self, folders: &[PathBuf], ended: &Receiver<()>) {
        while ended.recv_timeout(POLL_INTERVAL) == Err(RecvTimeoutError::Timeout) {
            self.poll(folders);
        }
    }

    /// Whether a lack of space may explain an exit at this time.
    pub(crate) fn was_just_full(&self, folders: &[PathBuf]) -> bool {
        self.poll(folders);
        let full_at = *self.full_at.lock().unwrap_or_else(PoisonError::into_inner);
        full_at.is_some_and(|time| time.elapsed() < MAX_EXIT_DELAY)
    }

    fn poll(&self, folders: &[PathBuf]) {
        if folders.iter().any(|folder| is_out_of_space(folder)) {
            *self.full_at.lock().unwrap_or_else(PoisonError::into_inner) = Some(Instant::now());
        }
    }
}

/// Whether the file system of this folder is nearly full. Don't pass a data folder: faults fill those.
#[must_use]
pub fn is_out_of_space(folder: &Path) -> bool {
    statvfs(folder).is_ok_and(|disk| {
        // Some file systems have no limit, and report 0 of 0.
        let lacks_inodes = disk.files() > 0 && disk.files_available() == 0;
        lacks_inodes || disk.blocks_available() * disk.fragment_size() < MIN_FREE_BYTES
    })
}
