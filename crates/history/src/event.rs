//! One line of a history.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use borsh::{BorshDeserialize, BorshSerialize};
use serde::{Deserialize, Serialize};

use rashomon_core::Time;

use crate::{Call, Outcome, Returned};

/// A sequential client. An `info` ends the process; its client continues as a new process.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize, BorshSerialize, BorshDeserialize,
)]
#[serde(transparent)]
pub struct ProcessId(pub u64);

impl fmt::Display for ProcessId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// One line of a history.
#[derive(Clone, PartialEq, Debug)]
pub enum Event {
    /// A client invoked or completed an operation.
    Client(ClientEvent),
    /// A fault began, was confirmed, ended or failed.
    Nemesis(NemesisEvent),
}

impl Event {
    /// The time at which the event was recorded.
    #[must_use]
    pub fn time(&self) -> Time {
        match self {
            Self::Client(event) => event.time,
            Self::Nemesis(event) => event.time,
        }
    }
}

/// The invocation or the completion of an operation.
#[derive(Clone, PartialEq, Debug)]
pub struct ClientEvent {
    /// Position in the history, from 0.
    pub index: u64,
    /// The time at which the event was recorded.
    pub time: Time,
    /// The process that invoked the operation.
    pub process: ProcessId,
    /// The node that received the request, if known.
    pub node: Option<Arc<str>>,
    /// Whether the operation is one of the final reads, which run after all faults were healed.
    pub is_final: bool,
    /// The call. The completion repeats it.
    pub call: Call,
    /// Invocation or completion.
    pub kind: ClientEventKind,
}

/// Invocation or completion.
#[derive(Clone, PartialEq, Debug)]
pub enum ClientEventKind {
    /// The invocation, recorded before the request is sent.
    Invoke,
    /// The completion, with its outcome.
    Complete(Outcome),
}

impl ClientEventKind {
    /// The result, if this is a completion with `ok`.
    #[must_use]
    pub fn returned(&self) -> Option<&Returned> {
        match self {
            Self::Complete(Outcome::Ok(returned)) => Some(returned),
            Self::Invoke | Self::Complete(Outcome::Fail(_) | Outcome::Info(_)) => None,
        }
    }
}

/// The phases of a fault.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FaultPhase {
    /// The injection of the fault starts.
    Begin,
    /// The fault was confirmed to take effect.
    Confirmed,
    /// The fault ended.
    End,
    /// The fault could not be injected, or its effect could not be confirmed.
    Failed,
}

/// An event of a fault.
#[derive(Clone, PartialEq, Debug)]
pub struct NemesisEvent {
    /// Position in the history, from 0.
    pub index: u64,
    /// The time at which the event was recorded.
    pub time: Time,
    /// The number of the fault within the run, from 0. All events of a fault have the same number.
    pub fault: u64,
    /// The kind of the fault: `partition`, `kill`, `pause`, ...
    pub f: String,
    /// The phase of the fault.
    pub phase: FaultPhase,
    /// A description for people: which nodes were cut off from each other or killed, or what went wrong.
    pub detail: String,
    /// What the fault affects; known at its begin.
    pub targets: FaultTargets,
}

/// The nodes and clients that a fault affects.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct FaultTargets {
    /// The affected nodes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<String>,
    /// For partitions: for each node, the nodes whose packets it drops.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub drops: BTreeMap<String, Vec<String>>,
    /// The numbers of the affected clients.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub clients: Vec<u64>,
}
