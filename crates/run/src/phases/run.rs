//! The phase in which clients send requests while the nemesis injects faults.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::clients::{ClientPauses, RunClient, Stop};
use anyhow::{Context, Result};
use rashomon_core::{NodeId, Time};
use rashomon_nemesis::{Nemesis, ScheduledFault};
use rashomon_plan::Plan;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::rounds::Player;
use super::stalls::StallWatch;
use super::test_commands::Tests;
use super::{POLL_INTERVAL, Run};

/// How much longer than planned a run may take on a busy machine.
const LONGEST_EXTENSION: Duration = Duration::from_secs(30);
/// Quiet periods don't count toward the time limit, up to this total. A program may ask for a whole day.
const MAX_QUIET_EXTENSION: Duration = Duration::from_secs(60);
/// How soon a server that refuses a damaged file gets it back.
const REPAIR_INTERVAL: Duration = Duration::from_millis(200);

impl Run<'_> {
    /// Runs the clients while the nemesis follows its schedule, and for some time after it. When this returns, all faults are healed, whatever the
    /// clients do. Returns the time at which a violation ended the phase, if one did.
    pub(super) async fn drive_under_faults(
        &self,
        tests: Option<&Tests<'_>>,
        first_start: Duration,
    ) -> Result<Option<Time>> {
        let Self { plan, cluster, nodes, workload, stop, progress, .. } = self;
        let _following = progress.follow(workload);
        let pauses = ClientPauses::default();
        let stalls = &StallWatch::new(self, first_start);
        let injector = cluster.injector(plan, pauses.clone())?;
        let servers = plan.layout().servers;
        let observed_plan = Plan::clone(plan);
        let observed = Arc::clone(workload);
        let nemesis = Nemesis::new(plan.schedule.clone(), servers, injector, workload.recorder()).with_observer(
            Box::new(move |active, since| {
                observed.traffic.effect(&observed_plan, active.fault.kind(), &active.targets, since)
            }),
        );
        let nemesis = nemesis.with_target_check(|fault| self.objection_to(fault)).with_stall_check(stalls);
        let quiet = self.assertions.quiet_periods();
        let exclusions = plan.system.abilities().configuration.exclusions(plan);
        let nemesis = nemesis.with_quiet_periods(quiet.clone()).with_exclusions(exclusions);
        let mut current = nemesis.current();
        let (healed, last_fault_end) = oneshot::channel();
        // It ends with the nemesis, which first ends all faults.
        let follow_faults = async {
            let mut changed_at = None;
            self.budget.set_nemesis_running(true);
            while current.changed().await.is_ok() {
                progress.fault(&current.borrow());
                self.budget.set_faults(!current.borrow().is_empty());
                workload.traffic.mark_fault();
                changed_at = Some(Instant::now());
            }
            self.budget.set_faults(false);
            self.budget.set_nemesis_running(false);
            // The run may have ended already.
            let _ = healed.send(changed_at);
        };
        // A single server counts as the leader, even if it does not say so.
        let only_server = (self.plan.layout().servers == 1).then_some(NodeId(1));
        let leader = || std::future::ready(only_server.or_else(|| self.leader()));
        let delay = nemesis.delay();
        let pending = nemesis.pending();
        let (end, ended) = watch::channel(false);
        let end_faults = &Stop::default();
        let long_enough = async move {
            tokio::select! {
                () = async {
                    self.reach_time_limit(&delay, stalls).await;
                    self.complete_paced_faults(pending).await;
                } => {}
                () = self.budget.out_of_time() => {}
                // The last round has ended.
                () = end_faults.requested() => {}
            }
            end_faults.request();
            let last_fault_end = last_fault_end.await;
            // The verdict is certain, and a livelock would make each further second expensive.
            if self.is_stalled.get() {
                return;
            }
            if let Ok(Some(ended_at)) = last_fault_end
                && plan.works_after_faults()
            {
                self.work_after_faults(ended_at.into_std()).await;
            }
            if (plan.is_shrunk || plan.script.is_some()) && plan.has_invariants() {
                // An invariant may wait for work in the background, which had this time in the run that was shrunk.
                tokio::time::sleep(Duration::from_millis(rashomon_plan::AFTER_LAST_FAULT_MS)).await;
            }
            self.reach_min_successes().await;
            stalls.check_at_end().await;
        };
        let timing = async move {
            let stopped_at = tokio::select! {
                () = stop.requested() => None,
                () = self.keep_repairing() => None,
                never = self.follow_starts() => match never {},
                () = long_enough => None,
                () = self.violated.requested(), if plan.is_long() && !plan.long_run.keep_going => Some(workload.recorder().now()),
            };
            end_faults.request();
            // The clients may have ended already.
            let _ = end.send(true);
            stopped_at
        };
        let client = |number| RunClient::new(plan, number, nodes, &pauses);
        let count = if tests.is_some() { 0 } else { plan.clients.into() };
        let clients = warm_up(plan, (0..count).map(client).collect::<Result<_>>()?).await?;
        let driving = async {
            let driven = match tests {
                Some(tests) => tests.drive(&ended).await,
                None => workload.run(plan, clients, &ended, stop).await,
            };
            // Without its clients, the run shows nothing more.
            driven.inspect_err(|_| stop.request())
        };
        let breaking = async {
            if !plan.rounds.is_empty() {
                return Player::new(self, nemesis, end_faults).play().await;
            }
            nemesis.run(leader, |event, targets| self.watch_for(event, targets), end_faults.requested()).await?;
            Ok(())
        };
        let recorder = workload.recorder();
        let ((), broken, driven, repeated, (), stopped_at) = tokio::join!(
            quiet.follow(&recorder, end_faults.requested()),
            breaking,
            driving,
            async { stalls.run(&ended).await.inspect_err(|_| stop.request()) },
            follow_faults,
            timing
        );
        // The last requests may have completed a proof.
        stalls.refresh();
        broken.context("breaking the cluster")?;
        repeated.context("repeating a request that had no response")?;
        driven.map(|()| stopped_at)
    }

    /// Never returns. After an error, the recovery tries again and reports it.
    async fn keep_repairing(&self) {
        while self.cluster.repair_damaged(false).is_ok() {
            tokio::time::sleep(REPAIR_INTERVAL).await;
        }
        std::future::pending().await
    }

    /// Returns after the time limit, the delay of the schedule and the quiet periods.
    async fn reach_time_limit(&self, delay: &watch::Receiver<Duration>, stalls: &StallWatch<'_>) {
        let limit = Duration::from_millis(self.plan.time_limit_ms);
        let started_at = Instant::now();
        let max_quiet = if self.plan.fault_kinds().is_empty() { Duration::ZERO } else { MAX_QUIET_EXTENSION };
        let end = || started_at + limit + *delay.borrow() + self.assertions.quiet_periods().total().min(max_quiet);
        // The delay only grows when a wait for responses is over.
        while Instant::now() < end() || stalls.is_waiting() || self.round_log.borrow().is_confirming_stall {
            tokio::time::sleep_until(end().max(Instant::now() + POLL_INTERVAL)).await;
            self.workload.throttle.pass().await;
        }
    }

    /// A search leaves out the faults for which a slow system has no time. But a shrunk plan or a regression test needs all of
    /// them, even if the server starts more slowly than before.
    async fn complete_paced_faults(&self, mut pending: watch::Receiver<usize>) {
        let schedule = &self.plan.schedule;
        if !self.plan.is_shrunk || !schedule.is_paced() {
            return;
        }
        // In an edited test, a fault may wait for its event without a timeout.
        let max_ms = |entry: &ScheduledFault| {
            let waits = entry.when.iter().flat_map(|when| [when.pacing_ms, when.timeout_ms]).flatten();
            waits.fold(entry.duration_ms, u64::saturating_add)
        };
        let limit = Duration::from_millis(schedule.entries.iter().map(max_ms).fold(0, u64::saturating_add));
        // If the nemesis has ended, so have its faults.
        let _ = tokio::time::timeout(limit + LONGEST_EXTENSION, pending.wait_for(|count| *count == 0)).await;
    }

    /// On a busy machine the clients get more time, until enough operations have succeeded.
    async fn reach_min_successes(&self) {
        let limit = Duration::from_millis(self.plan.time_limit_ms);
        let give_up = Instant::now() + limit.min(LONGEST_EXTENSION);
        let needs_more = || self.workload.counts.read()[0] < rashomon_rules::min_successes(self.plan);
        // Without any server, further requests can only fail.
        let has_server = || self.plan.nodes > 1 || self.cluster.unexpected_exits().is_empty();
        while needs_more() && has_server() && Instant::now() < give_up {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

/// Lets every client that the user wrote make one call, which is not recorded. Programs take time to start. That time
/// must not count as latency of the system, and no fault should hit a client that has not started.
pub(super) async fn warm_up(plan: &Plan, clients: Vec<RunClient>) -> Result<Vec<RunClient>> {
    if !plan.system.info().has_custom_clients {
        return Ok(clients);
    }
    let mut tasks = JoinSet::new();
    for (number, mut client) in clients.into_iter().enumerate() {
        let call = plan.probe();
        let timeout = plan.timeout(plan.role_of(number));
        tasks.spawn(async move {
            client.call(&call, timeout).await;
            (number, client)
        });
    }
    let mut clients = BTreeMap::new();
    while let Some(started) = tasks.join_next().await {
        let (number, client) = started.context("starting a client")?;
        clients.insert(number, client);
    }
    Ok(clients.into_values().collect())
}
