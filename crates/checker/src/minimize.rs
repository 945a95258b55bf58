//! Shrinks a contradiction to the operations that it needs.

/// Returns a small part of `all` for which `is_enough` still holds. No single item of it can be left out, unless
/// `is_enough` ran out of time and returned `false` from then on. `is_enough` must hold for `all`.
///
/// Large pieces are left out first, so few calls are needed if few items are needed.
pub(crate) fn needed<T: Copy>(all: Vec<T>, is_enough: impl FnMut(&[T]) -> bool) -> Vec<T> {
    needed_until(all, is_enough, || false)
}

/// Like [`needed`], but stops as soon as it is late. Even tries that fail at once take quadratic time in total.
pub(crate) fn needed_until<T: Copy>(
    all: Vec<T>,
    mut is_enough: impl FnMut(&[T]) -> bool,
    is_late: impl Fn() -> bool,
) -> Vec<T> {
    let mut kept = all;
    let mut piece = kept.len().div_ceil(2);
    while piece > 0 && kept.len() > 1 {
        let before = kept.len();
        let mut start = 0;
        while start < kept.len() {
            if is_late() {
                return kept;
            }
            let end = kept.len().min(start + piece);
            let rest = [&kept[..start], &kept[end..]].concat();
            if is_enough(&rest) {
                kept = rest;
            } else {
                start = end;
            }
        }
        if piece > 1 || kept.len() == before {
            piece /= 2;
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shrinking_keeps_the_needed_operations_after_few_tries() {
        let mut tries = 0;
        let kept = needed((0..10_000).collect(), |rest| {
            tries += 1;
            [17, 18, 9_000].iter().all(|needed| rest.binary_search(needed).is_ok())
        });
        assert_eq!(kept, [17, 18, 9_000]);
        assert!(tries < 150, "{tries}");
    }
}
