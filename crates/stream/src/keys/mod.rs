//! Models whose keys are independent. Each key has its own checkpoint, and moves to the store while it is not used.

mod cut;
mod locks;
mod queues;
mod states;

use std::time::Duration;

use borsh::{BorshDeserialize, BorshSerialize};
use rashomon_checker::Report;
use rashomon_checker::verify::Verification;
use rashomon_history::{Call, Key, Operation, count};
use rashomon_report::Verdict;
use rashomon_workloads::{Checked, Model, ModelReport};
use rustc_hash::{FxHashMap, FxHashSet};

use crate::checkpoint::{end, is_recent, is_void};
use crate::findings::{describe, verdict};
use crate::limits::{bytes, total_bytes};
use crate::strategy::{Context, GiveUp, Reason, Step, Strategy};

const PRELIMINARY_TIME: Duration = Duration::from_millis(300);

#[derive(Default)]
pub(crate) struct Keys {
    active: FxHashMap<Key, Object>,
    /// The size of the active keys after all of them last tried to forget.
    kept_bytes: usize,
    violated: Violated,
}

#[derive(Default, BorshSerialize, BorshDeserialize)]
struct Object {
    /// The checkpoint, and the operations that have completed since.
    operations: Vec<Operation>,
    has_forgotten: bool,
    /// Whether the checkpoint is only one of several possible ones. Then a contradiction proves nothing.
    is_assumed: bool,
    /// Whether the key has a violation or can't be decided.
    is_closed: bool,
    bytes: usize,
    is_checked: bool,
    last_index: u64,
}

/// The first keys with a violation. They are checked again at the end, when the final reads show the damage.
#[derive(Default)]
struct Violated {
    keys: FxHashSet<Key>,
    operations: Vec<Operation>,
    bytes: usize,
    has_forgotten: bool,
    is_full: bool,
    /// The number of all such keys.
    count: u64,
}

impl Strategy for Keys {
    fn push(&mut self, operation: Operation, context: &mut Context) -> Result<(), GiveUp> {
        let is_write = matches!(operation.call, Call::Add { .. } | Call::Write { .. } | Call::Append { .. });
        if context.check.model() == Model::Fencing && !is_write {
            return Ok(());
        }
        let Some(key) = operation.call.key() else {
            return Err(GiveUp::NeedsWholeHistory(format!("a {} is not about one key", operation.call.f())));
        };
        let object = match self.active.get_mut(key) {
            Some(object) => object,
            None => self.active.entry(key.clone()).or_insert(context.store.get(key)?.unwrap_or_default()),
        };
        object.last_index = object.last_index.max(end(&operation));
        if !object.is_closed {
            (object.bytes, object.is_checked) = (object.bytes + bytes(&operation), false);
            object.operations.push(operation);
        } else if !self.violated.is_full && self.violated.keys.contains(key) {
            self.violated.bytes += bytes(&operation);
            self.violated.operations.push(operation);
        }
        Ok(())
    }

    fn step(&mut self, step: Step<'_>, context: &mut Context) -> Result<bool, GiveUp> {
        let is_idle = |object: &Object| object.last_index < step.window_start;
        let total = |active: &FxHashMap<Key, Object>| active.values().map(|object| object.bytes).sum::<usize>();
        let (limits, bytes) = (context.limits, total(&self.active));
        self.kept_bytes = self.kept_bytes.min(bytes);
        let is_full = bytes > self.kept_bytes + self.kept_bytes.max(2 * limits.window_bytes);
        // If many keys can't forget, they share the space.
        let exact_bytes =
            limits.exact_bytes / 2 / if self.kept_bytes > limits.exact_bytes { self.active.len() } else { 1 };
        let is_due =
            |object: &Object| is_full || is_idle(object) || !object.is_checked && step.reason != Reason::Memory;
        let mut due = Vec::from_iter(self.active.extract_if(|_, object| is_due(object)));
        due.sort_by_key(|(_, object)| object.last_index);
        let mut is_complete = true;
        for (key, mut object) in due {
            let forgets = (is_full || is_idle(&object)).then_some(exact_bytes);
            if !object.is_closed {
                object.operations.extend(step.open.iter().filter(|open| open.call.key() == Some(&key)).cloned());
                is_complete &= self.check(&key, &mut object, forgets, step, context)?;
            }
            if is_idle(&object) {
                context.store.put(key, object)?;
            } else {
                self.active.insert(key, object);
            }
        }
        if is_full {
            self.kept_bytes = total(&self.active);
        }
        if self.kept_bytes > limits.max_bytes {
            return Err(GiveUp::Memory(limits.max_bytes));
        }
        self.violated.step(step, context)?;
        Ok(is_complete)
    }
}

impl Keys {
    /// Checks an object together with its open operations, and removes these again. Returns whether it is valid.
    /// `forgets` is the argument for [`Object::forget`].
    fn check(
        &mut self,
        key: &Key,
        object: &mut Object,
        forgets: Option<usize>,
        step: Step<'_>,
        context: &mut Context,
    ) -> Result<bool, GiveUp> {
        // Open operations can make a search much harder, and the key is checked again when they complete.
        let is_preliminary = step.reason == Reason::Request
            && forgets.is_none()
            && object.operations.last().is_some_and(|last| last.complete_index.is_none());
        let time_budget = if is_preliminary { Some(PRELIMINARY_TIME) } else { context.limits.options.time_budget };
        let Some(checked) = context.run_within(time_budget, &mut object.operations)? else { return Ok(true) };
        let verdict = verdict(&checked);
        if is_preliminary && (verdict != Verdict::Invalid || checked.verification != Some(Verification::Verified)) {
            object.operations.retain(|operation| operation.complete_index.is_some());
            return Ok(verdict == Verdict::Valid);
        } else if verdict == Verdict::Invalid && object.is_assumed {
            let result = describe(checked, &object.operations, true);
            let time = result.violated_by().unwrap_or_default();
            context.findings.add_doubt(GiveUp::NeedsWholeHistory(format!(
                "{key} may have a violation at {time} ({}), but its earlier operations allowed several states, and only one was kept",
                result.summary
            )));
        } else {
            context.findings.add(&checked, &object.operations, object.has_forgotten);
            if verdict == Verdict::Valid
                && let Some(exact_bytes) = forgets
            {
                object.forget(&checked, step.window_start, exact_bytes, context);
            }
        }
        object.operations.retain(|operation| operation.complete_index.is_some());
        object.is_checked = verdict == Verdict::Valid;
        if !object.is_checked {
            let object = std::mem::replace(object, Object { is_closed: true, ..Object::default() });
            if verdict == Verdict::Invalid && !object.is_assumed {
                self.violated.add(key, object);
            }
        }
        Ok(verdict == Verdict::Valid)
    }
}

impl Object {
    /// Forces a cut if more than `exact_bytes` of old operations would stay.
    fn forget(&mut self, checked: &Checked, window_start: u64, exact_bytes: usize, context: &Context) {
        let before = self.operations.len();
        let first_open = self.operations.iter().find(|operation| operation.complete_index.is_none());
        let horizon = first_open.map_or(window_start, |open| open.invoke_index.min(window_start));
        if checked.model == Model::Fencing {
            locks::keep_highest_writes(&mut self.operations, horizon);
        } else if let ModelReport::Linearizability(Report { verdict: rashomon_checker::Verdict::Valid { order }, .. }) = &checked.result
            && let [order] = &order[..]
            // The checker splits drains, so their positions are not ours.
            && !self.operations.iter().any(|operation| matches!(operation.call, Call::Drain { .. }))
        {
            let find =
                |horizon, is_forced| cut::find(&context.check, &self.operations, &order.order, horizon, is_forced);
            let mut cut = find(horizon, false);
            let rest = order.order[cut.as_ref().map_or(0, |cut| cut.length)..]
                .iter()
                .map(|position| &self.operations[*position]);
            if rest
                .filter(|operation| is_recent(operation.invoke_index) && end(operation) < window_start)
                .map(bytes)
                .sum::<usize>()
                > exact_bytes
                && let Some(forced) =
                    find(window_start, true).filter(|forced| cut.as_ref().is_none_or(|cut| cut.length < forced.length))
            {
                (cut, self.is_assumed) = (Some(forced), true);
            }
            self.has_forgotten |= cut.is_some();
            cut.into_iter().for_each(|cut| cut.apply(&mut self.operations, &order.order));
        }
        self.operations.retain(|operation| !is_void(operation) || end(operation) >= window_start);
        self.has_forgotten |= self.operations.len() < before;
        self.bytes = total_bytes(&self.operations);
    }
}

impl Violated {
    fn add(&mut self, key: &Key, object: Object) {
        self.count += 1;
        if !self.is_full {
            self.keys.insert(key.clone());
            self.operations.extend(object.operations);
            self.bytes += object.bytes;
            self.has_forgotten |= object.has_forgotten;
        }
    }

    fn step(&mut self, step: Step<'_>, context: &mut Context) -> Result<(), GiveUp> {
        if !self.is_full && (self.bytes > context.limits.exact_bytes || step.reason == Reason::End) {
            self.is_full = true;
            self.operations.extend(
                step.open.iter().filter(|open| open.call.key().is_some_and(|key| self.keys.contains(key))).cloned(),
            );
        }
        if step.reason == Reason::End
            && self.count > 0
            && let Some(checked) =
                context.run(&mut self.operations)?.filter(|checked| verdict(checked) == Verdict::Invalid)
        {
            let mut result = describe(checked, &self.operations, self.has_forgotten);
            let (all, counted) = (count(self.count), count(self.keys.len() as u64));
            result.checker.reason +=
                &format!("\nKeys with a violation: {all}. Counts of operations are for at most {counted} of them.");
            context.findings.violation = Some(result);
        }
        Ok(())
    }
}
