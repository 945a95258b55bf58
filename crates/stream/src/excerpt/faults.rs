//! Counts the operations that overlap a fault which took effect.

use std::ops::Range;

use rashomon_history::{Batch, FaultPhase, NemesisEvent, Operation};

use crate::checkpoint::LAST_POSITION;
use crate::operations::{end, is_ok};

const NOT_ENDED: u64 = u64::MAX;

#[derive(Default)]
pub(super) struct OperationsDuringFaults {
    /// The faults that an open or future operation may overlap.
    active: Vec<ActiveFault>,
    /// The sum for all earlier faults.
    counts: OperationCounts,
}

#[derive(Default)]
pub(super) struct OperationCounts {
    pub(super) ok: usize,
    pub(super) total: usize,
}

struct ActiveFault {
    number: u64,
    /// The positions of its start and its end.
    period: Range<u64>,
    took_effect: bool,
    counts: OperationCounts,
}

impl OperationsDuringFaults {
    pub(super) fn add(&mut self, batch: &Batch) {
        for event in &batch.nemesis {
            self.add_event(event);
        }
        for operation in &batch.completed {
            self.add_operation(operation);
        }
        let first_open = batch.open.iter().map(|open| open.invoke_index).fold(LAST_POSITION, u64::min);
        self.close_faults(first_open);
    }

    pub(super) fn finish(mut self) -> OperationCounts {
        self.close_faults(NOT_ENDED);
        self.counts
    }

    fn add_event(&mut self, event: &NemesisEvent) {
        let fault = self.active.iter_mut().rfind(|fault| fault.number == event.fault);
        match (event.phase, fault) {
            (FaultPhase::Begin, _) => self.active.push(ActiveFault {
                number: event.fault,
                period: event.index..NOT_ENDED,
                took_effect: false,
                counts: OperationCounts::default(),
            }),
            (FaultPhase::Confirmed, Some(fault)) => fault.took_effect = true,
            (FaultPhase::End, Some(fault)) => fault.period.end = event.index,
            (FaultPhase::Failed, Some(fault)) => {
                fault.period.end = event.index;
                fault.took_effect = false;
            }
            (_, None) => {}
        }
    }

    fn add_operation(&mut self, operation: &Operation) {
        let overlaps = |period: &Range<u64>| period.start < end(operation) && operation.invoke_index < period.end;
        let faults = self.active.iter_mut().filter(|fault| overlaps(&fault.period));
        // An operation counts only once, if possible for a fault that is already confirmed.
        if let Some(fault) = faults.max_by_key(|fault| fault.took_effect) {
            fault.counts.total += 1;
            fault.counts.ok += usize::from(is_ok(operation));
        }
    }

    /// Adds up the operations during the faults that ended by this position.
    fn close_faults(&mut self, position: u64) {
        for fault in self.active.extract_if(.., |fault| fault.period.end <= position) {
            if fault.took_effect {
                self.counts.total += fault.counts.total;
                self.counts.ok += fault.counts.ok;
            }
        }
    }
}
