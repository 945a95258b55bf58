//! Elements of lists and sets: when they were known to exist, and which reads returned or missed them.

use rashomon_history::{Call, Key, Operation, Outcome, Value};
use rustc_hash::FxHashSet;

use super::run::{Halt, Numbers, Run};
use crate::recorded::access::completed;

pub(super) const NONE: u32 = u32::MAX;

/// One element of one object. Numbers are positions of operations, or [`NONE`].
#[derive(Clone, Copy)]
pub(super) struct Element<'a> {
    pub(super) value: &'a Value,
    /// The first attempt to add it that did not fail, and the first one that failed.
    pub(super) put: u32,
    pub(super) failed: u32,
    /// Whether an attempt to add it was acknowledged.
    pub(super) is_acknowledged: bool,
    /// The operation that showed its existence and completed first: an acknowledged add, or a read that returned it.
    pub(super) known: u32,
    /// Of the reads that returned it, the one that completed first and the one that was invoked last.
    pub(super) first_observed: u32,
    pub(super) last_observed: u32,
    /// The last completion of a read that returned it.
    pub(super) observer_completed: u64,
    /// The read that returned it most often, if that was more than once.
    pub(super) twice: u32,
    /// How often one read returned it: at most, and in the read that was invoked last.
    pub(super) max_copies: u32,
    pub(super) last_copies: u32,
    /// The number of appends to a list that did not fail, and of those that were acknowledged. Each adds a copy.
    pub(super) appends: u32,
    pub(super) acknowledged_appends: u32,
    /// The last read, by invocation, that was invoked when the element was known and did not return it. For a lost
    /// element, the first one that was invoked after all reads that returned it had completed, see
    /// [`SetElements::find_losses`].
    pub(super) missed: u32,
    /// The last completion of such a read. Set only if a read returned the element later than that or at the same time.
    pub(super) missed_completed: u64,
    /// A final read that returned it. If none is marked, see [`SetElements::find_remaining_copies`].
    pub(super) final_observed: u32,
    /// A final read that lacks it, although another one returned it; see [`SetElements::find_final_misses`].
    pub(super) final_missed: u32,
    object: u32,
}

/// A read, and what it shows about the elements of its object.
struct Observation {
    position: u32,
    object: u32,
    shows: Evidence,
}

enum Evidence {
    /// The read returned these elements of `observed`, and no others.
    All { from: usize, to: usize },
    /// The read did not find this element.
    Lacks(u32),
}

/// What is known about the elements of all objects. Operations must be added by object, and those of one object by
/// invocation.
pub(super) struct SetElements<'a> {
    pub(super) keys: Numbers<&'a Key>,
    pub(super) elements: Vec<Element<'a>>,
    /// The elements of the current object.
    numbers: Numbers<&'a Value>,
    /// By invocation.
    observations: Vec<Observation>,
    /// The last read of each object, by invocation.
    last_reads: Vec<u32>,
    /// The elements that the reads returned, one read after the other.
    observed: Vec<u32>,
}

impl<'a> SetElements<'a> {
    pub(super) fn new() -> Self {
        Self {
            keys: Numbers::new(),
            elements: Vec::new(),
            numbers: Numbers::new(),
            observations: Vec::new(),
            last_reads: Vec::new(),
            observed: Vec::new(),
        }
    }

    fn element(&mut self, run: &mut Run<'a>, object: usize, value: &'a Value) -> Result<usize, Halt> {
        let number = self.numbers.number(run, value)?;
        if number == self.elements.len() {
            let unknown = Element {
                value,
                put: NONE,
                failed: NONE,
                is_acknowledged: false,
                known: NONE,
                first_observed: NONE,
                last_observed: NONE,
                observer_completed: 0,
                twice: NONE,
                max_copies: 1,
                last_copies: 0,
                appends: 0,
                acknowledged_appends: 0,
                missed: NONE,
                missed_completed: 0,
                final_observed: NONE,
                final_missed: NONE,
                object: object as u32,
            };
            run.push(&mut self.elements, unknown)?;
        }
        Ok(number)
    }

    fn object(&mut self, run: &mut Run<'a>, key: &'a Key) -> Result<usize, Halt> {
        let number = self.keys.number(run, key)?;
        if number == self.last_reads.len() {
            run.push(&mut self.last_reads, NONE)?;
            self.numbers.forget();
        }
        Ok(number)
    }

    /// The last read of the element's whole object, by invocation.
    pub(super) fn last_read(&self, element: &Element<'_>) -> u32 {
        self.last_reads[element.object as usize]
    }

    /// Adds an attempt to add an element.
    pub(super) fn put(&mut self, run: &mut Run<'a>, key: &'a Key, value: &'a Value, position: u32) -> Result<(), Halt> {
        let object = self.object(run, key)?;
        let number = self.element(run, object, value)?;
        let element = &mut self.elements[number];
        let first = match run.operation(position).outcome {
            Outcome::Fail(_) => &mut element.failed,
            Outcome::Ok(_) | Outcome::Info(_) => &mut element.put,
        };
        if *first == NONE {
            *first = position;
        }
        if let Operation { call: Call::Append { .. }, outcome, .. } = run.operation(position) {
            element.appends += u32::from(!matches!(outcome, Outcome::Fail(_)));
            element.acknowledged_appends += u32::from(matches!(outcome, Outcome::Ok(_)));
        }
        if matches!(run.operation(position).outcome, Outcome::Ok(_)) {
            element.is_acknowledged = true;
            element.is_known_by(run, position);
        }
        Ok(())
    }

    /// Adds a read that returned these elements and no others.
    pub(super) fn add_read(
        &mut self,
        run: &mut Run<'a>,
        key: &'a Key,
        values: &'a [Value],
        position: u32,
    ) -> Result<(), Halt> {
        let object = self.object(run, key)?;
        self.last_reads[object] = position;
        let from = self.observed.len();
        for value in values {
            run.step()?;
            let number = self.element(run, object, value)?;
            let element = &mut self.elements[number];
            element.last_copies = if element.last_observed == position { element.last_copies + 1 } else { 1 };
            if element.last_copies > element.max_copies {
                (element.twice, element.max_copies) = (position, element.last_copies);
            }
            element.record_observation(run, position);
            run.push(&mut self.observed, number as u32)?;
        }
        let shows = Evidence::All { from, to: self.observed.len() };
        run.push(&mut self.observations, Observation { position, object: object as u32, shows })
    }

    /// Adds a read that looked for one element.
    pub(super) fn add_contains(
        &mut self,
        run: &mut Run<'a>,
        key: &'a Key,
        value: &'a Value,
        is_present: bool,
        position: u32,
    ) -> Result<(), Halt> {
        let object = self.object(run, key)?;
        let number = self.element(run, object, value)?;
        if is_present {
            self.elements[number].record_observation(run, position);
            return Ok(());
        }
        run.push(
            &mut self.observations,
            Observation { position, object: object as u32, shows: Evidence::Lacks(number as u32) },
        )
    }

    /// Finds for each element the last read, by invocation, that should have returned it but did not.
    ///
    /// The reads are processed from the last to the first. An element stays open as long as all of them returned it. So
    /// each visit to an element belongs to a read that returned it, or closes the element, and the total cost stays
    /// linear.
    pub(super) fn find_misses(&mut self, run: &mut Run<'a>) -> Result<(), Halt> {
        let known: Vec<u32> = self.numbers_where(|element| element.known != NONE);
        let observations: Vec<u32> = (0..self.observations.len() as u32).rev().collect();
        run.hold(size_of_val(observations.as_slice()))?;
        self.close(run, &known, &observations, |run, element, observation| {
            if completed(run.operation(element.known)) < run.operation(observation).invoke_index {
                element.missed = observation;
            }
            true
        })
    }

    /// Finds the last completion of a read that should have returned an element but did not. Considers only elements
    /// that were missed but not lost.
    pub(super) fn find_last_miss_completions(&mut self, run: &mut Run<'a>) -> Result<(), Halt> {
        let missed: Vec<u32> = self.numbers_where(|element| element.missed != NONE && !element.is_lost(run));
        if missed.is_empty() {
            return Ok(());
        }
        let mut observations: Vec<u32> = (0..self.observations.len() as u32).collect();
        run.hold(size_of_val(observations.as_slice()))?;
        observations.sort_by_key(|observation| {
            std::cmp::Reverse(completed(run.operation(self.observations[*observation as usize].position)))
        });
        self.close(run, &missed, &observations, |run, element, observation| {
            let known = completed(run.operation(element.known));
            let observation = run.operation(observation);
            let is_late = known < observation.invoke_index;
            if is_late {
                element.missed_completed = completed(observation);
            }
            // A read that was invoked before the element was known proves nothing, but a read that completed earlier
            // may.
            is_late || completed(observation) < known
        })
    }

    /// Finds for each lost element the first read, by invocation, that was invoked after the element was known and
    /// after all reads that returned it had completed.
    pub(super) fn find_losses(&mut self, run: &mut Run<'a>) -> Result<(), Halt> {
        let is_whole = |observation: &&Observation| matches!(observation.shows, Evidence::All { .. });
        let wholes: Vec<(u32, u64, u32)> = self
            .observations
            .iter()
            .filter(is_whole)
            .map(|observation| {
                (observation.object, run.operation(observation.position).invoke_index, observation.position)
            })
            .collect();
        run.hold(size_of_val(wholes.as_slice()))?;
        let mut lost_at = run.filled(self.elements.len(), NONE)?;
        let gone_from = |run: &Run<'a>, element: &Element<'_>| {
            element.observer_completed.max(completed(run.operation(element.known)))
        };
        for number in self.numbers_where(|element| element.is_lost(run)) {
            run.step()?;
            let element = &self.elements[number as usize];
            let gone_from = (element.object, gone_from(run, element));
            let next = wholes.partition_point(|(object, invoked, _)| (*object, *invoked) <= gone_from);
            if let Some((_, _, position)) = wholes.get(next).filter(|(object, ..)| *object == element.object) {
                lost_at[number as usize] = *position;
            }
        }
        for observation in &self.observations {
            run.step()?;
            let Evidence::Lacks(number) = observation.shows else { continue };
            let element = &self.elements[number as usize];
            let first = &mut lost_at[number as usize];
            let started = |position: u32| run.operation(position).invoke_index;
            if element.is_lost(run)
                && started(observation.position) > gone_from(run, element)
                && (*first == NONE || started(observation.position) < started(*first))
            {
                *first = observation.position;
            }
        }
        for (element, first) in self.elements.iter_mut().zip(lost_at) {
            if first != NONE {
                element.missed = first;
            }
        }
        Ok(())
    }

    /// Finds the elements that one final read returned, and that the last final read of a node lacks. If the history
    /// names no nodes, only a miss after all reads that returned the element shows that.
    pub(super) fn find_final_misses(&mut self, run: &mut Run<'a>) -> Result<(), Halt> {
        let returned = self.numbers_where(|element| element.final_observed != NONE);
        for number in &returned {
            let element = &mut self.elements[*number as usize];
            if element.is_lost(run) && run.operation(element.missed).is_final {
                element.final_missed = element.missed;
            }
        }
        let mut replicas = FxHashSet::default();
        let mut last_reads = Vec::new();
        for (index, observation) in self.observations.iter().enumerate().rev() {
            let read = run.operation(observation.position);
            let is_whole = matches!(observation.shows, Evidence::All { .. });
            if read.is_final && is_whole && read.node.is_some() && replicas.insert((observation.object, &read.node)) {
                last_reads.push(index as u32);
            }
        }
        self.close(run, &returned, &last_reads, |run, element, read| {
            if completed(run.operation(element.known)) < run.operation(read).invoke_index {
                element.final_missed = read;
            }
            true
        })
    }

    /// For objects without final reads: finds the lost elements that the last read of another node still returned.
    pub(super) fn find_remaining_copies(&mut self, run: &mut Run<'a>) -> Result<(), Halt> {
        let final_reads = self.observations.iter().filter(|observation| run.operation(observation.position).is_final);
        let objects_with_final_reads = FxHashSet::from_iter(final_reads.map(|observation| observation.object));
        let mut replicas = FxHashSet::default();
        for Observation { position, object, shows } in self.observations.iter().rev() {
            let Evidence::All { from, to } = *shows else { continue };
            let node = &run.operation(*position).node;
            if node.is_none() || objects_with_final_reads.contains(object) || !replicas.insert((*object, node)) {
                continue;
            }
            for number in &self.observed[from..to] {
                run.step()?;
                let element = &mut self.elements[*number as usize];
                if element.is_lost(run) && run.operation(element.missed).node != *node {
                    element.final_observed = *position;
                    element.final_missed = element.missed;
                }
            }
        }
        Ok(())
    }

    fn numbers_where(&self, is_wanted: impl Fn(&Element<'_>) -> bool) -> Vec<u32> {
        (0..self.elements.len() as u32).filter(|number| is_wanted(&self.elements[*number as usize])).collect()
    }

    /// Processes the reads in this order. Calls `miss` for every open element that a read did not return. The element
    /// is closed if `miss` returns `true`.
    fn close(
        &mut self,
        run: &mut Run<'a>,
        wanted: &[u32],
        observations: &[u32],
        mut miss: impl FnMut(&Run<'a>, &mut Element<'a>, u32) -> bool,
    ) -> Result<(), Halt> {
        let mut open: Vec<Vec<u32>> = run.filled(self.keys.len(), Vec::new())?;
        let mut is_open = run.filled(self.elements.len(), false)?;
        for number in wanted {
            run.push(&mut open[self.elements[*number as usize].object as usize], *number)?;
            is_open[*number as usize] = true;
        }
        let mut shown_by = run.filled(self.elements.len(), NONE)?;
        for observation in observations {
            let Observation { position, object, shows } = &self.observations[*observation as usize];
            match *shows {
                Evidence::Lacks(number) => {
                    run.step()?;
                    if is_open[number as usize] && miss(run, &mut self.elements[number as usize], *position) {
                        is_open[number as usize] = false;
                    }
                }
                Evidence::All { from, to } => {
                    for number in &self.observed[from..to] {
                        shown_by[*number as usize] = *position;
                    }
                    for _ in 0..=(to - from) / 64 {
                        run.step()?;
                    }
                    let elements = &mut self.elements;
                    open[*object as usize].retain(|number| {
                        let index = *number as usize;
                        if is_open[index] && shown_by[index] != *position && miss(run, &mut elements[index], *position)
                        {
                            is_open[index] = false;
                        }
                        is_open[index]
                    });
                }
            }
        }
        Ok(())
    }
}

impl Element<'_> {
    fn is_known_by(&mut self, run: &Run<'_>, position: u32) {
        let completed_at = completed(run.operation(position));
        if self.known == NONE || completed_at < completed(run.operation(self.known)) {
            self.known = position;
        }
    }

    fn record_observation(&mut self, run: &Run<'_>, position: u32) {
        let completed_at = completed(run.operation(position));
        if self.first_observed == NONE || completed_at < completed(run.operation(self.first_observed)) {
            self.first_observed = position;
        }
        self.last_observed = position;
        if run.operation(position).is_final {
            self.final_observed = position;
        }
        self.observer_completed = self.observer_completed.max(completed_at);
        self.is_known_by(run, position);
    }

    /// Whether a read missed the element that was invoked after all reads that returned the element had completed.
    pub(super) fn is_lost(&self, run: &Run<'_>) -> bool {
        self.missed != NONE
            && (self.last_observed == NONE || self.observer_completed < run.operation(self.missed).invoke_index)
    }

    /// The time from when the element was known until an operation was invoked, in nanoseconds.
    pub(super) fn age_ns(&self, run: &Run<'_>, position: u32) -> u64 {
        let known = run.operation(self.known);
        let known = known.completed.unwrap_or(known.invoked);
        run.operation(position).invoked.0.saturating_sub(known.0)
    }
}
