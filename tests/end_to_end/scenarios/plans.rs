//! The plans of scenarios. No server runs here.

use std::collections::BTreeSet;
use std::path::Path;

use rashomon::search::scenarios::{Gate, NodeChoice, Scenario};
use rashomon::search::{Rate, compared_plan, random_plan, scenario_plan};
use rashomon::{BuiltInSystems, FaultKind, Plan, TestOptions};
use rashomon_store::SavedPlan;
use rashomon_store::plan_file;
use rashomon_store::regression_file::{self, KeptFailure, Overrides};
use rashomon_verdict::{Failure, Signature};
use serde_json::{Value, json};

use crate::options::read;

fn etcd(options: &str) -> TestOptions {
    read("etcd", &format!("simulate workload=register {options}")).unwrap()
}

/// Each plan must follow the option, and the other choices must stay open.
#[track_caller]
fn expect_pinned(option: &str, follows: impl Fn(&Plan) -> bool) -> Vec<Plan> {
    let options = etcd(option);
    let plans = Vec::from_iter((1..=40).map(|seed| random_plan(&options, seed).unwrap()));
    assert!(plans.iter().all(follows));
    let scenarios = BTreeSet::from_iter(plans.iter().filter_map(|plan| plan.origin.scenario.as_deref()));
    assert!(scenarios.is_superset(&["relay", "timed"].into()) && scenarios.len() > 2, "{scenarios:?}");
    plans
}

#[test]
fn an_option_pins_only_what_it_names() {
    expect_pinned("nodes=5", |plan| plan.nodes == 5);
    expect_pinned("rate=7", |plan| plan.load.rate == 7);
    expect_pinned("clients=6", |plan| plan.load.clients == 6);
    expect_pinned("time-limit=40s", |plan| plan.load.time_limit_ms == 40_000);
    expect_pinned("nemesis=kill", |plan| plan.fault_kinds() == BTreeSet::from([FaultKind::Kill]));
    let plans = expect_pinned("nemesis=all", |_| true);
    assert!(plans.iter().any(|plan| plan.fault_kinds().contains(&FaultKind::Custom)));
}

#[test]
fn all_faults_leave_the_scenario_open_in_the_simulation() {
    let options = read("raft", "simulate nemesis=all").unwrap();
    let scenarios = BTreeSet::from_iter((1..=50).map(|seed| random_plan(&options, seed).unwrap().origin.scenario));
    assert!(scenarios.len() > 1, "{scenarios:?}");
}

#[test]
fn a_scenario_for_a_single_node_gets_one() {
    let options = etcd("scenario=crash-in-recovery");
    assert!((1..=8).all(|seed| random_plan(&options, seed).unwrap().nodes == 1));
}

#[test]
fn a_scenario_that_cannot_follow_an_option_is_an_error() {
    for (options, expected) in [
        ("scenario=rely", "use one of timed, relay"),
        ("scenario=relay fault-gap=1s", "leave out --fault-gap"),
        ("scenario=relay nodes=1", "does not fit"),
        ("scenario=relay clients=1", "increase --clients"),
    ] {
        let error = random_plan(&etcd(options), 1).unwrap_err().to_string();
        assert!(error.contains(expected), "{options}: {error}");
    }
}

#[test]
fn a_scenario_of_the_user_cannot_close_gates_without_partitions() {
    let careless = Scenario::new(
        "careless",
        "",
        |_| 1,
        |draft| {
            draft.add_round(|draft, round| {
                let node = round.pick("node", NodeChoice::Leader);
                round.gate(&node, Gate::Closed);
                round.inject(&draft.crash().unwrap(), &node);
            });
        },
    );
    let error = scenario_plan(&etcd("nemesis=kill"), careless, 1, Path::new("1")).unwrap_err().to_string();
    assert!(error.contains("partitions are not allowed"), "{error}");
}

#[test]
fn compared_systems_have_the_same_scenario() {
    for seed in 1..=6 {
        assert_eq!(compared_plan(etcd("nemesis=kill"), seed).unwrap().origin.scenario.as_deref(), Some("timed"));
    }
}

/// The error for a saved plan whose only round picks the node `a`, and then has this step.
fn error_of_step(plan: &Plan, step: &Value) -> Option<String> {
    let mut saved = serde_json::to_value(SavedPlan::from(plan)).unwrap();
    saved["rounds"] = json!([{"seed": 1, "steps": [{"do": "pick", "node": "a", "choice": "leader"}, step]}]);
    plan_file::parse(&saved.to_string(), &BuiltInSystems).err().map(|error| format!("{error:#}"))
}

#[test]
fn wrong_rounds_are_errors() {
    let plan = random_plan(&read("raft", "scenario=relay nodes=3").unwrap(), 1).unwrap();
    let inject = |fault: &str| json!({"do": "inject", "fault": fault, "node": "a"});
    assert_eq!(error_of_step(&plan, &inject("kill")), None);
    for (step, expected) in [
        (json!({"do": "dance"}), "unknown variant"),
        (json!({"do": "restore", "node": "b"}), "round 1: it uses the node `b` before"),
        (json!({"do": "pick", "node": "b", "choice": {"node": 4}}), "there are 3 nodes"),
        (inject("partition"), "use the step `gate`"),
        (inject("kill,pause"), "exactly one fault"),
        (inject("hold"), "only works in virtual time"),
        (inject("custom:erase"), "no node can run the fault erase"),
        (inject("upgrade"), "upgrade"),
    ] {
        let error = error_of_step(&plan, &step).unwrap_or_default();
        assert!(error.contains(expected), "{step}: {error}");
    }
    // No other fault may cause a panic.
    for kind in FaultKind::ALL {
        error_of_step(&plan, &inject(kind.name()));
        error_of_step(&plan, &json!({"do": "inject", "fault": kind.name()}));
    }
}

#[test]
fn a_kept_test_has_time_for_all_its_rounds() {
    let plan = random_plan(&etcd("scenario=relay nodes=3 nemesis=partition time-limit=5s"), 1).unwrap();
    let failure = Failure::new(Signature::new("linearizability: stale read"), String::new());
    let kept = KeptFailure { failure: &failure, plan: &plan, original: &plan, reproduced: Rate::default() };
    let folder = tempfile::tempdir().unwrap();
    let text = kept.to_toml(folder.path()).unwrap();
    let path = folder.path().join("kept.toml");
    std::fs::write(&path, &text).unwrap();
    let options = read(path.to_str().unwrap(), "clock-start=2030-01-31").unwrap();
    // This variation keeps the saved pauses.
    let varied = random_plan(&options, 17).unwrap();
    assert_eq!(varied.rounds(), plan.rounds());
    assert!(varied.load.time_limit_ms > 30_000, "{}", varied.load.time_limit_ms);

    let without_nodes = text.replace("nodes = 3", "nodes = 0");
    assert!(regression_file::parse("kept.toml", &without_nodes, &Overrides::default(), &BuiltInSystems).is_err());
}
