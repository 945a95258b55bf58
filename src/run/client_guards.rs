//! Whether clients and servers that the user described did what they should.

use std::collections::BTreeMap;

use rashomon_harness::CheckResult;
use rashomon_history::{Call, Operation, Outcome, Returned, Value};
use rashomon_report::statistics::{ErrorCount, most_frequent_errors};
use rashomon_report::{Guard, Verdict};

use crate::clients::is_invalid;
use crate::run::guards::guard;

/// Fewer reads without a value show nothing about the client.
const READS_MIN: usize = 10;

/// Calls that servers need not support.
const OPTIONAL: [&str; 2] = ["cas", "keep-alive"];

/// Responses that make no sense have an unknown outcome. They may hide violations.
pub(super) fn valid_responses(operations: &[Operation]) -> Guard {
    let invalid = operations.iter().find(|operation| is_invalid(&operation.outcome)).and_then(error);
    guard("all responses were valid", invalid.is_none(), invalid.unwrap_or("no invalid response"))
}

/// A type of operation that never succeeds shows nothing.
pub(super) fn every_type_succeeded(operations: &[Operation]) -> Guard {
    let mut by_type: BTreeMap<&str, Vec<&Operation>> = BTreeMap::new();
    for operation in operations.iter().filter(|operation| !operation.is_final) {
        by_type.entry(operation.call.f()).or_default().push(operation);
    }
    by_type.retain(|f, _| !OPTIONAL.contains(f));
    let failed = by_type.iter().find(|(_, operations)| operations.iter().all(|operation| error(operation).is_some()));
    let detail = match failed {
        Some((f, operations)) => {
            let errors = most_frequent_errors(operations.iter().copied());
            let ErrorCount { error, count, .. } = errors.first().cloned().unwrap_or_default();
            format!(
                "0 of {} calls of {f} succeeded; the most frequent error ({count} times): {error}",
                operations.len()
            )
        }
        None => by_type.keys().copied().collect::<Vec<_>>().join(", "),
    };
    guard("every type of operation succeeded", failed.is_none(), detail)
}

/// Turns violations into `unknown` if writes succeeded and all reads found nothing. Then a mistake in the description or in the
/// client is more likely than a server that stores nothing.
pub(super) fn doubt_empty_reads(mut results: Vec<CheckResult>, operations: &[Operation]) -> Vec<CheckResult> {
    let Some((reads, writes)) = empty_reads(operations) else { return results };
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
    let (mut reads, mut writes) = (0, 0);
    for operation in operations {
        match (&operation.call, &operation.outcome) {
            (Call::Read { .. }, Outcome::Ok(Returned::Value(Value::Nil))) => reads += 1,
            (Call::Read { .. }, Outcome::Ok(_)) => return None,
            (Call::Write { .. } | Call::Append { .. } | Call::Add { .. } | Call::Increment { .. }, Outcome::Ok(_)) => {
                writes += 1
            }
            _ => {}
        }
    }
    (reads >= READS_MIN && writes > 0).then_some((reads, writes))
}

fn error(operation: &Operation) -> Option<&str> {
    match &operation.outcome {
        Outcome::Ok(_) => None,
        Outcome::Fail(error) | Outcome::Info(error) => Some(error),
    }
}

#[cfg(test)]
mod tests {
    use rashomon_history::{ProcessId, TimeNs};

    use super::*;

    #[test]
    fn only_reads_that_find_nothing_are_doubted() {
        let operation = |call, returned| Operation {
            process: ProcessId(0),
            node: None,
            answered_by: None,
            is_final: false,
            call,
            outcome: Outcome::Ok(returned),
            invoked: TimeNs(0),
            completed: Some(TimeNs(1)),
            invoke_index: 0,
            complete_index: Some(1),
            log: None,
        };
        let write = operation(Call::Add { key: "s".into(), value: 1.into() }, Returned::Done);
        let history = |returned: Returned| {
            let reads = vec![operation(Call::Read { key: "s".into() }, returned); READS_MIN];
            [vec![write.clone()], reads].concat()
        };
        assert_eq!(empty_reads(&history(Returned::Value(Value::Nil))), Some((READS_MIN, 1)));
        assert_eq!(empty_reads(&history(Returned::Value(0.into()))), None, "a counter that lost all increments");
        assert_eq!(empty_reads(&history(Returned::List(vec![]))), None, "a set that lost all elements");
        assert_eq!(empty_reads(&history(Returned::Value(Value::Nil))[1..]), None, "nothing was written");
    }
}
