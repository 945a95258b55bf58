//! Lists and sets that only grow: each read determines what comes before it and what comes after it.
//!
//! A read comes after the adds of all elements that it returned, and before all other adds. With these edges, and the
//! order of the elements in a list, every order of the operations is legal, so no search is needed.

use rustc_hash::{FxHashMap, FxHashSet};

use super::graph::{EdgeReason, Graph};
use super::program::{OpId, Program, Status};
use crate::model::Observed;
use crate::recorded::{Change, HistoryModel, Shape};

/// Adds the edges of all objects that only grow. If the reads of an object don't determine everything, it is left
/// to the search.
pub(super) fn add_edges<M: HistoryModel>(model: &M, program: &mut Program<'_>, graph: &mut Graph) {
    let mut by_object: Vec<Vec<OpId>> = vec![Vec::new(); program.changes.len()];
    for (op, details) in (0..).zip(&program.ops) {
        by_object[details.object as usize].push(op);
    }
    for (object, ops) in by_object.into_iter().enumerate() {
        if let Change::Grows(shape) = program.changes[object]
            && !add_edges_of(model, program, graph, &ops, shape)
        {
            program.changes[object] = Change::Other;
            program.repeating.insert(object as u32, shape);
        }
    }
}

/// Adds the edges of one object. Returns `false` if an element was added twice, or if the reads contradict each other.
fn add_edges_of<M: HistoryModel>(
    model: &M,
    program: &mut Program<'_>,
    graph: &mut Graph,
    ops: &[OpId],
    shape: Shape,
) -> bool {
    let mut added_by: FxHashMap<u64, OpId> = FxHashMap::default();
    let mut reads: Vec<(Vec<u64>, OpId)> = Vec::new();
    for op in ops {
        let class = &program.class(*op).does;
        if !class.is_pure {
            if added_by.insert(model.effect(class.call), *op).is_some() {
                return false;
            }
        } else if let Observed::Effects(mut observed) = model.observes(class.call, class.returned) {
            if shape == Shape::Set {
                observed.sort_unstable();
            }
            reads.push((observed, *op));
        }
    }
    reads.sort_by_cached_key(|(observed, _)| observed.len());
    if !is_append_only(&reads, &added_by, shape) {
        return false;
    }
    let mut is_shown: FxHashSet<OpId> = FxHashSet::default();
    // Starts with the reads that returned the fewest elements.
    let mut before: Vec<OpId> = Vec::new();
    for group in reads.chunk_by(|left, right| left.0.len() == right.0.len()) {
        let own: Vec<OpId> = group.iter().map(|(_, read)| *read).collect();
        let shown = group[0].0.iter().filter_map(|element| added_by.get(element).copied());
        let new: Vec<OpId> = shown.filter(|add| is_shown.insert(*add)).collect();
        for add in &new {
            let add = &mut program.ops[*add as usize];
            add.observer = (add.status == Status::Open).then_some(own[0]);
            add.status = Status::Certain;
        }
        match shape {
            Shape::Set => {
                graph.add_all(&before, &new);
                graph.add_all(&new, &own);
            }
            Shape::List => {
                graph.add_all(&before, &new[..new.len().min(1)]);
                for pair in new.windows(2) {
                    graph.add(pair[0], pair[1], EdgeReason::Third(own[0]));
                }
                graph.add_all(&new[new.len().saturating_sub(1)..], &own);
            }
        }
        before = own;
    }
    let mut never_shown = Vec::new();
    let mut perhaps = Vec::new();
    for add in ops.iter().filter(|op| !program.class(**op).does.is_pure && !is_shown.contains(op)) {
        let list = if program.ops[*add as usize].status == Status::Certain { &mut never_shown } else { &mut perhaps };
        list.push(*add);
    }
    for add in perhaps {
        program.ops[add as usize].status = Status::Irrelevant;
    }
    graph.add_all(&before, &never_shown);
    true
}

/// Whether each read contains all elements of the shorter ones, each element once, and no element that was never added.
fn is_append_only(reads: &[(Vec<u64>, OpId)], added_by: &FxHashMap<u64, OpId>, shape: Shape) -> bool {
    let Some((largest, _)) = reads.last() else { return true };
    let elements: FxHashSet<u64> = largest.iter().copied().collect();
    elements.len() == largest.len()
        && elements.iter().all(|element| added_by.contains_key(element))
        && reads.windows(2).all(|pair| match shape {
            Shape::List => pair[1].0.starts_with(&pair[0].0),
            Shape::Set => is_subset(&pair[0].0, &pair[1].0),
        })
}

/// Whether `whole` contains all elements of `part`, each at least as many times. Both must be sorted.
fn is_subset(part: &[u64], whole: &[u64]) -> bool {
    let mut whole = whole.iter();
    part.iter().all(|element| whole.any(|other| other == element))
}
