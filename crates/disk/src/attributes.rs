//! Converts the attributes of the model to those of FUSE.

use std::io;
use std::time::{Duration, UNIX_EPOCH};

use fuser::{FileAttr, FileType, INodeNo, Request};
use nix::libc::{S_IFDIR, S_IFIFO, S_IFLNK, S_IFMT, S_IFSOCK};
use rashomon_core::Time;

use crate::folder::Folder;
use crate::model::{Attributes, FileSystem, Inode};

/// The unit of `st_blocks`, on every file system.
const STAT_BLOCK_BYTES: u64 = 512;
const PREFERRED_IO_BYTES: u32 = 4096;

/// A file without an owner belongs to the user of the request: servers check that they own their data.
pub(crate) fn attributes(request: &Request, files: &FileSystem<Folder>, inode: Inode) -> io::Result<FileAttr> {
    let Attributes { mode, len, links, accessed, modified, changed, user, group } = files.attributes(inode)?;
    let system_time = |time: Time| UNIX_EPOCH + Duration::from_nanos(time.0);
    Ok(FileAttr {
        ino: INodeNo(inode.0),
        size: len,
        blocks: len.div_ceil(STAT_BLOCK_BYTES),
        atime: system_time(accessed),
        mtime: system_time(modified),
        ctime: system_time(changed),
        // Only macOS has it.
        crtime: UNIX_EPOCH,
        kind: file_type(mode),
        perm: (mode & !S_IFMT) as u16,
        nlink: links,
        uid: user.or(request.uid()).unwrap_or_default(),
        gid: group.or(request.gid()).unwrap_or_default(),
        rdev: 0,
        blksize: PREFERRED_IO_BYTES,
        flags: 0,
    })
}

pub(crate) fn file_type(mode: u32) -> FileType {
    match mode & S_IFMT {
        S_IFDIR => FileType::Directory,
        S_IFLNK => FileType::Symlink,
        S_IFSOCK => FileType::Socket,
        S_IFIFO => FileType::NamedPipe,
        _ => FileType::RegularFile,
    }
}
