//! Carries out the liveness rule during the workload: reports the faults to its monitor, and waits when that suspects a stall.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use anyhow::Result;
use rashomon_core::{NodeId, Time};
use rashomon_disk::Failures;
use rashomon_nemesis::{ActiveFaults, Fault, LocalFuture, NodeState, StallCheck, StepKind};
use rashomon_rules::liveness::{Checkpoint, Disturbance, Monitor, ServedEverywhere};
use rashomon_sandbox::Node;
use rashomon_system::{Stall, StallExcuse, StalledRequests, Symptom};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::new_connections::ConnectionTests;
use super::overload::Overload;
use super::overtime::Overtime;
use super::repeated_requests::{Repeater, can_repeat};
use super::shutdowns::Shutdowns;
use crate::context::{POLL_INTERVAL, Run};

/// How often the state of the nodes is checked. In virtual time, frequent polls cost more than the requests.
const REFRESH_INTERVAL: Duration = Duration::from_millis(500);
/// How long the workload has to send a similar request, unless a fault is waiting.
const REPEAT_DELAY: Duration = Duration::from_secs(1);
/// If requests get a response within this time, a disk fails until the restart, which then finds what the errors have left.
const WAIT_WITH_FAILING_DISK: Duration = Duration::from_secs(2);

pub(crate) struct StallWatch<'a> {
    run: &'a Run<'a>,
    /// How long the cluster took to become ready at the beginning.
    first_start: Duration,
    faults: RefCell<Disturbance>,
    /// Whether the failing disks work again, although their faults have not ended.
    are_disks_repaired: Cell<bool>,
    /// A node may refuse to work with a damaged file, at any later time.
    has_damaged_files: Cell<bool>,
    /// The node that is being stopped, if no other fault is active that it could be waiting for.
    only_stopped_node: Cell<Option<NodeId>>,
    /// When the run reached the checkpoint at which it is waiting.
    waiting_since: Cell<Option<Time>>,
    /// Measured from the first symptom.
    overload: RefCell<Option<Overload<'a>>>,
    /// The number of stalls whose excuses were checked.
    examined: Cell<usize>,
}

impl<'a> StallWatch<'a> {
    pub(crate) fn new(run: &'a Run<'a>, first_start: Duration) -> Self {
        Self {
            run,
            first_start,
            faults: RefCell::default(),
            are_disks_repaired: Cell::new(false),
            has_damaged_files: Cell::new(false),
            only_stopped_node: Cell::new(None),
            waiting_since: Cell::new(None),
            overload: RefCell::new(None),
            examined: Cell::new(0),
        }
    }

    /// Whether a fault is being postponed.
    pub(crate) fn is_waiting(&self) -> bool {
        self.waiting_since.get().is_some()
    }

    /// Follows the nodes and repeats requests, until `ended` is true.
    pub(crate) async fn run(&self, ended: &watch::Receiver<bool>) -> Result<()> {
        let pause = async || {
            // The loops check why the wait has ended.
            let _ = timeout(REFRESH_INTERVAL, ended.clone().wait_for(|ended| *ended)).await;
        };
        let follow = async {
            while !*ended.borrow() {
                self.refresh();
                pause().await;
            }
            Ok(())
        };
        let repeat = async {
            let mut repeater = Repeater::new(self.run);
            while !*ended.borrow() {
                if !self.repeat_oldest(&mut repeater).await? {
                    pause().await;
                }
                self.run.workload.throttle.pass().await;
            }
            anyhow::Ok(())
        };
        let connect = async {
            let mut tests = ConnectionTests::new(self.run);
            while !*ended.borrow() {
                tests.send_due().await?;
                pause().await;
                self.run.workload.throttle.pass().await;
            }
            anyhow::Ok(())
        };
        let shut_down = async {
            let mut ended = ended.clone();
            tokio::select! {
                biased;
                _ = ended.wait_for(|ended| *ended) => Ok(()),
                followed = self.follow_shutdowns() => followed,
            }
        };
        tokio::try_join!(follow, repeat, connect, shut_down).map(drop)
    }

    async fn follow_shutdowns(&self) -> Result<()> {
        let shutdowns = Shutdowns::new(self.run);
        let mut overdue = self.run.cluster.overdue_shutdowns();
        while let Some(shutdown) = overdue.recv().await {
            if self.only_stopped_node.get() == Some(shutdown.node) && self.can_be_healed() {
                shutdowns.follow(shutdown).await?;
            }
        }
        Ok(())
    }

    /// The recovery only sends some types of requests, so the clients go on until all have a response.
    pub(crate) async fn check_at_end(&self) {
        self.waiting_since.set(Some(self.now()));
        self.await_outcome(Checkpoint::EndOfWorkload).await;
    }

    /// Returns whether a request was sent again, and has succeeded.
    async fn repeat_oldest(&self, repeater: &mut Repeater<'_>) -> Result<bool> {
        let delay = if self.is_waiting() { Duration::ZERO } else { REPEAT_DELAY };
        let due = self.monitor(|monitor, now| monitor.requests_to_repeat(delay, now));
        match due.iter().find(|(_, call)| can_repeat(self.run.plan, call)) {
            Some((node, call)) => repeater.repeat(*node, call).await,
            None => Ok(false),
        }
    }

    fn now(&self) -> Time {
        self.run.workload.recorder().now()
    }

    fn monitor<T: Default>(&self, use_monitor: impl FnOnce(&mut Monitor, Time) -> T) -> T {
        let now = self.now();
        self.run.workload.liveness.with(|monitor| use_monitor(monitor, now)).unwrap_or_default()
    }

    fn has_exited(&self, node: NodeId) -> bool {
        self.run.cluster.node(node).is_some_and(|node| !node.is_running() || node.has_failed())
    }

    /// Whether the cluster would be whole if the nemesis healed it. A node whose disk fails only restarts with the end of that fault.
    fn can_be_healed(&self) -> bool {
        let has_lost_node = self.faults.borrow().failing_disks.iter().any(|node| self.has_exited(*node));
        !has_lost_node && !self.has_damaged_files.get() && !self.run.is_broken() && !self.run.skips_liveness_proofs()
    }

    /// Brings the monitor up to date with what only the sandbox knows.
    pub(crate) fn refresh(&self) {
        let Run { plan, cluster, .. } = self.run;
        let mut disturbance = self.faults.borrow().clone();
        disturbance.may_block |= !self.can_be_healed();
        disturbance.may_delay |= cluster.excuses().may_hold_threads();
        if self.are_disks_repaired.get() {
            disturbance.may_fail = !disturbance.failing_disks.is_empty();
            disturbance.failing_disks.clear();
        }
        disturbance.failing_disks.retain(|node| cluster.node(*node).is_some_and(Node::has_disk_errors));
        let has_symptoms = self.monitor(|monitor, now| {
            monitor.set_disturbance(disturbance, now);
            monitor.drop_abandoned(|call| can_repeat(plan, call), now);
            let served = monitor.served_everywhere();
            monitor.stalls_mut().skip(self.examined.get()).for_each(|stall| self.examine(stall, served));
            monitor.has_symptoms() && monitor.healed_at().is_some()
        });
        if has_symptoms {
            self.overload.borrow_mut().get_or_insert_with(|| Overload::measure(cluster));
        } else {
            self.overload.take();
        }
    }

    fn examine(&self, stall: &mut Stall, served: ServedEverywhere) {
        self.examined.set(self.examined.get() + 1);
        stall.excuse = stall.excuse.or_else(|| self.excuse(stall, served));
        if stall.excuse.is_none() && self.run.plan.is_long() {
            self.run.violated.request();
        }
    }

    fn excuse(&self, stall: &Stall, served: ServedEverywhere) -> Option<StallExcuse> {
        let Stall { node, symptom, .. } = *stall;
        let Run { plan, watch, workload, .. } = self.run;
        let limit = plan.system.info().ready_deadline;
        let is_overloaded = self.overload.borrow().as_ref().is_some_and(|overload| overload.explains(limit));
        if is_overloaded || self.first_start > limit / 2 {
            return Some(StallExcuse::SlowMachine);
        }
        if plan.hosts().is_some() && !watch.all_respond() {
            return Some(StallExcuse::HostDown);
        }
        let is_served_everywhere = if stall.requests == StalledRequests::Writes { served.writes } else { served.reads };
        // If only the leader serves clients, a former leader may ignore or reject them by design.
        let is_follower = self.run.leader().is_some_and(|leader| leader != node);
        let was_leader = watch.leaders().iter().any(|leader| leader.node == node.to_string());
        let serving = workload.traffic.first_successes_after_fault().iter().flatten().count();
        let may_be_by_design = serving == 1 || (serving > 1 && symptom == Symptom::Errors);
        let may_ignore = is_follower && was_leader && may_be_by_design && plan.system.info().has_custom_clients;
        (may_ignore && !is_served_everywhere).then_some(StallExcuse::MayReject)
    }

    fn is_suspected(&self, checkpoint: Checkpoint) -> bool {
        self.refresh();
        let Some(reached_at) = self.waiting_since.get() else { return false };
        self.can_be_healed() && self.monitor(|monitor, now| monitor.suspects_stall(checkpoint, reached_at, now))
    }

    /// Ends with a response, or after about `ready_s` with the proof. A fault that could not be ended allows no proof.
    async fn wait_while_suspected(&self, checkpoint: Checkpoint) {
        let mut interval = POLL_INTERVAL;
        while self.is_suspected(checkpoint) && self.is_healed() {
            sleep(interval).await;
            interval = REFRESH_INTERVAL.min(interval * 2);
        }
    }

    /// If a stall ends late, other requests may still hang.
    async fn await_outcome(&self, checkpoint: Checkpoint) {
        self.wait_while_suspected(checkpoint).await;
        while self.needs_overtime()
            && self.is_healed()
            && let Some(overtime) = self.run.start_overtime()
        {
            self.await_proven_stalls(overtime).await;
            self.wait_while_suspected(checkpoint).await;
        }
    }

    fn is_healed(&self) -> bool {
        self.monitor(|monitor, _| monitor.healed_at().is_some())
    }

    fn needs_overtime(&self) -> bool {
        self.can_be_healed() && self.monitor(|monitor, _| monitor.needs_overtime())
    }

    /// Ends with a response, or after about five minutes.
    async fn await_proven_stalls(&self, overtime: Overtime<'_>) {
        self.monitor(Monitor::start_overtime);
        while overtime.can_go_on() && self.is_healed() && self.monitor(|monitor, now| monitor.is_in_overtime(now)) {
            sleep(REFRESH_INTERVAL).await;
        }
        self.monitor(Monitor::end_overtime);
    }

    fn is_maintenance(&self, fault: &Fault) -> bool {
        let administration = self.run.plan.system.abilities().administration;
        administration.zip(fault.custom_name()).is_some_and(|(system, name)| system.is_safe(name))
    }
}

fn only_stopped_node(active: &ActiveFaults) -> Option<NodeId> {
    // A timer of the shutdown may depend on the wall clock.
    let mut faults = active.iter().filter(|(fault, _)| !fault.only_delays() || fault.kind().skews_clocks());
    let (_, targets) = faults.next()?;
    let is_alone = faults.next().is_none() && targets.nodes.len() == 1;
    targets.nodes.first().copied().filter(|_| is_alone)
}

fn checkpoint(step: StepKind) -> Checkpoint {
    match step {
        StepKind::Begin => Checkpoint::Fault,
        StepKind::End => Checkpoint::EndOfDiskFault,
    }
}

impl StallCheck for StallWatch<'_> {
    fn set_faults(&self, active: &ActiveFaults) {
        let mut faults = Disturbance::default();
        for (fault, targets) in active.iter() {
            // A node with a wrong clock may reject all certificates.
            let may_break_tls = fault.kind().skews_clocks() && self.run.nodes.access.tls.is_some();
            if fault.node_state() == Some(NodeState::MayExit) {
                faults.failing_disks.extend(&targets.nodes);
            } else if (fault.only_delays() && !may_break_tls) || self.is_maintenance(fault) {
                faults.may_delay = true;
            } else {
                faults.may_block = true;
            }
            if fault.damages_files() {
                self.has_damaged_files.set(true);
            }
        }
        self.only_stopped_node.set(only_stopped_node(active));
        self.faults.replace(faults);
        self.refresh();
    }

    fn may_restart(&self, fault: &Fault, step: StepKind) -> bool {
        match (step, fault.node_state()) {
            (StepKind::End, state) => state == Some(NodeState::MayExit),
            (StepKind::Begin, Some(state)) => state != NodeState::Paused,
            // The commands of the user may do anything.
            (StepKind::Begin, None) => fault.kind().runs_commands() && !self.is_maintenance(fault),
        }
    }

    fn suspects_stall(&self, step: StepKind) -> LocalFuture<'_, bool> {
        Box::pin(async move {
            self.waiting_since.set(Some(self.now()));
            let deadline = Instant::now() + WAIT_WITH_FAILING_DISK;
            while self.is_suspected(checkpoint(step)) {
                if step == StepKind::Begin || Instant::now() >= deadline {
                    return true;
                }
                sleep(POLL_INTERVAL).await;
            }
            self.needs_overtime()
        })
    }

    fn confirm_stall(&self, step: StepKind) -> LocalFuture<'_, ()> {
        Box::pin(async move {
            // A server may wait for free space by design, as MySQL does.
            for node in self.faults.borrow().failing_disks.iter().filter_map(|node| self.run.cluster.node(*node)) {
                if let Ok(disk) = node.disk() {
                    disk.set_failures(Failures::default());
                }
            }
            self.are_disks_repaired.set(true);
            // A proof needs further requests, also in the middle of a round.
            let had_steady_load = self.run.workload.dispatcher.set_steady_load(true);
            self.await_outcome(checkpoint(step)).await;
            self.run.workload.dispatcher.set_steady_load(had_steady_load);
            self.are_disks_repaired.set(false);
        })
    }

    fn restart(&self) {
        self.waiting_since.set(None);
        // This lasts until the nemesis reports its faults again.
        self.faults.replace(Disturbance { may_block: true, ..Disturbance::default() });
        self.refresh();
        self.monitor(|monitor, _| monitor.restart());
    }
}
