//! The data folder of a node as a disk that can fail, and lose what was not synced.

use nix::sys::signal::Signal;
use rashomon_core::Rng;
use rashomon_disk::model::Loss;
use rashomon_disk::{Disk, Power};

use super::Node;
use crate::SandboxError;

impl Node {
    /// Mounts a [`Disk`] on the data folder, which must be empty.
    pub fn mount_disk(&self) -> Result<(), SandboxError> {
        let disk = Disk::mount(&self.data_folder(), &self.shared.folder.join("disk"));
        let disk = disk.map_err(|error| SandboxError::NoFuse { error })?;
        self.shared.disk.get_or_init(|| disk);
        Ok(())
    }

    /// The disk of [`Self::mount_disk`].
    pub fn disk(&self) -> Result<&Disk, SandboxError> {
        self.shared.disk.get().ok_or(SandboxError::NoDisk { node: self.id() })
    }

    /// Makes all data durable. Without a [`Disk`] nothing can be lost anyway.
    pub fn sync_all(&self) {
        self.shared.disk.get().into_iter().for_each(Disk::sync_all);
    }

    /// Kills all processes, and loses what they have not synced: all of it, or with `tear` a random part.
    pub fn power_off(&self, tear: Option<&mut Rng>) -> Result<Loss, SandboxError> {
        let disk = self.disk()?;
        disk.set_power(Power::Failing);
        self.expect_exit();
        // No process may see another one die. Those that wait for a sync can't stop, so nothing waits for that.
        let signaled = self.signal(|all| all.signal(Signal::SIGSTOP).and_then(|()| all.signal(Signal::SIGKILL)));
        disk.set_power(Power::Off);
        signaled.and(self.kill())?;
        disk.lose_unsynced(tear).map_err(SandboxError::io(format!("cut the power of the disk of {}", self.id())))
    }

    /// Leaves the files of the [`Disk`] in the data folder.
    pub(crate) fn unmount_disk(&self) -> Result<(), SandboxError> {
        let unmounted = self.shared.disk.get().map_or(Ok(()), Disk::unmount);
        unmounted.map_err(SandboxError::io(format!("unmount the disk of {}", self.id())))
    }
}
