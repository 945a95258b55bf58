//! The migrations of regression tests.

use serde_json::Value;

use super::{Object, add, child, plan, text};
use crate::regression_file::checksum;

/// The first line of each test that `rashomon keep` has written without a version.
const OLD_HEADER: &str = "# A regression test. Run it with `rashomon test FILE`.";
/// Where the virtual clock always started in version 1.
const OLD_CLOCK_START: &str = "2027-01-15T08:00:00Z";

/// Versions 1 and 2 have no number. In version 2, `keep` always wrote a seed and a checksum. A test that was written by hand has
/// neither, but also lacks the header, and counts as version 2.
pub(super) fn implied_version(text: &str, test: &Object) -> u32 {
    let has_later_keys = ["seed", "measured_plan", "exclusions", "original"].iter().any(|key| test.contains_key(*key));
    if text.lines().any(|line| line == OLD_HEADER) && !has_later_keys { 1 } else { 2 }
}

pub(super) fn from_1(test: &mut Object) {
    let Some(plan) = child(test, "plan") else { return };
    // In later versions, a test without a date runs on today's.
    if text(plan, "environment") == "virtual-time" {
        add(plan, "clock_start", OLD_CLOCK_START);
    }
    plan::keep_deleted_values_small(plan);
    // The rate was trusted without a checksum.
    let measured_plan = checksum(plan);
    add(test, "measured_plan", measured_plan);
}

pub(super) fn from_2(test: &mut Object) {
    change_plans(test, plan::upgrade_faults);
}

/// A migration is no edit: a plan that was measured stays so.
fn change_plans(test: &mut Object, change: fn(&mut Object)) {
    let current_checksum = |test: &Object| test.get("plan").and_then(Value::as_object).map(checksum);
    let is_measured = current_checksum(test).is_some_and(|checksum| checksum == text(test, "measured_plan"));
    for table in ["plan", "original"] {
        if let Some(plan) = child(test, table) {
            change(plan);
        }
    }
    if is_measured {
        let measured_plan = current_checksum(test);
        test.insert("measured_plan".into(), measured_plan.into());
    }
}
