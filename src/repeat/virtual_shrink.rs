//! Finds a small plan that fails like a run in virtual time.
//!
//! A run takes up to seconds, so the witness of the latest failure suggests what to keep. Delta debugging only removes the rest.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rashomon_history::{Call, Key, Operation};
use rashomon_nemesis::Schedule;
use rashomon_plan::{FinishedRun, Plan};
use rashomon_report::describe::counted;
use rashomon_search::shrink::{Runner, Search, leave_out, script_with, shorten_gaps, until};
use rashomon_workloads::Interface;

use super::virtual_variations::{Variations, last_event, plan_ms};
use crate::repeat::{Reducer, reduce_load, size};
use rashomon_run::ObservedRun;
use rashomon_run::plan_file;

/// While a run has more operations or faults, more seeds are tried.
const MAX_OPERATIONS: usize = 20;
const MAX_FAULTS: usize = 3;
/// The factors by which the number of seeds grows, whenever a round removes nothing.
const EFFORT_FACTORS: [u64; 3] = [3, 3, 3];
/// Idle cores try at most this many seeds of a candidate.
const MAX_SPARE_SEEDS: usize = 4;
/// The operations within this time before one of the witness often prepare it, for example by filling a cache.
const PREPARATION_US: u64 = 1_000_000;
/// Shorter gaps are not worth a run.
const MIN_GAP_MS: u64 = 1_000;
/// The steps that make runs cheaper come first. Most of them do nothing without a script.
const SCRIPT_STEPS: [fn(&mut Plan, &Search<'_>); 8] = [
    leave_out::idle_clients,
    leave_out::faults,
    |plan, search| shorten_gaps(plan, search, MIN_GAP_MS),
    leave_out::final_reads,
    leave_out::operations,
    leave_out::steps,
    leave_out::idle_clients,
    |plan, search| shorten_gaps(plan, search, MIN_GAP_MS),
];

/// Runs each candidate once, and remembers those that failed.
struct Shrinker<'a> {
    variations: &'a Variations<'a>,
    /// By the JSON of each plan that was tried: its run, if it failed like the original.
    results: Mutex<HashMap<String, Option<Arc<ObservedRun>>>>,
}

/// Shrinks the run until it is small, or the time is over.
pub(crate) fn shrink(original: ObservedRun, variations: &Variations<'_>) -> Plan {
    let mut plan = original.run.plan.clone();
    let results = HashMap::from([(json(&plan), Some(Arc::new(original)))]);
    let shrinker = Shrinker { variations, results: Mutex::new(results) };
    let mut search = Search::new(&shrinker, variations.threads);
    let mut effort_factors = EFFORT_FACTORS.into_iter();
    // A race may need no faults, but their timing. Only the run in its full length has other chances for it.
    plan = search.any_seed(&Plan { schedule: Schedule::default(), ..plan.clone() }).unwrap_or(plan);
    while !variations.is_over() {
        let before = plan.clone();
        for suggest in [Shrinker::earlier_ends, Shrinker::fewer_operations, Shrinker::fewer_faults] {
            let mut candidates = shrinker.failure(&plan).map(|run| suggest(&shrinker, &run)).unwrap_or_default();
            candidates.dedup();
            if let Some((_, smaller)) = search.first(candidates.len(), &|index| candidates[index].clone()) {
                plan = smaller;
            }
        }
        let mut shown = before.clone();
        for step in SCRIPT_STEPS {
            if let Some(checked) = shrinker.failure(&plan).filter(|_| plan != shown) {
                errln!("still fails with {}", describe(&checked.run));
                shown = plan.clone();
            }
            step(&mut plan, &search);
        }
        reduce_load(&mut plan, &mut search);
        let operations = shrinker.failure(&plan).map_or(0, |checked| checked.run.operations().len());
        if operations <= MAX_OPERATIONS && plan.schedule.entries.len() <= MAX_FAULTS {
            break;
        }
        if plan == before {
            let Some(factor) = effort_factors.next() else { break };
            search.increase_effort(factor);
        }
    }
    // The guards ask for a fault of each kind.
    Plan { nemesis: plan.schedule.kinds().into_iter().collect(), ..plan }
}

impl Shrinker<'_> {
    fn results(&self) -> MutexGuard<'_, HashMap<String, Option<Arc<ObservedRun>>>> {
        self.results.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn failure(&self, plan: &Plan) -> Option<Arc<ObservedRun>> {
        self.results().get(&json(plan)).cloned().flatten()
    }

    /// Plans that end after the witness, or after one of the next faults. Only then may a write be lost.
    fn earlier_ends(&self, checked: &ObservedRun) -> Vec<Plan> {
        let plan = &checked.run.plan;
        let witness = self.variations.witness(checked);
        let times = witness.iter().map(|operation| plan_ms(checked, last_event(operation)) + 1);
        let Some(end_ms) = times.filter(|ms| *ms <= plan.time_limit_ms).max() else { return Vec::new() };
        let faults: BTreeSet<u64> = plan.schedule.entries.iter().map(|fault| fault.end_ms()).collect();
        let ends = [end_ms].into_iter().chain(faults.range(end_ms..).copied().take(2));
        ends.filter(|ms| *ms < plan.time_limit_ms).map(|ms| until(plan, ms)).collect()
    }

    /// Scripts with the witness alone, with the operations just before it, with all operations on its keys, and with all operations.
    fn fewer_operations(&self, checked: &ObservedRun) -> Vec<Plan> {
        let run = &checked.run;
        let witness = self.variations.witness(checked);
        let keys: BTreeSet<&Key> = witness.iter().flat_map(|operation| operation.call.keys()).collect();
        let has_key = |operation: &Operation| operation.call.keys().iter().any(|key| keys.contains(key));
        let is_proof = |operation: &Operation| witness.iter().any(|proof| proof.invoke_index == operation.invoke_index);
        let prepares = |operation: &Operation| {
            let until = operation.invoked.plus_micros(PREPARATION_US);
            operation.is_final || witness.iter().any(|proof| (operation.invoked..until).contains(&proof.invoked))
        };
        let filters: [&dyn Fn(&Operation) -> bool; 4] =
            [&is_proof, &|operation| has_key(operation) && prepares(operation), &has_key, &|_| true];
        let scripts = filters.into_iter().filter_map(|is_kept| script_with(run, is_kept).ok());
        scripts.filter(|plan| can_be_scripted(run) && scripted_calls(plan) < scripted_calls(&run.plan)).collect()
    }

    /// Plans with only the last of the faults that the violation names, and with all of them.
    fn fewer_faults(&self, checked: &ObservedRun) -> Vec<Plan> {
        let (plan, found) = (&checked.run.plan, self.variations.anomaly(checked));
        let numbers: BTreeSet<u64> = found.iter().flat_map(|anomaly| &anomaly.faults).map(|it| it.fault).collect();
        let related = (0..).zip(&plan.schedule.entries).filter(|(number, _)| numbers.contains(number));
        let related: Vec<_> = related.map(|(_, fault)| fault.clone()).collect();
        let choices = [Vec::from_iter(related.last().cloned()), related].into_iter();
        let fewer = choices.filter(|entries| entries.len() < plan.schedule.entries.len());
        fewer.map(|entries| Plan { schedule: Schedule { entries }, ..plan.clone() }).collect()
    }
}

impl Runner for Shrinker<'_> {
    fn fails(&self, plan: &Plan) -> bool {
        let key = json(plan);
        if let Some(result) = self.results().get(&key) {
            return result.is_some();
        }
        // A smaller plan may be impossible, or its cluster may not start.
        let run = plan_file::check(plan).and_then(|()| self.variations.run(plan, None)).ok();
        let is_failure =
            |checked: &ObservedRun| !checked.run.is_interrupted && self.variations.target.is_in(&checked.verdict);
        let failure = run.map(|run| run.checked).filter(is_failure).map(Arc::new);
        self.results().entry(key).or_insert(failure).is_some()
    }

    fn seeds(&self, count: usize, _: &Plan, effort_factor: u64) -> u64 {
        effort_factor.max((self.variations.threads / count).min(MAX_SPARE_SEEDS) as u64)
    }

    fn is_over(&self) -> bool {
        self.variations.is_over()
    }
}

impl Reducer for Search<'_> {
    fn replace(&mut self, plan: &mut Plan, smaller: Plan) -> bool {
        self.any_seed(&smaller).map(|found| *plan = found).is_some()
    }
}

/// The size of a run in a few words.
pub(crate) fn describe(run: &FinishedRun) -> String {
    format!("{}, {}", counted(run.operations().len(), "operation"), size(&run.plan))
}

fn json(plan: &Plan) -> String {
    serde_json::to_string(plan).unwrap_or_default()
}

/// The number of operations and final reads of the script. A generator has more than any script.
fn scripted_calls(plan: &Plan) -> usize {
    plan.script.as_ref().map_or(usize::MAX, |script| script.operations.len() + script.final_reads.len())
}

/// Whether any part of the operations is a correct use of the system. If calls depend on earlier results, as with locks, a script
/// could make a correct system fail.
fn can_be_scripted(run: &FinishedRun) -> bool {
    use Call::{Add, Append, Cas, Delete, Increment, Read, ReadCopy, Txn, Write};
    let (workload, needs) = (run.plan.workload, run.plan.workload.requirements());
    let is_independent = |operation: &Operation| {
        let call = &operation.call;
        matches!(call, Read { .. } | Write { .. } | Cas { .. } | Delete { .. } | Txn { .. } | ReadCopy)
            || matches!(call, Add { .. } | Append { .. } | Increment { .. })
    };
    !(matches!(needs.interface, Interface::Locks { .. }) || needs.accounts || needs.ranges || workload.runs_programs())
        && run.operations().iter().all(is_independent)
}
