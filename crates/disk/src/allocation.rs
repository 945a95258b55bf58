//! The modes of fallocate(2).

use std::io;
use std::ops::Range;

use nix::errno::Errno;
use nix::libc::{
    FALLOC_FL_COLLAPSE_RANGE, FALLOC_FL_INSERT_RANGE, FALLOC_FL_KEEP_SIZE, FALLOC_FL_PUNCH_HOLE, FALLOC_FL_ZERO_RANGE,
};

use crate::folder::Folder;
use crate::model::{FileSystem, Inode};

/// The default mode.
const FALLOC_FL_ALLOCATE_RANGE: i32 = 0;

/// The name of the call, if ext4 and XFS support this mode but FUSE and tmpfs don't. The kernel rejects it without asking the disk.
#[must_use]
pub fn unsupported_fallocate(mode: i32) -> Option<&'static str> {
    match mode {
        FALLOC_FL_COLLAPSE_RANGE => Some("fallocate(FALLOC_FL_COLLAPSE_RANGE)"),
        FALLOC_FL_INSERT_RANGE => Some("fallocate(FALLOC_FL_INSERT_RANGE)"),
        _ => None,
    }
}

pub(crate) fn fallocate(files: &mut FileSystem<Folder>, inode: Inode, range: Range<u64>, mode: i32) -> io::Result<()> {
    // The model reserves no space, so a range of zeros is the same as a hole.
    match mode & !FALLOC_FL_KEEP_SIZE {
        FALLOC_FL_ALLOCATE_RANGE => {}
        FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE => files.punch_hole(inode, range.clone())?,
        _ => return Err(Errno::EOPNOTSUPP.into()),
    }
    if mode & FALLOC_FL_KEEP_SIZE == 0 && files.attributes(inode)?.len < range.end {
        files.set_len(inode, range.end)?;
    }
    Ok(())
}
