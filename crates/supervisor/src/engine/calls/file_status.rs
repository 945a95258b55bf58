//! Replaces what differs between runs in the status of files: real times, and numbers that the whole machine shares.

use std::collections::BTreeMap;
use std::path::Path;

use nix::libc;
use nix::time::ClockId;
use rashomon_core::Time;

use super::file_times::Change;
use super::{Action, Call, File, Handled, nr};
use crate::HostId;
use crate::engine::Supervisor;

type Device = (u32, u32);

/// The device number that programs see for the disk of the first host.
const FIRST_DISK: u32 = 1 << 16;

/// The offsets of fields, in bytes.
struct Layout {
    len: usize,
    mode: usize,
    inode: usize,
    accessed: usize,
    modified: usize,
    changed: usize,
}

const STAT: Layout = Layout { len: 144, mode: 24, inode: 8, accessed: 72, modified: 88, changed: 104 };
const STATX: Layout = Layout { len: 152, mode: 28, inode: 32, accessed: 64, modified: 112, changed: 96 };
const STATX_CREATED: usize = 80;
const STATX_DEVICE: usize = 136;
const STATX_MOUNT: usize = 144;

/// What programs are told about files.
pub(in crate::engine) struct FileNames {
    /// When the files of the run began to be created, in real seconds and nanoseconds since 1970.
    started_at: (u64, u64),
    pub(super) proc: Device,
    devices: BTreeMap<Device, u32>,
    /// For pipes, sockets and `/proc`.
    inodes: BTreeMap<(Device, u64), u64>,
    /// When the content and the status of a file of this run last changed; without a known change, when it was first seen.
    times: BTreeMap<(Device, u64), [Time; 2]>,
}

impl FileNames {
    pub(in crate::engine) fn new() -> Self {
        let proc = rustix::fs::stat("/proc/self").map_or((0, 0), |status| device_of(status.st_dev));
        // It was mounted for this run, before its other files were created.
        let started_at =
            rustix::fs::stat("/proc").map_or((0, 0), |status| (status.st_ctime as u64, status.st_ctime_nsec));
        Self { started_at, proc, devices: BTreeMap::new(), inodes: BTreeMap::new(), times: BTreeMap::new() }
    }

    /// The disk of a host has been mounted here. Whether it gets its old device again depends on how fast the kernel has freed that.
    pub(super) fn note_disk(&mut self, host: HostId, mount_point: &Path) {
        if let Ok(status) = rustix::fs::stat(mount_point) {
            self.devices.insert(device_of(status.st_dev), FIRST_DISK + u32::from(host.0));
        }
    }

    pub(super) fn note_write(&mut self, file: &File, now: Time) {
        self.times.insert((file.device, file.inode), [now; 2]);
    }

    /// Returns whether the file is new.
    pub(super) fn note_change(&mut self, path: &Path, change: Change, now: Time) -> bool {
        let Ok(status) = rustix::fs::stat(path) else { return false };
        let count = self.times.len();
        let times = self.times.entry((device_of(status.st_dev), status.st_ino)).or_insert([now; 2]);
        match change {
            Change::Content => *times = [now; 2],
            Change::Status | Change::Name => times[1] = now,
            Change::Creation => {}
        }
        self.times.len() > count
    }

    fn replace(&mut self, status: &mut [u8], is_extended: bool, now: Time) {
        let layout = if is_extended { &STATX } else { &STAT };
        let word = |status: &[u8], at: usize| u64::from_le_bytes(status[at..].as_chunks().0[0]);
        let set = |status: &mut [u8], at: usize, value: u64| status[at..at + 8].copy_from_slice(&value.to_le_bytes());
        let device = if is_extended {
            (word(status, STATX_DEVICE) as u32, (word(status, STATX_DEVICE) >> 32) as u32)
        } else {
            device_of(word(status, 0))
        };
        let (file, count) = (
            (device, word(status, layout.inode)),
            self.devices.values().filter(|number| **number < FIRST_DISK).count() as u32,
        );
        let number = u64::from(*self.devices.entry(device).or_insert(count + 1));
        if is_extended {
            set(status, STATX_DEVICE, number << 32);
            set(status, STATX_MOUNT, number);
        } else {
            set(status, 0, rustix::fs::makedev(0, number as u32));
        }
        let is_stored = device != self.proc
            && matches!(word(status, layout.mode) as u32 & libc::S_IFMT, libc::S_IFREG | libc::S_IFDIR | libc::S_IFLNK);
        if !is_stored {
            let count = self.inodes.len() as u64;
            set(status, layout.inode, *self.inodes.entry(file).or_insert(count + 1));
        }
        let real = self.started_at..(real_seconds() + 2, 0);
        for at in [layout.modified, layout.changed].into_iter().chain(is_extended.then_some(STATX_CREATED)) {
            // A socket may have any time.
            if !is_stored || real.contains(&(word(status, at), word(status, at + 8))) {
                let time = self.times.entry(file).or_insert([now; 2])[usize::from(at == layout.changed)].0;
                set(status, at, time / 1_000_000_000);
                set(status, at + 8, time % 1_000_000_000);
            }
        }
        status.copy_within(layout.modified..layout.modified + 16, layout.accessed);
    }
}

impl Supervisor {
    pub(super) fn file_status(&mut self, call: &mut Call) -> Handled {
        let (result, is_extended) = (self.execute_unchanged(call)?, call.number == nr::statx);
        let address = call.args[if is_extended { 4 } else { 1 + usize::from(call.number == nr::newfstatat) }];
        if result == 0 {
            let mut status = call.memory.read(address, if is_extended { STATX.len } else { STAT.len })?;
            let now = self.wall_time(call.host);
            self.file_names.replace(&mut status, is_extended, now);
            call.memory.write(address, &status)?;
        }
        Ok(Action::Return(result))
    }

    /// Each file system has 64 GiB, of which half is free unless nothing is.
    pub(super) fn file_system_status(&mut self, call: &mut Call) -> Handled {
        let result = self.execute_unchanged(call)?;
        if result == 0 {
            let [kind, block_len, blocks, _, available] = call.memory.words(call.args[1])?;
            let blocks = if blocks == 0 { 0 } else { (64 << 30) / block_len.max(1) };
            let free = if available == 0 { 0 } else { blocks / 2 };
            call.memory.write_words(call.args[1], &[kind, block_len, blocks, free, free, 1 << 22, 1 << 21, 0])?;
        }
        Ok(Action::Return(result))
    }
}

fn device_of(number: u64) -> Device {
    (rustix::fs::major(number), rustix::fs::minor(number))
}

/// It may be one too low. The exact clock needs `rdtsc`, which [traps](crate::sys::OwnTraps).
fn real_seconds() -> u64 {
    ClockId::CLOCK_REALTIME_COARSE.now().map_or(0, |now| now.tv_sec().unsigned_abs())
}
