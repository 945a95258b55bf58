//! Cuts a set or a list after a read. The checkpoint has the adds of all elements, and the read, which shows their order.

use rashomon_history::{Call, Value};
use rashomon_workloads::Model;
use rustc_hash::FxHashMap;

use super::cut::Cut;
use super::order::LegalOrder;
use super::values::{repeated_values, written};
use crate::checkpoint::in_checkpoint;

pub(super) fn cut(order: &LegalOrder<'_>, model: Model) -> Option<Cut> {
    let steps = &order.steps;
    let repeated = repeated_values(order.operations, None);
    let are_unique = repeated.is_empty();
    let is_read = |index: usize| matches!(steps[index].call, Call::Read { .. });
    let is_remove = |index: usize| matches!(steps[index].call, Call::Remove { .. });
    // The read at the cut returns the element, and no other operation adds it.
    let is_needed =
        |index: usize| !is_remove(index) && written(steps[index]).is_some_and(|value| !repeated.contains(value));
    let last =
        order.candidates(is_needed).find(|&index| is_read(index) && order.can_cut_after(index, |_| are_unique))?;

    let changes = || (0..last).filter_map(|index| Some((written(steps[index])?, index)));
    // In a set, only the last change of an element counts. A list keeps all copies.
    let mut last_changes = FxHashMap::<&Value, usize>::default();
    if model == Model::Set {
        last_changes.extend(changes().filter(|(value, _)| repeated.contains(value)));
    }
    let mut checkpoint = Vec::new();
    for (value, index) in changes() {
        let is_superseded = last_changes.get(value).is_some_and(|last_change| *last_change != index);
        if is_remove(index) || is_superseded {
            continue;
        }
        let mut add = order.checkpoint_operation(index, steps[index].call.clone());
        if !are_unique {
            // Finding the order of repeated elements again would need a search, so each add ends before the next one starts.
            add.invoke_index = 2 * checkpoint.len() as u64;
            add.complete_index = Some(add.invoke_index + 1);
        }
        checkpoint.push(add);
    }
    checkpoint.push(in_checkpoint(steps[last].clone()));
    Some(Cut { length: last + 1, checkpoint })
}
