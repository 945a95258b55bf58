//! Selects a small contradiction that a person can follow.
//!
//! If there is one contradiction, there are often many, and the first one found may involve long chains of
//! compare-and-sets. So the search for a smaller one continues for a while. Any two operations that prove an order are
//! enough.

use super::blocks::{Block, Blocks};
use super::operation::RegisterContradiction;
use super::values::ValueId;
use crate::models::staircase::Interval;

/// Maximum number of comparisons for this search. It is short even for the longest histories.
const COMPARISONS: usize = 2_000_000;

/// The search stops at this size, because smaller contradictions are rare.
const SMALL_ENOUGH: usize = 3;

/// Maximum number of operations on a value that are tried as the one that proves both orders.
const READERS_TRIED: usize = 60;

/// The smallest contradiction found so far, and the comparisons that are left.
struct Search {
    best: RegisterContradiction,
    size: usize,
    comparisons: usize,
}

impl Search {
    fn is_over(&self) -> bool {
        self.size <= SMALL_ENOUGH || self.comparisons == 0
    }

    fn spend(&mut self, comparisons: usize) {
        self.comparisons = self.comparisons.saturating_sub(comparisons);
    }
}

/// What a value proves about its block: the register held the value when `completion` completed, and when `started_at` was
/// invoked.
struct Span {
    /// The operation that completed first; `None` for the initial value, which comes before everything else.
    completion: Option<Interval>,
    /// The operation that was invoked last; `None` if no operation observed the initial value.
    started_at: Option<Interval>,
}

impl Span {
    fn is_before(&self, other: &Self) -> bool {
        match (&self.completion, &other.started_at) {
            (_, None) => false,
            (None, Some(_)) => true,
            (Some(completion), Some(started_at)) => completion.completed < started_at.invoked,
        }
    }
}

/// Two operations of a block, which may be the same one, and the operations that wrote the values between them.
struct Ends {
    /// It completed before the other block's `started_at` was invoked; `None` for the initial value.
    completion: Option<Interval>,
    /// It was invoked after the other block's `completion` completed.
    started_at: Interval,
    producers: Vec<u32>,
}

impl Ends {
    fn cross(&self, right: &Self) -> Option<RegisterContradiction> {
        let right_completed = right.completion?;
        let left_first = self.completion.is_none_or(|completion| completion.completed < right.started_at.invoked);
        (left_first && right_completed.completed < self.started_at.invoked).then(|| RegisterContradiction::Crossing {
            left_completed: self.completion.map(|completion| completion.index),
            right_invoked: right.started_at.index,
            right_completed: right_completed.index,
            left_invoked: self.started_at.index,
            left_producers: self.producers.clone(),
            right_producers: right.producers.clone(),
        })
    }
}

impl<V> Blocks<'_, V> {
    /// Finds a contradiction that is at most as large as the given one.
    pub(super) fn smallest(&self, first: RegisterContradiction) -> RegisterContradiction {
        let size = self.size(&first);
        let mut search = Search { best: first, size, comparisons: COMPARISONS };
        let mut blocks = Vec::new();
        for value in self.first_values() {
            match self.scan_block(value) {
                Ok((block, values)) => {
                    search.spend(values);
                    blocks.push(block);
                }
                Err(contradiction) => self.consider(contradiction, &mut search),
            }
            if search.is_over() {
                return search.best;
            }
        }
        self.try_crossings(blocks, &mut search);
        search.best
    }

    fn try_crossings(&self, mut blocks: Vec<Block>, search: &mut Search) {
        let after_initial = blocks.len().min(1);
        blocks[after_initial..].sort_unstable_by_key(Block::sort_key);
        let mut last: Option<&Block> = None;
        for block in &blocks {
            if let Some(last) = last
                && block.must_precede(last)
                && let Some(crossing) = self.small_crossing(last.value, block.value, search)
            {
                self.consider(crossing, search);
            }
            if search.is_over() {
                return;
            }
            if last.is_none_or(|last| last.begins_before(block)) {
                last = Some(block);
            }
        }
    }

    fn consider(&self, contradiction: RegisterContradiction, search: &mut Search) {
        let size = self.size(&contradiction);
        search.spend(size);
        if size < search.size {
            search.best = contradiction;
            search.size = size;
        }
    }

    fn size(&self, contradiction: &RegisterContradiction) -> usize {
        contradiction.clone().into_violation(self.observed).operations.len()
    }

    /// Finds out why the two blocks must each come before the other, with as few values as possible.
    fn small_crossing(&self, left: ValueId, right: ValueId, search: &mut Search) -> Option<RegisterContradiction> {
        let left = self.spans(left);
        let right = self.spans(right);
        for spread in 0..left.len() + right.len() {
            for left_spread in 0..=spread.min(left.len() - 1) {
                let right_spread = spread - left_spread;
                for (completion, started_at) in pairs(left.len(), left_spread) {
                    search.spend(2 * right.len());
                    for (right_started, right_completed) in pairs(right.len(), right_spread) {
                        let proves = left[completion].1.is_before(&right[right_started].1)
                            && right[right_completed].1.is_before(&left[started_at].1);
                        if proves {
                            let left_ends = self.ends_of(&left, completion, started_at);
                            let right_ends = self.ends_of(&right, right_completed, right_started);
                            return self.smallest_contradiction(&left_ends, &right_ends, search);
                        }
                    }
                }
                if search.comparisons == 0 {
                    return None;
                }
            }
        }
        None
    }

    /// The possible `completion` and `started_at` operations of a block, for two of its values.
    fn ends_of(&self, spans: &[(ValueId, Span)], completion: usize, started_at: usize) -> Vec<Ends> {
        let between = &spans[completion.min(started_at)..=completion.max(started_at)];
        let producers: Vec<u32> = between.iter().filter_map(|(value, _)| self.producer(*value)).collect();
        let producer = |at: usize| self.producer(spans[at].0).map(|index| self.interval(index));
        let over_candidates = match spans[completion].1.completion {
            None => vec![None],
            first => vec![producer(completion), first],
        };
        let start_candidates = [producer(started_at), spans[started_at].1.started_at];
        let ends = |completion, started_at| Ends { completion, started_at, producers: producers.clone() };
        let mut all: Vec<Ends> = over_candidates
            .iter()
            .flat_map(|completion| {
                start_candidates.into_iter().flatten().map(|started_at| ends(*completion, started_at))
            })
            .collect();
        if completion == started_at && spans[completion].1.completion.is_some() {
            let both = self.operations_of(spans[completion].0).take(READERS_TRIED).map(|index| self.interval(index));
            all.extend(both.map(|both| ends(Some(both), both)));
        }
        all
    }

    /// The crossing with the fewest operations.
    fn smallest_contradiction(
        &self,
        left: &[Ends],
        right: &[Ends],
        search: &mut Search,
    ) -> Option<RegisterContradiction> {
        search.spend(left.len() * right.len());
        let crossings = left.iter().flat_map(|left| right.iter().filter_map(|right| left.cross(right)));
        crossings.min_by_key(|crossing| self.size(crossing))
    }

    fn spans(&self, first: ValueId) -> Vec<(ValueId, Span)> {
        let span = |value| {
            let intervals = || self.operations_of(value).map(|index| self.interval(index));
            let completion = intervals().min_by_key(|interval| interval.completed);
            let started_at = intervals().max_by_key(|interval| interval.invoked);
            Span { completion: completion.filter(|_| self.producer(value).is_some()), started_at }
        };
        self.values(first).map(|value| (value, span(value))).collect()
    }
}

/// The pairs of indices below `length` that are `spread` apart, in both directions.
fn pairs(length: usize, spread: usize) -> impl Iterator<Item = (usize, usize)> {
    let upwards = (0..length.saturating_sub(spread)).map(move |index| (index, index + spread));
    let downwards =
        (0..if spread == 0 { 0 } else { length.saturating_sub(spread) }).map(move |index| (index + spread, index));
    upwards.chain(downwards)
}
