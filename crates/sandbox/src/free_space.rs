//! Whether the machine has run out of disk space.

use std::env;
use std::path::Path;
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
    /// Polls the file systems of a node's folder and of temporary files, until the sender is dropped.
    pub(crate) fn poll_until(&self, folder: &Path, ended: &Receiver<()>) {
        while ended.recv_timeout(POLL_INTERVAL) == Err(RecvTimeoutError::Timeout) {
            self.poll(folder);
        }
    }

    /// Whether a lack of space may explain an exit at this time.
    pub(crate) fn was_just_full(&self, folder: &Path) -> bool {
        self.poll(folder);
        let full_at = *self.full_at.lock().unwrap_or_else(PoisonError::into_inner);
        full_at.is_some_and(|time| time.elapsed() < MAX_EXIT_DELAY)
    }

    fn poll(&self, folder: &Path) {
        if is_out_of_space(folder) || is_out_of_space(&env::temp_dir()) {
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
