//! Covers a folder with one that has the same files, and keeps its changes in memory.
//!
//! One overlayfs does that best. But a kernel may have none, and it rejects a folder with mounts below it if the user is
//! not root. The folder is then rebuilt in memory, entry by entry. An entry that gets no overlay either is read-only.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use nix::mount::{MntFlags, MsFlags, mount, umount2};

use crate::mounts::{NOTHING, bind_mount, open_path, path_of, remount};

/// Only root may use the first option, which allows to rename existing folders.
const OVERLAY_OPTIONS: [&str; 2] = ["redirect_dir=on", "userxattr"];
/// The index of the mount point in a line of proc_pid_mountinfo(5).
const MOUNT_POINT_FIELD: usize = 4;

/// All paths are those of the machine.
pub(super) struct PrivateFolder<'a> {
    path: &'a Path,
    /// The caller mounts these.
    skipped: &'a BTreeSet<PathBuf>,
    /// The folders that must accept new files.
    expected: &'a BTreeSet<PathBuf>,
    mount_points: &'a BTreeSet<PathBuf>,
    /// A hidden tmpfs with all changes.
    memory: File,
    folders_in_memory: usize,
}

impl<'a> PrivateFolder<'a> {
    pub(super) fn mount(
        path: &'a Path,
        skipped: &'a BTreeSet<PathBuf>,
        expected: &'a BTreeSet<PathBuf>,
        mount_points: &'a BTreeSet<PathBuf>,
    ) -> io::Result<()> {
        mount(Some("tmpfs"), &staged(path), Some("tmpfs"), MsFlags::empty(), NOTHING)?;
        let memory = open_path(&staged(path))?;
        let mut folder = Self { path, skipped, expected, mount_points, memory, folders_in_memory: 0 };
        if fs::read_dir(path)?.flatten().all(|entry| skipped.contains(&entry.path())) {
            return folder.rebuild(path);
        }
        folder.cover(path)
    }

    fn cover(&mut self, path: &Path) -> io::Result<()> {
        if !path.is_dir() {
            return bind_read_only(path);
        }
        let mounts = self.outermost_mounts_below(path);
        if self.mount_overlay(path).is_err() {
            if self.is_worth_rebuilding(path, !mounts.is_empty()) && self.rebuild(path).is_ok() {
                return Ok(());
            }
            bind_read_only(path)?;
        }
        // An overlay does not show them, and a read-only mount does not protect them.
        for inner in mounts {
            // The mount may belong to another user.
            let _ = self.cover(inner);
        }
        Ok(())
    }

    /// It takes one mount for each entry, which is too slow for folders such as `/etc`.
    fn is_worth_rebuilding(&self, folder: &Path, has_mounts: bool) -> bool {
        let leads_to_expected = self.expected.iter().any(|expected| expected.starts_with(folder));
        let is_in_expected = self.expected.iter().any(|expected| folder.starts_with(expected));
        folder == self.path || leads_to_expected || (has_mounts && is_in_expected)
    }

    fn outermost_mounts_below(&self, folder: &Path) -> Vec<&'a Path> {
        let points = self.mount_points.iter().map(PathBuf::as_path);
        let mut paths = Vec::from_iter(points.filter(|path| self.is_below(folder, path)));
        paths.dedup_by(|inner, outer| inner.starts_with(outer));
        paths
    }

    /// False for the folder itself, and for what the caller mounts.
    fn is_below(&self, folder: &Path, path: &Path) -> bool {
        let mut between = path.ancestors().take_while(|outer| *outer != folder);
        path != folder && path.starts_with(folder) && !between.any(|outer| self.skipped.contains(outer))
    }

    fn mount_overlay(&mut self, path: &Path) -> io::Result<()> {
        let changes = self.new_folder_like(path)?;
        self.add_expected_folders(path, &path_of(&changes))?;
        // The paths may contain the separators of the options.
        let folders = [open_path(path)?, changes, self.new_folder_like(path)?];
        let [lower, upper, work] = folders.each_ref().map(|folder| path_of(folder).display().to_string());
        let mount_with = |option| {
            // Without `xino`, the inode number of a folder would depend on the caches of the kernel.
            let options = format!("lowerdir={lower},upperdir={upper},workdir={work},xino=on,{option}");
            mount(Some("overlay"), &staged(path), Some("overlay"), MsFlags::empty(), Some(options.as_str()))
        };
        let [for_root, for_all] = OVERLAY_OPTIONS;
        Ok(mount_with(for_root).or_else(|_| mount_with(for_all))?)
    }

    /// Before a write, overlayfs copies the folders above the file. In a user namespace, it can't copy those of other users, such
    /// as `/var/tmp`.
    fn add_expected_folders(&self, folder: &Path, changes: &Path) -> io::Result<()> {
        let outer_folders = self.expected.iter().flat_map(|expected| expected.ancestors());
        for original in BTreeSet::from_iter(outer_folders.filter(|path| self.is_below(folder, path))) {
            let relative = original.strip_prefix(folder).map_err(io::Error::other)?;
            create_folder_like(original, &changes.join(relative))?;
        }
        Ok(())
    }

    fn rebuild(&mut self, folder: &Path) -> io::Result<()> {
        let entries = BTreeSet::from_iter(fs::read_dir(folder)?.flatten().map(|entry| entry.path()));
        bind_mount(&self.new_folder_like(folder)?, &staged(folder))?;
        for entry in entries {
            // It may be gone by now, or belong to another user.
            let _ = self.add_entry(&entry);
        }
        Ok(())
    }

    fn add_entry(&mut self, path: &Path) -> io::Result<()> {
        if let Ok(link) = fs::read_link(path) {
            return symlink(link, staged(path));
        }
        if path.is_dir() {
            fs::create_dir(staged(path))?;
        }
        if self.skipped.contains(path) { Ok(()) } else { self.cover(path) }
    }

    fn new_folder_like(&mut self, original: &Path) -> io::Result<File> {
        self.folders_in_memory += 1;
        let path = path_of(&self.memory).join(self.folders_in_memory.to_string());
        create_folder_like(original, &path)?;
        open_path(&path)
    }
}

fn create_folder_like(original: &Path, path: &Path) -> io::Result<()> {
    fs::create_dir(path)?;
    fs::set_permissions(path, original.metadata()?.permissions())
}

/// The path in the tree that is mounted on top of the root of this thread. Unlike `/`, `/..` leads to the topmost mount.
pub(super) fn staged(path: &Path) -> PathBuf {
    Path::new("/..").join(path.strip_prefix("/").unwrap_or(path))
}

/// Shows a file or folder of the machine in the new tree. The mounts below it stay writable.
pub(super) fn bind_read_only(path: &Path) -> io::Result<()> {
    let target = staged(path);
    bind_mount(&open_path(path)?, &target)?;
    // A writable mount must not stay, for example one of a file system that does not respond.
    let protected = remount(&target, MsFlags::MS_RDONLY).inspect_err(|_| _ = umount2(&target, MntFlags::MNT_DETACH));
    Ok(protected?)
}

/// Those in the namespace of this thread. Automounts are left out, because a look at one may wait for a server.
pub(super) fn mount_points() -> io::Result<BTreeSet<PathBuf>> {
    let table = fs::read("/proc/thread-self/mountinfo")?;
    let table = String::from_utf8_lossy(&table);
    let lines = table.lines().filter(|line| !line.contains(" - autofs "));
    let paths = lines.filter_map(|line| line.split(' ').nth(MOUNT_POINT_FIELD));
    Ok(paths.map(|path| path.replace(r"\040", " ").replace(r"\134", r"\").into()).collect())
}
