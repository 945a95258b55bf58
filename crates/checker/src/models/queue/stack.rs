//! A stack: last in, first out.
//!
//! A value is pushed and popped at once if this is possible, and then blocks no other value. Any other value is
//! certainly in the stack from `put_end` to `taken_start`, see `order.rs`. Take a group of values whose certain times
//! overlap without a gap, from `start` to `end`. The stack is never empty during this time, so one value is at the
//! bottom all the time. It must be pushed by `start` and popped from `end` on. If several values are possible, any of
//! them will do: in a legal order, it can be pushed before and popped after all others of the group, and the others
//! stay as they are. So it is pushed at `start` and popped at `end`, and the rest of the group splits into smaller
//! groups. If no value can be at the bottom, there is no legal order.
//!
//! This is the scheme of Lee and Mathur ("Efficient Decrease-and-Conquer Linearizability Monitoring", OOPSLA 2025), who
//! remove one value after the other. The reasoning above is our own.

use std::hash::Hash;

use super::operation::{NONE, QueueContradiction, QueueOperation, QueueResult, Stay, in_order};
use super::order::{Item, items};

/// Decides whether the operations on an initially empty stack are linearizable, if each value is pushed at most once
/// and every pop completed. `operations` must be ordered by invocation.
pub fn check_stack<V: Copy + Eq + Hash>(operations: &[QueueOperation<V>]) -> QueueResult {
    let items = match items(operations) {
        Ok(items) => items,
        Err(result) => return result,
    };
    let (lasting, passing): (Vec<Item>, Vec<Item>) =
        items.into_iter().partition(|item| item.put_end < item.taken_start);
    match nest(&lasting) {
        Ok(mut stays) => {
            stays.extend(passing.iter().map(Item::shortest_stay));
            QueueResult::Valid(in_order(&stays))
        }
        Err(piece) => QueueResult::Invalid(
            crossing(&piece).unwrap_or_else(|| QueueContradiction::NoBottom { values: no_bottom(&piece) }),
        ),
    }
}

/// The start (`true`) or end of the time during which a value is certainly in the stack. At the same time, ends come
/// first.
type Event = (u64, bool, u32);

/// The certain times of some values, as a list of events.
struct Timeline {
    events: Vec<Event>,
    /// The indices of the start and the end of each value.
    ends: Vec<(usize, usize)>,
}

impl Timeline {
    fn new(items: &[Item]) -> Self {
        let certain = (0..)
            .zip(items)
            .flat_map(|(number, item)| [(item.put_end, true, number), (item.taken_start, false, number)]);
        let mut events: Vec<Event> = certain.collect();
        events.sort_unstable();
        let mut ends = vec![(0, 0); items.len()];
        for (index, (_, begins, number)) in events.iter().enumerate() {
            let own = &mut ends[*number as usize];
            *(if *begins { &mut own.0 } else { &mut own.1 }) = index;
        }
        Self { events, ends }
    }

    /// The number of events until a time.
    fn until(&self, time: u64) -> usize {
        self.events.partition_point(|event| event.0 <= time)
    }
}

/// Returns when each value is in the stack, lower values first. If this is impossible, returns a group of overlapping
/// values of which none can be below the others.
fn nest(items: &[Item]) -> Result<Vec<Stay>, Vec<Item>> {
    let timeline = Timeline::new(items);
    let Timeline { events, ends } = &timeline;
    // For each event: minus the number of values that are certainly in the stack after it.
    let mut capacity = Heights::new(events.len());
    for (start, end) in ends {
        capacity.add(*start, *end, -1);
    }
    let mut by_put_start: Vec<u32> = (0..items.len() as u32).collect();
    by_put_start.sort_unstable_by_key(|index| items[*index as usize].put_start);
    let mut by_put_start = by_put_start.into_iter().peekable();
    // At the start event of each value that can be pushed by now: the number of events until the value must be popped.
    let mut bottoms = Heights::new(events.len());
    let mut is_ordered = vec![false; items.len()];
    let mut stays = Vec::with_capacity(items.len());
    let mut start = 0;
    while let Some((from, begins, first)) = events.get(start) {
        if !begins || is_ordered[*first as usize] {
            start += 1;
            continue;
        }
        let end = capacity.first(start, 0).unwrap_or(events.len() - 1);
        while let Some(index) = by_put_start.next_if(|index| items[*index as usize].put_start <= *from) {
            let own = ends[index as usize].0;
            let last = timeline.until(items[index as usize].taken_end);
            bottoms.add(own, own + 1, last as i32);
        }
        let Some(bottom) = bottoms.first(start, end as i32 + 1).filter(|own| *own < end) else {
            let piece = events[start..end].iter().filter(|event| event.1 && !is_ordered[event.2 as usize]);
            return Err(piece.map(|event| items[event.2 as usize]).collect());
        };
        let index = events[bottom].2 as usize;
        let item = &items[index];
        is_ordered[index] = true;
        bottoms.add(bottom, bottom + 1, -(timeline.until(item.taken_end) as i32));
        capacity.add(ends[index].0, ends[index].1, 1);
        stays.push(Stay { put: item.put, taken: item.taken, from: *from, until: events[end].0 });
    }
    Ok(stays)
}

/// Finds two values where one was certainly pushed on top of the other, but the other was certainly popped first.
fn crossing(items: &[Item]) -> Option<QueueContradiction> {
    let timeline = Timeline::new(items);
    let Timeline { events, ends } = &timeline;
    let mut by_put_start: Vec<usize> = (0..items.len()).collect();
    by_put_start.sort_unstable_by_key(|index| items[*index].put_start);
    // At the end event of each value that was pushed by now: the number of events after the time when it must be
    // popped.
    let mut below = Heights::new(events.len());
    let mut put = events.iter().filter(|event| event.1).peekable();
    for index in by_put_start {
        let above = &items[index];
        while let Some(event) = put.next_if(|event| event.0 < above.put_start) {
            let own = ends[event.2 as usize].1;
            let item = &items[event.2 as usize];
            below.add(own, own + 1, (events.len() - timeline.until(item.taken_end)) as i32);
        }
        let (start, end) = ends[index];
        if let Some(own) = below.first(start, (events.len() - end) as i32) {
            let below = &items[events[own].2 as usize];
            return Some(QueueContradiction::NotOnTop {
                below: below.put,
                below_taken: below.taken,
                above: above.put,
                above_taken: Some(above.taken).filter(|taken| *taken != NONE),
            });
        }
    }
    None
}

/// The operations on as few values as possible, of which none can be below the others.
fn no_bottom(piece: &[Item]) -> Vec<u32> {
    // Enough values to cover the same time without a gap.
    let mut rest: Vec<Item> = Vec::new();
    for item in piece {
        if rest.last().is_some_and(|last| item.taken_start <= last.taken_start) {
            continue;
        }
        while let [.., before, _] = rest.as_slice()
            && item.put_end < before.taken_start
        {
            rest.pop();
        }
        rest.push(*item);
    }
    let mut core: Vec<Item> = Vec::new();
    while nest(&core).is_ok() {
        // The core also needs the last value of the shortest prefix that contradicts it. More values never make the
        // core legal.
        let is_legal = |count: &usize| nest(&[&core, &rest[..*count]].concat()).is_ok();
        let counts: Vec<usize> = (1..=rest.len()).collect();
        let needed = counts.partition_point(is_legal);
        let Some(item) = rest.get(needed) else { break };
        core.push(*item);
        rest.truncate(needed);
    }
    core.iter().flat_map(|item| [item.put, item.taken]).filter(|index| *index != NONE).collect()
}

/// A list of numbers that are initially 0.
pub(super) struct Heights {
    leaves: usize,
    /// The largest number below each node, without what was added at the nodes above.
    highest: Vec<i32>,
    /// What was added to all numbers below each node.
    added: Vec<i32>,
}

impl Heights {
    pub(super) fn new(count: usize) -> Self {
        let leaves = count.next_power_of_two();
        Self { leaves, highest: vec![0; 2 * leaves], added: vec![0; 2 * leaves] }
    }

    /// Adds `by` to all numbers from `start` up to, but not including, `end`.
    pub(super) fn add(&mut self, start: usize, end: usize, by: i32) {
        self.add_below(1, 0, self.leaves, (start, end), by);
    }

    fn add_below(&mut self, node: usize, first: usize, width: usize, range: (usize, usize), by: i32) {
        let (start, end) = range;
        if end <= first || first + width <= start {
            return;
        }
        if start <= first && first + width <= end {
            self.highest[node] += by;
            self.added[node] += by;
            return;
        }
        let half = width / 2;
        self.add_below(2 * node, first, half, range, by);
        self.add_below(2 * node + 1, first + half, half, range, by);
        self.highest[node] = self.added[node] + self.highest[2 * node].max(self.highest[2 * node + 1]);
    }

    /// The index of the first number from `start` on that is at least `min`.
    pub(super) fn first(&self, start: usize, min: i32) -> Option<usize> {
        self.first_below(1, 0, self.leaves, start, min)
    }

    fn first_below(&self, node: usize, first: usize, width: usize, start: usize, min: i32) -> Option<usize> {
        if first + width <= start || self.highest[node] < min {
            return None;
        }
        if width == 1 {
            return Some(first);
        }
        let half = width / 2;
        let min = min - self.added[node];
        self.first_below(2 * node, first, half, start, min)
            .or_else(|| self.first_below(2 * node + 1, first + half, half, start, min))
    }
}
