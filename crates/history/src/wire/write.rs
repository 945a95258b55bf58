//! Writes events as lines of JSON.

use serde::{Serialize, Serializer};

use crate::{
    Call, ClientEvent, ClientEventKind, Event, FaultPhase, FaultTargets, Key, KeyRange, MicroOp, Outcome, ProcessId,
    ReadValue, Record, Returned, Time, Value,
};

#[derive(Default, Serialize)]
struct OutLine<'a> {
    index: u64,
    time: Time,
    process: OutProcess,
    #[serde(rename = "type")]
    kind: &'static str,
    f: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    end: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<OutValue<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    swapped: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    current: Option<&'a Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    keys: Option<&'a [Key]>,
    #[serde(skip_serializing_if = "Option::is_none")]
    steps: Option<&'a [Call]>,
    #[serde(skip_serializing_if = "Option::is_none")]
    owner: Option<&'a Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    permits: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    custom: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    result: Option<OutValue<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    changed: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    found: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    token: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    offset: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    node: Option<&'a str>,
    #[serde(rename = "final", skip_serializing_if = "std::ops::Not::not")]
    is_final: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    fault: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    phase: Option<FaultPhase>,
    #[serde(skip_serializing_if = "Option::is_none")]
    detail: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    targets: Option<&'a FaultTargets>,
}

/// The fields of an event that describe its call.
#[derive(Default, Serialize)]
pub(super) struct OutCall<'a> {
    f: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    end: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<OutValue<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    keys: Option<&'a [Key]>,
    #[serde(skip_serializing_if = "Option::is_none")]
    steps: Option<&'a [Call]>,
    #[serde(skip_serializing_if = "Option::is_none")]
    owner: Option<&'a Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    permits: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    custom: Option<&'static str>,
}

impl<'a> From<&'a Call> for OutCall<'a> {
    fn from(call: &'a Call) -> Self {
        let key = call.key().map(Key::as_str);
        let mut out = Self { f: call.f(), key, ..Self::default() };
        match call {
            Call::Read { .. }
            | Call::ReadCopy
            | Call::ReadDecisions
            | Call::Delete { .. }
            | Call::Dequeue { .. }
            | Call::Pop { .. }
            | Call::Drain { .. }
            | Call::Generate { .. } => {}
            Call::Write { value, .. }
            | Call::Append { value, .. }
            | Call::Add { value, .. }
            | Call::Remove { value, .. }
            | Call::Contains { value, .. }
            | Call::Enqueue { value, .. }
            | Call::Push { value, .. }
            | Call::Send { value, .. } => out.value = Some(OutValue::One(value)),
            Call::ReadRange(range) | Call::DeleteRange(range) => {
                (out.key, out.end) = (Some(range.start.as_str()), Some(range.end.as_str()));
            }
            Call::Cas { from, to, .. } => out.value = Some(OutValue::Pair(from, to)),
            Call::Increment { by, .. } => out.value = Some(OutValue::Number(*by)),
            Call::OpenSession { owner } | Call::KeepAlive { owner } => out.owner = Some(owner),
            Call::Acquire { owner, permits, .. } | Call::Release { owner, permits, .. } => {
                out.owner = Some(owner);
                out.permits = (*permits != 1).then_some(*permits);
            }
            Call::Transfer { from, to, amount } => out.value = Some(OutValue::Transfer { from, to, amount: *amount }),
            Call::Poll { keys } | Call::Assign { keys } => out.keys = Some(keys),
            Call::LogTxn { steps } => out.steps = Some(steps),
            Call::Txn { ops } => out.value = Some(txn(ops)),
            Call::Custom(call) => {
                out.custom = Some(if call.only_reads { "read" } else { "write" });
                out.value = match call.arguments.as_slice() {
                    [] => None,
                    // `null` would be read as no argument.
                    [value] if *value != Value::Nil => Some(OutValue::One(value)),
                    values => Some(OutValue::List(values)),
                };
            }
        }
        out
    }
}

#[derive(Default, Serialize)]
#[serde(rename_all = "lowercase")]
enum OutProcess {
    #[default]
    Nemesis,
    #[serde(untagged)]
    Client(ProcessId),
}

#[derive(Serialize)]
#[serde(untagged)]
enum OutValue<'a> {
    One(&'a Value),
    Pair(&'a Value, &'a Value),
    List(&'a [Value]),
    Number(i64),
    Flag(bool),
    Map(Entries<'a>),
    Transfer { from: &'a Key, to: &'a Key, amount: i64 },
    Records(Vec<(&'a Key, u64, &'a Value)>),
    Offset(Option<u64>),
    Steps(Vec<Self>),
    Txn(Vec<OutMicroOp<'a>>),
}

struct Entries<'a>(&'a [(Key, Value)]);

impl Serialize for Entries<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(key, value)| (key, value)))
    }
}

/// `["r", key, observed]`, `["w", key, value]`, `["append", key, element]`, `["range", [start, end], entries]`.
#[derive(Serialize)]
#[serde(untagged)]
enum OutMicroOp<'a> {
    Key(&'static str, &'a Key, OutReadValue<'a>),
    Range(&'static str, &'a KeyRange, Option<Entries<'a>>),
}

#[derive(Serialize)]
#[serde(untagged)]
enum OutReadValue<'a> {
    One(&'a Value),
    List(&'a [Value]),
    Nothing(()),
}

impl<'a> From<&'a MicroOp> for OutMicroOp<'a> {
    fn from(op: &'a MicroOp) -> Self {
        match op {
            MicroOp::Read { key, observed: None } => Self::Key("r", key, OutReadValue::Nothing(())),
            MicroOp::Read { key, observed: Some(ReadValue::Value(value)) } => {
                Self::Key("r", key, OutReadValue::One(value))
            }
            MicroOp::Read { key, observed: Some(ReadValue::List(values)) } => {
                Self::Key("r", key, OutReadValue::List(values))
            }
            MicroOp::ReadRange { range, observed } => Self::Range("range", range, observed.as_deref().map(Entries)),
            MicroOp::Write { key, value } => Self::Key("w", key, OutReadValue::One(value)),
            MicroOp::Append { key, value } => Self::Key("append", key, OutReadValue::One(value)),
        }
    }
}

/// Appends the event to `line`, with a line break.
pub(crate) fn write_line(event: &Event, line: &mut Vec<u8>) {
    let out = match event {
        Event::Client(event) => client_line(event),
        Event::Nemesis(event) => OutLine {
            fault: Some(event.fault),
            phase: Some(event.phase),
            detail: Some(&event.detail),
            targets: (event.targets != FaultTargets::default()).then_some(&event.targets),
            ..blank_line(event.index, event.time, OutProcess::Nemesis, "info", &event.f)
        },
    };
    serde_json::to_writer(&mut *line, &out).expect("plain structs of numbers and texts become JSON in memory");
    line.push(b'\n');
}

fn blank_line<'a>(index: u64, time: Time, process: OutProcess, kind: &'static str, f: &'a str) -> OutLine<'a> {
    OutLine { index, time, process, kind, f, ..OutLine::default() }
}

fn client_line(event: &ClientEvent) -> OutLine<'_> {
    let kind = match &event.kind {
        ClientEventKind::Invoke => "invoke",
        ClientEventKind::Complete(Outcome::Ok(_)) => "ok",
        ClientEventKind::Complete(Outcome::Fail(_)) => "fail",
        ClientEventKind::Complete(Outcome::Info(_)) => "info",
    };
    let OutCall { f, key, end, value, keys, steps, owner, permits, custom } = OutCall::from(&event.call);
    let mut line = OutLine {
        key,
        end,
        value,
        keys,
        steps,
        owner,
        permits,
        custom,
        node: event.node.as_deref(),
        is_final: event.is_final,
        ..blank_line(event.index, event.time, OutProcess::Client(event.process), kind, f)
    };
    match &event.kind {
        ClientEventKind::Invoke => {}
        ClientEventKind::Complete(Outcome::Fail(reason) | Outcome::Info(reason)) => line.error = Some(reason),
        ClientEventKind::Complete(Outcome::Ok(returned)) => put_returned(&mut line, &event.call, returned),
    }
    line
}

fn txn(ops: &[MicroOp]) -> OutValue<'_> {
    OutValue::Txn(ops.iter().map(Into::into).collect())
}

fn records(records: &[Record]) -> OutValue<'_> {
    OutValue::Records(records.iter().map(|record| (&record.key, record.offset, &record.value)).collect())
}

/// The records of a poll, or the offset of a send.
fn step_result(returned: &Returned) -> OutValue<'_> {
    match returned {
        Returned::Records(polled) => records(polled),
        Returned::Offset(offset) => OutValue::Offset(Some(*offset)),
        _ => OutValue::Offset(None),
    }
}

/// The result in one piece, whatever fields of an event it is stored in.
pub(crate) fn result_json(returned: &Returned) -> serde_json::Value {
    let out = match returned {
        Returned::Done => OutValue::Offset(None),
        Returned::Value(value) => OutValue::One(value),
        Returned::List(values) => OutValue::List(values),
        Returned::Swapped => OutValue::Flag(true),
        Returned::NotSwapped { .. } => OutValue::Flag(false),
        Returned::Flag(flag) => OutValue::Flag(*flag),
        Returned::Token(number) | Returned::Offset(number) => OutValue::Offset(Some(*number)),
        Returned::Map(entries) => OutValue::Map(Entries(entries)),
        Returned::Records(polled) => records(polled),
        Returned::Steps(results) => OutValue::Steps(results.iter().map(step_result).collect()),
        Returned::Txn(ops) => txn(ops),
        Returned::Versioned { returned, .. } => return result_json(returned),
    };
    serde_json::to_value(out).expect("a result is plain data")
}

fn put_returned<'a>(line: &mut OutLine<'a>, call: &Call, returned: &'a Returned) {
    // The field `value` of a custom call keeps its arguments.
    let is_custom = matches!(call, Call::Custom(_));
    let field = if is_custom { &mut line.result } else { &mut line.value };
    match returned {
        Returned::Done => {}
        Returned::Flag(flag) if is_custom => *field = Some(OutValue::Flag(*flag)),
        Returned::Value(value) if matches!(call, Call::Increment { .. }) => line.current = Some(value),
        Returned::Value(value) => *field = Some(OutValue::One(value)),
        Returned::List(values) => *field = Some(OutValue::List(values)),
        Returned::Swapped => line.swapped = Some(true),
        Returned::NotSwapped { current } => {
            line.swapped = Some(false);
            line.current = current.as_ref();
        }
        Returned::Flag(flag) if matches!(call, Call::Contains { .. }) => line.found = Some(*flag),
        Returned::Flag(flag) => line.changed = Some(*flag),
        Returned::Token(token) => line.token = Some(*token),
        Returned::Map(entries) => *field = Some(OutValue::Map(Entries(entries))),
        Returned::Offset(offset) => line.offset = Some(*offset),
        Returned::Records(polled) => line.value = Some(records(polled)),
        Returned::Steps(results) => line.value = Some(OutValue::Steps(results.iter().map(step_result).collect())),
        Returned::Txn(ops) => line.value = Some(txn(ops)),
        Returned::Versioned { version, returned } => {
            put_returned(line, call, returned);
            line.version = Some(*version);
        }
    }
}
