//! Interprets Jepsen's operations. It is strict if a check result depends on it, and otherwise lenient like Jepsen:
//! completions with `fail` and `info` may have any value (except those of logs), times and positions may be missing.

mod value_parts;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::error::brief;
use crate::read::clients::Clients;
use crate::read::drains::Drains;
use crate::read::evidence::Interpretation;
use crate::read::form::Form;
use crate::read::jepsen_calls::{call, is_remark, is_steps, named, scalar, unsigned, word};
use crate::read::jepsen_nemesis::NemesisTracker;
use crate::read::jepsen_results::{Sums, outcome};
use crate::read::locks::LockValues;
use crate::read::op::Op;
use crate::read::pairing::{EventPosition, Pairing, is_result_of};
use crate::read::{IndependentKeys, kafka, several_keys, transaction_sets};
use crate::{Batch, Call, Key, MicroOp, Operation, Outcome, ProcessId, Returned, Value};
use value_parts::ValueParts;

/// Adds operations to a history, one after another.
pub(crate) struct Importer {
    interpretation: Interpretation,
    pairing: Pairing,
    nemesis: NemesisTracker,
    clients: Clients,
    drains: Drains,
    locks: LockValues,
    sums: Sums,
    /// The values of open operations whose calls have no argument. Some tools copy the result to the invocation.
    early_results: FxHashMap<ProcessId, Value>,
    /// The processes whose open increment has no amount.
    without_amount: FxHashSet<ProcessId>,
}

/// Invocation or completion, as Jepsen writes it.
#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Invoke,
    Ok,
    Fail,
    Info,
}

impl Importer {
    pub(crate) fn new(interpretation: Interpretation) -> Self {
        Self {
            interpretation,
            pairing: Pairing::default(),
            nemesis: NemesisTracker::default(),
            clients: Clients::default(),
            drains: Drains::default(),
            locks: LockValues::default(),
            sums: Sums::default(),
            early_results: FxHashMap::default(),
            without_amount: FxHashSet::default(),
        }
    }

    pub(crate) fn finish(mut self) -> Result<Pairing, String> {
        self.drains.finish(self.pairing.operations_mut());
        self.pairing.has_ambiguous_sums = self.sums.apply(self.pairing.operations_mut());
        self.pairing.notes.extend(self.locks.finish()?);
        Ok(self.pairing)
    }

    /// See [`Pairing::take_batch`].
    pub(crate) fn take_batch(&mut self) -> Result<Batch, String> {
        if self.sums.clear() {
            return Err("only the whole history shows whether increments return the old or the new value".into());
        }
        if !self.drains.finish(self.pairing.operations_mut()) {
            return Err("only later drains show that the first ones found their queue empty".into());
        }
        self.pairing.take_batch()
    }

    pub(crate) fn op(&mut self, line: usize, op: &Op<'_>) -> Result<(), String> {
        let position = EventPosition { line, index: op.index, time: self.interpretation.unit.time(":time", &op.time)? };
        if op.is_nemesis() {
            if let Some(event) = self.nemesis.event(op) {
                self.pairing.nemesis(&position, event);
            }
            return Ok(());
        }
        let kind = match op.kind.name() {
            // The client that replaces a crashed one has none of its positions in logs.
            Some("ok" | "info") if op.f.name() == Some("crash") => {
                if let Some(process) = self.clients.process(&op.process, &mut self.pairing)? {
                    self.pairing.end_process(process);
                }
                return Ok(());
            }
            _ if is_remark(&op.f) => return Ok(()),
            Some("log" | "sleep") => return Ok(()),
            Some("invoke") => Kind::Invoke,
            Some("ok") => Kind::Ok,
            Some("fail") => Kind::Fail,
            Some("info") => Kind::Info,
            None => return Err("no event: :type is missing; is this the history, or its results?".into()),
            Some(_) => return Err(format!("the type is {}; write :invoke, :ok, :fail or :info", brief(&op.kind))),
        };
        let process = match self.clients.process(&op.process, &mut self.pairing)? {
            Some(process) => process,
            None if kind == Kind::Invoke || self.interpretation.only_completions => {
                self.clients.begin(&mut self.pairing)
            }
            None => self.find_process(kind, op)?,
        };
        let continues_drain = self.drains.before(&mut self.pairing, process, word(&op.f));
        if kind == Kind::Invoke {
            return if continues_drain { Ok(()) } else { self.invoke(&position, process, op) };
        }
        if self.pairing.open(process).is_empty() {
            if kind == Kind::Info && op.process.name().is_some() {
                // A message from a process that is not a client.
                return Ok(());
            }
            if self.interpretation.only_completions {
                let earliest = self.pairing.earliest(process);
                self.invoke(&position, process, op)?;
                self.pairing.set_start(&position, process, earliest);
            }
        }
        if kind == Kind::Info {
            self.locks.crash(process);
        }
        if let (Kind::Fail | Kind::Info, [open]) = (kind, self.pairing.open(process))
            && let drain @ Call::Drain { .. } = open.call.clone()
            && self
                .split(op, Some(&drain))
                .is_ok_and(|content| content.value.list().is_some_and(|values| !values.is_empty()))
        {
            return Err(
                "a drain that did not succeed has values; record each of them as a :dequeue before its completion"
                    .into(),
            );
        }
        match kind {
            Kind::Fail
                if self.interpretation.failed_cas_is_result && op.f.name() == Some("cas") && op.error.is_nil() =>
            {
                let outcome = Outcome::Ok(Returned::NotSwapped { current: None });
                self.pairing.complete(&position, process, None, outcome)
            }
            Kind::Fail => self.pairing.complete(&position, process, None, Outcome::Fail(reason(op))),
            Kind::Info => self.pairing.complete(&position, process, None, Outcome::Info(reason(op))),
            Kind::Ok | Kind::Invoke => self.ok(&position, process, op),
        }?;
        let (parts, names) = self.pairing.last_parts(process);
        kafka::add_completion(op, self.interpretation.has_keys, parts, names)?;
        self.drains.after(&mut self.pairing, &position, process)
    }

    fn invoke(&mut self, position: &EventPosition, process: ProcessId, op: &Op<'_>) -> Result<(), String> {
        if op.key.is_some() && self.interpretation.keys == IndependentKeys::Always {
            return Err("--independent-keys yes does not apply to events that have the field key: leave it out".into());
        }
        // The names in `{key nil}` are always texts in JSON.
        let has_keys_as_names = op.value.map().is_some() && matches!(word(&op.f), Some("read" | "increment"));
        if !has_keys_as_names {
            self.pairing.names().types.start_invocation();
        }
        let steps = kafka::steps(&op.value).filter(|_| op.is_custom_read().is_none()).unwrap_or_default();
        let call = match (steps.first(), op.is_custom_read()) {
            (_, Some(only_reads)) => {
                let (key, value) = self.split_custom(op);
                Call::custom(
                    op.f.name().unwrap_or_default(),
                    key.unwrap_or_else(|| "".into()),
                    value.json(),
                    only_reads,
                )
            }
            (Some(step), None) => kafka::call(step, self.pairing.names())?,
            (None, None) => {
                let content = self.split(op, None)?;
                let call = self.call_of(op, content.clone())?;
                self.record_value(process, &call, op, &content)?;
                call
            }
        };
        let node = op.node.name().map(|node| self.pairing.names().node(node));
        let operation = self.pairing.invoke(position, process, call)?;
        operation.is_final = op.is_final || op.f.name() == Some("final-read");
        operation.node = node;
        for step in steps.iter().skip(1) {
            let call = kafka::call(step, self.pairing.names())?;
            self.pairing.invoke_part(process, call);
        }
        self.pairing.names().types.end_invocation()?;
        kafka::add_invocation(op, self.pairing.last_parts(process).0)
    }

    /// Keeps the parts of an invocation's value that are not in its call, or rejects them.
    fn record_value(
        &mut self,
        process: ProcessId,
        call: &Call,
        op: &Op<'_>,
        content: &ValueParts<'_, '_>,
    ) -> Result<(), String> {
        self.early_results.remove(&process);
        self.without_amount.remove(&process);
        let is_invocation = !self.interpretation.only_completions;
        if let Some(version) = content.version.filter(|_| is_invocation) {
            return Err(format!("the invocation has the version {version}; only results can have one"));
        }
        match call {
            Call::Delete { .. } if is_invocation && !content.value.is_nil() => {
                return Err(format!(
                    "the value of a delete is {}; add --call {}=remove if it is an element of a set, or \
                     --independent-keys yes if it is a key",
                    brief(content.value),
                    op.f.name().unwrap_or_default()
                ));
            }
            Call::Read { .. }
            | Call::Dequeue { .. }
            | Call::Pop { .. }
            | Call::Drain { .. }
            | Call::Generate { .. }
                if !content.value.is_zero() =>
            {
                self.early_results.insert(process, content.value.compound());
            }
            Call::Increment { .. } | Call::Add { .. } if content.key.is_none() && self.interpretation.reads_several => {
                return Err(format!("reads return several keys, but this {} has none; write [key value]", call.f()));
            }
            Call::Increment { .. } if content.value.is_nil() => {
                self.without_amount.insert(process);
            }
            Call::Acquire { key, .. } | Call::Release { key, .. }
                if self.interpretation.keys == IndependentKeys::Auto =>
            {
                let is_name = content.value.is_scalar() && content.value.flag().is_none();
                if is_name || content.key.is_none() && content.value.map().is_none() {
                    self.locks.add(process, is_name.then_some(key));
                }
            }
            Call::Txn { .. } => self.record_sets(content),
            _ => {}
        }
        Ok(())
    }

    fn record_sets(&mut self, content: &ValueParts<'_, '_>) {
        let keys = transaction_sets::keys_of_steps(content.value, self.pairing.names());
        self.pairing.sets.extend(keys.iter().map(|key| within(content.key.as_ref(), key)));
    }

    /// The call of an operation, from its invocation or from a completion that repeats it.
    fn call_of(&mut self, op: &Op<'_>, content: ValueParts<'_, '_>) -> Result<Call, String> {
        let f = word(&op.f).unwrap_or_default();
        let names = self.pairing.names();
        if f == "read"
            && content.key.is_none()
            && self.interpretation.reads_several
            && !self.interpretation.only_completions
            && let Some(call) = several_keys::call(content.value, names)
        {
            return Ok(call);
        }
        let mut owner = op.other("owner").unwrap_or(&op.process);
        // Our own lines have the logs of a poll in this field.
        let mut value = op.other("keys").filter(|_| content.value.is_nil()).unwrap_or(content.value);
        if matches!(f, "acquire" | "release") && value.is_scalar() && value.flag().is_none() {
            if self.interpretation.keys == IndependentKeys::Never {
                (owner, value) = (value, &Form::Nil);
            } else if content.key.as_ref().is_some_and(|key| named(value, names) != *key) {
                return Err(format!(
                    "a lock has a key and the value {}; write {{:lock name, :owner name}}",
                    brief(value)
                ));
            }
        }
        let permits = op.other("permits").map_or(Ok(1), |permits| unsigned(permits, "permits"))?;
        let key =
            content.key.clone().unwrap_or_else(|| names.key(if self.interpretation.reads_all { "" } else { "x" }));
        Ok(match call(&op.f, key, value, &scalar(owner, "owner")?, permits, names)? {
            Call::Append { key, value } if self.interpretation.appends_to_sets => Call::Add { key, value },
            Call::Txn { mut ops } => {
                move_within(content.key.as_ref(), &mut ops);
                Call::Txn { ops }
            }
            call => call,
        })
    }

    fn ok(&mut self, position: &EventPosition, process: ProcessId, op: &Op<'_>) -> Result<(), String> {
        match (self.pairing.open(process), kafka::steps(&op.value)) {
            // `complete` returns the error for this.
            ([], _) => self.pairing.complete(position, process, None, Outcome::Ok(Returned::Done)),
            ([Operation { call: call @ Call::Custom(_), .. }], _) => {
                let call = call.clone();
                let (key, value) = self.split_custom(op);
                if op.f.name() != Some(call.f()) || key.is_some_and(|key| Some(&key) != call.key()) {
                    return Err(format!("process {process} completes another operation than `{}`", brief(call)));
                }
                // Our own lines repeat the arguments in `value`. Jepsen has the result there.
                let result = op.others.iter().find(|(name, _)| *name == "result").map_or(value, |(_, result)| result);
                self.pairing.complete(position, process, None, Outcome::Ok(Returned::from_json(result.json())))
            }
            ([operation], None) => {
                let invocation = operation.call.clone();
                let content = self.split(op, Some(&invocation))?;
                if let Some(sum) = self.sum(&invocation, &content) {
                    let is_same = !self.without_amount.contains(&process) && self.repeats(&invocation, op, &content);
                    self.sums.add(self.pairing.last_index(process), sum, is_same);
                }
                match invocation {
                    Call::Txn { .. } => self.record_sets(&content),
                    Call::Acquire { .. } => self.locks.add_result(content.value),
                    _ => {}
                }
                let (repeated, outcome) = self.response(process, &invocation, op)?;
                self.pairing.complete(position, process, repeated.as_ref(), outcome)
            }
            (parts, steps) => {
                let invocation: Vec<Call> = parts.iter().map(|part| part.call.clone()).collect();
                self.ok_steps(position, process, &invocation, steps.unwrap_or_default())
            }
        }
    }

    fn ok_steps(
        &mut self,
        position: &EventPosition,
        process: ProcessId,
        invocation: &[Call],
        steps: &[Form<'_>],
    ) -> Result<(), String> {
        if invocation.len() != steps.len() {
            return Err(format!(
                "process {process} completes {} steps, but it invoked {}",
                steps.len(),
                invocation.len()
            ));
        }
        let mut outcomes = Vec::with_capacity(steps.len());
        for (invocation, step) in invocation.iter().zip(steps) {
            outcomes.push(Outcome::Ok(kafka::returned(invocation, step, self.pairing.names())?));
        }
        self.pairing.complete_parts(position, process, |part| outcomes[part].clone())
    }

    /// The outcome of a call, and the call itself if the completion repeats it.
    fn response(
        &mut self,
        process: ProcessId,
        invocation: &Call,
        op: &Op<'_>,
    ) -> Result<(Option<Call>, Outcome), String> {
        let is_other = match (invocation, word(&op.f)) {
            (Call::Txn { .. }, _) | (_, None) => false,
            (Call::Add { .. }, Some("append")) => !self.interpretation.appends_to_sets,
            (_, Some(f)) => f != invocation.f(),
        };
        let mismatch = |what| format!("process {process} completes {what}, but it invoked `{}`", brief(invocation));
        if is_other {
            return Err(mismatch(op.f.to_string()));
        }
        let content = self.split(op, Some(invocation))?;
        if let (Some(key), Some(invoked)) = (&content.key, invocation.key())
            && key != invoked
        {
            return Err(mismatch(format!("an operation on {}", brief(key))));
        }
        if let Some(early) = self.early_results.get(&process).filter(|early| **early != content.value.compound()) {
            return Err(format!(
                "`{}` was invoked with the value {}, which is not its result; write nil, or add --independent-keys yes \
                 if it is a key",
                brief(invocation),
                brief(early)
            ));
        }
        if self.interpretation.has_keys
            && invocation.key().is_some_and(|key| key.as_str().is_empty())
            && content.value.is_scalar()
        {
            return Err(format!(
                "a {} without a key returned {}; invoke it with [key nil]",
                invocation.f(),
                brief(content.value)
            ));
        }
        let is_used = self.sum(invocation, &content).is_some() || self.repeats(invocation, op, &content);
        let value = if is_used { &Form::Nil } else { content.value };
        let mut returned =
            match outcome(invocation, value, op, self.interpretation.has_compound_elements, self.pairing.names()) {
                Ok(Outcome::Ok(returned)) => returned,
                Ok(outcome) => return Ok((None, outcome)),
                Err(reason) => {
                    // `complete` reports that the completion has other arguments than the invocation.
                    let other =
                        self.call_of(op, content).ok().filter(|other| has_argument(invocation) && other != invocation);
                    return other.map(|other| (Some(other), Outcome::Ok(Returned::Done))).ok_or(reason);
                }
            };
        if let (Returned::Txn(ops), true) = (&mut returned, is_steps(content.value)) {
            move_within(content.key.as_ref(), ops);
        }
        if let Some(version) = content.version {
            returned = returned.with_version(version);
        }
        Ok((None, Outcome::Ok(returned)))
    }

    /// The number in the completion of an increment.
    fn sum(&self, invocation: &Call, content: &ValueParts<'_, '_>) -> Option<i64> {
        let counts = matches!(invocation, Call::Increment { .. })
            || self.interpretation.adds_count && matches!(invocation, Call::Add { value: Value::Int(_), .. });
        content.value.int().filter(|_| counts)
    }

    /// Whether the value of a completion only repeats the arguments of its call.
    fn repeats(&mut self, invocation: &Call, op: &Op<'_>, content: &ValueParts<'_, '_>) -> bool {
        let is_lock = matches!(invocation, Call::Acquire { .. } | Call::Release { .. });
        let may_repeat = match invocation {
            Call::Contains { .. } => op.other("found").is_some(),
            _ => has_argument(invocation) || is_lock && content.value.is_scalar() && content.value.flag().is_none(),
        };
        let key = content.key.clone().or_else(|| invocation.key().cloned());
        let content = ValueParts { key, ..content.clone() };
        may_repeat && !content.value.is_nil() && self.call_of(op, content).is_ok_and(|call| call == *invocation)
    }

    /// Finds the operation of a completion without a process: the only open one, or the only one that matches.
    fn find_process(&mut self, kind: Kind, op: &Op<'_>) -> Result<ProcessId, String> {
        let open = self.clients.open(&self.pairing);
        if let [only] = open.as_slice() {
            return Ok(*only);
        }
        let mut fitting = Vec::new();
        for process in open {
            let Some(call) = self.pairing.open(process).first().map(|operation| operation.call.clone()) else {
                continue;
            };
            let fits = match kind {
                Kind::Ok => self
                    .response(process, &call, op)
                    .is_ok_and(|(repeated, outcome)| is_result_of(&call, repeated.as_ref(), &outcome)),
                _ => word(&op.f).is_none_or(|f| f == call.f()),
            };
            if fits {
                fitting.push(process);
            }
        }
        match fitting.as_slice() {
            [process] => Ok(*process),
            [] => Err("this completes an operation that was never invoked; is a line missing?".into()),
            _ => Err(format!("this may complete any of {} operations; give each event its :process", fitting.len())),
        }
    }
}

/// Whether the invocation has an argument in its value, which the completion may repeat. `kafka` compares sends.
fn has_argument(call: &Call) -> bool {
    matches!(
        call,
        Call::Write { .. }
            | Call::Cas { .. }
            | Call::Append { .. }
            | Call::Add { .. }
            | Call::Remove { .. }
            | Call::Increment { .. }
            | Call::Enqueue { .. }
            | Call::Push { .. }
            | Call::Transfer { .. }
    )
}

/// The key of a step in a transaction that has an independent key. Transactions with different ones share no objects.
fn within(outer: Option<&Key>, key: &Key) -> Key {
    outer
        .filter(|outer| !outer.as_str().is_empty())
        .map_or_else(|| key.clone(), |outer| format!("{}/{}", outer.as_str(), key.as_str()).into())
}

fn move_within(outer: Option<&Key>, ops: &mut [MicroOp]) {
    for key in ops.iter_mut().flat_map(MicroOp::keys_mut) {
        *key = within(outer, key);
    }
}

fn reason(op: &Op<'_>) -> String {
    match op.error.untagged() {
        Form::Nil => String::new(),
        Form::Text(text) => text.as_ref().into(),
        Form::Word(name) => (*name).into(),
        form => form.to_string(),
    }
}
