//! Mounts the layer of a run, and those of its nodes.
//!
//! The new tree is mounted on top of `/`. A thread keeps its old root until it calls chroot(2), so it finds the files of the
//! machine at their ordinary paths, and the new tree at [`staged`] ones.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, setns, unshare};
use nix::unistd::{chroot, fchdir};

use crate::mounts::{NOTHING, bind_mount, open_path};
use crate::private_folder::{PrivateFolder, bind_read_only, mount_points, staged};
use crate::{Access, NodeFiles};

/// The mount namespace of a node, or of the clients. It gets the later mounts of the controller on [writable](crate::RunPaths) paths,
/// such as disks.
#[derive(Debug)]
pub struct NodeMounts {
    /// For setns(2).
    pub namespace: File,
    /// For chroot(2).
    pub root: File,
}

/// The files of the machine, with the changes of a run in memory. It is gone with its last process and descriptor.
#[derive(Debug)]
pub struct Layer {
    files: NodeFiles,
    mounts: NodeMounts,
    /// The root of the machine, in the namespace of the layer.
    machine: File,
    machine_mounts: BTreeSet<PathBuf>,
}

impl Layer {
    /// The mount namespace of this thread must not be that of the machine.
    ///
    /// # Errors
    /// A mount failed.
    pub fn mount(files: NodeFiles) -> io::Result<Self> {
        // It needs a thread that may stay in the new namespace.
        let thread = std::thread::Builder::new().name("layer".into()).spawn(|| Self::mount_in_this_thread(files))?;
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }

    fn mount_in_this_thread(files: NodeFiles) -> io::Result<Self> {
        // Mounts propagate to the layer, but not back.
        mount(NOTHING, "/", NOTHING, MsFlags::MS_REC | MsFlags::MS_SHARED, NOTHING)?;
        unshare(CloneFlags::CLONE_NEWNS)?;
        mount(NOTHING, "/", NOTHING, MsFlags::MS_REC | MsFlags::MS_SLAVE, NOTHING)?;

        let machine_mounts = mount_points()?;
        let paths = BTreeSet::from_iter(files.mounts.keys().cloned());
        // Outer paths come first.
        for (path, access) in &files.mounts {
            let mounted = match access {
                Access::Layered => PrivateFolder::mount(path, &paths, &files.expected, &machine_mounts),
                Access::ReadOnly => bind_read_only(path),
                Access::Direct => open_path(path).and_then(|original| bind_mount(&original, &staged(path))),
            };
            mounted.map_err(mount_error(path))?;
        }
        Ok(Self { files, mounts: staged_mounts()?, machine: File::open("/")?, machine_mounts })
    }

    /// What clients and test commands see.
    ///
    /// # Errors
    /// The process has too many open files.
    pub fn client_mounts(&self) -> io::Result<NodeMounts> {
        Ok(NodeMounts { namespace: self.mounts.namespace.try_clone()?, root: self.mounts.root.try_clone()? })
    }

    /// Moves this thread to a new mount namespace for one node, and to its root.
    ///
    /// # Errors
    /// A mount failed.
    pub fn mount_node(&self) -> io::Result<NodeMounts> {
        unshare(CloneFlags::CLONE_FS)?;
        setns(&self.mounts.namespace, CloneFlags::CLONE_NEWNS)?;
        change_root(&self.machine)?;
        unshare(CloneFlags::CLONE_NEWNS)?;

        let NodeFiles { private, shared, expected, .. } = &self.files;
        // Outer paths come first. They hide the inner ones, so all are opened before.
        let paths = private.union(shared);
        let sources = Vec::from_iter(paths.filter_map(|path| Some((path, open_path(&staged(path)).ok()?))));
        for (path, source) in sources {
            let mounted = if private.contains(path) {
                // Its base is the machine, not the layer of the run: Linux only stacks two overlays, and Docker needs one.
                PrivateFolder::mount(path, shared, expected, &self.machine_mounts)
            } else if path.parent().is_some_and(|parent| self.files.is_private(parent)) {
                bind_mount(&source, &staged(path))
            } else {
                // Its parent is shared, and a rename fails between two mounts.
                continue;
            };
            mounted.map_err(mount_error(path))?;
        }
        let mounts = staged_mounts()?;
        change_root(&mounts.root)?;
        Ok(mounts)
    }
}

fn staged_mounts() -> io::Result<NodeMounts> {
    Ok(NodeMounts { namespace: File::open("/proc/thread-self/ns/mnt")?, root: File::open(staged(Path::new("/")))? })
}

fn change_root(root: &File) -> nix::Result<()> {
    fchdir(root)?;
    chroot(".")
}

fn mount_error(path: &Path) -> impl FnOnce(io::Error) -> io::Error {
    move |error| io::Error::other(format!("mounting {} failed: {error}", path.display()))
}
