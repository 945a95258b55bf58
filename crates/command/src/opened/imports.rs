//! Separates the listings of Python's import system from those of programs. An import only searches for modules, while a program
//! may search for any file.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use nix::libc;
use nix::unistd::Pid;

use super::{AccessKind, FileAccess};

/// The folders that the first thread of each Python interpreter has listed.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct ImportListings(BTreeMap<Pid, BTreeSet<PathBuf>>);

impl ImportListings {
    /// Notes an access. Returns whether it may be the listing of an import, which lists each folder once.
    pub(super) fn may_be_import(&mut self, access: &FileAccess) -> bool {
        let path = &access.file.path;
        match access.kind {
            AccessKind::Execute => {
                if path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"python")) {
                    self.0.insert(access.thread, BTreeSet::new());
                } else {
                    self.0.remove(&access.thread);
                }
                false
            }
            AccessKind::Open(flags) if flags & libc::O_DIRECTORY != 0 => {
                self.0.get_mut(&access.thread).is_some_and(|listed| listed.insert(path.clone()))
            }
            AccessKind::Open(_) | AccessKind::LookUp | AccessKind::CreateName => false,
        }
    }
}
