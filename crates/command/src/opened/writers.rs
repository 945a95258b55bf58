//! Which paths several nodes write to. Each node has a mount namespace, so one path may be several files.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

use super::{FileAccess, MAX_PATHS};

/// For each path, the inode of the mount namespace in which it was first written.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct FirstWriters(BTreeMap<PathBuf, u64>);

impl FirstWriters {
    /// Notes a write outside of containers. Returns whether another node has written to this path before.
    pub(super) fn is_further_writer(&mut self, access: &FileAccess) -> bool {
        if !access.is_write() || access.file.is_in_container || self.0.len() >= MAX_PATHS {
            return false;
        }
        let Ok(namespace) = fs::metadata(format!("/proc/{}/ns/mnt", access.thread)) else { return false };
        let first = self.0.entry(access.file.path.clone()).or_insert(namespace.ino());
        *first != namespace.ino()
    }
}
