//! Fencing tokens of one lock: each hold has its own token, which is larger than those of all holds that ended before.

use super::sessions::Step;
use crate::properties::run::{Halt, Numbers, Run};
use crate::report::AnomalyKind;

/// The highest token that was returned, and the acquire that returned it.
#[derive(Clone, Copy)]
struct Highest {
    token: u64,
    position: u32,
}

struct Tokens {
    highest: Option<Highest>,
    /// For each acquire, the highest token that had been returned when it was invoked.
    floors: Vec<Option<Highest>>,
}

/// Checks the acquires of one lock.
pub(super) fn check(run: &mut Run<'_>, steps: &[Step<'_>]) -> Result<(), Halt> {
    let mut events: Vec<(u64, bool, u32)> = Vec::new();
    for (index, step) in (0..).zip(steps) {
        let operation = run.operation(step.position);
        if step.token.is_some() {
            events.push((operation.invoke_index, false, index));
            events.push((operation.complete_index.unwrap_or(u64::MAX), true, index));
        }
    }
    events.sort_unstable();
    let mut tokens = Tokens { highest: None, floors: run.filled(steps.len(), None)? };
    let mut given: Numbers<u64> = Numbers::new();
    let mut first: Vec<u32> = Vec::new();
    for (_, is_completion, index) in events {
        run.step()?;
        let step = &steps[index as usize];
        let Some(token) = step.token else { continue };
        if !is_completion {
            tokens.floors[index as usize] = tokens.highest;
            continue;
        }
        let number = given.number(run, token)?;
        if number == first.len() {
            run.push(&mut first, index)?;
        }
        let other = &steps[first[number] as usize];
        if other.session != step.session {
            report_reused(run, other.position, step);
        }
        tokens.result(run, index, step, token);
    }
    run.release(size_of_val(tokens.floors.as_slice()));
    Ok(())
}

impl Tokens {
    fn result(&mut self, run: &mut Run<'_>, index: u32, step: &Step<'_>, token: u64) {
        if let Some(floor) = self.floors[index as usize].filter(|floor| floor.token > token) {
            run.violation(AnomalyKind::TokenFell, Some(step.key), &[floor.position, step.position], |describer| {
                let earlier = describer.whole(floor.position);
                let later = describer.whole(step.position);
                format!("{earlier}; then {later}: the token fell.")
            });
        }
        if self.highest.is_none_or(|highest| highest.token < token) {
            self.highest = Some(Highest { token, position: step.position });
        }
    }
}

/// Reports that two holds have the same token.
pub(super) fn report_reused(run: &mut Run<'_>, other: u32, step: &Step<'_>) {
    run.violation(AnomalyKind::TokenReused, Some(step.key), &[other, step.position], |describer| {
        let one = describer.whole(other);
        let other = describer.whole(step.position);
        format!("{one}; and {other}: the same token was given to two holds.")
    });
}

/// Reports that one hold has two tokens.
pub(super) fn report_changed(run: &mut Run<'_>, other: u32, step: &Step<'_>) {
    run.violation(AnomalyKind::TokenChanged, Some(step.key), &[other, step.position], |describer| {
        let one = describer.whole(other);
        let other = describer.whole(step.position);
        format!("{one}, and did not release it; then {other}: the same hold has another token.")
    });
}
