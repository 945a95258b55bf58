//! Cuts a FIFO queue. The values that are still in it keep their enqueues, so their order stays open.

use std::collections::VecDeque;

use rashomon_history::{Call, Operation, Returned, Value};

use super::cut::Cut;
use super::order::LegalOrder;
use super::values::repeated_values;
use crate::operations::{end, is_ok, is_open};

/// No operation starts after this position.
const NEVER: u64 = u64::MAX;

pub(super) fn cut(order: &LegalOrder<'_>) -> Option<Cut> {
    // An enqueued nil counts as repeated, because an empty queue also returns nil.
    let has_unique_values = repeated_values(order.operations, Some(&Value::Nil)).is_empty();
    let mut queue = QueueReplay { has_unique_values, waiting: VecDeque::new(), dequeued: 0, unproven_until: None };
    let mut latest_cut = None;
    for (index, &step) in order.steps[..order.settled].iter().enumerate() {
        if is_enqueue(step) {
            queue.waiting.push_back(step);
            continue;
        }
        queue.dequeue(step);
        if is_ok(step) && (order.is_forced() || queue.is_exact(order, index)) && queue.is_sound(order, index) {
            latest_cut = Some((index + 1, queue.dequeued));
        }
    }
    let (length, dequeued) = latest_cut?;
    let enqueues = order.steps[..length].iter().copied().filter(|step| is_enqueue(step));
    Some(Cut { length, checkpoint: enqueues.skip(dequeued).cloned().collect() })
}

/// The queue after the first steps of a legal order.
struct QueueReplay<'a> {
    has_unique_values: bool,
    /// The enqueues of the values in the queue.
    waiting: VecDeque<&'a Operation>,
    /// The number of values that have left the queue.
    dequeued: usize,
    /// Set while another order might not use an unknown step. An unknown dequeue has only taken a value for certain if something
    /// that started after the enqueue of that value has come past it. This is the position at which that enqueue ended.
    unproven_until: Option<u64>,
}

impl QueueReplay<'_> {
    fn dequeue(&mut self, dequeue: &Operation) {
        let enqueue = self.waiting.pop_front();
        if enqueue.is_some() {
            self.dequeued += 1;
        }
        if !is_ok(dequeue) {
            let position = match enqueue {
                Some(enqueue) if is_ok(enqueue) && self.has_unique_values => end(enqueue),
                _ => NEVER,
            };
            self.unproven_until = self.unproven_until.max(Some(position));
            return;
        }
        if !self.has_unique_values && enqueue.is_some_and(|enqueue| !is_ok(enqueue)) {
            // The value may also be that of another enqueue.
            self.unproven_until = Some(NEVER);
        }
        // All values that were in the queue at this position have left it now.
        let drained_until = enqueue.unwrap_or(dequeue).invoke_index;
        if self.unproven_until.is_some_and(|position| position <= drained_until) {
            self.unproven_until = None;
        }
    }

    fn is_exact(&self, order: &LegalOrder<'_>, index: usize) -> bool {
        if self.unproven_until.is_some() {
            return false;
        }
        let nothing_is_concurrent = || order.all_after(index, order.max_end[index], |_| false);
        self.has_unique_values || (is_empty_dequeue(order.steps[index]) && nothing_is_concurrent())
    }

    /// Whether the cut hides no violation. Without the values that are forgotten, a concurrent dequeue could find the queue empty.
    fn is_sound(&self, order: &LegalOrder<'_>, index: usize) -> bool {
        self.waiting.is_empty()
            || order.all_after(index, order.max_end[index], |later| !is_open(later) && !is_empty_dequeue(later))
    }
}

fn is_enqueue(operation: &Operation) -> bool {
    matches!(operation.call, Call::Enqueue { .. })
}

fn is_empty_dequeue(operation: &Operation) -> bool {
    operation.outcome.returned() == Some(&Returned::Value(Value::Nil))
}
