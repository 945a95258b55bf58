//! Descriptions of operations.

use rashomon_history::{Call, Operation, Outcome, Returned, Value};

use super::access;
use crate::operation::{OperationFormatter, Partition};
use crate::report::WitnessOperation;

/// Describes an operation, for example as "read 7 from x".
pub(crate) fn describe_call(call: &Call, returned: Option<&Returned>) -> String {
    let plain_read = call.as_plain_read();
    let call = plain_read.as_ref().unwrap_or(call);
    match (call, returned) {
        (_, Some(Returned::Versioned { version, returned })) => {
            format!("{} (version {version})", describe_call(call, Some(returned)))
        }
        (Call::Read { key }, Some(Returned::Value(value))) => format!("read {value} from {key}"),
        // Explanations name the elements that matter.
        (Call::Read { key }, Some(Returned::List(values))) if values.len() > SHOWN_MAX => {
            format!("read {} elements from {key}", values.len())
        }
        (Call::Read { key }, Some(Returned::List(values))) => format!("read {} from {key}", list(values)),
        (Call::Read { key }, Some(Returned::Map(entries))) if entries.len() > SHOWN_MAX => {
            let from = if key.as_str().is_empty() { String::new() } else { format!(" from {key}") };
            format!("read {} entries{from}", entries.len())
        }
        (Call::Read { .. }, Some(everything @ Returned::Map(_))) => format!("read {everything}"),
        (Call::Read { key }, _) => format!("tried to read {key}"),
        (Call::Write { key, value }, Some(_)) => format!("wrote {value} to {key}"),
        (Call::Write { key, value }, None) => format!("tried to write {value} to {key}"),
        (Call::Cas { key, from, to }, Some(Returned::NotSwapped { current: Some(current) })) => {
            format!("failed to replace {from} by {to} in {key} (the value was {current})")
        }
        (Call::Cas { key, from, to }, Some(Returned::NotSwapped { current: None })) => {
            format!("failed to replace {from} by {to} in {key} (the value was different)")
        }
        (Call::Cas { key, from, to }, Some(_)) => format!("replaced {from} by {to} in {key}"),
        (Call::Cas { key, from, to }, None) => format!("tried to replace {from} by {to} in {key}"),
        (Call::Append { key, value }, Some(_)) => format!("appended {value} to {key}"),
        (Call::Append { key, value }, None) => format!("tried to append {value} to {key}"),
        (Call::Add { key, value }, Some(Returned::Flag(false))) => format!("found {value} already in {key}"),
        (Call::Add { key, value }, Some(Returned::Token(token))) => {
            format!("added {value} to {key} with token {token}")
        }
        (Call::Add { key, value }, Some(_)) => format!("added {value} to {key}"),
        (Call::Add { key, value }, None) => format!("tried to add {value} to {key}"),
        (Call::Delete { key }, Some(_)) => format!("deleted {key}"),
        (Call::Delete { key }, None) => format!("tried to delete {key}"),
        (Call::ReadRange(range), Some(Returned::Map(entries))) if entries.len() > SHOWN_MAX => {
            format!("read {} entries from {range}", entries.len())
        }
        (Call::ReadRange(range), Some(entries)) => format!("read {entries} from {range}"),
        (Call::DeleteRange(range), Some(_)) => format!("deleted {range}"),
        (Call::Remove { key, value }, Some(Returned::Flag(false))) => format!("found no {value} to remove in {key}"),
        (Call::Remove { key, value }, Some(_)) => format!("removed {value} from {key}"),
        (Call::Contains { key, value }, Some(Returned::Flag(true))) => format!("found {value} in {key}"),
        (Call::Contains { key, value }, Some(_)) => format!("did not find {value} in {key}"),
        (Call::Increment { key, by }, Some(Returned::Value(value))) => {
            format!("added {by} to {key}, which made it {value}")
        }
        (Call::Increment { key, by }, Some(_)) => format!("added {by} to {key}"),
        (Call::Enqueue { key, value }, Some(_)) => format!("put {value} into {key}"),
        (Call::Dequeue { key }, Some(Returned::Value(Value::Nil))) => format!("found {key} empty"),
        (Call::Dequeue { key }, Some(Returned::Value(value))) => format!("took {value} from {key}"),
        (Call::Push { key, value }, Some(_)) => format!("pushed {value} onto {key}"),
        (Call::Pop { key }, Some(Returned::Value(Value::Nil))) => format!("found {key} empty"),
        (Call::Pop { key }, Some(Returned::Value(value))) => format!("popped {value} from {key}"),
        (Call::Drain { key }, Some(Returned::List(values))) => format!("drained {} from {key}", list(values)),
        (Call::OpenSession { owner }, Some(_)) => format!("opened session {owner}"),
        (Call::KeepAlive { owner }, Some(_)) => format!("kept session {owner} alive"),
        (Call::Acquire { owner, .. }, Some(Returned::Token(token))) => {
            format!("acquired {} for {owner} with token {token}", lock(call))
        }
        (Call::Acquire { owner, .. }, Some(_)) => format!("acquired {} for {owner}", lock(call)),
        (Call::Release { owner, .. }, Some(_)) => format!("released {} of {owner}", lock(call)),
        (Call::Generate { .. }, Some(Returned::Value(value))) => format!("was given {value}"),
        (Call::Transfer { from, to, amount }, Some(_)) => format!("moved {amount} from {from} to {to}"),
        (Call::Send { key, value }, Some(Returned::Offset(offset))) => {
            format!("sent {value} to {key}, to offset {offset}")
        }
        (Call::Send { key, value }, Some(_)) => format!("sent {value} to {key}"),
        (Call::Assign { .. }, Some(_)) => format!("did {call}"),
        (Call::Txn { .. }, Some(Returned::Txn(_))) => {
            format!("committed {returned}", returned = returned.map_or(String::new(), ToString::to_string))
        }
        (Call::Poll { .. }, Some(Returned::Records(records))) => {
            format!("called {call}, which returned {}", list(records))
        }
        (Call::Custom(_), Some(Returned::Done)) => format!("called {call}"),
        (_, Some(returned)) => format!("called {call}, which returned {returned}"),
        (Call::Txn { .. }, None) => call.to_string().replacen("txn", "tried to commit", 1),
        (_, None) => format!("tried to {call}"),
    }
}

/// Names the lock of a call, or the permits of the semaphore.
fn lock(call: &Call) -> String {
    match call {
        Call::Acquire { key, permits, .. } | Call::Release { key, permits, .. } if *permits != 1 => {
            format!("{permits} of {key}")
        }
        _ => call.key().map_or(String::new(), ToString::to_string),
    }
}

impl Partition<'_, Call, Returned> {
    /// For example "process 3 (n2) read 7 from x".
    pub(crate) fn did(&self, index: u32) -> String {
        let entry = self.recorded(index);
        format!("{} {}", self.formatter.process_name(entry.position), describe_call(entry.call, entry.returned))
    }

    pub(crate) fn started_at(&self, index: u32) -> String {
        self.formatter.invoked(self.entries[index as usize].position)
    }

    pub(crate) fn completion(&self, index: u32) -> String {
        self.formatter.completed(self.entries[index as usize].position)
    }
}

/// Maximum number of list elements or map entries to show. A larger read shows only its size.
const SHOWN_MAX: usize = 12;

/// Formats a list. A long list shows only its first and last elements.
fn list<T: ToString>(values: &[T]) -> String {
    let join = |values: &[T]| values.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    if values.len() <= SHOWN_MAX {
        return format!("[{}]", join(values));
    }
    let first = &values[..SHOWN_MAX / 4];
    let last = &values[values.len() - SHOWN_MAX / 2..];
    format!("[{}, ..., {}] ({} elements)", join(first), join(last), values.len())
}

/// Describes operations by their recorded processes, nodes and times.
pub(crate) struct Recorded<'a> {
    pub(crate) operations: &'a [Operation],
}

impl OperationFormatter for Recorded<'_> {
    fn process_name(&self, position: usize) -> String {
        let operation = &self.operations[position];
        match operation.responder() {
            Some(node) => format!("process {} ({node})", operation.process),
            None => format!("process {}", operation.process),
        }
    }

    fn invoked(&self, position: usize) -> String {
        self.operations[position].invoked.to_string()
    }

    fn completed(&self, position: usize) -> String {
        let operation = &self.operations[position];
        match (&operation.outcome, operation.completed) {
            (Outcome::Ok(_) | Outcome::Fail(_), Some(completed)) => completed.to_string(),
            (Outcome::Info(_), _) | (_, None) => "never".into(),
        }
    }
}

/// Describes the operations of a recorded history by their positions.
#[derive(Clone, Copy)]
pub(crate) struct Describer<'a> {
    pub(crate) operations: &'a [Operation],
}

impl Describer<'_> {
    /// "process 3 (n2) read 7 from x"
    pub(crate) fn did(self, position: u32) -> String {
        let operation = &self.operations[position as usize];
        let returned = access::returned(operation).or(operation.log_details().received.as_ref());
        format!("{} {}", self.process(position), describe_call(&operation.call, returned))
    }

    /// "process 3 (n2)"
    pub(crate) fn process(self, position: u32) -> String {
        Recorded { operations: self.operations }.process_name(position as usize)
    }

    /// "1.204 s"
    pub(super) fn started_at(self, position: u32) -> String {
        Recorded { operations: self.operations }.invoked(position as usize)
    }

    /// "1.210 s", or "never"
    pub(super) fn completion(self, position: u32) -> String {
        Recorded { operations: self.operations }.completed(position as usize)
    }

    /// "process 3 (n2) read 7 from x, from 1.204 s to 1.210 s"
    pub(crate) fn whole(self, position: u32) -> String {
        self.with_outcome(&self.did(position), position)
    }

    /// Adds the times and the outcome of an operation to a description of what it did.
    pub(crate) fn with_outcome(self, did: &str, position: u32) -> String {
        let did = format!("{did}, from {}", self.started_at(position));
        let operation = &self.operations[position as usize];
        match operation.outcome {
            Outcome::Ok(_) => format!("{did} to {}", self.completion(position)),
            Outcome::Fail(_) => format!("{did} to {}, and failed", self.completion(position)),
            Outcome::Info(_) if operation.log_details().received.is_some() => format!("{did} on, with unknown outcome"),
            Outcome::Info(_) => format!("{did} on, with no response"),
        }
    }

    pub(crate) fn operation(self, position: u32) -> WitnessOperation {
        WitnessOperation { position: position as usize, text: self.whole(position) }
    }
}
