//! Tells the counts in a message from its ids. An order that was charged 0 times shows another bug than one that was charged 7 times.

use std::sync::LazyLock;

use regex_lite::Regex;

use crate::normalize::{normalize, regex};

/// A whole number, with the word before it if there is one, and the word after it.
static NUMBER: LazyLock<Regex> = LazyLock::new(|| regex(r"(^|[:;,(] ?|\b([A-Za-z]+) )(\d+)(?: ([a-z]+)|$)"));
/// An id follows a noun, as in `order 7`. A count follows one of these words, or a verb that ends with `ed`.
const BEFORE_COUNT: &str =
    "and are but by exactly found got had has have holds in is just made only ran sent was were with";
/// After one of these words, a number stands for itself: `lost 7 and 8`.
const NOT_COUNTED: &str = "after and are as at before but by for from had has have in is not of on or to was were";

/// Like [`normalize`], but a count becomes `zero`, `one` or `many`.
#[must_use]
pub fn normalize_with_counts(message: &str) -> String {
    let mut with_words = String::new();
    let mut copied = 0;
    // The word after one number may be the word before the next, so each search starts at the end of a number.
    while let Some(found) = NUMBER.captures_at(message, copied)
        && let Some(number) = found.get(3)
    {
        let [before, after] = [2, 4].map(|group| found.get(group).map(|word| word.as_str()));
        with_words += &message[copied..number.start()];
        with_words += match number.as_str().trim_start_matches('0') {
            _ if !is_count(before, after) => number.as_str(),
            "" => "zero",
            "1" => "one",
            _ => "many",
        };
        copied = number.end();
    }
    with_words += &message[copied..];
    normalize(&with_words)
}

fn is_count(before: Option<&str>, after: Option<&str>) -> bool {
    let is_in = |list: &str, word: &str| list.split(' ').any(|entry| entry == word);
    match (before, after) {
        (_, Some("time" | "times")) | (Some("count"), _) => true,
        (_, None) => false,
        (_, Some(after)) if is_in(NOT_COUNTED, after) => false,
        // In `7 vanished`, the number is the subject.
        (None, Some(after)) => !after.ends_with("ed"),
        (Some(before), Some(_)) => before.ends_with("ed") || is_in(BEFORE_COUNT, before),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_stay_apart_but_ids_do_not() {
        for (message, expected) in [
            ("order 1 was charged 0 times", "order _ was charged zero times"),
            ("order 0 was charged 17 times", "order _ was charged many times"),
            ("job 7 has 1 results", "job _ has one results"),
            ("3 orders lack a payment", "many orders lack a payment"),
            ("order 1 appears twice", "order _ appears twice"),
            ("1 is lost", "_ is lost"),
            ("the balance of a1 is 0", "the balance of _ is _"),
        ] {
            assert_eq!(normalize_with_counts(message), expected);
        }
    }
}
