//! Finds the kinds of anomalies that the witness of a history hides.
//!
//! The check for linearizability explains one anomaly. If that is a known finding, a second bug in the same history must still fail
//! the run. So the check is repeated with relaxed histories, each of which lacks one class of anomalies. A relaxed history is
//! legal if the real one is, so each of its violations is real. The same holds for the history without the key of the witness.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_checker::Options;
use rashomon_history::{Call, Key, Operation, Outcome, Returned, Value};
use rashomon_verdict::Failure;
use rashomon_workloads::{Checked, Model, ModelReport, Parameters};

use crate::CheckResult;

/// So many further keys with a violation are looked for. Each takes another check.
const MAX_FURTHER_KEYS: usize = 8;

/// What is wrong with a read, whatever the order of the operations.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum BadValue {
    NeverWritten,
    OfFailedWrite,
    Duplicate,
}

/// For each key and value, the number of writes that may have taken effect. It is 0 if all have failed.
type WriteCounts<'a> = BTreeMap<(&'a Key, &'a Value), usize>;

impl CheckResult {
    /// Adds a failure for each further kind of anomaly: on other keys, and for registers, sets and lists also on the same one. `operations` is the whole history.
    #[must_use]
    pub fn with_hidden_anomalies(
        mut self,
        check: &Checked,
        parameters: &Parameters,
        operations: &[Operation],
        options: &Options,
    ) -> Self {
        let has_one_witness = matches!(check.result, ModelReport::Linearizability(_) | ModelReport::Sequential(_));
        let operations = check.operations.as_deref().unwrap_or(operations);
        self = self.with_separate_losses(check, parameters, operations, options);
        if self.failures.is_empty() || !has_one_witness {
            return self;
        }
        let check_again = |relaxed: &[Operation]| {
            let checked = check.model.check(parameters, relaxed, options).ok()?;
            Some(Self::of(&checked, relaxed).with_separate_losses(&checked, parameters, relaxed, options))
        };
        let mut further = Vec::new();
        if operations.iter().all(|operation| is_supported(check.model, operation)) {
            let histories = relaxed_histories(check.model, operations, &parameters.initial);
            further.extend(histories.iter().filter_map(|relaxed| check_again(relaxed)));
        }
        // Each check with a model of the user runs a program.
        if check.model != Model::Custom {
            further.extend(on_other_keys(&self, operations, check_again));
        }
        for mut result in further {
            self.missing_writes.append(&mut result.missing_writes);
            self.failures.extend(failures_with_indexes(result));
        }
        self.failures = Failure::distinct(self.failures);
        self
    }
}

/// Removes the key of each witness, and checks the rest of the history.
fn on_other_keys(
    first: &CheckResult,
    operations: &[Operation],
    check: impl Fn(&[Operation]) -> Option<CheckResult>,
) -> Vec<CheckResult> {
    let mut results: Vec<CheckResult> = Vec::new();
    let mut rest = operations.to_vec();
    while results.len() < MAX_FURTHER_KEYS {
        // The checker names a witness after its key only if keys are independent.
        let Some(key) = results.last().unwrap_or(first).anomalies.first().and_then(|it| it.key.as_ref()) else { break };
        let count_before = rest.len();
        rest.retain(|operation| operation.call.key().is_none_or(|own| own.to_string() != *key));
        if rest.len() == count_before || rest.iter().any(|operation| operation.call.keys().len() != 1) {
            break;
        }
        let Some(result) = check(&rest) else { break };
        results.push(result);
    }
    results
}

/// With other operations, a relaxed history could have a violation that the real one lacks.
fn is_supported(model: Model, operation: &Operation) -> bool {
    let returned = operation.outcome.returned();
    match (model, &operation.call) {
        (Model::Register, Call::Read { .. }) => matches!(returned, None | Some(Returned::Value(_))),
        (Model::Set | Model::ListAppend, Call::Read { .. }) => {
            matches!(returned, None | Some(Returned::List(_) | Returned::Value(Value::Nil)))
        }
        (Model::Register, Call::Write { .. } | Call::Cas { .. } | Call::Delete { .. })
        | (Model::Set, Call::Add { .. })
        | (Model::ListAppend, Call::Append { .. }) => true,
        _ => false,
    }
}

/// The proof and the counts are about the relaxed history, which users never see. So a description only points into the real one.
pub(crate) fn failures_with_indexes(result: CheckResult) -> Vec<Failure> {
    let operations = result.anomalies.iter().flat_map(|anomaly| &anomaly.operations);
    let indexes: Vec<String> = operations.map(|operation| operation.index.to_string()).collect();
    let description = format!("a further anomaly, at index {} of the history", indexes.join(", "));
    result.failures.into_iter().map(|failure| Failure { description: description.clone(), ..failure }).collect()
}

fn relaxed_histories(model: Model, operations: &[Operation], initial: &Value) -> Vec<Vec<Operation>> {
    let writes = write_counts(operations);
    let mut first_bad_reads = BTreeMap::new();
    let mut without_bad_reads = Vec::new();
    for operation in operations {
        let bad_values = bad_values(operation, &writes, initial);
        if bad_values.is_empty() {
            without_bad_reads.push(operation.clone());
        }
        for (kind, value) in bad_values {
            first_bad_reads.entry(kind).or_insert((operation, value));
        }
    }
    let mut histories: Vec<_> =
        first_bad_reads.values().map(|(read, value)| only_value(operations, read, value)).collect();
    if model != Model::Register {
        histories.push(without_lost_elements(&without_bad_reads));
    }
    if !first_bad_reads.is_empty() {
        histories.push(without_bad_reads);
    }
    histories
}

fn written(call: &Call) -> Option<(&Key, &Value)> {
    match call {
        Call::Write { key, value }
        | Call::Add { key, value }
        | Call::Append { key, value }
        | Call::Cas { key, to: value, .. } => Some((key, value)),
        _ => None,
    }
}

/// The key of a successful read, and its value or its elements.
fn read_values(operation: &Operation) -> Option<(&Key, &[Value])> {
    match (&operation.call, operation.outcome.returned()?) {
        (Call::Read { key }, Returned::Value(value)) => Some((key, std::slice::from_ref(value))),
        (Call::Read { key }, Returned::List(elements)) => Some((key, elements)),
        _ => None,
    }
}

fn write_counts(operations: &[Operation]) -> WriteCounts<'_> {
    let mut counts = WriteCounts::new();
    for operation in operations {
        if let Some(write) = written(&operation.call) {
            let has_failed = matches!(operation.outcome, Outcome::Fail(_));
            *counts.entry(write).or_default() += usize::from(!has_failed);
        }
    }
    counts
}

/// One example for each kind of bad value that an operation has read.
fn bad_values<'a>(
    operation: &'a Operation,
    writes: &WriteCounts<'a>,
    initial: &Value,
) -> BTreeMap<BadValue, &'a Value> {
    let mut bad = BTreeMap::new();
    let Some((key, values)) = read_values(operation) else { return bad };
    let mut occurrences: BTreeMap<&Value, usize> = BTreeMap::new();
    for value in values.iter().filter(|value| *value != initial && **value != Value::Nil) {
        *occurrences.entry(value).or_default() += 1;
    }
    for (value, occurrences) in occurrences {
        let kind = match writes.get(&(key, value)) {
            None => BadValue::NeverWritten,
            Some(0) => BadValue::OfFailedWrite,
            Some(writes) if occurrences > *writes => BadValue::Duplicate,
            Some(_) => continue,
        };
        bad.insert(kind, value);
    }
    bad
}

/// One read, reduced to one value, with the writes of that value.
fn only_value(operations: &[Operation], read: &Operation, value: &Value) -> Vec<Operation> {
    let write = read.call.key().map(|key| (key, value));
    let is_kept =
        |operation: &&Operation| operation.invoke_index == read.invoke_index || written(&operation.call) == write;
    let mut history: Vec<Operation> = operations.iter().filter(is_kept).cloned().collect();
    for operation in &mut history {
        if let Outcome::Ok(Returned::List(elements)) = &mut operation.outcome {
            elements.retain(|element| element == value);
        }
    }
    history
}

/// The history as if only those elements had been added that the last read of their key returns.
fn without_lost_elements(operations: &[Operation]) -> Vec<Operation> {
    let last_reads: BTreeMap<&Key, &[Value]> = operations.iter().filter_map(read_values).collect();
    let mut remaining = BTreeSet::new();
    for (key, elements) in last_reads {
        remaining.extend(elements.iter().map(|element| (key, element)));
    }
    let is_kept = |operation: &&Operation| written(&operation.call).is_none_or(|write| remaining.contains(&write));
    let mut history: Vec<Operation> = operations.iter().filter(is_kept).cloned().collect();
    for operation in &mut history {
        if let (Call::Read { key }, Outcome::Ok(Returned::List(elements))) = (&operation.call, &mut operation.outcome) {
            elements.retain(|element| remaining.contains(&(key, element)));
        }
    }
    history
}

#[cfg(test)]
mod tests {
    use std::fmt::Write;

    use rashomon_history::ReadOptions;

    use super::*;

    /// The sorted signatures of consecutive operations, each with its outcome, its function and its value.
    fn signatures(model: Model, calls: &[(&str, &str, &str)]) -> Vec<String> {
        signatures_of_keys(model, &[calls])
    }

    /// The same with one list of operations for each key.
    fn signatures_of_keys(model: Model, keys: &[&[(&str, &str, &str)]]) -> Vec<String> {
        let calls = keys.concat();
        let mut text = String::new();
        for (process, (outcome, f, value)) in calls.iter().enumerate() {
            let argument = if *f == "read" { "nil" } else { value };
            writeln!(text, "{{:process {process}, :type :invoke, :f :{f}, :value {argument}}}").unwrap();
            writeln!(text, "{{:process {process}, :type :{outcome}, :f :{f}, :value {value}}}").unwrap();
        }
        let history = ReadOptions::default().read_from("history.edn".as_ref(), text.as_bytes()).unwrap();
        let mut operations = history.operations().to_vec();
        let key_numbers = keys.iter().enumerate().flat_map(|(number, calls)| calls.iter().map(move |_| number));
        for (operation, number) in operations.iter_mut().zip(key_numbers).filter(|(_, number)| *number > 0) {
            operation.call.keys_mut().into_iter().for_each(|key| *key = format!("k{number}").as_str().into());
        }
        let operations = &operations[..];
        let parameters = Parameters::default();
        let options = Options::default();
        let check = model.check(&parameters, operations, &options).unwrap();
        let result =
            CheckResult::of(&check, operations).with_hidden_anomalies(&check, &parameters, operations, &options);
        let mut signatures: Vec<String> = result.failures.iter().map(|failure| failure.signature.to_string()).collect();
        signatures.sort();
        signatures
    }

    #[test]
    fn an_anomaly_hides_none_on_another_key() {
        let stale = [("ok", "add", "1"), ("ok", "read", "1"), ("ok", "read", "0"), ("ok", "read", "1")];
        let too_large = [("ok", "add", "1"), ("ok", "read", "5")];
        let mut alone = [signatures(Model::Counter, &stale), signatures(Model::Counter, &too_large)].concat();
        alone.sort();
        assert!(alone.len() == 2 && alone[0] != alone[1], "{alone:?}");
        assert_eq!(signatures_of_keys(Model::Counter, &[&stale, &too_large]), alone);
    }

    #[test]
    fn the_loss_of_an_unacknowledged_write_has_its_own_signature() {
        let cases = [
            (Model::Register, ("write", "1"), ("read", "1", "nil")),
            (Model::Set, ("add", "1"), ("read", "[1]", "[]")),
            (Model::SetFull, ("add", "1"), ("read", "[1]", "[]")),
            (Model::ListAppend, ("append", "1"), ("read", "[1]", "[]")),
            (Model::Counter, ("add", "1"), ("read", "1", "0")),
            (Model::ListAppend, ("txn", "[[:append 1 1]]"), ("txn", "[[:r 1 [1]]]", "[[:r 1 []]]")),
            (Model::RwRegister, ("txn", "[[:w 1 1]]"), ("txn", "[[:r 1 1]]", "[[:r 1 nil]]")),
        ];
        for (model, (write, value), (read, before, after)) in cases {
            for outcome in ["ok", "info"] {
                let found = signatures(model, &[(outcome, write, value), ("ok", read, before), ("ok", read, after)]);
                let is_right =
                    |signature: &String| signature.starts_with("unacknowledged write") == (outcome == "info");
                assert!(!found.is_empty() && found.iter().all(is_right), "{model}, {outcome} {write}: {found:?}");
            }
        }
    }

    #[test]
    fn an_unacknowledged_write_hides_no_acknowledged_loss() {
        let unacknowledged = [("info", "write", "1"), ("ok", "read", "1")];
        let later_loss = [("ok", "read", "nil"), ("ok", "write", "2"), ("ok", "read", "nil")];
        let comes_back = [("ok", "write", "2"), ("ok", "read", "2"), ("ok", "read", "1")];
        for rest in [later_loss, comes_back] {
            let found = signatures(Model::Register, &[&unacknowledged[..], &rest].concat());
            assert!(found[0].starts_with("linearizability"), "{found:?}");
        }
    }

    #[test]
    fn a_loss_hides_no_other_anomaly_of_its_set() {
        let loss = [("ok", "add", "1"), ("ok", "read", "[]"), ("fail", "add", "3"), ("ok", "add", "2")];
        let with_read = |elements| {
            signatures(Model::Set, &[&loss[..], &[("ok", "read", elements), ("ok", "read", "[2]")]].concat())
        };
        assert_eq!(with_read("[2]"), ["set: lost elements"]);
        assert_eq!(with_read("[]"), ["linearizability: stale read", "set: lost elements"]);
        assert_eq!(
            with_read("[2 3 9]"),
            ["linearizability: failed write seen", "linearizability: never-written value", "set: lost elements"]
        );
    }

    #[test]
    fn a_loss_hides_no_duplicate_in_a_list() {
        let calls = [("ok", "append", "1"), ("ok", "read", "[]"), ("ok", "append", "2"), ("ok", "read", "[2 2]")];
        assert_eq!(signatures(Model::ListAppend, &calls), ["linearizability: duplicate", "list-append: lost elements"]);
    }

    #[test]
    fn a_register_shows_an_old_value_and_a_value_that_was_never_written() {
        let calls =
            [("ok", "read", "9"), ("ok", "write", "1"), ("ok", "write", "2"), ("ok", "read", "1"), ("ok", "read", "2")];
        assert_eq!(
            signatures(Model::Register, &calls),
            ["linearizability: never-written value", "linearizability: stale read"]
        );
    }
}
