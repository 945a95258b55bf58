//! Maelstrom's workloads, and the checks that decide them.

use rashomon_history::Call;
use rashomon_workloads::{
    Check, Generator, LOG, Model, Parameters, REGISTER, RequestedConsistency, Role, Workload, WorkloadRef,
};

use crate::generators::{CallGenerator, echo};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    LinKv,
    Echo,
    UniqueIds,
    Broadcast,
    Set,
    GrowingCounter,
    Counter,
    Kafka,
    ListAppend,
    RwRegister,
}

/// The first one is the default.
const KINDS: [(Kind, &str, &str); 10] = [
    (Kind::LinKv, "lin-kv", "reads, writes and compare-and-sets on several keys; checks linearizability"),
    (Kind::Echo, "echo", "the node must return each text"),
    (Kind::UniqueIds, "unique-ids", "the nodes generate identifiers; finds duplicates"),
    (Kind::Broadcast, "broadcast", "all nodes must learn each message; finds lost messages"),
    (Kind::Set, "g-set", "adds to a set that is eventually consistent; finds lost elements"),
    (Kind::GrowingCounter, "g-counter", "increments of a counter; the final reads must return their sum"),
    (Kind::Counter, "pn-counter", "like g-counter, with decrements"),
    (Kind::Kafka, "kafka", "sends and polls of logs; finds lost, duplicated and reordered records"),
    (Kind::ListAppend, "txn-list-append", "transactions that read and append to lists; finds anomalies"),
    (Kind::RwRegister, "txn-rw-register", "transactions that read and write registers; finds anomalies"),
];

pub(crate) fn all() -> Vec<WorkloadRef> {
    KINDS.iter().map(|(kind, ..)| kind as WorkloadRef).collect()
}

/// The last final read. The bridge answers it, so that the history has the number of messages between servers.
pub(crate) fn message_count() -> Call {
    Call::custom_read("count-messages", "", [])
}

pub(crate) fn is_message_count(call: &Call) -> bool {
    call.f() == "count-messages"
}

impl Kind {
    pub(crate) fn of(workload: WorkloadRef) -> Self {
        KINDS.iter().find(|(_, name, _)| *name == workload.name()).map_or(Self::LinKv, |(kind, ..)| *kind)
    }
}

impl Workload for Kind {
    fn name(&self) -> &'static str {
        KINDS[*self as usize].1
    }

    fn description(&self) -> &'static str {
        KINDS[*self as usize].2
    }

    fn generator(&self, seed: u64) -> Box<dyn Generator> {
        if *self == Self::LinKv { REGISTER.generator(seed) } else { Box::new(CallGenerator::new(*self, seed)) }
    }

    fn checks(&self, guarantees: &Parameters) -> Vec<Check> {
        let checks = match self {
            Self::LinKv => REGISTER.checks(guarantees),
            Self::Kafka => LOG.checks(guarantees),
            // It needs no model: see `results`.
            Self::Echo => Vec::new(),
            Self::UniqueIds => vec![Check::property(Model::UniqueIds, guarantees)],
            Self::Broadcast | Self::Set => vec![Check::property(Model::SetFull, guarantees)],
            Self::GrowingCounter | Self::Counter => vec![Check::property(Model::EventualCounter, guarantees)],
            Self::ListAppend => vec![Check::consistency(Model::ListAppend, guarantees)],
            Self::RwRegister => vec![Check::consistency(Model::RwRegister, guarantees)],
        };
        checks.into_iter().map(|check| check.only(|call| !is_message_count(call))).collect()
    }

    fn supports(&self, level: RequestedConsistency) -> bool {
        match self {
            Self::LinKv => REGISTER.supports(level),
            Self::ListAppend | Self::RwRegister => matches!(level, RequestedConsistency::Transactions(_)),
            _ => false,
        }
    }

    fn role(&self, _client: usize, _clients: usize, _nodes: usize) -> Role {
        Role::Mixed
    }

    fn probe(&self) -> Option<Call> {
        match self {
            Self::Echo => Some(echo(0)),
            Self::UniqueIds => Some(Call::Generate { key: "ids".into() }),
            Self::Kafka => Some(Call::Poll { keys: vec!["0".into()] }),
            Self::ListAppend | Self::RwRegister => Some(self.generator(0).next_call(0, Role::Reader)),
            _ => None,
        }
    }
}
