//! The faults of a disk.

use std::time::Duration;

/// How a disk misbehaves. By default it works.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct Failures {
    /// Each sync takes this much longer.
    pub slow_sync: Duration,
    /// Syncs fail with EIO, and make nothing durable.
    pub sync_error: bool,
    /// The next sync that has data to write fails with EIO, and [drops it](crate::model::FileSystem::fail_sync).
    pub sync_error_once: bool,
    /// Appends, syncs, changes of directories and reads of data that the kernel has not cached fail with EIO.
    pub io_error: bool,
    /// Appends and new files fail with ENOSPC. After a write inside a file, its syncs do, as on NFS. If the first append reaches the
    /// end of a page, it is a short write up to there instead.
    pub full: bool,
    /// `io_error` and `full` pass by themselves when this many requests have failed. They then spare reads.
    pub max_errors: Option<u32>,
}

/// The steps of a power loss. A process can't die while it waits for a sync, and must not learn that the sync has failed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Power {
    /// Syncs finish.
    On,
    /// Syncs wait. Send SIGKILL now.
    Failing,
    /// Syncs fail. Wait until the processes are dead, and call [`Disk::lose_unsynced`](crate::Disk::lose_unsynced).
    Off,
}
