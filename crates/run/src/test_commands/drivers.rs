//! Runs the drivers during the faults.

use std::time::Duration;

use anyhow::Result;
use futures_util::future::try_join_all;
use rashomon_core::{NodeId, Rng, Time};
use rashomon_nemesis::Fault;
use rashomon_system::{TestCommand, TestPhase};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use super::Tests;

/// In virtual time, a program may take no time at all.
const MIN_PAUSE_MS: u64 = 10;
/// The start of pytest takes seconds of processor time, but hardly any virtual time. So the drivers rest for as long as
/// their starts would take on a real machine, which is about this much for each system call.
const START_TIME_PER_CALL: Duration = Duration::from_micros(200);
/// A driver that works on files may never create a socket, so that all its calls look like its start.
const MAX_START_TIME: Duration = Duration::from_secs(1);
/// The rest of a response may be delayed by this many holds in a row. A node saves up several, and new code gets further ones.
const HOLDS_PER_RESPONSE: u32 = 12;

/// The faults that have begun so far.
enum PastFaults {
    None,
    OnlyHolds { max_duration: Duration },
    Other,
}

impl Tests<'_> {
    /// Starts drivers until `ended` is true, and waits for the last ones.
    pub(crate) async fn drive(&self, ended: &watch::Receiver<bool>) -> Result<()> {
        let plan = self.run.plan;
        self.run.workload.mark_start();
        let schedule_start = Instant::now();
        let drivers_of = |client| match client {
            _ if client == usize::from(plan.load.clients) => self.of(&[TestPhase::Anytime]),
            0 => self.of(&[TestPhase::Parallel, TestPhase::Serial, TestPhase::Singleton]),
            _ => self.of(&[TestPhase::Parallel, TestPhase::Serial]),
        };
        let clients = (0..=plan.load.clients.into())
            .map(|client| self.run_client(client, drivers_of(client), schedule_start, ended.clone()));
        try_join_all(clients).await.map(drop)
    }

    async fn run_client(
        &self,
        client: usize,
        drivers: Vec<&TestCommand>,
        schedule_start: Instant,
        mut ended: watch::Receiver<bool>,
    ) -> Result<()> {
        let plan = self.run.plan;
        let mut rng = Rng::stream(plan.seed, &format!("drivers of client {client}"));
        let mut interval = plan.request_interval();
        while !drivers.is_empty() && !*ended.borrow() {
            let test = rng.pick(&drivers);
            let shared = if test.phase == TestPhase::Parallel { Some(self.turn.read().await) } else { None };
            let exclusive = if test.phase == TestPhase::Serial { Some(self.turn.write().await) } else { None };
            let is_down = test.node.and_then(|node| self.run.cluster.node(node)).is_some_and(|node| !node.is_running());
            if !is_down && !*ended.borrow() {
                let start_time = self.run_driver(client, test, schedule_start).await?;
                interval = plan.request_interval().max(start_time);
                if test.phase == TestPhase::Singleton {
                    break;
                }
            }
            drop(shared);
            drop(exclusive);
            let mean_pause_ms = interval.as_millis() as u64 * u64::from(plan.load.clients);
            let pause = Duration::from_millis(MIN_PAUSE_MS + rng.between(0, 2 * mean_pause_ms));
            // The loop checks why the wait has ended.
            let _ = tokio::time::timeout(pause, ended.wait_for(|ended| *ended)).await;
            self.run.workload.throttle.pass().await;
        }
        Ok(())
    }

    /// Returns how long its start would take in real time, if the run is in virtual time.
    async fn run_driver(&self, client: usize, test: &TestCommand, schedule_start: Instant) -> Result<Duration> {
        let started_at = self.run.workload.recorder().now();
        let start_offset = self.schedule_time(schedule_start);
        let mut execution = self.execute(client, test, self.next_node(test)).await?;
        let start_time = MAX_START_TIME.min(START_TIME_PER_CALL * execution.calls_of_start);
        if execution.was_killed() && self.fault_explains_kill(start_offset, self.schedule_time(schedule_start)) {
            self.results.borrow_mut().drivers_killed_by_faults += 1;
        }
        if execution.has_succeeded() {
            self.note_success(test, started_at);
        }
        if !execution.has_failed() || self.run.is_broken() {
            return Ok(start_time);
        }
        let had_recovered = self.had_recovered(test, started_at);
        // It may have left data behind that makes any driver fail.
        self.first_successes.borrow_mut().clear();
        match self.past_faults(self.schedule_time(schedule_start)) {
            PastFaults::None => self.results.borrow_mut().add_early_failure(test, &execution, started_at),
            PastFaults::OnlyHolds { max_duration } => {
                // If more of a response arrives now, the command had given up on it.
                sleep(max_duration * HOLDS_PER_RESPONSE).await;
                execution.update_virtual_traffic()?;
                self.results.borrow_mut().add_failure_during_holds(test, &execution);
            }
            PastFaults::Other if had_recovered => {
                self.results.borrow_mut().add_failure_between_faults(test, &execution)
            }
            PastFaults::Other => self.results.borrow_mut().add_failure_during_faults(test, &execution),
        }
        Ok(start_time)
    }

    /// The schedule is paused during quiet periods.
    fn schedule_time(&self, schedule_start: Instant) -> Duration {
        schedule_start.elapsed().saturating_sub(self.run.assertions.quiet_periods().total())
    }

    /// Since when no fault is active. In a cluster, replicas also get `ready_s` to catch up.
    fn settled_at(&self) -> Option<Time> {
        let plan = self.run.plan;
        let healed_at = self.run.workload.liveness.with(|monitor| monitor.healed_at())??;
        let catch_up = if plan.nodes > 1 { plan.system.info().ready_deadline } else { Duration::ZERO };
        Some(healed_at.plus_micros(catch_up.as_micros() as u64))
    }

    fn note_success(&self, test: &TestCommand, started_at: Time) {
        let now = self.run.workload.recorder().now();
        if !self.had_recovered(test, now) {
            self.first_successes.borrow_mut().insert(test.name.clone(), started_at..now);
        }
    }

    /// Whether the driver had worked again before this time, and no fault has begun since.
    fn had_recovered(&self, test: &TestCommand, time: Time) -> bool {
        let Some(settled_at) = self.settled_at() else { return false };
        let successes = self.first_successes.borrow();
        successes.get(&test.name).is_some_and(|success| settled_at <= success.start && success.end <= time)
    }

    /// Whether the driver met a fault, and was killed before the servers had to be ready again. The times are those of the schedule.
    fn fault_explains_kill(&self, started_at: Duration, killed_at: Duration) -> bool {
        let plan = self.run.plan;
        // Rounds have no times, and hardly a moment without a fault.
        if plan.has_rounds() {
            return true;
        }
        let from = started_at.max(killed_at.saturating_sub(plan.system.info().ready_deadline));
        let mut begun = plan.schedule().entries.iter().filter(|entry| Duration::from_millis(entry.at_ms) <= killed_at);
        // The plan only has the earliest time of a fault that waits for an event.
        begun.any(|entry| entry.when.is_some() || Duration::from_millis(entry.end_ms()) >= from)
    }

    /// Each driver gets the addresses of the nodes in turn, however few clients there are.
    fn next_node(&self, test: &TestCommand) -> NodeId {
        let nodes = self.nodes_of(test);
        let mut starts = self.driver_starts.borrow_mut();
        let count = starts.entry(test.name.clone()).or_default();
        let node = nodes[*count % nodes.len()];
        *count += 1;
        node
    }

    /// A fault that waits for a hold disturbs the servers before the history shows it, so its planned time counts.
    fn past_faults(&self, elapsed: Duration) -> PastFaults {
        if self.run.plan.has_rounds() {
            return PastFaults::Other;
        }
        let entries = &self.run.plan.schedule().entries;
        let mut max_duration = None;
        for entry in entries.iter().filter(|entry| Duration::from_millis(entry.at_ms) <= elapsed) {
            let Fault::Hold(hold) = &entry.fault else { return PastFaults::Other };
            let holds = 1 + u32::from(hold.options.per_response);
            max_duration = max_duration.max(Some(Duration::from_micros(hold.options.max_us.into()) * holds));
        }
        max_duration.map_or(PastFaults::None, |max_duration| PastFaults::OnlyHolds { max_duration })
    }
}
