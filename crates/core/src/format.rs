//! Numbers as text for people. All messages and reports use these functions.

use crate::Time;

/// Formats a number with thousands separators: `12,345`.
#[must_use]
pub fn count(number: u64) -> String {
    if number < 1000 { number.to_string() } else { format!("{},{:03}", count(number / 1000), number % 1000) }
}

/// Formats a number with its noun: `1 operation`, `2,000 operations`, `3 anomalies`.
#[must_use]
pub fn counted(number: usize, noun: &str) -> String {
    let number = number as u64;
    match noun.strip_suffix('y').filter(|stem| !stem.ends_with(['a', 'e', 'o'])) {
        _ if number == 1 => format!("1 {noun}"),
        Some(stem) => format!("{} {stem}ies", count(number)),
        None => format!("{} {noun}s", count(number)),
    }
}

/// Formats a duration with three significant digits: `3.41 ms`, `352 ms`, `1.20 s`. Below 1 ms two decimals are shown,
/// and nanoseconds if these would be 0.
#[must_use]
pub fn duration(nanoseconds: u64) -> String {
    const ROUNDED_TO_ZERO_NS: u64 = 5000;
    if (1..=ROUNDED_TO_ZERO_NS).contains(&nanoseconds) {
        return format!("{} ns", count(nanoseconds));
    }
    let seconds = Time(nanoseconds).as_secs_f64();
    // 999.6 ms would be shown as 1000 ms.
    let (amount, unit) = if seconds < 0.9995 { (seconds * 1e3, "ms") } else { (seconds, "s") };
    let decimals = if amount < 9.995 { 2 } else { usize::from(amount < 99.95) };
    format!("{amount:.decimals$} {unit}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thousands_are_separated() {
        assert_eq!([0, 999, 4_310, 1_000_007].map(count), ["0", "999", "4,310", "1,000,007"]);
    }

    #[test]
    fn nouns_have_plurals() {
        assert_eq!([1, 2].map(|faults| counted(faults, "fault")), ["1 fault", "2 faults"]);
        assert_eq!([1, 2].map(|anomalies| counted(anomalies, "anomaly")), ["1 anomaly", "2 anomalies"]);
        assert_eq!(counted(2, "key"), "2 keys");
    }

    #[test]
    fn durations_have_three_significant_digits() {
        let shown = [50_000, 3_414_000, 34_140_000, 351_900_000, 999_600_000, 1_204_000_000, 61_250_000_000];
        let expected = ["0.05 ms", "3.41 ms", "34.1 ms", "352 ms", "1.00 s", "1.20 s", "61.2 s"];
        assert_eq!(shown.map(duration), expected);
    }

    #[test]
    fn a_short_duration_is_not_shown_as_zero() {
        assert_eq!([60, 5_000, 5_001].map(duration), ["60 ns", "5,000 ns", "0.01 ms"]);
    }
}
