//! Removes as much as possible by delta debugging (Zeller and Hildebrandt, *Simplifying and Isolating Failure-Inducing
//! Input*, TSE 2002): only by complements, from large chunks to single items.

use super::search::Candidates;

/// Returns the index of the first of this many candidates that still fails.
type FirstFailing<'a, T> = &'a mut dyn FnMut(usize, Candidates<'_, Vec<T>>) -> Option<usize>;

/// Removes the items that the failure does not need. If the search is deterministic, no single item can be removed from
/// the result.
pub(super) fn ddmin<T: Clone + Sync>(mut items: Vec<T>, first_failing: FirstFailing<'_, T>) -> Vec<T> {
    let mut chunk = items.len();
    while !items.is_empty() {
        let removed = pass(&mut items, chunk, first_failing);
        if chunk == 1 && !removed {
            break;
        }
        chunk = (chunk.min(items.len()) / 2).max(1);
    }
    items
}

/// Tries once to remove each chunk of this size.
fn pass<T: Clone + Sync>(items: &mut Vec<T>, chunk: usize, first_failing: FirstFailing<'_, T>) -> bool {
    let mut from = 0;
    let mut removed = false;
    while from < items.len() {
        let count = (items.len() - from).div_ceil(chunk);
        let begins = |number: usize| from + number * chunk;
        let without = |number: usize| {
            let begin = begins(number);
            let end = items.len().min(begin + chunk);
            [&items[..begin], &items[end..]].concat()
        };
        let Some(number) = first_failing(count, &without) else { break };
        // The chunks before this one are needed; the next one now starts at its position.
        let begin = begins(number);
        *items = without(number);
        from = begin;
        removed = true;
    }
    removed
}

#[cfg(test)]
mod tests {
    use rashomon_core::Rng;

    use super::*;

    /// The remaining items, and the number of attempts.
    fn shrink<T: Clone + Sync>(items: Vec<T>, fails: impl Fn(&[T]) -> bool) -> (Vec<T>, usize) {
        let mut attempts = 0;
        let left = ddmin(items, &mut |count, candidate| {
            let first = (0..count).find(|number| fails(&candidate(*number)));
            attempts += first.map_or(count, |number| number + 1);
            first
        });
        (left, attempts)
    }

    #[test]
    fn a_failure_without_items_is_shrunk_to_nothing_at_once() {
        assert_eq!(shrink((0..1000).collect(), |_| true), (Vec::<i32>::new(), 1));
        assert_eq!(shrink(Vec::<i32>::new(), |_| true), (vec![], 0));
    }

    #[test]
    fn one_needed_item_of_many_is_found_in_few_runs() {
        let (left, attempts) = shrink((0..1024).collect(), |items: &[i32]| items.contains(&777));
        assert_eq!(left, [777]);
        assert!(attempts < 40, "{attempts}");
    }

    #[test]
    fn the_remaining_items_keep_their_order() {
        let needed = [3, 50, 51, 99];
        let (left, _) = shrink((0..100).collect(), |items: &[i32]| needed.iter().all(|item| items.contains(item)));
        assert_eq!(left, needed);
    }

    /// Every subset of the items that fails, by brute force.
    fn smallest(count: u32, fails: &impl Fn(u32) -> bool) -> u32 {
        (0..1_u32 << count).filter(|subset| fails(*subset)).map(u32::count_ones).min().unwrap()
    }

    fn mask(items: &[u32]) -> u32 {
        items.iter().map(|item| 1 << item).sum()
    }

    #[test]
    fn with_any_monotonic_failure_no_single_item_can_be_left_out() {
        let mut exact = 0;
        for seed in 0..300 {
            let mut rng = Rng::from_seed(seed);
            // The failure happens if all items of one of these causes are there.
            let causes: Vec<u32> =
                (0..=rng.below(3)).map(|_| rng.next_u64() as u32 & rng.next_u64() as u32 & 0xfff).collect();
            let fails = |items: u32| causes.iter().any(|cause| items & cause == *cause);
            let (left, _) = shrink((0..12).collect(), |items: &[u32]| fails(mask(items)));
            let left = mask(&left);
            assert!(fails(left), "seed {seed}");
            let fewer = (0..12).map(|item| left & !(1 << item)).filter(|fewer| *fewer != left);
            assert!(fewer.into_iter().all(|fewer| !fails(fewer)), "seed {seed}: {left:b} of {causes:?}");
            exact += usize::from(left.count_ones() == smallest(12, &fails));
        }
        assert!(exact > 200, "only {exact} of 300 results have the minimum size");
    }

    #[test]
    fn a_non_monotonic_failure_is_shrunk_to_a_minimal_one() {
        for seed in 0..300 {
            let mut rng = Rng::from_seed(seed);
            let table: Vec<bool> = (0..1 << 8).map(|_| rng.chance(20)).collect();
            let fails = |items: u32| items == 0xff || table[items as usize];
            let (left, _) = shrink((0..8).collect(), |items: &[u32]| fails(mask(items)));
            let left = mask(&left);
            assert!(fails(left), "seed {seed}");
            let fewer = (0..8).map(|item| left & !(1 << item)).filter(|fewer| *fewer != left);
            assert!(fewer.into_iter().all(|fewer| !fails(fewer)), "seed {seed}");
        }
    }
}
