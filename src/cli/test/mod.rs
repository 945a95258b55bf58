//! `rashomon test`: one run, or several.

mod fault_args;
mod host_args;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::anyhow;
use clap::{Args, Command, FromArgMatches};
use rashomon_checker::transactions::Consistency;
use rashomon_plan::{Environment, LongRun, Plan, PlanError, SystemRef, TestOptions, parse_duration, similar};
use rashomon_search::old_swarm::{SwarmOptions, random_plan};
use rashomon_workloads::{RequestedConsistency, WorkloadRef};

use crate::cli::named::parse_named;
use crate::cli::output::{Output, OutputArgs};
use crate::cli::{Failure, install, many, real_run, simulated_run, virtual_run};
use crate::systems;
use fault_args::FaultArgs;
pub(super) use fault_args::select_faults;
use host_args::HostArgs;
use rashomon_run::process::receive_plan;

const EXAMPLES: &str = "\
Examples:
  rashomon test                                     five Raft servers, with partitions, kills and pauses for 30 s
  rashomon test raft --bug RR-01                    the same with a planted bug, which should be found
  rashomon test raft --simulate --count 10000       ten thousand simulated runs, each with its own seed
  rashomon test redis --set appendfsync=no          a real system (`rashomon install` downloads it)
  rashomon test redis --nemesis power,disk          power losses and failing disks
  rashomon test etcd --simulate --count 1000        a real system in virtual time; failures repeat exactly
  rashomon test etcd --time-limit 8h                checked while it runs; ends at the first violation
  rashomon test etcd@3.6                            a real system in another version
  rashomon test ./my-server.toml                    your own server (`rashomon init` creates such a file)
  rashomon test etcd --hosts a:2379,b:2379,c:2379   servers that you run yourself

Servers run in a private network sandbox, and share the files of this machine. `rashomon doctor` checks whether this machine supports it.

The seed determines the requests and the schedule of the faults, but not how long real servers take. With --simulate it determines
everything: the same seed gives the same run, and options that are not given are chosen at random.";

#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct TestArgs {
    /// System to test (`rashomon list systems`), or a TOML file that describes one; @VERSION may follow
    #[arg(default_value = "raft")]
    system: String,
    /// What the clients do (`rashomon list workloads`) [default: the first one of the system]
    #[arg(long, value_name = "NAME")]
    workload: Option<String>,
    /// Run in virtual time, where the seed repeats a run exactly
    #[arg(long)]
    simulate: bool,
    /// Number of servers, 1 to 9 [default: depends on the system]
    #[arg(long, value_name = "N")]
    nodes: Option<u16>,
    /// Number of concurrent clients, 1 to 1000 [default: 10; with locks 4]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1000))]
    clients: Option<u16>,
    /// Total request rate in operations per second; 0 = unlimited [default: 800; with locks 80, with clients of your own 200; real servers with --simulate 50]
    #[arg(long, value_name = "N")]
    rate: Option<u32>,
    /// How long to send requests and inject faults [default: 30s]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    time_limit: Option<Duration>,
    /// Time after which the outcome of an operation counts as unknown [default: 1s]
    #[arg(long, value_name = "DURATION", value_parser = parse_length)]
    operation_deadline: Option<Duration>,
    /// Random seed [default: random]
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// Setting of the system, such as appendfsync=no (`rashomon list systems`); may be repeated
    #[arg(long = "set", value_name = "NAME=VALUE", value_parser = parse_pair)]
    settings: Vec<(String, String)>,
    /// Consistency level to check against [default: what the system guarantees]
    #[arg(long, value_name = "LEVEL", value_parser = parse_consistency)]
    consistency: Option<RequestedConsistency>,
    /// Planted bug to enable (`rashomon list bugs`)
    #[arg(long, value_name = "ID")]
    bug: Option<String>,
    /// Program to use instead of the installed one; may be repeated
    #[arg(long = "binary", value_name = "NAME=PATH", value_parser = parse_program)]
    programs: Vec<(String, PathBuf)>,
    /// Number of runs, with consecutive seeds
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    count: u64,
    /// Continue after the first violation: in a run of more than a minute, and with the next simulated run
    #[arg(long)]
    keep_going: bool,
    /// Disk space for the history and the logs, such as 2GiB; old parts that were valid are removed [default: unlimited]
    #[arg(long, value_name = "SIZE", value_parser = parse_disk_budget, conflicts_with = "simulate")]
    disk_budget: Option<u64>,
    /// Number of simulated runs at the same time [default: all cores]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    threads: Option<u16>,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    faults: FaultArgs,
    #[command(flatten)]
    hosts: HostArgs,
}

pub(super) fn parse_pair(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((name.trim().into(), value.trim().into())),
        Some(_) | None => Err("it must look like NAME=VALUE".into()),
    }
}

fn parse_program(text: &str) -> Result<(String, PathBuf), String> {
    let (name, path) = parse_pair(text)?;
    if Path::new(&path).is_file() { Ok((name, path.into())) } else { Err(format!("there is no file {path:?}")) }
}

fn parse_disk_budget(text: &str) -> Result<u64, String> {
    let bytes = super::check::parse_bytes(text)? as u64;
    if bytes < 1_000_000 { Err(format!("{text:?} is too small: use at least 1MiB")) } else { Ok(bytes) }
}

/// A duration of at least a millisecond.
pub(super) fn parse_length(text: &str) -> Result<Duration, String> {
    let length = parse_duration(text)?;
    if length.as_millis() == 0 { Err(format!("{text:?} is too short: use at least 1ms")) } else { Ok(length) }
}

/// A workload that the system defines, or a built-in one.
pub(super) fn find_workload(name: &str, system: &SystemRef) -> Result<WorkloadRef, Failure> {
    rashomon_workloads::find(name, system.workloads()).map_err(|error| {
        let known = system.workloads().iter().chain(rashomon_workloads::ALL).map(|workload| workload.name());
        let hint = similar(name, known).map_or(String::new(), |known| format!("; did you mean {known:?}?"));
        Failure::Input(anyhow!("{error}{hint}"))
    })
}

fn parse_consistency(name: &str) -> Result<RequestedConsistency, String> {
    let transactions = Consistency::ALL.iter().map(|level| level.name());
    parse_named(name, ["linearizable", "sequential"].into_iter().chain(transactions))
}

/// Runs the tests, and returns the exit code of the worst verdict.
pub(crate) fn run(args: &TestArgs) -> Result<ExitCode, Failure> {
    let seed = args.seed.unwrap_or_else(random_seed);
    let options = args.options(seed)?;
    let output = Output::new(&args.output);
    let input_error = |error: PlanError| Failure::Input(error.into());
    if options.environment.starts_processes() {
        // Nobody should wait for a download only to learn that an option is wrong.
        options.check().map_err(input_error)?;
        install::offer(&options.system, &options.programs)?;
    }
    let swarm = SwarmOptions { count: args.count, keep_going: args.keep_going, threads: args.threads };
    match options.environment {
        Environment::Sandbox | Environment::Hosts if args.threads.is_some() => {
            Err(Failure::Input(anyhow!("--threads only works with --simulate: real runs take turns")))
        }
        Environment::Sandbox | Environment::Hosts if args.count > 1 => {
            options.check().map_err(input_error)?;
            many::run_each(&options, seed, args.count, &output)
        }
        Environment::Simulation if args.count > 1 => simulated_run::run_many(&options, seed, &swarm, &output),
        Environment::VirtualTime if args.count > 1 => virtual_run::run_many(&options, seed, &swarm, &output),
        _ => run_plan(&plan_for_seed(&options, seed).map_err(input_error)?, &output),
    }
}

/// Runs `rashomon test` with these arguments.
pub(super) fn run_with(arguments: &[String], output: OutputArgs) -> Result<ExitCode, Failure> {
    let matches = command().no_binary_name(true).try_get_matches_from(arguments);
    let args = matches.and_then(|matches| TestArgs::from_arg_matches(&matches));
    run(&TestArgs { output, ..args.map_err(|error| Failure::Input(error.into()))? })
}

/// Runs the plan that the parent process has handed over.
pub(crate) fn run_received_plan() -> Result<ExitCode, Failure> {
    let (plan, output) = receive_plan(&crate::BuiltInSystems).map_err(Failure::Internal)?;
    run_plan(&plan, &output)
}

fn run_plan(plan: &Plan, output: &Output) -> Result<ExitCode, Failure> {
    match plan.environment {
        Environment::Simulation => simulated_run::run(plan, output),
        Environment::VirtualTime => virtual_run::run(plan, output),
        Environment::Sandbox | Environment::Hosts => real_run::run(plan, output),
    }
}

/// The plan of one run. In the simulation, what the user did not choose is chosen at random.
pub(super) fn plan_for_seed(options: &TestOptions, seed: u64) -> Result<Plan, PlanError> {
    match options.environment {
        Environment::Simulation | Environment::VirtualTime => random_plan(options, seed),
        Environment::Sandbox | Environment::Hosts => options.plan(seed),
    }
}

impl TestArgs {
    fn options(&self, seed: u64) -> Result<TestOptions, Failure> {
        let system = systems::find(&self.system).map_err(Failure::Input)?;
        let hosts = self.hosts.hosts(seed)?;
        let environment = match (self.simulate, &hosts) {
            (true, _) => TestOptions::new(system.clone()).simulated().environment,
            (false, Some(_)) => Environment::Hosts,
            (false, None) => Environment::Sandbox,
        };
        let bug = self.bug.as_ref().map(|id| known_bug(&system, id, self.simulate)).transpose()?;
        let millis = |duration: Option<Duration>| duration.map(whole_millis).transpose();
        let options = TestOptions {
            environment,
            settings: self.settings.iter().cloned().collect(),
            programs: self.programs.iter().cloned().collect(),
            hosts,
            bug,
            workload: self.workload.as_ref().map(|name| find_workload(name, &system)).transpose()?,
            consistency: self.consistency,
            nodes: self.nodes,
            clients: self.clients,
            rate: self.rate,
            time_limit_ms: millis(self.time_limit)?,
            operation_deadline_ms: millis(self.operation_deadline)?,
            long_run: LongRun { keep_going: self.keep_going && !self.simulate, disk_budget_bytes: self.disk_budget },
            ..TestOptions::new(system)
        };
        self.faults.apply(options)
    }
}

/// The id of a planted bug. It is an error if another system has this bug.
fn known_bug(system: &SystemRef, id: &str, simulate: bool) -> Result<String, Failure> {
    let (owner, bug) = systems::find_bug(id).map_err(Failure::Input)?;
    if owner.name() == system.name() {
        return Ok(bug.id.to_owned());
    }
    let (owner, mode) = (owner.name(), if simulate { " --simulate" } else { "" });
    Err(Failure::Input(anyhow!("{} is a bug of {owner}: rashomon test {owner}{mode} --bug {}", bug.id, bug.id)))
}

pub(super) fn whole_millis(duration: Duration) -> Result<u64, Failure> {
    u64::try_from(duration.as_millis()).map_err(|_| Failure::Input(anyhow!("{duration:?} is too long")))
}

/// A random seed that is short enough to type.
pub(crate) fn random_seed() -> u64 {
    let nanos = jiff::Timestamp::now().as_nanosecond();
    u64::try_from(nanos.rem_euclid(1_000_000_007)).unwrap_or(1)
}

/// These options are not part of a run: a campaign sets them itself.
const NOT_OF_A_RUN: [&str; 7] = ["seed", "count", "threads", "out", "fail-on-unknown", "json", "quiet"];

fn command() -> Command {
    TestArgs::augment_args(Command::new("test"))
}

/// The names of all options that describe a run, without the seed.
pub(crate) fn run_options() -> Vec<String> {
    let command = command();
    let options = command.get_arguments().filter(|option| !option.is_hide_set()).filter_map(|option| option.get_long());
    options.filter(|name| !NOT_OF_A_RUN.contains(name)).map(Into::into).collect()
}

/// The plan of `rashomon test` with these arguments.
///
/// # Errors
/// Why it can't be run, in a sentence.
pub(crate) fn plan_of(arguments: &[String], seed: u64) -> Result<Plan, String> {
    let text = |error: clap::Error| {
        let text = error.to_string();
        let first = text.lines().next().unwrap_or_default();
        first.strip_prefix("error: ").unwrap_or(first).to_owned()
    };
    let words = std::iter::once("test").chain(arguments.iter().map(String::as_str));
    let matches = command().try_get_matches_from(words).map_err(text)?;
    let options =
        TestArgs::from_arg_matches(&matches).map_err(text)?.options(seed).map_err(|failure| match failure {
            Failure::Input(error) | Failure::Internal(error) => format!("{error:#}"),
        })?;
    plan_for_seed(&options, seed).map_err(|error| error.to_string())
}
