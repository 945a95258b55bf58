//! Drains that are recorded as dequeues, as in Jepsen's test of RabbitMQ: between the invocation of the drain and its
//! completion, its process completes one dequeue for each value. Each may have an invocation of a dequeue or a drain.

use rustc_hash::FxHashSet;

use crate::read::pairing::{EventPosition, Pairing};
use crate::{Call, Operation, Outcome, ProcessId, Returned};

/// The reason of the unknown outcome of a drain that returns a word such as `:exhausted`.
pub(crate) const UNREPORTED: &str = "the drain does not report the removed values";

#[derive(Default)]
pub(crate) struct Drains {
    /// Processes whose open drain continues after a dequeue.
    continued: FxHashSet<ProcessId>,
    /// Processes whose open dequeue is a part of a drain.
    dequeuing: FxHashSet<ProcessId>,
    has_dequeues: bool,
    /// Whether a drain has kept its unknown outcome.
    has_unreported: bool,
}

impl Drains {
    /// Call this before an event of a client, with the name of its call. Returns whether the event is an invocation
    /// that needs no operation of its own.
    pub(crate) fn before(&mut self, pairing: &mut Pairing, process: ProcessId, f: Option<&str>) -> bool {
        let Some("dequeue" | "drain") = f else { return false };
        let [open] = pairing.open(process) else { return false };
        let Call::Drain { key } = &open.call else { return false };
        if f == Some("drain") {
            return self.continued.remove(&process);
        }
        let dequeue = Call::Dequeue { key: key.clone() };
        let index = pairing.last_index(process);
        pairing.operations_mut()[index].call = dequeue;
        self.continued.remove(&process);
        self.dequeuing.insert(process);
        self.has_dequeues = true;
        true
    }

    /// Call this after a completion. If it ended a dequeue of a drain, the rest of the drain begins.
    pub(crate) fn after(
        &mut self,
        pairing: &mut Pairing,
        position: &EventPosition,
        process: ProcessId,
    ) -> Result<(), String> {
        if self.dequeuing.remove(&process) {
            let index = pairing.last_index(process);
            if let Call::Dequeue { key } = pairing.operations_mut()[index].call.clone() {
                pairing.invoke(position, process, Call::Drain { key })?;
                self.continued.insert(process);
            }
        }
        Ok(())
    }

    /// If drains record their values as dequeues, the rest of each drain has only found the queue empty.
    /// Returns `false` if that is too late for the operations of an earlier call.
    pub(crate) fn finish(&mut self, operations: &mut [Operation]) -> bool {
        for operation in operations {
            if matches!(&operation.outcome, Outcome::Info(reason) if reason == UNREPORTED) {
                if self.has_dequeues {
                    operation.outcome = Outcome::Ok(Returned::List(Vec::new()));
                } else {
                    self.has_unreported = true;
                }
            }
        }
        !(self.has_dequeues && self.has_unreported)
    }
}
