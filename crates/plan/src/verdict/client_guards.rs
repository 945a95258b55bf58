//! Whether clients and servers that the user described did what they should.

use std::collections::BTreeMap;

use rashomon_history::{Call, ErrorCode, Operation, Outcome, Returned, Value};
use rashomon_verdict::statistics::{ErrorCount, most_frequent_errors};
use rashomon_verdict::{Guard, Verdict};

use super::guards::guard;
use crate::{CheckResult, Plan};

/// Fewer reads without a value show nothing about the client.
const MIN_READS: usize = 10;

/// Fewer calls may all be unsuccessful by chance.
const MIN_CALLS: usize = 10;

/// Similar calls of which none succeeded.
pub(super) struct Unsuccessful {
    /// What they have in common: `calls of cas`, `writes through n2`.
    pub(super) name: String,
    /// Their number and their most frequent error.
    pub(super) description: String,
    /// Whether a guard fails. Otherwise they were few, or rejected by design, and are listed as not tested.
    pub(super) is_suspicious: bool,
}

/// Responses that make no sense have an unknown outcome. They may hide violations.
pub(super) fn valid_responses(operations: &[Operation]) -> Guard {
    let mut outcomes = operations.iter().map(|operation| &operation.outcome);
    let invalid =
        outcomes.find(|outcome| outcome.error_code() == Some(ErrorCode::InvalidResponse)).and_then(Outcome::reason);
    guard("all responses were valid", invalid.is_none(), invalid.unwrap_or("no invalid response"))
}

/// A bug in a client program hides the results of its operations. `None` if there was none.
pub(super) fn no_client_errors(operations: &[Operation]) -> Option<Guard> {
    let first = operations.iter().find(|operation| operation.outcome.error_code() == Some(ErrorCode::ClientError))?;
    let reason = first.outcome.reason()?;
    let detail = format!(
        "{}: {reason}; see clients.log, and fix the client. If a fault can cause this error, the client must report `info` or `fail`",
        first.call.f()
    );
    Some(guard("the client had no errors of its own", false, detail))
}

/// A type of operation that never succeeds shows nothing.
pub(super) fn every_type_succeeded(operations: &[Operation], optional_calls: &[&str]) -> Guard {
    let all = types_without_success(operations, optional_calls);
    let name = if all.iter().all(|calls| calls.is_suspicious) { "every" } else { "every required" };
    guard_against(&format!("{name} type of operation succeeded"), all)
}

/// Reads alone show nothing, even if there were too few writes for the other guards. `None` if one succeeded, or none was sent.
pub(super) fn a_write_succeeded(operations: &[Operation]) -> Option<Guard> {
    let (_, writes) = without_success(operations, |operation| operation.call.is_write().then_some("writes")).next()?;
    Some(guard("a write succeeded", false, format!("0 of {}{}", writes.len(), most_frequent_error(&writes))))
}

/// A node that fails all writes with errors is broken, or is not described correctly.
pub(super) fn writes_succeeded_everywhere(operations: &[Operation]) -> Guard {
    guard_against("no node answered all writes with errors", nodes_without_writes(operations))
}

fn guard_against(name: &str, unsuccessful: Vec<Unsuccessful>) -> Guard {
    let suspicious = unsuccessful.into_iter().filter(|calls| calls.is_suspicious);
    let descriptions: Vec<String> = suspicious.map(|calls| calls.description).collect();
    guard(name, descriptions.is_empty(), descriptions.join("; "))
}

/// The types of operations that never succeeded.
pub(super) fn types_without_success(operations: &[Operation], optional_calls: &[&str]) -> Vec<Unsuccessful> {
    let describe = |(f, calls): (&str, Vec<&Operation>)| Unsuccessful {
        name: format!("calls of {f}"),
        description: format!("0 of {} calls of {f} succeeded{}", calls.len(), most_frequent_error(&calls)),
        is_suspicious: calls.len() >= MIN_CALLS && !(optional_calls.contains(&f) && are_rejected(&calls)),
    };
    without_success(operations, |operation| Some(operation.call.type_name())).map(describe).collect()
}

/// The nodes whose clients wrote at first, but whose last writes all failed.
pub(super) fn nodes_that_stopped_writing(operations: &[Operation]) -> Vec<String> {
    let mut failed_since_success: BTreeMap<&str, Vec<&Operation>> = BTreeMap::new();
    for write in operations.iter().filter(|operation| operation.call.is_write()) {
        let Some(node) = write.node.as_deref() else { continue };
        if matches!(write.outcome, Outcome::Ok(_)) {
            failed_since_success.insert(node, Vec::new());
        } else if let Some(failed) = failed_since_success.get_mut(node) {
            failed.push(write);
        }
    }
    let stopped = failed_since_success.into_iter().filter(|(_, failed)| failed.len() >= MIN_CALLS);
    let describe = |(node, failed): (&str, Vec<&Operation>)| {
        format!("the last {} writes through {node} failed{}", failed.len(), most_frequent_error(&failed))
    };
    stopped.map(describe).collect()
}

/// The sentences to append to these errors if one of them is the status 202. It is no rejection, so `fail` would be wrong.
#[must_use]
pub fn advice_for_accepted(errors: &str) -> Option<&'static str> {
    let advice = " The status 202 leaves open whether a write has taken effect. If it has, add `status = { ok = [202] }` to [http].";
    errors.contains("HTTP 202").then_some(advice)
}

/// The nodes whose clients never wrote anything. Followers and replicas may reject writes by design.
pub(super) fn nodes_without_writes(operations: &[Operation]) -> Vec<Unsuccessful> {
    let describe = |(node, calls): (&str, Vec<&Operation>)| {
        let is_suspicious = calls.len() >= MIN_CALLS && !are_rejected(&calls);
        let count = calls.len();
        let error = most_frequent_error(&calls);
        let hint = if is_suspicious { "; if that is by design, the outcome must be `fail`: see `status`" } else { "" };
        let hint = advice_for_accepted(&error).map_or_else(|| hint.to_owned(), |advice| format!(".{advice}"));
        let description = format!("nothing was written through {node}: 0 of {count} writes succeeded{error}{hint}");
        Unsuccessful { name: format!("writes through {node}"), description, is_suspicious }
    };
    let by_node =
        without_success(operations, |operation| operation.node.as_deref().filter(|_| operation.call.is_write()));
    by_node.map(describe).collect()
}

/// Groups the operations of the workload, and returns the groups in which none succeeded.
fn without_success<'a>(
    operations: &'a [Operation],
    group: impl Fn(&'a Operation) -> Option<&'a str>,
) -> impl Iterator<Item = (&'a str, Vec<&'a Operation>)> {
    let mut groups: BTreeMap<&str, Vec<&Operation>> = BTreeMap::new();
    for operation in operations.iter().filter(|operation| !operation.is_final) {
        if let Some(name) = group(operation) {
            groups.entry(name).or_default().push(operation);
        }
    }
    let has_succeeded = |operation: &&Operation| match &operation.outcome {
        Outcome::Ok(Returned::Versioned { returned, .. }) => !matches!(**returned, Returned::NotSwapped { .. }),
        Outcome::Ok(returned) => !matches!(returned, Returned::NotSwapped { .. }),
        Outcome::Fail(_) | Outcome::Info(_) => false,
    };
    groups.into_iter().filter(move |(_, calls)| !calls.iter().any(has_succeeded))
}

/// Whether most of the calls certainly failed. Faults make the outcome of some unknown.
fn are_rejected(calls: &[&Operation]) -> bool {
    calls.iter().filter(|call| matches!(call.outcome, Outcome::Fail(_))).count() * 2 > calls.len()
}

fn most_frequent_error(calls: &[&Operation]) -> String {
    let errors = most_frequent_errors(calls.iter().copied());
    let describe =
        |ErrorCount { error, count, .. }: &ErrorCount| format!("; the most frequent error ({count} times): {error}");
    errors.first().map(describe).unwrap_or_default()
}

/// Turns violations into `unknown` if writes succeeded and all reads found nothing. Then a mistake in the description or in the
/// client is more likely than a server that stores nothing.
pub(super) fn downgrade_if_reads_are_empty(
    plan: &Plan,
    mut results: Vec<CheckResult>,
    operations: &[Operation],
) -> Vec<CheckResult> {
    let Some((reads, writes)) = empty_reads(operations).filter(|_| plan.system.info().has_custom_clients) else {
        return results;
    };
    for result in results.iter_mut().filter(|result| result.checker.verdict == Verdict::Invalid) {
        result.summary = "no read returned anything, although writes succeeded".into();
        result.checker.verdict = Verdict::Unknown;
        result.checker.reason = format!(
            "all {reads} reads returned nothing, although {writes} writes succeeded: check how your description or your client reads"
        );
        result.anomalies.clear();
    }
    results
}

/// The number of successful reads and writes, if no read found a value. An empty list and the number 0 are values.
fn empty_reads(operations: &[Operation]) -> Option<(usize, usize)> {
    let mut reads = 0;
    let mut writes = 0;
    let mut write_results = BTreeMap::new();
    for operation in operations {
        match (&operation.call, &operation.outcome) {
            (Call::Read { .. }, Outcome::Ok(Returned::Value(Value::Nil))) => reads += 1,
            (Call::ReadRange(_), Outcome::Ok(Returned::Map(entries))) if entries.is_empty() => reads += 1,
            (Call::ReadRange(_), Outcome::Ok(_)) => return None,
            (Call::Custom(call), Outcome::Ok(returned)) if call.only_reads && returned.is_not_found() => reads += 1,
            (Call::Custom(call), Outcome::Ok(returned)) if !call.only_reads => {
                // Writes with different results observe the state themselves, and can show a violation.
                if *write_results.entry(&call.name).or_insert(returned) != returned {
                    return None;
                }
                writes += 1;
            }
            (Call::Read { .. } | Call::ReadCopy | Call::Custom(_), Outcome::Ok(_)) => return None,
            (Call::Write { .. } | Call::Append { .. } | Call::Add { .. } | Call::Increment { .. }, Outcome::Ok(_)) => {
                writes += 1
            }
            _ => {}
        }
    }
    (reads >= MIN_READS && writes > 0).then_some((reads, writes))
}

#[cfg(test)]
mod tests {
    use rashomon_core::Time;
    use rashomon_history::{MicroOp, ProcessId};

    use super::*;

    fn operation(call: Call, returned: Returned) -> Operation {
        Operation {
            process: ProcessId(0),
            node: Some("n1".into()),
            responding_node: None,
            is_final: false,
            call,
            outcome: Outcome::Ok(returned),
            invoked: Time(0),
            completed: Some(Time(1)),
            invoke_index: 0,
            complete_index: Some(1),
            log: None,
        }
    }

    #[test]
    fn read_only_transactions_do_not_count_as_successful_writes() {
        let txn = |ops: &[MicroOp], outcome| Operation {
            outcome,
            ..operation(Call::Txn { ops: ops.to_vec() }, Returned::Done)
        };
        let read = MicroOp::Read { key: "x".into(), observed: None };
        let write = MicroOp::Write { key: "x".into(), value: 1.into() };
        let succeeded = [&read, &write].map(|op| txn(std::slice::from_ref(op), Outcome::Ok(Returned::Done)));
        let rejected = vec![txn(&[read, write], Outcome::Fail("HTTP 409".into())); MIN_CALLS];
        let history = [succeeded.to_vec(), rejected].concat();
        let guard = every_type_succeeded(&history, &[]);
        assert!(
            !guard.held && guard.detail.starts_with("0 of 10 calls of txn with a write and other steps"),
            "{guard:?}"
        );
        assert!(nodes_that_stopped_writing(&history)[0].starts_with("the last 10 writes through n1 failed"));
    }

    #[test]
    fn a_few_writes_that_all_time_out_fail_a_guard() {
        let acknowledged = operation(Call::Add { key: "s".into(), value: 1.into() }, Returned::Done);
        let history = [Operation { outcome: Outcome::Info("late".into()), ..acknowledged.clone() }, acknowledged];
        assert!(a_write_succeeded(&history[..1]).is_some_and(|guard| !guard.held));
        assert!(a_write_succeeded(&history).is_none());
    }

    #[test]
    fn only_reads_that_find_nothing_are_suspicious() {
        let write = operation(Call::Add { key: "s".into(), value: 1.into() }, Returned::Done);
        let history = |returned: Returned| {
            let reads = vec![operation(Call::Read { key: "s".into() }, returned); MIN_READS];
            [vec![write.clone()], reads].concat()
        };
        assert_eq!(empty_reads(&history(Returned::Value(Value::Nil))), Some((MIN_READS, 1)));
        assert_eq!(empty_reads(&history(Returned::Value(0.into()))), None, "a counter that lost all increments");
        assert_eq!(empty_reads(&history(Returned::List(vec![]))), None, "a set that lost all elements");
        assert_eq!(empty_reads(&history(Returned::Value(Value::Nil))[1..]), None, "nothing was written");
    }
}
