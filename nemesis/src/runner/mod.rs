//! Drives the [`Executor`] in real time, and confirms each fault by what the system did while it was active.

mod event_wait;
mod on_demand;
mod quiet;
mod stall_check;

use std::collections::{BTreeMap, VecDeque};
use std::future::Future;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rashomon_core::NodeId;
use rashomon_history::{FaultPhase, Recorder};
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, sleep_until, timeout};

use crate::{
    ActiveFault, Confirmation, Effect, Event, Exclusions, Executor, Fault, FaultCommand, FaultEvent, NemesisError,
    NodeState, Schedule, Step, StepKind, Summary, Targets,
};
pub use event_wait::EventPoll;
use event_wait::{EventWait, next_event};
pub use quiet::{QUIET_PERIOD, QuietPeriods};
pub use stall_check::{LocalFuture, StallCheck};

/// The time limit for finding the leader.
const LEADER_DEADLINE: Duration = Duration::from_millis(500);
const MIN_POLL_INTERVAL: Duration = Duration::from_millis(10);
const MAX_POLL_INTERVAL: Duration = Duration::from_millis(250);
/// If a step ends later than this, the rest of the schedule moves. Otherwise the next faults would be short or empty.
const MAX_LATENESS: Duration = Duration::from_millis(500);

/// The error of a command that found nothing to act on, such as a kill of a server that has exited. The fault is not confirmed, but
/// has not failed.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct NoEffect(pub String);

/// Where an event has happened.
pub struct EventSource {
    /// A fault may hit it instead of its own targets.
    pub node: NodeId,
    /// For the history, such as `before rename of dump.rdb`.
    pub place: Option<String>,
    /// For a [site](crate::Site): an event that hits the same one, even after an edit has added others before it.
    pub pinned: Option<Event>,
}

impl EventSource {
    /// `n2 was just before rename of dump.rdb`
    #[must_use]
    pub fn describe(&self, event: &Event) -> String {
        let place = self.place.as_ref().map(|place| format!(" {place}")).unwrap_or_default();
        format!("{} {}{place}", self.node, event.describe())
    }
}

impl From<NodeId> for EventSource {
    fn from(node: NodeId) -> Self {
        Self { node, place: None, pinned: None }
    }
}

/// The reason why a command failed.
pub type InjectError = Box<dyn std::error::Error + Send + Sync>;

/// Injects faults into a real cluster. Calls may block for some seconds.
pub trait FaultInjector: Send + Sync + 'static {
    /// Carries out a command, and waits until it has taken effect. Returns a description for the history: `n3 drops n1, n2`.
    ///
    /// # Errors
    /// The command failed, or this environment does not support it.
    fn apply(&self, command: &FaultCommand) -> Result<String, InjectError>;

    /// The counter that [confirms](Confirmation) this fault, such as the packets that were ever dropped on its links; `None` if
    /// there is none.
    fn counter(&self, _fault: &Fault, _targets: &Targets) -> Option<u64> {
        None
    }
}

/// Returns the effect that a fault has had on clients since the given time.
pub type EffectObserver = Box<dyn Fn(&ActiveFault, Instant) -> Effect + Send + Sync>;

/// Returns why a fault that is about to start can't test anything, such as `n2 was still starting`.
type TargetCheck<'c> = Box<dyn Fn(&ActiveFault) -> Option<String> + 'c>;

/// Runs a schedule on a real cluster: starts and ends each fault at its time, and records its effect.
pub struct Nemesis<'c> {
    schedule: Schedule,
    nodes: u16,
    executor: Executor,
    injector: Arc<dyn FaultInjector>,
    recorder: Arc<Recorder>,
    current: watch::Sender<String>,
    delay: watch::Sender<Duration>,
    pending: watch::Sender<usize>,
    /// For each active fault whose commands have succeeded.
    baselines: BTreeMap<u64, Baseline>,
    observer: EffectObserver,
    target_check: TargetCheck<'c>,
    stall_check: Option<&'c dyn StallCheck>,
    quiet: QuietPeriods,
    exclusions: Exclusions,
}

/// What the evidence for a fault is compared with.
#[derive(Clone)]
struct Baseline {
    /// Since when the state of the nodes is certain.
    since: Instant,
    /// If a counter confirms the fault: its value before the fault started.
    counter: Option<u64>,
    /// Why the fault does not count, whatever its effect.
    objection: Option<String>,
}

impl<'c> Nemesis<'c> {
    /// A nemesis for a cluster of `nodes` nodes. In the history, the number of a fault is its index in the schedule.
    #[must_use]
    pub fn new(schedule: Schedule, nodes: u16, injector: Arc<dyn FaultInjector>, recorder: Arc<Recorder>) -> Self {
        Self {
            executor: Executor::new(&schedule, nodes).allowing_overlaps(),
            schedule,
            nodes,
            injector,
            recorder,
            current: watch::channel(String::new()).0,
            delay: watch::channel(Duration::ZERO).0,
            pending: watch::channel(0).0,
            baselines: BTreeMap::new(),
            observer: Box::new(|_, _| Effect::Observed(String::new())),
            target_check: Box::new(|_| None),
            stall_check: None,
            quiet: QuietPeriods::default(),
            exclusions: Exclusions::default(),
        }
    }

    /// Lets an observer of the clients confirm faults. Without one, a fault is confirmed when its commands succeed. A counter of
    /// the injector takes precedence.
    #[must_use]
    pub fn with_observer(self, observer: EffectObserver) -> Self {
        Self { observer, ..self }
    }

    /// `check` is called just before each fault. If it returns a reason, the fault is still injected, but never confirmed.
    #[must_use]
    pub fn with_target_check(self, check: impl Fn(&ActiveFault) -> Option<String> + 'c) -> Self {
        Self { target_check: Box::new(check), ..self }
    }

    /// Lets `check` postpone each restart that could hide a stall.
    #[must_use]
    pub fn with_stall_check(self, check: &'c dyn StallCheck) -> Self {
        Self { stall_check: Some(check), ..self }
    }

    /// Lets programs pause the faults. The caller must [follow](QuietPeriods::follow) the periods.
    #[must_use]
    pub fn with_quiet_periods(self, quiet: QuietPeriods) -> Self {
        Self { quiet, ..self }
    }

    /// Faults leave out the excluded nodes. A fault that has no other target is skipped.
    #[must_use]
    pub fn with_exclusions(self, exclusions: Exclusions) -> Self {
        Self { exclusions, ..self }
    }

    /// A description of the active faults for a progress display; empty if there are none.
    #[must_use]
    pub fn current(&self) -> watch::Receiver<String> {
        self.current.subscribe()
    }

    /// How far the schedule has moved, because commands took long.
    #[must_use]
    pub fn delay(&self) -> watch::Receiver<Duration> {
        self.delay.subscribe()
    }

    /// The number of faults that wait for their event, or have waited for it and are still active.
    #[must_use]
    pub fn pending(&self) -> watch::Receiver<usize> {
        self.pending.subscribe()
    }

    /// Runs the schedule until its end, or until `stop` is ready. Afterwards no fault is active, unless an error is returned.
    ///
    /// `leader` returns the current leader. It is called when a fault that targets the leader begins. If it takes longer than half a
    /// second, the fault uses its randomly chosen replacement.
    ///
    /// `watch` begins to watch for an event. It gets the nodes of the fault that waits, or `None` if the fault will hit the node of the
    /// event. Such faults take turns: the next one waits when the one before has ended.
    ///
    /// # Errors
    /// [`NemesisError`] if a fault can't be ended. A fault that can't be *started* is only recorded as failed.
    pub async fn run<'a, L, F>(
        mut self,
        leader: L,
        watch: impl Fn(&Event, Option<Targets>) -> EventPoll<'a>,
        stop: impl Future<Output = ()>,
    ) -> Result<Summary, NemesisError>
    where
        L: Fn() -> F,
        F: Future<Output = Option<NodeId>>,
    {
        let started_at = tokio::time::Instant::now();
        let delay = self.delay();
        let quiet = self.quiet.clone();
        let origin = || started_at + *delay.borrow() + quiet.total();
        let mut stop = std::pin::pin!(stop);
        let mut waiting = VecDeque::new();
        let mut poll = None;
        let mut triggered = None;
        // The last fault whose pacing is over.
        let mut paced = None;
        let mut first_error = self.keep_quiet().await;
        while first_error.is_ok() && (self.executor.next_step_ms().is_some() || !waiting.is_empty()) {
            let is_triggered_active = triggered.is_some_and(|number| self.executor.active(number).is_some());
            self.pending.send_replace(waiting.len() + usize::from(is_triggered_active));
            let is_turn = poll.is_none() && !is_triggered_active;
            if let Some(entry) = waiting.front().filter(|_| is_turn).and_then(|number| self.schedule.entry(*number))
                && let Some(trigger) = &entry.when
            {
                let kind = entry.fault.kind();
                let mut targets = entry.fault.targets(leader_for(&entry.fault, &leader).await, self.nodes);
                targets.nodes.retain(|node| self.exclusions.allows(kind, *node));
                let pacing_ms = trigger.pacing_ms.filter(|_| paced != waiting.front().copied());
                let event = if pacing_ms.is_some() { &Event::Serving } else { &trigger.event };
                let sources =
                    if trigger.hits_source { self.exclusions.allowed_targets(kind, self.nodes) } else { Some(targets) };
                let timeout = pacing_ms.or(trigger.timeout_ms).map_or(Duration::MAX, Duration::from_millis);
                poll = Some(EventWait::new(event, watch(event, sources), timeout, pacing_ms.is_some()));
            }
            let next_check = self.next_check();
            let next_step = self.executor.next_step_ms().map(|at_ms| origin() + Duration::from_millis(at_ms));
            tokio::select! {
                biased;
                () = &mut stop => break,
                () = quiet.wanted() => {
                    // The wait may keep a node at a breakpoint. It starts again afterwards.
                    poll = None;
                    first_error = self.keep_quiet().await;
                }
                () = sleep_until(next_step.unwrap_or(started_at)), if next_step.is_some() => {
                    let Some(Step { kind, fault: number, at_ms }) = self.executor.next_step() else { continue };
                    if kind == StepKind::Begin && self.schedule.entry(number).is_some_and(|entry| entry.when.is_some()) {
                        waiting.push_back(number);
                        continue;
                    }
                    first_error = self.check_for_stall(number, kind, &mut poll).await.map(drop);
                    match kind {
                        StepKind::Begin => self.start(number, None, &leader).await,
                        StepKind::End => first_error = first_error.and(self.end(number).await),
                    }
                    let due = origin() + Duration::from_millis(at_ms);
                    let lateness = Some(due.elapsed()).filter(|lateness| *lateness > MAX_LATENESS);
                    self.delay.send_modify(|delay| *delay += lateness.unwrap_or_default());
                    // An event during a slow command is over by now.
                    poll = poll.filter(|_| lateness.is_none());
                }
                source = next_event(&mut poll) => {
                    if poll.take_if(|wait| wait.is_pacing).is_some() {
                        paced = waiting.front().copied();
                        continue;
                    }
                    let Some(number) = waiting.pop_front() else { continue };
                    let healed = self.check_for_stall(number, StepKind::Begin, &mut poll).await;
                    // After a wait for responses, the event is over.
                    let source = if matches!(healed, Ok(false)) { source } else { None };
                    first_error = healed.map(drop);
                    self.start(number, source, &leader).await;
                    let at_ms = origin().elapsed().as_millis() as u64 + self.schedule.entry(number).map_or(0, |entry| entry.duration_ms);
                    self.executor.insert(Step { at_ms, kind: StepKind::End, fault: number });
                    (poll, triggered) = (None, Some(number));
                }
                () = sleep(next_check.unwrap_or_default()), if next_check.is_some() => self.check_effects().await,
            }
        }
        drop(poll);
        first_error = first_error.and(self.finish().await);
        first_error.map(|()| self.executor.into_summary())
    }

    /// `source` is the node of the event that the fault has waited for.
    async fn start<F: Future<Output = Option<NodeId>>>(
        &mut self,
        number: u64,
        source: Option<EventSource>,
        leader: impl Fn() -> F,
    ) {
        let Some(entry) = self.schedule.entry(number) else { return };
        let trigger = entry.when.as_ref().zip(source.as_ref());
        let at_source = trigger
            .filter(|(trigger, _)| trigger.hits_source)
            .and_then(|(_, source)| entry.fault.for_nodes(source.node.into(), self.nodes));
        let fault = at_source.as_ref().unwrap_or(&entry.fault);
        let leader = leader_for(fault, leader).await;
        let restricted = self.exclusions.restrict(fault, leader, self.nodes);
        // The time for faults may have ended in the middle of a quiet period.
        let Some(fault) = restricted.filter(|_| !self.quiet.forbids_faults()) else {
            // The stall check may already expect this fault.
            self.report_faults();
            return;
        };
        // That a node serves is nothing special.
        let cause = trigger.filter(|(trigger, _)| trigger.event != Event::Serving);
        let remark = cause.map(|(trigger, source)| format!(", when {}", source.describe(&trigger.event)));
        // A cluster need not accept requests during other faults.
        let may_fail = fault.kind().info().needs_working_cluster && self.executor.has_active_faults();
        let commands = self.executor.start(number, &fault, leader, &remark.unwrap_or_default());
        self.report_faults();
        self.record();
        if let Some(commands) = commands {
            let objection = self.executor.active(number).and_then(|active| (self.target_check)(active));
            let counter = self.counter(number).await;
            let resumes_nodes = self.shuts_down_paused_node(&commands);
            if resumes_nodes {
                self.check_effects().await;
            }
            let result = self.apply(commands, Err).await;
            if resumes_nodes {
                self.renew_baselines();
            }
            match result {
                Err(error) if may_fail || error.is::<NoEffect>() => {
                    self.executor.observe(number, Effect::Missing(error.to_string()))
                }
                Err(error) => self.executor.started(number, Err(error.to_string())),
                Ok(description) => {
                    self.baselines.insert(number, Baseline { since: Instant::now(), counter, objection });
                    self.executor.started(number, Ok(description));
                }
            }
            self.check_effects().await;
        }
        self.current.send_replace(self.executor.describe());
    }

    async fn end(&mut self, number: u64) -> Result<(), NemesisError> {
        self.check_effects().await;
        let Some(ending) = self.executor.end(number) else { return Ok(()) };
        self.record();
        // A command without effect must not skip those that restart a node.
        let go_on = |error: InjectError| if error.is::<NoEffect>() { Ok(error.to_string()) } else { Err(error) };
        let result = self.apply(ending.commands.clone(), go_on).await.map_err(|error| error.to_string());
        self.baselines.remove(&number);
        // The commands may have started a node, and paused it again for another fault.
        self.renew_baselines();
        let ended = self.executor.ended(ending, result);
        self.report_faults();
        self.record();
        self.current.send_replace(self.executor.describe());
        ended
    }

    /// A shutdown resumes a paused node, which may then respond until it has ended.
    fn shuts_down_paused_node(&self, commands: &[FaultCommand]) -> bool {
        let paused = self.executor.active_faults().nodes_in(&[NodeState::Paused]);
        commands.iter().any(|command| matches!(command, FaultCommand::Stop(nodes) if !nodes.is_disjoint(&paused)))
    }

    /// What clients have seen so far no longer counts for or against the active faults.
    fn renew_baselines(&mut self) {
        self.baselines.values_mut().for_each(|baseline| baseline.since = Instant::now());
    }

    /// Carries out the commands in order, until one fails and `recover` returns its error.
    async fn apply(
        &self,
        commands: Vec<FaultCommand>,
        recover: fn(InjectError) -> Result<String, InjectError>,
    ) -> Result<String, InjectError> {
        let injector = Arc::clone(&self.injector);
        let apply = move || {
            commands.iter().map(|command| injector.apply(command).or_else(recover)).collect::<Result<Vec<_>, _>>()
        };
        let results = spawn_blocking(apply).await.unwrap_or_else(|panic| Err(panic.into()));
        results.map(|descriptions| descriptions.join("; "))
    }

    /// How long to wait before the next check; `None` if no fault waits for its confirmation.
    #[must_use]
    pub fn next_check(&self) -> Option<Duration> {
        let is_waiting = |number| {
            self.executor.active(number).is_some_and(|active| matches!(active.effect, Some(Effect::Missing(_))))
        };
        let waiting =
            self.baselines.iter().filter(|(number, baseline)| baseline.objection.is_none() && is_waiting(**number));
        waiting.map(|(_, baseline)| baseline.since.elapsed().clamp(MIN_POLL_INTERVAL, MAX_POLL_INTERVAL)).min()
    }

    /// Checks all active faults, and records those that are confirmed or contradicted now.
    pub async fn check_effects(&mut self) {
        for (number, baseline) in self.baselines.clone() {
            let Some(active) = self.executor.active(number) else { continue };
            let effect = match (&active.effect, baseline.counter.zip(counter_texts(&active.fault))) {
                (Some(Effect::Contradicted(_)), _) | (Some(Effect::Observed(_)), Some(_)) => continue,
                (_, Some((before, (counted, missing)))) => match self.counter(number).await {
                    Some(now) if now > before => Effect::Observed(format!("{counted} so far: {}", now - before)),
                    _ => Effect::Missing(missing.into()),
                },
                (_, None) => (self.observer)(active, baseline.since),
            };
            let effect = match (effect, baseline.objection) {
                (Effect::Observed(_), Some(objection)) => Effect::Missing(objection),
                (effect, _) => effect,
            };
            self.executor.observe(number, effect);
        }
        self.record();
    }

    /// The counter that confirms a fault, if there is one.
    async fn counter(&self, number: u64) -> Option<u64> {
        let ActiveFault { fault, targets, .. } = self.executor.active(number)?;
        counter_texts(fault)?;
        let injector = Arc::clone(&self.injector);
        let fault = fault.clone();
        let targets = targets.clone();
        spawn_blocking(move || injector.counter(&fault, &targets)).await.ok().flatten()
    }

    fn record(&mut self) {
        for FaultEvent { number, kind, phase, detail, targets } in self.executor.take_events() {
            match phase {
                FaultPhase::Begin => self.recorder.fault_begins(number, kind.name(), &detail, targets),
                _ => self.recorder.nemesis(number, kind.name(), phase, &detail),
            };
        }
    }
}

/// What the counter of a fault counts, and what it means if it does not rise; `None` for a fault without a counter.
fn counter_texts(fault: &Fault) -> Option<(&'static str, &'static str)> {
    match fault.kind().info().confirmation {
        Confirmation::DroppedPackets => Some(("packets dropped", "no packet of the servers was dropped")),
        Confirmation::Counter { counted, missing } => Some((counted, missing)),
        Confirmation::Commands | Confirmation::NoResponses { .. } => None,
    }
}

async fn leader_for<F: Future<Output = Option<NodeId>>>(fault: &Fault, leader: impl Fn() -> F) -> Option<NodeId> {
    if fault.wants_leader() { timeout(LEADER_DEADLINE, leader()).await.ok().flatten() } else { None }
}

#[cfg(test)]
mod tests;
