//! The mount namespace of a node, with its own `/tmp` and home folder. It outlives the processes of the node.

use std::env;
use std::ffi::CString;
use std::os::unix::ffi::OsStringExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, setns};
use nix::unistd::{chdir, chroot, fchdir};
use rashomon_command::Namespace;
use rashomon_supervisor::{NodeFiles, NodeMounts};

use super::Node;
use crate::container::path_of;
use crate::{Sandbox, SandboxError, is_in_virtual_time};

/// The folders of sysfs with the network interfaces.
const INTERFACE_FOLDERS: [&str; 2] = ["class/net", "devices/virtual/net"];

/// The files that the processes and commands of one node see.
#[derive(Clone, Debug)]
pub struct MountNamespace(Arc<NodeMounts>);

impl MountNamespace {
    /// The path at which this process finds a file of the node.
    pub(super) fn path_from_outside(&self, path: &Path) -> PathBuf {
        path_of(&self.0.root).join(path.strip_prefix("/").unwrap_or(path))
    }
}

impl Namespace for MountNamespace {
    /// The command must already have its working directory.
    fn apply_to(&self, command: &mut Command) {
        let mounts = Arc::clone(&self.0);
        let is_inherited = command.get_current_dir().is_none();
        let folder = std::path::absolute(command.get_current_dir().unwrap_or(Path::new("."))).unwrap_or_default();
        let folder = CString::new(folder.into_os_string().into_vec()).unwrap_or_default();
        let enter = move || {
            setns(&mounts.namespace, CloneFlags::CLONE_NEWNS)?;
            fchdir(&mounts.root)?;
            chroot(c".")?;
            match chdir(folder.as_c_str()) {
                // After `sudo -u`, a user may be in a folder that it can't enter.
                Err(_) if is_inherited => Ok(()),
                result => Ok(result?),
            }
        };
        // SAFETY: between fork and exec, the closure only makes system calls, and neither locks nor allocates.
        #[expect(unsafe_code, reason = "a child enters its namespace between fork and exec")]
        unsafe {
            command.pre_exec(enter);
        }
    }
}

impl Sandbox {
    /// Gives each node its own `/tmp` and home folder, for all processes that start from now on.
    ///
    /// `share` selects what stays shared, and must include the folder of the sandbox. In virtual time, the supervisor does that.
    pub fn separate_files(&self, share: impl FnOnce(&mut NodeFiles)) -> Result<(), SandboxError> {
        let home = env::var_os("HOME").map(PathBuf::from);
        let mut files = NodeFiles::new(home.as_deref());
        if !is_in_virtual_time() {
            share(&mut files);
        }
        for id in self.nodes() {
            let node = self.node(id)?;
            let mounts = match node.namespace().host {
                Some(host) => host.control.separate_files(host.id, home.clone()),
                None => node.namespace().inside(|| {
                    let mounts = files.mount()?;
                    // The kernel rejects this if parts of the machine's /sys are hidden. Few servers need it.
                    let _ = show_own_interfaces();
                    Ok(mounts)
                }),
            };
            let mounts = mounts.map_err(SandboxError::io(format!("give {id} its own /tmp and home folder")))?;
            node.shared.files.get_or_init(|| MountNamespace(Arc::new(mounts)));
        }
        Ok(())
    }
}

impl Node {
    /// `None` before [`Sandbox::separate_files`].
    pub fn files(&self) -> Option<&MountNamespace> {
        self.shared.files.get()
    }
}

/// A sysfs shows the network namespace in which it was mounted. The rest of `/sys` stays, with its cgroups.
fn show_own_interfaces() -> nix::Result<()> {
    let nothing = None::<&str>;
    let temporary = Path::new("/sys/bus");
    mount(Some("sysfs"), temporary, Some("sysfs"), MsFlags::MS_RDONLY, nothing)?;
    let bound = INTERFACE_FOLDERS.iter().try_for_each(|folder| {
        mount(Some(&temporary.join(folder)), &Path::new("/sys").join(folder), nothing, MsFlags::MS_BIND, nothing)
    });
    umount2(temporary, MntFlags::MNT_DETACH).and(bound)
}
