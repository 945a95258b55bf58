//! The lock service in a simulated cluster, as its clients see it.

mod oracle;
mod test_client;
mod world;

use crate::Bug;
use oracle::Counts;
use world::{Setting, World};

/// The number of seeds: `LOCK_SEEDS`, or the default.
fn seeds(default: u64) -> u64 {
    std::env::var("LOCK_SEEDS").ok().and_then(|seeds| seeds.parse().ok()).unwrap_or(default)
}

fn run(setting: Setting, clients: u64) -> (Option<String>, Counts) {
    let mut world = World::new(setting, clients);
    let broken = world.run();
    (broken, world.oracle.counts)
}

fn all_sound(settings: impl Iterator<Item = Setting>) -> Counts {
    let mut all = Counts::default();
    for setting in settings {
        let (broken, counts) = run(setting, 3 + setting.seed % 4);
        assert_eq!(broken, None, "{setting:?}");
        all.add(counts);
    }
    println!("{all:?}");
    all
}

#[test]
fn without_faults_all_guarantees_hold_and_all_clients_get_the_lock() {
    let counts = all_sound((0..seeds(20)).map(Setting::calm));
    assert!(counts.acquired > 500 && counts.added > 500 && counts.released > 300 && counts.timed_out > 0, "{counts:?}");
    assert_eq!((counts.expired, counts.stale, counts.lease_over, counts.open), (0, 0, 0, 0));
}

#[test]
fn with_fencing_no_fault_violates_a_guarantee() {
    let faulty = |seed| {
        let permits = if seed % 5 == 4 { 3 } else { 1 };
        let ttl_ms = if seed % 3 == 0 { 400 } else { 1_000 };
        Setting { faults: true, careful: seed % 2 == 0, permits, ttl_ms, lasts_us: 8_000_000, ..Setting::calm(seed) }
    };
    let counts = all_sound((0..seeds(150)).map(faulty));
    assert!(counts.acquired > 1_000 && counts.added > 2_000 && counts.expired > 10 && counts.stale > 5, "{counts:?}");
}

#[test]
fn without_fencing_a_paused_client_loses_the_writes_of_others() {
    let naive = |seed| Setting {
        faults: true,
        bug: Some(Bug::NoFencing),
        lasts_us: 8_000_000,
        careful: false,
        fencing: false,
        ..Setting::calm(seed)
    };
    let broken = (0..60).filter_map(|seed| run(naive(seed), 4).0).collect::<Vec<_>>();
    assert!(broken.len() > 2 && broken.iter().all(|text| text.contains("but is missing")), "{broken:?}");
}

/// A run that may show the bug. Fencing is off if only the contents of the resource can show it.
fn fit_for(bug: Bug, seed: u64) -> Setting {
    let unfenced = [Bug::NoFencing, Bug::LeaseStartsAtResponse, Bug::SlowClientClock].contains(&bug);
    let is_naive = [Bug::NoFencing, Bug::IgnoreStaleTokens, Bug::HighestTokenOnlyInMemory].contains(&bug);
    let fencing = !unfenced;
    let careful = !is_naive && (unfenced || seed.is_multiple_of(2));
    Setting {
        faults: true,
        fencing,
        careful,
        resource_fails: fencing,
        ttl_ms: if seed % 2 == 1 { 400 } else { 1_000 },
        permits: if bug == Bug::LeakPermits { 3 } else { 1 },
        lasts_us: 8_000_000,
        ..Setting::calm(seed)
    }
}

#[test]
fn without_fencing_a_careful_client_is_safe_as_long_as_its_writes_are_not_held_up() {
    let counts = all_sound((0..seeds(100)).map(|seed| fit_for(Bug::LeaseStartsAtResponse, seed)));
    assert!(counts.added > 1_000 && counts.lease_over > 10, "{counts:?}");
}

#[test]
fn every_planted_bug_is_found() {
    for bug in Bug::ALL {
        let max_seeds = seeds(400);
        let broken = |seed| run(Setting { bug: Some(bug), ..fit_for(bug, seed) }, 3 + seed % 4).0;
        let found = (0..max_seeds).find_map(|seed| Some((seed, broken(seed)?)));
        println!("{bug} {found:?}");
        assert!(found.is_some(), "{bug} was not found in {max_seeds} runs");
    }
}
