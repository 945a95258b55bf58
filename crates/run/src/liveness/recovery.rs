//! Sends requests to each node after the last fault, until the cluster accepts a write and returns it.
//!
//! The writes are operations of the workload, and are in the history like all others.

use std::time::Duration;

use crate::clients::{RunClient, is_invalid, rejection};
use anyhow::Result;
use rashomon_core::NodeId;
use rashomon_history::{Call, ErrorCode, Key, MicroOp, Outcome, ProcessId, ReadValue, Returned, Value, shortened};
use rashomon_rules::liveness::{Monitor, ServedEverywhere};
use rashomon_system::{NotRecovered, Plan};
use rashomon_workloads::{Interface, Role};
use tokio::time::Instant;

use super::overload::{self, Overload};
use crate::context::{POLL_INTERVAL, Run};

/// How long a cluster may take to recover after a server ended by itself, or after Ctrl-C.
const BROKEN_DEADLINE: Duration = Duration::from_secs(3);
/// After a stalled majority, the final reads may still show lost writes. They wait for this many slow failovers.
const FAILOVERS_AFTER_STALL: u32 = 3;
/// How long an acknowledged write may stay invisible.
const RETURN_DEADLINE: Duration = Duration::from_secs(10);
/// The time limit for one call that shows whether a node has unfinished work.
const PROBE_DEADLINE: Duration = Duration::from_millis(500);
/// A generator of the user may have no more writes.
const MAX_READS_BEFORE_WRITE: usize = 20;
/// Generators move on to new keys after fewer writes than this.
const MAX_SKIPPED_WRITES: usize = 2000;
const SERVED_BEFORE: &str = " Before the first fault, every node served these requests.";
pub(crate) const MAX_ERROR_CHARS: usize = 200;
pub(crate) const MAX_RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// The number of the first lock that is acquired as a write. The workload never gets that far.
const FIRST_LOCK: u64 = 1_000_000_000;

/// The last response of a node to a read or a write.
#[derive(Clone, PartialEq, Eq)]
enum Response {
    /// No definite response.
    None(String),
    /// No response in time.
    Timeout(String),
    /// The request certainly failed. A follower may reject requests by design.
    Rejected(String),
    Success,
}

impl Response {
    fn of(outcome: &Outcome) -> Self {
        // A response that makes no sense is a trust problem.
        let Some(reason) = outcome.reason().filter(|_| !is_invalid(outcome)) else { return Self::Success };
        let error = shortened(reason, MAX_ERROR_CHARS);
        match outcome.error_code() {
            Some(ErrorCode::Timeout) => Self::Timeout(error),
            _ if rejection(outcome).is_some() => Self::Rejected(error),
            _ => Self::None(error),
        }
    }

    fn is_none(&self) -> bool {
        matches!(self, Self::None(_) | Self::Timeout(_))
    }

    fn error(&self) -> Option<&str> {
        match self {
            Self::None(error) | Self::Timeout(error) | Self::Rejected(error) => Some(error),
            Self::Success => None,
        }
    }
}

/// Sends requests to one node.
struct Probe {
    client: RunClient,
    process: ProcessId,
    /// Doubled after each timeout: a slow node is not a dead one.
    timeout: Duration,
    /// When the node got its first request. Slow clients of other nodes can delay that beyond the deadline.
    first_sent_at: Option<Instant>,
    read: Response,
    write: Response,
}

/// The progress of a recovery.
pub(crate) struct Recovery<'a> {
    run: &'a Run<'a>,
    deadline: Instant,
    served_everywhere: ServedEverywhere,
    probes: Vec<Probe>,
    /// They ask for unfinished work.
    readers: Vec<RunClient>,
    /// Whether any write succeeded before. If not, there is nothing to come back.
    needs_write: bool,
    /// All writes to registers use the same one: the others must keep what the faults left in them.
    register: Option<Key>,
    /// The acknowledged values, each with the read that must return it. Empty as soon as one was returned.
    unreturned: Vec<(Call, Value)>,
    is_returned: bool,
    first_acknowledged_at: Option<Instant>,
    next_lock: u64,
}

impl<'a> Recovery<'a> {
    pub(crate) fn new(run: &'a Run<'a>, limit: Duration, workload: &Monitor) -> Result<Self> {
        let probe = |client| Probe {
            client,
            process: run.workload.process_of_new_client(),
            timeout: Duration::from_millis(run.plan.load.operation_deadline_ms),
            first_sent_at: None,
            read: Response::None("not ready".into()),
            write: Response::None("not ready".into()),
        };
        let probes: Vec<Probe> = run.readers()?.into_iter().map(probe).collect();
        let has_written = |probe: &Probe| run.workload.traffic.of(&probe.client.assigned_node()).has_written;
        Ok(Self {
            run,
            deadline: Instant::now() + limit,
            served_everywhere: workload.served_everywhere(),
            readers: run.readers()?,
            // A script lists all writes of its run. The generator would repeat their values.
            needs_write: run.plan.load.script.is_none() && probes.iter().any(has_written),
            probes,
            register: None,
            unreturned: Vec::new(),
            is_returned: false,
            first_acknowledged_at: None,
            next_lock: FIRST_LOCK,
        })
    }

    /// Returns the problem that is left at the deadline, or nothing as soon as the cluster has recovered.
    pub(crate) async fn await_deadline(&mut self) -> Result<Option<NotRecovered>> {
        let run = self.run;
        let started_at = Instant::now();
        let limit = self.deadline - started_at;
        let mut overload = Overload::measure(&run.cluster);
        let mut interval = POLL_INTERVAL;
        loop {
            run.cluster.repair_damaged(false)?;
            let is_settled = run.watch.is_settled();
            if let Some(short_limit) = short_limit(run) {
                self.deadline = self.deadline.min(started_at + short_limit);
            }
            // If the health probes never agree, requests show whether they are right.
            if is_settled || started_at.elapsed() > limit / 2 {
                self.send_requests().await?;
                interval = (interval * 2).min(MAX_RETRY_INTERVAL);
            }
            let Some(mut problem) = self.problem_or_unfinished_work().await else { return Ok(None) };
            if Instant::now() >= self.deadline || self.has_swallowed_writes() {
                if overload.explains(limit) {
                    problem.details += overload::ADVICE;
                    problem.is_violation = false;
                }
                if short_limit(run).is_some() {
                    let reason =
                        "the wait was cut short, because a server had ended or stalled, or the run was stopped";
                    problem = NotRecovered { is_violation: false, ..violation(reason, String::new()) };
                }
                return Ok(Some(problem));
            }
            overload.sleep(interval).await;
        }
    }

    /// One more attempt at each node, after the deadline. Returns whether the cluster has recovered.
    pub(crate) async fn try_once(&mut self) -> Result<bool> {
        self.probes.iter_mut().for_each(|probe| probe.first_sent_at = None);
        self.send_requests().await?;
        self.run.watch.poll_now(&Vec::from_iter(NodeId::all(self.run.plan.nodes))).await;
        Ok(self.problem_or_unfinished_work().await.is_none())
    }

    async fn problem_or_unfinished_work(&mut self) -> Option<NotRecovered> {
        let problem = self.problem();
        if problem.is_none() && !is_quiet(self.run.plan, &mut self.readers).await {
            return Some(violation("work is still unfinished", String::new()));
        }
        problem
    }

    /// Sends each node the requests that have not succeeded there yet. After the deadline, only the nodes that have had none get any.
    async fn send_requests(&mut self) -> Result<()> {
        let mut probes = std::mem::take(&mut self.probes);
        let read = self.run.plan.probe();
        for probe in &mut probes {
            let started_at = Instant::now();
            let needs_first_request = probe.first_sent_at.is_none() && !self.run.is_broken();
            if started_at >= self.deadline && !needs_first_request {
                break;
            }
            probe.first_sent_at.get_or_insert(started_at);
            if probe.read != Response::Success {
                probe.read = Response::of(&probe.client.call(&read, probe.timeout).await.0);
            }
            if self.needs_write && !probe.read.is_none() && (probe.write != Response::Success || !self.is_returned) {
                let response = self.write(probe).await?;
                if probe.write != Response::Success {
                    probe.write = response;
                }
            }
            self.read_back(probe).await;
            if started_at.elapsed() >= probe.timeout {
                let remaining = self.deadline.saturating_duration_since(Instant::now());
                probe.timeout = probe.timeout.max(remaining.min(probe.timeout * 2));
            }
        }
        self.probes = probes;
        Ok(())
    }

    async fn write(&mut self, probe: &mut Probe) -> Result<Response> {
        if let Interface::Locks { key_prefix, .. } = self.run.plan.workload.requirements().interface {
            self.is_returned = true;
            return Ok(self.acquire(probe, key_prefix).await);
        }
        let workload = &self.run.workload;
        if !workload.generate(|generator| generator.can_skip_calls())? {
            return self.continue_until_write(probe).await;
        }
        let mut call = self.next_write()?.unwrap_or_else(|| self.run.plan.probe());
        if let Call::Write { key, .. } = &mut call {
            *key = self.register.get_or_insert_with(|| key.clone()).clone();
            // If the workload has no new keys, the write would hide a value that was lost.
            let read = Call::Read { key: key.clone() };
            workload.operation(&mut probe.process, &mut probe.client, &read, probe.timeout, false).await?;
        }
        let outcome = workload.operation(&mut probe.process, &mut probe.client, &call, probe.timeout, false).await?;
        if matches!(call, Call::Custom(_)) {
            // The final reads of a table follow from the writes that it has observed.
            workload.generate(|generator| generator.observe(0, &call, &outcome))?;
        }
        let response = Response::of(&outcome);
        if let (Call::Enqueue { key, .. }, Response::Rejected(_)) = (&call, &response) {
            // A bounded queue may be full, and the consumers have ended. The next write needs space.
            let dequeue = Call::Dequeue { key: key.clone() };
            workload.operation(&mut probe.process, &mut probe.client, &dequeue, probe.timeout, false).await?;
        }
        if response == Response::Success && !self.is_returned {
            self.first_acknowledged_at.get_or_insert_with(Instant::now);
            match written_value(&call) {
                Some(written) => self.unreturned.push(written),
                // No read can name this change. The checks of the final reads cover it.
                None => self.is_returned = true,
            }
        }
        Ok(response)
    }

    /// A write that replaces no acknowledged value, if the workload has one: the final reads must find what the faults have left.
    fn next_write(&self) -> Result<Option<Call>> {
        let workload = &self.run.workload;
        for _ in 0..MAX_SKIPPED_WRITES {
            match workload.next_write()? {
                Some(call) if self.register.is_none() && workload.written_keys.is_overwritten_by(&call) => {}
                write => return Ok(write),
            }
        }
        workload.next_write()
    }

    /// Sends the calls of client 0 until one of them is a write, or does not succeed. The final reads show whether it was lost.
    async fn continue_until_write(&mut self, probe: &mut Probe) -> Result<Response> {
        let workload = &self.run.workload;
        for _ in 0..MAX_READS_BEFORE_WRITE {
            let call = workload.generate(|generator| generator.next_call(0, Role::Writer))?;
            let outcome =
                workload.operation(&mut probe.process, &mut probe.client, &call, probe.timeout, false).await?;
            workload.generate(|generator| generator.observe(0, &call, &outcome))?;
            if Response::of(&outcome) != Response::Success {
                return Ok(Response::of(&outcome));
            }
            if call.is_write() {
                break;
            }
        }
        self.is_returned = true;
        Ok(Response::Success)
    }

    /// Acquires a lock that is not in the history. The locks of the workload may still be held by clients that have ended.
    async fn acquire(&mut self, Probe { client, timeout, .. }: &mut Probe, key_prefix: char) -> Response {
        self.next_lock += 1;
        let key = Key::from(format!("{key_prefix}{}", self.next_lock));
        let owner = Value::from(format!("rashomon-probe-{}", self.next_lock));
        Response::of(&client.try_lock(key, owner, 1, *timeout).await.0)
    }

    /// Reads the first and the last value that were written: a replica may lag, and a single write may be lost.
    async fn read_back(&mut self, probe: &mut Probe) {
        for (read, _) in [self.unreturned.last(), self.unreturned.first()].into_iter().flatten() {
            let Some(returned) = probe.client.result_of(read, probe.timeout).await else { continue };
            if self.unreturned.iter().any(|(its_read, value)| its_read == read && contains(&returned, value)) {
                self.is_returned = true;
                break;
            }
        }
        if self.is_returned {
            self.unreturned.clear();
        }
    }

    fn has_swallowed_writes(&self) -> bool {
        !self.is_returned && self.first_acknowledged_at.is_some_and(|at| at.elapsed() > RETURN_DEADLINE)
    }

    /// The most serious problem that is left.
    fn problem(&self) -> Option<NotRecovered> {
        self.node_that_is_down()
            .or_else(|| self.failure_on_all_nodes())
            .or_else(|| self.node_without_reads())
            .or_else(|| self.node_without_writes())
            .or_else(|| self.unreturned_writes())
            .or_else(|| self.unsettled_health())
    }

    fn node_that_is_down(&self) -> Option<NotRecovered> {
        let node = self.run.watch.first_down()?;
        let problem = format!("{node} does not answer");
        let is_serving =
            self.probes.iter().any(|probe| probe.client.assigned_node() == node && probe.read == Response::Success);
        Some(match self.run.plan.hosts() {
            Some(_) => doubt(problem, "Check the commands that end faults.".into()),
            None if is_serving => doubt(format!("{problem} its health probe"), String::new()),
            None => violation(problem, String::new()),
        })
    }

    fn failure_on_all_nodes(&self) -> Option<NotRecovered> {
        let failing = |problem: &str, response: fn(&Probe) -> &Response| NotRecovered {
            may_need_time: self.probes.iter().all(|probe| matches!(response(probe), Response::Timeout(_))),
            ..violation(problem, self.last_errors(response))
        };
        if !self.probes.iter().any(|probe| probe.read == Response::Success) {
            let mut problem = failing(&format!("`{}` succeeds on no node", self.run.plan.probe()), |probe| &probe.read);
            let has_timeout = self.probes.iter().any(|probe| matches!(probe.read, Response::Timeout(_)));
            if self.needs_write && !has_timeout {
                problem.details += " The nodes are running, but don't return this data: it may be lost.";
            }
            return Some(problem);
        }
        if self.needs_write && !self.probes.iter().any(|probe| probe.write == Response::Success) {
            let failure = failing("no write succeeds", |probe| &probe.write);
            return Some(match rashomon_rules::advice_for_accepted(&failure.details) {
                Some(advice) => doubt(failure.problem, failure.details + advice),
                None => failure,
            });
        }
        None
    }

    /// A node that served reads before, and no longer does.
    fn node_without_reads(&self) -> Option<NotRecovered> {
        let Run { plan, watch, workload, .. } = self.run;
        let has_responded = |probe: &Probe| {
            workload.traffic.of(&probe.client.assigned_node()).has_served
                || workload.rejections.has_rejected_reads(probe.client.node_id())
        };
        let must_read = self.served_everywhere.reads && plan.probe().only_reads();
        let has_stopped_reading = |probe: &&Probe| {
            if must_read { probe.read != Response::Success } else { probe.read.is_none() && has_responded(probe) }
        };
        let probe = self.probes.iter().find(has_stopped_reading)?;
        let hint = if must_read { SERVED_BEFORE } else { self.rejection_hint() };
        let node = probe.client.assigned_node();
        let problem = violation(format!("{node} no longer serves reads"), self.last_errors(|probe| &probe.read) + hint);
        // A former leader may answer with an error that only its authors know to be a rejection.
        let is_former_leader = watch.leaders().iter().any(|leader| leader.node == node);
        let serving = self.probes.iter().filter(|probe| probe.read == Response::Success).count();
        let has_roles = !plan.system.abilities().configuration.roles(plan).is_empty();
        // Of two equal nodes that serve reads, one is a follower. Then a node that stays silent does not reject them by design.
        let is_stuck = serving >= 2 && !has_roles && matches!(probe.read, Response::Timeout(_));
        let may_reject = is_former_leader && plan.system.info().has_custom_clients && !is_stuck && !must_read;
        Some(NotRecovered {
            is_violation: self.had_time(probe) && !may_reject,
            may_need_time: matches!(probe.read, Response::Timeout(_)),
            ..problem
        })
    }

    /// A node that accepted writes before, and no longer does.
    fn node_without_writes(&self) -> Option<NotRecovered> {
        let must_write = self.served_everywhere.writes;
        let has_stopped_writing = |probe: &&Probe| {
            if must_write {
                probe.write != Response::Success
            } else {
                probe.write.is_none() && self.run.workload.traffic.of(&probe.client.assigned_node()).has_written
            }
        };
        let probe = self.probes.iter().find(has_stopped_writing).filter(|_| self.needs_write)?;
        let problem = format!("{} no longer accepts writes", probe.client.assigned_node());
        let errors = self.last_errors(|probe| &probe.write);
        Some(match rashomon_rules::advice_for_accepted(&errors) {
            None if must_write && self.had_time(probe) => NotRecovered {
                may_need_time: matches!(probe.write, Response::Timeout(_)),
                ..violation(problem, errors + SERVED_BEFORE)
            },
            advice => doubt(problem, errors + advice.unwrap_or(self.rejection_hint())),
        })
    }

    fn unreturned_writes(&self) -> Option<NotRecovered> {
        (self.needs_write && !self.is_returned)
            .then(|| doubt("writes are acknowledged, but no node returns them".into(), String::new()))
    }

    fn unsettled_health(&self) -> Option<NotRecovered> {
        let Run { watch, nodes, .. } = self.run;
        (!watch.is_settled()).then(|| {
            let details = format!("Requests succeed, but {}.", watch.not_ready(&nodes.addresses));
            doubt("the health probes (`ready`, `leader`) do not report a working cluster".into(), details)
        })
    }

    fn had_time(&self, probe: &Probe) -> bool {
        probe.first_sent_at.is_some_and(|time| time < self.deadline)
    }

    fn last_errors(&self, response: fn(&Probe) -> &Response) -> String {
        let error = |probe: &Probe| Some(format!("{}: {}", probe.client.assigned_node(), response(probe).error()?));
        format!("The last errors: {}.", self.probes.iter().filter_map(error).collect::<Vec<_>>().join("; "))
    }

    fn rejection_hint(&self) -> &'static str {
        if self.run.plan.system.info().has_custom_clients {
            " If a node rejects requests by design, their outcome must be `fail`: see `status` in docs/guides/clients.md."
        } else {
            ""
        }
    }
}

/// `None` unless a full wait would add nothing to the verdict.
fn short_limit(run: &Run<'_>) -> Option<Duration> {
    if run.is_broken() {
        return Some(BROKEN_DEADLINE);
    }
    run.skips_liveness_proofs().then(|| Duration::from_millis(run.plan.default_failover_ms()) * FAILOVERS_AFTER_STALL)
}

/// Whether final reads may begin: no node has unfinished work.
pub(crate) async fn is_quiet(plan: &Plan, readers: &mut [RunClient]) -> bool {
    let Some(work) = plan.system.abilities().final_reads.unfinished_work() else { return true };
    for reader in readers {
        let returned = reader.result_of(&work.read, PROBE_DEADLINE).await;
        if !returned.is_some_and(|returned| (work.is_finished)(&returned)) {
            return false;
        }
    }
    true
}

fn violation(problem: impl Into<String>, details: String) -> NotRecovered {
    NotRecovered {
        problem: problem.into(),
        details,
        is_violation: true,
        may_need_time: true,
        ..NotRecovered::default()
    }
}

/// A problem for which the system may not be to blame.
fn doubt(problem: String, details: String) -> NotRecovered {
    NotRecovered { is_violation: false, ..violation(problem, details) }
}

/// The read that returns what a call has written, and the value.
fn written_value(call: &Call) -> Option<(Call, Value)> {
    match call {
        Call::Write { key, value } | Call::Append { key, value } | Call::Add { key, value } => {
            Some((Call::Read { key: key.clone() }, value.clone()))
        }
        Call::Txn { ops } => ops.iter().rev().find_map(|op| match op {
            MicroOp::Write { key, value } | MicroOp::Append { key, value } => {
                Some((Call::Txn { ops: vec![MicroOp::Read { key: key.clone(), observed: None }] }, value.clone()))
            }
            _ => None,
        }),
        _ => None,
    }
}

fn contains(returned: &Returned, value: &Value) -> bool {
    match returned {
        Returned::Value(read) => read == value,
        Returned::List(elements) => elements.contains(value),
        Returned::Versioned { returned, .. } => contains(returned, value),
        Returned::Txn(ops) => ops.iter().any(|op| match op {
            MicroOp::Read { observed: Some(ReadValue::Value(read)), .. } => read == value,
            MicroOp::Read { observed: Some(ReadValue::List(elements)), .. } => elements.contains(value),
            _ => false,
        }),
        _ => false,
    }
}
