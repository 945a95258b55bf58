//! In how many runs of a series each property was checked, and in how many it failed.

use std::collections::BTreeMap;

use rashomon_report::describe::counted;
use rashomon_report::{Property, PropertyKind, PropertyResult};
use serde::{Deserialize, Serialize};

use crate::KnownFindings;

/// A program may put a new value into the message of an assertion in each run.
const MAX_PROPERTIES: usize = 10_000;

/// One row of the table of properties.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct PropertyCounts {
    /// Its kind and its name.
    #[serde(flatten)]
    pub property: Property,
    /// The runs that have checked it.
    pub checked: u64,
    /// Those of them in which it did not hold.
    pub failed: u64,
}

impl PropertyCounts {
    /// Whether no run has shown that it holds.
    #[must_use]
    pub fn never_held(&self) -> bool {
        self.checked == self.failed
    }
}

#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) struct PropertyTable {
    rows: BTreeMap<Property, PropertyCounts>,
    /// They can also set aside an assertion that is never met.
    pub(crate) known: KnownFindings,
}

impl PropertyTable {
    pub(crate) fn add(&mut self, results: &[PropertyResult]) {
        // A workload may check one model twice.
        let mut of_run = BTreeMap::<&Property, Option<bool>>::new();
        for result in results {
            let held = of_run.entry(&result.property).or_default();
            *held = held.iter().copied().chain(result.held).min();
        }
        for (property, held) in of_run {
            let new = || PropertyCounts { property: property.clone(), checked: 0, failed: 0 };
            let row = self.rows.entry(property.clone()).or_insert_with(new);
            row.checked += u64::from(held.is_some());
            row.failed += u64::from(held == Some(false));
        }
        while self.rows.len() > MAX_PROPERTIES {
            self.rows.pop_last();
        }
    }

    pub(crate) fn rows(&self) -> impl Iterator<Item = &PropertyCounts> {
        self.rows.values()
    }

    /// The user has stated that a test must get into these situations.
    pub(crate) fn unknown_reason(&self) -> Option<String> {
        if self.rows.len() == MAX_PROPERTIES {
            return Some(format!("assertions have {MAX_PROPERTIES} different messages: move values to their details"));
        }
        let is_missing = |row: &&PropertyCounts| row.property.kind == PropertyKind::Test && row.checked == 0;
        if let Some(row) = self.rows().find(is_missing) {
            return Some(format!("no run completed the test command `{}`: make more runs", row.property.name));
        }
        let unmet = self.unmet().filter(|row| self.known.link(&row.property.signature()).is_none());
        Some(format!("no run met {}: make more runs, add faults, or set it aside with --known", describe(unmet)?))
    }

    pub(crate) fn gaps(&self) -> impl Iterator<Item = String> {
        let unreached = self.rows().filter(|row| row.property.kind == PropertyKind::Always && row.checked == 0);
        let unreached = describe(unreached).map(|assertions| format!("no run reached {assertions}"));
        unreached.into_iter().chain(describe(self.unmet()).map(|assertions| format!("no run met {assertions}")))
    }

    fn unmet(&self) -> impl Iterator<Item = &PropertyCounts> {
        self.rows().filter(|row| row.property.kind.is_for_series() && row.never_held())
    }
}

/// `"sometimes: a retry" and 2 other assertions`; `None` if there are none.
fn describe<'a>(mut rows: impl Iterator<Item = &'a PropertyCounts>) -> Option<String> {
    let first = format!("{:?}", rows.next()?.property.signature().as_str());
    Some(match rows.count() {
        0 => first,
        others => format!("{first} and {}", counted(others, "other assertion")),
    })
}
