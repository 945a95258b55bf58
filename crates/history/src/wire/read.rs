//! Parses lines of JSON into events.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::value::RawValue;

use crate::error::brief;
use crate::value::check_numbers;
use crate::{
    Call, ClientEvent, ClientEventKind, Event, FaultPhase, Key, KeyRange, MicroOp, NemesisEvent, Outcome, ProcessId,
    ReadValue, Record, Returned, Time, Value, check_unique_keys,
};

#[derive(Deserialize)]
pub(super) struct InLine<'a> {
    index: Option<u64>,
    time: Time,
    #[serde(borrow)]
    process: &'a RawValue,
    #[serde(rename = "type", borrow)]
    pub(super) kind: Cow<'a, str>,
    #[serde(borrow)]
    f: Cow<'a, str>,
    #[serde(borrow)]
    key: Option<&'a RawValue>,
    /// The end of a range. In other events, the field may mean something else.
    #[serde(borrow)]
    end: Option<&'a RawValue>,
    #[serde(borrow)]
    value: Option<&'a RawValue>,
    swapped: Option<bool>,
    #[serde(default, deserialize_with = "present")]
    current: Option<Value>,
    keys: Option<Vec<InKey>>,
    /// The steps of a transaction on logs. In other events, the field may mean something else.
    #[serde(borrow)]
    steps: Option<&'a RawValue>,
    owner: Option<Value>,
    permits: Option<u32>,
    /// Marks a custom call: `"read"` or `"write"`. In histories of others, the field may mean something else.
    #[serde(borrow)]
    custom: Option<&'a RawValue>,
    /// The result of a custom call.
    #[serde(default, borrow, deserialize_with = "present")]
    result: Option<&'a RawValue>,
    changed: Option<bool>,
    found: Option<bool>,
    token: Option<u64>,
    offset: Option<u64>,
    version: Option<u64>,
    #[serde(borrow)]
    pub(super) error: Option<Cow<'a, str>>,
    #[serde(borrow)]
    node: Option<Cow<'a, str>>,
    #[serde(rename = "final", default)]
    is_final: bool,
    fault: Option<u64>,
    phase: Option<FaultPhase>,
    #[serde(borrow)]
    detail: Option<Cow<'a, str>>,
    #[serde(borrow)]
    targets: Option<&'a RawValue>,
}

/// Distinguishes a field that is `null` from a missing one.
fn present<'de, D: serde::Deserializer<'de>, T: Deserialize<'de>>(deserializer: D) -> Result<Option<T>, D::Error> {
    T::deserialize(deserializer).map(Some)
}

/// Reads one line. `index` is its position in the file, for lines without an index.
pub(crate) fn read_line(text: &str, index: u64) -> Result<Event, String> {
    let line: InLine<'_> = serde_json::from_str(text).map_err(|error| explain_json(text, &error))?;
    check_numbers(text.as_bytes())?;
    if line.process.get() == "\"nemesis\"" || line.process.get() == "\":nemesis\"" {
        return Ok(Event::Nemesis(NemesisEvent {
            index: line.index.unwrap_or(index),
            time: line.time,
            fault: line.fault.unwrap_or(0),
            f: line.f.into_owned(),
            phase: line.phase.ok_or("a nemesis event without \"phase\" (begin, confirmed, end or failed)")?,
            detail: line.detail.unwrap_or_default().into_owned(),
            // In histories of others, the field may mean something else.
            targets: line.targets.and_then(|raw| serde_json::from_str(raw.get()).ok()).unwrap_or_default(),
        }));
    }
    let process = line
        .process
        .get()
        .parse()
        .map_err(|_| format!("\"process\" is {}; it must be a number, or \"nemesis\"", line.process.get()))?;
    let call = read_call(&line.requested(ProcessId(process)))?;
    line.check_unused(&call)?;
    let kind = match line.kind.as_ref() {
        "invoke" => ClientEventKind::Invoke,
        "ok" => ClientEventKind::Complete(Outcome::Ok(read_returned(&line, &call)?)),
        "fail" => ClientEventKind::Complete(Outcome::Fail(line.error.clone().unwrap_or_default().into_owned())),
        "info" => ClientEventKind::Complete(Outcome::Info(line.error.clone().unwrap_or_default().into_owned())),
        other => return Err(format!("\"type\" is {other:?}; it must be invoke, ok, fail or info")),
    };
    Ok(Event::Client(ClientEvent {
        index: line.index.unwrap_or(index),
        time: line.time,
        process: ProcessId(process),
        node: line.node.map(|node| node.as_ref().into()),
        is_final: line.is_final,
        call,
        kind,
    }))
}

/// The offset or the records in the line of a send or a poll that ended with `fail` or `info`.
pub(crate) fn read_received(text: &str, call: &Call) -> Result<Option<Returned>, String> {
    let line: InLine<'_> = serde_json::from_str(text).map_err(|error| explain_json(text, &error))?;
    match call {
        Call::Send { .. } => Ok(line.offset.map(Returned::Offset)),
        _ => line.value.map(|raw| records(raw.get()).map(Returned::Records)).transpose(),
    }
}

pub(super) fn explain_json(text: &str, error: &serde_json::Error) -> String {
    let start: String = text.chars().take(40).collect();
    if error.is_data() {
        format!("not an event: {error}")
    } else {
        format!("not JSON ({error}): it begins with {start:?}")
    }
}

/// A key: a text, or a number that is converted to a text. `null` is the empty text.
#[derive(Deserialize)]
#[serde(from = "Value")]
pub(super) struct InKey(Key);

impl From<Value> for InKey {
    fn from(value: Value) -> Self {
        Self(match value {
            Value::Nil => Key::from(""),
            Value::Int(number) => Key::from(number.to_string()),
            Value::Text(name) | Value::Json(name) => Key::from(name.as_ref()),
        })
    }
}

/// The fields of an event that describe its call.
pub(super) struct InCall<'a> {
    pub(super) f: &'a str,
    pub(super) key: Option<&'a RawValue>,
    pub(super) end: Option<&'a RawValue>,
    pub(super) value: Option<&'a RawValue>,
    pub(super) keys: &'a [InKey],
    pub(super) steps: Option<&'a RawValue>,
    pub(super) owner: Option<&'a Value>,
    pub(super) permits: Option<u32>,
    pub(super) custom: Option<&'a RawValue>,
    /// The process that invoked the call, if known.
    pub(super) process: Option<ProcessId>,
}

impl InLine<'_> {
    /// Rejects a value or a key that the call has no use for.
    fn check_unused(&self, call: &Call) -> Result<(), String> {
        let uses_value = match call {
            _ if call.returns_value() => self.kind != "invoke",
            Call::Delete { .. }
            | Call::DeleteRange(_)
            | Call::OpenSession { .. }
            | Call::KeepAlive { .. }
            | Call::Acquire { .. }
            | Call::Release { .. }
            | Call::Assign { .. } => false,
            _ => true,
        };
        match (self.value, self.key) {
            (Some(value), _) if !uses_value => {
                Err(format!("\"value\" is {}, but this {} has none", brief(value), call.f()))
            }
            (_, Some(key)) if matches!(call, Call::Txn { .. }) && key.get() != "\"\"" => {
                Err(format!("\"key\" is {}, but a txn has none", brief(key)))
            }
            _ => Ok(()),
        }
    }

    fn requested(&self, process: ProcessId) -> InCall<'_> {
        InCall {
            f: &self.f,
            key: self.key,
            end: self.end,
            value: self.value,
            keys: self.keys.as_deref().unwrap_or_default(),
            steps: self.steps,
            owner: self.owner.as_ref(),
            permits: self.permits,
            custom: self.custom,
            process: Some(process),
        }
    }
}

impl InCall<'_> {
    fn range(&self, start: Key) -> Result<KeyRange, String> {
        let end =
            self.end.ok_or_else(|| format!("the call {} has no \"end\": the first key after the range", self.f))?;
        Ok(KeyRange { start, end: parse(end.get(), "end")? })
    }

    /// The owner in the event, or else the process.
    fn owner(&self) -> Result<Value, String> {
        match (self.owner, self.process) {
            (Some(owner), _) => Ok(owner.clone()),
            (None, Some(process)) => Ok(i64::try_from(process.0).map_or(Value::Nil, Value::Int)),
            (None, None) => Err(format!("the call {} names no \"owner\"", self.f)),
        }
    }
}

pub(super) fn read_call(call: &InCall<'_>) -> Result<Call, String> {
    let key = call.key.map_or(Ok(InKey(Key::from(""))), |raw| parse(raw.get(), "key"))?.0;
    let raw = call.value.map_or("null", RawValue::get);
    let value = || parse::<Value>(raw, "value");
    let permits = call.permits.unwrap_or(1);
    let keys = || call.keys.iter().map(|key| key.0.clone()).collect();
    if let Some(kind @ (r#""read""# | r#""write""#)) = call.custom.map(RawValue::get) {
        return Ok(Call::custom(call.f, key, parse(raw, "value")?, kind == r#""read""#));
    }
    Ok(match call.f {
        "read" => Call::Read { key },
        "write" => Call::Write { key, value: value()? },
        "cas" => {
            let (from, to) = parse::<(Value, Value)>(raw, "value of a cas, [from, to]")?;
            Call::Cas { key, from, to }
        }
        "append" => Call::Append { key, value: value()? },
        "add" => Call::Add { key, value: value()? },
        "remove" => Call::Remove { key, value: value()? },
        "contains" => Call::Contains { key, value: value()? },
        "delete" => Call::Delete { key },
        "read-range" => Call::ReadRange(call.range(key)?),
        "delete-range" => Call::DeleteRange(call.range(key)?),
        "increment" => Call::Increment { key, by: parse(raw, "value of an increment, a whole number")? },
        "enqueue" => Call::Enqueue { key, value: value()? },
        "dequeue" => Call::Dequeue { key },
        "push" => Call::Push { key, value: value()? },
        "pop" => Call::Pop { key },
        "drain" => Call::Drain { key },
        "open-session" => Call::OpenSession { owner: call.owner()? },
        "keep-alive" => Call::KeepAlive { owner: call.owner()? },
        "acquire" => Call::Acquire { key, owner: call.owner()?, permits },
        "release" => Call::Release { key, owner: call.owner()?, permits },
        "generate" => Call::Generate { key },
        "transfer" => {
            let InTransfer { from, to, amount } = parse(raw, "value of a transfer")?;
            Call::Transfer { from: from.0, to: to.0, amount }
        }
        "send" => Call::Send { key, value: value()? },
        "poll" => Call::Poll { keys: keys() },
        "assign" => Call::Assign { keys: keys() },
        "log-txn" => Call::LogTxn { steps: log_steps(call.steps.map_or("[]", RawValue::get))? },
        "txn" => Call::Txn { ops: micro_ops(raw, false)? },
        other => {
            return Err(format!(
                "\"f\" is {other:?}; known are read, write, cas, append, add, remove, contains, delete, increment, \
                 enqueue, dequeue, push, pop, drain, open-session, keep-alive, acquire, release, generate, transfer, \
                 send, poll, assign, log-txn, read-range, delete-range and txn; map other names with --call NAME=CALL"
            ));
        }
    })
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct InTransfer {
    from: InKey,
    to: InKey,
    amount: i64,
}

pub(super) fn read_returned(line: &InLine<'_>, call: &Call) -> Result<Returned, String> {
    let raw = line.value.map_or("null", RawValue::get);
    let returned = match call {
        Call::Read { .. } | Call::ReadCopy | Call::ReadDecisions => read_result(raw)?,
        Call::Custom(_) => match line.result.map(RawValue::get) {
            None => Returned::Done,
            Some(raw) => Returned::from_json(parse(raw, "result")?),
        },
        Call::ReadRange(_) => Returned::Map(range_entries(raw)?),
        Call::Drain { .. } => {
            let values: Option<Vec<Value>> = parse(raw, "value of a drain, a list")?;
            Returned::List(values.unwrap_or_default())
        }
        Call::Dequeue { .. } | Call::Pop { .. } | Call::Generate { .. } => Returned::Value(parse(raw, "value")?),
        Call::Cas { .. } if line.swapped == Some(false) => Returned::NotSwapped { current: line.current.clone() },
        Call::Cas { .. } => Returned::Swapped,
        Call::Increment { .. } => line.current.clone().map_or(Returned::Done, Returned::Value),
        Call::Contains { .. } => Returned::Flag(line.found.ok_or("an answered contains without \"found\"")?),
        Call::Add { .. } | Call::Remove { .. } => match (line.changed, line.token) {
            (Some(changed), _) => Returned::Flag(changed),
            (None, Some(token)) => Returned::Token(token),
            (None, None) => Returned::Done,
        },
        Call::Acquire { .. } => line.token.map_or(Returned::Done, Returned::Token),
        Call::Send { .. } => line.offset.map_or(Returned::Done, Returned::Offset),
        Call::Poll { .. } => Returned::Records(records(raw)?),
        Call::LogTxn { steps } => Returned::Steps(step_results(raw, steps)?),
        Call::Txn { .. } => Returned::Txn(micro_ops(raw, true)?),
        Call::Write { .. }
        | Call::Append { .. }
        | Call::Delete { .. }
        | Call::DeleteRange(_)
        | Call::Enqueue { .. }
        | Call::Push { .. }
        | Call::OpenSession { .. }
        | Call::KeepAlive { .. }
        | Call::Release { .. }
        | Call::Transfer { .. }
        | Call::Assign { .. } => Returned::Done,
    };
    Ok(match line.version {
        Some(version) => returned.with_version(version),
        None => returned,
    })
}

/// A map, a list or a single value.
fn read_result(raw: &str) -> Result<Returned, String> {
    Ok(if raw.starts_with('{') {
        check_unique_keys(raw).map_err(|problem| format!("{problem} of the value of a read"))?;
        let entries: BTreeMap<String, Value> = parse(raw, "value of a read")?;
        Returned::Map(entries.into_iter().map(|(key, value)| (Key::from(key), value)).collect())
    } else if raw.starts_with('[') {
        Returned::List(parse(raw, "value")?)
    } else {
        Returned::Value(parse(raw, "value")?)
    })
}

/// The result of a range read. `null` means that it found no key.
fn range_entries(raw: &str) -> Result<Vec<(Key, Value)>, String> {
    check_unique_keys(raw).map_err(|problem| format!("{problem} of the result of a range read"))?;
    let entries: Option<BTreeMap<Key, Value>> = parse(raw, "result of a range read, {key: value, ...}")?;
    Ok(entries.into_iter().flatten().collect())
}

fn records(raw: &str) -> Result<Vec<Record>, String> {
    let records: Option<Vec<(InKey, u64, Value)>> = parse(raw, "value of a poll, [[log, offset, value], ...]")?;
    let record = |(key, offset, value): (InKey, u64, Value)| Record { key: key.0, offset, value };
    Ok(records.into_iter().flatten().map(record).collect())
}

fn log_steps(raw: &str) -> Result<Vec<Call>, String> {
    let steps: Vec<Call> = parse(raw, "steps")?;
    if steps.is_empty() || !steps.iter().all(|step| matches!(step, Call::Send { .. } | Call::Poll { .. })) {
        return Err(format!("\"steps\" is {}; it must be a list of sends and polls", brief(raw)));
    }
    Ok(steps)
}

/// One result for each step: the offset of a send or `null`, and the records of a poll.
fn step_results(raw: &str, steps: &[Call]) -> Result<Vec<Returned>, String> {
    let results: Vec<&RawValue> = parse(raw, "value of a log-txn, a list")?;
    if results.len() != steps.len() {
        return Err(format!("\"value\" has {} results for {} steps", results.len(), steps.len()));
    }
    let result = |(step, raw): (&Call, &RawValue)| match step {
        Call::Poll { .. } => records(raw.get()).map(Returned::Records),
        _ => Ok(parse::<Option<u64>>(raw.get(), "offset")?.map_or(Returned::Done, Returned::Offset)),
    };
    steps.iter().zip(results).map(result).collect()
}

#[derive(Deserialize)]
#[serde(untagged)]
enum InReadValue {
    Value(Value),
    List(Vec<Value>),
}

/// The steps of a transaction: `["r", key, observed]`, `["w", key, value]`, `["append", key, element]`,
/// `["range", [start, end], entries]`.
fn micro_ops(raw: &str, has_results: bool) -> Result<Vec<MicroOp>, String> {
    const FIELD: &str = "value of a txn, [[\"r\", key, null], [\"append\", key, element], ...]";
    let ops: Option<Vec<(Cow<'_, str>, &RawValue, &RawValue)>> = parse(raw, FIELD)?;
    let op = |(f, key, value): (Cow<'_, str>, &RawValue, &RawValue)| {
        if f == "range" {
            let observed = has_results.then(|| range_entries(value.get())).transpose()?;
            return Ok(MicroOp::ReadRange { range: parse(key.get(), "range, [start, end]")?, observed });
        }
        let InKey(key) = parse(key.get(), FIELD)?;
        match (f.trim_start_matches(':'), parse(value.get(), FIELD)?) {
            ("r", observed) => {
                let observed = has_results.then_some(match observed {
                    InReadValue::Value(value) => ReadValue::Value(value),
                    InReadValue::List(values) => ReadValue::List(values),
                });
                Ok(MicroOp::Read { key, observed })
            }
            ("w", InReadValue::Value(value)) => Ok(MicroOp::Write { key, value }),
            ("append", InReadValue::Value(value)) => Ok(MicroOp::Append { key, value }),
            ("w" | "append", InReadValue::List(_)) => {
                Err(format!("a txn writes a list to {key}; it can write one value"))
            }
            (other, _) => {
                Err(format!("a txn has the step {other:?}; known are \"r\", \"w\", \"append\" and \"range\""))
            }
        }
    };
    ops.into_iter().flatten().map(op).collect()
}

fn parse<'a, T: Deserialize<'a>>(raw: &'a str, field: &str) -> Result<T, String> {
    serde_json::from_str(raw).map_err(|error| format!("\"{field}\" is {}: {}", brief(raw), brief(error)))
}
