//! Queues: clients enqueue unique values and dequeue them, and drain all queues at the end.
//!
//! The dequeued values show the order, and whether values were lost or delivered twice.

use rashomon_core::Rng;
use rashomon_history::{Call, Operation, Outcome, Returned, Value};

use crate::keys::KeyRotation;
use crate::response::{expect, expect_nothing, expect_value};
use crate::{
    Check, Generator, Interface, Model, Parameters, RequestedConsistency, Requirements, Role, Workload, WorkloadRef,
};

/// Enqueues of unique values, dequeues, and a drain at the end.
pub const QUEUE: WorkloadRef = &Queues { is_exactly_once: true };

/// Like [`QUEUE`], for message brokers that deliver at least once: duplicates and any order are allowed.
pub const TOTAL_QUEUE: WorkloadRef = &Queues { is_exactly_once: false };

struct Queues {
    is_exactly_once: bool,
}

impl Workload for Queues {
    fn name(&self) -> &'static str {
        if self.is_exactly_once { "queue" } else { "total-queue" }
    }

    fn description(&self) -> &'static str {
        if self.is_exactly_once {
            "enqueues and dequeues, with a drain at the end; checks the order, finds lost and duplicated values"
        } else {
            "like queue, for delivery at least once; finds lost values, allows duplicates and any order"
        }
    }

    fn generator(&self, seed: u64) -> Box<dyn Generator> {
        // Only the check of the order needs short histories.
        let calls_per_queue = if self.is_exactly_once { CALLS_PER_QUEUE } else { u32::MAX / 4 };
        let queues = KeyRotation::new('q', OPEN_QUEUES, calls_per_queue);
        Box::new(QueueGenerator { rng: Rng::stream(seed, "calls"), queues, next_value: 1 })
    }

    fn checks(&self, guarantees: &Parameters) -> Vec<Check> {
        let guarantees = Parameters { exactly_once: self.is_exactly_once, ..guarantees.clone() };
        let total = Check::property(Model::TotalQueue, &guarantees);
        if !self.is_exactly_once {
            return vec![total.after(|history| Some(without_empty_dequeues(history)))];
        }
        // Values that are drained at the end have no order.
        let order = Check::consistency(Model::Queue, &guarantees).only(|call| !matches!(call, Call::Drain { .. }));
        vec![order, total]
    }

    fn supports(&self, level: RequestedConsistency) -> bool {
        self.is_exactly_once && matches!(level, RequestedConsistency::Linearizable | RequestedConsistency::Sequential)
    }

    fn requirements(&self) -> Requirements {
        Requirements::new(Interface::Objects, &["enqueue", "dequeue", "drain"])
    }

    fn check_response(&self, call: &Call, returned: &Returned) -> Result<(), &'static str> {
        match call {
            Call::Enqueue { .. } => expect_nothing(returned),
            Call::Dequeue { .. } => expect_value(returned),
            Call::Drain { .. } => expect(matches!(returned, Returned::List(_)), "a list"),
            _ => Ok(()),
        }
    }

    /// A probe must not take anything out of a queue of the workload.
    fn probe(&self) -> Option<Call> {
        Some(Call::Drain { key: "rashomon-probe".into() })
    }
}

/// A broker hides a message while it waits for the acknowledgement, so only a drain shows that a queue is empty.
fn without_empty_dequeues(history: &[Operation]) -> Vec<Operation> {
    history.iter().filter(|operation| operation.outcome != Outcome::Ok(Returned::Value(Value::Nil))).cloned().collect()
}

const OPEN_QUEUES: usize = 3;
/// After a dequeue with an unknown outcome, a violation requires a search, which takes longer for larger queues.
const CALLS_PER_QUEUE: u32 = 150;

struct QueueGenerator {
    rng: Rng,
    queues: KeyRotation,
    next_value: i64,
}

/// The percentage of calls that dequeue. All clients also enqueue. With equal numbers of readers and writers, the queues are
/// neither long nor always empty.
fn dequeue_percent(role: Role) -> u32 {
    match role {
        Role::Writer => 30,
        Role::Mixed => 50,
        Role::Reader => 70,
    }
}

impl Generator for QueueGenerator {
    fn next_call(&mut self, _client: usize, role: Role) -> Call {
        let key = self.queues.choose(&mut self.rng);
        if self.rng.chance(dequeue_percent(role)) {
            return Call::Dequeue { key };
        }
        let value = Value::Int(self.next_value);
        self.next_value += 1;
        Call::Enqueue { key, value }
    }

    fn final_reads(&self) -> Vec<Call> {
        self.queues.all().map(|key| Call::Drain { key }).collect()
    }

    fn limit_keys(&mut self, max: usize) {
        self.queues.limit(max);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, VecDeque};

    use rashomon_history::Key;

    use super::*;
    use crate::test_store::{Store, run, verdicts};

    #[derive(Clone, Copy, Debug)]
    enum Bug {
        None,
        Loss,
        Duplicate,
        Reorder,
    }

    /// Queues on which every hundredth outcome is unknown. The bug occurs once, as soon as a queue is long enough.
    struct QueueStore {
        queues: BTreeMap<Key, VecDeque<Value>>,
        calls: u64,
        bug: Bug,
    }

    impl QueueStore {
        fn new(bug: Bug) -> Self {
            Self { queues: BTreeMap::new(), calls: 0, bug }
        }
    }

    impl Store for QueueStore {
        fn execute(&mut self, call: &Call) -> Outcome {
            self.calls += 1;
            let queue = self.queues.entry(call.key().expect("a queue").clone()).or_default();
            if queue.len() >= 3 && self.calls > 1000 {
                match std::mem::replace(&mut self.bug, Bug::None) {
                    Bug::None => {}
                    Bug::Loss => drop(queue.pop_front()),
                    Bug::Duplicate => queue.push_back(queue[0].clone()),
                    Bug::Reorder => queue.swap(0, 2),
                }
            }
            let returned = match call {
                Call::Enqueue { value, .. } => {
                    queue.push_back(value.clone());
                    Returned::Done
                }
                Call::Drain { .. } => Returned::List(queue.drain(..).collect()),
                _ => Returned::Value(queue.pop_front().unwrap_or(Value::Nil)),
            };
            let is_open = self.calls.is_multiple_of(100) && !matches!(call, Call::Drain { .. });
            if is_open { Outcome::Info("timed out".into()) } else { Outcome::Ok(returned) }
        }
    }

    #[test]
    fn lost_duplicated_and_reordered_values_are_found() {
        let found = |seed, bug| verdicts(QUEUE, &run(QUEUE, seed, 2000, &mut QueueStore::new(bug)));
        for seed in 0..4 {
            assert_eq!(found(seed, Bug::None), [("queue", Some(false)), ("total-queue", Some(false))]);
        }
        for bug in [Bug::Loss, Bug::Duplicate, Bug::Reorder] {
            let is_found = |seed: &u64| found(*seed, bug).iter().any(|(_, is_broken)| *is_broken == Some(true));
            let count = (0..8).filter(is_found).count();
            // A dequeue with an unknown outcome may explain a loss, and concurrent enqueues have no order.
            assert!(count >= 4, "{bug:?} was found in {count} of 8 runs");
        }
    }

    #[test]
    fn delivery_at_least_once_only_forbids_losses() {
        let found = |seed, bug| verdicts(TOTAL_QUEUE, &run(TOTAL_QUEUE, seed, 2000, &mut QueueStore::new(bug)));
        for bug in [Bug::None, Bug::Duplicate, Bug::Reorder] {
            assert_eq!(found(1, bug), [("total-queue", Some(false))], "{bug:?}");
        }
        // A dequeue with an unknown outcome may explain a loss.
        assert!((0..4).any(|seed| found(seed, Bug::Loss) == [("total-queue", Some(true))]));
    }

    #[test]
    fn an_empty_dequeue_does_not_show_a_loss() {
        let mut history = run(TOTAL_QUEUE, 1, 2000, &mut QueueStore::new(Bug::Loss));
        history.retain(|operation| !matches!(operation.call, Call::Drain { .. }));
        assert_eq!(verdicts(TOTAL_QUEUE, &history), [("total-queue", None)]);
    }
}
