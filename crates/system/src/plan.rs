//! One run, as plain data.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use rashomon_core::NodeId;
use rashomon_history::Call;
use rashomon_nemesis::{NodeSelector, Selection};
use rashomon_workloads::{Generator, Parameters, RequestedConsistency, Role, WorkloadRef};

use crate::{
    DataReuse, Deploy, EnvironmentPlan, FaultPlan, Installation, Layout, Load, LongRun, Origin, RunBudget, Setting,
    Settings, Setup, Simulation, SystemError, SystemRef,
};

/// One run. `rashomon-store` has the form in which it is saved.
#[derive(Clone, PartialEq, Debug)]
pub struct Plan {
    /// The system under test.
    pub system: SystemRef,
    /// All settings of the system.
    pub settings: Settings,
    /// Programs to use instead of the installed ones, by name.
    pub programs: BTreeMap<String, PathBuf>,
    /// The planted bug, if any.
    pub bug: Option<String>,
    /// What the clients do.
    pub workload: WorkloadRef,
    /// What histories are checked against, if it is not what the system guarantees.
    pub consistency: Option<String>,
    /// The number of nodes.
    pub nodes: u16,
    /// The random seed, which determines all random choices.
    pub seed: u64,
    /// How many requests the clients send, and until when.
    pub load: Load,
    /// Which faults are injected, and when.
    pub faults: FaultPlan,
    /// Where the run takes place.
    pub environment: EnvironmentPlan,
    /// The settings of the simulation. Simulated systems read them here, and real servers ignore them.
    pub simulation: Option<Simulation>,
    /// Settings for runs that are checked while they go on.
    pub long_run: LongRun,
    /// How much more than the default a run of real servers may use.
    pub run_budget: RunBudget,
    /// How the plan was made.
    pub origin: Origin,
}

impl Plan {
    /// A copy with one change.
    #[must_use]
    pub fn changed(&self, change: impl FnOnce(&mut Self)) -> Self {
        let mut plan = self.clone();
        change(&mut plan);
        plan
    }

    /// The kinds of faults as on the command line.
    #[must_use]
    pub fn nemesis_text(&self) -> String {
        Selection { kinds: self.faults.kinds.clone(), variants: self.faults.settings.variants.clone() }.to_string()
    }

    /// Names and values of the settings that differ from their default.
    #[must_use]
    pub fn changed_settings(&self) -> Vec<(String, &str)> {
        let changed = |setting: Setting| {
            let value = self.settings.get(&setting.name).filter(|value| **value != setting.default)?;
            Some((setting.name, value))
        };
        self.system.settings().into_iter().filter_map(changed).collect()
    }

    /// The generator of the clients' calls.
    #[must_use]
    pub fn generator(&self) -> Box<dyn Generator> {
        let mut generator = self.workload.generator(self.seed);
        generator.configure(self.settings.as_map());
        for type_name in self.system.info().unsupported_calls {
            generator.exclude(type_name);
        }
        if let Some(max) = self.load.max_keys {
            generator.limit_keys(max.into());
        }
        if let Some(max) = self.load.max_calls_per_key {
            generator.limit_calls_per_key(max);
        }
        generator
    }

    /// By name: the custom faults that the system calls safe, with the nodes that can run them.
    #[must_use]
    pub fn maintenance(&self) -> BTreeMap<String, NodeSelector> {
        let Some(administration) = self.system.abilities().administration else { return BTreeMap::new() };
        // A wrong template was reported when the plan was made.
        let mut faults = administration.custom_targets(self).unwrap_or_default();
        faults.retain(|name, targets| administration.is_safe(name) && !targets.nodes.is_empty());
        faults
    }

    /// See [`Setup::data_reuse`].
    #[must_use]
    pub fn data_reuse(&self) -> DataReuse {
        self.system.abilities().setup.map_or(DataReuse::Never, Setup::data_reuse)
    }

    /// The roles of the nodes.
    #[must_use]
    pub fn layout(&self) -> Layout {
        self.system.abilities().configuration.layout(self)
    }

    /// The node to which the client with this number connects.
    #[must_use]
    pub fn assigned_node(&self, client: usize) -> NodeId {
        let client_nodes = self.layout().client_nodes;
        let scripted = self.load.script.as_ref().and_then(|script| script.clients.get(client));
        scripted.map_or(client_nodes[client % client_nodes.len()], |client| NodeId(client.assigned_node))
    }

    /// The role of the client with this number.
    #[must_use]
    pub fn role_of(&self, client: usize) -> Role {
        let clients = usize::from(self.load.clients);
        let nodes = self.layout().client_nodes.len();
        // Some sessions should stay open across the rounds, as long as two clients of each node still compete for the locks.
        let keeps_sessions = self.workload.has_leases() && self.has_rounds() && clients >= 3 * nodes;
        if keeps_sessions && client + nodes >= clients {
            return Role::Reader;
        }
        // Transactions that write pile up behind a held commit, and then no client would be left to read its partial state.
        let needs_readers =
            self.workload.has_transactions() && self.faults.kinds.iter().any(|kind| kind.holds_threads());
        if needs_readers && clients >= 4 && Role::of(client, clients, nodes) == Role::Reader {
            return Role::Reader;
        }
        self.workload.role(client, clients, nodes)
    }

    /// How long a client with this role waits for a response.
    #[must_use]
    pub fn timeout(&self, role: Role) -> Duration {
        let deadline = Duration::from_millis(self.load.operation_deadline_ms);
        if self.system.abilities().configuration.clients_retry(&self.settings) {
            deadline
        } else {
            self.workload.timeout(role, deadline)
        }
    }

    /// What histories are checked against.
    #[must_use]
    pub fn guarantees(&self) -> Parameters {
        let guarantees = self.system.abilities().guarantees.guarantees(self);
        match self.consistency.as_ref().and_then(|level| level.parse::<RequestedConsistency>().ok()) {
            Some(consistency) => Parameters { consistency: Some(consistency), ..guarantees },
            None => guarantees,
        }
    }

    /// Whether a run with few requests can be valid.
    #[must_use]
    pub fn may_be_small(&self) -> bool {
        self.origin.is_shrunk || self.runs_test_commands() || self.system.abilities().configuration.accepts_small_runs()
    }

    /// The names of the invariants that the system has for this workload.
    #[must_use]
    pub fn invariant_names(&self) -> Vec<String> {
        self.system.abilities().rules.map(|rules| rules.invariant_names(self)).unwrap_or_default()
    }

    /// Whether the system has invariants for this workload.
    #[must_use]
    pub fn has_invariants(&self) -> bool {
        !self.invariant_names().is_empty()
    }

    /// Whether a final read waits until all other final reads are done, because it returns what is in progress.
    #[must_use]
    pub fn is_read_last(&self, read: &Call) -> bool {
        let reads = self.system.abilities().final_reads;
        [reads.unfinished_work().map(|work| work.read), reads.copy_read(self)].iter().flatten().any(|last| last == read)
    }

    /// A call that only succeeds if the cluster works.
    #[must_use]
    pub fn probe(&self) -> Call {
        let reads = self.system.abilities().final_reads;
        let first_final_read = || self.generator().final_reads().into_iter().find(|read| reads.supports(read));
        let probe = reads.probe().or_else(|| self.workload.probe()).or_else(first_final_read);
        probe.unwrap_or_else(|| Call::Read { key: "rashomon-probe".into() })
    }

    /// Builds or finds the programs that the run needs.
    ///
    /// # Errors
    /// What is missing, and the command that installs it.
    pub fn prepare(&self) -> Result<(), SystemError> {
        self.system.abilities().installation.map_or(Ok(()), |installation| installation.prepare(self))?;
        let is_installed =
            |plan: Self| plan.system.abilities().installation.map_or(Ok(()), |it| it.find_programs(&plan));
        self.upgraded()?.map_or(Ok(()), is_installed)
    }

    /// See [`Administration::deploy`](crate::Administration::deploy).
    #[must_use]
    pub fn deploy(&self) -> Option<Deploy> {
        self.system.abilities().administration?.deploy(self)
    }

    /// The plan for the nodes that the fault `upgrade` has restarted; `None` if there is no next release.
    ///
    /// # Errors
    /// The system has no such version or program.
    pub fn upgraded(&self) -> Result<Option<Self>, SystemError> {
        if self.faults.settings.upgrade_to.is_none() && self.deploy().is_none() {
            return Ok(None);
        }
        let administration = self.system.abilities().administration;
        administration.ok_or("only a system with a description can be upgraded")?.next_release(self).map(Some)
    }

    /// The version of the system on this machine, as far as it is known without running a node.
    #[must_use]
    pub fn system_version(&self) -> Option<String> {
        let installed = self.system.abilities().installation.and_then(|installation| installation.version(self));
        installed.or_else(|| self.system.info().version.map(Into::into))
    }

    /// The digest of each container image by its name, after [`prepare`](Self::prepare).
    #[must_use]
    pub fn images(&self) -> BTreeMap<String, String> {
        self.system.abilities().installation.map(Installation::images).unwrap_or_default()
    }
}
