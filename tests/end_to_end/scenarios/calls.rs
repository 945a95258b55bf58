//! The plans for applications. `crate::calls` runs them.

use rashomon::search::random_plan;
use rashomon_nemesis::FaultKind::{self, Call, Custom, Kill, Pause};
use rashomon_nemesis::rounds::{Round, RoundStep};
use rashomon_system::Plan;

use crate::options::read;

const ON_S3: &str = "tools/real-bugs/systems/slatedb.toml";
const ON_POSTGRES: &str = "tools/real-bugs/systems/dbos.toml";

fn plans(system: &str, options: &str, count: u64) -> Vec<Plan> {
    let options = read(system, &format!("simulate {options}")).unwrap();
    (1..=count).map(|seed| random_plan(&options, seed).unwrap()).collect()
}

/// The faults that are injected before the first wait for an event, and those after it.
fn faults_around_wait(round: &Round) -> (Vec<FaultKind>, Vec<FaultKind>) {
    let wait = round.steps.iter().position(|step| matches!(step, RoundStep::AwaitEvent { .. }));
    let (before, after) = round.steps.split_at(wait.unwrap_or(0));
    let kind = |step: &RoundStep| if let RoundStep::Inject { fault, .. } = step { fault.kind() } else { None };
    (before.iter().filter_map(kind).collect(), after.iter().filter_map(kind).collect())
}

fn shapes_of_rounds(system: &str, nodes: u16) -> Vec<(Vec<FaultKind>, Vec<FaultKind>)> {
    let plans = plans(system, &format!("scenario=calls nodes={nodes}"), 10);
    plans.iter().flat_map(Plan::rounds).map(faults_around_wait).collect()
}

#[test]
fn calls_also_fail_during_commands_and_recoveries() {
    let shapes = shapes_of_rounds(ON_S3, 2);
    for before in [vec![Call], vec![Call, Custom], vec![Call, Kill]] {
        assert!(shapes.contains(&(before.clone(), vec![])), "{before:?}");
    }
    assert!(shapes.contains(&(vec![Call], vec![Custom])), "no command overtakes a call");
}

#[test]
fn calls_to_a_database_are_spared_during_a_start() {
    assert!(shapes_of_rounds(ON_POSTGRES, 3).iter().all(|(before, _)| !before.contains(&Kill)));
}

#[test]
fn a_caller_is_only_paused_if_another_node_goes_on() {
    let has_pause = |nodes| shapes_of_rounds(ON_S3, nodes).iter().any(|(_, after)| after.contains(&Pause));
    assert_eq!((has_pause(2), has_pause(3)), (false, true));
}

#[test]
fn a_storage_engine_on_s3_also_gets_the_scenarios_of_a_single_server() {
    let plans = plans(ON_S3, "nodes=2 workload=append", 30);
    let count = |name| plans.iter().filter(|plan| plan.origin.scenario.as_deref() == Some(name)).count();
    let counts = ["calls", "aimed-crashes", "races"].map(count);
    assert!((13..20).contains(&counts[0]) && counts[1] >= 3 && counts[2] >= 3, "{counts:?}");
}
