//! Interprets Jepsen's operations. It is strict if a check result depends on it, and otherwise lenient like Jepsen:
//! completions with `fail` and `info` may have any value (except those of logs), times and positions may be missing.

use crate::brief::brief;
use crate::read::clients::Clients;
use crate::read::form::Form;
use crate::read::jepsen_answers::returned;
use crate::read::jepsen_nemesis::NemesisStory;
use crate::read::jepsen_words::{call, is_remark, named, word};
use crate::read::op::Op;
use crate::read::pairing::{Pairing, Place, is_answer};
use crate::read::reading::{Reading, is_tuple, versioned};
use crate::read::{kafka, monotonic};
use crate::{Call, Key, Outcome, ProcessId, Returned};

/// Adds operations to a history, one after another.
pub(crate) struct Importer {
    reading: Reading,
    pairing: Pairing,
    nemesis: NemesisStory,
    clients: Clients,
}

/// Invocation or completion, as Jepsen writes it.
#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Invoke,
    Ok,
    Fail,
    Info,
}

/// The value of an operation, split into its parts.
struct Told<'o, 'a> {
    key: Option<Key>,
    version: Option<u64>,
    value: &'o Form<'a>,
}

impl Importer {
    pub(crate) fn new(reading: Reading) -> Self {
        Self { reading, pairing: Pairing::default(), nemesis: NemesisStory::default(), clients: Clients::default() }
    }

    pub(crate) fn finish(self) -> Pairing {
        self.pairing
    }

    pub(crate) fn op(&mut self, line: usize, op: &Op<'_>) -> Result<(), String> {
        let place = Place { line, index: op.index, time: self.reading.unit.time(":time", &op.time)? };
        if op.is_nemesis() {
            if let Some(event) = self.nemesis.event(op) {
                self.pairing.nemesis(&place, event);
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
            None if kind == Kind::Invoke || self.reading.only_completions => self.clients.begin(&mut self.pairing),
            None => self.whose(kind, op)?,
        };
        if kind == Kind::Invoke {
            return self.invoke(&place, process, op);
        }
        if self.pairing.open(process).is_empty() {
            if kind == Kind::Info && op.process.name().is_some() {
                // A message from a process that is not a client.
                return Ok(());
            }
            if self.reading.only_completions {
                let earliest = self.pairing.earliest(process);
                self.invoke(&place, process, op)?;
                self.pairing.began(&place, process, earliest);
            }
        }
        match kind {
            Kind::Fail if self.reading.failed_cas_tells && op.f.name() == Some("cas") && op.error.is_nil() => {
                let outcome = Outcome::Ok(Returned::NotSwapped { current: None });
                self.pairing.complete(&place, process, None, outcome)
            }
            Kind::Fail => self.pairing.complete(&place, process, None, Outcome::Fail(reason(op))),
            Kind::Info => self.pairing.complete(&place, process, None, Outcome::Info(reason(op))),
            Kind::Ok | Kind::Invoke => self.ok(&place, process, op),
        }?;
        let (parts, names) = self.pairing.last_parts(process);
        kafka::add_completion(op, self.reading.has_keys, parts, names)
    }

    fn invoke(&mut self, place: &Place, process: ProcessId, op: &Op<'_>) -> Result<(), String> {
        let steps = kafka::steps(&op.value).unwrap_or_default();
        let call = match steps.first() {
            Some(step) => kafka::call(step, self.pairing.names())?,
            None => {
                let told = self.split(op)?;
                self.asked(op, told)?
            }
        };
        let node = op.node.name().map(|node| self.pairing.names().node(node));
        let operation = self.pairing.invoke(place, process, call)?;
        operation.is_final = op.is_final || op.f.name() == Some("final-read");
        operation.node = node;
        for step in steps.iter().skip(1) {
            let call = kafka::call(step, self.pairing.names())?;
            self.pairing.invoke_part(process, call);
        }
        kafka::add_invocation(op, self.pairing.last_parts(process).0)
    }

    /// The call of an operation, from its invocation or from a completion that repeats it.
    fn asked(&mut self, op: &Op<'_>, told: Told<'_, '_>) -> Result<Call, String> {
        if self.reading.increments_name_keys
            && let Some(call) = monotonic::call(&op.f, told.value, self.pairing.names())
        {
            return Ok(call);
        }
        let key = told.key.unwrap_or_else(|| self.reading.nameless.clone());
        let owner = match (op.other("owner"), &op.process) {
            (Some(owner), _) => owner.value().unwrap_or_default(),
            (None, process) => process.value().unwrap_or_default(),
        };
        let permits = op.other("permits").and_then(Form::int).map_or(1, |permits| u32::try_from(permits).unwrap_or(1));
        // Our own lines have the logs of a poll in this field.
        let value = op.other("keys").filter(|_| told.value.is_nil()).unwrap_or(told.value);
        call(&op.f, key, value, &owner, permits, self.pairing.names())
    }

    fn ok(&mut self, place: &Place, process: ProcessId, op: &Op<'_>) -> Result<(), String> {
        match (self.pairing.open(process), kafka::steps(&op.value)) {
            // `complete` returns the error for this.
            ([], _) => self.pairing.complete(place, process, None, Outcome::Ok(Returned::Done)),
            ([operation], None) => {
                let asked = operation.call.clone();
                let (repeated, outcome) = self.answer(process, &asked, op)?;
                self.pairing.complete(place, process, repeated.as_ref(), outcome)
            }
            (parts, steps) => {
                let asked: Vec<Call> = parts.iter().map(|part| part.call.clone()).collect();
                self.ok_steps(place, process, &asked, steps.unwrap_or_default())
            }
        }
    }

    fn ok_steps(
        &mut self,
        place: &Place,
        process: ProcessId,
        asked: &[Call],
        steps: &[Form<'_>],
    ) -> Result<(), String> {
        if asked.len() != steps.len() {
            return Err(format!("process {process} completes {} steps, but it invoked {}", steps.len(), asked.len()));
        }
        let mut outcomes = Vec::with_capacity(steps.len());
        for (asked, step) in asked.iter().zip(steps) {
            outcomes.push(Outcome::Ok(kafka::returned(asked, step, self.pairing.names())?));
        }
        self.pairing.complete_parts(place, process, |part| outcomes[part].clone())
    }

    /// The outcome of a call, and the call itself if the completion repeats it.
    fn answer(&mut self, process: ProcessId, asked: &Call, op: &Op<'_>) -> Result<(Option<Call>, Outcome), String> {
        let is_other = match (asked, word(&op.f)) {
            (Call::Txn { .. }, _) | (_, None) => false,
            (_, Some(f)) => f != asked.f(),
        };
        if is_other {
            return Err(format!("process {process} completes {}, but it invoked `{}`", op.f, brief(asked)));
        }
        let told = self.split(op)?;
        if let (Call::Drain { .. }, Form::Word(_) | Form::Text(_)) = (asked, told.value.untagged()) {
            return Ok((None, Outcome::Info("the drain does not report the removed values".into())));
        }
        let returned = match (asked, told.value.map()) {
            (Call::Txn { ops }, Some(sums)) => Returned::Txn(monotonic::seen(ops, sums, self.pairing.names())?),
            _ => returned(asked, told.value, op, self.pairing.names())?,
        };
        let returned = match told.version {
            Some(version) => Returned::Versioned { version, returned: Box::new(returned) },
            None => returned,
        };
        let repeats = match asked {
            Call::Write { .. }
            | Call::Append { .. }
            | Call::Add { .. }
            | Call::Remove { .. }
            | Call::Enqueue { .. }
            | Call::Push { .. }
            | Call::Transfer { .. } => !told.value.is_nil(),
            Call::Cas { .. } => told.value.list().is_some(),
            Call::Increment { .. } => told.value.int().is_some(),
            Call::Read { .. }
            | Call::Delete { .. }
            | Call::Dequeue { .. }
            | Call::Pop { .. }
            | Call::Drain { .. }
            | Call::Generate { .. } => {
                return Ok((told.key.map(|key| with_key(asked, key)), Outcome::Ok(returned)));
            }
            // Their completions contain the result instead of the request.
            Call::Contains { .. }
            | Call::OpenSession { .. }
            | Call::KeepAlive { .. }
            | Call::Acquire { .. }
            | Call::Release { .. }
            | Call::Send { .. }
            | Call::Poll { .. }
            | Call::Assign { .. }
            | Call::Txn { .. } => false,
        };
        let repeated = if repeats { Some(self.asked(op, told)?) } else { None };
        Ok((repeated, Outcome::Ok(returned)))
    }

    /// The key and the version in the value of an operation, if present, and the rest of the value.
    fn split<'o, 'a>(&mut self, op: &'o Op<'a>) -> Result<Told<'o, 'a>, String> {
        let (key, value) = self.split_key(op)?;
        let (version, value) = match (versioned(value), value.list()) {
            (Some((version, value)), _) => (Some(version), value),
            (None, Some([version, value])) if self.reading.has_versions => (Some(version), value),
            _ => (op.other("version"), value),
        };
        let version = match version.map(|version| (version.int().map(u64::try_from), version)) {
            Some((Some(Ok(version)), _)) => Some(version),
            Some((_, other)) if !other.is_nil() => {
                return Err(format!("a version is {}; write a whole number", brief(other)));
            }
            _ => None,
        };
        Ok(Told { key, version, value })
    }

    fn split_key<'o, 'a>(&mut self, op: &'o Op<'a>) -> Result<(Option<Key>, &'o Form<'a>), String> {
        if let Some(key) = &op.key {
            return Ok((Some(named(key, self.pairing.names())), &op.value));
        }
        let is_answer = || op.kind.name() == Some("ok") && word(&op.f) == Some("read");
        if self.reading.reads_omit_keys && is_answer() && !is_tuple(&op.value) {
            return Ok((None, &op.value));
        }
        if op.value.is_nil() || !(self.reading.has_keys || is_tuple(&op.value)) {
            return Ok((None, &op.value));
        }
        let (key, value) = match (op.value.list(), op.value.get("key"), op.value.get("value")) {
            (Some([key, value]), ..) => (key, value),
            (_, Some(key), Some(value)) => (key, value),
            _ => {
                return Err(format!(
                    "the value is {}; write [key value] as elsewhere, or say --independent-keys no",
                    brief(&op.value)
                ));
            }
        };
        Ok((Some(named(key, self.pairing.names())), value))
    }

    /// Finds the operation of a completion without a process: the only open one, or the only one that matches.
    fn whose(&mut self, kind: Kind, op: &Op<'_>) -> Result<ProcessId, String> {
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
                    .answer(process, &call, op)
                    .is_ok_and(|(repeated, outcome)| is_answer(&call, repeated.as_ref(), &outcome)),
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

fn with_key(call: &Call, key: Key) -> Call {
    match call {
        Call::Delete { .. } => Call::Delete { key },
        Call::Dequeue { .. } => Call::Dequeue { key },
        Call::Pop { .. } => Call::Pop { key },
        Call::Drain { .. } => Call::Drain { key },
        Call::Generate { .. } => Call::Generate { key },
        _ => Call::Read { key },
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
