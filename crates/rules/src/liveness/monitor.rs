//! Follows the requests of a run, and finds those that stop making progress. It has no clock, and does no I/O.
//!
//! A timeout that no fault explains starts a [silence](super::silences). Before a restart would hide it, the caller heals all
//! faults and sends the request again. A response ends the silence, and `ready_s` without one proves a stall. In virtual time,
//! the caller then goes on waiting, to learn [what becomes of it](super::proven).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rashomon_core::{NodeId, Time};
use rashomon_history::Call;
use rashomon_plan::{Environment, Plan, Stall, StallExcuse, StalledRequests, Symptom, UnrepeatedRequest, WaitEnd};

use super::MIN_ATTEMPTS;
use super::backlog::Backlogs;
use super::baseline::{Baseline, ServedEverywhere};
use super::failover::{FailoverPeriod, Failovers};
use super::keys::KeyProblems;
use super::outages::{Outage, Service};
use super::proven::{Hang, ProvenStall};
use super::request::{Reply, Request, elapsed, may_block};
use super::silences::{BACKLOG_MARGIN, Evidence, RequestClass, Scope, Silence};

/// A request is overdue if it takes this much longer than twice the slowest response to its type.
const OVERDUE_AFTER: Duration = Duration::from_secs(1);
/// For this time after a fault, timeouts of a cluster may be those of a [failover](super::failover).
const FAILOVER_TIME: Duration = Duration::from_secs(2);
/// Errors, and timeouts while threads are held, only postpone a fault after this time.
const TOLERATED_DELAY: Duration = Duration::from_secs(3);
/// The same for refused connections after a restart. Faults should be able to hit a server that is starting.
const TOLERATED_START: Duration = Duration::from_secs(10);
/// The workload has left a class of requests if it sends none for this time, or for this many requests to its node.
const MIN_IDLE_TIME: Duration = Duration::from_secs(2);
const IDLE_REQUESTS: u32 = 20;
/// A server that reports an empty queue within this time does not wait for elements.
const PROMPT_RESPONSE: Duration = Duration::from_millis(100);
/// Each proof takes `ready_s`, so later restarts no longer wait for one.
const MAX_AWAITED_STALLS: usize = 2;
/// A long run may stall again and again.
const MAX_STALLS: usize = 100;

/// What the active faults may do to requests. The default means that no fault is active.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Disturbance {
    /// Whether requests may hang for as long as it lasts, as in a partition.
    pub may_block: bool,
    /// Whether some requests may be late, as when threads are held.
    pub may_delay: bool,
    /// The nodes whose disks return errors.
    pub failing_disks: BTreeSet<NodeId>,
    /// Whether a server may return errors until its restart, because its disk had failed. It must still respond.
    pub may_fail: bool,
}

/// Something that would hide a stall.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Checkpoint {
    /// A fault that restarts a node. It should interrupt the requests in progress, unless they are overdue.
    Fault,
    /// The restart that ends a disk fault. All requests that met its errors must get a response first.
    EndOfDiskFault,
    /// The end of the workload.
    EndOfWorkload,
}

/// Identifies a request in progress.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct RequestId(u64);

/// The state of the liveness rule during one run. All times are those of the history.
#[derive(Default)]
pub struct Monitor {
    /// `ready_s`.
    limit: Duration,
    failover_time: Duration,
    idle_time: Duration,
    runs_commands: bool,
    has_overtime: bool,

    disturbance: Disturbance,
    disturbance_changed_at: Time,
    /// From this time on, earlier faults no longer explain a timeout.
    settled_at: Time,
    /// The nodes that have responded since the last restart.
    started: BTreeSet<NodeId>,
    sent: u64,
    pending: BTreeMap<RequestId, Request>,
    /// The services that have ever made progress, each with its slowest response while no fault was active.
    working: BTreeMap<Service, Duration>,
    /// Whether requests also time out while all disks work, for example in deadlocks of transactions.
    has_routine_timeouts: bool,
    /// Whether a dequeue has returned at once although its queue was empty.
    has_nonblocking_queues: bool,
    baseline: Baseline,
    failovers: Failovers,
    backlogs: Backlogs,
    keys: KeyProblems,
    silences: BTreeMap<RequestClass, Silence>,
    outages: BTreeMap<Service, Outage>,
    stalls: Vec<ProvenStall>,
    /// The one with the most timeouts.
    unrepeated: Option<UnrepeatedRequest>,
}

impl Monitor {
    /// A monitor for a run of this plan, before its first request.
    #[must_use]
    pub fn new(plan: &Plan) -> Self {
        let limit = plan.system.info().ready_deadline;
        let servers = plan.layout().servers;
        let runs_commands = plan.runs_test_commands();
        let between_requests = plan.request_interval() * servers.into();
        Self {
            limit,
            failover_time: if servers > 1 { FAILOVER_TIME } else { Duration::ZERO },
            idle_time: if runs_commands { limit } else { MIN_IDLE_TIME.max(between_requests * IDLE_REQUESTS) },
            runs_commands,
            has_overtime: plan.environment == Environment::VirtualTime,
            baseline: Baseline::new(plan),
            keys: KeyProblems::new(plan.layout().client_nodes),
            ..Self::default()
        }
    }

    /// Call this before a fault starts, and after it has ended.
    pub fn set_disturbance(&mut self, disturbance: Disturbance, now: Time) {
        if disturbance == self.disturbance {
            return;
        }
        if disturbance.may_block || !disturbance.failing_disks.is_empty() {
            self.baseline.end();
        }
        if self.disturbance.may_block {
            self.settled_at = now.plus_micros(self.failover_time.as_micros() as u64);
        }
        for request in self.pending.values_mut() {
            request.met_disk_errors |= disturbance.has_disk_errors_for(request.node);
        }
        self.silences.values_mut().for_each(|silence| silence.evidence = None);
        // A fault interrupts the proof, but does not explain the errors before it.
        self.outages.retain(|_, outage| outage.is_suspicious);
        self.outages.values_mut().for_each(|outage| outage.start_over(now));
        self.keys.start_over(now);
        self.disturbance = disturbance;
        self.disturbance_changed_at = now;
    }

    /// Call this when nodes are restarted, which may end any stall.
    pub fn restart(&mut self) {
        self.started.clear();
        self.silences.clear();
        self.outages.clear();
        self.keys.restart();
        self.failovers.restart();
        self.pending.values_mut().for_each(|request| request.met_disk_errors = false);
        self.stalls.iter_mut().for_each(ProvenStall::abandon);
    }

    /// Records a request. Also returns the time that its client should add to its timeout.
    pub fn send(&mut self, node: NodeId, call: &Call, now: Time) -> (RequestId, Duration) {
        self.add_request(self.request(node, call, now), now)
    }

    /// The same for a read on a new connection. The caller repeats it until it gets a response.
    pub fn connect(&mut self, node: NodeId, read: &Call, now: Time) -> (RequestId, Duration) {
        self.add_request(Request { tests_connecting: true, ..self.request(node, read, now) }, now)
    }

    /// Whether the last such read on this node got no response.
    #[must_use]
    pub fn has_failed_to_connect(&self, node: NodeId) -> bool {
        self.silences.keys().any(|class| class.node == node && class.scope == Scope::NewConnections)
    }

    fn request(&self, node: NodeId, call: &Call, now: Time) -> Request {
        let met_disk_errors = self.disturbance.has_disk_errors_for(node);
        let may_block = may_block(call) && !self.has_nonblocking_queues;
        Request { node, call: call.clone(), sent_at: now, met_disk_errors, may_block, tests_connecting: false }
    }

    fn add_request(&mut self, request: Request, now: Time) -> (RequestId, Duration) {
        let mut extra_time = Duration::ZERO;
        if !self.silences.is_empty() {
            let of_proven = self.ongoing_hang().map(|proven| proven.extra_time(now));
            for silence in RequestClass::all_of(&request).iter().filter_map(|class| self.silences.get(class)) {
                extra_time = extra_time.max(of_proven.unwrap_or_else(|| silence.extra_time(self.limit, now)));
            }
        }
        if self.measures_server(&request) {
            self.failovers.send(&request);
        }
        self.sent += 1;
        let id = RequestId(self.sent);
        self.pending.insert(id, request);
        (id, extra_time)
    }

    /// Records the end of a request. `error` is only quoted.
    pub fn complete(&mut self, id: RequestId, reply: Reply, error: &str, now: Time) {
        let Some(request) = self.pending.remove(&id) else { return };
        self.baseline.add(&request, reply);
        self.failovers.complete(&request, reply, self.failover_period(), now);
        if request.tests_connecting && matches!(reply, Reply::Timeout | Reply::NotSent) {
            return self.time_out(&request, error, now);
        }
        self.note_speed(&request, reply, now);
        self.follow_key(&request, reply, error, now);
        // A refused connection is no response either, so a silence goes on.
        let is_silent = || RequestClass::all_of(&request).iter().any(|class| self.silences.contains_key(class));
        if reply == Reply::Timeout || (reply == Reply::NotSent && is_silent()) {
            return self.time_out(&request, error, now);
        }
        if !self.silences.is_empty() {
            let is_progress = Service::of_node(&request).is_progress(&request, reply);
            for class in RequestClass::all_of(&request).iter().filter(|class| class.scope != Scope::SomeRequests) {
                self.end_silence(class, is_progress.then_some(now));
            }
        }
        // A test command may also fail because of data that an interrupted one has left, so its errors prove nothing.
        let of_cluster = if self.runs_commands { None } else { Service::of_cluster(&request) };
        for service in of_cluster.into_iter().chain([Service::of_node(&request)]) {
            if service.is_progress(&request, reply) {
                self.add_progress(service, &request, now);
            } else if !self.may_fail(&request) {
                self.add_error(service, &request, reply, error, now);
            }
        }
    }

    /// Whether a request from before the checkpoint may be stalled. The caller should then heal all faults, and wait.
    #[must_use]
    pub fn suspects_stall(&self, checkpoint: Checkpoint, reached_at: Time, now: Time) -> bool {
        let is_last = checkpoint == Checkpoint::EndOfWorkload;
        if self.has_ongoing_hang() || (self.stalls.len() >= MAX_AWAITED_STALLS && !is_last) {
            return false;
        }
        let is_delayed = self.disturbance.may_delay && checkpoint == Checkpoint::Fault;
        let min_age = if is_delayed { TOLERATED_DELAY } else { Duration::ZERO };
        let is_old = |request: &Request| request.sent_at <= reached_at && elapsed(request.sent_at, now) >= min_age;
        let is_awaited = |request: &Request| {
            let ends_disk_fault = checkpoint == Checkpoint::EndOfDiskFault && request.met_disk_errors;
            // Test commands take long, and run again after the faults.
            let ends_workload = is_last && !self.runs_commands;
            !request.may_block && (ends_disk_fault || ends_workload || self.is_overdue(request, now))
        };
        self.silences.values().any(|silence| silence.is_suspicious() && is_old(&silence.first))
            || self.pending.values().any(|request| is_old(request) && is_awaited(request))
            || (is_last && self.keys.has_failing_read())
            // At the end, the check of the recovery deals with the other errors.
            || (!is_last && (self.suspects_outage(now) || self.keys.has_failed_for(TOLERATED_DELAY)))
            || (!is_last && self.suspects_failover(now))
    }

    /// Whether a proven stall goes on, and the caller should heal all faults and call [`start_overtime`](Self::start_overtime).
    #[must_use]
    pub fn needs_overtime(&self) -> bool {
        self.stalls.iter().any(|proven| self.should_await(proven))
    }

    /// From now on, requests like those of the ongoing stalls wait longer and longer.
    pub fn start_overtime(&mut self, now: Time) {
        for index in 0..self.stalls.len() {
            if self.should_await(&self.stalls[index]) {
                self.stalls[index].start_overtime(now);
            }
        }
    }

    /// Whether a stall is still awaited.
    #[must_use]
    pub fn is_in_overtime(&self, now: Time) -> bool {
        self.stalls.iter().filter_map(ProvenStall::awaited_until).any(|until| now < until)
    }

    /// The stalls that have outlasted their overtime never end.
    pub fn end_overtime(&mut self, now: Time) {
        self.stalls.iter_mut().for_each(|proven| proven.end_overtime(now));
    }

    fn should_await(&self, proven: &ProvenStall) -> bool {
        // A stall that comes back after each restart is only awaited once.
        let is_repetition = self.stalls.iter().any(|earlier| {
            let is_similar =
                earlier.stall.requests == proven.stall.requests && earlier.stall.symptom == proven.stall.symptom;
            is_similar && matches!(earlier.stall.end, Some(WaitEnd::Never(_)))
        });
        self.has_overtime && proven.can_be_awaited() && self.has_worked(&proven.service) && !is_repetition
    }

    fn has_worked(&self, service: &Service) -> bool {
        matches!(service, Service::Key { .. }) || self.working.contains_key(service)
    }

    /// What all nodes have served before the first fault.
    #[must_use]
    pub fn served_everywhere(&self) -> ServedEverywhere {
        self.baseline.served_everywhere()
    }

    /// The requests to send again, the oldest first. The workload gets `delay` to do that by itself.
    #[must_use]
    pub fn requests_to_repeat(&self, delay: Duration, now: Time) -> Vec<(NodeId, Call)> {
        if self.is_in_overtime(now) {
            let awaited = self.stalls.iter().filter(|proven| proven.awaited_until().is_some());
            let requests = awaited.map(|proven| &proven.request).filter(|request| !request.tests_connecting);
            return requests.map(|request| (request.node, request.call.clone())).collect();
        }
        if self.disturbance.may_block || !self.disturbance.failing_disks.is_empty() || self.has_ongoing_hang() {
            return Vec::new();
        }
        let mut due = Vec::from_iter(self.silences.iter());
        due.retain(|(class, _)| !matches!(class.scope, Scope::SomeRequests | Scope::NewConnections));
        due.retain(|(_, silence)| elapsed(silence.noticed_at, now) >= delay);
        due.sort_by_key(|(_, silence)| silence.first.sent_at);
        let mut requests = Vec::from_iter(due.iter().map(|(class, silence)| (class.node, silence.first.call.clone())));
        requests.extend(self.keys.failing_request(delay, now));
        if elapsed(self.settled_at, now) > delay {
            requests.extend(self.keys.blocked_requests());
        }
        requests
    }

    /// Gives up on requests that the workload no longer sends, and that the caller can't repeat.
    pub fn drop_abandoned(&mut self, can_repeat: impl Fn(&Call) -> bool, now: Time) {
        // In overtime, the clients pause on purpose.
        let Some(healed_at) = self.healed_at().filter(|_| !self.is_in_overtime(now)) else { return };
        self.keys.drop_idle(self.idle_time, now);
        let mut abandoned = Vec::new();
        for (class, silence) in &self.silences {
            let is_idle_at = |time| elapsed(silence.last_timeout_at.max(healed_at), time) > self.idle_time;
            let is_idle = is_idle_at(now) && self.pending.values().all(|request| is_idle_at(request.sent_at));
            if is_idle && (class.scope == Scope::SomeRequests || !can_repeat(&silence.first.call)) {
                abandoned.push(class.clone());
            }
        }
        for class in abandoned {
            let Some(silence) = self.end_silence(&class, None) else { continue };
            let is_worst = self.unrepeated.as_ref().is_none_or(|worst| silence.timeouts > worst.timeouts);
            if class.scope != Scope::SomeRequests && silence.is_suspicious() && is_worst {
                let example = silence.first.example();
                self.unrepeated = Some(UnrepeatedRequest { node: class.node, example, timeouts: silence.timeouts });
            }
        }
    }

    /// Whether anything has gone wrong that may become a stall.
    #[must_use]
    pub fn has_symptoms(&self) -> bool {
        !self.silences.is_empty() || !self.outages.is_empty() || self.keys.has_failed_for(Duration::ZERO)
    }

    /// The stalls so far, so that the caller can add the excuses that only it knows.
    pub fn stalls_mut(&mut self) -> impl Iterator<Item = &mut Stall> {
        self.stalls.iter_mut().map(|proven| &mut proven.stall)
    }

    /// The observations for the record of the run.
    #[must_use]
    pub fn results(&self) -> (Vec<Stall>, Option<UnrepeatedRequest>) {
        let mut stalls = Vec::new();
        for ProvenStall { stall, service, hang, .. } in &self.stalls {
            if self.has_worked(service) {
                let waited = if let Some(WaitEnd::Never(time)) = stall.end { time } else { self.limit };
                let unmeasured = hang.as_ref().filter(|hang| hang.time_to_clear.is_none());
                let was_slow = unmeasured.is_some_and(|hang| self.exceeds(stall.node, hang.backlog, waited));
                let excuse = stall.excuse.or(was_slow.then_some(StallExcuse::SlowRequests));
                stalls.push(Stall { excuse, ..stall.clone() });
            } else if stall.symptom == Symptom::NoResponse {
                stalls.push(Stall { excuse: Some(StallExcuse::NeverWorked), ..stall.clone() });
            }
            // Requests that only ever get errors miss a goal instead.
        }
        let unrepeated = if stalls.is_empty() { self.unrepeated.clone() } else { None };
        (stalls, unrepeated)
    }

    /// Whether a node whose requests time out without a fault may need more than `ready_s` for those that it still has.
    #[must_use]
    pub fn has_long_backlog(&self) -> bool {
        self.silences.iter().any(|(class, silence)| {
            let length = self.backlogs.length(class.node, silence.earlier_timeouts);
            self.exceeds(class.node, length, self.limit)
        })
    }

    /// Whether nodes that are this slow may have needed more than `ready_s` for the requests that their clients had abandoned.
    #[must_use]
    pub fn had_long_backlog_at(&self, latency: Duration) -> bool {
        latency * self.backlogs.total_length() * BACKLOG_MARGIN > self.limit
    }

    fn exceeds(&self, node: NodeId, backlog: u32, limit: Duration) -> bool {
        self.backlogs.time_to_clear(node, backlog).is_some_and(|time| time * BACKLOG_MARGIN > limit)
    }

    /// Whether requests are proven to hang, and still do.
    #[must_use]
    pub fn has_ongoing_hang(&self) -> bool {
        self.ongoing_hang().is_some()
    }

    fn ongoing_hang(&self) -> Option<&ProvenStall> {
        self.stalls.iter().find(|proven| proven.stall.is_ongoing && proven.hang.is_some())
    }

    /// Since when no fault is active.
    #[must_use]
    pub fn healed_at(&self) -> Option<Time> {
        let Disturbance { may_block, may_delay, failing_disks, .. } = &self.disturbance;
        (!may_block && !may_delay && failing_disks.is_empty()).then_some(self.disturbance_changed_at)
    }

    fn failover_period(&self) -> Option<FailoverPeriod> {
        self.healed_at().map(|healed_at| FailoverPeriod { healed_at, settled_at: self.settled_at })
    }

    fn suspects_failover(&self, now: Time) -> bool {
        let Some(period) = self.failover_period() else { return false };
        self.failovers.overdue(period, now).any(|(service, unanswered, delay)| {
            let is_pending = self.pending.values().any(|request| Service::of_node(request) == *service);
            let has_timed_out = unanswered.last_timeout_at.is_some_and(|time| elapsed(time, now) <= self.idle_time);
            let is_unusual = self.working.get(service).is_some_and(|slowest| delay >= *slowest * 2);
            (is_pending || has_timed_out) && is_unusual
        })
    }

    /// A test command also spends time on its own, and a blocking call waits for other clients.
    fn measures_server(&self, request: &Request) -> bool {
        !self.runs_commands && !request.may_block
    }

    /// Whether a fault would explain an error of this request.
    fn may_fail(&self, request: &Request) -> bool {
        let is_from_earlier_period = request.sent_at < self.disturbance_changed_at;
        is_from_earlier_period || request.met_disk_errors || self.disturbance.may_block || self.disturbance.may_fail
    }

    fn is_undisturbed(&self, request: &Request) -> bool {
        self.healed_at().is_some_and(|healed_at| request.sent_at >= healed_at)
    }

    /// The part of its wait that no fault explains. A disk error explains a failure, but not a hang.
    fn unexplained_wait(&self, request: &Request, now: Time) -> Duration {
        if request.met_disk_errors {
            elapsed(request.sent_at, now)
        } else if self.disturbance.may_block {
            Duration::ZERO
        } else {
            elapsed(request.sent_at.max(self.settled_at), now)
        }
    }

    fn is_overdue(&self, request: &Request, now: Time) -> bool {
        // Nobody knows how long a test command takes before it has succeeded once.
        let unknown = if self.runs_commands { self.limit } else { Duration::ZERO };
        let slowest = self.working.get(&Service::of_node(request)).filter(|slowest| !slowest.is_zero());
        self.unexplained_wait(request, now) >= OVERDUE_AFTER + slowest.map_or(unknown, |slowest| *slowest * 2)
    }

    fn is_timeout_unexplained(&self, request: &Request, now: Time) -> bool {
        let wait = self.unexplained_wait(request, now);
        !wait.is_zero() && wait >= OVERDUE_AFTER.min(elapsed(request.sent_at, now))
    }

    fn note_speed(&mut self, request: &Request, reply: Reply, now: Time) {
        let measures_server = self.measures_server(request);
        if self.is_undisturbed(request) {
            self.stalls.iter_mut().for_each(|proven| proven.note_speed(request, reply, now));
        }
        if measures_server && reply.is_success() {
            self.backlogs.add_success(request, self.may_fail(request), now);
        } else if measures_server && reply == Reply::Timeout {
            self.backlogs.add_timeout(request);
        }
        let is_empty_queue = reply == Reply::Empty && matches!(request.call, Call::Dequeue { .. } | Call::Pop { .. });
        self.has_nonblocking_queues |= is_empty_queue && elapsed(request.sent_at, now) <= PROMPT_RESPONSE;
    }

    fn follow_key(&mut self, request: &Request, reply: Reply, error: &str, now: Time) {
        let Some(key) = Service::of_key(request) else { return };
        let is_blocked = reply == Reply::Timeout && !self.is_timeout_unexplained(request, now);
        self.keys.set_blocked(&key, request, is_blocked);
        if reply.is_success() {
            self.keys.add_success(&key, request, now);
        }
        if key.is_progress(request, reply) {
            self.keys.add_progress(&key);
            self.end_outage(&key, now);
        } else if reply != Reply::Timeout && !self.may_fail(request) {
            self.keys.add_error(&key, request, now);
            if self.healed_at().is_some()
                && let Some(stall) = self.keys.take_proof(&key, request, error, self.limit)
            {
                self.add_stall(stall, key, request, None);
            }
        }
    }

    fn time_out(&mut self, request: &Request, error: &str, now: Time) {
        let is_unexplained = self.is_timeout_unexplained(request, now);
        let follows_disk_error =
            request.met_disk_errors || self.silences.values().any(|silence| silence.first.met_disk_errors);
        self.has_routine_timeouts |= is_unexplained && !follows_disk_error;
        let may_have_stuck_worker = request.met_disk_errors && !self.has_routine_timeouts && !request.may_block;
        let healed_at = self.healed_at();
        for class in RequestClass::all_of(request) {
            let may_start = if class.scope == Scope::SomeRequests { may_have_stuck_worker } else { is_unexplained };
            if !may_start && !self.silences.contains_key(&class) {
                continue;
            }
            let new = || Silence::new(request, self.backlogs.timeouts(request.node), now);
            let silence = self.silences.entry(class.clone()).or_insert_with(new);
            silence.add_timeout(request, healed_at, now);
            let backlog = self.backlogs.length(request.node, silence.earlier_timeouts);
            let time_to_clear = self.backlogs.time_to_clear(request.node, backlog);
            silence.allow_for_backlog(time_to_clear.unwrap_or_default(), request, self.limit);
            if let Some(evidence) = silence.proof(request, self.limit, now)
                && !self.has_ongoing_hang()
            {
                let stall = Stall { follows_disk_error, ..self.describe_hang(request, evidence, error, now) };
                // A rare type may never have reached this node, while others that hang with it did.
                let mut silent = self.silences.values().map(|silence| Service::of_node(&silence.first));
                let service = silent.find(|service| self.working.contains_key(service));
                let service = service.unwrap_or_else(|| Service::of_node(request));
                self.add_stall(stall, service, request, Some(Hang { class, backlog, time_to_clear }));
            }
        }
    }

    fn describe_hang(&self, request: &Request, evidence: Evidence, error: &str, now: Time) -> Stall {
        let mut stall = request.stall(Symptom::NoResponse, evidence.from, now, evidence.timeouts, error);
        let mut of_node = self.silences.values().map(|silence| &silence.first).filter(|it| it.node == request.node);
        if of_node.any(|other| other.call.only_reads() != request.call.only_reads()) {
            stall.requests = StalledRequests::All;
        }
        if self.silences.values().all(|silence| silence.first.tests_connecting || silence.first.node != request.node) {
            // The open connections show that the node is not merely slow.
            return Stall { requests: StalledRequests::OnNewConnections, ..stall };
        }
        let slowest = self.working.get(&Service::of_node(request));
        // The clients have gone on sending during the proof, so even a longer one may not outlast the backlog.
        let may_have_backlog = evidence.time_for_proof(self.limit) > self.limit;
        let was_slow = self.stalls.iter().any(ProvenStall::was_only_slow);
        if may_have_backlog || was_slow || slowest.is_some_and(|slowest| *slowest * 2 >= evidence.longest_wait) {
            stall.excuse = Some(StallExcuse::SlowRequests);
        }
        stall
    }

    /// `progress_at` is `None` if the requests only get errors now, or are no longer sent.
    fn end_silence(&mut self, class: &RequestClass, progress_at: Option<Time>) -> Option<Silence> {
        if self.ongoing_hang().is_some_and(|proven| proven.class() == Some(class)) && progress_at.is_some() {
            // The requests that hung with these may be next in line.
            self.silences.values_mut().for_each(|silence| silence.evidence = None);
        }
        for proven in self.stalls.iter_mut().filter(|proven| proven.class() == Some(class)) {
            match progress_at {
                Some(now) => proven.end_late(now),
                None => proven.abandon(),
            }
        }
        self.silences.remove(class)
    }

    fn end_outage(&mut self, service: &Service, now: Time) {
        self.outages.remove(service);
        for proven in self.stalls.iter_mut().filter(|proven| proven.hang.is_none() && proven.service == *service) {
            proven.end_late(now);
        }
    }

    fn add_progress(&mut self, service: Service, request: &Request, now: Time) {
        if !self.may_fail(request) {
            self.started.insert(request.node);
        }
        self.end_outage(&service, now);
        let latency = if self.is_undisturbed(request) { elapsed(request.sent_at, now) } else { Duration::ZERO };
        let slowest = self.working.entry(service).or_default();
        *slowest = latency.max(*slowest);
    }

    fn add_error(&mut self, service: Service, request: &Request, reply: Reply, error: &str, now: Time) {
        if self.stalls.iter().any(|proven| proven.stall.is_ongoing && proven.service == service) {
            return;
        }
        let is_healed = self.healed_at().is_some();
        let new = || Outage { from: now, last_error_at: now, errors: 0, is_suspicious: false };
        let outage = self.outages.entry(service.clone()).or_insert_with(new);
        if elapsed(outage.last_error_at, request.sent_at) > self.idle_time {
            // The service may have worked while nobody used it.
            outage.start_over(now);
        }
        outage.last_error_at = now;
        outage.errors += 1;
        let may_be_starting = reply == Reply::NotSent && !self.started.contains(&request.node);
        let tolerated = if may_be_starting { TOLERATED_START } else { TOLERATED_DELAY };
        let is_of_node = matches!(service, Service::Node(..));
        let is_custom = matches!(request.call, Call::Custom(_));
        // A single operation of the user may fail for a while because of its data.
        if self.runs_commands || !(is_of_node && is_custom) {
            outage.is_suspicious |= elapsed(outage.from.max(self.settled_at), now) >= tolerated;
        }
        if is_healed && outage.errors >= MIN_ATTEMPTS && elapsed(outage.from, request.sent_at) >= self.limit {
            let mut stall = request.stall(Symptom::Errors, outage.from, now, outage.errors, error);
            // As in the recovery, every node must serve or reject reads.
            let must_serve = request.call.only_reads() || (request.call.is_write() && self.served_everywhere().writes);
            let may_reject = is_of_node && (is_custom || !must_serve);
            stall.excuse = may_reject.then_some(StallExcuse::MayReject);
            self.outages.remove(&service);
            self.add_stall(stall, service, request, None);
        }
    }

    fn suspects_outage(&self, now: Time) -> bool {
        self.outages.iter().any(|(service, outage)| {
            let is_current = self.healed_at().is_none() || elapsed(outage.last_error_at, now) <= self.idle_time;
            is_current && outage.is_suspicious && self.working.contains_key(service)
        })
    }

    fn add_stall(&mut self, mut stall: Stall, service: Service, request: &Request, hang: Option<Hang>) {
        if self.runs_commands {
            stall.requests = StalledRequests::Commands;
        }
        self.stalls.truncate(MAX_STALLS - 1);
        self.stalls.push(ProvenStall::new(stall, service, request, hang));
    }
}

impl Disturbance {
    /// The disk of a backend or a follower can also block the requests of other nodes. But so can another fault.
    fn has_disk_errors_for(&self, node: NodeId) -> bool {
        self.failing_disks.contains(&node) || (!self.failing_disks.is_empty() && !self.may_block)
    }
}
