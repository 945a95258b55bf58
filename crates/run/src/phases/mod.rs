//! One run, from top to bottom: set up, run, heal, final reads, tear down, check.
//!
//! [`observe`] defines this order, so that no workload can skip a phase. All faults are healed before anything waits for a
//! client. Every phase has a deadline, and a file of its own with the details.

mod after_faults;
mod budget;
mod catch_up;
mod earlier_data;
mod event_list;
mod events;
mod faults;
mod files;
mod final_reads;
mod followers;
mod initial_data;
mod invariants;
mod log_times;
mod long;
mod message_loops;
mod new_connections;
mod observations;
mod old_keys;
mod overload;
mod overtime;
mod progress;
mod recovery;
mod repeated_requests;
mod replicas;
mod retries;
mod rounds;
mod server_checks;
mod set_up;
mod shutdowns;
mod signatures;
mod stalls;
mod survivors;
mod test_commands;
mod watch_nodes;
mod working_nodes;

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use crate::clients::{Nodes, Stop, WorkloadRun};
use anyhow::{Context, Result};
use jiff::Timestamp;
use rashomon_command::{OpenedFiles, observe_children};
use rashomon_core::NodeId;
use rashomon_plan::{CheckResult, DamagedNode, FinalState, HungShutdown, Observations, Plan, StallExcuse, WaitEnd};
use rashomon_sandbox::Inside;

use crate::assertions::AssertionWatch;
use crate::environment::{DataArchive, RunningCluster};
use crate::results::{RunFolder, write_json};
use budget::BudgetWatch;
pub(crate) use budget::budget_of;
pub(crate) use files::save_simulated;
pub(crate) use initial_data::{BuildOutcome, build_data};
use invariants::Invariants;
use log_times::LogWatch;
use long::Monitor;
pub use long::VerdictSoFar;
pub(crate) use observations::ObservedRun;
pub(crate) use observations::UncheckedRun;
pub use progress::Progress;
use rounds::RoundLog;
use server_checks::Inspection;
use test_commands::Tests;
use watch_nodes::Watch;
use working_nodes::Starts;

/// How often a condition is checked.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A cluster that is ready, and everything that the phases of a run need.
struct Run<'a> {
    plan: &'a Plan,
    cluster: RunningCluster,
    nodes: Nodes,
    watch: Watch,
    log_watch: LogWatch,
    assertions: AssertionWatch,
    /// The nodes that clients are known to use, also through other nodes.
    used_nodes: RefCell<BTreeSet<NodeId>>,
    starts: Starts,
    budget: BudgetWatch,
    workload: Arc<WorkloadRun>,
    stop: &'a Stop,
    /// Requested as soon as any check has found a violation.
    violated: Stop,
    /// Whether requests were proven to hang, and the end of the faults has not helped.
    is_stalled: Cell<bool>,
    hung_shutdowns: RefCell<Vec<HungShutdown>>,
    round_log: RefCell<RoundLog>,
    /// How often the nodes were found to exchange messages without end.
    message_loops: Cell<u64>,
    /// The messages that they have repeated for no apparent reason since a request last succeeded.
    repeated_messages: Cell<u64>,
    progress: &'a Progress,
}

/// Runs the plan, and writes the files to the folder. Returns the verdict even if they can't be written.
/// `stop` ends the run early.
pub(crate) async fn run_until(
    plan: &Plan,
    folder: &RunFolder,
    inside: Option<&Inside>,
    progress: Progress,
    stop: Stop,
) -> Result<(ObservedRun, Result<()>)> {
    let _running = folder.mark_running();
    let started_at = Timestamp::now();
    let result = async {
        write_json(&folder.plan(), plan)?;
        if plan.system.saved()["description"]["trace"].as_bool().unwrap_or(true) {
            // Clients and probes of the user's hosts may need `sudo`.
            observe_children(folder.path(), plan.hosts.is_some());
        }
        let observations = observe(plan, folder, inside, &stop, &progress).await?;
        let mut checked = observations.check(plan, folder, started_at)?;
        checked.add_opened_files(&OpenedFiles::of_children(), folder.path(), started_at);
        checked.collect_events();
        let saved = checked.save(folder).inspect(|()| checked.save_events(folder));
        Ok((checked, saved))
    }
    .await;
    progress.finish();
    // This also covers a run that failed early, and the data of servers if it is kept.
    folder.mask_secrets(usize::MAX);
    result
}

/// All phases but the check. The history and the logs go to the folder.
pub(crate) async fn observe(
    plan: &Plan,
    folder: &RunFolder,
    inside: Option<&Inside>,
    stop: &Stop,
    progress: &Progress,
) -> Result<UncheckedRun> {
    progress.phase("set up");
    let archive = DataArchive::take(folder.path()).context("reading the initial data")?;
    let (mut run, ready_after) = Run::set_up(plan, folder, archive.as_ref(), inside, stop, progress).await?;
    // The command may ask the server.
    let system_version = if plan.starts_nodes_in_round() { None } else { run.read_version(folder).await? };
    let (aged_keys, failed_write) = match archive {
        Some(archive) => (archive.into_aged_keys(), None),
        None => run.age_in_run().await?,
    };
    let tests = Tests::prepare(&run).await.map_err(|error| run.assertions.explain(error))?;
    run.assertions.mark_start();

    let recorder = run.workload.recorder();
    let history_path = folder.history();
    let invariants = crate::clients::invariants(plan, &run.nodes).context("preparing the invariants")?;
    let mut invariants = Invariants::new(invariants, &recorder, &history_path);
    let inspection = Inspection::start(&run);
    let mut recovered_after_ms = None;
    let mut not_recovered = None;
    let mut unrecovered_survivors = Vec::new();
    let mut final_reads = (0, 0);
    let mut aged_check = None;
    let mut final_state = FinalState::default();
    let mut stopped_at = None;
    let mut stalls = Vec::new();
    let mut unrepeated_request = None;
    let monitor = plan.is_long().then(|| Monitor::start(&run, folder, invariants.held_at())).transpose()?;
    let phases = async {
        progress.phase("run");
        if let Some(tests) = &tests {
            tests.run_first().await?;
        }
        // A debug build would copy this large future at each call, and overflow the small stack of a test thread.
        let faults = Box::pin(run.drive_under_faults(tests.as_ref(), ready_after));
        let faults = run.find_message_loops_during(faults);
        let driven = invariants.check_during(faults, &run.violated).await;
        let liveness = run.workload.liveness.finish();
        (stalls, unrepeated_request) = liveness.results();
        if stalls.iter().any(|stall| stall.is_ongoing && stall.is_proven_hang()) {
            run.is_stalled.set(true);
        }
        stopped_at = driven?;

        inspection.stop();
        if !plan.sends_requests() {
            return Ok(());
        }

        progress.phase("heal");
        let recovery = match &tests {
            Some(tests) => tests.recover().await?,
            None => run.recover(ready_after, &liveness).await?,
        };
        match recovery {
            Ok(duration) => recovered_after_ms = u64::try_from(duration.as_millis()).ok(),
            Err(problem) => {
                // A late recovery must not hide what the final reads would show.
                if let Some(WaitEnd::Late(duration)) = problem.end {
                    recovered_after_ms = u64::try_from(duration.as_millis()).ok();
                }
                not_recovered = Some(problem);
                unrecovered_survivors = run.unrecovered_survivors().await?;
            }
        }

        if let Some(tests) = &tests {
            if recovered_after_ms.is_some() {
                progress.phase("last tests");
                run.watch.slow_down();
                tests.check().await?;
                invariants.check_at_end(&run).await;
            }
            return Ok(());
        }

        progress.phase("final reads");
        if recovered_after_ms.is_some() {
            run.let_replicas_catch_up().await?;
            final_state.rejecting_followers = run.rejecting_followers().await?;
        }
        final_reads = run.final_reads(recovered_after_ms.is_some(), &final_state.rejecting_followers).await?;
        if recovered_after_ms.is_some() {
            run.compare_replicas(&mut final_state).await?;
            run.watch.slow_down();
            let aged_reads = run.check_aged_keys(&aged_keys, &final_state.rejecting_followers).await?;
            final_reads.0 += aged_reads.completed;
            final_reads.1 += aged_reads.wanted;
            aged_check = aged_reads.result;
            invariants.check_at_end(&run).await;
            not_recovered = run.write_old_keys(&mut final_state).await?.or(not_recovered.take());
        } else if !run.cluster.unexpected_exits().is_empty() {
            invariants.check_after_crash().await;
        }
        Ok(())
    };
    let phases = run.budget.limit(Box::pin(phases), stop);
    let observed: Result<()> = match &monitor {
        None => phases.await,
        Some(monitor) => tokio::select! {
            observed = phases => observed,
            never = monitor.watch(&run, &inspection) => match never {},
        },
    };
    // The monitor is still there if the budget has ended the workload.
    stalls.extend(run.workload.liveness.finish().results().0);
    let overrun = run.budget.overrun();
    let invariant_goals = invariants.goals();
    let mut invariants = invariants.results();
    final_state.earlier_data = run.exposure_to_earlier_data().await;
    // An invariant checks whatever the hosts store. It only fails wrongly if the workload writes over data of earlier runs.
    if let Some(earlier_data) = final_state.earlier_data.as_ref().filter(|data| data.reads_with_key.is_empty()) {
        earlier_data.downgrade(&mut invariants, &[]);
    }

    let (mut programs, assertion_failed_at) = run.assertions.results(server_checks::clock_of_history(&recorder));
    programs.goals.extend(invariant_goals);
    tests.into_iter().for_each(|tests| tests.add_results_to(&mut programs));

    progress.phase("tear down");
    let Run { cluster, used_nodes, watch, log_watch, workload, round_log, hung_shutdowns, .. } = run;
    let mut hung_shutdowns = hung_shutdowns.into_inner();
    let mut round_log = round_log.into_inner();
    round_log.add_missed_steps(plan, &workload.dispatcher.unsent_steps());
    let RoundLog { rounds, mut stalled_majority, .. } = round_log;
    // What servers log while they are stopped is caused by the teardown, so it is no evidence.
    let logs = log_watch.finish(&workload.recorder());
    let mut violation = None;
    let damaged = cluster.damaged_nodes();
    let inspected = inspection.violation().await.context("inspecting the servers").map(|found| violation = found);
    let describe = |node| DamagedNode { node, refusals: cluster.refusals(node), is_retired: watch.is_retired(node) };
    let damaged_nodes = damaged.iter().copied().map(describe).collect();
    let leaders = watch.leaders();
    let statuses = if recovered_after_ms.is_some() { watch.latest() } else { Vec::new() };
    drop(watch);
    let stopped = cluster.stop().context("stopping the servers");
    let mut exits = cluster.unexpected_exits();
    monitor.iter().for_each(Monitor::free_reserve);
    let recorded = files::retry_write(|| workload.recorder().flush()).context("recording the history");
    let is_interrupted = stop.is_interrupted();
    let harness_error = observed.and(inspected).and(stopped).and(recorded).err();

    progress.phase("check");
    let long_run = monitor.map(|monitor| monitor.finish(&leaders)).transpose()?.unwrap_or_default();
    // The checks of the servers quote the logs.
    folder.mask_secrets(1);
    let is_disk_full = server_checks::blame_full_disk(folder, &mut exits, harness_error.as_ref());
    if is_disk_full {
        // A server may wait for space.
        stalled_majority = None;
        hung_shutdowns.clear();
        not_recovered.iter_mut().for_each(|problem| problem.is_violation = false);
        unrecovered_survivors.clear();
        stalls.iter_mut().for_each(|stall| stall.excuse = Some(StallExcuse::FullMachine));
    }
    let log_check = server_checks::check_logs(plan, folder, &logs, &cluster, &exits);
    let server_checks = [
        server_checks::check_crashes(plan, &exits, is_interrupted, &workload.recorder()),
        log_check,
        violation.as_ref().map(CheckResult::of_violation),
        server_checks::check_stored_data(plan, folder, &statuses, &damaged),
        aged_check,
    ];
    let observed = Observations {
        clients: workload.clients(),
        clients_started_at: workload.started_at(),
        leaders,
        server_checks: server_checks.into_iter().flatten().chain(invariants).collect(),
        violated_at: violation.map(|violation| violation.at).or(assertion_failed_at),
        programs,
        recovered_after_ms: recovered_after_ms.filter(|_| not_recovered.is_none()),
        final_reads,
        final_state,
        is_interrupted,
        stopped_at,
        harness_error: harness_error.map(|error| format!("{error:#}")),
        over_budget: None,
        not_recovered,
        aging_error: failed_write.map(|write| write.to_string()),
        unrecovered_survivors,
        stalls,
        hung_shutdowns,
        rounds,
        stalled_majority,
        unrepeated_request,
        unexpected_exits: exits.iter().map(|exit| server_checks::with_cause(plan, exit)).collect(),
        exits_and_restarts: server_checks::exits_and_restarts(&cluster, &workload.recorder()),
        failed_helpers: cluster.failed_helpers(),
        rejected_calls: server_checks::rejected_calls(&cluster, &workload.recorder()),
        file_sites: Vec::new(),
        ignored_options: Vec::new(),
        unreadable_code: Vec::new(),
        idle_nodes: NodeId::all(plan.nodes).filter(|node| !used_nodes.borrow().contains(node)).collect(),
        missed_files: cluster.missed_files(&used_nodes.into_inner()),
        bypassed_nodes: workload.traffic.bypassed(),
        damaged_nodes,
        used_disk_behavior: &cluster.used_disk_behavior() & &plan.disk_behavior,
        is_untraced: cluster.is_untraced(),
    };
    let rows = files::environment_rows(plan, &cluster, inside, ready_after);
    Ok(UncheckedRun {
        unwritten_history: workload.recorder().take_unwritten(),
        observed,
        overrun,
        long_run,
        logs,
        system_version,
        rows,
    })
}
