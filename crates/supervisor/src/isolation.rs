//! Keeps the machine out of a run: its changing files, and its other cores.

use std::fs::{self, File};
use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::path::{Path, PathBuf};

use nix::mount::{MsFlags, mount};
use nix::sched::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity};
use nix::unistd::Pid;
use rashomon_node_files::entries_named_in;
use rashomon_node_files::mounts::{NOTHING, bind_mount, open_path, remount};

use crate::{SupervisorError, sys};

const THIS_THREAD: Pid = Pid::from_raw(0);
/// Programs leave files there that later runs would find.
const TEMPORARY: [&str; 3] = ["/tmp", "/var/tmp", "/dev/shm"];
const MEMORY_SETTINGS: &str = "/sys/kernel/mm";
const HUGE_PAGE_SETTINGS: [(&str, &str); 3] = [
    ("enabled", "always madvise [never]\n"),
    ("defrag", "always defer defer+madvise madvise [never]\n"),
    ("hpage_pmd_size", "2097152\n"),
];
/// These show the size, the settings and the load of the machine.
const HIDDEN: [&str; 4] = ["/sys/fs/cgroup", "/sys/devices/system/node", MEMORY_SETTINGS, PROCESSORS];
const PROCESSORS: &str = "/sys/devices/system/cpu";

/// One core for this process and all that it starts. Switching between threads is several times faster on one core.
#[derive(Debug)]
pub struct Core {
    _claim: Option<UnixDatagram>,
}

impl Core {
    /// Takes a core that no other run in this network namespace has, or else the current one.
    #[must_use]
    pub fn claim() -> Self {
        let current = sched_getcpu().unwrap_or(0);
        let allowed = sched_getaffinity(THIS_THREAD).unwrap_or_default();
        for core in (current..CpuSet::count()).chain(0..current) {
            if allowed.is_set(core) == Ok(true)
                && let Ok(claim) = lock_core(core)
            {
                pin_to(core);
                return Self { _claim: Some(claim) };
            }
        }
        pin_to(current);
        Self { _claim: None }
    }
}

/// Only one socket can have an abstract name, and the kernel frees the name however the process ends.
fn lock_core(core: usize) -> io::Result<UnixDatagram> {
    let name = SocketAddr::from_abstract_name(format!("rashomon-core-{core}"))?;
    UnixDatagram::bind_addr(&name)
}

fn pin_to(core: usize) {
    let mut cores = CpuSet::new();
    if cores.set(core).is_ok() {
        // If it fails, the run is only slower.
        let _ = sched_setaffinity(THIS_THREAD, &cores);
    }
}

/// A view of the files in which those of the machine are read-only, and `/tmp`, `/var/tmp` and `/dev/shm` are empty and
/// in memory. The supervisor and the controller work in it, and the [`Layer`](rashomon_node_files::Layer) of a run lies on top of it.
#[derive(Clone, PartialEq, Eq, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct PrivateFiles {
    /// Files or folders of the machine, each with a path in one of the empty folders at which it is visible.
    pub visible: Vec<(PathBuf, PathBuf)>,
    /// Existing files or folders of the machine that stay visible and writable.
    pub outputs: Vec<PathBuf>,
}

impl PrivateFiles {
    /// Keeps the entries of the temporary folders that a text names, such as `/tmp/project` for
    /// `/tmp/project/server.py`.
    pub fn keep_named_in(&mut self, text: &str) {
        for folder in TEMPORARY {
            self.visible.extend(entries_named_in(folder.as_ref(), text).into_iter().map(|path| (path.clone(), path)));
        }
        self.visible.sort();
    }

    /// Changes the mount namespace of this process, which must be its own, and in which `/proc` must be its own.
    ///
    /// # Errors
    /// A mount failed.
    pub fn mount(&self) -> Result<(), SupervisorError> {
        make_read_only()
            .map_err(SupervisorError::context("make the files of this machine read-only, which needs Linux 5.12"))?;

        // The empty folders may hide the sources, so these are opened first.
        let mut sources = Vec::new();
        for (source, target) in &self.visible {
            if let Ok(source) = open_path(source) {
                sources.push((source, target));
            }
        }
        let outputs = Vec::from_iter(self.outputs.iter().map(|path| (path.canonicalize(), open_path(path), path)));
        for folder in TEMPORARY.into_iter().chain(HIDDEN) {
            if Path::new(folder).is_dir() {
                mount(Some("tmpfs"), folder, Some("tmpfs"), MsFlags::empty(), NOTHING)
                    .map_err(SupervisorError::context(format!("mount an empty {folder}")))?;
            }
        }
        for (source, target) in sources {
            bind_mount(&source, target).map_err(SupervisorError::context(format!("mount {}", target.display())))?;
        }
        for (real_path, source, path) in outputs {
            let mounted = real_path.and_then(|target| bind_writable(&source?, &target));
            mounted.map_err(SupervisorError::context(format!("make the output {} writable", path.display())))?;
        }
        show_memory_settings();
        Ok(())
    }
}

fn bind_writable(source: &File, target: &Path) -> io::Result<()> {
    bind_mount(source, target)?;
    Ok(remount(target, MsFlags::empty())?)
}

/// `/proc` stays writable: the supervisor replaces the vDSO through it.
fn make_read_only() -> nix::Result<()> {
    sys::make_mounts_read_only()?;
    let flags = MsFlags::MS_REMOUNT | MsFlags::MS_BIND | MsFlags::MS_NOSUID | MsFlags::MS_NODEV | MsFlags::MS_NOEXEC;
    mount(NOTHING, "/proc", NOTHING, flags, NOTHING)
}

/// Fills the folder that [`PrivateFiles`] has emptied. Without `/sys`, programs use sched_getaffinity(2) instead.
pub(crate) fn list_processors(cores: u32) {
    for core in 0..cores {
        let _ = fs::create_dir(format!("{PROCESSORS}/cpu{core}"));
    }
    for list in ["online", "possible", "present"] {
        let _ = fs::write(format!("{PROCESSORS}/{list}"), core_list(cores) + "\n");
    }
}

/// The first cores in the list format of cpuset(7).
pub(crate) fn core_list(cores: u32) -> String {
    if cores == 1 { "0".into() } else { format!("0-{}", cores - 1) }
}

/// Redis, MongoDB and several runtimes read these settings. It does nothing without `/sys`.
fn show_memory_settings() {
    let folder = Path::new(MEMORY_SETTINGS).join("transparent_hugepage");
    let _ = fs::create_dir(&folder);
    for (name, value) in HUGE_PAGE_SETTINGS {
        let _ = fs::write(folder.join(name), value);
    }
}
