//! The steps that send requests.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Result;
use rashomon_core::{NodeId, Time, counted};
use rashomon_nemesis::rounds::{Delay, Gate, Request};
use tokio::sync::broadcast;
use tokio::time::{Instant, sleep, timeout_at};

use super::Player;
use crate::clients::{Completion, Order};
use crate::liveness::message_loops::MessageCounter;

/// The time in which a request reaches its node.
const DELIVERY_TIME: Duration = Duration::from_millis(5);
/// An absent node keeps this many clients for the time of its return. Further requests are given up soon.
const RESERVED_CLIENTS: usize = 3;
const SHORT_TIMEOUT: Duration = Duration::from_millis(15);
/// The other requests stay open for this many failovers, because a node may respond to them when it returns.
const OPEN_FAILOVERS: u32 = 3;
/// Without a promise, the connected nodes get this many times the default duration of a fault.
const AWAITED_FAILOVERS: u32 = 4;
/// A wait is checked this many times during a failover, and less often the longer it lasts.
const POLLS_PER_FAILOVER: u32 = 16;

/// The wait for one success.
pub(super) struct Wait {
    request: Request,
    started: Instant,
    pub(super) started_at: Time,
    results: broadcast::Receiver<Completion>,
    /// The connected nodes that have clients, each with its last request.
    attempts: BTreeMap<NodeId, Option<Attempt>>,
    /// The nodes whose next request stays open until the end of the wait.
    long_request_nodes: BTreeSet<NodeId>,
    counter: Option<MessageCounter>,
    /// The messages between the connected nodes during this wait.
    pub(super) messages: Option<u64>,
    /// The number of message loops before this wait.
    earlier_loops: u64,
    earlier_repetitions: u64,
    pub(super) has_loop: bool,
    pub(super) errors: u64,
    pub(super) last_error: String,
}

#[derive(Clone, Copy)]
struct Attempt {
    sent: Instant,
    /// The messages between the connected nodes until then. `None` if the node may serve without any.
    messages: Option<u64>,
    is_open: bool,
}

impl Attempt {
    /// A node that has received no message since would only reject the request again.
    fn is_worth_repeating(self, messages: Option<u64>, failover: Duration) -> bool {
        let has_news = self.messages.is_none() || self.messages != messages;
        let pause = match (has_news, self.is_open) {
            (true, false) => Duration::ZERO,
            // A follower may have forwarded it to the old leader.
            (true, true) => failover / 3,
            (false, _) => failover * 2,
        };
        self.sent.elapsed() >= pause
    }
}

impl Wait {
    /// The node of the first success before the deadline.
    async fn next_success(&mut self, deadline: Instant) -> Option<NodeId> {
        loop {
            let Ok(result) = timeout_at(deadline, self.results.recv()).await.ok()? else { continue };
            let is_awaited = result.is_write || self.request == Request::Read;
            let Some(attempt) = self.attempts.get_mut(&result.node) else { continue };
            if result.sent_at < self.started_at {
                continue;
            }
            if let Some(attempt) = attempt {
                attempt.is_open = false;
                if !result.was_sent || result.error.is_none() {
                    attempt.messages = None;
                }
            }
            match result.error {
                None if is_awaited => return Some(result.node),
                None => {}
                Some(error) => {
                    self.errors += 1;
                    self.last_error = error;
                }
            }
        }
    }
}

impl Player<'_> {
    pub(super) async fn send(&mut self, request: Request, node: NodeId, count: u16) {
        let dispatcher = &self.run.workload.dispatcher;
        let started_at = self.now();
        let plan = self.run.plan;
        let step = (!self.is_halted(node)).then_some(self.current_step);
        // A regression test needs its requests, even if the server starts more slowly than before.
        let is_required = plan.requires(self.current_step);
        let reconnect_time = if is_required { plan.system.info().ready_deadline } else { Duration::ZERO };
        let mut sent = 0;
        for _ in 0..count {
            let is_client_reserved = self.is_absent(node) && dispatcher.idle_clients(node) <= RESERVED_CLIENTS;
            let timeout = match sent {
                _ if !is_client_reserved => self.timeout(self.failovers.median() * OPEN_FAILOVERS),
                // No step needs this client before the pause ends.
                0 => SHORT_TIMEOUT.max(self.next_pause),
                _ => SHORT_TIMEOUT,
            };
            if self.end.is_requested() || !dispatcher.send(node, Order { request, timeout, step, reconnect_time }) {
                break;
            }
            sent += 1;
            if timeout == SHORT_TIMEOUT {
                sleep(SHORT_TIMEOUT + DELIVERY_TIME).await;
            }
        }
        if sent > 0 {
            self.current.steps.push((started_at, format!("send {} to {node}", counted(sent, request.name()))));
            self.has_undelivered_requests = true;
        } else if step.is_some() && dispatcher.needs_orders(node) {
            self.miss_current_step();
        }
    }

    /// Lets the requests of the last step reach their node.
    pub(super) async fn deliver_requests(&mut self) {
        if std::mem::take(&mut self.has_undelivered_requests) {
            sleep(DELIVERY_TIME).await;
        }
        let dispatcher = &self.run.workload.dispatcher;
        // After the last poll that has seen a client wait, its new request needs the whole time again.
        let mut was_reconnecting = false;
        while (was_reconnecting || dispatcher.has_reconnecting_clients()) && !self.end.is_requested() {
            was_reconnecting = dispatcher.has_reconnecting_clients();
            sleep(DELIVERY_TIME).await;
        }
    }

    pub(super) async fn await_successes(&mut self, request: Request, count: u16) -> Result<()> {
        for _ in 0..count {
            if !self.await_success(request).await? {
                return self.handle_outage().await;
            }
        }
        if let Some(node) = self.responder {
            self.log(format!("{node} served {}", counted(count.into(), request.name())));
        }
        Ok(())
    }

    pub(super) async fn try_successes(&mut self, request: Request, count: u16, timeout: Delay) -> Result<()> {
        let limit = self.failovers.duration_of(timeout);
        for _ in 0..count {
            if !self.serve(&mut self.start_wait(request)?, limit).await? {
                self.miss_current_step();
                break;
            }
        }
        Ok(())
    }

    /// Returns whether the request has succeeded.
    async fn await_success(&mut self, request: Request) -> Result<bool> {
        let expected_time = self.failovers.assumed * AWAITED_FAILOVERS;
        let mut wait = self.start_wait(request)?;
        if self.serve(&mut wait, expected_time).await? {
            return Ok(true);
        }
        if !self.must_serve() {
            return Ok(false);
        }
        if request == Request::Write {
            return self.await_promised_write(wait).await;
        }
        // The promise is only about writes.
        if !self.await_promised_write(self.start_wait(Request::Write)?).await? {
            return Ok(false);
        }
        self.serve(&mut self.start_wait(request)?, expected_time).await
    }

    /// Continues a wait for another `ready_s`. Returns whether a write has succeeded, and reports the stall otherwise.
    async fn await_promised_write(&mut self, mut wait: Wait) -> Result<bool> {
        let run = self.run;
        run.round_log.borrow_mut().is_confirming_stall = true;
        self.end_delays().await?;
        // A single write may take almost all of that time.
        wait.long_request_nodes = wait.attempts.keys().copied().collect();
        wait.attempts.values_mut().for_each(|attempt| *attempt = None);
        let limit = wait.started.elapsed() + run.plan.system.info().ready_deadline;
        let mut has_succeeded = self.serve(&mut wait, limit).await?;
        if !has_succeeded && !self.is_livelocked(&wait) {
            // The last requests may have been lost long before the cluster has recovered. Their clients are free by now.
            let limit = self.timeout(Duration::ZERO) + self.failovers.assumed;
            has_succeeded = self.serve(&mut self.start_wait(Request::Write)?, limit).await?;
            // With a long deadline, the earlier requests have only ended now.
            has_succeeded |= wait.next_success(Instant::now()).await.is_some();
        }
        run.round_log.borrow_mut().is_confirming_stall = false;
        if has_succeeded {
            self.log("a write succeeded after a long wait".into());
        } else {
            self.report_stalled_majority(wait);
        }
        Ok(has_succeeded)
    }

    /// The connected nodes have not served an awaited request.
    async fn handle_outage(&mut self) -> Result<()> {
        let ready_deadline = self.run.plan.system.info().ready_deadline;
        self.miss_current_step();
        if self.is_over() {
            self.end.request();
            return Ok(());
        }
        self.log("the connected nodes serve nothing".into());
        // The next fault could hide a stall. With a steady load and without faults, the liveness rule decides.
        self.heal().await?;
        let had_steady_load = self.run.workload.dispatcher.set_steady_load(true);
        let mut wait = self.start_wait(Request::Write)?;
        let is_proven = self.run.skips_liveness_proofs();
        let limit = if is_proven { self.failovers.assumed * AWAITED_FAILOVERS } else { ready_deadline };
        if !self.serve(&mut wait, limit).await? {
            self.run.is_stalled.set(is_proven);
            self.end.request();
        }
        self.run.workload.dispatcher.set_steady_load(had_steady_load);
        Ok(())
    }

    fn start_wait(&self, request: Request) -> Result<Wait> {
        let connected = self.connected();
        let client_nodes = self.run.plan.layout().client_nodes;
        let counter = MessageCounter::start(&connected)?;
        Ok(Wait {
            request,
            started: Instant::now(),
            started_at: self.now(),
            results: self.run.workload.dispatcher.subscribe(),
            attempts: client_nodes
                .into_iter()
                .filter(|node| connected.contains(node))
                .map(|node| (node, None))
                .collect(),
            messages: counter.as_ref().map(|_| 0),
            long_request_nodes: BTreeSet::new(),
            counter,
            earlier_loops: self.run.message_loops.get(),
            earlier_repetitions: self.run.repeated_messages.get(),
            has_loop: false,
            errors: 0,
            last_error: String::new(),
        })
    }

    /// Repeats the request until it succeeds, or until the wait has lasted for `limit`. Returns whether it has succeeded.
    async fn serve(&mut self, wait: &mut Wait, limit: Duration) -> Result<bool> {
        let failover = self.failovers.median();
        let mut passed_at = Instant::now();
        loop {
            // The awaited request may be a test command that waits for its quiet period.
            let paused_at = Instant::now();
            self.grant_quiet_period().await?;
            wait.started += paused_at.elapsed();
            self.repeat_request(wait, limit);
            let pause = failover.max(wait.started.elapsed()) / POLLS_PER_FAILOVER;
            if let Some(node) = wait.next_success(Instant::now() + pause).await {
                if !self.is_settled {
                    self.failovers.add(wait.started.elapsed());
                }
                self.responder = Some(node);
                self.is_settled = true;
                self.has_written |= wait.request == Request::Write;
                return Ok(true);
            }
            if wait.started.elapsed() >= limit || self.is_over() {
                return Ok(false);
            }
            wait.messages = wait.counter.as_ref().map(MessageCounter::read).transpose()?;
            let is_livelocked = self.is_livelocked(wait);
            if !wait.has_loop && (is_livelocked || self.run.message_loops.get() > wait.earlier_loops) {
                wait.has_loop = true;
                self.log("the connected nodes exchange messages without end".into());
            }
            if is_livelocked {
                return Ok(false);
            }
            if passed_at.elapsed() >= failover / 2 {
                passed_at = Instant::now();
                let lagging = self.gates.keys().copied().filter(|node| self.gate_of(*node) == Gate::Lagging);
                Vec::from_iter(lagging).into_iter().try_for_each(|node| self.pass_message(node))?;
            }
            self.check_effects().await;
        }
    }

    /// Whether the verdict is certain. Each further second of such a wait would cost about as much processor time.
    fn is_livelocked(&self, wait: &Wait) -> bool {
        let is_overdue = wait.errors > 0 && wait.started.elapsed() >= self.failovers.assumed;
        is_overdue && self.run.has_endless_messages(wait.earlier_repetitions) && self.must_serve()
    }

    fn repeat_request(&self, wait: &mut Wait, limit: Duration) {
        let failover = self.failovers.median();
        let is_first = wait.attempts.values().all(Option::is_none) && wait.started.elapsed() < DELIVERY_TIME;
        let only_node = if is_first && self.is_settled { self.responder } else { None };
        // A slow server must get its chance, so the timeout grows. But the next wait needs the clients again.
        let elapsed = wait.started.elapsed();
        let remaining = limit.saturating_sub(elapsed);
        let messages = wait.messages;
        for (node, attempt) in &mut wait.attempts {
            let is_due = attempt.is_none_or(|attempt| attempt.is_worth_repeating(messages, failover));
            let is_wanted = only_node.is_none_or(|only| only == *node);
            let timeout = if wait.long_request_nodes.contains(node) { remaining } else { elapsed.min(remaining) };
            let order = Order {
                request: wait.request,
                timeout: self.timeout(timeout),
                step: None,
                reconnect_time: Duration::ZERO,
            };
            if is_due && is_wanted && self.run.workload.dispatcher.send(*node, order) {
                wait.long_request_nodes.remove(node);
                *attempt = Some(Attempt { sent: Instant::now(), messages, is_open: true });
            }
        }
    }

    fn timeout(&self, min: Duration) -> Duration {
        min.max(Duration::from_millis(self.run.plan.load.operation_deadline_ms))
    }
}
