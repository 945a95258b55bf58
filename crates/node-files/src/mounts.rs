//! Bind mounts, whose source may be hidden by an earlier mount.

use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use nix::libc;
use nix::mount::{MsFlags, mount};
use nix::sys::statvfs::statvfs;

/// An argument of mount(2) that is not needed.
pub const NOTHING: Option<&str> = None;

/// Opens a file or folder, so that it stays reachable when a mount covers it.
pub fn open_path(path: &Path) -> io::Result<File> {
    File::options().read(true).custom_flags(libc::O_PATH).open(path)
}

/// The path at which this process reaches an open file, such as `/proc/self/fd/5`.
pub fn path_of(file: &File) -> PathBuf {
    format!("/proc/self/fd/{}", file.as_raw_fd()).into()
}

/// Shows a file, or a folder with the mounts below it, at another path. It creates the mount point.
pub fn bind_mount(source: &File, target: &Path) -> io::Result<()> {
    // A mount point must be of the same kind as its source.
    if source.metadata()?.is_dir() {
        fs::create_dir_all(target)?;
    } else if !target.exists() {
        fs::create_dir_all(target.parent().unwrap_or(target))?;
        fs::write(target, "")?;
    }
    mount(Some(&path_of(source)), target, NOTHING, MsFlags::MS_BIND | MsFlags::MS_REC, NOTHING)?;
    Ok(())
}

/// Sets the flags of one mount, such as `MS_RDONLY`.
pub fn remount(target: &Path, flags: MsFlags) -> nix::Result<()> {
    // A user namespace must keep these. Both calls use the same bits for them.
    let locked = MsFlags::MS_NOSUID | MsFlags::MS_NODEV | MsFlags::MS_NOEXEC;
    let kept = MsFlags::from_bits_truncate(statvfs(target)?.flags().bits()) & locked;
    mount(NOTHING, target, NOTHING, MsFlags::MS_REMOUNT | MsFlags::MS_BIND | flags | kept, NOTHING)
}
