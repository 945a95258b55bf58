//! Checks a history against a model that is a program.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Instant;

use rashomon_checker::catalog::{Checked, ModelError, ModelReport, Parameters, check_custom};
use rashomon_checker::models::HistoryModel;
use rashomon_checker::{Model, ObjectKey, Options, Verdict, Witness};
use rashomon_history::{Call, Operation, Outcome, Returned};

use crate::fields::may_have_written;
use crate::model_mistakes::Violation;
use crate::program::{Launcher, Program, ProgramError, quoted};
use crate::steps::{Step, Steps, TextId};
use crate::unobserved_writes::find_unobserved_write;

/// Omitting writes, and repeating the steps, may each take this fraction of the time budget in addition: 1/3.
const EXTRA_TIME_FRACTION: u32 = 3;
/// A model that has rejected nothing gets this many operations in other states.
const SAMPLED_OPERATIONS: usize = 500;
/// What would help if a budget runs out.
const HELP: [&str; 4] = [
    "fewer operations on each key (operations_per_key)",
    "fewer clients, or fewer unknown outcomes",
    "reads = true for each operation that changes nothing",
    "`rashomon check` with a larger --time-budget",
];

/// Checks a history against the model program `argv`, key by key.
///
/// # Errors
/// [`ModelError::Program`] if the program fails, is not deterministic or rejects nothing, or if the final reads leave out a write: then the
/// verdict is `unknown`.
pub fn check_with_program(
    argv: &[String],
    launcher: &Launcher,
    parameters: &Parameters,
    operations: &[Operation],
    options: &Options,
) -> Result<Checked, ModelError> {
    let start = || Program::start("model", argv, launcher);
    let options = Options { threads: 1, ..*options };
    let model = ProgramModel {
        steps: Mutex::new(Steps::new(start()?, options.memory_budget_bytes.unwrap_or(usize::MAX))?),
        error: OnceLock::new(),
        has_keys: has_keys(operations)?,
        reads_are_pure: true,
        has_impure_read: AtomicBool::new(false),
    };
    let mut checked = check_custom(&model, parameters, operations, &options)?;
    // If there are several possible states, a read rules some of them out. The search must not treat it as pure then.
    let model = ProgramModel { reads_are_pure: !model.has_impure_read.load(Ordering::Relaxed), ..model };
    if !model.reads_are_pure {
        checked = check_custom(&model, parameters, operations, &options)?;
    }
    let accepts_everything = checked.is_broken() == Some(false) && !model.can_reject(operations);
    if let Some(error) = model.error.get() {
        return Err(error.clone().into());
    }
    let deadline = || options.time_budget.map(|budget| Instant::now() + budget / EXTRA_TIME_FRACTION);
    let mut unobserved_write = None;
    let respects_real_time = matches!(checked.result, ModelReport::Linearizability(_));
    if let ModelReport::Linearizability(report) | ModelReport::Sequential(report) = &mut checked.result {
        match &mut report.verdict {
            Verdict::Valid { order } => unobserved_write = find_unobserved_write(&model, operations, order, deadline()),
            Verdict::Invalid(witness) => model.look_for_mistakes(witness, operations, respects_real_time)?,
            Verdict::Unknown { help, .. } => *help = HELP.map(Into::into).into(),
        }
    }
    if checked.is_broken().is_some() {
        model.steps().repeat(start()?, deadline())?;
    }
    if accepts_everything {
        return Err(ModelError::Program(format!(
            "the model `{}` has accepted every result in every state, so the check shows nothing: either no result \
             depended on a successful write, or the model does not reject wrong results",
            argv.join(" ")
        )));
    }
    if let Some(write) = unobserved_write {
        return Err(ModelError::Program(format!(
            "the model keeps `{}` in its state, but accepts the final reads also without this write, so its loss would \
             not be noticed: read everything at the end, such as all pages of a list",
            quoted(&write.call.to_string())
        )));
    }
    Ok(checked)
}

impl From<ProgramError> for ModelError {
    fn from(error: ProgramError) -> Self {
        Self::Program(error.to_string())
    }
}

/// All states that an object may be in, sorted.
pub(crate) type States = Vec<TextId>;

pub(crate) struct ProgramModel {
    steps: Mutex<Steps>,
    /// After an error no step is legal, so the search ends soon. Its result is not used.
    error: OnceLock<ProgramError>,
    has_keys: bool,
    reads_are_pure: bool,
    has_impure_read: AtomicBool,
}

impl ProgramModel {
    fn steps(&self) -> MutexGuard<'_, Steps> {
        self.steps.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether half of the memory budget is left.
    pub(crate) fn has_spare_memory(&self) -> bool {
        self.steps().has_spare_memory()
    }

    /// The number of values in the largest of the states, without nulls.
    pub(crate) fn count_values(&self, states: &States) -> usize {
        let steps = self.steps();
        states.iter().map(|state| steps.count_values(*state)).max().unwrap_or(0)
    }

    fn step_of(&self, state: TextId, call: &Call, returned: Option<&Returned>) -> Option<Step> {
        if self.error.get().is_some() {
            return None;
        }
        self.steps().step(state, call, returned).map_err(|error| self.error.set(error)).ok()
    }

    /// The common mistakes of models: an operation loses the state, or an operation with an unknown outcome can't take effect.
    fn look_for_mistakes(
        &self,
        witness: &mut Witness,
        operations: &[Operation],
        respects_real_time: bool,
    ) -> Result<(), ProgramError> {
        if !self.reads_are_pure && !self.steps().has_choice() {
            self.steps().check_that_reads_return_state()?;
            witness.explanation += " If the system is correct, check the model: in it, a read changes the state. It must return the \
                                    state that it gets, and only operations that change nothing may be marked as reads.";
        }
        let shown = Vec::from_iter(witness.operations.iter().map(|it| &operations[it.position]));
        let objects = BTreeSet::from_iter(shown.iter().map(|it| self.object(&it.call)));
        let end = shown.iter().filter_map(|it| it.complete_index).max().filter(|_| respects_real_time);
        let in_time = operations.iter().filter(|it| end.is_none_or(|end| it.invoke_index <= end));
        let writes = in_time.filter(|it| may_have_written(it) && objects.contains(&self.object(&it.call))).collect();
        Violation { witness, history: operations, writes }.check_model(&mut self.steps())
    }

    /// Whether the model rejects any result: in the search, or in another of the states that it has reached.
    fn can_reject(&self, operations: &[Operation]) -> bool {
        if self.steps().has_rejection() {
            return true;
        }
        let states = self.steps().sampled_states();
        let is_rejected = |operation: &Operation| match &operation.outcome {
            Outcome::Ok(returned) => {
                states.iter().any(|state| self.step(&vec![*state], &operation.call, Some(returned)).is_none())
            }
            Outcome::Fail(_) | Outcome::Info(_) => false,
        };
        operations.iter().step_by(operations.len().div_ceil(SAMPLED_OPERATIONS).max(1)).any(is_rejected)
    }
}

/// Whether the history consists of independent objects. Built-in calls without a key, such as transactions, may use all of them.
fn has_keys(operations: &[Operation]) -> Result<bool, ModelError> {
    let has_key = |operation: &Operation| operation.call.key().is_some_and(|key| !key.as_str().is_empty());
    let Some(without) = operations.iter().find(|operation| !has_key(operation)) else { return Ok(true) };
    match operations.iter().find(|operation| has_key(operation)) {
        Some(with) if operations.iter().all(|operation| matches!(operation.call, Call::Custom(_))) => {
            Err(ModelError::Program(format!(
                "`{}` has no key, but `{}` has one: give each operation the key of its object, or all the same key",
                quoted(&without.call.to_string()),
                quoted(&with.call.to_string())
            )))
        }
        _ => Ok(false),
    }
}

impl Model for ProgramModel {
    type Call = Call;
    type Return = Returned;
    type State = States;

    fn init(&self) -> Self::State {
        self.steps().initial.clone()
    }

    fn step(&self, states: &Self::State, call: &Call, returned: Option<&Returned>) -> Option<Self::State> {
        let steps = states.iter().filter_map(|state| self.step_of(*state, call, returned));
        let mut next: Self::State = steps.flat_map(|step| step.states).collect();
        next.sort_unstable();
        next.dedup();
        if call.only_reads() && !next.is_empty() && next != *states {
            self.has_impure_read.store(true, Ordering::Relaxed);
        }
        (!next.is_empty()).then_some(next)
    }

    fn object<'c>(&self, call: &'c Call) -> ObjectKey<'c> {
        call.key().filter(|_| self.has_keys).map_or(ObjectKey::Whole, |key| ObjectKey::Name(key.as_str().into()))
    }

    fn is_pure(&self, call: &Call, _: Option<&Returned>) -> bool {
        self.reads_are_pure && call.only_reads()
    }

    fn state_heap_bytes(&self, states: &Self::State) -> usize {
        size_of_val(&**states)
    }

    fn describe(&self, call: &Call, returned: Option<&Returned>) -> String {
        match returned {
            Some(returned) => format!("called {call}, which returned {}", returned.json_fields()["result"]),
            None => format!("called {call}"),
        }
    }
}

impl HistoryModel for ProgramModel {
    fn name(&self) -> &'static str {
        "custom"
    }

    fn known_calls(&self) -> &'static str {
        "all calls"
    }

    fn knows(&self, _: &Call, _: Option<&Returned>) -> bool {
        true
    }

    fn rejection(&self, states: &Self::State, call: &Call, returned: Option<&Returned>) -> Option<String> {
        states
            .iter()
            .find_map(|state| self.step_of(*state, call, returned).filter(|step| step.states.is_empty())?.rejection)
    }

    fn describe_state(&self, states: &Self::State) -> String {
        self.steps().describe(states, " or ")
    }
}
