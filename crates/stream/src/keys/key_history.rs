//! The operations of one key, and when old ones are replaced by a checkpoint.

use borsh::{BorshDeserialize, BorshSerialize};
use rashomon_checker::{Report, Verdict};
use rashomon_history::{Call, Operation};
use rashomon_workloads::{Check, Checked, Model, ModelReport};

use super::cut::Cut;
use super::fencing;
use super::order::{CutKind, LegalOrder};
use crate::checkpoint::is_recent;
use crate::operations::{end, is_open, is_void};
use crate::size::{operation_bytes, total_bytes};

#[derive(Default, BorshSerialize, BorshDeserialize)]
pub(super) struct KeyHistory {
    /// The checkpoint, and the operations that have completed since.
    pub(super) operations: Vec<Operation>,
    pub(super) has_forgotten: bool,
    /// Whether the checkpoint is only one of several possible ones. Then a contradiction proves nothing.
    pub(super) has_forced_cut: bool,
    /// Whether the key has a violation or can't be decided.
    pub(super) is_closed: bool,
    pub(super) bytes: usize,
    /// Whether the last check was valid, and no operation has completed since.
    pub(super) is_checked: bool,
    /// A position. The key is idle when the window has passed it.
    pub(super) last_completion: u64,
}

impl KeyHistory {
    pub(super) fn push(&mut self, operation: Operation) {
        self.bytes += operation_bytes(&operation);
        self.is_checked = false;
        self.operations.push(operation);
    }

    /// Forgets operations before the window. `checked` is the valid result for the current operations, which include the open ones.
    /// Forces a cut if more than `exact_bytes` of old operations would stay.
    pub(super) fn forget(&mut self, check: &Check, checked: &Checked, window_start: u64, exact_bytes: usize) {
        let old_len = self.operations.len();
        if checked.model == Model::Fencing {
            let horizon = self.horizon(window_start);
            fencing::keep_highest_writes(&mut self.operations, horizon);
        } else if let Some(order) = self.legal_order(checked) {
            self.cut(check, order, window_start, exact_bytes);
        }
        self.operations.retain(|operation| !is_void(operation) || end(operation) >= window_start);
        self.has_forgotten |= self.operations.len() < old_len;
        self.bytes = total_bytes(&self.operations);
    }

    /// What completed before this position is outside of the window, and precedes all open and future operations.
    fn horizon(&self, window_start: u64) -> u64 {
        // The check has sorted the operations by their invocations.
        let first_open = self.operations.iter().find(|operation| is_open(operation));
        first_open.map_or(window_start, |open| open.invoke_index.min(window_start))
    }

    /// The order that the checker has found, as indexes into the operations.
    fn legal_order<'a>(&self, checked: &'a Checked) -> Option<&'a [usize]> {
        let ModelReport::Linearizability(Report { verdict: Verdict::Valid { order }, .. }) = &checked.result else {
            return None;
        };
        let [only_object] = &order[..] else { return None };
        // The checker splits drains, so its indexes are not ours.
        let has_drain = self.operations.iter().any(|operation| matches!(operation.call, Call::Drain { .. }));
        if has_drain { None } else { Some(&only_object.order) }
    }

    fn cut(&mut self, check: &Check, order: &[usize], window_start: u64, exact_bytes: usize) {
        let find = |horizon, kind| Cut::find(check, &LegalOrder::new(&self.operations, order, horizon, kind));
        let mut cut = find(self.horizon(window_start), CutKind::Exact);
        let exact_length = cut.as_ref().map_or(0, |cut| cut.length);
        let remaining_old_bytes: usize = order[exact_length..]
            .iter()
            .map(|index| &self.operations[*index])
            .filter(|operation| is_recent(operation.invoke_index) && end(operation) < window_start)
            .map(operation_bytes)
            .sum();
        // A forced cut does not wait for open operations: they may never complete.
        if remaining_old_bytes > exact_bytes
            && let Some(forced) = find(window_start, CutKind::Forced)
            && forced.length > exact_length
        {
            cut = Some(forced);
            self.has_forced_cut = true;
        }
        if let Some(cut) = cut {
            cut.apply(&mut self.operations, order);
            self.has_forgotten = true;
        }
    }
}
