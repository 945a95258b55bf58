//! Orders the increments of a counter.
//!
//! The sums that the counter goes through form a line. A read is a point on this line, and an increment that returns
//! its sum covers a known range. These ranges must not overlap or contradict the times. All other increments are jobs
//! that must cover the rest of the line, up to the highest observed sum. A job must not start before `min`, the
//! highest sum that was observed before the increment was invoked. It must not go beyond `max`, the lowest sum that
//! was observed after the increment completed. Increments with unknown outcome have no `max` and are optional.
//!
//! Always choosing the job with the lowest `max` finds a schedule of jobs that may be interrupted, if there is one. If
//! no job is interrupted at an observed sum, the schedule is a legal order: if one increment completed before another
//! was invoked, neither its `min` nor its `max` is higher, so it is chosen first.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use super::operation::{CounterContradiction, CounterOperation, CounterResult, CounterStep};

pub(super) const NEVER: u64 = u64::MAX;

/// An operation that observed the sum.
#[derive(Clone, Copy)]
pub(super) struct Observer {
    pub(super) index: u32,
    /// The sum before the operation.
    pub(super) from: i128,
    /// The sum after the operation. For a read, this is the same.
    pub(super) to: i128,
}

/// An increment that did not return its sum.
#[derive(Clone, Copy)]
pub(super) struct Job {
    pub(super) index: u32,
    pub(super) by: i128,
    pub(super) min: i128,
    pub(super) max: i128,
}

pub(super) struct Schedule<'a> {
    pub(super) operations: &'a [CounterOperation],
    pub(super) initial: i128,
    /// Ordered by the observed sums.
    pub(super) observers: Vec<Observer>,
    /// Ordered by `min`.
    pub(super) jobs: Vec<Job>,
    /// Increments by 0.
    idle: Vec<u32>,
}

type Due = Reverse<(i128, u64, u32)>;

impl<'a> Schedule<'a> {
    /// Collects the observed sums and checks them against the times.
    pub(super) fn new(operations: &'a [CounterOperation], initial: i64) -> Result<Self, CounterResult> {
        let initial = i128::from(initial);
        let mut schedule = Self { operations, initial, observers: Vec::new(), jobs: Vec::new(), idle: Vec::new() };
        for (index, operation) in operations.iter().enumerate() {
            let index = index as u32;
            match (operation.step, operation.is_known) {
                (CounterStep::Read(sum), true) => schedule.observe(index, 0, sum),
                (CounterStep::AddAndGet(by, sum), true) => schedule.observe(index, by, sum),
                (CounterStep::Read(_), false) => {}
                (CounterStep::Add(0), is_known) => schedule.idle.extend(is_known.then_some(index)),
                (CounterStep::Add(by) | CounterStep::AddAndGet(by, _), _) => {
                    let by = i128::from(by);
                    schedule.jobs.push(Job { index, by, min: initial, max: i128::MAX });
                }
            }
        }
        schedule.bound_from_below()?;
        schedule.bound_from_above();
        schedule.observers.sort_unstable_by_key(|observer| (observer.from, observer.to, observer.index));
        schedule.jobs.sort_by_key(|job| job.min);
        Ok(schedule)
    }

    fn observe(&mut self, index: u32, by: i64, sum: i64) {
        let to = i128::from(sum);
        self.observers.push(Observer { index, from: to - i128::from(by), to });
    }

    pub(super) fn invoked(&self, index: u32) -> u64 {
        self.operations[index as usize].invoked
    }

    pub(super) fn completed(&self, index: u32) -> u64 {
        let operation = &self.operations[index as usize];
        if operation.is_known { operation.completed } else { NEVER }
    }

    /// Determines the highest sum that was observed before each operation was invoked. The operation must not observe a
    /// lower one.
    fn bound_from_below(&mut self) -> Result<(), CounterResult> {
        let mut completion = self.observers.clone();
        completion.sort_by_key(|observer| self.completed(observer.index));
        let mut completion = completion.into_iter().peekable();
        let mut highest: Option<Observer> = None;
        let mut jobs = std::mem::take(&mut self.jobs);
        let mut next_job = jobs.iter_mut().peekable();
        let mut next_observer = self.observers.iter().peekable();
        for (index, operation) in self.operations.iter().enumerate() {
            while let Some(before) =
                completion.next_if(|before| self.operations[before.index as usize].completed < operation.invoked)
            {
                if highest.is_none_or(|highest| before.to > highest.to) {
                    highest = Some(before);
                }
            }
            let min = highest.map_or(self.initial, |highest| highest.to);
            if let Some(job) = next_job.next_if(|job| job.index as usize == index) {
                job.min = min;
            }
            let Some(observer) = next_observer.next_if(|observer| observer.index as usize == index) else { continue };
            if observer.from < min {
                return Err(self.invalid(match highest {
                    Some(highest) => CounterContradiction::Backwards { earlier: highest.index, later: observer.index },
                    None => CounterContradiction::BelowInitial { observer: observer.index },
                }));
            }
        }
        self.jobs = jobs;
        Ok(())
    }

    /// Determines the lowest sum that was observed after each job completed.
    fn bound_from_above(&mut self) {
        let mut lowest: Vec<i128> = self.observers.iter().map(|observer| observer.from).collect();
        for index in (1..lowest.len()).rev() {
            lowest[index - 1] = lowest[index - 1].min(lowest[index]);
        }
        let mut jobs = std::mem::take(&mut self.jobs);
        for job in &mut jobs {
            let completion = self.completed(job.index);
            let after = self.observers.partition_point(|observer| self.invoked(observer.index) <= completion);
            job.max = lowest.get(after).copied().unwrap_or(i128::MAX);
        }
        self.jobs = jobs;
    }

    pub(super) fn order(self) -> Result<Vec<u32>, CounterResult> {
        let mut order = Vec::with_capacity(self.operations.len());
        let mut sum = self.initial;
        let mut due: BinaryHeap<Due> = BinaryHeap::new();
        let mut left: Vec<i128> = self.jobs.iter().map(|job| job.by).collect();
        let mut next = 0;
        let mut is_interrupted = false;
        let mut last: Option<&Observer> = None;
        for observer in &self.observers {
            while let Some(job) = self.jobs.get(next).filter(|job| job.min <= sum) {
                due.push(Reverse((job.max, self.completed(job.index), next as u32)));
                next += 1;
            }
            if let Some(last) = last.filter(|last| observer.from < last.to) {
                let left = last.index;
                let right = observer.index;
                return Err(self.invalid(CounterContradiction::Overlap { left, right }));
            }
            while sum < observer.from {
                let Some(Reverse((max, completed, index))) = due.pop() else {
                    return Err(self.invalid(too_much(&self, sum)));
                };
                let part = left[index as usize].min(observer.from - sum);
                sum += part;
                left[index as usize] -= part;
                if sum > max {
                    return Err(self.invalid(too_little(&self, max)));
                }
                if left[index as usize] == 0 {
                    order.push(self.jobs[index as usize].index);
                } else {
                    is_interrupted = true;
                    due.push(Reverse((max, completed, index)));
                }
            }
            if let Some(Reverse((max, ..))) = due.peek().filter(|Reverse((max, ..))| *max <= sum) {
                return Err(self.invalid(too_little(&self, *max)));
            }
            order.push(observer.index);
            sum = observer.to;
            last = Some(observer);
        }
        if is_interrupted {
            return Err(self.interrupted());
        }
        let mut rest: Vec<u32> =
            due.into_iter().map(|Reverse((.., index))| index).chain(next as u32..left.len() as u32).collect();
        rest.retain(|index| self.completed(self.jobs[*index as usize].index) != NEVER);
        let mut rest: Vec<u32> = rest.into_iter().map(|index| self.jobs[index as usize].index).collect();
        rest.sort_unstable();
        order.extend(rest);
        Ok(self.with_idle(order))
    }

    /// Adds the increments by 0, as soon as they were invoked.
    fn with_idle(&self, order: Vec<u32>) -> Vec<u32> {
        if self.idle.is_empty() {
            return order;
        }
        let mut merged = Vec::with_capacity(self.operations.len());
        let mut idle = self.idle.iter().copied().peekable();
        let mut instant = 0;
        for index in order {
            // The operation takes effect as soon as it was invoked and all operations before it took effect.
            instant = self.invoked(index).max(instant);
            while let Some(idle) = idle.next_if(|idle| self.invoked(*idle) < instant) {
                merged.push(idle);
            }
            merged.push(index);
        }
        merged.extend(idle);
        merged
    }

    /// If all amounts have a common divisor, an observed sum that does not match it is certainly wrong.
    fn interrupted(&self) -> CounterResult {
        let amounts = self.jobs.iter().map(|job| job.by);
        let amounts = amounts.chain(self.observers.iter().map(|observer| observer.to - observer.from));
        let step = amounts.fold(0, greatest_common_divisor);
        match self.observers.iter().find(|observer| step > 0 && (observer.to - self.initial) % step != 0) {
            Some(observer) => self.invalid(off_step(self, observer.index, step)),
            None => CounterResult::NotApplicable("increments of different amounts can be combined in many ways"),
        }
    }

    fn invalid(&self, contradiction: CounterContradiction) -> CounterResult {
        CounterResult::Invalid(contradiction.into_violation())
    }
}

fn greatest_common_divisor(left: i128, right: i128) -> i128 {
    if right == 0 { left } else { greatest_common_divisor(right, left % right) }
}

/// The schedule has a job left that must not go beyond `max`. So the range between two observed sums is too small for
/// everything that must be added between them. The contradiction is about the smallest such range.
pub(super) fn too_little(schedule: &Schedule<'_>, max: i128) -> CounterContradiction {
    let must: Vec<_> = schedule.jobs.iter().rev().filter(|job| job.max <= max).collect();
    let reporting = schedule.observers.iter().filter(|observer| observer.from < observer.to && observer.to <= max);
    let mut reporting: Vec<&Observer> = reporting.collect();
    let mut amount = 0;
    let mut added = Vec::new();
    let mut start = schedule.initial;
    for (index, job) in must.iter().enumerate() {
        amount += job.by;
        added.push(job.index);
        start = job.min;
        while let Some(observer) = reporting.pop_if(|observer| observer.from >= start) {
            amount += observer.to - observer.from;
            added.push(observer.index);
        }
        let is_last = must.get(index + 1).is_none_or(|next| next.min < start);
        if is_last && amount > max - start {
            break;
        }
    }
    let later = schedule.observers.iter().filter(|observer| observer.from <= max);
    let later = later.max_by_key(|observer| schedule.invoked(observer.index));
    let earlier = schedule.observers.iter().filter(|observer| observer.to >= start);
    let earlier = earlier.min_by_key(|observer| schedule.completed(observer.index));
    let earlier = earlier.filter(|_| start > schedule.initial).map(|observer| observer.index);
    let Some(later) = later.map(|observer| observer.index) else { unreachable!("somebody saw the sum {max}") };
    CounterContradiction::TooLittle { earlier, later, added, amount }
}

/// The schedule has no job left to go beyond `max`, but an operation observed more.
pub(super) fn too_much(schedule: &Schedule<'_>, max: i128) -> CounterContradiction {
    let beyond = || schedule.observers.iter().filter(|observer| observer.to > max);
    let observer = beyond().min_by_key(|observer| schedule.completed(observer.index));
    let Some(observer) = observer.map(|observer| observer.index) else { unreachable!("somebody saw more than {max}") };
    let completion = schedule.completed(observer);
    // Increments that returned even higher sums, although they may have taken effect by then.
    let later = beyond().filter(|other| other.from < other.to && schedule.invoked(other.index) <= completion);
    let observers: Vec<u32> = later.map(|other| other.index).chain([observer]).collect();
    CounterContradiction::TooMuch { observer, added: additions_around(schedule, &observers), max }
}

pub(super) fn off_step(schedule: &Schedule<'_>, observer: u32, step: i128) -> CounterContradiction {
    CounterContradiction::OffStep { observer, added: additions_around(schedule, &[observer]), step }
}

/// The increments that neither completed before the first observer was invoked, nor were invoked after the last one
/// completed.
fn additions_around(schedule: &Schedule<'_>, observers: &[u32]) -> Vec<u32> {
    let started_at = observers.iter().map(|index| schedule.invoked(*index)).min().unwrap_or(0);
    let completion = observers.iter().map(|index| schedule.completed(*index)).max().unwrap_or(0);
    let reporting =
        schedule.observers.iter().filter(|observer| observer.from < observer.to).map(|observer| observer.index);
    let all = schedule.jobs.iter().map(|job| job.index).chain(reporting);
    all.filter(|index| schedule.completed(*index) >= started_at && schedule.invoked(*index) <= completion).collect()
}
