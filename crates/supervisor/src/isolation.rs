//! Keeps the machine out of a run: its changing files, and its other cores.

use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::path::{Path, PathBuf};

use nix::libc;
use nix::mount::{MsFlags, mount};
use nix::sched::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity};
use nix::unistd::Pid;

use crate::{SupervisorError, sys};

const NOTHING: Option<&str> = None;
/// Programs leave files there that later runs would find.
const TEMPORARY: [&str; 3] = ["/tmp", "/var/tmp", "/dev/shm"];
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
        let (this, current) = (Pid::from_raw(0), sched_getcpu().unwrap_or(0));
        let allowed = sched_getaffinity(this).unwrap_or_default();
        let claim = |core| {
            let name = SocketAddr::from_abstract_name(format!("rashomon-core-{core}")).ok()?;
            Some((core, UnixDatagram::bind_addr(&name).ok()?))
        };
        let mut cores = (current..CpuSet::count()).chain(0..current).filter(|core| allowed.is_set(*core) == Ok(true));
        let (core, claim) = cores.find_map(claim).unzip();
        let mut only = CpuSet::new();
        // Without it, the run is only slower.
        let _ = only.set(core.unwrap_or(current)).and_then(|()| sched_setaffinity(this, &only));
        Self { _claim: claim }
    }
}

/// A view of the files in which those of the machine are read-only, and `/tmp`, `/var/tmp` and `/dev/shm` are empty and in memory.
#[derive(Clone, PartialEq, Eq, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct PrivateFiles {
    /// Files or folders of the machine, each with a path in one of the empty folders at which it is visible.
    pub visible: Vec<(PathBuf, PathBuf)>,
}

impl PrivateFiles {
    /// Keeps the entries of the temporary folders that a text names, such as `/tmp/project` for `/tmp/project/server.py`.
    pub fn keep_named_in(&mut self, text: &str) {
        for folder in TEMPORARY {
            let entries = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
            let is_named = |path: &PathBuf| {
                let Some(path) = path.to_str() else { return false };
                let continues =
                    |rest: &str| rest.starts_with(|next: char| next.is_alphanumeric() || "-_.".contains(next));
                text.split(path).skip(1).any(|rest| !continues(rest))
            };
            if text.contains(folder) {
                self.visible.extend(entries.filter(is_named).map(|path| (path.clone(), path)));
            }
        }
        self.visible.sort();
    }

    /// Changes the mount namespace of this process, which must be its own, and in which `/proc` must be its own.
    ///
    /// # Errors
    /// A mount failed.
    pub fn mount(&self) -> Result<(), SupervisorError> {
        let flags =
            MsFlags::MS_REMOUNT | MsFlags::MS_BIND | MsFlags::MS_NOSUID | MsFlags::MS_NODEV | MsFlags::MS_NOEXEC;
        sys::make_mounts_read_only()
            .and_then(|()| mount(NOTHING, "/proc", NOTHING, flags, NOTHING))
            .map_err(SupervisorError::of("make the files of this machine read-only, which needs Linux 5.12"))?;
        let open = |path| File::options().read(true).custom_flags(libc::O_PATH).open(path).ok();
        let sources = Vec::from_iter(self.visible.iter().filter_map(|(source, target)| Some((open(source)?, target))));
        for folder in
            TEMPORARY.into_iter().chain(["/sys/fs/cgroup", PROCESSORS]).filter(|path| Path::new(path).is_dir())
        {
            let mounted = mount(Some("tmpfs"), folder, Some("tmpfs"), MsFlags::empty(), NOTHING);
            mounted.map_err(SupervisorError::of(format!("mount an empty {folder}")))?;
        }
        // Without /sys, programs ask the kernel.
        let _ = fs::create_dir(format!("{PROCESSORS}/cpu0"));
        for list in ["online", "possible", "present"] {
            let _ = fs::write(format!("{PROCESSORS}/{list}"), "0\n");
        }
        sources.into_iter().try_for_each(|(source, target)| {
            show(&source, target).map_err(SupervisorError::of(format!("mount {}", target.display())))
        })
    }
}

fn show(source: &File, target: &Path) -> io::Result<()> {
    if source.metadata()?.is_dir() { fs::create_dir_all(target) } else { fs::write(target, "") }?;
    let source = format!("/proc/self/fd/{}", source.as_raw_fd());
    Ok(mount(Some(source.as_str()), target, NOTHING, MsFlags::MS_BIND | MsFlags::MS_REC, NOTHING)?)
}
