//! Network namespaces without names. They leave nothing in the file system, and disappear with their last user.

use std::fs::File;
use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use nix::sched::{CloneFlags, setns, unshare};
use rashomon_command::Namespace;

use crate::virtual_time::VirtualHost;

/// A network namespace with its own interfaces, addresses, routes and iptables.
#[derive(Clone, Debug)]
pub struct NetNamespace {
    fd: Arc<OwnedFd>,
    inode: u64,
    /// Only in virtual time.
    pub(crate) host: Option<VirtualHost>,
}

impl NetNamespace {
    /// Creates a namespace. It contains only a loopback interface that is down.
    ///
    /// # Errors
    /// The process needs `CAP_SYS_ADMIN` in its user namespace.
    pub fn create() -> io::Result<Self> {
        on_own_thread(|| {
            unshare(CloneFlags::CLONE_NEWNET)?;
            Self::current()
        })
    }

    /// The namespace of the calling thread.
    ///
    /// # Errors
    /// `/proc` is not available.
    pub fn current() -> io::Result<Self> {
        Self::open("/proc/thread-self/ns/net".as_ref(), None)
    }

    pub(crate) fn open(path: &Path, host: Option<VirtualHost>) -> io::Result<Self> {
        let file = File::open(path)?;
        Ok(Self { inode: file.metadata()?.ino(), fd: Arc::new(file.into()), host })
    }

    /// The number that identifies the namespace in `/proc/PID/ns/net`.
    pub(super) fn inode(&self) -> u64 {
        self.inode
    }

    /// Calls a function inside the namespace, on a temporary thread. Sockets that it creates belong to the namespace.
    ///
    /// # Errors
    /// The namespace can't be entered, or the error of the function.
    pub fn inside<T: Send>(&self, call: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
        on_own_thread(|| {
            setns(self.fd.as_fd(), CloneFlags::CLONE_NEWNET)?;
            call()
        })
    }

    /// Makes a command run inside the namespace.
    pub fn enter_with<'a>(&self, command: &'a mut Command) -> &'a mut Command {
        let fd = self.fd.as_raw_fd();
        let enter = move || {
            // SAFETY: the descriptor is only borrowed for one system call. The closure contains it as a number, because it must not
            // borrow. If the namespace is closed before the command is spawned, the call fails with EBADF.
            #[expect(unsafe_code, reason = "the closure of pre_exec can't hold a lifetime")]
            let fd = unsafe { BorrowedFd::borrow_raw(fd) };
            setns(fd, CloneFlags::CLONE_NEWNET).map_err(io::Error::from)
        };
        // SAFETY: between fork and exec, the closure makes one system call, and neither locks nor allocates.
        #[expect(unsafe_code, reason = "a child enters its namespace between fork and exec")]
        unsafe {
            command.pre_exec(enter)
        }
    }

    /// A path to the namespace for other processes of the same user, valid while this process runs.
    #[must_use]
    pub fn path(&self) -> String {
        format!("/proc/{}/fd/{}", std::process::id(), self.fd.as_raw_fd())
    }
}

impl Namespace for NetNamespace {
    fn apply_to(&self, command: &mut Command) {
        self.enter_with(command);
    }
}

fn on_own_thread<T: Send>(call: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().name("namespace".into()).spawn_scoped(scope, call)?;
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}
