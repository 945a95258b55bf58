//! The checks after the faults must not overload a cluster that is correct but slow.

use rashomon_harness::{Choices, Simulation, SystemRef};
use rashomon_simulation::run_simulated;
use rashomon_simulation::swarm::random_plan;
use rashomon_systems::shards::Shards;

/// Each group commits about seven entries per second. A write probe needs more than ten, in one or two groups.
#[test]
fn write_probes_wait_for_a_slow_cluster() {
    let choices = Choices::new(SystemRef::new(Shards)).simulated();
    let choices = Choices { nodes: Some(3), nemesis: Some(Vec::new()), ..choices };
    let mut simulation = Simulation::default();
    (simulation.network.latency_min_us, simulation.network.latency_extra_us) = (70_000, 0);
    (simulation.raft.append_entries, simulation.raft.inflight_appends) = (1, 1);
    (simulation.raft.election_min_us, simulation.raft.election_max_us) = (500_000, 900_000);
    for seed in 1..=3 {
        let mut plan = random_plan(&choices, seed).unwrap();
        (plan.workload, plan.rate, plan.time_limit_ms) = ("set".parse().unwrap(), 2, 500);
        plan.settings = plan.settings.with("shards", 8).with("churn", "1000s");
        plan.simulation = Some(simulation.clone());
        let violation = run_simulated::<Shards>(&plan, false).violation;
        assert!(violation.is_none(), "seed {seed}: {violation:?}");
    }
}
