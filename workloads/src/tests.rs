//! What must hold for all built-in workloads.

use std::collections::BTreeSet;

use rashomon_history::{Call, Key, MicroOp, Outcome, Returned, Value};

use crate::*;

const CLIENTS: usize = 4;

/// Generates calls and reports success for each.
fn calls(workload: WorkloadRef, seed: u64, count: usize) -> Vec<Call> {
    let mut generator = workload.generator(seed);
    (0..count)
        .map(|number| {
            let client = number % CLIENTS;
            let call = generator.next_call(client, Role::Mixed);
            let returned = match &call {
                Call::Read { .. } => Returned::Value(Value::Nil),
                Call::Cas { .. } => Returned::Swapped,
                _ => Returned::Done,
            };
            generator.observe(client, &call, &Outcome::Ok(returned));
            call
        })
        .collect()
}

/// The keys and values that a call writes.
fn written(call: &Call) -> Vec<(Key, Value)> {
    match call {
        Call::Write { key, value }
        | Call::Append { key, value }
        | Call::Add { key, value }
        | Call::Enqueue { key, value }
        | Call::Send { key, value }
        | Call::Cas { key, to: value, .. } => vec![(key.clone(), value.clone())],
        Call::Txn { ops } => {
            let write = |op: &MicroOp| match op {
                MicroOp::Read { .. } | MicroOp::ReadRange { .. } => None,
                MicroOp::Write { key, value } | MicroOp::Append { key, value } => Some((key.clone(), value.clone())),
            };
            ops.iter().filter_map(write).collect()
        }
        Call::LogTxn { steps } => steps.iter().flat_map(written).collect(),
        _ => Vec::new(),
    }
}

fn reads_only(call: &Call) -> bool {
    call.only_reads() || matches!(call, Call::Drain { .. } | Call::Poll { .. } | Call::Assign { .. })
}

#[test]
fn calls_depend_only_on_the_seed() {
    for workload in ALL {
        assert_eq!(calls(*workload, 5, 500), calls(*workload, 5, 500));
        assert_ne!(calls(*workload, 5, 500), calls(*workload, 6, 500));
    }
}

#[test]
fn values_are_unique_for_each_key() {
    for workload in ALL {
        let mut values = BTreeSet::new();
        for call in calls(*workload, 3, 5000) {
            for write in written(&call) {
                let may_repeat = *workload == DELETE && write.1 == Value::Nil;
                assert!(values.insert(write.clone()) || may_repeat, "{workload} wrote {write:?} twice");
            }
        }
        let writes_nothing = [SEMAPHORE, BANK, COUNTER, WATCH, FILES, DISCOVERY].contains(workload);
        assert!(values.len() > 500 || writes_nothing, "{workload} wrote {} values", values.len());
    }
}

#[test]
fn workloads_generate_all_their_calls_and_only_read_at_the_end() {
    const LOCKING: &[&str] = &["acquire", "add", "keep-alive", "open-session", "read", "release"];
    for (workload, kinds) in [
        (REGISTER, &["cas", "read", "write"][..]),
        (APPEND, &["append", "read"]),
        (SET, &["add", "read"]),
        (DELETE, &["cas", "delete", "read", "write"]),
        (COUNTER, &["increment", "read"]),
        (QUEUE, &["dequeue", "enqueue"]),
        (TOTAL_QUEUE, &["dequeue", "enqueue"]),
        (LOG, &["assign", "poll", "send"]),
        (LOG_TXN, &["assign", "log-txn", "poll"]),
        (DISCOVERY, &["deregister", "heartbeat", "list", "register"]),
        (LOCK, LOCKING),
        (FENCED_LOCK, LOCKING),
        (LOCK_SET, LOCKING),
        (SEMAPHORE, &["acquire", "keep-alive", "open-session", "release"]),
        (BANK, &["read", "transfer"]),
        (APPEND_TXN, &["txn"]),
        (RW_TXN, &["txn"]),
        (WRITE_SKEW, &["txn"]),
        (LONG_FORK, &["txn"]),
        (COMMIT, &["txn"]),
        (RANGE, &["delete", "delete-range", "read", "read-range", "write"]),
        (RANGE_TXN, &["txn"]),
        (MIXED, &["add", "append", "cas", "read", "write"]),
    ] {
        let calls = calls(workload, 9, 1000);
        let names: BTreeSet<_> = calls.iter().map(Call::f).collect();
        assert_eq!(names.into_iter().collect::<Vec<_>>(), kinds, "{workload}");
        let mut generator = workload.generator(1);
        for _ in 0..1000 {
            generator.next_call(0, Role::Mixed);
        }
        let finals = generator.final_reads();
        assert!(!finals.is_empty() && finals.iter().all(reads_only), "{workload}");
        let reads_decisions = finals.contains(&Call::ReadDecisions);
        assert_eq!(reads_decisions, TRANSACTIONS.contains(&workload), "{workload}");
    }
}

#[test]
fn readers_only_read() {
    for workload in [KEY_VALUE, &[COUNTER, WATCH, FILES, LOG, LOG_TXN, RANGE, RANGE_TXN], TRANSACTIONS].concat() {
        let mut generator = workload.generator(2);
        let mut next = |role| generator.next_call(0, role);
        assert!((0..500).all(|_| reads_only(&next(Role::Reader))), "{workload}");
        let writes = (0..500).filter(|_| !reads_only(&next(Role::Writer))).count();
        assert!(writes > 50, "{workload}: {writes}");
    }
}

#[test]
fn errors_about_unknown_names_list_the_known_ones() {
    for workload in ALL {
        assert_eq!(workload.name().parse(), Ok(*workload));
        let systems = [
            KEY_VALUE,
            &[COUNTER, QUEUE, WATCH, FILES, TOTAL_QUEUE, DISCOVERY, LOG, LOG_TXN],
            &[RANGE, RANGE_TXN, MIXED],
            LOCKS,
            TRANSACTIONS,
        ];
        assert_eq!(systems.iter().filter(|served| served.contains(workload)).count(), 1, "{workload}");
    }
    let error = "regster".parse::<WorkloadRef>().unwrap_err().to_string();
    assert!(
        error.starts_with("there is no workload \"regster\"; known are register, append, set, delete, counter, "),
        "{error}"
    );
}

#[test]
fn append_means_transactions_for_systems_that_support_them() {
    assert_eq!(APPEND.among(KEY_VALUE), Some(APPEND));
    assert_eq!(APPEND.among(TRANSACTIONS), Some(APPEND_TXN));
    assert_eq!(APPEND_TXN.among(TRANSACTIONS), Some(APPEND_TXN));
    assert_eq!(APPEND.among(LOCKS), None);
}

#[test]
fn compare_and_sets_expect_the_last_value_that_was_observed() {
    for workload in [REGISTER, DELETE] {
        let mut generator = workload.generator(1);
        let mut swaps = 0;
        let mut registers = std::collections::BTreeMap::<Key, Value>::new();
        for _ in 0..1000 {
            let call = generator.next_call(0, Role::Mixed);
            let register = registers.entry(call.key().unwrap().clone()).or_default();
            let (after, returned) = match &call {
                Call::Cas { from, to, .. } => {
                    assert_eq!(from, register, "{workload}");
                    swaps += 1;
                    (to.clone(), Returned::Swapped)
                }
                Call::Write { value, .. } => (value.clone(), Returned::Done),
                Call::Delete { .. } => (Value::Nil, Returned::Done),
                _ => (register.clone(), Returned::Value(register.clone())),
            };
            *register = after;
            generator.observe(0, &call, &Outcome::Ok(returned));
        }
        assert!(swaps > 100, "{workload}: {swaps}");
    }
}

#[test]
fn a_limit_reduces_the_number_of_keys() {
    // The others have a fixed number of keys, read only one, or have none before the first call.
    for workload in ALL.iter().filter(|one| ![BANK, WATCH, SEMAPHORE, FILES, DISCOVERY, LOG, LOG_TXN].contains(one)) {
        let is_reduced = |seed| {
            let mut generator = workload.generator(seed);
            let all = generator.final_reads();
            generator.limit_keys(1);
            generator.final_reads() != all
        };
        assert!((0..10).any(is_reduced), "{workload}");
    }
}

#[test]
fn transfers_stay_within_the_five_accounts() {
    for call in calls(BANK, 1, 100) {
        if let Call::Transfer { to, .. } = call {
            assert!(["a1", "a2", "a3", "a4", "a5"].contains(&to.as_str()), "{to}");
        }
    }
}

#[test]
fn calls_occur_in_useful_proportions() {
    let count = |workload, f| calls(workload, 1, 200).iter().filter(|call| call.f() == f).count();
    assert!((70..130).contains(&count(QUEUE, "dequeue")));
}

#[test]
fn long_fork_writes_several_registers_of_a_group() {
    let writes: Vec<_> = calls(LONG_FORK, 1, 200).iter().flat_map(written).collect();
    assert!(writes.iter().filter(|(key, _)| key.as_str().starts_with("f0.")).count() > 1);
}

#[test]
fn the_set_of_every_lock_is_read_at_the_end() {
    let reads = (0..10).map(|seed| LOCK.generator(seed).final_reads()).max_by_key(Vec::len).unwrap();
    assert_eq!(reads, ["s0", "s1", "s2"].map(|key| Call::Read { key: key.into() }));
}

#[test]
fn writers_time_out_before_readers() {
    let seconds = |role: Role| role.timeout(std::time::Duration::from_secs(5)).as_secs();
    assert_eq!([Role::Writer, Role::Reader].map(seconds), [1, 5]);
}

#[test]
fn copies_and_fencing_tokens_are_valid_responses() {
    let copy = Call::ReadCopy;
    assert_eq!(REGISTER.validate_response(&copy, &Returned::Map(Vec::new())), Ok(()));
    let add = Call::Add { key: "s0".into(), value: 1.into() };
    assert_eq!(LOCK.validate_response(&add, &Returned::Token(7)), Ok(()));
}
