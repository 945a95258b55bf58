//! The definitions of the levels, checked by brute force on small histories.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_checker::transactions::{AnomalyKind, CycleClass, Order, TransactionOutcome};
use rashomon_history::{Key, MicroOp, ReadValue, Value};

use super::random::Small;

type State = BTreeMap<Key, Vec<Value>>;

/// Whether the transactions can have run one after the other in an order that respects the given one. All committed
/// transactions must take part, and any of those with an unknown outcome.
pub(crate) fn is_serializable(transactions: &[Small], order: Order) -> bool {
    let left: Vec<&Small> = transactions.iter().filter(|small| !small.is(TransactionOutcome::Aborted)).collect();
    try_all(&left, &State::new(), order)
}

fn try_all(left: &[&Small], state: &State, order: Order) -> bool {
    if left.iter().all(|small| small.is(TransactionOutcome::Unknown)) {
        return true;
    }
    (0..left.len()).any(|index| {
        let next = left[index];
        let must_wait = left.iter().any(|other| match order {
            Order::Data => false,
            Order::Process => other.precedes_in_process(next),
            Order::Realtime => other.precedes(next),
        });
        let mut state = state.clone();
        if must_wait || !run(next, &mut state) {
            return false;
        }
        let mut rest = left.to_vec();
        rest.remove(index);
        try_all(&rest, &state, order)
    })
}

/// Runs one transaction. Returns whether its reads returned the current values.
fn run(small: &Small, state: &mut State) -> bool {
    small.micro_ops.iter().all(|micro_op| match micro_op {
        MicroOp::ReadRange { .. } => unreachable!("no ranges are generated"),
        MicroOp::Append { key, value } => {
            state.entry(key.clone()).or_default().push(value.clone());
            true
        }
        MicroOp::Write { key, value } => {
            state.insert(key.clone(), vec![value.clone()]);
            true
        }
        MicroOp::Read { .. } if small.is(TransactionOutcome::Unknown) => true,
        MicroOp::Read { key, observed } => {
            let held = state.get(key).map_or(&[][..], Vec::as_slice);
            match observed {
                None => true,
                Some(ReadValue::List(observed)) => observed == held,
                Some(ReadValue::Value(observed)) => held.last().unwrap_or(&Value::Nil) == observed,
            }
        }
    })
}

/// The indexes of two transactions of which the first must come before the second, and the reason.
type Edge = (usize, usize, EdgeReason);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum EdgeReason {
    Ww,
    Wr,
    Rw,
    Process,
    Realtime,
}

/// All kinds of simple cycles of a history of lists. Every read must be a prefix of the longest one.
pub(crate) fn cycles(transactions: &[Small]) -> BTreeSet<AnomalyKind> {
    let edges = edges(transactions);
    let mut found = BTreeSet::new();
    for start in 0..transactions.len() {
        extend_path(&edges, &mut vec![start], &mut Vec::new(), &mut found);
    }
    found
}

fn extend_path(
    edges: &BTreeSet<Edge>,
    path: &mut Vec<usize>,
    kinds: &mut Vec<EdgeReason>,
    found: &mut BTreeSet<AnomalyKind>,
) {
    let last = path[path.len() - 1];
    for (_, to, reason) in edges.iter().filter(|(from, ..)| *from == last) {
        kinds.push(*reason);
        if *to == path[0] {
            found.extend(classify(kinds));
        } else if *to > path[0] && !path.contains(to) {
            path.push(*to);
            extend_path(edges, path, kinds, found);
            path.pop();
        }
        kinds.pop();
    }
}

fn classify(kinds: &[EdgeReason]) -> Option<AnomalyKind> {
    let count = |wanted| kinds.iter().filter(|reason| **reason == wanted).count();
    let is_adjacent =
        (0..kinds.len()).any(|at| [kinds[at], kinds[(at + 1) % kinds.len()]] == [EdgeReason::Rw, EdgeReason::Rw]);
    let class = match (count(EdgeReason::Rw), count(EdgeReason::Wr), count(EdgeReason::Ww)) {
        (0, 0, 0) => return None,
        (0, 0, _) => CycleClass::G0,
        (0, _, _) => CycleClass::G1c,
        (1, _, _) => CycleClass::GSingleItem,
        _ if is_adjacent => CycleClass::G2Item,
        _ => CycleClass::GNonadjacentItem,
    };
    let order = match (count(EdgeReason::Realtime), count(EdgeReason::Process)) {
        (0, 0) => Order::Data,
        (0, _) => Order::Process,
        _ => Order::Realtime,
    };
    Some(AnomalyKind::Cycle(class, order))
}

fn edges(transactions: &[Small]) -> BTreeSet<Edge> {
    let mut longest: BTreeMap<&Key, &[Value]> = BTreeMap::new();
    for (key, observed) in transactions.iter().flat_map(lists_read) {
        let known = longest.entry(key).or_default();
        if observed.len() > known.len() {
            *known = observed;
        }
    }
    let is_observed = |key: &Key, value: &Value| longest.get(key).is_some_and(|list| list.contains(value));
    let takes_effect = |small: &Small| match small.transaction.outcome {
        TransactionOutcome::Committed => true,
        TransactionOutcome::Aborted => false,
        TransactionOutcome::Unknown => appends(small).any(|(key, value)| is_observed(key, value)),
    };
    let effective: Vec<usize> = (0..transactions.len()).filter(|at| takes_effect(&transactions[*at])).collect();
    let mut edges = BTreeSet::new();
    for from in &effective {
        for to in &effective {
            let one = &transactions[*from];
            let other = &transactions[*to];
            if from == to {
                continue;
            }
            if one.precedes_in_process(other) {
                edges.insert((*from, *to, EdgeReason::Process));
            }
            if one.precedes(other) {
                edges.insert((*from, *to, EdgeReason::Realtime));
            }
            for (key, value) in appends(other) {
                let list = longest.get(key).copied().unwrap_or_default();
                let index = list.iter().position(|observed| observed == value).unwrap_or(list.len());
                let before = &list[..index];
                if before.last().is_some_and(|last| appends(one).any(|(k, v)| k == key && v == last)) {
                    edges.insert((*from, *to, EdgeReason::Ww));
                }
                if lists_read(one).any(|(k, observed)| k == key && observed == before) {
                    edges.insert((*from, *to, EdgeReason::Rw));
                }
            }
            for (key, observed) in lists_read(other) {
                if observed.last().is_some_and(|last| appends(one).any(|(k, v)| k == key && v == last)) {
                    edges.insert((*from, *to, EdgeReason::Wr));
                }
            }
        }
    }
    edges
}

fn appends(small: &Small) -> impl Iterator<Item = (&Key, &Value)> {
    small.micro_ops.iter().filter_map(|micro_op| match micro_op {
        MicroOp::ReadRange { .. } => unreachable!("no ranges are generated"),
        MicroOp::Append { key, value } => Some((key, value)),
        MicroOp::Read { .. } | MicroOp::Write { .. } => None,
    })
}

fn lists_read(small: &Small) -> impl Iterator<Item = (&Key, &[Value])> {
    let is_known = small.is(TransactionOutcome::Committed);
    small.micro_ops.iter().filter(move |_| is_known).filter_map(|micro_op| match micro_op {
        MicroOp::ReadRange { .. } => unreachable!("no ranges are generated"),
        MicroOp::Read { key, observed: Some(ReadValue::List(observed)) } => Some((key, observed.as_slice())),
        MicroOp::Read { key, observed: Some(ReadValue::Value(Value::Nil)) } => Some((key, &[][..])),
        MicroOp::Read { .. } | MicroOp::Append { .. } | MicroOp::Write { .. } => None,
    })
}
