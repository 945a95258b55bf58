//! `rashomon test`: one run, or several.

use std::process::ExitCode;

use anyhow::anyhow;
use clap::Args;
use rashomon_plan::{Environment, Plan, PlanError, TestOptions};
use rashomon_run::args::RunArgs;
use rashomon_run::process::receive_plan;
use rashomon_search::old_swarm::SwarmOptions;
use rashomon_search::random_plan;

use crate::BuiltInSystems;
use crate::cli::output::{Output, OutputArgs};
use crate::cli::{Failure, install, many, real_run, simulated_run, virtual_run};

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
// The help lists the options of a run first.
#[command(after_help = EXAMPLES, next_display_order = 100)]
pub(crate) struct TestArgs {
    /// System to test (`rashomon list systems`), or a TOML file that describes one; @VERSION may follow
    #[arg(default_value = "raft")]
    pub(super) system: String,
    /// Random seed [default: random]
    #[arg(long, value_name = "N")]
    pub(super) seed: Option<u64>,
    /// Number of runs, with consecutive seeds
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    pub(super) count: u64,
    /// Number of simulated runs at the same time [default: all cores]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    pub(super) threads: Option<u16>,
    #[command(flatten)]
    pub(super) output: OutputArgs,
    #[command(flatten)]
    pub(super) run: RunArgs,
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
    let swarm = SwarmOptions { count: args.count, keep_going: args.run.keep_going, threads: args.threads };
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
        _ => run_plan(&random_plan(&options, seed).map_err(input_error)?, &output),
    }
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

impl TestArgs {
    fn options(&self, seed: u64) -> Result<TestOptions, Failure> {
        self.run.test_options(&self.system, seed, &BuiltInSystems).map_err(Failure::Input)
    }
}

/// A random seed that is short enough to type.
pub(crate) fn random_seed() -> u64 {
    let nanos = jiff::Timestamp::now().as_nanosecond();
    u64::try_from(nanos.rem_euclid(1_000_000_007)).unwrap_or(1)
}
