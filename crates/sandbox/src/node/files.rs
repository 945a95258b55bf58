//! The mount namespaces in which nodes and clients can't change the files of the machine. They outlive their processes.

use std::ffi::CString;
use std::io;
use std::os::unix::ffi::OsStringExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, setns};
use nix::unistd::{chdir, chroot, fchdir};
use rashomon_command::Namespace;
use rashomon_control::{Control, HostId};
use rashomon_node_files::{Layer, NodeFiles, NodeMounts, RunPaths};

use super::Node;
use crate::container::path_of;
use crate::identity::REPLACED_FILES;
use crate::{Sandbox, SandboxError};

/// The folders of sysfs with the network interfaces.
const INTERFACE_FOLDERS: [&str; 2] = ["class/net", "devices/virtual/net"];

/// The files that the processes and commands of one node see, or all clients.
#[derive(Clone, Debug)]
pub struct MountNamespace(Arc<NodeMounts>);

impl MountNamespace {
    /// The folder that its processes see as `/`.
    #[must_use]
    pub fn root(&self) -> &std::fs::File {
        &self.0.root
    }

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
    /// Covers the files of the machine with a private layer, and gives each node its own `/tmp` and home folder. That applies to all
    /// processes of nodes that start from now on. Returns the namespace for clients.
    ///
    /// The folder of the sandbox must be writable. `share` selects what else the nodes share in `/tmp` and the home folder. In
    /// virtual time, the supervisor does that.
    pub fn separate_files(
        &self,
        mut paths: RunPaths,
        share: impl FnOnce(&mut NodeFiles),
    ) -> Result<MountNamespace, SandboxError> {
        // These are copies in memory, and the controller may replace them again.
        paths.writable.extend(REPLACED_FILES.map(PathBuf::from));
        let failed = SandboxError::io("cover the files of this machine with a private layer");
        let clients = if let Some(control) = Control::current() {
            let clients = control.mount_layer(paths).map_err(failed)?;
            // The sandbox creates the hosts of the nodes first, so they have the same numbers.
            self.set_node_files(|node| control.separate_files(HostId(node.id().0)))?;
            clients
        } else {
            let mut files = NodeFiles::new(&paths);
            share(&mut files);
            let mounted = Layer::mount(files).and_then(|layer| Ok((layer.client_mounts()?, layer)));
            let (clients, layer) = mounted.map_err(failed)?;
            self.set_node_files(|node| node.namespace().inside(|| mount_node(&layer)))?;
            clients
        };
        Ok(MountNamespace(Arc::new(clients)))
    }

    fn set_node_files(&self, mount: impl Fn(&Node) -> io::Result<NodeMounts>) -> Result<(), SandboxError> {
        for id in self.nodes() {
            let node = self.node(id)?;
            let mounts = mount(node).map_err(SandboxError::io(format!("give {id} its own /tmp and home folder")))?;
            node.shared.files.get_or_init(|| MountNamespace(Arc::new(mounts)));
        }
        Ok(())
    }
}

/// The thread must be in the network namespace of the node.
fn mount_node(layer: &Layer) -> io::Result<NodeMounts> {
    let mounts = layer.mount_node()?;
    // The kernel rejects this if parts of the machine's /sys are hidden. Few servers need it.
    let _ = show_own_interfaces();
    Ok(mounts)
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
