//! Cuts a FIFO queue. The values that are still in it keep their enqueues, so their order stays open.

use std::collections::VecDeque;

use rashomon_history::{Call, Operation, Returned, Value};

use super::cut::{Cut, Order};
use super::states::repeated;
use crate::checkpoint::{end, is_ok};

fn is_empty_dequeue(operation: &Operation) -> bool {
    operation.outcome.returned() == Some(&Returned::Value(Value::Nil))
}

pub(super) fn cut(order: &Order<'_>) -> Option<Cut> {
    let (steps, is_unique) = (&order.steps, repeated(order, Some(&Value::Nil)).is_empty());
    let (mut queue, mut enqueues, mut best) = (VecDeque::<&Operation>::new(), 0, None);
    // An unknown dequeue has only taken a value for certain if something that began after its enqueue has come past it.
    let mut unproven = None;
    for (at, &step) in steps[..order.settled].iter().enumerate() {
        if matches!(step.call, Call::Enqueue { .. }) {
            queue.push_back(step);
            enqueues += 1;
            continue;
        }
        let enqueue = queue.pop_front();
        if !is_ok(step) {
            unproven = unproven.max(Some(enqueue.filter(|enqueue| is_ok(enqueue) && is_unique).map_or(u64::MAX, end)));
            continue;
        } else if !is_unique && enqueue.is_some_and(|enqueue| !is_ok(enqueue)) {
            unproven = Some(u64::MAX);
        }
        unproven = unproven.filter(|time| *time > enqueue.unwrap_or(step).invoke_index);
        let is_exact = || {
            unproven.is_none()
                && (is_unique || is_empty_dequeue(step) && order.all_after(at, order.last_end[at], |_| false))
        };
        // Without the values that are forgotten, a concurrent dequeue could find the queue empty.
        let is_sound = || {
            queue.is_empty()
                || order.all_after(at, order.last_end[at], |later| {
                    later.complete_index.is_some() && !is_empty_dequeue(later)
                })
        };
        if (order.is_forced || is_exact()) && is_sound() {
            best = Some((at + 1, enqueues - queue.len()));
        }
    }
    let (length, taken) = best?;
    let waiting = steps[..length].iter().filter(|step| matches!(step.call, Call::Enqueue { .. })).skip(taken);
    Some(Cut { length, checkpoint: waiting.map(|step| (*step).clone()).collect() })
}
