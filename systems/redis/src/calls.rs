//! Calls as commands of Redis, and replies as outcomes.
//!
//! Values are stored as JSON: `12`, `"twelve"`. An empty register is a missing key, or `null`. The reply to a read does
//! not show its type, so the name of the key does: `s7` is a set, `l7` a list, and all others are registers.

use rashomon_clients::short_reason;
use rashomon_history::{Call, Key, Returned, Value};
use redis::Cmd;

/// Replaces the value of a register by `ARGV[2]` if it is `ARGV[1]`. Writes in its last step.
const CAS: &str = "local seen = redis.call('GET', KEYS[1]) or 'null'
if seen ~= ARGV[1] then return seen end
redis.call('SET', KEYS[1], ARGV[2])
return 1";

/// Takes all values of a queue. Values are pushed at the head and taken from the tail.
const DRAIN: &str = "local all = redis.call('LRANGE', KEYS[1], 0, -1)
redis.call('DEL', KEYS[1])
return all";

/// A command on one key.
pub(crate) struct Request {
    pub(crate) key: Key,
    /// The commands of a transaction before its `EXEC`.
    pub(crate) queued: Vec<Cmd>,
    pub(crate) command: Cmd,
    pub(crate) only_reads: bool,
}

/// A call and its command.
pub(crate) struct Exchange {
    pub(crate) request: Request,
    response: fn(&redis::Value) -> Option<Returned>,
}

impl Request {
    pub(crate) fn read(key: &Key, command: Cmd) -> Self {
        Self { key: key.clone(), queued: Vec::new(), command, only_reads: true }
    }

    pub(crate) fn write(key: &Key, command: Cmd) -> Self {
        Self { key: key.clone(), queued: Vec::new(), command, only_reads: false }
    }
}

impl Exchange {
    /// `None` for calls that Redis clients do not support.
    pub(crate) fn of(call: &Call) -> Option<Self> {
        let (key, command, response): (_, _, fn(&redis::Value) -> Option<Returned>) = match call {
            Call::Read { key } => {
                let (command, response) = read(key);
                return Some(Self { request: Request::read(key, command), response });
            }
            Call::Contains { key, value } => {
                let mut command = on("SISMEMBER", key);
                command.arg(json(value));
                return Some(Self { request: Request::read(key, command), response: flag });
            }
            Call::Write { key, value } => (key, with("SET", key, value), done),
            Call::Cas { key, from, to } => (key, script(CAS, key, &[json(from), json(to)]), swapped),
            Call::Append { key, value } => (key, with("RPUSH", key, value), counted),
            Call::Add { key, value } => (key, with("SADD", key, value), flag),
            Call::Remove { key, value } => (key, with("SREM", key, value), flag),
            Call::Delete { key } => (key, on("DEL", key), counted),
            Call::Increment { key, by } => {
                let mut command = on("INCRBY", key);
                command.arg(*by);
                (key, command, number)
            }
            Call::Enqueue { key, value } => (key, with("LPUSH", key, value), counted),
            Call::Dequeue { key } => (key, on("RPOP", key), register),
            Call::Drain { key } => (key, script(DRAIN, key, &[]), drained),
            _ => return None,
        };
        Some(Self { request: Request::write(key, command), response })
    }

    /// The result in a reply, if it is one.
    pub(crate) fn read_response(&self, response: &redis::Value) -> Result<Returned, String> {
        (self.response)(response).ok_or_else(|| short_reason(format_args!("{response:?}")))
    }
}

fn read(key: &Key) -> (Cmd, fn(&redis::Value) -> Option<Returned>) {
    match key.as_str().as_bytes().first() {
        Some(b's') => (on("SMEMBERS", key), elements),
        Some(b'l') => {
            let mut command = on("LRANGE", key);
            command.arg(0).arg(-1);
            (command, elements)
        }
        Some(_) | None => (on("GET", key), register),
    }
}

pub(crate) fn on(command: &str, key: &Key) -> Cmd {
    let mut command = redis::cmd(command);
    command.arg(key.as_str());
    command
}

fn with(command: &str, key: &Key, value: &Value) -> Cmd {
    let mut command = on(command, key);
    command.arg(json(value));
    command
}

/// A script on one key.
pub(crate) fn script(text: &str, key: &Key, arguments: &[String]) -> Cmd {
    let mut command = redis::cmd("EVAL");
    command.arg(text).arg(1).arg(key.as_str()).arg(arguments);
    command
}

fn json(value: &Value) -> String {
    serde_json::to_string(value).expect("a number or a text becomes JSON in memory")
}

fn value(response: &redis::Value) -> Option<Value> {
    match response {
        redis::Value::Nil => Some(Value::Nil),
        redis::Value::BulkString(json) => serde_json::from_slice(json).ok(),
        _ => None,
    }
}

fn register(response: &redis::Value) -> Option<Returned> {
    value(response).map(Returned::Value)
}

fn elements(response: &redis::Value) -> Option<Returned> {
    let redis::Value::Array(elements) = response else { return None };
    elements.iter().map(value).collect::<Option<_>>().map(Returned::List)
}

/// The last value is the head.
fn drained(response: &redis::Value) -> Option<Returned> {
    let redis::Value::Array(elements) = response else { return None };
    elements.iter().rev().map(value).collect::<Option<_>>().map(Returned::List)
}

fn done(response: &redis::Value) -> Option<Returned> {
    matches!(response, redis::Value::Okay).then_some(Returned::Done)
}

/// For commands that return a length, which is not needed.
fn counted(response: &redis::Value) -> Option<Returned> {
    matches!(response, redis::Value::Int(_)).then_some(Returned::Done)
}

fn number(response: &redis::Value) -> Option<Returned> {
    let redis::Value::Int(number) = response else { return None };
    Some(Returned::Value(Value::Int(*number)))
}

fn flag(response: &redis::Value) -> Option<Returned> {
    match response {
        redis::Value::Int(0) => Some(Returned::Flag(false)),
        redis::Value::Int(1) => Some(Returned::Flag(true)),
        _ => None,
    }
}

fn swapped(response: &redis::Value) -> Option<Returned> {
    match response {
        redis::Value::Int(1) => Some(Returned::Swapped),
        found => Some(Returned::NotSwapped { current: Some(value(found)?) }),
    }
}
