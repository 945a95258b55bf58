//! What a trail knows about an application: its calls, its dependencies, and the release of each node.

use std::collections::BTreeSet;
use std::fmt;

use rashomon_core::{NodeId, Time};
use rashomon_nemesis::FaultKind;
use rashomon_verdict::Anomaly;
use rashomon_verdict::statistics::FaultInterval;

use crate::Tracer;
use crate::journey::{Journey, hits};
use crate::subject::Subject;

const FIRST_ERROR_STATUS: u16 = 400;

/// The parts that nodes play. By default all are alike.
#[derive(Clone, Debug, Default)]
pub struct Application {
    /// What it only uses, such as its database. Their files are left out of a trail, unless they have lost its value.
    pub dependencies: BTreeSet<NodeId>,
    /// The nodes that a deploy changes.
    pub deployed: BTreeSet<NodeId>,
}

/// What has happened to the value of a violation. It separates bugs that have the same symptom.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Circumstance {
    /// The caller did not get the response to a call with the value.
    FailedCall {
        /// `POST /charges to payments`.
        site: String,
        /// Set if the callee has rejected the repetition of that call.
        status_of_retry: Option<u16>,
    },
    /// Nodes with different releases have handled the value. These are their roles.
    MixedReleases {
        /// Of the first one in the old release.
        old: String,
        /// Of the first one in the new release.
        new: String,
    },
}

/// Ids are computed from these texts, so they must never change.
impl fmt::Display for Circumstance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::FailedCall { site, status_of_retry: None } => write!(f, "after a failed {site}"),
            Self::FailedCall { site, status_of_retry: Some(status) } => {
                write!(f, "after a failed {site}, whose retry got {status}")
            }
            Self::MixedReleases { old, new } => write!(f, "with {new} in the new release and {old} in the old one"),
        }
    }
}

impl Tracer<'_> {
    /// `None` if the violation names no value, or nothing special has happened to it.
    #[must_use]
    pub fn circumstance(&self, anomaly: &Anomaly) -> Option<Circumstance> {
        let journey = Journey::new(self, Subject::of_anomaly(anomaly, self.history.operations())?, anomaly);
        journey.failed_call().or_else(|| journey.mixed_releases())
    }

    /// When each node ran which release. `None` if the run has no deploy.
    #[must_use]
    pub fn releases(&self) -> Option<String> {
        self.faults.iter().find(|fault| is_deploy(fault))?;
        let describe = |node: &NodeId| {
            let change = |fault: &FaultInterval| {
                format!("{} from {}", if fault.is_rollback() { "old again" } else { "new" }, fault.started_at)
            };
            let changes = Vec::from_iter(self.deploys_of(*node).map(change));
            let changes = if changes.is_empty() { "old".into() } else { changes.join(", ") };
            format!("{} {changes}", self.events.roles.name(*node))
        };
        Some(Vec::from_iter(self.application.deployed.iter().map(describe)).join("; "))
    }

    fn deploys_of(&self, node: NodeId) -> impl Iterator<Item = &FaultInterval> {
        self.faults.iter().filter(move |fault| is_deploy(fault) && hits(fault, node))
    }

    /// The old server still works while it shuts down.
    fn is_new_at(&self, node: NodeId, time: Time) -> bool {
        let is_down_by_then =
            |fault: &&FaultInterval| fault.confirmed.as_ref().map_or(fault.ended_by(Time::MAX), |(at, _)| *at) <= time;
        self.deploys_of(node).filter(is_down_by_then).last().is_some_and(|fault| !fault.is_rollback())
    }
}

fn is_deploy(fault: &FaultInterval) -> bool {
    fault.has_property(FaultKind::changes_version)
}

impl Journey<'_> {
    fn failed_call(&self) -> Option<Circumstance> {
        let roles = &self.tracer.events.roles;
        let index = self.calls.iter().position(|(call, _)| call.delivered_status().is_none())?;
        let (failed, _) = self.calls[index];
        let retries = self.calls[index..].iter().filter(|(call, _)| call.repeats(failed, roles));
        let status = retries.filter_map(|(call, _)| call.delivered_status()).next();
        let is_rejection = |status: &u16| *status >= FIRST_ERROR_STATUS;
        Some(Circumstance::FailedCall { site: failed.site(roles), status_of_retry: status.filter(is_rejection) })
    }

    /// Only the first time that each role has handled the value counts. Later reads of it say nothing.
    fn mixed_releases(&self) -> Option<Circumstance> {
        let tracer = self.tracer;
        let mut roles = BTreeSet::new();
        let mut old = None;
        let mut new = None;
        for (_, message) in self.messages() {
            let Some((node, time)) = message.receiver.zip(message.read_ns) else { continue };
            let Some(role) = tracer.events.roles.0.get(&node) else { continue };
            if !tracer.application.deployed.contains(&node) || !roles.insert(role) {
                continue;
            }
            if tracer.is_new_at(node, time) { &mut new } else { &mut old }.get_or_insert(role);
        }
        Some(Circumstance::MixedReleases { old: old?.clone(), new: new?.clone() })
    }
}
