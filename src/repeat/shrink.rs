//! Finds a smaller plan of real servers that fails as often as the original.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use rashomon_core::NodeId;
use rashomon_history::read_history;
use rashomon_nemesis::{Schedule, ScheduledFault};
use rashomon_plan::{Environment, Finding, Plan};
use rashomon_report::describe::{counted, duration};
use rashomon_search::shrink::{FirstFailing, ddmin, moved, renumber_paused, until, without_node};

use super::rate::Comparison;
use super::{Rate, Repeated, repeat};
use rashomon_run::process::ChildRuns;

/// The original is repeated until it has failed this often.
const FAILURES: u64 = 3;
/// The time between the start of the clients and the first fault.
const FIRST_FAULT_MS: u64 = 500;
/// The lowest request rate that is tried in real time.
const MIN_RATE: u64 = 50;
/// A number is only replaced by a smaller one if that removes at least a fifth. Runs take seconds.
const MIN_GAIN: u64 = 5;

/// Repeats plans to find out whether they fail like the original.
pub(crate) struct Search<'a> {
    children: &'a ChildRuns,
    /// A folder for the files of the current run.
    folder: PathBuf,
    target: Option<Finding>,
    original: Rate,
    deadline: Instant,
    last_run: Duration,
    /// How long after the start of the clients the violation had happened, in all runs of the original.
    violated_after_ms: u64,
    problem: Option<anyhow::Error>,
}

impl<'a> Search<'a> {
    /// Searches for plans that fail like `target`, or like the first run that fails.
    pub(crate) fn new(children: &'a ChildRuns, folder: PathBuf, target: Option<Finding>, deadline: Instant) -> Self {
        Self {
            children,
            folder,
            target,
            original: Rate::default(),
            deadline,
            last_run: Duration::ZERO,
            violated_after_ms: 0,
            problem: None,
        }
    }

    /// The violation, if any run had it so far.
    pub(crate) fn target(&self) -> Option<&Finding> {
        self.target.as_ref()
    }

    /// Repeats the original until it has failed three times, or until half of the time is over.
    ///
    /// # Errors
    /// A run could not be started.
    pub(crate) fn measure(&mut self, plan: &Plan) -> Result<Rate> {
        let half = Instant::now() + self.deadline.saturating_duration_since(Instant::now()) / 2;
        while self.original.failed < FAILURES && !self.is_over(half) {
            let repeated = self.repeat(plan, Stdio::inherit())?;
            let has_failed = self.is_failure(&repeated);
            self.original.add(has_failed);
            if has_failed {
                let after_ms = violated_after_ms(&repeated).unwrap_or(u64::MAX);
                self.violated_after_ms = self.violated_after_ms.max(after_ms);
            }
        }
        Ok(self.original)
    }

    /// Whether the time is over, or the user has stopped the search.
    pub(crate) fn is_cut_short(&self) -> bool {
        self.is_over(self.deadline)
    }

    /// Whether another run would end too late.
    fn is_over(&self, deadline: Instant) -> bool {
        self.problem.is_some() || self.children.is_stopped() || Instant::now() + self.last_run >= deadline
    }

    fn repeat(&mut self, plan: &Plan, errors: Stdio) -> Result<Repeated> {
        let start = Instant::now();
        remove(&self.folder)?;
        fs::create_dir(&self.folder).with_context(|| format!("creating {}", self.folder.display()))?;
        let repeated = repeat(self.children, plan, &self.folder.join("run"), errors)?;
        self.last_run = start.elapsed();
        errln!("  ran {}: {}", size(plan), repeated.summary());
        Ok(repeated)
    }

    fn is_failure(&mut self, repeated: &Repeated) -> bool {
        let Some(verdict) = &repeated.verdict else { return false };
        self.target = self.target.take().or_else(|| Finding::first_of(verdict));
        self.target.as_ref().is_some_and(|target| target.is_in(verdict))
    }
}

impl Reducer for Search<'_> {
    /// Accepts a plan that fails as often as the original.
    fn replace(&mut self, plan: &mut Plan, smaller: Plan) -> bool {
        let smaller = Plan { nemesis: smaller.schedule.kinds().into_iter().collect(), ..smaller };
        let mut comparison = Comparison::with(self.original);
        let mut rate = Rate::default();
        while !self.is_cut_short() {
            let has_failed = match self.repeat(&smaller, Stdio::null()) {
                Ok(repeated) => self.is_failure(&repeated),
                Err(problem) => {
                    self.problem = Some(problem);
                    return false;
                }
            };
            rate.add(has_failed);
            if let Some(is_accepted) = comparison.add(has_failed) {
                let result = if is_accepted { "accepted" } else { "rejected" };
                errln!("{result}: {} of {} runs failed with {}", rate.failed, rate.runs, size(&smaller));
                if is_accepted {
                    *plan = smaller;
                }
                return is_accepted;
            }
        }
        false
    }
}

/// Decides whether a smaller plan still shows the failure.
pub(crate) trait Reducer {
    /// Replaces the plan by the smaller one if it does, and returns whether it did.
    fn replace(&mut self, plan: &mut Plan, smaller: Plan) -> bool;

    /// Replaces a number of the plan by a smaller one, by bisection.
    fn bisect(&mut self, plan: &mut Plan, mut min: u64, mut now: u64, with: &dyn Fn(&Plan, u64) -> Plan) {
        while min < now {
            let middle = min.midpoint(now);
            if (now - middle) * MIN_GAIN < now {
                return;
            }
            if self.replace(plan, with(plan, middle)) {
                now = middle;
            } else {
                min = middle + 1;
            }
        }
    }
}

/// Removes a folder, if it exists.
fn remove(folder: &Path) -> Result<()> {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(error).with_context(|| format!("removing {}", folder.display()))
        }
        _ => Ok(()),
    }
}

/// How long after the start of the clients the violation had happened.
fn violated_after_ms(repeated: &Repeated) -> Option<u64> {
    let history = read_history(&repeated.folder.as_ref()?.history()).ok()?;
    let start = history.operations().first()?.invoked;
    let witness = &repeated.verdict.as_ref()?.witness;
    let completed = witness.iter().filter_map(|operation| operation.completed_ns).max()?;
    Some(completed.0.saturating_sub(start.0) / 1_000_000)
}

/// Finds a smaller plan that fails as often as the original, until nothing more can be removed or the time is over.
///
/// # Errors
/// A run could not be started.
pub(crate) fn shrink(mut plan: Plan, search: &mut Search<'_>) -> Result<Plan> {
    loop {
        let before = plan.clone();
        // Shorter runs first: they make all others cheaper.
        [end_after_violation, shorter, faults, earlier_faults].iter().for_each(|step| step(&mut plan, search));
        reduce_load(&mut plan, search);
        if let Some(problem) = search.problem.take() {
            return Err(problem);
        }
        if plan == before || search.is_cut_short() {
            return Ok(plan);
        }
    }
}

/// Removes nodes and settings. Without a script, it also removes clients and keys, and lowers the rate.
pub(crate) fn reduce_load(plan: &mut Plan, search: &mut dyn Reducer) {
    nodes(plan, search);
    if plan.script.is_none() {
        [clients, keys, rate].iter().for_each(|step| step(plan, search));
    }
    settings(plan, search);
}

fn end_after_violation(plan: &mut Plan, search: &mut Search<'_>) {
    let end_ms = search.violated_after_ms.saturating_add(1000);
    if end_ms < plan.time_limit_ms {
        search.replace(plan, until(plan, end_ms));
    }
}

fn shorter(plan: &mut Plan, search: &mut Search<'_>) {
    let seconds = plan.time_limit_ms.div_ceil(1000);
    search.bisect(plan, 1, seconds, &|plan, seconds| until(plan, seconds * 1000));
}

/// Shrinks the list of faults of a plan.
struct Faults<'a, 'b> {
    search: &'a mut Search<'b>,
    plan: &'a mut Plan,
}

impl FirstFailing<ScheduledFault> for Faults<'_, '_> {
    fn first(&mut self, count: usize, candidate: &(dyn Fn(usize) -> Vec<ScheduledFault> + Sync)) -> Option<usize> {
        (0..count).find(|number| {
            let schedule = Schedule { entries: candidate(*number) };
            let smaller = Plan { schedule, ..self.plan.clone() };
            self.search.replace(self.plan, smaller)
        })
    }
}

fn faults(plan: &mut Plan, search: &mut Search<'_>) {
    ddmin(plan.schedule.entries.clone(), &mut Faults { search, plan });
}

/// Removes the time before the first fault.
fn earlier_faults(plan: &mut Plan, search: &mut Search<'_>) {
    let first_ms = plan.schedule.entries.iter().map(|fault| fault.at_ms).min().unwrap_or(0);
    let by_ms = first_ms.saturating_sub(FIRST_FAULT_MS);
    if by_ms * MIN_GAIN >= plan.time_limit_ms {
        search.replace(plan, moved(plan, |ms| ms.saturating_sub(by_ms)));
    }
}

fn nodes(plan: &mut Plan, search: &mut dyn Reducer) {
    if plan.hosts.is_some() {
        return;
    }
    let for_faults = plan.schedule.kinds().into_iter().map(|kind| kind.min_nodes(plan.environment)).max().unwrap_or(1);
    // Any system may lose data that is damaged on a majority.
    let lasting = plan.schedule.entries.iter().filter(|entry| entry.fault.is_lasting());
    let damaged = lasting.map(|entry| entry.fault.targets(None, plan.nodes).nodes.len() as u16).max().unwrap_or(0);
    // A smaller role may have no majority left.
    if damaged > 0 && !plan.system.abilities().configuration.roles(plan).is_empty() {
        return;
    }
    let min_nodes = for_faults.max(plan.layout().min_nodes).max(2 * damaged + 1);
    search.bisect(plan, min_nodes.into(), plan.nodes.into(), &|plan, nodes| {
        let mut smaller = plan.clone();
        while u64::from(smaller.nodes) > nodes {
            let layout = smaller.layout();
            let gone = layout.expendable.last().map_or(layout.servers, |node| node.0);
            smaller = without_node(&smaller, NodeId(gone));
        }
        smaller
    });
}

fn clients(plan: &mut Plan, search: &mut dyn Reducer) {
    search.bisect(plan, 1, plan.clients.into(), &|plan, clients| {
        let mut smaller = Plan { clients: clients as u16, ..plan.clone() };
        renumber_paused(&mut smaller, |client| (u64::from(client) < clients).then_some(client));
        smaller
    });
}

fn keys(plan: &mut Plan, search: &mut dyn Reducer) {
    let now = plan.max_keys.unwrap_or(u16::MAX);
    (1..now.min(3)).any(|max| search.replace(plan, Plan { max_keys: Some(max), ..plan.clone() }));
}

/// Tries the default of each setting. The settings that remain are needed for the failure.
fn settings(plan: &mut Plan, search: &mut dyn Reducer) {
    for setting in plan.system.settings() {
        if plan.settings.get(&setting.name).is_some_and(|value| value != setting.default) {
            let settings = plan.settings.clone().with(&setting.name, &setting.default);
            search.replace(plan, Plan { settings, ..plan.clone() });
        }
    }
}

fn rate(plan: &mut Plan, search: &mut dyn Reducer) {
    let min = if plan.environment == Environment::VirtualTime { 1 } else { MIN_RATE };
    search.bisect(plan, min, plan.rate.into(), &|plan, rate| Plan { rate: rate as u32, ..plan.clone() });
}

/// The size of a plan in a few words.
pub(crate) fn size(plan: &Plan) -> String {
    let mut parts = vec![
        counted(plan.nodes.into(), "node"),
        counted(plan.clients.into(), "client"),
        counted(plan.schedule.entries.len(), "fault"),
        duration(plan.time_limit_ms * 1_000_000),
    ];
    if plan.script.is_none() {
        parts.extend(plan.max_keys.map(|max| counted(max.into(), "key")));
        parts.extend((plan.rate > 0).then(|| format!("{} requests/s", plan.rate)));
    }
    parts.extend(plan.changed_settings().into_iter().map(|(name, value)| format!("{name}={value}")));
    parts.join(", ")
}
