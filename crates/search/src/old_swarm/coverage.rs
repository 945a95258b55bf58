//! Which calls, outcomes and errors the runs of a swarm have had.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_history::Outcome;
use rashomon_plan::{FinishedRun, Simulator};

/// What has occurred.
#[derive(Clone, Debug, Default)]
pub struct Coverage {
    /// By call: the number of operations that ended with `ok`, `fail` and `info`.
    calls: BTreeMap<String, [u64; 3]>,
    errors: BTreeSet<String>,
}

impl Coverage {
    pub(super) fn add(&mut self, run: &FinishedRun) {
        for operation in run.operations() {
            self.calls.entry(operation.call.f().into()).or_default()[match operation.outcome {
                Outcome::Ok(_) => 0,
                Outcome::Fail(_) => 1,
                Outcome::Info(_) => 2,
            }] += 1;
        }
        self.errors.extend(run.error_codes.iter().cloned());
    }

    /// The number of operations that ended with `ok`, `fail` and `info`.
    pub fn operations(&self) -> [u64; 3] {
        [0, 1, 2].map(|outcome| self.calls.values().map(|counts| counts[outcome]).sum())
    }

    /// What the system can do but no run did, such as `call delete`, `cas with info` or `error overloaded`.
    pub fn missing(&self, system: &dyn Simulator) -> Vec<String> {
        let mut missing = Vec::new();
        for call in system.calls() {
            let Some(counts) = self.calls.get(call) else {
                missing.push(format!("call {call}"));
                continue;
            };
            let never = ["ok", "fail", "info"].into_iter().zip(counts).filter(|(_, count)| **count == 0);
            missing.extend(never.map(|(outcome, _)| format!("{call} with {outcome}")));
        }
        let errors = system.errors().into_iter().filter(|error| !self.errors.contains(*error));
        missing.extend(errors.map(|error| format!("error {error}")));
        missing
    }
}
