//! The scheduled events, by time. Events at the same time keep the order in which they were scheduled.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::collections::binary_heap::PeekMut;

use rashomon_core::Time;

/// A queue of events in simulated time. The heap only contains indexes, so that moving its entries is cheap.
#[derive(Debug)]
pub(super) struct Events<E> {
    /// Time, number and slot in one integer, which is compared without branches.
    heap: BinaryHeap<Reverse<u128>>,
    slots: Vec<Option<E>>,
    free: Vec<u32>,
    scheduled: u32,
}

impl<E> Default for Events<E> {
    fn default() -> Self {
        Self { heap: BinaryHeap::new(), slots: Vec::new(), free: Vec::new(), scheduled: 0 }
    }
}

fn unpack(Reverse(key): &Reverse<u128>) -> (Time, u32) {
    (Time::from_micros((key >> 64) as u64), *key as u32)
}

impl<E> Events<E> {
    pub(super) fn schedule(&mut self, at: Time, event: E) {
        let slot = if let Some(slot) = self.free.pop() {
            self.slots[slot as usize] = Some(event);
            slot
        } else {
            self.slots.push(Some(event));
            u32::try_from(self.slots.len() - 1).expect("there are never four billion events at once")
        };
        self.scheduled = self.scheduled.wrapping_add(1);
        self.heap.push(Reverse(u128::from(at.as_micros()) << 64 | u128::from(self.scheduled) << 32 | u128::from(slot)));
    }

    /// The next event, unless it comes after `until`.
    pub(super) fn next(&mut self, until: Time) -> Option<(Time, E)> {
        let next = self.heap.peek_mut().filter(|next| unpack(next).0 <= until)?;
        let (at, slot) = unpack(&PeekMut::pop(next));
        self.free.push(slot);
        self.slots[slot as usize].take().map(|event| (at, event))
    }

    /// All scheduled events, in no particular order.
    pub(super) fn scheduled(&self) -> impl Iterator<Item = (Time, &E)> {
        self.heap.iter().map(unpack).filter_map(|(at, slot)| Some((at, self.slots[slot as usize].as_ref()?)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_are_ordered_by_time_and_then_by_insertion() {
        let mut events = Events::default();
        for (at, name) in [(5, "d"), (1, "a"), (5, "e"), (2, "b"), (2, "c"), (9, "f")] {
            events.schedule(Time::from_micros(at), name);
        }
        let order: String = std::iter::from_fn(|| events.next(Time::from_micros(5))).map(|(_, name)| name).collect();
        assert_eq!(order, "abcde");
        assert_eq!(events.scheduled().collect::<Vec<_>>(), [(Time::from_micros(9), &"f")]);
        events.schedule(Time::from_micros(6), "x");
        assert_eq!(events.next(Time::from_micros(10)), Some((Time::from_micros(6), "x")));
        assert_eq!(events.next(Time::from_micros(10)), Some((Time::from_micros(9), "f")));
        assert_eq!(events.next(Time::from_micros(10)), None);
    }
}
