//! The effect of fault commands on a cluster in the sandbox: on its processes, network and clocks here, on its disks and its
//! members in files of their own.

mod causes;
mod disks;
mod maintenance;
mod members;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use crate::clients::ClientPauses;
use rashomon_core::{NodeId, Preemption, Rng, counted, list_nodes};
use rashomon_nemesis::faults::packet::LinkDisturbance;
use rashomon_nemesis::{DiskBehavior, Fault, FaultCommand, FaultInjector, InjectError, Links, NoEffect, Targets};
use rashomon_sandbox::{Cause, Disturbance, HostLink, Node, Sandbox, SandboxError, VirtualLinks, WallClock};
use rashomon_system::Membership;
use tokio::sync::mpsc;

use super::administrator::Administrator;
use super::damage::DamagedFile;
use super::shutdown::{OverdueShutdown, Shutdown, terminate};
use maintenance::Maintenance;

/// Uses the signals, packet filters, clocks and disks of the sandbox, the API of the cluster, and the commands of its description.
pub struct SandboxInjector {
    sandbox: Arc<Sandbox>,
    faults: Mutex<Faults>,
}

/// What the commands so far have done.
struct Faults {
    sandbox: Arc<Sandbox>,
    clients: ClientPauses,
    membership: Option<Box<dyn Membership>>,
    administrator: Option<Administrator>,
    rng: Rng,
    /// By node: files that have not changed since then are its configuration.
    prepared_at: BTreeMap<NodeId, SystemTime>,
    /// By node: the writes that its disk had received before the workload.
    writes_before: BTreeMap<NodeId, u64>,
    used_disk_behavior: BTreeSet<DiskBehavior>,
    /// Each `power:torn` of a node, and whether it has torn a write.
    torn_losses: Vec<(Instant, NodeId, bool)>,
    /// The nodes that must stay down until a command starts them.
    down: BTreeSet<NodeId>,
    paused: BTreeSet<NodeId>,
    /// Why commands must expect that a node has exited. A damaged file stays in here after its repair.
    expected_exits: BTreeSet<(NodeId, Cause)>,
    /// The nodes with damage that can't be repaired.
    unrepaired: BTreeSet<NodeId>,
    /// The nodes that were still running at the end of a disk fault, until they are started again.
    killed_for_recovery: BTreeSet<NodeId>,
    /// By node: the damaged file that was not repaired, and whether the server was started with it.
    damaged: BTreeMap<NodeId, (DamagedFile, bool)>,
    /// One entry for each time that a server has exited with a damaged file.
    refusals: Vec<NodeId>,
    /// The nodes whose commands for a removal have succeeded.
    removed: BTreeSet<NodeId>,
    /// The custom faults whose commands have begun.
    custom: BTreeSet<(NodeId, String)>,
    /// The same for those that run in the background.
    maintenance: BTreeMap<(NodeId, String), Maintenance>,
    overdue_shutdowns: Option<mpsc::UnboundedSender<OverdueShutdown>>,
}

impl SandboxInjector {
    /// An injector for a sandbox without a plan and without clients, to try whether faults work on this machine.
    #[must_use]
    pub fn for_trial(sandbox: Arc<Sandbox>) -> Self {
        Self::new(sandbox, 0, ClientPauses::default(), None, None)
    }

    /// `seed` determines which files and sectors faults hit.
    pub(crate) fn new(
        sandbox: Arc<Sandbox>,
        seed: u64,
        clients: ClientPauses,
        membership: Option<Box<dyn Membership>>,
        administrator: Option<Administrator>,
    ) -> Self {
        for node in sandbox.nodes() {
            sandbox.excuses().set(node, Cause::FirstStart, false);
        }
        let faults = Faults {
            sandbox: Arc::clone(&sandbox),
            clients,
            membership,
            administrator,
            rng: Rng::stream(seed, "disks"),
            prepared_at: sandbox.nodes().map(|node| (node, SystemTime::now())).collect(),
            writes_before: sandbox.nodes().map(|node| (node, disks::writes(&sandbox, node))).collect(),
            used_disk_behavior: BTreeSet::new(),
            torn_losses: Vec::new(),
            down: BTreeSet::new(),
            paused: BTreeSet::new(),
            expected_exits: BTreeSet::new(),
            unrepaired: BTreeSet::new(),
            killed_for_recovery: BTreeSet::new(),
            damaged: BTreeMap::new(),
            refusals: Vec::new(),
            removed: BTreeSet::new(),
            custom: BTreeSet::new(),
            maintenance: BTreeMap::new(),
            overdue_shutdowns: None,
        };
        Self { sandbox, faults: Mutex::new(faults) }
    }

    /// From now on, the receiver decides when to kill a node that is slow to shut down.
    pub(crate) fn report_overdue_shutdowns(&self, to: mpsc::UnboundedSender<OverdueShutdown>) {
        self.lock().overdue_shutdowns = Some(to);
    }

    fn lock(&self) -> MutexGuard<'_, Faults> {
        self.faults.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl FaultInjector for SandboxInjector {
    fn apply(&self, command: &FaultCommand) -> Result<String, InjectError> {
        self.lock().apply(command)
    }

    fn counter(&self, fault: &Fault, targets: &Targets) -> Option<u64> {
        if let Some(name) = fault.custom_name() {
            let mut faults = self.lock();
            let succeeded = targets.nodes.iter().filter(|node| faults.poll_maintenance(name, **node)).count();
            return faults.runs_in_background(name).then_some(succeeded as u64);
        }
        if let Fault::Call(call) = fault {
            return VirtualLinks::current()?.failed_calls(&call.fault).ok();
        }
        let requests = |node: &NodeId| Some(self.sandbox.node(*node).ok()?.disk().ok()?.affected_requests());
        match fault.kind() {
            kind if kind.cuts_links() => self.sandbox.dropped_packets(&targets.grudge.edges().collect()).ok(),
            kind if kind.disturbs_packets() => {
                Some(targets.links.0.iter().map(|link| self.sandbox.disturbed_packets(host_link(*link))).sum())
            }
            kind if kind.holds_threads() => {
                targets.nodes.iter().map(|node| Some(self.sandbox.node(*node).ok()?.holds())).sum()
            }
            _ if fault.needs_disk() => targets.nodes.iter().map(requests).sum(),
            _ => None,
        }
    }
}

impl Faults {
    fn apply(&mut self, command: &FaultCommand) -> Result<String, InjectError> {
        self.report_disturbance(command);
        match command {
            FaultCommand::Cut(grudge) => return Ok(self.sandbox.drop_packets(&grudge.edges().collect())?),
            FaultCommand::Gates(grudge) => {
                VirtualLinks::current().ok_or(SandboxError::RealTime)?.close_gates(&grudge.edges().collect())?;
            }
            FaultCommand::Kill(nodes) => return self.kill(nodes),
            FaultCommand::Stop(nodes) => return self.stop(nodes),
            FaultCommand::Start(nodes) => return self.start(nodes),
            FaultCommand::Pause(nodes) => return self.pause(nodes),
            FaultCommand::Resume(nodes) => return self.resume(nodes),
            FaultCommand::PauseClients(clients) => return Ok(self.clients.set(clients)),
            FaultCommand::PowerOff { nodes, is_torn } => return self.power_off(nodes, *is_torn),
            FaultCommand::Damage { nodes, damage } => return self.damage(nodes, damage),
            FaultCommand::FlipBit(_) => return Err("only simulated servers support this; use disk:bit-flip".into()),
            FaultCommand::RemoveMember(node) => return self.remove_member(*node),
            FaultCommand::AddMember(node) => return self.add_member(*node),
            FaultCommand::Erase(node) => return self.erase(*node),
            FaultCommand::Upgrade(node) => return self.administer(|admin, sandbox| admin.upgrade(sandbox, *node)),
            FaultCommand::RollBack(node) => return self.administer(|admin, sandbox| admin.roll_back(sandbox, *node)),
            FaultCommand::FailCalls(faults) => {
                VirtualLinks::current().ok_or(SandboxError::RealTime)?.fail_calls(faults)?
            }
            FaultCommand::BeginCustom { name, node } => return self.begin_custom(name, *node),
            FaultCommand::EndCustom { name, node } => return self.end_custom(name, *node),
            FaultCommand::JumpClocks { nodes, ahead_ms } => {
                let jump = |node, clock: WallClock| if nodes.contains(&node) { clock.jumped(*ahead_ms) } else { clock };
                return Ok(format!(
                    "clocks of {} jumped by {ahead_ms} ms, adjusted processes: {}",
                    list_nodes(nodes),
                    self.change_clocks(jump)?
                ));
            }
            FaultCommand::ClockRates(rates) => {
                self.change_clocks(|node, clock| clock.at_rate(rates.get(&node).copied().unwrap_or(0)))?;
            }
            FaultCommand::StrobeClocks(strobes) => {
                let strobe = |node| strobes.get(&node).copied().unwrap_or_default();
                self.change_clocks(|node, clock| clock.with_strobe(strobe(node).ahead_ms, strobe(node).every_ms))?;
            }
            FaultCommand::Packets(links) => {
                let of_hosts = links.iter().map(|(link, disturbance)| (host_link(*link), disturbance_of(*disturbance)));
                self.sandbox.disturb_packets(&of_hosts.collect())?;
                return Ok(format!("disturbed: {}", Links(links.keys().copied().collect())));
            }
            FaultCommand::Hold(nodes) => self.hold(nodes)?,
            FaultCommand::Disks(disks) => {
                self.disturb_disks(disks)?;
                return Ok(if disks.is_empty() {
                    "all disks work".into()
                } else {
                    format!("disturbed: {}", list_nodes(disks.keys()))
                });
            }
        }
        Ok(command.to_string())
    }

    fn kill(&mut self, nodes: &BTreeSet<NodeId>) -> Result<String, InjectError> {
        self.down.extend(nodes);
        let processes: usize = self.on_running(nodes, Node::kill)?.into_iter().sum();
        let plural = if processes == 1 { "" } else { "es" };
        Ok(format!("{} {} dead ({processes} process{plural})", list_nodes(nodes), are(nodes)))
    }

    fn stop(&mut self, nodes: &BTreeSet<NodeId>) -> Result<String, InjectError> {
        self.down.extend(nodes);
        let may_interrupt = self.administrator.as_ref().is_some_and(Administrator::has_rounds);
        let overdue = self.overdue_shutdowns.as_ref();
        let stop = |node: &Node| Ok((node.id(), node.stop_rule().signal, terminate(node, may_interrupt, overdue)?));
        let mut signals = BTreeSet::new();
        for (node, signal, ending) in self.on_running(nodes, stop)? {
            signals.insert(signal.as_str());
            match ending {
                Shutdown::Complete => {}
                Shutdown::Interrupted { place } => {
                    return Ok(format!("{node} was killed during its shutdown, {place}"));
                }
                Shutdown::TooSlow(waited) => {
                    let too_late = format!("{node} still ran {} s after {signal} and was killed", waited.as_secs());
                    if self.administrator.as_ref().is_some_and(Administrator::forces_stops) {
                        return Ok(too_late);
                    }
                    return Err(format!("{too_late}; use --nemesis kill instead").into());
                }
            }
        }
        let signals = if signals.is_empty() { "SIGTERM".into() } else { Vec::from_iter(signals).join(" and ") };
        Ok(format!("{} ended after {signals}", list_nodes(nodes)))
    }

    fn start(&mut self, nodes: &BTreeSet<NodeId>) -> Result<String, InjectError> {
        let mut started = Vec::new();
        for id in nodes {
            self.down.remove(id);
            // If a kill has failed, some of its nodes may still run.
            let is_running = self.sandbox.node(*id)?.is_running();
            // The end of a custom fault starts a server that it has stopped.
            let is_held =
                self.expected_exits.iter().any(|reason| reason.0 == *id && matches!(reason.1, Cause::Custom(_)));
            if !is_running && !is_held {
                self.paused.remove(id);
                // A server may also refuse a damaged file by answering with errors. It gets the file back at its next start.
                if self.damaged.get_mut(id).is_some_and(|(_, was_started)| std::mem::replace(was_started, true)) {
                    self.repair(*id)?;
                }
                self.restart(*id, "restarted at the end of a fault")?;
                started.push(id);
            }
        }
        Ok(if started.is_empty() {
            "no node was down".into()
        } else {
            format!("{} started again", list_nodes(started))
        })
    }

    fn pause(&mut self, nodes: &BTreeSet<NodeId>) -> Result<String, InjectError> {
        self.paused.extend(nodes);
        let threads = self.on_running(nodes, Node::pause)?.into_iter().sum();
        Ok(format!("{} paused ({})", list_nodes(nodes), counted(threads, "thread")))
    }

    fn resume(&mut self, nodes: &BTreeSet<NodeId>) -> Result<String, InjectError> {
        self.paused.retain(|node| !nodes.contains(node));
        // A node that has ended can't be resumed. The sandbox reports it as an unexpected exit.
        self.sandbox.at_once(nodes.clone(), |node| {
            node.resume().or_else(|error| if node.is_running() { Err(error) } else { Ok(()) })
        })?;
        Ok(format!("{} {} running again", list_nodes(nodes), are(nodes)))
    }

    fn hold(&self, nodes: &BTreeMap<NodeId, Preemption>) -> Result<(), SandboxError> {
        self.sandbox.nodes().try_for_each(|node| self.sandbox.node(node)?.hold(nodes.get(&node).cloned()))
    }

    /// Returns the number of processes whose clock has changed.
    fn change_clocks(&self, change: impl Fn(NodeId, WallClock) -> WallClock + Sync) -> Result<usize, SandboxError> {
        let changed = self.sandbox.at_once(self.sandbox.nodes(), |node| {
            node.change_clock(|clock| change(node.id(), clock))
                .or_else(|error| self.unless_exit_expected(node, error).map(|()| 0))
        });
        Ok(changed?.into_iter().sum())
    }

    /// Acts on those of these nodes that have not had an expected exit.
    fn on_running<T: Send>(
        &self,
        nodes: &BTreeSet<NodeId>,
        act: impl Fn(&Node) -> Result<T, SandboxError> + Sync,
    ) -> Result<Vec<T>, InjectError> {
        let results = self.sandbox.at_once(nodes.clone(), |node| {
            let result = node.check_running().and_then(|()| act(node));
            result.map(Some).or_else(|error| self.unless_exit_expected(node, error).map(|()| None))
        })?;
        let results = Vec::from_iter(results.into_iter().flatten());
        if results.is_empty() {
            return Err(NoEffect(format!("{} had exited because of another fault", list_nodes(nodes))).into());
        }
        Ok(results)
    }

    /// A node with an expected exit may end at any time, also during a command.
    fn unless_exit_expected(&self, node: &Node, error: SandboxError) -> Result<(), SandboxError> {
        if self.is_exit_expected(node.id()) && node.wait_for_exit(Duration::from_secs(1)) { Ok(()) } else { Err(error) }
    }

    fn is_exit_expected(&self, node: NodeId) -> bool {
        self.expected_exits.iter().any(|(id, _)| *id == node)
    }

    /// Starts a node that has failed or was killed for a repair, as far as other faults allow that.
    fn restore(&mut self, id: NodeId, description: &str) -> Result<(), SandboxError> {
        let sandbox = Arc::clone(&self.sandbox);
        let node = sandbox.node(id)?;
        if node.has_failed() {
            node.kill()?;
        }
        if !node.is_running() && !self.down.contains(&id) {
            self.restart(id, description)?;
            if self.paused.contains(&id) {
                node.pause().map(drop).or_else(|error| self.unless_exit_expected(node, error))?;
            }
        }
        Ok(())
    }
}

fn host_link((from, to): (NodeId, NodeId)) -> HostLink {
    let host = |end| (end != Links::CLIENTS).then_some(end);
    (host(from), host(to))
}

fn disturbance_of(link: LinkDisturbance) -> Disturbance {
    let LinkDisturbance { loss_per_mille, duplicate_per_mille, reset_per_mille, kbit_per_s, .. } = link;
    Disturbance {
        delay_us: (link.delay_min_us, link.delay_max_us),
        loss_per_mille,
        duplicate_per_mille,
        reset_per_mille,
        kbit_per_s,
    }
}

fn are(nodes: &BTreeSet<NodeId>) -> &'static str {
    if nodes.len() == 1 { "is" } else { "are" }
}
