//! Several workloads at the same time. A server may keep their objects in different structures that share one log.

use rashomon_core::Rng;
use rashomon_history::{Call, Outcome, Returned};

use crate::{
    APPEND, Check, Generator, Interface, Model, Parameters, REGISTER, RequestedConsistency, Requirements, Role, SET,
    Workload, WorkloadRef,
};

/// The calls of [`REGISTER`], [`APPEND`] and [`SET`], each on keys of its own.
pub const MIXED: WorkloadRef = &Mixed;

/// Each with the first letter of its keys.
const PARTS: [(WorkloadRef, char); 3] = [(REGISTER, 'r'), (APPEND, 'l'), (SET, 's')];

struct Mixed;

/// The index in [`PARTS`].
fn part_index(call: &Call) -> Option<usize> {
    let key = call.key()?.as_str();
    PARTS.iter().position(|(_, letter)| key.starts_with(*letter))
}

/// Calls on other keys count as those of registers, so that each call is checked.
fn part_of(call: &Call) -> WorkloadRef {
    part_index(call).map_or(REGISTER, |index| PARTS[index].0)
}

impl Workload for Mixed {
    fn name(&self) -> &'static str {
        "mixed"
    }

    fn description(&self) -> &'static str {
        "register, append and set at the same time; checks linearizability"
    }

    fn generator(&self, seed: u64) -> Box<dyn Generator> {
        let mut rng = Rng::stream(seed, "parts");
        let parts = PARTS.map(|(workload, _)| workload.generator(rng.next_u64()));
        Box::new(PartsGenerator { rng, parts })
    }

    fn checks(&self, guarantees: &Parameters) -> Vec<Check> {
        vec![
            Check::consistency(Model::Register, guarantees).only(|call| part_of(call) == REGISTER),
            Check::consistency(Model::ListAppend, guarantees).only(|call| part_of(call) == APPEND),
            Check::consistency(Model::Set, guarantees).only(|call| part_of(call) == SET),
        ]
    }

    /// Only linearizability holds for a history if it holds for its parts (Herlihy and Wing 1990, section 3.1).
    fn supports(&self, level: RequestedConsistency) -> bool {
        level == RequestedConsistency::Linearizable
    }

    fn optional_calls(&self) -> &'static [&'static str] {
        REGISTER.optional_calls()
    }

    fn requirements(&self) -> Requirements {
        Requirements::new(Interface::KeyValue, &["read", "write", "append", "add"])
    }

    fn check_response(&self, call: &Call, returned: &Returned) -> Result<(), &'static str> {
        part_of(call).check_response(call, returned)
    }
}

struct PartsGenerator {
    rng: Rng,
    parts: [Box<dyn Generator>; PARTS.len()],
}

impl Generator for PartsGenerator {
    fn next_call(&mut self, client: usize, role: Role) -> Call {
        self.parts[self.rng.below(PARTS.len())].next_call(client, role)
    }

    fn observe(&mut self, client: usize, call: &Call, outcome: &Outcome) {
        if let Some(index) = part_index(call) {
            self.parts[index].observe(client, call, outcome);
        }
    }

    fn final_reads(&self) -> Vec<Call> {
        self.parts.iter().flat_map(|part| part.final_reads()).collect()
    }

    fn exclude(&mut self, type_name: &str) {
        self.parts.iter_mut().for_each(|part| part.exclude(type_name));
    }

    fn limit_keys(&mut self, max: usize) {
        self.parts.iter_mut().for_each(|part| part.limit_keys(max));
    }

    fn limit_calls_per_key(&mut self, max: u32) {
        self.parts.iter_mut().for_each(|part| part.limit_calls_per_key(max));
    }
}
