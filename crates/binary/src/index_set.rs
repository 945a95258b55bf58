//! A set of numbers that is short as text.

use std::collections::BTreeSet;
use std::num::ParseIntError;

use serde::{Deserialize, Serialize};

/// As text, each number is its distance from the one before: `3 1 1 10` is 3, 4, 5 and 15.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct IndexSet(pub BTreeSet<u32>);

impl From<IndexSet> for String {
    fn from(set: IndexSet) -> Self {
        let earlier = [&0].into_iter().chain(&set.0);
        Vec::from_iter(set.0.iter().zip(earlier).map(|(number, earlier)| (number - earlier).to_string())).join(" ")
    }
}

impl TryFrom<String> for IndexSet {
    type Error = ParseIntError;

    fn try_from(text: String) -> Result<Self, ParseIntError> {
        let mut number = 0_u32;
        let next = |distance: &str| {
            number = number.saturating_add(distance.parse()?);
            Ok(number)
        };
        text.split_whitespace().map(next).collect::<Result<_, _>>().map(Self)
    }
}
