//! Report folders of etcd's robustness tests: `client-1/operations.json`, `client-1/watch.json`, ...

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};

use crate::etcd::{Entry, Exchange, Range, Request, Response, StepResult, StepType, Watch};
use crate::history::Torn;
use crate::read::clock::number_by_time;
use crate::read::pairing::Pairing;
use crate::read::source::Source;
use crate::read::{ReadBudget, ReadError, items};
use crate::{Call, History, HistoryError, MicroOp, Operation, Outcome, ProcessId, ReadValue, Record, Returned, Value};

const OPERATIONS: &str = "operations.json";
const WATCHES: &str = "watch.json";

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
struct Line {
    #[serde(alias = "ClientID")]
    client_id: u32,
    input: Request,
    call: u64,
    output: Response,
    r#return: u64,
    /// A copy of the output.
    #[serde(default, rename = "Metadata")]
    _metadata: IgnoredAny,
}

/// The folders of the clients in a report; empty if the folder is not a report.
pub(crate) fn client_folders(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let clients = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with("client-"));
    let has_files = |client: &PathBuf| [OPERATIONS, WATCHES].iter().any(|name| client.join(name).is_file());
    let mut folders: Vec<PathBuf> = clients.map(|entry| entry.path()).filter(has_files).collect();
    folders.sort();
    folders
}

/// Reads the requests and watches of all clients.
pub(crate) fn read(folder: &Path, budget: ReadBudget) -> Result<History, HistoryError> {
    let mut pairing = Pairing::default();
    let mut all: Vec<(Operation, Exchange)> = Vec::new();
    for client in client_folders(folder) {
        each(&client.join(OPERATIONS), budget, |line| request(line).map(|request| all.push(request)))?;
        each(&client.join(WATCHES), budget, |recorded| {
            all.push(watch(recorded, pairing.new_process()));
            Ok(())
        })?;
    }
    // The details must keep the order of the operations.
    all.sort_by_key(|(operation, _)| operation.invoked);
    let (mut operations, exchanges): (Vec<Operation>, Vec<Exchange>) = all.into_iter().unzip();
    for (index, operation) in (0..).zip(&mut operations) {
        operation.invoke_index = index;
    }
    number_by_time(&mut operations, &mut []);
    let history = pairing.with(operations).finish(Torn::default()).and_then(|history| history.ok_or(ReadError::Empty));
    Ok(History { etcd: Some(exchanges), ..history.map_err(|error| error.at(folder))? })
}

/// Passes all objects of a file to `take`. A client without requests or without watches lacks the file.
fn each<T: DeserializeOwned>(
    path: &Path,
    budget: ReadBudget,
    mut take: impl FnMut(T) -> Result<(), String>,
) -> Result<(), HistoryError> {
    let mut read = || {
        let mut file = File::open(path)?;
        match items::each(&mut Source::new(&mut file, budget).text()?, |edn, _| Ok(take(edn.json()?)))? {
            0 => Ok(()),
            _ => Err(ReadError::File { reason: "the last object is incomplete: copy the report again".into() }),
        }
    };
    if path.exists() { read().map_err(|error| error.at(path)) } else { Ok(()) }
}

fn operation(process: ProcessId, call: Call, outcome: Outcome, invoked: u64, completed: u64) -> Operation {
    Operation {
        invoke_index: 0,
        complete_index: Some(0),
        ..Operation::new(process, call, outcome, invoked, Some(completed))
    }
}

fn request(line: Line) -> Result<(Operation, Exchange), String> {
    let Line { client_id, input, call, output, r#return, .. } = line;
    if r#return < call {
        return Err(format!("\"Return\" is {return}, which is before \"Call\""));
    }
    let has_part = match input.r#type.as_str() {
        "range" => input.range.is_some(),
        "txn" => input.txn.is_some(),
        "leaseRevoke" => input.lease_revoke.is_some(),
        other => matches!(other, "leaseGrant" | "compact" | "defragment"),
    };
    if !has_part {
        return Err(format!("the request of the type {:?} is not known, or lacks its arguments", input.r#type));
    }
    let outcome = if !output.client_error.is_empty() {
        Outcome::Fail(output.client_error.clone())
    } else if !output.error.is_empty() || output.persisted {
        Outcome::Info(output.error.clone())
    } else {
        if !output.is_complete_for(&input) {
            return Err("the response has no error, but lacks its revision or the result of a step".into());
        }
        let returned = Returned::Txn(steps(&input, Some(&output)));
        Outcome::Ok(match u64::try_from(output.revision) {
            Ok(version @ 1..) => returned.with_version(version),
            _ => returned,
        })
    };
    let response = matches!(outcome, Outcome::Ok(_)).then_some(output);
    // A failed request may take effect after its response, so the model ignores its return time.
    let completed = if r#return == i64::MAX.unsigned_abs() { call } else { r#return };
    let ops = steps(&input, None);
    let operation = operation(ProcessId(client_id.into()), Call::Txn { ops }, outcome, call, completed);
    Ok((operation, Exchange::Request(input, response)))
}

/// A request as steps of a transaction, for people to read. A delete is shown as a write of nil.
fn steps(request: &Request, response: Option<&Response>) -> Vec<MicroOp> {
    if let Some(range) = &request.range {
        return vec![range_step(range, response.and_then(|response| response.range.as_ref()))];
    }
    let Some(txn) = &request.txn else {
        let lease = request.lease_revoke.as_ref().or(request.lease_grant.as_ref()).map(|lease| lease.id);
        let argument = lease.or(request.compact.as_ref().map(|compact| compact.revision));
        return vec![MicroOp::Write {
            key: request.r#type.as_str().into(),
            value: argument.map_or(Value::Nil, Value::Int),
        }];
    };
    let result = response.and_then(|response| response.txn.as_ref());
    let steps = txn.steps(result.is_some_and(|result| result.failure)).iter().enumerate();
    steps
        .map(|(index, step)| match step.r#type {
            StepType::Range => range_step(&step.range, result.and_then(|result| result.results.get(index))),
            StepType::Put => {
                MicroOp::Write { key: step.put.key.as_str().into(), value: step.put.value.0.as_str().into() }
            }
            StepType::Delete => MicroOp::Write { key: step.delete.key.as_str().into(), value: Value::Nil },
        })
        .collect()
}

fn range_step(range: &Range, result: Option<&StepResult>) -> MicroOp {
    let mut key = if range.end.is_empty() { range.start.clone() } else { format!("{}..{}", range.start, range.end) };
    if range.revision > 0 {
        key += &format!(" at revision {}", range.revision);
    }
    let entry = |entry: &Entry| format!("{}={}", entry.key, entry.value.0).into();
    MicroOp::Read {
        key: key.into(),
        observed: result.map(|result| ReadValue::List(result.entries.iter().map(entry).collect())),
    }
}

/// A watch is shown as one poll, from its first response to its last. The offsets are revisions.
fn watch(watch: Watch, process: ProcessId) -> (Operation, Exchange) {
    let events = watch.responses.iter().flat_map(|response| &response.events);
    let records = events.map(|event| Record {
        key: event.key.as_str().into(),
        offset: event.revision.unsigned_abs(),
        value: if event.r#type == StepType::Put { event.value.0.as_str().into() } else { Value::Nil },
    });
    let times = || watch.responses.iter().map(|response| response.time);
    let key = format!("{}{}", watch.request.key, if watch.request.with_prefix { "*" } else { "" });
    let call = Call::Poll { keys: vec![key.into()] };
    let outcome = Outcome::Ok(Returned::Records(records.collect()));
    let operation = operation(process, call, outcome, times().min().unwrap_or(0), times().max().unwrap_or(0));
    (operation, Exchange::Watches(vec![watch]))
}
