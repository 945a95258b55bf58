//! A file system that knows what is durable, and loses the rest on command.
//!
//! [`model`] has the rules. [`Disk`] mounts them with FUSE, below the page cache of the kernel. So it works for any program,
//! whether that uses `write`, `mmap`, `O_DIRECT` or `O_DSYNC`. FUSE is not told about `sync` and `syncfs`: whoever runs the program
//! must call [`Disk::sync_all`] for them.

mod folder;
pub mod model;
mod requests;
mod session;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use nix::libc;
use nix::mount::{MntFlags, umount2};
use nix::sys::statvfs::statvfs;
use nix::unistd::syncfs;
use rashomon_core::{Rng, Time};

use folder::Folder;
use model::{FileSystem, Inode, Loss, PendingSync};

/// The kernel sends 16 writes at a time.
const MAX_FLUSHES: usize = 256;

/// A mounted file system.
#[derive(Debug)]
pub struct Disk {
    shared: Arc<Shared>,
    mount_point: PathBuf,
}

/// How a disk misbehaves. By default it works.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct Failures {
    /// Each sync takes this much longer.
    pub slow_sync: Duration,
    /// Syncs fail with EIO, and make nothing durable.
    pub sync_error: bool,
    /// The next sync that has data to write fails with EIO, and [drops it](FileSystem::fail_sync).
    pub sync_error_once: bool,
    /// Writes, syncs, changes of directories and reads of data that the kernel has not cached fail with EIO.
    pub io_error: bool,
    /// Writes and new files fail with ENOSPC. As on btrfs and ZFS, overwriting needs space, too.
    pub full: bool,
}

/// The steps of a power loss. A process can't die while it waits for a sync, and must not learn that the sync has failed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Power {
    /// Syncs finish.
    On,
    /// Syncs wait. Send SIGKILL now.
    Failing,
    /// Syncs fail. Wait until the processes are dead, and call [`Disk::lose_unsynced`].
    Off,
}

#[derive(Debug)]
struct Shared {
    state: Mutex<State>,
    power_changed: Condvar,
    folder: Folder,
}

#[derive(Debug)]
struct State {
    files: FileSystem<Folder>,
    failures: Failures,
    /// Whether the one sync of [`Failures::sync_error_once`] has failed.
    has_dropped: bool,
    /// How many files were ever opened. Each has its number as its handle.
    handles: u64,
    /// By file whose pages were dropped: the last handle at that time, and the handles that have got the error.
    dropped: BTreeMap<Inode, (u64, BTreeSet<u64>)>,
    power: Power,
    /// The requests that `failures` have delayed or rejected.
    affected: u64,
    writes: u64,
    /// Increases with each unmount. Late requests of an earlier mount must change nothing.
    mount_number: u64,
    /// See [`Disk::stall_next_sync`].
    stall: Option<Duration>,
    /// See [`Disk::set_time`].
    virtual_time: Option<Time>,
    /// See [`Disk::delay_syncs`]: when the next syncs end, and whether there was one.
    sync_delay: Option<(Time, bool)>,
    /// The syncs that have been answered, and when they end.
    delayed_syncs: Vec<(Time, PendingSync)>,
}

impl Disk {
    /// Mounts an empty file system. The bytes of its files are in the new folder `storage`. With a `virtual_time` it reads no
    /// clock, see [`Self::set_time`].
    ///
    /// # Errors
    /// `/dev/fuse` can't be opened, or this process may not mount. In a user namespace it needs no further rights.
    pub fn mount(mount_point: &Path, storage: &Path, virtual_time: Option<Time>) -> io::Result<Self> {
        fs::create_dir(storage)?;
        let folder = Folder(storage.canonicalize()?);
        let files = FileSystem::new(folder.clone(), virtual_time.unwrap_or_else(|| time_of(SystemTime::now())));
        let state = State {
            files,
            failures: Failures::default(),
            has_dropped: false,
            handles: 0,
            dropped: BTreeMap::new(),
            power: Power::On,
            affected: 0,
            writes: 0,
            mount_number: 0,
            stall: None,
            virtual_time,
            sync_delay: None,
            delayed_syncs: Vec::new(),
        };
        let shared = Arc::new(Shared { state: Mutex::new(state), power_changed: Condvar::new(), folder });
        session::start(&shared, mount_point)?;
        Ok(Self { shared, mount_point: mount_point.into() })
    }

    /// The folder that it covers.
    pub fn mount_point(&self) -> &Path {
        &self.mount_point
    }

    /// Sets the virtual time, since 1970.
    pub fn set_time(&self, now: Time) {
        let mut state = self.shared.lock();
        state.virtual_time = Some(now);
        state.files.advance(now);
        let State { files, delayed_syncs, .. } = &mut *state;
        delayed_syncs.extract_if(.., |(ends_at, _)| *ends_at <= now).for_each(|(_, sync)| files.finish_sync(sync));
    }

    /// From now on syncs are answered at once, but only take effect at this [virtual time](Self::set_time). The caller must hold back
    /// the program until then.
    pub fn delay_syncs(&self, ends_at: Time) {
        self.shared.lock().sync_delay = Some((ends_at, false));
    }

    /// Ends [`Self::delay_syncs`], and returns whether there was a sync meanwhile.
    pub fn end_sync_delay(&self) -> bool {
        self.shared.lock().sync_delay.take().is_some_and(|(_, is_used)| is_used)
    }

    /// Replaces the failures. A sync only fails once more if `sync_error_once` was off in between.
    pub fn set_failures(&self, failures: Failures) {
        let mut state = self.shared.lock();
        state.has_dropped &= failures.sync_error_once;
        state.failures = failures;
    }

    /// How many requests were ever delayed or rejected by failures.
    pub fn affected_requests(&self) -> u64 {
        self.shared.lock().affected
    }

    /// Makes the next sync take this much longer, so that a fault can hit during it. `None` cancels that.
    pub fn stall_next_sync(&self, duration: Option<Duration>) {
        self.shared.lock().stall = duration;
    }

    /// Whether the sync of [`Self::stall_next_sync`] has begun.
    pub fn has_stalled(&self) -> bool {
        self.shared.lock().stall.is_none()
    }

    /// How many writes the disk has ever received.
    pub fn writes(&self) -> u64 {
        self.shared.lock().writes
    }

    /// Makes everything durable, also mapped pages that only the kernel has.
    pub fn sync_all(&self) {
        self.flush_kernel();
        self.shared.lock().files.sync_all();
    }

    /// Like [`Self::sync_all`], but with the delays and failures of any other sync. Returns `false` if it failed.
    pub fn try_sync_all(&self) -> bool {
        let affected = self.affected_requests();
        self.flush_kernel();
        let state = self.shared.lock();
        let (is_written, mount_number, inodes) = (state.affected == affected, state.mount_number, state.files.inodes());
        drop(state);
        session::sync(&self.shared, mount_number, &inodes) && is_written
    }

    fn flush_kernel(&self) {
        // This fails if the disk is being mounted again, and then the kernel has nothing.
        let _ = File::open(&self.mount_point).map(syncfs);
        // The kernel does not wait for its writes. Each `statfs` waits behind some of them; other writes may never end.
        for _ in 0..MAX_FLUSHES {
            let before = self.writes();
            if statvfs(&self.mount_point).is_err() || self.writes() == before {
                break;
            }
        }
    }

    /// Takes the next step of a power loss.
    pub fn set_power(&self, power: Power) {
        self.shared.lock().power = power;
        self.shared.power_changed.notify_all();
    }

    /// Loses what is not durable, see [`FileSystem::lose_power`], and turns the power on. The disk is mounted again, so that the
    /// kernel forgets what it has cached.
    ///
    /// # Errors
    /// The storage or the mount failed.
    pub fn lose_unsynced(&self, tear: Option<&mut Rng>) -> io::Result<Loss> {
        self.detach()?;
        self.shared.lock().delayed_syncs.clear();
        let loss = self.shared.lock().files.lose_power(tear)?;
        self.set_power(Power::On);
        session::start(&self.shared, &self.mount_point)?;
        Ok(loss)
    }

    /// Takes the errors of failed writes from the kernel, which would report them to the next program that syncs. It makes
    /// nothing durable.
    pub fn clear_write_errors(&self) {
        let _ = File::open(&self.mount_point).map(syncfs);
        let mut folders = vec![self.mount_point.clone()];
        while let Some(folder) = folders.pop() {
            for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
                let Ok(kind) = entry.file_type() else { continue };
                if kind.is_dir() {
                    folders.push(entry.path());
                } else if kind.is_file()
                    && let Ok(file) = File::open(entry.path())
                {
                    // SAFETY: the call takes no pointers, and the file is open.
                    #[expect(unsafe_code, reason = "nix has no wrapper for sync_file_range")]
                    let _ = unsafe { libc::sync_file_range(file.as_raw_fd(), 0, 0, libc::SYNC_FILE_RANGE_WAIT_BEFORE) };
                }
            }
        }
    }

    /// Unmounts the disk, and leaves its files in the folder that it has covered. Later calls do nothing.
    ///
    /// # Errors
    /// The files can't be moved.
    pub fn unmount(&self) -> io::Result<()> {
        if !self.shared.folder.0.exists() {
            return Ok(());
        }
        self.detach()?;
        self.shared.folder.export(&self.shared.lock().files, &self.mount_point)
    }

    fn detach(&self) -> io::Result<()> {
        umount2(&self.mount_point, MntFlags::MNT_DETACH)?;
        self.shared.lock().mount_number += 1;
        Ok(())
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, State> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        if state.virtual_time.is_none() {
            state.files.advance(time_of(SystemTime::now()));
        }
        state
    }
}

fn time_of(time: SystemTime) -> Time {
    Time(time.duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos().try_into().unwrap_or(u64::MAX))
}
