//! Reads and removes files without following symbolic links. A server under test, or the sender of the results, may have created links
//! that lead anywhere.
//!
//! No part of a path may be a link, so callers begin with a canonical path. Each part is opened relative to the one before, so a link that
//! appears in the meantime is not followed either.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read};
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::fcntl::{AT_FDCWD, OFlag, openat};
use nix::sys::stat::Mode;

fn open_with(path: &Path, flags: OFlag) -> io::Result<OwnedFd> {
    let flags = flags | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
    let opened = match (path.parent().filter(|parent| *parent != Path::new("")), path.file_name()) {
        (Some(parent), Some(name)) => openat(open_folder(parent)?, name, flags, Mode::empty()),
        (Some(_), None) => Err(Errno::ENOENT),
        (None, _) => openat(AT_FDCWD, path, flags, Mode::empty()),
    };
    opened.map_err(|errno| match errno {
        Errno::ELOOP => io::Error::other("it is a link, and links are not followed"),
        errno => errno.into(),
    })
}

/// With `O_PATH`, the folder need not be readable.
fn open_folder(path: &Path) -> io::Result<OwnedFd> {
    open_with(path, OFlag::O_PATH | OFlag::O_DIRECTORY)
}

/// Opens a file or a folder for reading.
pub fn open(path: &Path) -> io::Result<File> {
    // Opening a pipe must not wait for a writer.
    open_with(path, OFlag::O_RDONLY | OFlag::O_NONBLOCK).map(File::from)
}

/// Opens a regular file for reading.
pub fn open_file(path: &Path) -> io::Result<File> {
    let file = open(path)?;
    if file.metadata()?.is_file() { Ok(file) } else { Err(io::Error::other("it is not a regular file")) }
}

/// Opens a regular file for reading and writing, unless it has a second name: it may then be a file of the user.
pub fn open_to_change(path: &Path) -> io::Result<File> {
    let file = File::from(open_with(path, OFlag::O_RDWR | OFlag::O_NONBLOCK)?);
    let found = file.metadata()?;
    if found.is_file() && found.nlink() == 1 { Ok(file) } else { Err(io::Error::other("it is not a file of the run")) }
}

/// The content of a regular file.
pub fn read(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    open_file(path)?.read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Creates a temporary file, and replaces a file or a link that is left from before. Only the last part of the path is protected.
pub fn create(path: &Path) -> io::Result<File> {
    // If this fails, so does the next step.
    let _ = fs::remove_file(path);
    File::create_new(path)
}

/// Whether this is a folder, and no part of the path is a link.
pub fn is_folder(path: &Path) -> bool {
    open_folder(path).is_ok()
}

/// The entries of a folder with their types. Empty if it can't be read.
fn entries(folder: &Path) -> impl Iterator<Item = (PathBuf, fs::FileType)> {
    let entries = open_folder(folder).and_then(|opened| fs::read_dir(path_of(&opened)));
    entries
        .into_iter()
        .flatten()
        .flatten()
        .filter_map(|entry| Some((folder.join(entry.file_name()), entry.file_type().ok()?)))
}

/// The folders directly in a folder.
pub fn folders_in(folder: &Path) -> Vec<PathBuf> {
    entries(folder).filter(|(_, kind)| kind.is_dir()).map(|(path, _)| path).collect()
}

/// The regular files in a folder, and in this many levels of folders below it.
pub fn files_below(folder: &Path, levels: usize) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for (path, kind) in entries(folder) {
        if kind.is_file() {
            files.push(path);
        } else if kind.is_dir() && levels > 0 {
            files.extend(files_below(&path, levels - 1));
        }
    }
    files
}

/// Removes a folder with everything in it.
pub fn remove_folder(path: &Path) -> io::Result<()> {
    in_parent(path, |path| fs::remove_dir_all(path))
}

/// Removes a regular file. Anything else with this name stays.
pub fn remove_file(path: &Path) -> io::Result<()> {
    let is_file = |path: &Path| path.symlink_metadata().is_ok_and(|found| found.is_file());
    in_parent(path, |path| if is_file(path) { fs::remove_file(path) } else { Ok(()) })
}

/// Removes an empty folder. Anything else with this name stays.
pub fn remove_if_empty(path: &Path) -> io::Result<()> {
    in_parent(path, |path| fs::remove_dir(path)).or_else(|error| match error.kind() {
        ErrorKind::NotFound | ErrorKind::NotADirectory | ErrorKind::DirectoryNotEmpty => Ok(()),
        _ => Err(error),
    })
}

/// Calls `change` with a path to the same entry that stays valid if a folder above it is replaced.
pub fn in_parent<T>(path: &Path, change: impl FnOnce(&Path) -> io::Result<T>) -> io::Result<T> {
    let (parent, name) = path.parent().zip(path.file_name()).ok_or(ErrorKind::InvalidInput)?;
    let parent = open_folder(parent)?;
    change(&path_of(&parent).join(name))
}

fn path_of(folder: &OwnedFd) -> PathBuf {
    format!("/proc/self/fd/{}", folder.as_raw_fd()).into()
}
