//! What the supervisor does for [`Control`](crate::Control).

use std::io;
use std::os::fd::AsRawFd;
use std::path::PathBuf;

use nix::errno::Errno;
use nix::libc;
use nix::unistd::Pid;
use rashomon_disk::Disk;
use rashomon_disk::model::Loss;
use serde::Serialize;

use super::{Call, DONE, Handled, OnSignal, Wait};
use crate::control::Request;
use crate::engine::Supervisor;
use crate::engine::host::Host;
use crate::{DiskRequest, HostId, HostStatus, sys};

const NAMESPACE_DESCRIPTORS: i32 = 700;

impl Supervisor {
    pub(super) fn request(&mut self, call: &mut Call) -> Handled {
        if call.process != self.first {
            return Err(Errno::ENOSYS);
        }
        let request =
            postcard::from_bytes(&call.memory.read(call.args[0], call.args[1] as usize)?).map_err(|_| Errno::EINVAL)?;
        match request {
            Request::Hello => {
                self.is_clock_started = false;
                respond(call, Ok(()))
            }
            Request::StartClock => {
                (self.trace.origin, self.is_clock_started) = (self.clock.now(), true);
                respond(call, Ok(()))
            }
            Request::AddHost(name) => respond(call, self.add_host(name)),
            Request::AssignAddress(host, address) => {
                self.network.assign_address(host, address);
                respond(call, self.host(host).show_address(address).map_err(Into::into))
            }
            Request::Status(host) => respond(call, Ok(self.status(host))),
            Request::NextExit(child) => {
                let child = Pid::from_raw(child);
                match self.exits.get_mut(&child).and_then(std::collections::VecDeque::pop_front) {
                    None if self.processes.values().any(|process| process.ancestor == child) => {
                        Wait::for_exit(OnSignal::Continue)
                    }
                    exit => respond(call, Ok(exit)),
                }
            }
            Request::Signal(host, signal) => respond(call, Ok(self.signal_host(host, signal))),
            Request::SetClock(host, clock) => {
                self.host_mut(host).clock = clock;
                self.wake_all(|call, _| call.host == host);
                respond(call, Ok(()))
            }
            Request::Starve(host, starvation) => {
                self.host_mut(host).starvation = starvation;
                respond(call, Ok(()))
            }
            Request::SetBreakpoint(host, breakpoint) => {
                let host = self.host_mut(host);
                (host.breakpoint, host.continues_at) = (breakpoint, None);
                self.release_held();
                respond(call, Ok(()))
            }
            Request::MountDisk(host, mount_point, storage) => {
                let disk = Disk::mount(&mount_point, &storage, Some(self.wall_time(HostId::FIRST)));
                disk.iter().for_each(|_| self.file_names.note_disk(host, &mount_point));
                respond(call, disk.map(|disk| self.host_mut(host).disk = Some(disk)))
            }
            Request::Disk(host, request) => respond(call, self.change_disk(host, request)),
            Request::Cut(links) => {
                self.network.links.cut = links;
                respond(call, Ok(()))
            }
            Request::Disturb(links) => {
                self.network.links.disturbances = links;
                respond(call, Ok(()))
            }
            Request::AffectedPackets(links) => respond(call, Ok(self.network.links.affected_packets(&links))),
        }
    }

    fn add_host(&mut self, name: String) -> io::Result<(HostId, PathBuf)> {
        let (id, host) = (HostId(self.hosts.len().try_into().map_err(io::Error::other)?), Host::create()?);
        // The number of a descriptor here depends on what this process has inherited, and programs see the path.
        let number = NAMESPACE_DESCRIPTORS + i32::from(id.0);
        let namespace = std::fs::File::from(rustix::io::fcntl_dupfd_cloexec(&host.namespace, number)?);
        let path = format!("/proc/{}/fd/{}", std::process::id(), namespace.as_raw_fd());
        self.hosts.push(Host { namespace, ..host });
        self.trace.hosts.push(name);
        Ok((id, path.into()))
    }

    fn status(&mut self, id: HostId) -> HostStatus {
        let (processes, host) = (self.processes_on(id), self.host(id));
        HostStatus {
            processes: processes.len(),
            threads: self.threads.values().filter(|thread| processes.contains(&thread.process)).count(),
            listening: self.network.listening(id),
            starved: host.starved,
            is_at_breakpoint: host.continues_at.is_some(),
            disk_writes: host.disk.as_ref().map_or(0, Disk::writes),
            affected_requests: host.disk.as_ref().map_or(0, Disk::affected_requests) + host.slow_syncs,
        }
    }

    fn signal_host(&mut self, host: HostId, signal: i32) -> usize {
        let processes = Vec::from_iter(self.processes_on(host).into_iter().filter(|process| *process != self.first));
        match signal {
            libc::SIGKILL => self.kill_processes(processes.clone()),
            libc::SIGSTOP | libc::SIGCONT => {
                for id in &processes {
                    self.processes.entry(*id).and_modify(|process| process.is_stopped = signal == libc::SIGSTOP);
                }
                self.release_held();
            }
            _ => {
                for process in &processes {
                    let _ = sys::queue_signal(*process, None, signal, libc::SI_QUEUE, [0; 2]);
                    self.notify_process(*process);
                }
            }
        }
        processes.len()
    }

    fn change_disk(&mut self, id: HostId, mut request: DiskRequest) -> io::Result<Loss> {
        let host = self.host_mut(id);
        if let DiskRequest::SetFailures(failures) = &mut request {
            host.slow_sync = std::mem::take(&mut failures.slow_sync);
        }
        let disk = host.disk.as_ref().ok_or_else(|| io::Error::other("the host has no disk"))?;
        let remounted = matches!(request, DiskRequest::LoseUnsynced { .. }).then(|| disk.mount_point().to_owned());
        let loss = request.apply(disk)?;
        remounted.into_iter().for_each(|mount_point| self.file_names.note_disk(id, &mount_point));
        Ok(loss)
    }
}

fn respond(call: &Call, result: io::Result<impl Serialize>) -> Handled {
    let bytes = postcard::to_stdvec(&result.map_err(|error| error.to_string())).map_err(|_| Errno::EINVAL)?;
    if bytes.len() as u64 > call.args[3] {
        Err(Errno::EMSGSIZE)
    } else {
        call.memory.write(call.args[2], &bytes).and(DONE)
    }
}
