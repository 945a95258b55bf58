//! Plays the [rounds](rashomon_nemesis::rounds) of a plan: one task injects faults, sends requests and waits for their results.

mod faults;
mod majority;
mod nodes;
mod requests;
mod waits;
mod writes;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Result;
use rashomon_core::{NodeId, Time};
use rashomon_nemesis::rounds::{Delay, Gate, NodeName, Round, RoundStep};
use rashomon_nemesis::{EventPoll, Nemesis};
use rashomon_system::{Plan, PlayedRound, StalledMajority, StepIndex};
use tokio::time::Instant;

use crate::clients::Stop;
use crate::context::Run;
use waits::{Failovers, ReachedEvent};
use writes::Writes;

/// What the rounds add to the observations of a run.
#[derive(Default)]
pub(crate) struct RoundLog {
    pub(crate) rounds: Vec<PlayedRound>,
    pub(crate) stalled_majority: Option<StalledMajority>,
    /// The time limit waits meanwhile, because the end of the faults would hide the stall.
    pub(crate) is_confirming_stall: bool,
}

impl RoundLog {
    /// Adds the steps whose results have only come after their round.
    pub(crate) fn add_missed_steps(&mut self, plan: &Plan, steps: &[StepIndex]) {
        for step in steps {
            if let Some(round) = self.rounds.get_mut(step.round) {
                miss(plan, round, *step);
            }
        }
    }
}

fn miss(plan: &Plan, round: &mut PlayedRound, step: StepIndex) {
    round.missed_steps.insert(step.step);
    round.is_complete &= !plan.requires(step);
}

fn changes_faults(step: &RoundStep) -> bool {
    use RoundStep::{Gate, Heal, Inject, Link, Restore};
    matches!(step, Inject { .. } | Restore { .. } | Gate { .. } | Link { .. } | Heal)
}

pub(crate) struct Player<'a> {
    run: &'a Run<'a>,
    nemesis: Nemesis<'a>,
    /// Requested at the time limit, by Ctrl-C, and when further rounds would show nothing.
    end: &'a Stop,
    voters: Vec<NodeId>,
    /// Replaced voters that may still be joining. Nothing shows when they have done so.
    unconfirmed_voters: BTreeSet<NodeId>,
    /// The nodes that the current round has picked.
    names: BTreeMap<NodeName, NodeId>,
    /// The last gate of each node, with the number of its fault. The nemesis may have ended that fault to check for a stall.
    gates: BTreeMap<NodeId, (Gate, u64)>,
    /// The links that were closed, each with the number of its fault.
    links: BTreeMap<BTreeSet<NodeId>, u64>,
    /// By number: the other faults, each with its node. `None` stands for all nodes.
    injected: BTreeMap<u64, Option<NodeId>>,
    /// Whether a fault has destroyed data, so that a running node may be of no use.
    has_lasting_faults: bool,
    /// The leader, until the next step that does more than pick a node.
    probed_leader: Option<NodeId>,
    /// The node that served the last awaited request.
    responder: Option<NodeId>,
    /// Whether no fault has started or ended since then.
    is_settled: bool,
    has_written: bool,
    has_undelivered_requests: bool,
    /// If the next step sleeps for a fixed time: that time. Otherwise zero.
    next_pause: Duration,
    failovers: Failovers,
    /// Set by the previous step.
    reached_event: Option<ReachedEvent<'a>>,
    /// The wait of the next step, if it must see what the current one starts.
    early_wait: Option<EventPoll<'a>>,
    /// When the nemesis last looked for the effects of its faults.
    checked_at: Instant,
    current: PlayedRound,
    current_step: StepIndex,
}

impl<'a> Player<'a> {
    pub(crate) fn new(run: &'a Run<'a>, nemesis: Nemesis<'a>, end: &'a Stop) -> Self {
        Self {
            run,
            nemesis,
            end,
            voters: run.plan.voters(),
            unconfirmed_voters: BTreeSet::new(),
            names: BTreeMap::new(),
            gates: BTreeMap::new(),
            links: BTreeMap::new(),
            injected: BTreeMap::new(),
            has_lasting_faults: false,
            probed_leader: None,
            responder: None,
            is_settled: false,
            has_written: false,
            has_undelivered_requests: false,
            next_pause: Duration::ZERO,
            failovers: Failovers::new(Duration::from_millis(run.plan.default_failover_ms())),
            reached_event: None,
            early_wait: None,
            checked_at: Instant::now(),
            current: PlayedRound::default(),
            current_step: StepIndex::default(),
        }
    }

    /// Afterwards no fault is active, and the clients send requests at the rate of the plan.
    pub(crate) async fn play(mut self) -> Result<()> {
        self.run.watch.poll_on_demand(true);
        let played = self.play_rounds().await;
        self.deliver_requests().await;
        self.reached_event = None;
        self.early_wait = None;
        self.run.watch.poll_on_demand(false);
        self.run.workload.dispatcher.set_steady_load(true);
        let healed = self.nemesis.finish().await;
        self.end.request();
        played.and(healed.map_err(Into::into))
    }

    async fn play_rounds(&mut self) -> Result<()> {
        self.nemesis.keep_quiet().await?;
        for (index, round) in self.run.plan.rounds().iter().enumerate() {
            if self.is_over() {
                break;
            }
            self.names.clear();
            self.current = PlayedRound { started_at: self.now(), is_complete: true, ..PlayedRound::default() };
            self.current_step.round = index;
            let played = self.play_round(round).await;
            self.current.is_complete &= played.is_ok() && !self.is_over();
            self.run.round_log.borrow_mut().rounds.push(std::mem::take(&mut self.current));
            played?;
        }
        Ok(())
    }

    async fn play_round(&mut self, round: &Round) -> Result<()> {
        for (index, step) in round.steps.iter().enumerate() {
            self.grant_quiet_period().await?;
            if self.end.is_requested() {
                break;
            }
            // A wait for an event must begin before the requests can cause it.
            if !matches!(step, RoundStep::AwaitEvent { .. }) {
                self.deliver_requests().await;
            }
            self.current_step.step = index;
            if changes_faults(step) {
                self.run.workload.dispatcher.set_last_fault_step(self.current_step);
            }
            if !matches!(step, RoundStep::Pick { .. }) {
                self.probed_leader = None;
            }
            self.next_pause = match round.steps.get(index + 1) {
                Some(RoundStep::Sleep { time: Delay::Ms(ms) }) => Duration::from_millis((*ms).into()),
                _ => Duration::ZERO,
            };
            // Dropping it lets the node go on.
            let mut reached = self.reached_event.take_if(|_| !step.picks_source());
            // A node has only one breakpoint.
            if reached.is_none() {
                self.begin_early_wait(step, round.steps.get(index + 1));
            }
            match step.node().map(|name| self.names.get(name).copied()) {
                None => self.take_step(round, step, &mut reached).await?,
                Some(Some(node)) => self.take_step_at(node, round, step, &mut reached).await?,
                Some(None) => {}
            }
        }
        Ok(())
    }

    /// Takes a step that needs no picked node.
    async fn take_step(
        &mut self,
        round: &Round,
        step: &RoundStep,
        reached: &mut Option<ReachedEvent<'_>>,
    ) -> Result<()> {
        match step {
            RoundStep::Pick { node, choice, except } => self.pick(round, node, *choice, except.as_ref()).await,
            RoundStep::SteadyLoad { on } => _ = self.run.workload.dispatcher.set_steady_load(*on),
            RoundStep::AwaitSuccesses { request, count, timeout, .. } => match timeout {
                Some(timeout) => self.try_successes(*request, *count, *timeout).await?,
                None => self.await_successes(*request, *count).await?,
            },
            RoundStep::AwaitEvent { event, timeout, writes, .. } => {
                // A node has only one breakpoint.
                *reached = None;
                self.await_event(event, None, *timeout, Writes::new(round, *writes)).await;
            }
            RoundStep::Sleep { time } => self.sleep(self.failovers.duration_of(*time)).await,
            RoundStep::Inject { .. } => self.inject(round, step, None, reached).await?,
            RoundStep::Heal => self.heal().await?,
            RoundStep::FirstStart => self.start_for_first_time()?,
            _ => unreachable!("the other steps have a node"),
        }
        Ok(())
    }

    async fn take_step_at(
        &mut self,
        node: NodeId,
        round: &Round,
        step: &RoundStep,
        reached: &mut Option<ReachedEvent<'_>>,
    ) -> Result<()> {
        match step {
            RoundStep::Send { request, count, .. } => self.send(*request, node, *count).await,
            RoundStep::AwaitEvent { event, timeout, writes, .. } => {
                // A node has only one breakpoint.
                *reached = None;
                self.await_event(event, Some(node), *timeout, Writes::new(round, *writes)).await;
            }
            RoundStep::Inject { .. } => self.inject(round, step, Some(node), reached).await?,
            RoundStep::Restore { .. } => self.restore(node).await?,
            RoundStep::Gate { gate, .. } => self.set_gate(round, step, node, *gate).await?,
            RoundStep::Link { peer, open, .. } => self.set_link(node, peer, *open).await?,
            RoundStep::PassMessage { .. } => self.pass_message(node)?,
            RoundStep::DropMessages { .. } => self.drop_messages(node)?,
            _ => unreachable!("the other steps have no node"),
        }
        Ok(())
    }

    fn miss_current_step(&mut self) {
        miss(self.run.plan, &mut self.current, self.current_step);
    }

    /// After a crash, the verdict is certain.
    fn is_over(&self) -> bool {
        self.end.is_requested() || self.run.is_broken()
    }

    fn now(&self) -> Time {
        self.run.workload.recorder().now()
    }

    /// Describes a step for the report.
    fn log(&mut self, description: String) {
        let now = self.now();
        self.current.steps.push((now, description));
    }
}
