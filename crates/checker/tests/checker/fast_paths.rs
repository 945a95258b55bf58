//! Rare cases in the fast paths of locks, queues and counters. A comparison of verdicts misses them, because the
//! search decides what a fast path leaves open.

use rashomon_checker::models::counter::{CounterOperation, CounterResult, CounterStep, check_counter};
use rashomon_checker::models::lock::{LockOperation, LockResult, LockRules, LockStep, check_owned_lock};
use rashomon_checker::models::queue::{FifoQueue, QueueCall, QueueReturn};
use rashomon_checker::{FastPath, Model, Operation, SubHistory};

const MUTEX: LockRules = LockRules::Exclusive { holds_max: 1, is_fenced: false };
const REENTRANT_FENCED: LockRules = LockRules::Exclusive { holds_max: 2, is_fenced: true };

type Lock = LockOperation<char>;

fn instant(owner: char, time: u64, step: LockStep) -> Lock {
    Lock { step, owner, is_known: true, invoked: time, completed: time }
}

fn acquire(owner: char, time: u64) -> Lock {
    instant(owner, time, LockStep::Acquire { permits: 1, token: None })
}

fn fenced(owner: char, time: u64, token: u64) -> Lock {
    instant(owner, time, LockStep::Acquire { permits: 1, token: Some(token) })
}

fn release(owner: char, time: u64) -> Lock {
    instant(owner, time, LockStep::Release { permits: 1 })
}

fn info(operation: Lock) -> Lock {
    Lock { is_known: false, ..operation }
}

#[track_caller]
fn lock_witness(rules: LockRules, history: &[Lock]) -> Vec<u32> {
    match check_owned_lock(history, rules) {
        LockResult::Invalid(found) => found.operations,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_lock_witness_includes_the_relevant_unknown_outcomes() {
    let history = [acquire('a', 0), info(release('a', 1)), acquire('b', 2), release('a', 3)];
    assert_eq!(lock_witness(MUTEX, &history), [0, 1, 2, 3]);
    let history = [acquire('a', 0), release('a', 1), info(acquire('a', 2)), release('a', 3), release('a', 4)];
    assert_eq!(lock_witness(MUTEX, &history), [2, 3, 4]);
}

#[test]
fn a_hold_that_may_have_just_ended_is_not_in_the_witness() {
    let history = [acquire('a', 0), release('a', 1), acquire('b', 1), acquire('c', 1)];
    assert_eq!(lock_witness(MUTEX, &history), [2, 3]);
    let history = [acquire('a', 0), release('a', 1), acquire('b', 2), info(acquire('c', 3)), release('c', 4)];
    assert_eq!(lock_witness(MUTEX, &history), [2, 3, 4]);
    let acquire_all = info(instant('c', 1, LockStep::Acquire { permits: 2, token: None }));
    let release_all = instant('c', 2, LockStep::Release { permits: 2 });
    let history = [acquire('a', 0), acquire('b', 0), acquire_all, release('a', 2), release_all];
    assert_eq!(lock_witness(LockRules::Semaphore { permits: 2 }, &history), [1, 2, 4]);
}

#[test]
fn unknown_outcomes_of_a_reentrant_lock_are_left_to_the_search() {
    for history in [
        [fenced('a', 0, 1), info(acquire('a', 1)), release('a', 2), fenced('a', 3, 1)],
        [fenced('a', 0, 1), fenced('a', 1, 1), info(release('a', 2)), fenced('a', 3, 2)],
    ] {
        assert!(matches!(check_owned_lock(&history, REENTRANT_FENCED), LockResult::NotApplicable(_)), "{history:?}");
    }
}

#[test]
fn an_unknown_release_does_not_explain_a_smaller_token() {
    let history = [fenced('a', 0, 2), release('a', 1), fenced('b', 2, 1), info(release('b', 3)), release('b', 4)];
    assert!(matches!(check_owned_lock(&history, REENTRANT_FENCED), LockResult::Invalid(_)));
}

type Queued = Operation<QueueCall<u8>, QueueReturn<u8>>;

fn enqueue(value: u8, time: u64) -> Queued {
    Operation::new(0, QueueCall::Enqueue(value), QueueReturn::Done, time, time)
}

fn dequeue(value: u8, time: u64) -> Queued {
    Operation::new(0, QueueCall::Dequeue, QueueReturn::Value(value), time, time)
}

#[test]
fn queue_violations_are_found_with_repeated_values_and_equal_times() {
    for history in [
        [enqueue(1, 0), enqueue(1, 1), dequeue(1, 2), dequeue(1, 3), dequeue(1, 4)],
        [enqueue(1, 0), enqueue(2, 1), enqueue(3, 1), dequeue(3, 2), dequeue(1, 3)],
    ] {
        let result = FifoQueue::default().fast_path(&history.iter().collect());
        assert!(matches!(result, FastPath::Invalid(_)), "{history:?}");
    }
}

#[test]
fn a_second_dequeue_of_a_value_can_be_left_out() {
    let kept = [enqueue(1, 0), dequeue(1, 2)];
    let dropped = [dequeue(1, 1)];
    let rest = FifoQueue::default().sub_history(&kept.iter().collect(), &dropped.iter().collect());
    assert!(matches!(rest, SubHistory::Unchanged));
}

#[test]
fn a_sum_that_is_too_low_has_a_small_witness() {
    use CounterStep::{Add, AddAndGet, Read};
    let witness = |steps: Vec<CounterStep>| {
        let operation = |(time, step)| CounterOperation { step, is_known: true, invoked: time, completed: time };
        match check_counter(&(0..).zip(steps).map(operation).collect::<Vec<_>>(), 0) {
            CounterResult::Invalid(found) => found.operations,
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(witness(vec![Add(1), Read(1), Add(1), Read(1)]), [1, 2, 3]);
    assert_eq!(witness(vec![Add(-1), AddAndGet(2, 0)]), [0, 1]);
}
