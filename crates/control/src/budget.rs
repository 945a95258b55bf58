//! What a run may use. The supervisor enforces this in virtual time, and the controller in real time.

use rashomon_core::NodeId;
use serde::{Deserialize, Serialize};

use crate::Control;

/// A wait beyond its deadline may take this many steps, which is about 10 s of processor time.
const ALLOWED_STEPS: u64 = 400_000;

/// The limits of one run. Those in bytes apply to each node.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Budget {
    /// The steps of all processes together.
    pub steps: u64,
    /// The steps that a node may make without waiting and without getting anything done, while no fault is active.
    pub loop_steps: u64,
    /// What a node writes to its standard output and error.
    pub log_bytes: u64,
    /// Its other files.
    pub disk_bytes: u64,
    /// The memory of its processes that no file backs.
    pub memory_bytes: u64,
}

/// The parts of a [`Budget`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the fields of the budget explain them")]
pub enum Resource {
    Steps,
    LoopSteps,
    Log,
    Disk,
    Memory,
}

/// How close a run has come to the end of its budget. It never falls again.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
pub enum Pressure {
    /// Enough is left.
    #[default]
    Normal,
    /// Three quarters are used, so no wait should go beyond its deadline.
    High,
    /// The real time is up, so the workload should end.
    OutOfTime,
    /// A node is over its limit. Clients and faults must stop, which shows whether they were the cause.
    Exceeded,
    /// The nodes are paused for good, and the run must end now. A node gets here with one and a half times its bytes.
    Spent,
}

/// How much of a resource a node uses.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Reading {
    /// The user.
    pub node: NodeId,
    /// What is measured.
    pub resource: Resource,
    /// In the unit of the resource.
    pub used: u64,
}

/// The reason why a run has exceeded its budget.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Overrun {
    /// For [`Resource::Steps`], the node that has made most of them.
    pub node: NodeId,
    /// What it has used too much of.
    pub resource: Resource,
    /// The limit of that resource.
    pub limit: u64,
    /// Whether the node went on by itself. Otherwise the run may only be too large for its budget.
    pub is_endless: bool,
    /// The thread that has used the most, as in `thread 57 of etcd on n1`.
    pub thread: Option<String>,
    /// The innermost function that this thread did not leave; only in virtual time.
    pub function: Option<String>,
}

impl Budget {
    /// No limits.
    pub const UNLIMITED: Self = Self {
        steps: u64::MAX,
        loop_steps: u64::MAX,
        log_bytes: u64::MAX,
        disk_bytes: u64::MAX,
        memory_bytes: u64::MAX,
    };

    /// In steps or bytes.
    #[must_use]
    pub fn limit(&self, resource: Resource) -> u64 {
        match resource {
            Resource::Steps => self.steps,
            Resource::LoopSteps => self.loop_steps,
            Resource::Log => self.log_bytes,
            Resource::Disk => self.disk_bytes,
            Resource::Memory => self.memory_bytes,
        }
    }

    /// What this use of a resource means for the run.
    #[must_use]
    pub fn pressure(&self, resource: Resource, used: u64) -> Pressure {
        let limit = self.limit(resource);
        let reserve = if matches!(resource, Resource::Steps | Resource::LoopSteps) { 0 } else { limit / 2 };
        if used >= limit.saturating_add(reserve) {
            Pressure::Spent
        } else if used >= limit {
            Pressure::Exceeded
        } else if used >= limit - limit / 4 && resource != Resource::LoopSteps {
            // A loop may end, and then has used up nothing but steps.
            Pressure::High
        } else {
            Pressure::Normal
        }
    }
}

/// Limits the cost of a wait that goes beyond its deadline. Virtual time only passes for free while the servers rest.
#[derive(Clone, Copy, Debug)]
pub struct Allowance {
    last_step: u64,
}

impl Allowance {
    /// Counts from now.
    #[must_use]
    pub fn start() -> Self {
        let steps = Control::current().and_then(|control| control.spending().ok()).map_or(0, |(steps, _)| steps);
        Self { last_step: steps + ALLOWED_STEPS }
    }

    /// Whether the wait has become expensive, or the run must end soon. It is never true in real time.
    #[must_use]
    pub fn is_spent(self) -> bool {
        let spending = Control::current().and_then(|control| control.spending().ok());
        spending.is_some_and(|(steps, pressure)| steps >= self.last_step || pressure >= Pressure::High)
    }
}
