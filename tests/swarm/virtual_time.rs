//! The random plans of real servers in virtual time.

use std::collections::BTreeSet;

use rashomon::find_system;
use rashomon_nemesis::{FaultKind, ScheduledFault};
use rashomon_plan::{FaultTarget, Plan, TestOptions};
use rashomon_search::random_plan;

fn options(system: &str) -> TestOptions {
    TestOptions::new(find_system(system).unwrap()).simulated()
}

fn plans(options: &TestOptions) -> Vec<Plan> {
    (0..300).map(|seed| random_plan(options, seed).unwrap()).collect()
}

fn faults(plans: &[Plan]) -> impl Iterator<Item = &ScheduledFault> {
    plans.iter().flat_map(|plan| &plan.schedule.entries)
}

#[test]
fn every_kind_and_event_is_in_some_runs_but_no_file_is_damaged() {
    let plans = plans(&TestOptions { workload: "register".parse().ok(), ..options("etcd") });
    assert!(plans.iter().all(|plan| (300..=1500).contains(&(u64::from(plan.rate) * plan.time_limit_ms / 1000))));
    assert!(plans.iter().all(|plan| !plan.schedule.entries.is_empty()));
    for kind in options("etcd").all_faults().unwrap() {
        let runs = plans.iter().filter(|plan| plan.schedule.kinds().contains(&kind)).count();
        assert!((8..240).contains(&runs), "{kind} is in {runs} of 300 runs");
    }
    let events: BTreeSet<String> =
        faults(&plans).filter_map(|fault| Some(fault.when.as_ref()?.event.to_string())).collect();
    let events = BTreeSet::from_iter(events.iter().filter_map(|event| event.split('#').next()));
    assert_eq!(
        Vec::from_iter(events),
        [
            "after-burst",
            "after-response",
            "after-sync",
            "hold:block",
            "hold:file",
            "hold:lock",
            "leader-change",
            "sync"
        ]
    );
    assert!(faults(&plans).all(|entry| !entry.fault.is_lasting()));
}

#[test]
fn damage_that_the_user_asks_for_stays_on_one_of_three_nodes() {
    let plans = plans(&TestOptions { nemesis: Some(vec![FaultKind::Kill, FaultKind::Disk]), ..options("etcd") });
    assert!(faults(&plans).any(|entry| entry.fault.is_lasting()));
    for plan in plans {
        let lasting = plan.schedule.entries.iter().map(|entry| &entry.fault).filter(|fault| fault.is_lasting());
        assert!(lasting.clone().all(|fault| !fault.wants_leader()), "seed {}", plan.seed);
        let nodes: BTreeSet<_> = lasting.flat_map(|fault| fault.targets(None, 3).nodes).collect();
        assert!(nodes.len() <= 1, "seed {}: {nodes:?}", plan.seed);
    }
}

#[test]
fn random_faults_fit_the_options_of_the_user() {
    let mut options = options("redis");
    options.faults.target = FaultTarget::Clients;
    assert!(plans(&options).iter().all(|plan| plan.nemesis == [FaultKind::Packet]));
    options.faults.target = FaultTarget::Any;
    options.faults.when = Some("power=after-response".parse().unwrap());
    assert!(plans(&options).iter().all(|plan| plan.nemesis.contains(&FaultKind::Power)));
}
