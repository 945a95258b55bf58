//! Finds the smallest plan that fails like a given simulated run.
//!
//! The recorded run becomes a script: every operation with its client and its time. Then everything that the failure
//! does not need is removed: keys, clients, faults, operations, final reads, nodes, network disturbances and time. A
//! smaller plan makes another run, since every message has a random latency. If it does not fail with its seed, other
//! seeds are tried. A run takes about a millisecond, so there is time for thousands of them.

mod calls;
mod ddmin;
pub mod leave_out;
mod record;
mod runner;
mod search;
mod simplify;
mod smaller_plan;
mod times;

use std::fmt;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use rashomon_plan::{Finding, Plan};
use rashomon_report::describe::counted;

use crate::old_swarm::simulate;
use runner::SimulationRunner;

pub use ddmin::{FirstFailing, ddmin};
pub use record::{script_of, script_with};
pub use search::{Runner, Search};
pub use smaller_plan::{moved, renumber_paused, until, without_node};
pub use times::shorten_gaps;

/// How often the number of seeds is increased while the run is not small.
const MAX_EFFORT_INCREASES: u32 = 3;
/// The factor of each increase.
const EFFORT_FACTOR: u64 = 5;

/// The options for shrinking.
pub struct ShrinkOptions<'a> {
    /// The time limit.
    pub budget: Duration,
    /// The number of threads.
    pub threads: usize,
    /// Set if the user wants to stop; the best result so far is kept.
    pub stop: &'a AtomicBool,
}

/// The result of shrinking.
pub struct Shrunk {
    /// The plan that fails in the same way.
    pub plan: Plan,
    /// The violation in both runs.
    pub finding: Finding,
    /// The original size.
    pub from: Size,
    /// The new size.
    pub to: Size,
    /// The number of runs that were needed.
    pub runs: u64,
}

/// The size of a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Size {
    /// Clients, including the final readers.
    pub clients: usize,
    /// Operations, including the final reads.
    pub operations: usize,
    /// Faults of the schedule, and those that wait for a moment.
    pub faults: usize,
    /// Servers.
    pub nodes: u16,
    /// The time limit of the workload.
    pub time_ms: u64,
}

impl Size {
    /// Whether the run is small enough to read.
    fn is_small(self) -> bool {
        self.clients <= 3 && self.operations <= 8 && self.faults <= 3
    }

    /// The size of a scripted plan.
    fn of(plan: &Plan) -> Self {
        let (mut clients, mut operations) = (0, 0);
        if let Some(script) = &plan.script {
            let mut readers: Vec<u16> = script.final_reads.iter().map(|read| read.node).collect();
            readers.dedup();
            clients = script.clients.len() + readers.len();
            operations = script.operations.len() + script.final_reads.len();
        }
        let triggers = plan.simulation.as_ref().map_or(0, |simulation| simulation.triggers.len());
        let (faults, nodes, time_ms) = (plan.schedule.entries.len() + triggers, plan.nodes, plan.time_limit_ms);
        Self { clients, operations, faults, nodes, time_ms }
    }
}

impl fmt::Display for Size {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { clients, operations, faults, nodes, time_ms } = self;
        let (clients, operations) = (counted(*clients, "client"), counted(*operations, "operation"));
        let (faults, nodes) = (counted(*faults, "fault"), counted((*nodes).into(), "node"));
        write!(f, "{clients}, {operations}, {faults}, {nodes}, {time_ms} ms")
    }
}

/// Shrinks the failure of a simulated plan. `progress` is called with each smaller plan.
///
/// # Errors
/// The plan does not fail, or its history can't be checked.
pub fn shrink(plan: &Plan, options: &ShrinkOptions<'_>, mut progress: impl FnMut(Size, u64)) -> Result<Shrunk> {
    let deadline = Instant::now() + options.budget;
    let run = simulate(plan)?;
    let verdict = run.verdict()?;
    if let Some(reason) = verdict.inconclusive_reason() {
        bail!("the check of the run was inconclusive, so there is nothing to shrink: {reason}");
    }
    let Some(finding) = verdict.finding() else { bail!("the run is valid: there is nothing to shrink") };
    let runner = SimulationRunner::new(plan, finding.clone(), options.stop, deadline);
    let mut search = Search::new(&runner, options.threads);
    let recorded = record::script_of(&run)?;
    let from = Size::of(&recorded);
    let Some(mut plan) = search.any_seed(&recorded) else {
        bail!("the failure did not happen again with the recorded operations and {} seeds", runner.runs());
    };
    let mut rounds_left = MAX_EFFORT_INCREASES;
    loop {
        let before = Size::of(&plan);
        for step in STEPS {
            step(&mut plan, &search);
            progress(Size::of(&plan), runner.runs());
        }
        if runner.is_over() {
            break;
        }
        if Size::of(&plan) == before {
            if before.is_small() || rounds_left == 0 {
                break;
            }
            // A plan that only fails with one seed in a thousand is worth more attempts.
            search.increase_effort(EFFORT_FACTOR);
            rounds_left -= 1;
        }
    }
    Ok(Shrunk { to: Size::of(&plan), plan, finding, from, runs: runner.runs() })
}

/// Each step leaves a failing plan, which is rarely larger in any way.
const STEPS: [fn(&mut Plan, &Search<'_>); 19] = [
    leave_out::trailing_time,
    simplify::simplify,
    simplify::more_frequent,
    simplify::small_messages,
    simplify::more_often,
    times::scale,
    leave_out::keys,
    leave_out::final_reads,
    leave_out::clients,
    leave_out::faults,
    leave_out::operations,
    leave_out::steps,
    record::use_actual_start_times,
    leave_out::all_but_two_operations,
    leave_out::readers,
    leave_out::joined_clients,
    record::use_actual_start_times,
    leave_out::nodes,
    |plan, search| shorten_gaps(plan, search, times::SHORT_MS),
];

#[cfg(test)]
mod tests {
    use rashomon_command::NodeCommand;
    use rashomon_core::NodeId;
    use rashomon_history::Call;
    use rashomon_plan::{
        Client, ClientConfig, Cluster, FinalRead, Host, Script, ScriptedClient, ScriptedOperation, System, SystemError,
        SystemRef, TestOptions,
    };
    use rashomon_workloads::WorkloadRef;

    use super::*;

    /// The system of plans that are only edited, and never run.
    #[derive(Debug)]
    struct NeverStarted([WorkloadRef; 1]);

    impl System for NeverStarted {
        fn name(&self) -> &str {
            "never-started"
        }

        fn workloads(&self) -> &[WorkloadRef] {
            &self.0
        }

        fn start(&self, _: &Cluster<'_>, _: &Host) -> Result<NodeCommand, SystemError> {
            Err("the system has no servers".into())
        }

        fn port(&self, _: &Plan, _: NodeId) -> u16 {
            0
        }

        fn client(&self, _: &Plan, _: &ClientConfig) -> Result<Box<dyn Client>, SystemError> {
            Err("the system has no clients".into())
        }
    }

    /// A read by a client at this millisecond.
    pub(super) fn call(client: u16, at_ms: u64) -> ScriptedOperation {
        ScriptedOperation { client, at_us: at_ms * 1000, call: Call::Read { key: "a".into() } }
    }

    /// Three nodes, clients with these assigned nodes, their reads, and final reads at these nodes.
    pub(super) fn plan(client_nodes: &[u16], calls: &[(u16, u64)], readers: &[u16]) -> Plan {
        let system = SystemRef::new(NeverStarted([rashomon_workloads::REGISTER]));
        let options = TestOptions {
            nodes: Some(3),
            time_limit_ms: Some(1_000),
            nemesis: Some(Vec::new()),
            ..TestOptions::new(system)
        };
        let script = Script {
            clients: client_nodes
                .iter()
                .map(|&assigned_node| ScriptedClient { assigned_node, timeout_ms: 200 })
                .collect(),
            operations: calls.iter().map(|&(client, at_ms)| call(client, at_ms)).collect(),
            final_reads: readers.iter().map(|&node| FinalRead { node, call: Call::Read { key: "a".into() } }).collect(),
        };
        Plan { script: Some(script), ..options.plan(1).unwrap() }
    }

    #[test]
    fn the_size_counts_readers_and_final_reads() {
        let size = Size::of(&plan(&[1, 2], &[(0, 5)], &[1, 1, 3]));
        assert_eq!(size.to_string(), "4 clients, 4 operations, 0 faults, 3 nodes, 1000 ms");
    }
}
