//! One mount of a disk, and the threads that serve it.

use std::fs::OpenOptions;
use std::io;
use std::os::fd::AsRawFd;
use std::path::Path;
use std::sync::mpsc::{Receiver, channel};
use std::sync::{Arc, PoisonError};
use std::thread;

use fuser::{Config, FileHandle, ReplyEmpty, Session, SessionACL};
use nix::errno::Errno;
use nix::libc;
use nix::mount::{MsFlags, mount};
use nix::unistd::{getegid, geteuid};

use crate::model::Inode;
use crate::requests::Requests;
use crate::{Power, Shared};

/// Mounts the disk. Its threads end when it is unmounted and no longer in use.
pub(crate) fn start(shared: &Arc<Shared>, mount_point: &Path) -> io::Result<()> {
    let path = mount_point;
    let (shared, mount_point, (report, result)) = (Arc::clone(shared), mount_point.to_owned(), channel());
    // Sending can't fail: the receiver waits for the result.
    thread::Builder::new().name("disk".into()).spawn(move || match connect(shared, &mount_point) {
        Ok(session) => drop((report.send(Ok(())), session.run())),
        Err(error) => drop(report.send(Err(error))),
    })?;
    result.recv().map_err(io::Error::other)??;
    // All its threads exist once it responds. In virtual time, they must not take the numbers of other processes later.
    Ok(nix::sys::statvfs::statvfs(path).map(drop)?)
}

fn connect(shared: Arc<Shared>, mount_point: &Path) -> io::Result<Session<Requests>> {
    use_own_descriptors()?;
    let device = OpenOptions::new().read(true).write(true).open("/dev/fuse");
    let device = device.map_err(|error| io::Error::new(error.kind(), format!("opening /dev/fuse failed: {error}")))?;
    let (fd, user, group) = (device.as_raw_fd(), geteuid(), getegid());
    // Servers may be in a user namespace of their own, or switch to another user.
    let options = format!("fd={fd},rootmode=40000,user_id={user},group_id={group},allow_other");
    let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV | MsFlags::MS_NOATIME;
    mount(Some("rashomon"), mount_point, Some("fuse"), flags, Some(options.as_str()))?;
    let (mount_number, (syncs, queue), of_syncs) = (shared.lock().mount_number, channel(), Arc::clone(&shared));
    thread::Builder::new().name("disk syncs".into()).spawn(move || run_syncs(&of_syncs, mount_number, &queue))?;
    Session::from_fd(Requests { shared, mount_number, syncs }, device.into(), SessionACL::All, Config::default())
}

/// Gives this thread and those that it starts an empty table of file descriptors. Then the connection ends as soon as they are
/// killed. Otherwise another thread or a forked child would keep it open, and wait for a response forever.
fn use_own_descriptors() -> io::Result<()> {
    // SAFETY: the descriptors are only closed in this thread's copy of the table, and it uses none of another thread.
    #[expect(unsafe_code, reason = "nix has no wrapper for close_range")]
    let result = unsafe { libc::syscall(libc::SYS_close_range, 3u32, u32::MAX, libc::CLOSE_RANGE_UNSHARE) };
    Ok(Errno::result(result).map(drop)?)
}

/// Syncs take long, and other requests continue meanwhile. As in a journal, those that wait together are done together.
fn run_syncs(shared: &Shared, mount_number: u64, queue: &Receiver<(Inode, FileHandle, ReplyEmpty)>) {
    while let Ok(first) = queue.recv() {
        let requests = Vec::from_iter([first].into_iter().chain(queue.try_iter()));
        let is_durable = sync(shared, mount_number, &Vec::from_iter(requests.iter().map(|(inode, ..)| *inode)));
        for (inode, FileHandle(handle), reply) in requests {
            // Since Linux 4.13, each description that was open when pages were dropped gets the error once.
            let has_error = shared
                .lock()
                .dropped
                .get_mut(&inode)
                .is_some_and(|(last, reported)| handle <= *last && reported.insert(handle));
            if is_durable && !has_error { reply.ok() } else { reply.error(fuser::Errno::EIO) }
        }
    }
}

pub(crate) fn sync(shared: &Shared, mount_number: u64, inodes: &[Inode]) -> bool {
    let mut state = shared.lock();
    if state.mount_number != mount_number {
        return false;
    }
    let failures = state.failures;
    let (may_drop, last_handle) = (failures.sync_error_once && !state.has_dropped, state.handles);
    let dropped = inodes.iter().find(|inode| may_drop && state.files.fail_sync(**inode).unwrap_or(true));
    state.dropped.extend(dropped.map(|inode| (*inode, (last_handle, [].into()))));
    let drops = dropped.is_some();
    state.has_dropped |= drops;
    let syncs = Vec::from_iter(inodes.iter().map(|inode| state.files.begin_sync(*inode)));
    let fails = drops || failures.sync_error || failures.io_error;
    if fails || !failures.slow_sync.is_zero() {
        state.affected += inodes.len() as u64;
    }
    let delay = failures.slow_sync + state.stall.take().unwrap_or_default();
    if state.virtual_time.is_none() {
        drop(shared.power_changed.wait_timeout_while(state, delay, |state| state.power == Power::On));
        // The model does not need this, but servers should wait as long as they do without it.
        for file in inodes.iter().filter_map(|inode| shared.folder.open(*inode).ok()) {
            let _ = file.sync_data();
        }
        state = shared.lock();
    }
    let waited = shared.power_changed.wait_while(state, |state| state.power == Power::Failing);
    let mut state = waited.unwrap_or_else(PoisonError::into_inner);
    let is_durable = !fails && state.power == Power::On && state.mount_number == mount_number;
    let ends_at = state.sync_delay.as_mut().map(|(ends_at, is_used)| {
        *is_used = true;
        *ends_at
    });
    for sync in syncs.into_iter().filter(|_| is_durable) {
        match ends_at {
            Some(ends_at) => state.delayed_syncs.push((ends_at, sync)),
            None => state.files.finish_sync(sync),
        }
    }
    is_durable
}
