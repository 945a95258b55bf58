//! The data folder of a node as a disk that can fail, and lose what was not synced.

use std::io;

use nix::sys::signal::Signal;
use rashomon_control::DiskRequest;
use rashomon_core::Rng;
use rashomon_disk::model::{Loss, Rules};
use rashomon_disk::{Disk, Failures, OutsideWrites, Power};

use super::Node;
use crate::SandboxError;
use crate::virtual_time::VirtualHost;

/// The disk of a node.
#[derive(Debug)]
pub struct NodeDisk(Owner);

#[derive(Debug)]
enum Owner {
    ThisProcess(Disk),
    Supervisor(VirtualHost),
}

impl NodeDisk {
    /// The disk itself; `None` in virtual time.
    pub fn in_real_time(&self) -> Option<&Disk> {
        if let Owner::ThisProcess(disk) = &self.0 { Some(disk) } else { None }
    }

    /// See [`Disk::writes`].
    pub fn writes(&self) -> u64 {
        match &self.0 {
            Owner::ThisProcess(disk) => disk.writes(),
            Owner::Supervisor(host) => host.status().disk_writes,
        }
    }

    /// See [`Disk::affected_requests`].
    pub fn affected_requests(&self) -> u64 {
        match &self.0 {
            Owner::ThisProcess(disk) => disk.affected_requests(),
            Owner::Supervisor(host) => host.status().affected_requests,
        }
    }

    /// See [`Disk::outside_writes`].
    pub fn outside_writes(&self) -> OutsideWrites {
        match &self.0 {
            Owner::ThisProcess(disk) => disk.outside_writes(),
            Owner::Supervisor(host) => host.control.outside_writes(host.id).ok().flatten().unwrap_or_default(),
        }
    }

    /// See [`Disk::set_rules`].
    pub fn set_rules(&self, rules: Rules) {
        self.request(DiskRequest::SetRules(rules));
    }

    /// See [`Disk::set_failures`].
    pub fn set_failures(&self, failures: Failures) {
        self.request(DiskRequest::SetFailures(failures));
    }

    /// See [`Disk::clear_write_errors`].
    pub fn clear_write_errors(&self) {
        self.request(DiskRequest::ClearWriteErrors);
    }

    /// From now until [`Node::power_off`], no sync finishes. In virtual time, other nodes are left with half-open connections.
    pub fn begin_power_loss(&self) {
        match &self.0 {
            Owner::ThisProcess(disk) => disk.set_power(Power::Failing),
            Owner::Supervisor(host) => {
                let _ = host.control.signal(host.id, Signal::SIGSTOP as i32);
                let _ = host.control.forget_connections(host.id);
            }
        }
    }

    pub(super) fn sync_all(&self) {
        self.request(DiskRequest::SyncAll);
    }

    /// For requests that can't fail.
    fn request(&self, request: DiskRequest) {
        let _ = self.try_request(request);
    }

    fn try_request(&self, request: DiskRequest) -> io::Result<Loss> {
        match &self.0 {
            Owner::ThisProcess(disk) => request.apply(disk),
            Owner::Supervisor(host) => host.control.disk(host.id, request),
        }
    }
}

impl Node {
    /// Mounts a [`Disk`] on the data folder, which must be empty.
    pub fn mount_disk(&self) -> Result<(), SandboxError> {
        let mount_point = self.data_folder();
        let storage = self.shared.folder.join("disk");
        let owner = match self.namespace().host {
            Some(host) => host.control.mount_disk(host.id, mount_point, storage).map(|()| Owner::Supervisor(host)),
            None => Disk::mount(&mount_point, &storage, None).map(Owner::ThisProcess),
        };
        let owner = owner.map_err(|error| SandboxError::NoFuse { error })?;
        self.shared.disk.get_or_init(|| NodeDisk(owner));
        Ok(())
    }

    /// The disk of [`Self::mount_disk`].
    pub fn disk(&self) -> Result<&NodeDisk, SandboxError> {
        self.shared.disk.get().ok_or(SandboxError::NoDisk { node: self.id() })
    }

    /// See [`Disk::set_serving`]. It does nothing without a disk.
    pub fn set_serving(&self, is_serving: bool) {
        if let Some(disk) = self.shared.disk.get() {
            disk.request(DiskRequest::SetServing(is_serving));
        }
    }

    /// Makes all data durable. Without a [`Disk`] nothing can be lost anyway.
    pub fn sync_all(&self) {
        self.shared.disk.get().into_iter().for_each(NodeDisk::sync_all);
    }

    /// Kills all processes, and loses what they have not synced: all of it, or with `tear` a random part.
    pub fn power_off(&self, tear: Option<&mut Rng>) -> Result<Loss, SandboxError> {
        let disk = self.disk()?;
        disk.begin_power_loss();
        self.expect_kill();
        // No process may see another one die. Those that wait for a sync can't stop, so nothing waits for that.
        let signaled = self.signal(|all| all.signal(Signal::SIGSTOP).and_then(|()| all.signal(Signal::SIGKILL)));
        disk.in_real_time().into_iter().for_each(|disk| disk.set_power(Power::Off));
        signaled.and(self.kill())?;
        let loss = disk.try_request(DiskRequest::LoseUnsynced { tear_seed: tear.map(Rng::next_u64) });
        loss.map_err(SandboxError::io(format!("cut the power of the disk of {}", self.id())))
    }

    /// Leaves the files of the [`Disk`] in the data folder.
    pub(crate) fn unmount_disk(&self) -> Result<(), SandboxError> {
        let unmounted = self.shared.disk.get().map(|disk| disk.try_request(DiskRequest::Unmount)).transpose();
        unmounted.map(drop).map_err(SandboxError::io(format!("unmount the disk of {}", self.id())))
    }
}
