//! The status of files and file systems. The kernel makes the call, and the supervisor then corrects the result.
//!
//! Reads are not tracked, so all file systems behave as with the mount option `noatime`.

use std::os::fd::RawFd;

use nix::libc::{self, stat, statfs, statx, statx_timestamp};

use super::descriptors::FileId;
use super::metadata::{Status, Timestamp};
use super::{Action, Call, DONE, Handled, Ptr, Supervisor};
use crate::sys::Plain;

/// Each file system has this size, and is half full.
const TOTAL_BYTES: u64 = 64 << 30;
const TOTAL_INODES: u64 = 1 << 22;
const FREE_INODES: u64 = TOTAL_INODES / 2;

impl Supervisor {
    pub(super) fn stat(&mut self, call: &mut Call, _path: Ptr<u8>, target: Ptr<stat>) -> Handled {
        self.execute_stat(call, target)
    }

    pub(super) fn lstat(&mut self, call: &mut Call, _path: Ptr<u8>, target: Ptr<stat>) -> Handled {
        self.execute_stat(call, target)
    }

    pub(super) fn fstat(&mut self, call: &mut Call, _fd: RawFd, target: Ptr<stat>) -> Handled {
        self.execute_stat(call, target)
    }

    pub(super) fn newfstatat(&mut self, call: &mut Call, _folder: RawFd, _path: Ptr<u8>, target: Ptr<stat>) -> Handled {
        self.execute_stat(call, target)
    }

    pub(super) fn statx(
        &mut self,
        call: &mut Call,
        _folder: RawFd,
        _path: Ptr<u8>,
        _flags: i32,
        _mask: u32,
        target: Ptr<statx>,
    ) -> Handled {
        let result = self.execute_unchanged(call)?;
        if result < 0 {
            return Ok(Action::Return(result));
        }
        let mut raw = call.memory.read(target)?;
        let mut status = Status {
            id: FileId { device: libc::makedev(raw.stx_dev_major, raw.stx_dev_minor), inode: raw.stx_ino },
            mode: raw.stx_mode.into(),
            accessed: from_statx(raw.stx_atime),
            modified: from_statx(raw.stx_mtime),
            changed: from_statx(raw.stx_ctime),
            created: Some(from_statx(raw.stx_btime)),
        };
        self.metadata.replace(&mut status, self.wall_time(call.host));
        raw.stx_dev_major = libc::major(status.id.device);
        raw.stx_dev_minor = libc::minor(status.id.device);
        raw.stx_mnt_id = raw.stx_dev_minor.into();
        raw.stx_ino = status.id.inode;
        raw.stx_atime = to_statx(status.accessed);
        raw.stx_mtime = to_statx(status.modified);
        raw.stx_ctime = to_statx(status.changed);
        raw.stx_btime = to_statx(status.created.unwrap_or_default());
        call.memory.write(target, raw)?;
        DONE
    }

    pub(super) fn statfs(&mut self, call: &mut Call, _path: Ptr<u8>, target: Ptr<statfs>) -> Handled {
        self.execute_statfs(call, target)
    }

    pub(super) fn fstatfs(&mut self, call: &mut Call, _fd: RawFd, target: Ptr<statfs>) -> Handled {
        self.execute_statfs(call, target)
    }

    fn execute_stat(&mut self, call: &mut Call, target: Ptr<stat>) -> Handled {
        let result = self.execute_unchanged(call)?;
        if result < 0 {
            return Ok(Action::Return(result));
        }
        let mut raw = call.memory.read(target)?;
        let mut status = Status {
            id: FileId { device: raw.st_dev, inode: raw.st_ino },
            mode: raw.st_mode,
            accessed: Timestamp { seconds: raw.st_atime, ns: raw.st_atime_nsec },
            modified: Timestamp { seconds: raw.st_mtime, ns: raw.st_mtime_nsec },
            changed: Timestamp { seconds: raw.st_ctime, ns: raw.st_ctime_nsec },
            created: None,
        };
        self.metadata.replace(&mut status, self.wall_time(call.host));
        raw.st_dev = status.id.device;
        raw.st_ino = status.id.inode;
        raw.st_atime = status.accessed.seconds;
        raw.st_atime_nsec = status.accessed.ns;
        raw.st_mtime = status.modified.seconds;
        raw.st_mtime_nsec = status.modified.ns;
        raw.st_ctime = status.changed.seconds;
        raw.st_ctime_nsec = status.changed.ns;
        call.memory.write(target, raw)?;
        DONE
    }

    fn execute_statfs(&mut self, call: &mut Call, target: Ptr<statfs>) -> Handled {
        let result = self.execute_unchanged(call)?;
        if result < 0 {
            return Ok(Action::Return(result));
        }
        let mut status = call.memory.read(target)?;
        // File systems such as `/proc` have no blocks.
        if status.f_blocks != 0 {
            status.f_blocks = TOTAL_BYTES / status.f_bsize.cast_unsigned().max(1);
        }
        // A disk that a fault has filled stays full.
        if status.f_bavail != 0 {
            status.f_bavail = status.f_blocks / 2;
        }
        status.f_bfree = status.f_bavail;
        status.f_files = TOTAL_INODES;
        status.f_ffree = FREE_INODES;
        status.f_fsid = libc::fsid_t::zeroed();
        call.memory.write(target, status)?;
        DONE
    }
}

fn from_statx(time: statx_timestamp) -> Timestamp {
    Timestamp { seconds: time.tv_sec, ns: time.tv_nsec.into() }
}

fn to_statx(time: Timestamp) -> statx_timestamp {
    let mut raw = statx_timestamp::zeroed();
    raw.tv_sec = time.seconds;
    raw.tv_nsec = time.ns as u32;
    raw
}
