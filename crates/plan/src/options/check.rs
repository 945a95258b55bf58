//! Checks whether the options of the user can be combined.
//!
//! An option works, or it is an error. A run that ignores one would pass without testing what the user asked for.

use rashomon_nemesis::{Event, Fault, FaultKind, ScheduleError};
use rashomon_workloads::WorkloadRef;

use super::TestOptions;
use crate::WholePlan;
use rashomon_system::{ClientSource, FaultTarget, Installation, Plan, Setting, SettingError, Sizes};

/// Shorter runs show too little.
const MIN_TIME_LIMIT_MS: u64 = 1_000;

/// The reason why these options do not make a valid plan.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum PlanError {
    /// A setting is wrong.
    #[error(transparent)]
    Setting(#[from] SettingError),
    /// No schedule of faults is possible.
    #[error(transparent)]
    Schedule(#[from] ScheduleError),
    /// The options can't be combined: the reason, and what to do.
    #[error("{0}")]
    Impossible(String),
}

pub(super) fn impossible<T>(problem: impl Into<String>) -> Result<T, PlanError> {
    Err(PlanError::Impossible(problem.into()))
}

impl TestOptions {
    /// Checks whether the options can be combined.
    ///
    /// # Errors
    /// The first problem, and what to do about it.
    pub fn check(&self) -> Result<(), PlanError> {
        let name = self.system.name();
        self.settings.check(name, &self.system.settings())?;
        let workload = self.workload()?.unwrap_or(self.system.workloads()[0]);
        let max = self.system.sizes(workload, &self.settings).node_limit();
        if let Some(nodes) = self.nodes.filter(|nodes| !(1..=max).contains(nodes)) {
            return impossible(format!("--nodes is {nodes}: use 1 to {max}"));
        }
        self.check_times(workload)?;
        self.check_programs()?;
        self.check_environment()?;
        let possible = self.possible_faults(workload);
        let waiting = self.faults.when.as_ref().and_then(|when| when.kind);
        let mut chosen = self.nemesis.iter().flatten().chain(&waiting);
        if let Some(kind) = chosen.find(|kind| !possible.contains(kind)) {
            return impossible(self.unsupported_fault_reason(*kind, workload, &possible));
        }
        if let Some(bug) = self.bug.as_ref().filter(|bug| self.system.bugs().iter().all(|known| known.id != **bug)) {
            return impossible(format!("{name} has no planted bug {bug}; `rashomon list bugs` shows all"));
        }
        self.check_options(workload)
    }

    fn check_programs(&self) -> Result<(), PlanError> {
        let name = self.system.name();
        let known = self.system.abilities().installation.map(Installation::replaceable_programs).unwrap_or_default();
        match self.programs.keys().find(|program| !known.contains(program)) {
            Some(program) if known.is_empty() => {
                impossible(format!("--binary {program}: {name} has no programs that can be replaced"))
            }
            Some(program) => impossible(format!(
                "--binary {program}: {name} has no such program; the ones that can be replaced are {}",
                known.join(", ")
            )),
            None => Ok(()),
        }
    }

    fn check_times(&self, workload: WorkloadRef) -> Result<(), PlanError> {
        if let Some(ms) = self.time_limit_ms.filter(|ms| *ms < MIN_TIME_LIMIT_MS) {
            return impossible(format!("--time-limit is {ms} ms: use at least 1s"));
        }
        let settings = self.settings.complete(self.system.name(), &self.system.settings())?;
        let default = self.environment.has_real_servers().then(|| self.system.sizes(workload, &settings).time_limit_ms);
        match self.time_limit_ms.or(default) {
            Some(limit_ms) if self.faults.min_time_ms() > limit_ms => impossible(format!(
                "no fault fits into the time limit of {limit_ms} ms: the first one would start after {} ms{}",
                self.faults.min_gap_ms(),
                self.faults.duration_ms.map_or(String::new(), |ms| format!(" and last {ms} ms"))
            )),
            Some(_) | None => Ok(()),
        }
    }

    fn unsupported_fault_reason(&self, kind: FaultKind, workload: WorkloadRef, possible: &[FaultKind]) -> String {
        if self.excluded_faults.contains(kind) {
            return format!(
                "--without-faults names {kind}, but another option asks for that fault: remove one of them"
            );
        }
        if let Some(Err(missing)) = self.hosts.as_ref().map(|hosts| hosts.can(kind)) {
            return format!("on your hosts the fault {kind} needs {missing}");
        }
        let system = self.system.name();
        let is_described = self.system.abilities().administration.is_some();
        if is_described && kind.changes_members() {
            return format!("the fault {kind} needs a table [membership] in the description of {system}");
        }
        if is_described && kind.runs_commands() {
            return format!("the fault {kind} needs a [[fault]] in the description of {system}");
        }
        if is_described && kind.fails_calls() && kind.works_in(self.environment) {
            return format!("the fault {kind} needs two roles that allow it in the description of {system}");
        }
        if self.system.abilities().test_commands.is_some_and(|tests| tests.are_in_containers())
            && kind.works_in(self.environment)
        {
            return format!(
                "the fault {kind} also hits the containers with the test commands: if they tolerate that, list it in `faults` of {system}"
            );
        }
        // Some possible faults need more nodes or further options.
        let usable = self.all_faults().unwrap_or_else(|_| possible.to_vec());
        let known: Vec<_> = usable.iter().map(|kind| kind.name()).collect();
        let name = self.system.name();
        let environment = self.environment;
        format!(
            "the fault {kind} has no effect on {name} with the workload {workload} (environment {environment}); use {}",
            known.join(", ")
        )
    }

    /// The number of servers: the chosen or default number, or the number of hosts.
    pub(super) fn servers(&self, sizes: &Sizes) -> Result<u16, PlanError> {
        let name = self.system.name();
        let Some(hosts) = &self.hosts else {
            let nodes = self.nodes.unwrap_or(sizes.nodes);
            return match nodes {
                _ if nodes < sizes.min_nodes => {
                    impossible(format!("--nodes is {nodes}: {name} needs at least {}", sizes.min_nodes))
                }
                _ if nodes > sizes.max_nodes => {
                    impossible(format!("--nodes is {nodes}: {name} supports at most {}", sizes.max_nodes))
                }
                _ => Ok(nodes),
            };
        };
        if (hosts.user.is_some() || hosts.tls_ca.is_some()) && !self.system.info().supports_access {
            return impossible(format!("{name} does not support --user and --tls-ca"));
        }
        match (u16::try_from(hosts.addresses.len()), self.nodes) {
            (Ok(servers), Some(nodes)) if nodes != servers => {
                impossible(format!("--nodes is {nodes}, but --hosts lists {servers} hosts"))
            }
            (Ok(servers @ 1..=9), _) => match (hosts.resource.is_some(), sizes.extra_nodes > 0) {
                (true, false) => impossible("--resource is only for workloads with locks"),
                (false, true) => impossible("workloads with locks need --resource on your hosts"),
                _ => Ok(servers),
            },
            (_, _) => impossible(format!("--hosts lists {} hosts: use 1 to 9", hosts.addresses.len())),
        }
    }

    /// Rejects options that the system, the workload or the environment would ignore.
    pub(super) fn check_options(&self, workload: WorkloadRef) -> Result<(), PlanError> {
        let name = self.system.name();
        if self.faults.cuts_clients && self.system.info().client_source == ClientSource::Any {
            return impossible(format!("--partition-clients does not work with the clients of {name}: leave it out"));
        }
        if self.faults.cuts_clients && !self.all_faults()?.iter().any(|kind| kind.cuts_links()) {
            return impossible(format!(
                "--partition-clients needs partitions, which this cluster of {name} can't have: leave it out"
            ));
        }
        if self.hosts.is_some() && workload.requirements().whole_store {
            return impossible(format!(
                "the workload {workload} needs an empty store, and removes old revisions of all keys: run it without --hosts"
            ));
        }
        if workload == rashomon_system::TEST_COMMANDS
            && (self.hosts.is_some() || self.long_run.disk_budget_bytes.is_some())
        {
            return impossible("test commands don't work with --hosts or --disk-budget: leave the option out");
        }
        let is_random = !self.environment.has_real_servers() && self.workload.is_none();
        let workloads = if is_random { self.system.workloads() } else { &[workload] };
        self.check_consistency(workloads)?;
        self.check_settings_are_used(workloads)?;
        self.check_hosts()
    }

    fn check_settings_are_used(&self, workloads: &[WorkloadRef]) -> Result<(), PlanError> {
        let configuration = self.system.abilities().configuration;
        for Setting { name, default, .. } in self.system.settings() {
            let is_changed = self.settings.get(&name).is_some_and(|value| value != default);
            let uses_it = |workload: &WorkloadRef| configuration.uses_setting(&name, *workload);
            if !is_changed || workloads.iter().any(uses_it) {
                continue;
            }
            let others = self.system.workloads().iter().copied().filter(uses_it);
            let others = Vec::from_iter(others.map(|workload| workload.name()));
            if others.is_empty() {
                return impossible(format!(
                    "--set {name} has no effect, because nothing uses it: leave it out, or use settings.{name} in a template"
                ));
            }
            return impossible(format!("--set {name} only works with the workload {}", others.join(" or ")));
        }
        Ok(())
    }

    fn check_consistency(&self, workloads: &[WorkloadRef]) -> Result<(), PlanError> {
        let Some(level) = self.consistency else { return Ok(()) };
        match workloads.iter().find(|workload| !workload.supports(level)) {
            Some(workload) => impossible(format!(
                "the workload {workload} can't be checked with --consistency {level}: leave it out, or use another level or --workload"
            )),
            None => Ok(()),
        }
    }

    fn check_hosts(&self) -> Result<(), PlanError> {
        let Some(hosts) = &self.hosts else { return Ok(()) };
        if self.bug.is_some() {
            return impossible("--bug does not work with --hosts: start your servers with the bug instead");
        }
        hosts.check_driver().or_else(impossible)?;
        let commands = &hosts.commands;
        if commands.kill.is_some() != commands.start.is_some() {
            return impossible("kills need both --kill-command and --start-command");
        }
        if commands.pause.is_some() != commands.resume.is_some() {
            return impossible("pauses need both --pause-command and --resume-command");
        }
        let changed = self.system.settings().into_iter().find(|setting| {
            setting.is_for_servers && self.settings.get(&setting.name).is_some_and(|value| value != setting.default)
        });
        changed.map_or(Ok(()), |setting| {
            impossible(format!("--set {} does not work with --hosts: configure your servers instead", setting.name))
        })
    }
}

fn check_deploy(plan: &Plan) -> Result<(), PlanError> {
    let has_option = plan.faults.settings.upgrade_to.is_some();
    if !plan.faults.kinds.iter().any(|kind| kind.changes_version()) {
        return if has_option { impossible("--upgrade-to needs the fault upgrade") } else { Ok(()) };
    }
    let source = if has_option { "--upgrade-to" } else { "[upgrade]" };
    if plan.upgraded().or_else(|error| impossible(format!("{source}: {error}")))?.is_none() {
        return impossible("the fault upgrade needs --upgrade-to, or a table [upgrade] in the description");
    }
    if !plan.has_target_for(FaultKind::Upgrade) {
        return impossible(format!("{source} changes no node that may get the fault upgrade"));
    }
    Ok(())
}

/// Rejects a site such as `>payment` if no role has that name.
fn check_call_sites(plan: &Plan) -> Result<(), PlanError> {
    let mut sites = Vec::new();
    for entry in &plan.schedule().entries {
        if let Fault::Call(call) = &entry.fault {
            sites.push(&call.fault.site);
        }
        if let Some(Event::Call { site, .. }) = entry.when.as_ref().map(|when| &when.event) {
            sites.push(site);
        }
    }
    let roles = plan.roles();
    for site in sites {
        let ends = site.split(' ').next().and_then(|first_word| first_word.split_once('>')).unwrap_or_default();
        if let Some(name) = [ends.0, ends.1].into_iter().find(|name| !name.is_empty() && !roles.contains_key(*name)) {
            let names = Vec::from_iter(roles.into_keys()).join(", ");
            return impossible(format!("the site `{site}` names {name}, but the roles are: {names}"));
        }
    }
    Ok(())
}

/// Rejects options that have no effect with the faults and the nodes of this plan.
pub(super) fn check_plan(plan: Plan) -> Result<Plan, PlanError> {
    plan.check_limits().or_else(|problem| impossible(format!("the run is not possible: {problem}")))?;
    let name = plan.system.name();
    if plan.faults.settings.cuts_clients && !plan.faults.kinds.iter().any(|kind| kind.cuts_links()) {
        return impossible("--partition-clients needs partitions: use --nemesis partition");
    }
    let initial_data = plan.virtual_time().initial_data;
    if let Some(obstacle) = initial_data.obstacle(&plan) {
        return impossible(format!("--initial-data {initial_data} is not possible: {obstacle}"));
    }
    let events = || plan.schedule().entries.iter().filter_map(|entry| Some(&entry.when.as_ref()?.event));
    let names_leader = plan.faults.settings.schedule_file.is_some()
        && plan.schedule().entries.iter().any(|entry| entry.fault.wants_leader());
    let needs_leader = [
        ("--fault-target leader", plan.faults.settings.target == FaultTarget::Leader),
        ("the event leader-change", events().any(|event| *event == Event::LeaderChange)),
        ("the target leader", names_leader),
    ];
    if let Some((option, _)) = needs_leader.iter().find(|(_, is_used)| *is_used)
        && !plan.system.abilities().health.reports_leader()
        && plan.layout().servers > 1
    {
        return impossible(format!("{option}: {name} does not say which node leads; add `leader` to its description"));
    }
    check_deploy(&plan)?;
    check_call_sites(&plan)?;
    let guarantees = plan.guarantees();
    if let (Some(level), true) = (guarantees.consistency, plan.workload.all_checks(&guarantees).is_empty()) {
        return impossible(format!(
            "--consistency {level} allows every history of the workload {}: use a stronger level, or another --workload",
            plan.workload
        ));
    }
    Ok(plan)
}
