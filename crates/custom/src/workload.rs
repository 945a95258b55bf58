//! A definition as a [`Workload`].

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use rashomon_history::Call;
use rashomon_workloads::{Check, Generator, Parameters, Role, Workload, WorkloadRef};

use crate::definition::OperationDefinition;
use crate::generator::ProgramGenerator;
use crate::table::TableGenerator;
use crate::{Launcher, WorkloadDefinition, check_with_program};

/// How many calls of a generator are searched for a read.
const PROBE_TRIES: usize = 1000;

/// A workload that a description defines.
pub struct CustomWorkload {
    name: &'static str,
    definition: &'static WorkloadDefinition,
    launcher: Launcher,
    probe: OnceLock<Option<Call>>,
}

impl CustomWorkload {
    /// Creates the workload, which lives until the process ends. The definition must have passed its
    /// [check](WorkloadDefinition::check).
    #[must_use]
    pub fn leak(name: &str, definition: &WorkloadDefinition, launcher: Launcher) -> WorkloadRef {
        let name = String::leak(name.into());
        let definition = Box::leak(Box::new(definition.clone()));
        Box::leak(Box::new(Self { name, definition, launcher, probe: OnceLock::new() }))
    }
}

impl Workload for CustomWorkload {
    fn name(&self) -> &'static str {
        self.name
    }

    fn description(&self) -> &'static str {
        self.definition.about.as_deref().unwrap_or("a custom workload")
    }

    fn generator(&self, seed: u64) -> Box<dyn Generator> {
        if self.definition.generator.is_empty() {
            Box::new(TableGenerator::new(self.definition, seed))
        } else {
            Box::new(ProgramGenerator::new(self.definition, &self.launcher, seed))
        }
    }

    fn checks(&self, guarantees: &Parameters) -> Vec<Check> {
        let argv = &self.definition.model;
        let launcher = Arc::clone(&self.launcher);
        let check = Check::by_function(guarantees, move |parameters, operations, options| {
            check_with_program(argv, &launcher, parameters, operations, options)
        });
        if argv.is_empty() { Vec::new() } else { vec![check] }
    }

    fn runs_programs(&self) -> bool {
        !self.definition.model.is_empty() || !self.definition.generator.is_empty()
    }

    fn has_independent_calls(&self) -> bool {
        let mut operations = self.definition.operations.values();
        self.definition.generator.is_empty() && !operations.any(OperationDefinition::depends_on_others)
    }

    fn retried_operations(&self) -> Vec<String> {
        self.definition
            .operations
            .iter()
            .filter(|(_, operation)| operation.retry)
            .map(|(name, _)| name.clone())
            .collect()
    }

    fn has_call(&self, call: &Call) -> bool {
        let Some(operation) = self.definition.operations.get(call.f()) else { return false };
        let fields = call.json_fields();
        let has_same_arguments =
            fields["value"].as_object().is_some_and(|arguments| arguments.keys().eq(operation.arguments.keys()));
        operation.reads == call.only_reads() && (operation.arguments.is_empty() || has_same_arguments)
    }

    fn operation_signatures(&self) -> Vec<String> {
        let arguments =
            |operation: &OperationDefinition| Vec::from_iter(operation.arguments.keys().cloned()).join(", ");
        self.definition.operations.iter().map(|(name, operation)| format!("{name}({})", arguments(operation))).collect()
    }

    /// Each timeout is an unknown outcome, and the search knows too little about the model to rule them out quickly.
    fn timeout(&self, _: Role, max: Duration) -> Duration {
        max
    }

    fn probe(&self) -> Option<Call> {
        let find = || {
            let mut generator = self.generator(0);
            let read = (0..PROBE_TRIES).map(|_| generator.next_call(0, Role::Reader)).find(Call::only_reads);
            read.filter(|_| generator.error().is_none()).or_else(|| generator.final_reads().into_iter().next())
        };
        self.probe.get_or_init(find).clone()
    }
}
