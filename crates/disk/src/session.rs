//! One mount of a disk, and the threads that serve it.

use std::fs::OpenOptions;
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::channel;
use std::thread;

use fuser::{Config, Session, SessionACL};
use nix::errno::Errno;
use nix::libc::{self, S_IFDIR};
use nix::mount::{MsFlags, mount};
use nix::sys::statvfs::statvfs;
use nix::unistd::{getegid, geteuid};

use crate::requests::RequestHandler;
use crate::state::SharedDisk;
use crate::sync::serve_syncs;

/// The standard streams stay open, for the message of a panic.
const FIRST_CLOSED_FD: u32 = libc::STDERR_FILENO as u32 + 1;

/// Mounts the disk. Its threads end when it is unmounted and no longer in use.
pub(crate) fn start(shared: &Arc<SharedDisk>, mount_point: &Path) -> io::Result<()> {
    let shared = Arc::clone(shared);
    let path = mount_point.to_owned();
    // Sending can't fail: the receiver waits for the result.
    let (result_sender, result_receiver) = channel();
    thread::Builder::new().name("disk".into()).spawn(move || match connect(shared, &path) {
        Ok(session) => {
            let _ = result_sender.send(Ok(()));
            // If the session fails, the kernel reports that to the programs that use the disk.
            let _ = session.run();
        }
        Err(error) => {
            let _ = result_sender.send(Err(error));
        }
    })?;
    result_receiver.recv().map_err(io::Error::other)??;
    // All its threads exist once it responds. In virtual time, they must not take the numbers of other processes later.
    statvfs(mount_point)?;
    Ok(())
}

fn connect(shared: Arc<SharedDisk>, mount_point: &Path) -> io::Result<Session<RequestHandler>> {
    use_own_descriptors()?;
    let device = mount_fuse(mount_point)?;
    let mount_number = shared.lock().mount_number;
    let (syncs, sync_queue) = channel();
    let handler = RequestHandler { shared: Arc::clone(&shared), mount_number, syncs };
    thread::Builder::new().name("disk syncs".into()).spawn(move || serve_syncs(&shared, mount_number, &sync_queue))?;
    Session::from_fd(handler, device, SessionACL::All, Config::default())
}

/// Returns the device on which the requests arrive.
fn mount_fuse(mount_point: &Path) -> io::Result<OwnedFd> {
    let device = OpenOptions::new().read(true).write(true).open("/dev/fuse");
    let device = device.map_err(|error| io::Error::new(error.kind(), format!("opening /dev/fuse failed: {error}")))?;
    let fd = device.as_raw_fd();
    let user = geteuid();
    let group = getegid();
    // `allow_other`: servers may be in a user namespace of their own, or switch to another user.
    let options = format!("fd={fd},rootmode={S_IFDIR:o},user_id={user},group_id={group},allow_other");
    let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV | MsFlags::MS_NOATIME;
    mount(Some("rashomon"), mount_point, Some("fuse"), flags, Some(options.as_str()))?;
    Ok(device.into())
}

/// Gives this thread and those that it starts an empty table of file descriptors. Then the connection ends as soon as they are
/// killed. Otherwise another thread or a forked child would keep it open, and wait for a response forever.
fn use_own_descriptors() -> io::Result<()> {
    // SAFETY: the descriptors are only closed in this thread's copy of the table, and it uses none of another thread.
    #[expect(unsafe_code, reason = "nix has no wrapper for close_range")]
    let result = unsafe { libc::syscall(libc::SYS_close_range, FIRST_CLOSED_FD, u32::MAX, libc::CLOSE_RANGE_UNSHARE) };
    Errno::result(result)?;
    Ok(())
}
