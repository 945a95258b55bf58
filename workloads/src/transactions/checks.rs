//! The checks that the workloads with transactions share.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_checker::transactions::Consistency;
use rashomon_history::{Call, Key, MicroOp, Operation, Outcome, ReadValue, Returned, Value};

use crate::{Check, Model, Parameters, RequestedConsistency};

pub(super) fn list_checks(guarantees: &Parameters) -> Vec<Check> {
    // Without real time, a lost append looks like one that comes after all reads.
    let losses = || Check::property(Model::SetFull, guarantees).after(as_appends_and_reads);
    let anomalies = Check::consistency(Model::ListAppend, guarantees).only(is_about_data);
    vec![commit_check(guarantees).unwrap_or_else(losses), anomalies]
}

pub(super) fn register_checks(guarantees: &Parameters) -> Vec<Check> {
    let anomalies = Check::consistency(Model::RwRegister, guarantees).only(is_about_data);
    commit_check(guarantees).into_iter().chain([anomalies]).collect()
}

/// Checks that all nodes decided alike, if they report their decisions.
pub(crate) fn commit_check(guarantees: &Parameters) -> Option<Check> {
    guarantees.reports_decisions.then(|| Check::property(Model::Commit, guarantees))
}

/// Checks a property that holds from snapshot isolation on, if the system guarantees as much.
pub(crate) fn snapshot_check(model: Model, guarantees: &Parameters) -> Option<Check> {
    let level = match guarantees.consistency {
        Some(RequestedConsistency::Transactions(level)) => level,
        Some(RequestedConsistency::Linearizable | RequestedConsistency::Sequential) | None => Consistency::default(),
    };
    level.implies(Consistency::SnapshotIsolation).then(|| Check::property(model, guarantees).only(is_about_data))
}

fn is_about_data(call: &Call) -> bool {
    *call != Call::ReadDecisions
}

/// A final read of a list, and its result.
type FinalRead<'a> = (&'a Operation, &'a [Value]);

/// The history as single appends and one read of each list, which lacks an element only if no node has it in the end. Lists
/// that a node did not return are left out. `None` if no list with an acknowledged append is left.
fn as_appends_and_reads(operations: &[Operation]) -> Option<Vec<Operation>> {
    let lists = final_lists(operations);
    let mut history = Vec::new();
    // Elements that only shorter lists contain. They are not lost; the check of transactions reports that the lists differ.
    let mut elsewhere = BTreeSet::new();
    for (key, reads) in &lists {
        let (read, longest) = reads.iter().max_by_key(|(_, list)| list.len())?;
        let returned: BTreeSet<&Value> = longest.iter().collect();
        let others = reads.iter().flat_map(|(_, list)| *list).filter(|element| !returned.contains(element));
        elsewhere.extend(others.map(|element| (*key, element)));
        let outcome = Outcome::Ok(Returned::List(longest.to_vec()));
        history.push(Operation { call: Call::Read { key: (*key).clone() }, outcome, ..(*read).clone() });
    }
    let mut has_acknowledged = false;
    for operation in operations {
        let Call::Txn { ops } = &operation.call else { continue };
        for op in ops {
            let MicroOp::Append { key, value } = op else { continue };
            if lists.contains_key(key) && !elsewhere.contains(&(key, value)) {
                let mut append = operation.clone();
                append.call = Call::Append { key: key.clone(), value: value.clone() };
                if let Outcome::Ok(returned) = &mut append.outcome {
                    (*returned, has_acknowledged) = (Returned::Done, true);
                }
                history.push(append);
            }
        }
    }
    history.sort_by_key(|operation| operation.invoke_index);
    has_acknowledged.then_some(history)
}

/// The final reads of the lists that all nodes returned.
fn final_lists(operations: &[Operation]) -> BTreeMap<&Key, Vec<FinalRead<'_>>> {
    let mut nodes = BTreeSet::new();
    let mut lists: BTreeMap<&Key, Vec<FinalRead<'_>>> = BTreeMap::new();
    for operation in operations.iter().filter(|operation| operation.is_final) {
        nodes.insert(&operation.node);
        let Outcome::Ok(Returned::Txn(ops)) = &operation.outcome else { continue };
        for op in ops {
            let list = match op {
                MicroOp::Read { observed: Some(ReadValue::List(list)), .. } => list.as_slice(),
                MicroOp::Read { observed: Some(ReadValue::Value(Value::Nil)), .. } => &[],
                MicroOp::Read { .. } | MicroOp::ReadRange { .. } | MicroOp::Write { .. } | MicroOp::Append { .. } => {
                    continue;
                }
            };
            lists.entry(op.key()).or_default().push((operation, list));
        }
    }
    lists.retain(|_, reads| nodes.iter().all(|node| reads.iter().any(|(read, _)| read.node == **node)));
    lists
}
