//! Objects that only grow and whose reads return all elements: append lists and sets with unique elements.
//!
//! If all reads are compatible, they determine which elements were added between which reads. Elements that no read
//! returned were added after all reads. Then only the times can contradict this order, see `Staircase`. The cost is
//! linear in the total size of the reads.

use std::hash::Hash;

use rustc_hash::FxHashMap;

use crate::model::FastPath;
use crate::models::staircase::{Interval, Staircase};
use crate::recorded::Shape;

/// What one operation did with an object that grows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AppendOnlyStep<'a, E> {
    /// Added this element.
    Put(&'a E),
    /// Returned these elements.
    Read(&'a [E]),
}

/// One operation on an object that grows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct AppendOnlyOperation<'a, E> {
    /// What the operation did, or would have done.
    pub step: AppendOnlyStep<'a, E>,
    /// Whether the outcome is known. A read with unknown outcome is ignored.
    pub is_known: bool,
    /// The invocation time.
    pub invoked: u64,
    /// The completion time. Ignored if the outcome is unknown.
    pub completed: u64,
}

/// The result of [`check_append_only`]. Numbers are indices of operations.
pub type AppendOnlyResult = FastPath<AppendOnlyContradiction>;

/// Why the operations are not linearizable. Numbers are indices of operations.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AppendOnlyContradiction {
    /// A read returned an element that no operation added.
    NeverPut {
        /// The read.
        read: u32,
        /// The index of the element in the result of the read.
        index: usize,
    },
    /// A read returned an element twice.
    Twice {
        /// The read.
        read: u32,
        /// The only operation that added the element.
        put: u32,
    },
    /// Two reads imply opposite orders of two elements.
    Apart {
        /// The first read.
        left: u32,
        /// The second read.
        right: u32,
        /// The operation that added the element that comes first in `left`.
        left_put: u32,
        /// The operation that added the element that comes first in `right`.
        right_put: u32,
    },
    /// An operation must take effect after another one, but it completed before that one was invoked.
    Backwards {
        /// The operation that must take effect first.
        earlier: u32,
        /// The operation that must take effect later.
        later: u32,
        /// The operation that added the element that determines the order, if it is neither of the two.
        put: Option<u32>,
        /// A read that shows the order of the two elements, if neither operation is a read.
        read: Option<u32>,
    },
}

impl AppendOnlyContradiction {
    /// All operations of the contradiction, without duplicates.
    #[must_use]
    pub fn operations(&self) -> Vec<u32> {
        let mut all = match *self {
            Self::NeverPut { read, .. } => vec![read],
            Self::Twice { read, put } => vec![read, put],
            Self::Apart { left, right, left_put, right_put } => vec![left, right, left_put, right_put],
            Self::Backwards { earlier, later, put, read } => {
                [Some(earlier), Some(later), put, read].into_iter().flatten().collect()
            }
        };
        all.sort_unstable();
        all.dedup();
        all
    }
}

const NONE: u32 = u32::MAX;

/// Decides whether the operations on an initially empty list or set are linearizable, if each element is added at most
/// once. `operations` must be ordered by invocation.
pub fn check_append_only<E: Eq + Hash>(operations: &[AppendOnlyOperation<'_, E>], shape: Shape) -> AppendOnlyResult {
    match VersionIncrement::new(operations).and_then(|mut increment| {
        increment.check_elements()?;
        match shape {
            Shape::List => increment.version_list()?,
            Shape::Set => increment.version_set()?,
        }
        increment.order(shape)
    }) {
        Ok(order) => AppendOnlyResult::Valid(order),
        Err(result) => result,
    }
}

struct VersionIncrement<'a, 'b, E> {
    operations: &'b [AppendOnlyOperation<'a, E>],
    /// The number of each element: its index among all added elements.
    ids: FxHashMap<&'a E, u32>,
    /// The operation that added each element.
    put_by: Vec<u32>,
    /// The reads, ordered by the number of returned elements, then by invocation.
    reads: Vec<u32>,
    /// The first version that contains each element, starting from 1, or [`NONE`].
    version_of: Vec<u32>,
    /// The version that each of `reads` returned. Version 0 is empty.
    version_read: Vec<u32>,
    /// The number of versions without the empty one.
    versions: u32,
}

impl<'a, 'b, E: Eq + Hash> VersionIncrement<'a, 'b, E> {
    fn new(operations: &'b [AppendOnlyOperation<'a, E>]) -> Result<Self, AppendOnlyResult> {
        let mut ids = FxHashMap::default();
        let mut put_by = Vec::new();
        let mut reads = Vec::new();
        for (index, operation) in operations.iter().enumerate() {
            match operation.step {
                AppendOnlyStep::Put(element) => {
                    if ids.insert(element, put_by.len() as u32).is_some() {
                        return Err(AppendOnlyResult::NotApplicable("an element is put more than once"));
                    }
                    put_by.push(index as u32);
                }
                AppendOnlyStep::Read(_) if operation.is_known => reads.push(index as u32),
                AppendOnlyStep::Read(_) => {}
            }
        }
        let version_of = vec![NONE; put_by.len()];
        let mut increment =
            Self { operations, ids, put_by, reads: Vec::new(), version_of, version_read: Vec::new(), versions: 0 };
        reads.sort_by_key(|read| increment.observed(*read).len());
        increment.reads = reads;
        Ok(increment)
    }

    fn observed(&self, read: u32) -> &'a [E] {
        match self.operations[read as usize].step {
            AppendOnlyStep::Read(elements) => elements,
            AppendOnlyStep::Put(_) => &[],
        }
    }

    /// Finds elements that no operation added, and elements that a read returned twice. The shortest reads are checked
    /// first.
    fn check_elements(&self) -> Result<(), AppendOnlyResult> {
        let mut last_read = vec![NONE; self.put_by.len()];
        for read in &self.reads {
            for (index, element) in self.observed(*read).iter().enumerate() {
                let Some(id) = self.ids.get(element) else {
                    return Err(AppendOnlyResult::Invalid(AppendOnlyContradiction::NeverPut { read: *read, index }));
                };
                if std::mem::replace(&mut last_read[*id as usize], *read) == *read {
                    let put = self.put_by[*id as usize];
                    return Err(AppendOnlyResult::Invalid(AppendOnlyContradiction::Twice { read: *read, put }));
                }
            }
        }
        Ok(())
    }

    /// Every read must be a prefix of the longest one. Version n consists of its first n elements.
    fn version_list(&mut self) -> Result<(), AppendOnlyResult> {
        let Some(longest) = self.reads.last().copied() else { return Ok(()) };
        let all = self.observed(longest);
        for read in &self.reads {
            let observed = self.observed(*read);
            if let Some(index) = (0..observed.len()).find(|index| observed[*index] != all[*index]) {
                return Err(self.apart(*read, &observed[index], longest, &all[index]));
            }
            self.version_read.push(observed.len() as u32);
        }
        for (index, element) in all.iter().enumerate() {
            self.version_of[self.ids[element] as usize] = index as u32 + 1;
        }
        self.versions = all.len() as u32;
        Ok(())
    }

    /// Every read must contain the next shorter one. Its additional elements form a new version.
    fn version_set(&mut self) -> Result<(), AppendOnlyResult> {
        let mut contained = 0;
        let mut before = NONE;
        for read in self.reads.clone() {
            let observed = self.observed(read);
            let older = observed.iter().filter(|element| self.version_of[self.ids[element] as usize] != NONE).count();
            if older < contained {
                return Err(self.neither_contains(before, read));
            }
            if observed.len() > contained {
                self.versions += 1;
                for element in observed {
                    let version = &mut self.version_of[self.ids[element] as usize];
                    *version = (*version).min(self.versions);
                }
                contained = observed.len();
            }
            self.version_read.push(self.versions);
            before = read;
        }
        Ok(())
    }

    fn neither_contains(&self, left: u32, right: u32) -> AppendOnlyResult {
        let lacks = |elements: &'a [E], other: &'a [E]| {
            let other: rustc_hash::FxHashSet<&E> = other.iter().collect();
            elements.iter().find(|element| !other.contains(element))
        };
        let (Some(left_only), Some(right_only)) =
            (lacks(self.observed(left), self.observed(right)), lacks(self.observed(right), self.observed(left)))
        else {
            unreachable!("the longer read lacks an element of the shorter one")
        };
        self.apart(left, left_only, right, right_only)
    }

    fn apart(&self, left: u32, left_element: &E, right: u32, right_element: &E) -> AppendOnlyResult {
        let put = |element: &E| self.put_by[self.ids[element] as usize];
        AppendOnlyResult::Invalid(AppendOnlyContradiction::Apart {
            left,
            right,
            left_put: put(left_element),
            right_put: put(right_element),
        })
    }

    /// Goes through the versions: first the elements that are new in a version, then the reads of it. Elements that no
    /// read returned come last.
    fn order(&self, shape: Shape) -> Result<Vec<u32>, AppendOnlyResult> {
        // Puts by version, then by invocation. Those that no read observed come last, if they completed.
        let mut puts: Vec<(u32, u32)> = Vec::with_capacity(self.put_by.len());
        for (id, index) in self.put_by.iter().enumerate() {
            let version = self.version_of[id];
            if version != NONE || self.operations[*index as usize].is_known {
                puts.push((version, *index));
            }
        }
        puts.sort_unstable();
        let mut puts = puts.into_iter().peekable();
        let mut reads: Vec<(u32, u32)> = self.version_read.iter().copied().zip(self.reads.iter().copied()).collect();
        reads.sort_unstable();
        let mut reads = reads.into_iter().peekable();
        let mut stairs = Staircase::new();
        let mut order = Vec::with_capacity(self.operations.len());
        for version in (0..=self.versions).chain([NONE]) {
            while let Some((_, index)) = puts.next_if(|(its_version, _)| *its_version == version) {
                self.add_to_order(&mut stairs, &mut order, index, shape)?;
            }
            stairs.next_group();
            while let Some((_, index)) = reads.next_if(|(its_version, _)| *its_version == version) {
                self.add_to_order(&mut stairs, &mut order, index, shape)?;
            }
            stairs.next_group();
        }
        Ok(order)
    }

    fn add_to_order(
        &self,
        stairs: &mut Staircase,
        order: &mut Vec<u32>,
        index: u32,
        shape: Shape,
    ) -> Result<(), AppendOnlyResult> {
        let operation = &self.operations[index as usize];
        let completed = if operation.is_known { operation.completed } else { u64::MAX };
        match stairs.add(Interval { invoked: operation.invoked, completed, index }) {
            None => {
                order.push(index);
                Ok(())
            }
            Some(earlier) => Err(AppendOnlyResult::Invalid(self.backwards(earlier, index, shape))),
        }
    }

    fn backwards(&self, earlier: u32, later: u32, shape: Shape) -> AppendOnlyContradiction {
        let step = |index: u32| &self.operations[index as usize].step;
        let mut put = None;
        let mut read = None;
        match (step(earlier), step(later)) {
            // An element that the later read returned and the earlier one did not.
            (AppendOnlyStep::Read(missed), AppendOnlyStep::Read(observed)) => {
                let newest = match shape {
                    Shape::List => observed.last(),
                    Shape::Set => {
                        let missed: rustc_hash::FxHashSet<&E> = missed.iter().collect();
                        observed.iter().find(|element| !missed.contains(element))
                    }
                };
                put = newest.map(|element| self.put_by[self.ids[element] as usize]);
            }
            // A read that returned the first element, and the second one after it or not at all.
            (AppendOnlyStep::Put(element), AppendOnlyStep::Put(_)) => {
                let version = self.version_of[self.ids[element] as usize];
                read = (0..self.reads.len())
                    .find(|number| self.version_read[*number] >= version)
                    .map(|number| self.reads[number]);
            }
            (AppendOnlyStep::Put(_), AppendOnlyStep::Read(_)) | (AppendOnlyStep::Read(_), AppendOnlyStep::Put(_)) => {}
        }
        AppendOnlyContradiction::Backwards { earlier, later, put, read }
    }
}
