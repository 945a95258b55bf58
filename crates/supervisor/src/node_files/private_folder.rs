//! Covers a folder with one that has the same files, and keeps its changes in memory.
//!
//! One overlayfs does that best. But a kernel may have none, and it rejects a folder with mounts below it if the user is
//! not root. The folder is then rebuilt in memory, entry by entry. An entry that gets no overlay either is read-only.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use nix::mount::{MsFlags, mount};
use nix::sys::statvfs::statvfs;

use crate::isolation::{NOTHING, bind_mount, open_path, path_of};

/// Programs expect that they can add files to these folders in a home folder.
pub(super) const USER_FOLDERS: [&str; 5] = [".cache", ".config", ".local", ".local/share", ".local/state"];
/// Only root may use the first option, which allows to rename existing folders.
const OVERLAY_OPTIONS: [&str; 2] = ["redirect_dir=on", "userxattr"];
/// The index of the mount point in a line of proc_pid_mountinfo(5).
const MOUNT_POINT_FIELD: usize = 4;

pub(super) struct PrivateFolder<'a> {
    path: &'a Path,
    /// The caller mounts these.
    shared: &'a BTreeSet<PathBuf>,
    mount_points: &'a BTreeSet<PathBuf>,
    /// A hidden tmpfs with all changes.
    memory: File,
    folders_in_memory: usize,
}

impl<'a> PrivateFolder<'a> {
    pub(super) fn mount(
        path: &'a Path,
        original: &File,
        shared: &'a BTreeSet<PathBuf>,
        mount_points: &'a BTreeSet<PathBuf>,
    ) -> io::Result<()> {
        mount(Some("tmpfs"), path, Some("tmpfs"), MsFlags::empty(), NOTHING)?;
        let mut folder = Self { path, shared, mount_points, memory: open_path(path)?, folders_in_memory: 0 };
        let original = path_of(original);
        let mut entries = fs::read_dir(&original)?.flatten();
        if entries.all(|entry| shared.contains(&path.join(entry.file_name()))) {
            return folder.rebuild(&original, path);
        }
        folder.cover(&original, path)
    }

    fn cover(&mut self, original: &Path, target: &Path) -> io::Result<()> {
        if self.shared.contains(target) {
            return Ok(());
        }
        if !original.is_dir() {
            return bind_read_only(original, target);
        }
        let mounts = self.outermost_mounts_below(target);
        if self.mount_overlay(original, target).is_ok() {
            // An overlay does not show them.
            for path in mounts {
                // The mount may belong to another user.
                let _ = self.cover(&original.join(path), &target.join(path));
            }
            return Ok(());
        }
        let is_user_folder = USER_FOLDERS.iter().any(|name| self.path.join(name) == target);
        if target == self.path || is_user_folder || !mounts.is_empty() {
            return self.rebuild(original, target);
        }
        bind_read_only(original, target)
    }

    /// The paths are relative to the folder.
    fn outermost_mounts_below(&self, folder: &Path) -> Vec<&'a Path> {
        let is_shared = |path: &Path| {
            path.ancestors().take_while(|outer| *outer != folder).any(|outer| self.shared.contains(outer))
        };
        let points = self.mount_points.iter().filter(|path| *path != folder && !is_shared(path));
        let mut paths = Vec::from_iter(points.filter_map(|path| path.strip_prefix(folder).ok()));
        paths.dedup_by(|inner, outer| inner.starts_with(outer));
        paths
    }

    fn mount_overlay(&mut self, original: &Path, target: &Path) -> io::Result<()> {
        // The paths may contain the separators of the options.
        let folders = [File::open(original)?, self.new_folder_like(original)?, self.new_folder_like(original)?];
        let [lower, upper, work] = folders.each_ref().map(|folder| path_of(folder).display().to_string());
        let mount_with = |option| {
            // Without `xino`, the inode number of a folder would depend on the caches of the kernel.
            let options = format!("lowerdir={lower},upperdir={upper},workdir={work},xino=on,{option}");
            mount(Some("overlay"), target, Some("overlay"), MsFlags::empty(), Some(options.as_str()))
        };
        let [for_root, for_all] = OVERLAY_OPTIONS;
        Ok(mount_with(for_root).or_else(|_| mount_with(for_all))?)
    }

    fn rebuild(&mut self, original: &Path, target: &Path) -> io::Result<()> {
        let names = BTreeSet::from_iter(fs::read_dir(original)?.flatten().map(|entry| entry.file_name()));
        bind_mount(&self.new_folder_like(original)?, target)?;
        for name in names {
            // It may be gone by now, or belong to another user.
            let _ = self.add_entry(&original.join(&name), &target.join(&name));
        }
        Ok(())
    }

    fn add_entry(&mut self, original: &Path, target: &Path) -> io::Result<()> {
        if let Ok(link) = fs::read_link(original) {
            return symlink(link, target);
        }
        if original.is_dir() {
            fs::create_dir(target)?;
        }
        self.cover(original, target)
    }

    fn new_folder_like(&mut self, original: &Path) -> io::Result<File> {
        self.folders_in_memory += 1;
        let path = path_of(&self.memory).join(self.folders_in_memory.to_string());
        fs::create_dir(&path)?;
        fs::set_permissions(&path, original.metadata()?.permissions())?;
        open_path(&path)
    }
}

fn bind_read_only(original: &Path, target: &Path) -> io::Result<()> {
    bind_mount(&open_path(original)?, target)?;
    // A user namespace must keep these. Both calls use the same bits for them.
    let locked = MsFlags::MS_NOSUID | MsFlags::MS_NODEV | MsFlags::MS_NOEXEC;
    let kept = MsFlags::from_bits_truncate(statvfs(target)?.flags().bits()) & locked;
    Ok(mount(NOTHING, target, NOTHING, MsFlags::MS_REMOUNT | MsFlags::MS_BIND | MsFlags::MS_RDONLY | kept, NOTHING)?)
}

/// Those in the namespace of this thread.
pub(super) fn mount_points() -> io::Result<BTreeSet<PathBuf>> {
    let table = fs::read("/proc/thread-self/mountinfo")?;
    let table = String::from_utf8_lossy(&table);
    let paths = table.lines().filter_map(|line| line.split(' ').nth(MOUNT_POINT_FIELD));
    Ok(paths.map(|path| path.replace(r"\040", " ").replace(r"\134", r"\").into()).collect())
}
