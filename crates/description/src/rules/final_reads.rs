//! The guard that the final reads of a custom workload cover what was acknowledged.

use rashomon_core::counted;
use rashomon_custom::{UnreadWrites, unread_writes};
use rashomon_history::{Operation, shortened};
use rashomon_verdict::{Gap, Goal, TrustProblem, Untrusted};

use crate::Description;

const MAX_CALL_CHARS: usize = 80;

impl Description {
    /// `None` for built-in workloads, which read everything, and if queries or programs check the stored data instead of a model.
    fn unread_writes<'a>(&self, workload: &str, operations: &'a [Operation]) -> Option<UnreadWrites<'a>> {
        let definition = self.custom_workloads.get(workload)?;
        if definition.model.is_empty() && self.invariants_of(workload).any(|rule| rule.always.is_none()) {
            return None;
        }
        Some(unread_writes(operations))
    }

    /// The writes for which the history does not show whether the final lists should contain them.
    pub(crate) fn unlisted_writes(&self, workload: &str, operations: &[Operation]) -> Option<Goal> {
        let unlisted = self.unread_writes(workload, operations)?.maybe_replaced;
        let example = shortened(&unlisted.first()?.call, MAX_CALL_CHARS);
        let text = format!(
            "the loss of {} that no final read lists, such as `{example}`: other writes replaced or removed the data, \
             or the lists are incomplete",
            counted(unlisted.len(), "acknowledged write")
        );
        Some(Goal::lasting_gap(Gap::UnlistedWrites, text))
    }

    /// The writes whose loss no final read would show.
    pub(crate) fn missed_writes(&self, workload: &str, operations: &[Operation]) -> Option<TrustProblem> {
        let unread = self.unread_writes(workload, operations)?.missed;
        let acknowledged = operations.iter().filter(|it| it.call.is_write() && it.outcome.returned().is_some()).count();
        Some(Untrusted::UnreadWrites.because(format!(
            "{} of {acknowledged} were not, such as `{}`; unless the server has lost them, each key and each object needs a final read that succeeds, and a list all its pages",
            unread.len(),
            shortened(&unread.first()?.call, MAX_CALL_CHARS)
        )))
    }
}
