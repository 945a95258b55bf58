use std::collections::BTreeMap;

use rashomon_history::Returned;

use super::*;
use crate::locks::{fenced_lock, lock, lock_set};

/// Holds `l0` twice, and `l1`.
fn holding(is_certain: bool) -> State {
    let owner = "c".into();
    let lock = "l0".into();
    let second_lock = Some("l1".into());
    State::Holds(Hold { owner, lock, permits: 1, depth: 2, second_lock, work_left: 3, is_certain })
}

/// The locks that clients hold after an acquire, for several seeds.
fn acquired(before: fn() -> State, outcome: &Outcome) -> Vec<Hold> {
    let hold = |seed| {
        let mut rng = Rng::stream(seed, "calls");
        match before().acquired((&"l0".into(), &"c".into(), 1), outcome, &lock::WORKLOAD, &mut rng) {
            State::Holds(hold) => Some(hold),
            State::NoSession | State::Free { .. } => None,
        }
    };
    (0..20).filter_map(hold).collect()
}

#[test]
fn a_client_works_only_after_an_acknowledged_acquire() {
    let holds = acquired(|| State::NoSession, &Outcome::Ok(Returned::Done));
    assert_eq!(holds.iter().map(|hold| hold.work_left).min(), Some(1));
    let holds = acquired(|| holding(true), &Outcome::Info("timeout".into()));
    assert!(matches!(holds[0], Hold { work_left: 0, is_certain: false, .. }));
}

#[test]
fn a_client_stops_working_after_any_release() {
    for lock in ["l0", "l1"] {
        assert!(matches!(holding(true).released(&lock.into()), State::Holds(Hold { work_left: 0, .. })));
    }
}

#[test]
fn a_lost_lock_is_released_and_an_uncertain_session_is_abandoned() {
    let add = Call::Add { key: "s0".into(), value: 1.into() };
    let release = Call::Release { key: "l0".into(), owner: "c".into(), permits: 1 };
    assert!(matches!(holding(true).failed(&add, &Rejection::NotHeld), State::Holds(Hold { work_left: 0, .. })));
    assert!(matches!(holding(true).failed(&release, &Rejection::NotHeld), State::Free { .. }));
    assert!(matches!(holding(false).failed(&release, &Rejection::NotHeld), State::NoSession));
}

/// Generates calls of client 0 until one has this type. All others succeed.
fn until(generator: &mut LockGenerator, f: &str) -> Call {
    for _ in 0..10_000 {
        let call = next(generator);
        if call.f() == f {
            return call;
        }
        generator.observe(0, &call, &Outcome::Ok(Returned::Done));
    }
    panic!("there was no {f}");
}

fn next(generator: &mut LockGenerator) -> Call {
    generator.next_call(0, Role::Mixed)
}

fn owner_of(call: &Call) -> Option<&Value> {
    match call {
        Call::OpenSession { owner }
        | Call::KeepAlive { owner }
        | Call::Acquire { owner, .. }
        | Call::Release { owner, .. } => Some(owner),
        _ => None,
    }
}

#[test]
fn clients_use_a_set_only_while_they_hold_its_lock() {
    for workload in [lock::WORKLOAD, fenced_lock::WORKLOAD, lock_set::WORKLOAD] {
        let mut generator = LockGenerator::new(4, workload);
        let mut held: BTreeMap<usize, BTreeMap<Key, u32>> = BTreeMap::new();
        let mut sessions: BTreeMap<usize, Value> = BTreeMap::new();
        let mut adds = 0;
        let mut deepest = 0;
        let mut max_locks = 0;
        for number in 0..20_000 {
            let client = number % 3;
            let call = generator.next_call(client, Role::Mixed);
            let locks = held.entry(client).or_default();
            match &call {
                Call::OpenSession { owner } => {
                    assert!(sessions.values().all(|other| other != owner), "{owner} was opened twice");
                    sessions.insert(client, owner.clone());
                    locks.clear();
                }
                Call::Acquire { key, owner, .. } => {
                    assert_eq!(Some(owner), sessions.get(&client));
                    let depth = locks.entry(key.clone()).or_default();
                    *depth += 1;
                    deepest = deepest.max(*depth);
                    max_locks = max_locks.max(locks.len());
                }
                Call::Release { key, owner, .. } => {
                    assert_eq!(Some(owner), sessions.get(&client));
                    let depth = locks.get_mut(key).expect("a lock that is held");
                    *depth -= 1;
                    locks.retain(|_, depth| *depth > 0);
                }
                Call::Add { key, .. } | Call::Read { key } => {
                    assert!(locks.keys().any(|lock| protected_by(lock) == *key), "{key} under {locks:?}");
                    adds += 1;
                }
                Call::KeepAlive { owner } => assert_eq!(Some(owner), sessions.get(&client)),
                other => panic!("{other}"),
            }
            generator.observe(client, &call, &Outcome::Ok(Returned::Done));
        }
        assert!(adds > 3000, "{adds}");
        assert_eq!(deepest > 1, workload.max_holds > 1);
        assert_eq!(max_locks, 1 + usize::from(workload.holds_another));
    }
}

#[test]
fn a_client_without_session_opens_a_new_one() {
    for (f, outcome) in [
        ("acquire", Outcome::Fail("session-expired: 12 ms ago".into())),
        ("release", Outcome::Fail("unknown-session: c0-1".into())),
        ("keep-alive", Outcome::Info("timed out".into())),
        ("open-session", Outcome::Fail("connection refused".into())),
        ("release", Outcome::Info("timed out".into())),
    ] {
        let mut generator = LockGenerator::new(8, lock_set::WORKLOAD);
        let call = until(&mut generator, f);
        generator.observe(0, &call, &outcome);
        let again = next(&mut generator);
        assert!(matches!(again, Call::OpenSession { .. }), "{again} after {f} that was {outcome:?}");
        assert_ne!(owner_of(&call), owner_of(&again));
    }
}

#[test]
fn calls_are_repeated_after_temporary_errors() {
    let mut generator = LockGenerator::new(8, lock_set::WORKLOAD);
    let call = until(&mut generator, "release");
    generator.observe(0, &call, &Outcome::Fail("connection refused".into()));
    let again = until(&mut generator, "release");
    assert_eq!(call, again);
}

#[test]
fn after_an_unknown_acquire_clients_release_the_lock_or_open_a_session() {
    let mut released = 0;
    let mut reopened = 0;
    for seed in 0..200 {
        let mut generator = LockGenerator::new(seed, lock_set::WORKLOAD);
        let call = until(&mut generator, "acquire");
        generator.observe(0, &call, &Outcome::Info("timed out".into()));
        match next(&mut generator) {
            Call::Release { owner, .. } => {
                assert_eq!(Some(&owner), owner_of(&call));
                released += 1;
            }
            Call::OpenSession { .. } => reopened += 1,
            Call::KeepAlive { .. } => {}
            other => panic!("{other}"),
        }
    }
    assert!(released > 50 && reopened > 50, "{released} {reopened}");
}

#[test]
fn after_an_unknown_write_nothing_more_is_written_under_the_lock() {
    for outcome in [Outcome::Info("timed out".into()), Outcome::Fail("lease-over: of c0-1".into())] {
        for seed in 0..100 {
            let mut generator = LockGenerator::new(seed, lock_set::WORKLOAD);
            let call = until(&mut generator, "add");
            generator.observe(0, &call, &outcome);
            let after = loop {
                let call = next(&mut generator);
                if !matches!(call, Call::KeepAlive { .. }) {
                    break call;
                }
                generator.observe(0, &call, &Outcome::Ok(Returned::Done));
            };
            assert!(matches!(after, Call::Release { .. } | Call::OpenSession { .. }), "{after}");
        }
    }
}

#[test]
fn a_reader_only_keeps_its_session_alive() {
    let mut generator = LockGenerator::new(1, lock::WORKLOAD);
    let mut next = |outcome: Outcome| {
        let call = generator.next_call(0, Role::Reader);
        generator.observe(0, &call, &outcome);
        call
    };
    assert!(matches!(next(Outcome::Ok(Returned::Done)), Call::OpenSession { .. }));
    assert!((0..100).all(|_| matches!(next(Outcome::Ok(Returned::Done)), Call::KeepAlive { .. })));
    next(Outcome::Info("timeout".into()));
    assert!(matches!(next(Outcome::Ok(Returned::Done)), Call::OpenSession { .. }));
}
