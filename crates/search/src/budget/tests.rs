use super::*;

const SEEDS: u64 = 600;

/// A quarter of the seeds.
fn is_relay(seed: u64) -> bool {
    seed.is_multiple_of(4)
}

fn has_power(seed: u64) -> bool {
    seed.is_multiple_of(3)
}

fn has_setting(seed: u64) -> bool {
    seed.is_multiple_of(5)
}

fn plan(seed: u64) -> PlanFeatures {
    let scenario = if is_relay(seed) { "relay" } else { "timed" };
    let fault = if has_power(seed) { FaultKind::Power } else { FaultKind::Kill };
    let mut triggers = BTreeSet::from([Feature::Fault(fault)]);
    triggers.extend(has_setting(seed).then(|| Feature::Setting("fsync=no".into())));
    PlanFeatures {
        scenario: Some(scenario.into()),
        servers: 3,
        burst_requests: 0,
        is_aging_optional: false,
        triggers,
        is_aimed_at_sites: false,
        configuration: None,
    }
}

/// Returns the seeds that have run. `result` returns the status and the seconds of a seed.
fn search(threads: usize, needed: &[FaultKind], result: impl Fn(u64) -> (RunStatus, f64)) -> Vec<u64> {
    search_with(&KnownFindings::default(), threads, needed, result)
}

fn search_with(
    known: &KnownFindings,
    threads: usize,
    needed: &[FaultKind],
    result: impl Fn(u64) -> (RunStatus, f64),
) -> Vec<u64> {
    let needed = needed.iter().copied().collect();
    let mut budget = Budget::default();
    let mut in_progress = VecDeque::new();
    let mut admitted = Vec::new();
    for seed in 0..SEEDS {
        if budget.admit(seed, plan(seed), &needed) {
            let (outcome, seconds) = result(seed);
            in_progress.push_back(RunRecord { seed, outcome, seconds, ..RunRecord::default() });
            admitted.push(seed);
        }
        if in_progress.len() == threads {
            budget.observe(&in_progress.pop_front().unwrap(), known);
        }
    }
    admitted
}

fn failing_if(fails: impl Fn(u64) -> bool) -> impl Fn(u64) -> (RunStatus, f64) {
    move |seed| (if fails(seed) { RunStatus::Invalid } else { RunStatus::Valid }, 1.0)
}

/// How many of the seeds in a group have run, in percent.
fn percent_run(admitted: &[u64], is_in_group: impl Fn(u64) -> bool) -> usize {
    let runs = admitted.iter().filter(|seed| is_in_group(**seed)).count();
    100 * runs / (0..SEEDS).filter(|seed| is_in_group(*seed)).count()
}

#[test]
fn a_scenario_gets_its_share_of_the_time_whatever_its_runs_cost() {
    for (threads, relay_seconds) in [(1, 20.0), (1, 0.05), (16, 20.0), (16, 0.05)] {
        let seconds = |seed| if is_relay(seed) { relay_seconds } else { 1.0 };
        let admitted = search(threads, &[], |seed| (RunStatus::Valid, seconds(seed)));
        let of_relay: f64 = admitted.iter().copied().filter(|seed| is_relay(*seed)).map(seconds).sum();
        let share = of_relay / admitted.into_iter().map(seconds).sum::<f64>();
        assert!((0.2..0.3).contains(&share), "{threads} threads, {relay_seconds} s: {share}");
    }
}

#[test]
fn most_plans_with_a_trigger_are_skipped_but_not_all() {
    let triggers: [fn(u64) -> bool; 3] = [has_power, has_setting, |seed| has_power(seed) || has_setting(seed)];
    for has_trigger in triggers {
        let admitted = search(1, &[], failing_if(has_trigger));
        let with = percent_run(&admitted, has_trigger);
        let without = percent_run(&admitted, |seed| !has_trigger(seed));
        assert!((1..10).contains(&with) && without > 70, "{with}% with the trigger, {without}% without");
    }
}

/// A frequent bug of etcd's watches once left almost no runs for the other ones.
#[test]
fn a_workload_with_a_frequent_finding_keeps_its_runs() {
    let has_watches = |seed: u64| seed % 7 < 3;
    let mut budget = Budget::default();
    let mut admitted = Vec::new();
    for seed in 0..SEEDS {
        let mut plan = plan(seed);
        plan.triggers.insert(Feature::Workload(if has_watches(seed) { "watch" } else { "set" }.into()));
        if budget.admit(seed, plan, &BTreeSet::new()) {
            let (outcome, seconds) = failing_if(has_watches)(seed);
            budget.observe(&RunRecord { seed, outcome, seconds, ..RunRecord::default() }, &KnownFindings::default());
            admitted.push(seed);
        }
    }
    let with = percent_run(&admitted, has_watches);
    assert!(with > 70, "{with}%");
}

/// The model has no risks for pairs, so it gives each feature a part of the blame.
#[test]
fn a_trigger_that_needs_two_features_is_avoided_less() {
    let has_trigger = |seed| has_power(seed) && has_setting(seed);
    let admitted = search(1, &[], failing_if(has_trigger));
    let with = percent_run(&admitted, has_trigger);
    let without = percent_run(&admitted, |seed| !has_trigger(seed));
    assert!(with < 40 && without > 80, "{with}% with the trigger, {without}% without");
}

#[test]
fn a_setting_that_fails_half_of_its_runs_is_avoided_less_in_plans_that_aim_at_sites() {
    let percent_with_setting = |is_aimed_at_sites| {
        let mut budget = Budget::default();
        let mut admitted = Vec::new();
        for seed in 0..SEEDS {
            if budget.admit(seed, PlanFeatures { is_aimed_at_sites, ..plan(seed) }, &BTreeSet::new()) {
                let (outcome, seconds) = failing_if(|seed| seed.is_multiple_of(10))(seed);
                budget
                    .observe(&RunRecord { seed, outcome, seconds, ..RunRecord::default() }, &KnownFindings::default());
                admitted.push(seed);
            }
        }
        percent_run(&admitted, has_setting)
    };
    let [aimed, other] = [true, false].map(percent_with_setting);
    assert!(aimed > 35 && other * 3 < aimed * 2, "{aimed}% against {other}%");
}

#[test]
fn a_scenario_with_many_findings_keeps_its_share() {
    let admitted = search(1, &[], failing_if(is_relay));
    let percent = 100 * admitted.iter().filter(|seed| is_relay(**seed)).count() / admitted.len();
    assert!((20..30).contains(&percent), "{percent}%");
}

#[test]
fn most_plans_with_the_trigger_of_a_rare_finding_still_run() {
    let rare = search(1, &[], failing_if(|seed| has_power(seed) && seed.is_multiple_of(11)));
    assert!(percent_run(&rare, has_power) > 60);
}

#[test]
fn simple_plans_are_preferred_if_all_runs_fail() {
    let admitted = search(1, &[], failing_if(|_| true));
    let with = percent_run(&admitted, has_setting);
    let without = percent_run(&admitted, |seed| !has_setting(seed));
    assert!(with > 10 && without * 2 > with * 3, "{with}% with the setting, {without}% without");
}

#[test]
fn a_short_search_avoids_several_triggers_that_only_fail_mostly() {
    const RUNS: usize = 20;
    let has_trigger = |seed| has_power(seed) || has_setting(seed);
    let admitted = search(1, &[], failing_if(|seed| has_trigger(seed) && !seed.is_multiple_of(7)));
    // Without skipped seeds, they would be ten.
    let clean_runs = admitted[..RUNS].iter().filter(|seed| !has_trigger(**seed)).count();
    assert!(clean_runs >= 14, "{admitted:?}");
}

#[test]
fn a_cluster_gets_more_time_for_each_seed_than_a_single_node() {
    let mut budget = Budget::default();
    let mut seconds_by_servers = BTreeMap::<u16, f64>::new();
    for seed in 0..SEEDS {
        let servers = if seed.is_multiple_of(2) { 1 } else { 3 };
        if budget.admit(seed, PlanFeatures { servers, ..plan(1) }, &BTreeSet::new()) {
            budget.observe(
                &RunRecord { seed, seconds: 1.0, outcome: RunStatus::Valid, ..RunRecord::default() },
                &KnownFindings::default(),
            );
            *seconds_by_servers.entry(servers).or_default() += 1.0;
        }
    }
    let ratio = seconds_by_servers[&3] / seconds_by_servers[&1];
    assert!((2.5..3.5).contains(&ratio), "{ratio}");
}

#[test]
fn a_burst_waits_until_the_search_has_sent_more_requests() {
    let mut budget = Budget::default();
    let burst = PlanFeatures { burst_requests: 1_000, ..plan(1) };
    assert!(!budget.admit(0, burst.clone(), &BTreeSet::new()));
    assert!(budget.admit(1, plan(1), &BTreeSet::new()));
    let mut run = RunRecord { seed: 1, outcome: RunStatus::Valid, ..RunRecord::default() };
    run.operations.total = 2_000;
    budget.observe(&run, &KnownFindings::default());
    assert!(budget.admit(2, burst, &BTreeSet::new()));
}

#[test]
fn optional_aging_waits() {
    let aged = PlanFeatures { is_aging_optional: true, ..plan(1) };
    let mut budget = Budget::default();
    assert!(budget.admit(0, plan(1), &BTreeSet::new()));
    assert!(!budget.admit(1, aged.clone(), &BTreeSet::new()));
    budget.observe(
        &RunRecord { seconds: SECONDS_BEFORE_AGING, outcome: RunStatus::Valid, ..RunRecord::default() },
        &KnownFindings::default(),
    );
    assert!(budget.admit(2, aged, &BTreeSet::new()));
}

#[test]
fn a_needed_fault_is_never_skipped() {
    let admitted = search(1, &[FaultKind::Power], failing_if(has_power));
    assert_eq!(percent_run(&admitted, has_power), 100);
}

#[test]
fn quick_errors_do_not_displace_other_runs() {
    let admitted =
        search(1, &[], |seed| if is_relay(seed) { (RunStatus::Error, 0.0) } else { (RunStatus::Valid, 1.0) });
    assert!(percent_run(&admitted, |seed| !is_relay(seed)) > 60);
}

#[test]
fn the_search_goes_on_if_all_plans_are_too_large() {
    let mut budget = Budget::default();
    let burst = PlanFeatures { burst_requests: 1_000, ..plan(1) };
    let skips = (0..SEEDS).position(|seed| budget.admit(seed, burst.clone(), &BTreeSet::new()));
    assert_eq!(skips, Some(MAX_CONSECUTIVE_SKIPS as usize));
}

/// Once no scenario was allowed to make the second run, so the search skipped ahead to the seeds with aged data.
#[test]
fn the_main_scenario_runs_first_and_the_rare_ones_follow() {
    const PERIOD: u64 = 10;
    let name = |seed: u64| if seed % PERIOD < 6 { format!("rare {}", seed % PERIOD) } else { "main".into() };
    let plan_of = |seed| PlanFeatures { scenario: Some(name(seed)), ..plan(1) };
    let mut budget = Budget::default();
    for seed in 0..5 * PERIOD {
        budget.preview(&plan_of(seed));
    }
    let mut admitted = Vec::new();
    for seed in 0..SEEDS {
        if budget.admit(seed, plan_of(seed), &BTreeSet::new()) {
            budget.observe(
                &RunRecord { seed, seconds: 1.0, outcome: RunStatus::Valid, ..RunRecord::default() },
                &KnownFindings::default(),
            );
            admitted.push(seed);
        }
    }
    let names = |runs: usize| BTreeSet::from_iter(admitted[..runs].iter().copied().map(name));
    assert_eq!(names(4), ["main".to_owned()].into(), "{admitted:?}");
    assert_eq!(names(20).len(), 7, "{admitted:?}");
    assert!(admitted.windows(2).all(|pair| pair[1] - pair[0] <= 2 * PERIOD), "{admitted:?}");
}

#[test]
fn a_known_finding_skips_no_seed() {
    let block = crate::KnownFinding { signature: "violation".into(), link: "7".into(), ..Default::default() };
    let fails_with_power = |seed| (if has_power(seed) { RunStatus::Invalid } else { RunStatus::Valid }, 1.0);
    let without_failures = search(1, &[], |_| (RunStatus::Valid, 1.0));
    assert_eq!(search_with(&KnownFindings::new(vec![block]), 1, &[], fails_with_power), without_failures);
    assert_ne!(search(1, &[], fails_with_power), without_failures);
}
