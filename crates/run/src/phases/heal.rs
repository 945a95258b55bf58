//! Phase 3: end all faults, and let the clients go on working for a while. Many bugs only show in what a healed cluster does next.
//!
//! A schedule can't reserve this time: faults wait for events, and nobody knows how long a restart takes.

use std::time::{Duration, Instant};

use rashomon_system::{AFTER_LAST_FAULT_MS, Plan};
use tokio::sync::oneshot;

use super::run::LONGEST_EXTENSION;
use crate::clients::Stop;
use crate::context::{POLL_INTERVAL, Run};
use crate::liveness::stalls::StallWatch;

/// Clients work for this part of the time limit, up to [`AFTER_LAST_FAULT_MS`].
const TIME_LIMIT_PART: u64 = 10;
/// At a low rate they work longer, so that each node gets about this many requests, up to [`MAX_WORK_TIME`].
const REQUESTS_PER_NODE: u32 = 10;
const MAX_WORK_TIME: Duration = Duration::from_secs(10);

/// The durations that follow from the plan.
struct Limits {
    /// How long clients work on the healed cluster.
    work: Duration,
    /// How long the cluster may take to serve clients again.
    cluster: Duration,
    /// How much longer a single node may take. It may never serve them again, for example as a former leader.
    node: Duration,
}

/// What has happened since the last fault. `None` means not yet.
struct Healing {
    fault_ended_at: Instant,
    /// Since when the health probes report a working cluster.
    settled_at: Option<Instant>,
    /// For each node that has ever served clients: its first success after the fault.
    served_at: Vec<Option<Instant>>,
}

impl Run<'_> {
    /// Asks the nemesis to end its faults, and returns when the clients may stop.
    pub(super) async fn heal(
        &self,
        end_faults: &Stop,
        last_fault_end: oneshot::Receiver<Option<tokio::time::Instant>>,
        stalls: &StallWatch<'_>,
    ) {
        let plan = self.plan;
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
        if (plan.origin.is_shrunk || plan.load.script.is_some()) && plan.has_invariants() {
            // An invariant may wait for work in the background, which had this time in the run that was shrunk.
            tokio::time::sleep(Duration::from_millis(AFTER_LAST_FAULT_MS)).await;
        }
        self.reach_min_successes().await;
        stalls.check_at_end().await;
    }

    /// Returns when clients have worked for long enough after the last fault. All faults must have ended.
    async fn work_after_faults(&self, fault_ended_at: Instant) {
        let mut limits = Limits::of(self.plan);
        loop {
            // Such a node may never come back. The next phase deals with it.
            let has_lost_node = !self.cluster.unexpected_exits().is_empty() || !self.cluster.damaged_nodes().is_empty();
            if has_lost_node || self.skips_liveness_proofs() {
                limits.cluster = limits.cluster.min(limits.node);
            }
            let settled_at = self.watch.settled_at();
            let served_at = self.workload.traffic.first_successes_after_fault();
            let healing = Healing { fault_ended_at, settled_at, served_at };
            if Instant::now() >= healing.end_of_work(&limits) {
                return;
            }
            self.workload.last_values.protect();
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// On a busy machine the clients get more time, until enough operations have succeeded.
    async fn reach_min_successes(&self) {
        let limit = Duration::from_millis(self.plan.load.time_limit_ms);
        let give_up = Instant::now() + limit.min(LONGEST_EXTENSION);
        let needs_more = || self.workload.counts.read()[0] < rashomon_rules::min_successes(self.plan);
        // Without any server, further requests can only fail.
        let has_server = || self.plan.nodes > 1 || self.cluster.unexpected_exits().is_empty();
        while needs_more() && has_server() && Instant::now() < give_up {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

impl Limits {
    fn of(plan: &Plan) -> Self {
        let nodes = u32::try_from(plan.layout().client_nodes.len()).unwrap_or(1);
        let for_requests = plan.request_interval() * nodes * REQUESTS_PER_NODE;
        let cluster = plan.system.info().ready_deadline;
        if plan.has_rounds() {
            // The time limit is only a bound, and most nodes are former leaders that may not serve again.
            return Self { work: for_requests.min(MAX_WORK_TIME), cluster, node: Duration::ZERO };
        }
        let part_ms = (plan.load.time_limit_ms / TIME_LIMIT_PART).min(AFTER_LAST_FAULT_MS);
        let work = Duration::from_millis(part_ms).max(for_requests.min(MAX_WORK_TIME));
        // The clients of a node may still wait for a response that the fault has destroyed.
        let node = Duration::from_millis(plan.load.operation_deadline_ms) + work;
        Self { work, cluster, node }
    }
}

impl Healing {
    /// When the clients may stop, unless more happens until then.
    fn end_of_work(&self, limits: &Limits) -> Instant {
        let deadline = self.fault_ended_at + limits.cluster;
        let healed_at = self.healed_at(limits).unwrap_or(deadline);
        healed_at.min(deadline) + limits.work
    }

    fn healed_at(&self, limits: &Limits) -> Option<Instant> {
        // A cluster that has never served a client may never do so.
        if self.served_at.is_empty() {
            return Some(self.fault_ended_at.max(self.settled_at?));
        }
        let first_success = *self.served_at.iter().flatten().min()?;
        let working_at = first_success.max(self.settled_at?);
        let nodes = self.served_at.iter().map(|served_at| served_at.unwrap_or(working_at + limits.node));
        nodes.chain([working_at]).max()
    }
}

#[cfg(test)]
mod tests {
    use rashomon_core::Rng;
    use rashomon_description::Catalog;
    use rashomon_nemesis::{FaultKind, ScheduledFault};
    use rashomon_plan::{TestOptions, WholePlan};
    use rashomon_system::{FaultSettings, FaultTarget, SystemRef};

    use super::*;

    /// Plans with all kinds of random schedules, for several seeds, time limits and rates.
    fn plans() -> Vec<Plan> {
        let description = concat!(env!("CARGO_MANIFEST_DIR"), "/../../examples/python/kv.toml");
        let system = SystemRef::new(Catalog::default().find(description).unwrap());
        let schedules = [
            FaultSettings::default(),
            FaultSettings { target: FaultTarget::Rolling, ..FaultSettings::default() },
            FaultSettings { overlap: Some(3), ..FaultSettings::default() },
            FaultSettings { when: Some("log:ready".parse().unwrap()), ..FaultSettings::default() },
            FaultSettings { duration_ms: Some(500), gap_ms: Some(500), ..FaultSettings::default() },
        ];
        let plan = |seed| {
            let mut rng = Rng::stream(seed, "options");
            let options = TestOptions {
                nemesis: Some(vec![FaultKind::Kill]),
                faults: schedules[rng.below(schedules.len())].clone(),
                time_limit_ms: Some(rng.pick(&[1_000, 2_000, 5_000, 20_000, 30_000, 300_000])),
                rate: Some(rng.pick(&[0, 1, 50, 800])),
                ..TestOptions::new(system.clone())
            };
            // A rolling restart does not fit into each time limit.
            options.plan(seed).ok()
        };
        (0..300).filter_map(plan).collect()
    }

    #[test]
    fn clients_work_after_every_schedule_however_slow_the_restart_is() {
        let plans = plans();
        assert!(plans.len() > 200);
        let start = Instant::now();
        let at = |ms| start + Duration::from_millis(ms);
        for plan in plans {
            assert!(plan.works_after_faults());
            let mut rng = Rng::stream(plan.seed, "restart");
            let ended_ms = plan.schedule().entries.iter().map(ScheduledFault::end_ms).max().unwrap();
            let settled_ms = ended_ms + rng.between(0, 10_000);
            // One node was never down, and one is back a little after its health probe.
            let served_ms = [ended_ms, settled_ms + rng.between(0, plan.load.operation_deadline_ms)];
            let limits = Limits::of(&plan);
            let is_over = |now_ms: &u64| {
                let past = |ms: u64| (ms <= *now_ms).then(|| at(ms));
                let served_at = served_ms.map(past).to_vec();
                let healing = Healing { fault_ended_at: at(ended_ms), settled_at: past(settled_ms), served_at };
                at(*now_ms) >= healing.end_of_work(&limits)
            };
            let stopped_ms = (plan.load.time_limit_ms..).step_by(20).find(is_over).unwrap();
            let min_ms = served_ms[1] + (plan.load.time_limit_ms / 10).min(3_000);
            let max_ms = plan.load.time_limit_ms.max(served_ms[1] + 10_020);
            assert!((min_ms..=max_ms).contains(&stopped_ms), "{stopped_ms} ms: {}", plan.command());
        }
    }

    #[test]
    fn the_wait_for_a_node_or_a_cluster_that_never_serves_again_is_limited() {
        let [work, node, cluster] = [1, 2, 60].map(Duration::from_secs);
        let limits = Limits { work, cluster, node };
        let now = Instant::now();
        let time = |settled_at, served_at| {
            let healing = Healing { fault_ended_at: now, settled_at, served_at };
            healing.end_of_work(&limits) - now
        };
        assert_eq!(time(Some(now), vec![Some(now), None]), node + work);
        assert_eq!(time(Some(now), vec![None, None]), cluster + work);
        assert_eq!(time(None, vec![Some(now)]), cluster + work);
        assert_eq!(time(Some(now), Vec::new()), work);
    }
}
