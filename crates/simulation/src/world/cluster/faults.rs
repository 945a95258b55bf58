//! The effect of fault commands on a simulated cluster.

use std::collections::{BTreeMap, BTreeSet};

use super::{Cluster, Event};
use crate::world::host::{Delivery, Down, Incarnation};
use crate::world::{Build, Disturbance, Lost, NetworkOptions, Observer, Token};
use rashomon_core::{NodeId, Time, list_nodes};
use rashomon_nemesis::faults::disk::DiskState;
use rashomon_nemesis::faults::packet::LinkDisturbance;
use rashomon_nemesis::{FaultCommand, Grudge};
use rashomon_server::disk::{Crash, DiskFaults};

/// What commands have done to links and disks.
#[derive(Default)]
pub(super) struct InjectedFaults {
    grudge: Grudge,
    links: BTreeMap<(NodeId, NodeId), LinkDisturbance>,
    /// Until when each disk failed writes. The end of a server may be handled after the end of the fault, at the same time.
    failing_until: BTreeMap<NodeId, Time>,
    /// Nodes with a flipped bit on their disk: their servers may refuse to start.
    flipped: BTreeSet<NodeId>,
}

impl<B: Build, O: Observer<B::Server>> Cluster<B, O> {
    /// Carries out a command, and returns a description for the history.
    ///
    /// # Errors
    /// There is no bit to flip, or the command is for members, clients or real servers, which a cluster does not know.
    pub fn apply(&mut self, command: &FaultCommand) -> Result<String, String> {
        match command {
            FaultCommand::Cut(grudge) => {
                self.injected.grudge.clone_from(grudge);
                self.disturb_links();
            }
            FaultCommand::Packets(links) => {
                self.injected.links.clone_from(links);
                self.disturb_links();
            }
            FaultCommand::Kill(nodes) => nodes.iter().for_each(|node| self.crash(*node, Crash::Process)),
            FaultCommand::Stop(nodes) => nodes.iter().for_each(|node| self.shut_down(*node)),
            FaultCommand::PowerOff { nodes, .. } => nodes.iter().for_each(|node| self.crash(*node, Crash::Power)),
            FaultCommand::Start(nodes) => nodes.iter().for_each(|node| self.start(*node)),
            FaultCommand::Pause(nodes) => nodes.iter().for_each(|node| self.pause(*node)),
            FaultCommand::Resume(nodes) => nodes.iter().for_each(|node| self.resume(*node)),
            FaultCommand::Disks(disks) => self.disturb_disks(disks),
            FaultCommand::FlipBit(nodes) => return self.flip_bits(nodes),
            FaultCommand::JumpClocks { nodes, ahead_ms } => {
                nodes.iter().for_each(|node| self.jump_clock(*node, u64::from(ahead_ms.unsigned_abs()) * 1000));
            }
            FaultCommand::ClockRates(rates) => {
                self.nodes().for_each(|node| self.set_clock_rate(node, rates.get(&node).copied().unwrap_or(0)));
            }
            _ => return Err(format!("this is no command for simulated nodes: {command}")),
        }
        Ok(command.to_string())
    }

    /// Whether a command has damaged the disk of a node, so that its server is right to exit.
    #[must_use]
    pub fn has_damaged_disk(&self, node: NodeId) -> bool {
        let is_failing = self.injected.failing_until.get(&node).is_some_and(|until| *until >= self.now);
        is_failing || self.injected.flipped.contains(&node)
    }

    fn disturb_links(&mut self) {
        for from in self.nodes() {
            for to in self.nodes().filter(|to| *to != from) {
                let link = self.injected.links.get(&(from, to)).copied().unwrap_or_default();
                let disturbance = Disturbance {
                    cut: self.injected.grudge.is_cut(from, to),
                    delay_min_us: link.delay_min_us,
                    delay_max_us: link.delay_max_us,
                    loss_ppm: u32::from(link.loss_per_mille) * 1000,
                    duplicate_ppm: u32::from(link.duplicate_per_mille) * 1000,
                };
                self.disturb(from, to, disturbance);
            }
        }
    }

    fn disturb_disks(&mut self, disks: &BTreeMap<NodeId, DiskState>) {
        for node in self.nodes() {
            let state = disks.get(&node).copied().unwrap_or_default();
            let faults = DiskFaults { sync_error: state.sync_error, full: state.full };
            if faults.sync_error || faults.full {
                self.injected.failing_until.insert(node, Time::MAX);
            } else if let Some(until) = self.injected.failing_until.get_mut(&node) {
                *until = self.now.min(*until);
            }
            self.set_disk_faults(node, faults, state.slow_sync_us.into());
        }
    }

    fn flip_bits(&mut self, nodes: &BTreeSet<NodeId>) -> Result<String, String> {
        let mut flipped = Vec::new();
        for node in nodes {
            let Some(location) = self.flip_bit(*node) else { continue };
            self.injected.flipped.insert(*node);
            flipped.push(format!("{node}: {location}"));
        }
        if flipped.is_empty() {
            Err(format!("{} had nothing on disk", list_nodes(nodes)))
        } else {
            Ok(flipped.join("; "))
        }
    }

    /// Starts a node that is down. If its disk or its server fails, it stays down, and a `ClusterEvent::Ended` contains
    /// the reason.
    pub fn start(&mut self, node: NodeId) {
        let now = self.now;
        let host = &mut self.hosts[usize::from(node.0) - 1];
        if host.incarnation.is_ok() {
            return;
        }
        host.incarnation_number += 1;
        host.timer_at = None;
        host.work_scheduled = false;
        let started = host.disk.open(self.wal_options).map_err(|error| error.to_string());
        let started = started.and_then(|(wal, recovered)| {
            self.build.build(node, host.incarnation_number, recovered).map(|server| Incarnation::new(server, wal))
        });
        match started {
            Ok(incarnation) => {
                self.observer.recovered(now, node, &incarnation.server);
                host.incarnation = Ok(incarnation);
                self.work(node);
            }
            Err(reason) => {
                host.incarnation = Err(Down::Process);
                self.events.schedule(now, Event::Ended { node, reason });
            }
        }
    }

    /// Stops a node at once, like `kill -9` or a power loss.
    pub fn crash(&mut self, node: NodeId, crash: Crash) {
        let now = self.now;
        self.network.wake(now, node);
        let host = &mut self.hosts[usize::from(node.0) - 1];
        let down = match crash {
            Crash::Process => Down::Process,
            Crash::Power => Down::Power,
        };
        let Ok(incarnation) = std::mem::replace(&mut host.incarnation, Err(down)) else { return };
        host.incarnation_number += 1;
        host.paused = false;
        host.timer_at = None;
        host.work_scheduled = false;
        let waiting = std::mem::take(&mut host.inbox).into_iter().filter_map(|delivery| match delivery {
            Delivery::Request { token, .. } => Some(token),
            Delivery::Message { .. } | Delivery::Abandon { .. } | Delivery::Durable(_) => None,
        });
        let pending_requests: Vec<Token> =
            incarnation.pending_requests.iter().map(|(_, token, _)| *token).chain(waiting).collect();
        drop(incarnation);
        host.disk.crash(crash, &mut self.streams.crash);
        self.observer.crashed(now, node);
        if down == Down::Process {
            for token in pending_requests {
                self.send_response(token, Err(Lost::Broken));
            }
        }
    }

    /// Ends a server cleanly, like SIGTERM: all of its writes become durable first. It sends no more responses.
    fn shut_down(&mut self, node: NodeId) {
        while let Ok(incarnation) = &mut self.hosts[node.index()].incarnation {
            if incarnation.flight.take().is_some() {
                incarnation.wal.finish();
                for (id, write) in incarnation.in_flight.drain(..) {
                    self.observer.durable(node, id, &write);
                }
            }
            if incarnation.writes.is_empty() { self.crash(node, Crash::Process) } else { self.begin_writing(node) }
        }
    }

    /// Pauses a running node, like SIGSTOP.
    pub fn pause(&mut self, node: NodeId) {
        let host = self.host_mut(node);
        host.paused = host.incarnation.is_ok();
        if host.paused {
            self.network.sleep(node);
        }
    }

    /// Resumes a node, like SIGCONT.
    pub fn resume(&mut self, node: NodeId) {
        self.network.wake(self.now, node);
        let host = self.host_mut(node);
        host.paused = false;
        let is_idle = host
            .incarnation
            .as_ref()
            .is_ok_and(|incarnation| incarnation.in_flight.is_empty() && !incarnation.writes.is_empty());
        if is_idle {
            self.begin_writing(node);
        }
        self.work(node);
    }

    /// Replaces the disturbance of a link.
    pub fn disturb(&mut self, from: NodeId, to: NodeId, disturbance: Disturbance) {
        self.network.disturb(from, to, disturbance);
        if !disturbance.cut {
            for (number, message) in self.held.remove(&(from, to)).into_iter().flatten() {
                self.transmit(from, to, number, message);
            }
        }
    }

    /// Replaces the options of the network.
    pub fn set_network(&mut self, options: NetworkOptions) {
        self.network.set_options(options);
    }

    /// The node's clock jumps ahead.
    pub fn jump_clock(&mut self, node: NodeId, ahead_us: u64) {
        let now = self.now;
        self.host_mut(node).clock.jump(now, ahead_us);
        self.clock_changed(node);
    }

    /// Sets the rate of the node's clock: 0 is correct, 1000 gains a millisecond per second.
    pub fn set_clock_rate(&mut self, node: NodeId, rate_ppm: i32) {
        let now = self.now;
        self.host_mut(node).clock.set_rate(now, rate_ppm);
        self.clock_changed(node);
    }

    fn clock_changed(&mut self, node: NodeId) {
        self.host_mut(node).timer_at = None;
        self.set_timer(node);
    }

    /// Removes a random file of a node that is down.
    pub fn lose_file(&mut self, node: NodeId) {
        self.hosts[usize::from(node.0) - 1].disk.lose_file(&mut self.streams.crash);
    }

    /// Flips a bit on the node's disk, and returns its location.
    pub fn flip_bit(&mut self, node: NodeId) -> Option<String> {
        self.hosts[usize::from(node.0) - 1].disk.flip_bit(&mut self.streams.crash)
    }
}
