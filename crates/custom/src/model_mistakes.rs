//! Finds the mistakes of a model that make a correct system look wrong: it forgets writes, or skips unknown outcomes.

use std::collections::BTreeSet;

use rashomon_checker::Witness;
use rashomon_history::{Operation, Outcome};

use crate::fields::may_have_written;
use crate::program::ProgramError;
use crate::scalars::scalars;
use crate::steps::{Effect, Steps};

/// If the search has not shown what a type of write does, the model gets this many of its operations.
const SAMPLED_WRITES: usize = 50;

/// A violation that the model has found.
pub(crate) struct Violation<'a> {
    pub(crate) witness: &'a mut Witness,
    pub(crate) history: &'a [Operation],
    /// The writes that may have taken effect on its object in time.
    pub(crate) writes: Vec<&'a Operation>,
}

impl Violation<'_> {
    /// It is an error if a mistake in the handling of one of the writes may be the cause.
    pub(crate) fn check_model(&mut self, steps: &mut Steps) -> Result<(), ProgramError> {
        let unknown = self.writes.iter().filter(|write| matches!(write.outcome, Outcome::Info(_)));
        for f in BTreeSet::from_iter(unknown.copied().map(|write| write.call.f())) {
            self.check_unknown_outcomes(steps, f)?;
        }
        for f in BTreeSet::from_iter(self.writes.iter().map(|write| write.call.f())) {
            if self.is_forgotten(steps, f)? {
                let problem = format!("keeps no state after the write {f}: it must return the new state");
                return Err(self.error(steps, &problem));
            }
        }
        Ok(())
    }

    fn check_unknown_outcomes(&mut self, steps: &mut Steps, f: &str) -> Result<(), ProgramError> {
        const ADVICE: &str = "it must return the state that follows if the operation takes effect";
        let never_changes = self.effects(steps, f)?.iter().all(|effect| *effect == Effect::Unchanged);
        // Only a result can show that the operation is meant to change nothing, like a compaction.
        let has_succeeded = self.history.iter().any(|it| it.call.f() == f && it.outcome.returned().is_some());
        let is_skipped = steps.ignores_unknown(f)? && !self.is_loss_of_created_object(steps, f)?;
        if is_skipped || (never_changes && !has_succeeded) {
            return Err(self.error(steps, &format!("did not apply a {f} with an unknown outcome: {ADVICE}")));
        }
        if never_changes {
            self.witness.explanation += &format!(
                " If the system is correct, check the model: in it, a {f} never changes the state. For an unknown outcome, {ADVICE}."
            );
        }
        Ok(())
    }

    /// Whether the write stores nothing, although it does not look like a delete.
    fn is_forgotten(&self, steps: &mut Steps, f: &str) -> Result<bool, ProgramError> {
        let effects = self.effects(steps, f)?;
        if effects.is_empty() || effects.contains(&Effect::Stored) {
            return Ok(false);
        }
        let (own, others): (Vec<&Operation>, Vec<&Operation>) = self.writes.iter().partition(|it| it.call.f() == f);
        let sent = BTreeSet::from_iter(own.into_iter().flat_map(arguments));
        if !sent.is_empty() && effects.contains(&Effect::Null) && effects.len() == 1 {
            return Ok(true);
        }
        // The system has returned a value that only this write can have stored.
        let of_others = BTreeSet::from_iter(others.into_iter().flat_map(|it| [arguments(it), results(it)].concat()));
        let shown = self.witness.operations.iter().map(|it| &self.history[it.position]);
        let mut returned = shown.filter(|it| it.call.only_reads()).flat_map(results);
        if returned.any(|value| sent.contains(&value) && !of_others.contains(&value)) {
            return Ok(true);
        }
        self.stores_nothing(steps)
    }

    /// Whether the model accepts each type of write, but none of them leads to a new state.
    fn stores_nothing(&self, steps: &mut Steps) -> Result<bool, ProgramError> {
        let writes = self.history.iter().filter(|it| may_have_written(it));
        for f in BTreeSet::from_iter(writes.map(|write| write.call.f())) {
            let effects = self.effects(steps, f)?;
            if effects.is_empty() || effects.contains(&Effect::Stored) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The search ends at the violation, so it may not have reached the steps in which the write changes something.
    fn effects(&self, steps: &mut Steps, f: &str) -> Result<BTreeSet<Effect>, ProgramError> {
        let effects = steps.effects(f);
        if effects.contains(&Effect::Stored) {
            return Ok(effects);
        }
        let writes = Vec::from_iter(self.history.iter().filter(|it| it.call.f() == f && may_have_written(it)));
        for state in steps.sampled_states() {
            for write in writes.iter().step_by(writes.len().div_ceil(SAMPLED_WRITES).max(1)) {
                steps.step(state, &write.call, write.outcome.returned())?;
            }
        }
        Ok(steps.effects(f))
    }

    fn error(&self, steps: &mut Steps, problem: &str) -> ProgramError {
        steps.error(format!("{problem}. That may be why it rejects the history ({})", self.witness.summary))
    }
}

fn arguments(operation: &Operation) -> Vec<String> {
    scalar_texts(operation.call.json_fields().get("value"))
}

fn results(operation: &Operation) -> Vec<String> {
    scalar_texts(operation.outcome.json_fields().get("result"))
}

fn scalar_texts(json: Option<&serde_json::Value>) -> Vec<String> {
    json.into_iter().flat_map(|json| scalars("", json)).map(|(_, scalar)| scalar.to_string()).collect()
}
