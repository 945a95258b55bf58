//! The phases of a run whose workload is test commands. They take the place of the clients, the recovery and the final reads.
//!
//! Each execution is one operation of the history.

mod execution;
mod results;

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fs::OpenOptions;
use std::io::Write;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures_util::future::try_join_all;
use rashomon_core::Rng;
use rashomon_history::{Call, Outcome, ProcessId, Returned};
use rashomon_plan::{NotRecovered, ProgramResults, TestCommand, TestCommands, TestPhase};
use tempfile::TempDir;
use tokio::sync::{RwLock, watch};
use tokio::time::{Instant, sleep};

use super::overload::{self, Overload};
use super::{POLL_INTERVAL, Run};
use crate::clients::{config_of_test, system_error};
use execution::Execution;
use results::TestResults;

/// The pause before a command is tried again doubles from the first of these to the second.
const MIN_RETRY_PAUSE: Duration = Duration::from_millis(500);
const MAX_RETRY_PAUSE: Duration = Duration::from_secs(8);
/// In virtual time, a program may take no time at all.
const MIN_PAUSE_MS: u64 = 10;

/// The test commands of a run, and what they have shown so far.
pub(super) struct Tests<'a> {
    run: &'a Run<'a>,
    system: &'a dyn TestCommands,
    commands: Vec<TestCommand>,
    /// Commands share it, for example to note what the system has acknowledged.
    scratch: TempDir,
    /// The current process of each client. The last client runs the commands of [`TestPhase::Anytime`].
    processes: RefCell<Vec<ProcessId>>,
    /// A serial driver holds it alone.
    turn: RwLock<()>,
    results: RefCell<TestResults>,
}

impl<'a> Tests<'a> {
    /// Finds the commands, and waits until they may run. `None` if the run has another workload.
    pub(super) async fn prepare(run: &'a Run<'a>) -> Result<Option<Self>> {
        let plan = run.plan;
        let Some(system) = plan.system.abilities().test_commands.filter(|_| plan.runs_test_commands()) else {
            return Ok(None);
        };
        let commands = system.find(plan).map_err(|error| system_error(&error))?;
        if system.are_in_containers() {
            let reported = run.wait_until(|_| run.assertions.is_setup_complete()).await;
            reported.context("waiting until a container calls setup_complete of its SDK")?;
        }
        let scratch = tempfile::Builder::new().prefix(".scratch").tempdir_in(&run.nodes.folder)?;
        let processes = (0..plan.clients.into()).map(ProcessId).chain([run.workload.process_of_new_client()]);
        let processes = RefCell::new(processes.collect());
        // A shrunk plan only has to run the commands of its failure.
        let all_names = if plan.is_shrunk { Ok(BTreeSet::new()) } else { system.all_names(plan) };
        let all_names = all_names.map_err(|error| system_error(&error))?;
        let results = RefCell::new(TestResults::new(&commands, all_names));
        Ok(Some(Self { run, system, commands, scratch, processes, turn: RwLock::default(), results }))
    }

    /// Fails if one of the commands does: the others rely on them.
    pub(super) async fn run_first(&self) -> Result<()> {
        for test in self.of(&[TestPhase::First]) {
            let execution = self.execute(0, test).await?;
            ensure!(execution.has_succeeded(), "the first command `{}` failed: {}", test.name, execution.describe());
        }
        Ok(())
    }

    /// Starts drivers until `ended` is true, and waits for the last ones.
    pub(super) async fn drive(&self, ended: &watch::Receiver<bool>) -> Result<()> {
        let plan = self.run.plan;
        self.run.workload.mark_start();
        // A fault that waits for a hold disturbs the servers before the history shows it, so its planned time counts.
        let first_fault_ms = plan.schedule.entries.iter().map(|entry| entry.at_ms).min();
        let first_fault_at = first_fault_ms.map(|ms| Instant::now() + Duration::from_millis(ms));
        let drivers_of = |client| match client {
            _ if client == usize::from(plan.clients) => self.of(&[TestPhase::Anytime]),
            0 => self.of(&[TestPhase::Parallel, TestPhase::Serial, TestPhase::Singleton]),
            _ => self.of(&[TestPhase::Parallel, TestPhase::Serial]),
        };
        let clients = (0..=plan.clients.into())
            .map(|client| self.run_client(client, drivers_of(client), first_fault_at, ended.clone()));
        try_join_all(clients).await.map(drop)
    }

    async fn run_client(
        &self,
        client: usize,
        drivers: Vec<&TestCommand>,
        first_fault_at: Option<Instant>,
        mut ended: watch::Receiver<bool>,
    ) -> Result<()> {
        let plan = self.run.plan;
        let mut rng = Rng::stream(plan.seed, &format!("drivers of client {client}"));
        let mean_pause_ms = plan.request_interval().as_millis() as u64 * u64::from(plan.clients);
        while !drivers.is_empty() && !*ended.borrow() {
            let test = rng.pick(&drivers);
            let shared = if test.phase == TestPhase::Parallel { Some(self.turn.read().await) } else { None };
            let exclusive = if test.phase == TestPhase::Serial { Some(self.turn.write().await) } else { None };
            let is_down = test.node.and_then(|node| self.run.cluster.node(node)).is_some_and(|node| !node.is_running());
            if !is_down && !*ended.borrow() {
                self.run_driver(client, test, first_fault_at).await?;
                if test.phase == TestPhase::Singleton {
                    break;
                }
            }
            drop(shared);
            drop(exclusive);
            let pause = Duration::from_millis(MIN_PAUSE_MS + rng.between(0, 2 * mean_pause_ms));
            // The loop checks why the wait has ended.
            let _ = tokio::time::timeout(pause, ended.wait_for(|ended| *ended)).await;
        }
        Ok(())
    }

    async fn run_driver(&self, client: usize, test: &TestCommand, first_fault_at: Option<Instant>) -> Result<()> {
        let started_at = self.run.workload.recorder().now();
        let execution = self.execute(client, test).await?;
        if execution.has_succeeded() || self.run.is_broken() {
            return Ok(());
        }
        let mut results = self.results.borrow_mut();
        if first_fault_at.is_some_and(|time| Instant::now() >= time) {
            results.add_failure_during_faults(test);
        } else {
            results.add_early_failure(test, &execution, started_at);
        }
        Ok(())
    }

    /// Waits until the nodes are ready. Returns how long that took.
    pub(super) async fn recover(&self) -> Result<Result<Duration, NotRecovered>> {
        let Run { plan, cluster, watch, nodes, .. } = self.run;
        let started_at = Instant::now();
        let limit = plan.system.info().ready_deadline;
        let mut overload = Overload::measure(cluster);
        cluster.repair_damaged(true)?;
        // A probe may still return the status from before the last fault.
        sleep(MIN_RETRY_PAUSE).await;
        while !watch.is_settled() || self.run.is_broken() {
            if self.run.is_broken() {
                let problem = "a server had ended, or the run was stopped".into();
                return Ok(Err(NotRecovered {
                    problem,
                    details: String::new(),
                    is_violation: false,
                    may_need_time: false,
                }));
            }
            if started_at.elapsed() >= limit {
                let is_overloaded = overload.explains(limit);
                return Ok(Err(NotRecovered {
                    problem: watch.not_ready(&nodes.addresses),
                    details: if is_overloaded { overload::ADVICE.into() } else { String::new() },
                    is_violation: watch.first_down().is_some() && !is_overloaded && cluster.damaged_nodes().is_empty(),
                    may_need_time: true,
                }));
            }
            overload.sleep(POLL_INTERVAL).await;
        }
        Ok(Ok(started_at.elapsed()))
    }

    /// Runs the commands that check the healed cluster.
    pub(super) async fn check(&self) -> Result<()> {
        let drivers_work = self.repeat_drivers().await?;
        // Without any work, a check may only lack its data.
        let mut drivers = self.commands.iter().filter(|test| test.phase.is_driver());
        if !drivers.all(|test| self.results.borrow_mut().has_succeeded(test)) {
            return Ok(());
        }
        let seconds = self.run.plan.system.info().ready_deadline.as_secs();
        for test in self.of(&[TestPhase::Eventually]) {
            let execution = self.execute_until_success(test).await?;
            self.add_check(test, &execution, &format!("for {seconds} s (ready_s) after all faults had ended"));
        }
        if drivers_work && !self.results.borrow().has_killed_driver {
            for test in self.of(&[TestPhase::Finally]) {
                let execution = self.execute(0, test).await?;
                let is_readiness_unknown = self.run.nodes.addresses.iter().any(|address| address.port() == 0);
                if is_readiness_unknown && !execution.has_succeeded() && execution.may_be_io_error() {
                    let advice = "a node without a port may still have been starting: set `port`, or use `eventually`";
                    self.results.borrow_mut().add_problem(test, format!("{}; {advice}", execution.describe()));
                } else {
                    self.add_check(test, &execution, "after the cluster had recovered");
                }
            }
        }
        Ok(())
    }

    /// Each driver must work again. If it does not, it may also have left data in its own way, so that is no violation.
    async fn repeat_drivers(&self) -> Result<bool> {
        let mut names = BTreeSet::new();
        for test in self.of(&[TestPhase::Parallel, TestPhase::Serial, TestPhase::Anytime]) {
            if !names.insert(&test.name) {
                continue;
            }
            let execution = self.execute_until_success(test).await?;
            // It may have waited for its peers, as a player does for an opponent.
            let may_need_copies = test.phase == TestPhase::Parallel && execution.was_killed();
            if may_need_copies && self.succeeds_beside_copies(test).await? {
                continue;
            }
            if !execution.has_succeeded() {
                let problem = format!("it still failed after the faults: {}", execution.describe());
                self.results.borrow_mut().add_problem(test, problem);
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn succeeds_beside_copies(&self, test: &TestCommand) -> Result<bool> {
        let copies = (0..self.run.plan.clients.into()).map(|client| self.execute(client, test));
        Ok(try_join_all(copies).await?.iter().any(Execution::has_succeeded))
    }

    fn add_check(&self, test: &TestCommand, execution: &Execution, when: &str) {
        // A crash is reported by itself.
        if !self.run.is_broken() {
            self.results.borrow_mut().add_check(test, execution, when);
        }
    }

    pub(super) fn add_results_to(self, programs: &mut ProgramResults) {
        self.results.into_inner().add_to(programs);
    }

    /// The last attempt begins after `ready_s`.
    async fn execute_until_success(&self, test: &TestCommand) -> Result<Execution> {
        let deadline = Instant::now() + self.run.plan.system.info().ready_deadline;
        let mut pause = MIN_RETRY_PAUSE;
        loop {
            let is_last = Instant::now() >= deadline;
            let execution = self.execute(0, test).await?;
            if is_last || execution.has_succeeded() || execution.is_broken(test) || self.run.is_broken() {
                return Ok(execution);
            }
            tokio::time::sleep_until(deadline.min(Instant::now() + pause)).await;
            pause = MAX_RETRY_PAUSE.min(2 * pause);
        }
    }

    async fn execute(&self, client: usize, test: &TestCommand) -> Result<Execution> {
        let Run { plan, nodes, workload, stop, .. } = self.run;
        let config = config_of_test(plan, client, test.node, nodes);
        let mut command = self.system.process(plan, test, &config).map_err(|error| system_error(&error))?;
        command.env("RASHOMON_SCRATCH", self.scratch.path());
        let call = Call::custom_write(&test.name, "", []);
        let process = self.processes.borrow()[client];
        let recorder = workload.recorder();
        let started_at = recorder.invoke(process, None, false, &call).context("recording the history")?;

        let timeout = Duration::from_millis(plan.operation_deadline_ms);
        // A singleton runs only once, and for as long as it likes.
        let is_repeated = test.phase.is_driver() && test.phase != TestPhase::Singleton;
        let node = test.node.unwrap_or_else(|| plan.assigned_node(client));
        let request = is_repeated.then(|| workload.liveness.send(node, &call, timeout, started_at));
        let timeout = request.as_ref().map_or(timeout, |request| request.timeout);
        let execution = Execution::of(command, &nodes.folder, timeout, stop).await;
        let execution = execution.with_context(|| format!("running `{}`", test.name))?;

        // A command that has failed may have done a part of its work.
        let outcome =
            if execution.has_succeeded() { Outcome::Ok(Returned::Done) } else { Outcome::Info(execution.describe()) };
        workload.counts.count(&outcome);
        if let Some(request) = &request {
            workload.liveness.complete(request, &outcome, recorder.now());
        }
        let ended_at = recorder.complete(process, None, false, &call, outcome);
        if !execution.has_succeeded() {
            self.processes.borrow_mut()[client] = workload.process_after(process);
        }
        self.results.borrow_mut().count(test, &execution, ended_at);
        let entry = format!(
            "--- {client}: {}, from {started_at} to {ended_at} ---\n{}\n",
            test.name,
            execution.output.trim_end()
        );
        let log = OpenOptions::new().create(true).append(true).open(&config.log);
        log.and_then(|mut log| log.write_all(entry.as_bytes()))
            .with_context(|| format!("writing {}", config.log.display()))?;
        Ok(execution)
    }

    fn of(&self, phases: &[TestPhase]) -> Vec<&TestCommand> {
        self.commands.iter().filter(|test| phases.contains(&test.phase)).collect()
    }
}
