//! The interface of a workload.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use std::sync::LazyLock;
use std::time::Duration;

use rashomon_checker::transactions::Consistency;
use rashomon_history::{Call, Outcome, Returned};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use crate::{ALL, Check, Parameters, RequestedConsistency, Role};

/// A reference to a workload, such as [`REGISTER`](crate::REGISTER) or `&MyWorkload`. Workloads with the same name are equal.
pub type WorkloadRef = &'static dyn Workload;

/// What the clients do, and how their history is checked.
///
/// Only [`name`](Self::name), [`generator`](Self::generator) and [`checks`](Self::checks) are required. The defaults of the other
/// methods suit independent objects, such as registers.
pub trait Workload: Sync {
    /// The name in plans, in result folders and on the command line: lower-case letters, digits and dashes.
    fn name(&self) -> &'static str;

    /// One line for reports and for `rashomon list workloads`.
    fn description(&self) -> &'static str {
        "a custom workload"
    }

    /// Creates the generator of one run. All its random choices must come from the seed.
    fn generator(&self, seed: u64) -> Box<dyn Generator>;

    /// The checks for a system with these guarantees, the most important one first.
    fn checks(&self, guarantees: &Parameters) -> Vec<Check>;

    /// Whether its checks or its generator are programs of the user. Those of a saved plan need the user's consent.
    fn runs_programs(&self) -> bool {
        false
    }

    /// Whether its [custom](Call::Custom) calls never depend on earlier ones. Then any selection of them is a correct use of the
    /// system, and shrinking can remove single ones.
    fn has_independent_calls(&self) -> bool {
        false
    }

    /// The names of the operations that clients may send several times. The system promises that each takes effect only once.
    fn retried_operations(&self) -> Vec<String> {
        Vec::new()
    }

    /// Whether its generator may still return a call that an earlier version has returned.
    fn has_call(&self, _call: &Call) -> bool {
        true
    }

    /// Its [custom](Call::Custom) operations, each with the names of its arguments: `place(id)`.
    fn operation_signatures(&self) -> Vec<String> {
        Vec::new()
    }

    /// What a system must offer to run the workload.
    fn requirements(&self) -> Requirements {
        Requirements::new(Interface::Objects, &[])
    }

    /// The [types](Call::type_name) of calls that its generator can [leave out](Generator::exclude).
    fn optional_calls(&self) -> &'static [&'static str] {
        &[]
    }

    /// Rejects a result that the checks can't use: a server under test may return anything, such as an error page in place of a
    /// value. `returned` has no version.
    ///
    /// # Errors
    /// What the result must be instead, such as "a list".
    fn check_response(&self, _call: &Call, _returned: &Returned) -> Result<(), &'static str> {
        Ok(())
    }

    /// Whether histories can be checked against this level.
    fn supports(&self, level: RequestedConsistency) -> bool {
        matches!(level, RequestedConsistency::Linearizable | RequestedConsistency::Sequential)
    }

    /// The role of the client with this index, if `clients` clients are spread over `nodes` nodes.
    fn role(&self, client: usize, clients: usize, nodes: usize) -> Role {
        Role::of(client, clients, nodes)
    }

    /// How long a client with this role waits for a response, if the plan allows `max`.
    fn timeout(&self, role: Role, max: Duration) -> Duration {
        role.timeout(max)
    }

    /// A call that succeeds only if the cluster works, and changes nothing that is checked. `None` to use the first final read.
    fn probe(&self) -> Option<Call> {
        None
    }

    /// Whether the final reads may go to replicas that lag. Then a run waits for the replicas first.
    fn may_read_from_replicas(&self) -> bool {
        true
    }

    /// The workload that runs instead on a system that doesn't support this one.
    fn substitute(&self) -> Option<WorkloadRef> {
        None
    }
}

/// Generates the calls of one run. They may depend on the results of earlier calls.
pub trait Generator: Send {
    /// The next call of the client with this index, from 0.
    fn next_call(&mut self, client: usize, role: Role) -> Call;

    /// Learns the outcome of a call of this client.
    fn observe(&mut self, _client: usize, _call: &Call, _outcome: &Outcome) {}

    /// The calls for each node after all faults have ended.
    fn final_reads(&self) -> Vec<Call>;

    /// Learns the settings of the system, which may have options for its own workloads. Called before all other methods.
    fn configure(&mut self, _settings: &BTreeMap<String, String>) {}

    /// Generates no more calls of this [type](Call::type_name), if the workload can do without them.
    fn exclude(&mut self, _type_name: &str) {}

    /// Uses at most this many keys at a time, if the workload allows it. Must be called before the first call.
    fn limit_keys(&mut self, _max: usize) {}

    /// Replaces each key after at most this many calls, if the workload allows it. Must be called before the first call.
    fn limit_calls_per_key(&mut self, _max: u32) {}

    /// Whether calls may be dropped without being sent, to find a write. Otherwise it observes the outcome of each one.
    fn can_skip_calls(&self) -> bool {
        true
    }

    /// Why the generator does not work any more. Then its last call must not be sent, and the run is `unknown`.
    fn error(&self) -> Option<String> {
        None
    }
}

/// What a system must offer to run a workload.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Requirements {
    /// The kind of service.
    pub interface: Interface,
    /// The calls that its clients must support, by the field `f` of their events.
    pub calls: &'static [&'static str],
    /// Whether the system must start with the accounts of a bank.
    pub accounts: bool,
    /// Whether nodes must report their decisions about transactions.
    pub decisions: bool,
    /// Whether calls read or delete ranges of keys. Then keys must keep their order if they are renamed.
    pub ranges: bool,
    /// Whether the store must be empty and have no other users. Then it can't be on the hosts of the user.
    pub whole_store: bool,
    /// The weakest isolation at which the checks of the workload hold; `None` for any.
    pub min_isolation: Option<Consistency>,
}

impl Requirements {
    /// Requires only a kind of service, and these calls.
    #[must_use]
    pub const fn new(interface: Interface, calls: &'static [&'static str]) -> Self {
        Self {
            interface,
            calls,
            accounts: false,
            decisions: false,
            ranges: false,
            whole_store: false,
            min_isolation: None,
        }
    }
}

/// The kind of service that a workload uses.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Interface {
    /// A key-value store with registers, lists and sets.
    KeyValue,
    /// Other independent objects, such as counters, queues and logs.
    Objects,
    /// Locks with leases, and a separate store that they protect.
    Locks {
        /// The names of the locks are this letter and a number.
        key_prefix: char,
        /// The permits of each lock: 1 unless it is a semaphore.
        permits: u32,
    },
    /// Transactions over several keys.
    Transactions,
}

impl dyn Workload {
    /// Whether clients hold locks with leases.
    #[must_use]
    pub fn has_leases(&self) -> bool {
        matches!(self.requirements().interface, Interface::Locks { .. })
    }

    /// The permits of each lock: 1 unless the workload uses semaphores.
    #[must_use]
    pub fn permits(&self) -> u32 {
        if let Interface::Locks { permits, .. } = self.requirements().interface { permits } else { 1 }
    }

    /// Whether clients run transactions over several keys.
    #[must_use]
    pub fn has_transactions(&self) -> bool {
        self.requirements().interface == Interface::Transactions
    }

    /// This workload or else its [substitute](Workload::substitute), if it is one of `supported`.
    #[must_use]
    pub fn among(&'static self, supported: &[WorkloadRef]) -> Option<WorkloadRef> {
        [Some(self), self.substitute()].into_iter().flatten().find(|workload| supported.contains(workload))
    }
}

/// The name of a workload is unknown.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("there is no workload {name:?}; known are {}", built_in_names())]
pub struct UnknownWorkload {
    /// The requested name.
    pub name: String,
}

fn built_in_names() -> String {
    ALL.iter().map(|workload| workload.name()).collect::<Vec<_>>().join(", ")
}

/// Finds the workload with this name among those of a system, or else among the built-in ones.
///
/// # Errors
/// Neither has this name.
pub fn find(name: &str, of_system: &[WorkloadRef]) -> Result<WorkloadRef, UnknownWorkload> {
    let found = of_system.iter().chain(ALL).find(|workload| workload.name() == name);
    found.copied().ok_or_else(|| UnknownWorkload { name: name.into() })
}

/// Finds a built-in workload.
impl FromStr for WorkloadRef {
    type Err = UnknownWorkload;

    fn from_str(name: &str) -> Result<Self, UnknownWorkload> {
        find(name, &[])
    }
}

/// Reads the name of a built-in workload.
impl<'de> Deserialize<'de> for WorkloadRef {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        static NAMES: LazyLock<Vec<&str>> = LazyLock::new(|| ALL.iter().map(|workload| workload.name()).collect());
        let name = String::deserialize(deserializer)?;
        name.parse().map_err(|_| de::Error::unknown_variant(&name, &NAMES))
    }
}

impl Serialize for dyn Workload {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

impl PartialEq for dyn Workload {
    fn eq(&self, other: &Self) -> bool {
        self.name() == other.name()
    }
}

impl Eq for dyn Workload {}

impl fmt::Display for dyn Workload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl fmt::Debug for dyn Workload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
