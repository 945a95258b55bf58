//! The guard that the final reads of a custom workload cover what was acknowledged.

use rashomon_core::counted;
use rashomon_custom::{UnreadWrites, unread_writes};
use rashomon_history::{Operation, shortened};
use rashomon_verdict::{Gap, GapScope, Guard};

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
    pub(crate) fn unlisted_writes(&self, workload: &str, operations: &[Operation]) -> Option<Gap> {
        let unlisted = self.unread_writes(workload, operations)?.maybe_replaced;
        let example = shortened(&unlisted.first()?.call, MAX_CALL_CHARS);
        let text = format!(
            "the loss of {} that no final read lists, such as `{example}`: other writes replaced or removed the data, \
             or the lists are incomplete",
            counted(unlisted.len(), "acknowledged write")
        );
        Some(Gap::named(GapScope::AnyRun, "unlisted writes", text))
    }

    pub(crate) fn all_writes_were_read(&self, workload: &str, operations: &[Operation]) -> Option<Guard> {
        let UnreadWrites { missed: unread, maybe_replaced, .. } = self.unread_writes(workload, operations)?;
        let acknowledged = operations.iter().filter(|it| it.call.is_write() && it.outcome.returned().is_some()).count();
        let detail = match unread.first() {
            None if maybe_replaced.is_empty() => {
                format!("each of {acknowledged} has a final read of its object or its key")
            }
            None => format!("except {} of {acknowledged} that may have been replaced", maybe_replaced.len()),
            Some(first) => format!(
                "{} of {acknowledged} were not, such as `{}`; unless the server has lost them, each key and each object needs a final read that succeeds, and a list all its pages",
                unread.len(),
                shortened(&first.call, MAX_CALL_CHARS)
            ),
        };
        let name = "all acknowledged writes were read at the end".into();
        Some(Guard { name, held: unread.is_empty(), detail, is_coverage: false })
    }
}
