//! Checks properties again, with naive implementations of their definitions.
//!
//! Every check returns whether the history breaks the property. If the time is up, it returns anything.

mod accesses;
mod commit;
mod counters;
mod discovery;
mod elements;
mod forks;
mod locks;
mod logs;
mod numbers;
mod queues;
mod sessions;
mod staleness;

use std::time::Duration;

use rashomon_history::{Operation, Outcome};

use super::claims::with_claims;
use super::verification::{Clock, Verification, refuted};
use crate::properties::{Property, PropertyReport};
use crate::report::Verdict;
use accesses::History;
use counters::bank_is_wrong;

/// Verifies the verdict of [`Property::check`] about a recorded history, for at most `limit`.
///
/// Returns `None` if the verdict is unknown, because there is nothing to verify.
pub fn verify_property(
    property: &Property,
    operations: &[Operation],
    report: &PropertyReport,
    limit: Duration,
) -> Option<Verification> {
    let expected = match report.verdict {
        Verdict::Valid { .. } => false,
        Verdict::Invalid(()) => true,
        Verdict::Unknown { .. } => return None,
    };
    let clock = Clock::new(limit);
    let mut all: Vec<&Operation> = operations.iter().collect();
    all.sort_by_key(|operation| operation.invoke_index);
    let is_broken = is_broken(property, &all, &clock);
    let verification = match is_broken {
        _ if clock.is_late() => Verification::OutOfTime,
        _ if is_broken == expected => Verification::Verified,
        true => refuted("the history breaks the definition of the property"),
        false => refuted("the history satisfies the definition of the property"),
    };
    let claims = report.anomalies.iter().chain(&report.allowed).flat_map(|anomaly| &anomaly.claims);
    Some(with_claims(verification, claims, operations, &clock))
}

fn is_broken(property: &Property, all: History<'_, '_>, clock: &Clock) -> bool {
    let has_failed = |operation: &&Operation| matches!(operation.outcome, Outcome::Fail(_));
    let tried: Vec<&Operation> = all.iter().copied().filter(|operation| !has_failed(operation)).collect();
    match property {
        Property::SetFull { linearizable } => elements::are_lost(&tried, *linearizable, clock),
        Property::TotalQueue { exactly_once } => queues::lose_values(&tried, *exactly_once, clock),
        Property::UniqueIds => numbers::are_repeated(&tried, clock),
        Property::CounterBounds => counters::are_out_of_bounds(&tried, false, clock),
        Property::EventualCounter => counters::are_out_of_bounds(&tried, true, clock),
        Property::Counters { real_time } => {
            counters::are_out_of_bounds(&tried, !real_time, clock) || counters::have_no_order(&tried, *real_time, clock)
        }
        Property::Monotonic { values } => numbers::decrease(&tried, *values, clock),
        Property::Session => sessions::are_broken(&tried, clock),
        Property::StaleReadBound { delta } => staleness::exceeds(&tried, *delta, clock),
        Property::Log => logs::are_broken(all, clock),
        Property::Bank(rules) => bank_is_wrong(&tried, rules, clock),
        Property::LongFork => forks::exist(&tried, clock),
        Property::LeaseLock { ttl, permits } => locks::are_broken(all, *ttl, *permits, clock),
        Property::Fencing => numbers::are_not_fenced(&tried, clock),
        Property::Commit => commit::is_broken(all, clock),
        Property::Copies => forks::copies_differ(&tried, clock),
        Property::Discovery { ttl, delta } => discovery::has_wrong_list(all, *ttl, *delta, clock),
    }
}
