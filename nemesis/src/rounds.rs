//! Rounds: faults and requests that follow what the cluster does, instead of a clock.
//!
//! A round is plain data, so it can be saved, replayed and shrunk. Any selection of rounds and steps is valid: a step whose node
//! does not exist is skipped, and every wait has a bound.

use std::fmt;
use std::num::NonZeroU16;

use rashomon_core::{NodeId, Rng};
use serde::{Deserialize, Serialize};

use crate::{
    Direction, Event, ExactFault, ExactTargets, Fault, FaultKind, Schedule, ScheduleError, ScheduleOptions, Selection,
    SelectionError,
};

/// A short sequence of steps. Its faults last until a step ends them, which may be in a later round.
///
/// ```
/// use rashomon_nemesis::rounds::{Gate, NodeChoice, Request, Round};
///
/// let mut round = Round::new(1);
/// let old = round.pick("old", NodeChoice::Leader);
/// round.gate(&old, Gate::Closed);
/// round.send(Request::Write, &old, 1);
/// round.await_successes(Request::Write, 1);
/// round.send(Request::Read, &old, 1);
/// round.heal();
/// ```
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Round {
    /// Chooses among equal nodes, and the fault parameters that the steps leave open.
    pub seed: u32,
    /// In order.
    pub steps: Vec<RoundStep>,
}

/// The name that a [`RoundStep::Pick`] gives to a node, until the end of its round.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct NodeName(String);

/// One step of a round.
///
/// Requests and waits depend on the cluster, so a run can *miss* them. That never makes its round incomplete if they are `optional`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(tag = "do", rename_all = "kebab-case", deny_unknown_fields)]
#[expect(missing_docs, reason = "the methods of `Round` explain them")]
pub enum RoundStep {
    Pick {
        node: NodeName,
        choice: NodeChoice,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        except: Option<NodeName>,
    },
    Send {
        request: Request,
        node: NodeName,
        count: u16,
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        optional: bool,
    },
    SteadyLoad {
        on: bool,
    },
    AwaitSuccesses {
        request: Request,
        count: u16,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        timeout: Option<Delay>,
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        optional: bool,
    },
    AwaitEvent {
        event: Event,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        node: Option<NodeName>,
        timeout: Delay,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        writes: Option<NonZeroU16>,
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        optional: bool,
    },
    Sleep {
        time: Delay,
    },
    Inject {
        fault: FaultName,
        node: Option<NodeName>,
    },
    Restore {
        node: NodeName,
    },
    Gate {
        node: NodeName,
        gate: Gate,
    },
    Link {
        node: NodeName,
        peer: NodeName,
        open: bool,
    },
    PassMessage {
        node: NodeName,
    },
    DropMessages {
        node: NodeName,
    },
    Heal,
    FirstStart,
}

/// Selects a node when the step is due. A node is *absent* while a fault cuts it off, halts it or removes it, and otherwise
/// *connected*. If the system has roles, the choices are among the nodes that vote.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NodeChoice {
    /// The leader among the connected nodes. Without a `leader` probe, it is the node that served the last awaited request.
    Leader,
    /// Another connected node.
    Follower,
    /// Any connected node.
    Connected,
    /// Any absent node.
    Absent,
    /// An absent node, but only if the connected ones would lose their majority when one more leaves.
    Replacement,
    /// The node that served the last awaited request.
    Responder,
    /// The node at which the previous step has seen its event. It stays there during the next step.
    Source,
    /// The node with this number.
    Node(NodeId),
}

/// The workload chooses the call. If its calls depend on each other, as with locks and watches, a client sends its next one.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Request {
    /// What a reading client of the workload sends.
    Read,
    /// A call that adds or replaces data, and that a working system never rejects.
    Write,
    /// A call that deletes a key or a range; a write if the workload has none.
    Delete,
    /// Any call that may change data. That includes a compare-and-set and a dequeue.
    Change,
}

/// The state of the links between one node and all others. In virtual time, a closed link holds its messages in order. In real
/// time it drops packets, and TCP sends them again within a second after it has opened.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Gate {
    /// Messages pass, unless the gate of the peer stops them.
    Open,
    /// The node receives nothing.
    Deaf,
    /// Nothing arrives from the node.
    Mute,
    /// Both.
    Closed,
    /// Closed, but while the round waits for a success, one old message reaches the node now and then.
    Lagging,
}

/// A duration.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Delay {
    /// Milliseconds.
    Ms(u32),
    /// A share of the median failover that the run has measured so far.
    FailoverPercent(u16),
}

/// One fault kind or variant, written as in `--nemesis`: `kill`, `packet:delay=5ms`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct FaultName(pub Selection);

impl Round {
    /// A round without steps.
    #[must_use]
    pub fn new(seed: u32) -> Self {
        Self { seed, steps: Vec::new() }
    }

    /// Selects a node for later steps. If there is no such node, they are skipped.
    pub fn pick(&mut self, name: &str, choice: NodeChoice) -> NodeName {
        self.pick_except(name, choice, None)
    }

    /// The same, but never the node with the name `except`. If that is the leader, another connected node takes its place.
    pub fn pick_except(&mut self, name: &str, choice: NodeChoice, except: Option<&NodeName>) -> NodeName {
        let node = NodeName(name.into());
        self.steps.push(RoundStep::Pick { node: node.clone(), choice, except: except.cloned() });
        node
    }

    /// Sends requests to a node, as far as it has idle clients. They stay open during the next steps.
    pub fn send(&mut self, request: Request, node: &NodeName, count: u16) {
        if count > 0 {
            self.steps.push(RoundStep::Send { request, node: node.clone(), count, optional: false });
        }
    }

    /// Starts or stops the requests that clients send at the rate of the plan. At first there are none.
    pub fn steady_load(&mut self, on: bool) {
        self.steps.push(RoundStep::SteadyLoad { on });
    }

    /// Sends requests to the connected nodes until this many have succeeded. If they serve nothing, all faults end.
    pub fn await_successes(&mut self, request: Request, count: u16) {
        if count > 0 {
            self.steps.push(RoundStep::AwaitSuccesses { request, count, timeout: None, optional: false });
        }
    }

    /// The same for a cluster that need not serve. If a request takes longer than `timeout`, the round goes on with all its faults.
    pub fn try_successes(&mut self, request: Request, count: u16, timeout: Delay) {
        self.steps.push(RoundStep::AwaitSuccesses { request, count, timeout: Some(timeout), optional: true });
    }

    /// Waits for an event at a node. At a sync, a [site](crate::Site) or a hold, the node stays there during the next step.
    ///
    /// Log lines count at all nodes. They and file operations count from the beginning of the previous step. If that is a clean stop, the node is killed at the operation.
    pub fn await_event(&mut self, event: Event, node: &NodeName, timeout: Delay) {
        self.steps.push(RoundStep::AwaitEvent {
            event,
            node: Some(node.clone()),
            timeout,
            writes: None,
            optional: false,
        });
    }

    /// Waits for an event at any connected node, and gives that node a name. Without the event, the steps with this name are skipped.
    pub fn await_anywhere(&mut self, name: &str, event: Event, timeout: Delay) -> NodeName {
        self.await_at_any_node(event, timeout);
        self.pick(name, NodeChoice::Source)
    }

    /// The same without a name.
    pub fn await_at_any_node(&mut self, event: Event, timeout: Delay) {
        self.steps.push(RoundStep::AwaitEvent { event, node: None, timeout, writes: None, optional: true });
    }

    /// Lets the last wait for an event send up to this many writes, to the node that served the last awaited request. They end with
    /// the event, so a threshold that is near costs few of them.
    pub fn write_during_wait(&mut self, count: u16) {
        let last_wait = self.steps.iter_mut().rfind(|step| matches!(step, RoundStep::AwaitEvent { .. }));
        if let Some(RoundStep::AwaitEvent { writes, .. }) = last_wait {
            *writes = NonZeroU16::new(count);
        }
    }

    /// Lets time pass.
    pub fn sleep(&mut self, time: Delay) {
        self.steps.push(RoundStep::Sleep { time });
    }

    /// Starts a fault on a node.
    pub fn inject(&mut self, fault: &FaultName, node: &NodeName) {
        self.steps.push(RoundStep::Inject { fault: fault.clone(), node: Some(node.clone()) });
    }

    /// Starts a fault on all nodes. Only [`heal`](Self::heal) ends it.
    pub fn inject_everywhere(&mut self, fault: &FaultName) {
        self.steps.push(RoundStep::Inject { fault: fault.clone(), node: None });
    }

    /// Ends the faults that were injected into a node, for example by restarting it. Its gate stays as it is.
    pub fn restore(&mut self, node: &NodeName) {
        self.steps.push(RoundStep::Restore { node: node.clone() });
    }

    /// Opens or closes the links of a node. In the history, a closed gate is a partition.
    pub fn gate(&mut self, node: &NodeName, gate: Gate) {
        self.steps.push(RoundStep::Gate { node: node.clone(), gate });
    }

    /// Opens or closes only the link between two nodes, in both directions. Both still count as connected.
    pub fn link(&mut self, node: &NodeName, peer: &NodeName, open: bool) {
        self.steps.push(RoundStep::Link { node: node.clone(), peer: peer.clone(), open });
    }

    /// Lets the oldest held message of a connected node reach this node. It does nothing in real time.
    pub fn pass_message(&mut self, node: &NodeName) {
        self.steps.push(RoundStep::PassMessage { node: node.clone() });
    }

    /// Drops the messages that wait at the gate of a node, and so resets its connections. It does nothing in real time.
    pub fn drop_messages(&mut self, node: &NodeName) {
        self.steps.push(RoundStep::DropMessages { node: node.clone() });
    }

    /// Ends all faults, and opens all gates.
    pub fn heal(&mut self) {
        self.steps.push(RoundStep::Heal);
    }

    /// Starts the nodes, which the setup then leaves out. So the next steps can interrupt their very first start. Only picks may
    /// come before this step.
    pub fn start_for_first_time(&mut self) {
        self.steps.push(RoundStep::FirstStart);
    }

    /// One of these nodes, for the step that picks this name. It does not depend on the other steps, which shrinking may remove.
    #[must_use]
    pub fn choose(&self, name: &NodeName, candidates: &[NodeId]) -> Option<NodeId> {
        (!candidates.is_empty()).then(|| Rng::stream(self.seed.into(), &name.0).pick(candidates))
    }

    /// The fault of a [`RoundStep::Inject`], with all its parameters.
    ///
    /// # Errors
    /// It does not fit the cluster, or can't have these targets.
    pub fn fault(
        &self,
        name: &FaultName,
        targets: ExactTargets,
        options: &ScheduleOptions,
    ) -> Result<Fault, ScheduleError> {
        let selection = name.0.clone();
        let exact = ExactFault { at_ms: 0, duration_ms: 0, selection, targets: Some(targets), when: None };
        let mut schedule = Schedule::exact(&[exact], options, self.seed.into())?;
        Ok(schedule.entries.remove(0).fault)
    }
}

impl RoundStep {
    /// The node at which the step acts. If no node has that name, the step is skipped.
    #[must_use]
    pub fn node(&self) -> Option<&NodeName> {
        match self {
            Self::Send { node, .. }
            | Self::Link { node, .. }
            | Self::Restore { node }
            | Self::Gate { node, .. }
            | Self::PassMessage { node }
            | Self::DropMessages { node } => Some(node),
            Self::Inject { node, .. } | Self::AwaitEvent { node, .. } => node.as_ref(),
            Self::Pick { .. } | Self::SteadyLoad { .. } | Self::AwaitSuccesses { .. } => None,
            Self::Sleep { .. } | Self::Heal | Self::FirstStart => None,
        }
    }

    /// All names that earlier steps must have picked.
    pub fn used_names(&self) -> impl Iterator<Item = &NodeName> {
        let other = match self {
            Self::Pick { except, .. } => except.as_ref(),
            Self::Link { peer, .. } => Some(peer),
            _ => None,
        };
        self.node().into_iter().chain(other)
    }

    /// Whether it picks [the source of an event](NodeChoice::Source).
    #[must_use]
    pub fn picks_source(&self) -> bool {
        matches!(self, Self::Pick { choice: NodeChoice::Source, .. })
    }

    /// Lets a run miss this step. The other steps can't be missed, and stay as they are.
    pub fn make_optional(&mut self) {
        if let Self::Send { optional, .. } | Self::AwaitSuccesses { optional, .. } | Self::AwaitEvent { optional, .. } =
            self
        {
            *optional = true;
        }
    }
}

impl Gate {
    /// The directions that are closed.
    #[must_use]
    pub fn direction(self) -> Option<Direction> {
        match self {
            Self::Open => None,
            Self::Deaf => Some(Direction::Deaf),
            Self::Mute => Some(Direction::Mute),
            Self::Closed | Self::Lagging => Some(Direction::Both),
        }
    }
}

impl Request {
    /// The noun in reports.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
            Self::Delete => "delete",
            Self::Change => "change",
        }
    }
}

impl FaultName {
    /// `None` if the name stands for several kinds.
    #[must_use]
    pub fn kind(&self) -> Option<FaultKind> {
        if let [kind] = self.0.kinds[..] { Some(kind) } else { None }
    }

    /// Whether it loses unsynced data, like `power` and its variants.
    #[must_use]
    pub fn is_power_loss(&self) -> bool {
        self.kind().is_some_and(FaultKind::loses_unsynced_data)
    }
}

impl fmt::Display for NodeName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl From<FaultName> for String {
    fn from(name: FaultName) -> Self {
        name.0.to_string()
    }
}

impl TryFrom<String> for FaultName {
    type Error = SelectionError;

    fn try_from(text: String) -> Result<Self, SelectionError> {
        Selection::parse(&text, &[]).map(Self)
    }
}
