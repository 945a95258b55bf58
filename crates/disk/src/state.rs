//! What the owner of a disk shares with the threads that serve it.

use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{SystemTime, UNIX_EPOCH};

use rashomon_core::Time;

use crate::errors::ErrorState;
use crate::folder::Folder;
use crate::model::FileSystem;
use crate::sync::SyncState;
use crate::{Failures, Power};

#[derive(Debug)]
pub(crate) struct SharedDisk {
    state: Mutex<DiskState>,
    pub(crate) power_changed: Condvar,
    pub(crate) folder: Folder,
}

#[derive(Debug)]
pub(crate) struct DiskState {
    pub(crate) files: FileSystem<Folder>,
    /// See [`Self::failures`] for those that are in effect.
    pub(crate) requested_failures: Failures,
    pub(crate) errors: ErrorState,
    pub(crate) power: Power,
    pub(crate) syncs: SyncState,
    /// Each `open` gets the next number as its handle.
    pub(crate) last_handle: u64,
    /// The requests that failures have delayed or rejected.
    pub(crate) affected_requests: u64,
    pub(crate) write_requests: u64,
    /// Increases with each unmount. Late requests of an earlier mount must change nothing.
    pub(crate) mount_number: u64,
    /// Since 1970; `None` if the disk uses the clock of the machine.
    pub(crate) virtual_time: Option<Time>,
}

impl SharedDisk {
    pub(crate) fn new(folder: Folder, virtual_time: Option<Time>) -> Self {
        let state = DiskState {
            files: FileSystem::new(folder.clone(), virtual_time.unwrap_or_else(real_time)),
            requested_failures: Failures::default(),
            errors: ErrorState::default(),
            power: Power::On,
            syncs: SyncState::default(),
            last_handle: 0,
            affected_requests: 0,
            write_requests: 0,
            mount_number: 0,
            virtual_time,
        };
        Self { state: Mutex::new(state), power_changed: Condvar::new(), folder }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, DiskState> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        // Write-back needs no timer: it catches up before anything can observe the files.
        if state.virtual_time.is_none() {
            state.files.advance(real_time());
        }
        state
    }
}

impl DiskState {
    pub(crate) fn now(&self) -> Time {
        self.virtual_time.unwrap_or_else(real_time)
    }
}

fn real_time() -> Time {
    since_epoch(SystemTime::now())
}

/// Saturates, because programs can give a file any time.
pub(crate) fn since_epoch(time: SystemTime) -> Time {
    let nanoseconds = time.duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos();
    Time(nanoseconds.try_into().unwrap_or(u64::MAX))
}
