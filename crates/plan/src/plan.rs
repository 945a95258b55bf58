//! One run, as plain data.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use rashomon_core::{KernelBehaviors, NodeId, counted};
use rashomon_history::Call;
use rashomon_nemesis::rounds::Round;
use rashomon_nemesis::{DiskBehavior, FaultKind, NodeSelector, Schedule, Selection};
use rashomon_workloads::{Generator, Parameters, RequestedConsistency, Role, UnknownWorkload, WorkloadRef};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{
    Burst, ClockStart, Environment, ExcludedFaults, FaultSettings, Hosts, InitialData, Installation, Layout, LongRun,
    RunBudget, Script, Setting, Settings, Simulation, SystemError, SystemRef, TestOptions,
};

/// The version of the format of `plan.json`. `rashomon-store` migrates the older ones.
pub const PLAN_VERSION: u32 = 4;

/// A plan as it is saved: the system is what [`SystemRef::saved`] returns.
pub type SavedPlan = Plan<Value, String>;

/// One run.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Plan<S = SystemRef, W = WorkloadRef> {
    /// [`PLAN_VERSION`] of the writer.
    pub plan_version: u32,
    /// The version of Rashomon that created the plan.
    pub rashomon_version: String,
    /// The system under test.
    pub system: S,
    /// All settings of the system.
    #[serde(default)]
    pub settings: Settings,
    /// Programs to use instead of the installed ones, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub programs: BTreeMap<String, PathBuf>,
    /// The planted bug, if any.
    pub bug: Option<String>,
    /// What the clients do.
    pub workload: W,
    /// What histories are checked against, if it is not what the system guarantees.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub consistency: Option<String>,
    /// Where the run takes place.
    pub environment: Environment,
    /// Hosts that the user runs, if the run takes place there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hosts: Option<Hosts>,
    /// The number of nodes.
    pub nodes: u16,
    /// The number of concurrent clients.
    pub clients: u16,
    /// Requests per second of all clients together; 0 = unlimited.
    pub rate: u32,
    /// How long the clients run and faults are injected.
    pub time_limit_ms: u64,
    /// How long one operation may take before its outcome is unknown.
    pub operation_deadline_ms: u64,
    /// The random seed, which determines all random choices.
    pub seed: u64,
    /// The requested kinds of faults.
    pub nemesis: Vec<FaultKind>,
    /// The kinds that could not be chosen for this run. The verdict lists them as not tested.
    #[serde(default, skip_serializing_if = "ExcludedFaults::is_empty")]
    pub excluded_faults: ExcludedFaults,
    /// Further settings of the faults.
    #[serde(default, skip_serializing_if = "FaultSettings::is_default")]
    pub faults: FaultSettings,
    /// Settings for runs that are checked while they go on.
    #[serde(default, skip_serializing_if = "LongRun::is_default")]
    pub long_run: LongRun,
    /// How much more than the default the run may use; only for real servers.
    #[serde(default, skip_serializing_if = "RunBudget::is_default")]
    pub run_budget: RunBudget,
    /// Which fault is injected when.
    pub schedule: Schedule,
    /// Faults and requests that react to the cluster, instead of a schedule. The run ends after the last round.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rounds: Vec<Round>,
    /// The name of the scenario that has chosen the schedule or the rounds. It has no effect on the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scenario: Option<String>,
    /// Individual operations instead of the random ones of the workload.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub script: Option<Script>,
    /// The settings of the simulation; only in the simulation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub simulation: Option<Simulation>,
    /// The rare behavior of Linux that the servers get; only in virtual time.
    #[serde(rename = "kernel_behavior", default, skip_serializing_if = "KernelBehaviors::is_empty")]
    pub kernel: KernelBehaviors,
    /// What the disks of real servers may lose, in addition to what they always do.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub disk_behavior: BTreeSet<DiskBehavior>,
    /// What the wall clock shows at the start; only in virtual time. Without it, that is 2027-01-15 08:00 UTC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_start: Option<ClockStart>,
    /// What the data folders contain when the clients start; only in virtual time.
    #[serde(default, skip_serializing_if = "InitialData::is_empty")]
    pub initial_data: InitialData,
    /// Whether the nodes start empty if their aged data can't be cached. Only if the seed has chosen that data, and not the user.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_aging_optional: bool,
    /// The instructions at which threads that wait in a loop let others run. A run in virtual time adds those that it needs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub spin_loops: Vec<String>,
    /// How many keys the clients use at a time, if fewer than the default of the workload.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_keys: Option<u16>,
    /// After how many calls a key is replaced by a new one, if that is sooner than the default of the workload.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_calls_per_key: Option<u32>,
    /// Requests in addition to those of `rate`; only for real servers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub burst: Option<Burst>,
    /// Whether all clients send their requests at the same times, so that these conflict even at a low rate; only for real servers.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lockstep: bool,
    /// Clients give up every third read after this time, so that servers must cancel them; only for real servers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read_timeout_ms: Option<u64>,
    /// Whether shrinking or a regression test has chosen its sizes. Few requests are then enough for a valid run.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_shrunk: bool,
    /// In a regression test: the signature of the failure that was kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kept_failure: Option<String>,
    /// In a regression test: the test command that had the failure, followed by the single test if its report lists tests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kept_test: Option<String>,
    /// In a regression test: whether programs asked for quiet periods in the run that had the failure.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub had_quiet_periods: bool,
    /// The command that creates this plan again, if it does not follow from the other fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command: Option<String>,
}

impl SavedPlan {
    /// The same plan for this system, which may have workloads of its own.
    ///
    /// # Errors
    /// The workload is neither built in nor one of the system.
    pub fn with_system(self, system: SystemRef) -> Result<Plan, UnknownWorkload> {
        let Self { plan_version, rashomon_version, system: _, settings, programs, bug, workload, consistency, .. } =
            self;
        let Self { environment, hosts, nodes, clients, rate, time_limit_ms, operation_deadline_ms, seed, .. } = self;
        let Self { nemesis, faults, schedule, script, simulation, max_keys, command, .. } = self;
        let workload = rashomon_workloads::find(&workload, system.workloads())?;
        Ok(Plan {
            plan_version,
            rashomon_version,
            system,
            settings,
            programs,
            bug,
            workload,
            consistency,
            environment,
            hosts,
            nodes,
            clients,
            rate,
            time_limit_ms,
            operation_deadline_ms,
            seed,
            nemesis,
            excluded_faults: self.excluded_faults,
            faults,
            long_run: self.long_run,
            run_budget: self.run_budget,
            schedule,
            rounds: self.rounds,
            scenario: self.scenario,
            script,
            simulation,
            kernel: self.kernel,
            disk_behavior: self.disk_behavior,
            clock_start: self.clock_start,
            initial_data: self.initial_data,
            is_aging_optional: self.is_aging_optional,
            spin_loops: self.spin_loops,
            max_keys,
            max_calls_per_key: self.max_calls_per_key,
            burst: self.burst,
            lockstep: self.lockstep,
            read_timeout_ms: self.read_timeout_ms,
            is_shrunk: self.is_shrunk,
            kept_failure: self.kept_failure,
            kept_test: self.kept_test,
            had_quiet_periods: self.had_quiet_periods,
            command,
        })
    }
}

impl Plan {
    /// The kinds of faults as on the command line.
    #[must_use]
    pub fn nemesis_text(&self) -> String {
        Selection { kinds: self.nemesis.clone(), variants: self.faults.variants.clone() }.to_string()
    }

    /// The command that creates this plan again.
    #[must_use]
    pub fn command(&self) -> String {
        if let Some(command) = self.command.as_ref().filter(|command| only_runs_rashomon(command)) {
            return command.clone();
        }
        self.options().command(self.seed)
    }

    /// Options that name all sizes, so that a command keeps its meaning when a default changes.
    fn options(&self) -> TestOptions {
        let extra_nodes = self.system.sizes(self.workload, &self.settings).extra_nodes;
        TestOptions {
            environment: self.environment,
            settings: self.changed_settings().into_iter().map(|(name, value)| (name, value.to_owned())).collect(),
            programs: self.programs.clone(),
            hosts: self.hosts.clone(),
            bug: self.bug.clone(),
            workload: Some(self.workload),
            consistency: self.consistency.as_ref().and_then(|level| level.parse().ok()),
            nemesis: Some(self.nemesis.clone()),
            excluded_faults: self.excluded_faults.clone(),
            faults: self.faults.clone(),
            kernel: (self.environment == Environment::VirtualTime).then(|| self.kernel.clone()),
            clock_start: self.clock_start,
            initial_data: Some(self.initial_data).filter(|data| !data.is_empty()),
            nodes: self.hosts.is_none().then(|| self.nodes - extra_nodes),
            clients: Some(self.clients),
            rate: Some(self.rate),
            time_limit_ms: Some(self.time_limit_ms),
            operation_deadline_ms: Some(self.operation_deadline_ms),
            long_run: self.long_run,
            run_budget: self.run_budget,
            ..TestOptions::new(self.system.clone())
        }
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
        if let Some(max) = self.max_keys {
            generator.limit_keys(max.into());
        }
        if let Some(max) = self.max_calls_per_key {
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

    /// The roles of the nodes.
    #[must_use]
    pub fn layout(&self) -> Layout {
        self.system.abilities().configuration.layout(self)
    }

    /// The node to which the client with this number connects.
    #[must_use]
    pub fn assigned_node(&self, client: usize) -> NodeId {
        let client_nodes = self.layout().client_nodes;
        let scripted = self.script.as_ref().and_then(|script| script.clients.get(client));
        scripted.map_or(client_nodes[client % client_nodes.len()], |client| NodeId(client.assigned_node))
    }

    /// The role of the client with this number.
    #[must_use]
    pub fn role_of(&self, client: usize) -> Role {
        let clients = usize::from(self.clients);
        let nodes = self.layout().client_nodes.len();
        // Some sessions should stay open across the rounds, as long as two clients of each node still compete for the locks.
        let keeps_sessions = self.workload.has_leases() && !self.rounds.is_empty() && clients >= 3 * nodes;
        if keeps_sessions && client + nodes >= clients {
            return Role::Reader;
        }
        // Transactions that write pile up behind a held commit, and then no client would be left to read its partial state.
        let needs_readers = self.workload.has_transactions() && self.nemesis.contains(&FaultKind::Hold);
        if needs_readers && clients >= 4 && Role::of(client, clients, nodes) == Role::Reader {
            return Role::Reader;
        }
        self.workload.role(client, clients, nodes)
    }

    /// How long a client with this role waits for a response.
    #[must_use]
    pub fn timeout(&self, role: Role) -> Duration {
        let deadline = Duration::from_millis(self.operation_deadline_ms);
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
        self.is_shrunk || self.runs_test_commands() || self.system.abilities().configuration.accepts_small_runs()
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

    /// The plan for the nodes that the fault `upgrade` has restarted; `None` without `--upgrade-to`.
    ///
    /// # Errors
    /// The system has no such version or program.
    pub fn upgraded(&self) -> Result<Option<Self>, SystemError> {
        let Some(target) = &self.faults.upgrade_to else { return Ok(None) };
        let abilities = self.system.abilities();
        let administration = abilities.administration.ok_or("only a system with a description can be upgraded")?;
        let (version, programs) = match target.split_once('=') {
            None => (Some(target.as_str()), BTreeMap::new()),
            Some((name, path)) => {
                let known = abilities.installation.map(Installation::replaceable_programs).unwrap_or_default();
                if !known.iter().any(|known| known == name) {
                    return Err(format!("{name} is not in `install.binaries` of the description").into());
                }
                (None, self.programs.clone().into_iter().chain([(name.into(), path.into())]).collect())
            }
        };
        Ok(Some(Self { system: administration.in_version(version)?, programs, ..self.clone() }))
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

    /// The plan as rows for people, the most important first.
    #[must_use]
    pub fn rows(&self) -> Vec<(&'static str, String)> {
        let rate = match &self.script {
            Some(script) => format!("{} given operations", script.operations.len()),
            None if !self.rounds.is_empty() => format!("requests in {}", counted(self.rounds.len(), "round")),
            None if self.rate == 0 => "as many requests as possible".into(),
            None => format!("{} requests/s", f64::from(self.rate) * f64::from(self.rate_percent()) / 100.0),
        };
        let about = self.system.info().about;
        let colon = if about.is_empty() { "" } else { ": " };
        let mut rows = vec![
            ("system", format!("{}{colon}{about}", self.system.name())),
            ("workload", format!("{}: {}", self.workload, self.workload.description())),
            ("faults", self.nemesis_text() + &self.faults.to_string()),
            ("environment", self.environment.to_string()),
            ("nodes", self.nodes.to_string()),
            ("clients", format!("{}, {rate}", self.clients)),
            ("time limit", format!("{} ms, {} ms per operation", self.time_limit_ms, self.operation_deadline_ms)),
        ];
        rows.extend(self.scenario.clone().map(|name| ("scenario", name)));
        rows.extend(self.hosts.as_ref().map(|hosts| ("hosts", hosts.to_string())));
        rows.extend(self.max_keys.map(|max| ("keys", format!("at most {max} at a time"))));
        if self.script.is_none() {
            rows.extend(self.max_calls_per_key.map(|max| ("calls per key", format!("at most {max}"))));
            rows.extend(self.burst.map(|burst| ("burst", burst.to_string())));
            rows.extend(self.lockstep.then(|| ("lockstep", "all clients send at the same times".into())));
        }
        rows.extend(self.read_timeout_ms.map(|ms| ("read timeout", format!("{ms} ms for every third read"))));
        if !self.initial_data.is_empty() {
            rows.push(("initial data", self.initial_data.to_string()));
        }
        if !self.kernel.is_empty() {
            rows.push(("kernel behavior", self.kernel.to_string()));
        }
        if !self.disk_behavior.is_empty() && self.needs_disk() {
            rows.push(("disk behavior", Vec::from_iter(self.disk_behavior.iter().map(ToString::to_string)).join(", ")));
        }
        if !self.settings.is_empty() {
            let settings: Vec<String> = self.settings.iter().map(|(name, value)| format!("{name}={value}")).collect();
            rows.push(("settings", settings.join(", ")));
        }
        rows.extend(self.consistency.as_ref().map(|level| ("checked against", level.clone())));
        rows.push(("seed", self.seed.to_string()));
        if let Some(simulation) = &self.simulation {
            rows.extend(simulation.rows());
        }
        if let Some(bug) = &self.bug {
            let wrong = self.system.bugs().iter().find(|known| known.id == *bug).map_or("", |known| known.mistake);
            rows.push(("planted bug", format!("{bug}: {wrong}")));
        }
        rows
    }
}

/// Whether a shell would only pass words to `rashomon`. Plans may come from others, and users copy this command.
fn only_runs_rashomon(command: &str) -> bool {
    let is_plain = |text: &str| text.chars().all(|char| char.is_ascii_alphanumeric() || " -_./:=,@%+".contains(char));
    let parts: Vec<&str> = command.split('\'').collect();
    command.starts_with("rashomon ") && parts.len() % 2 == 1 && parts.into_iter().step_by(2).all(is_plain)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_saved_command_is_only_shown_if_it_runs_nothing_else() {
        assert!(only_runs_rashomon("rashomon replay 'my results/a;b' --seed 1"));
        for other in ["rashomon test; sh", "rashomon test $(sh)", "rashomon test\nsh", r"rashomon \';sh;\'", "sh"] {
            assert!(!only_runs_rashomon(other), "{other}");
        }
    }
}
