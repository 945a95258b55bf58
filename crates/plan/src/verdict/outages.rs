//! Hangs that a later fault has ended. The check of the recovery only sees the cluster after the last restart.

use std::time::Duration;

use rashomon_core::Time;
use rashomon_history::{Operation, Outcome, duration};
use rashomon_verdict::Guard;
use rashomon_verdict::statistics::FaultInterval;

use super::guards::guard;

/// The guard that fails if no request succeeded for `limit` before a fault, while no other fault was active.
pub(super) fn responded_between_faults(
    operations: &[Operation],
    faults: &[FaultInterval],
    limit: Duration,
) -> Option<Guard> {
    let succeeded = operations.iter().filter(|operation| matches!(operation.outcome, Outcome::Ok(_)));
    let successes = Vec::from_iter(succeeded.filter_map(|operation| operation.completed));
    for fault in faults {
        let earlier_faults = faults.iter().filter(|other| other.started_at < fault.started_at);
        let healed_at = earlier_faults.map(|other| other.ended.unwrap_or(Time(u64::MAX))).max();
        let last_success = successes.iter().copied().filter(|time| *time <= fault.started_at).max();
        let quiet_since = healed_at.max(last_success).unwrap_or(Time(0));
        // With a low rate, or with a script, clients may have sent nothing for a while.
        let invocations = operations.iter().map(|operation| operation.invoked);
        let Some(first_request) = invocations.filter(|time| *time >= quiet_since).min() else { continue };
        let outage_ns = fault.started_at.0.saturating_sub(first_request.0);
        if Duration::from_nanos(outage_ns) > limit {
            let detail = format!(
                "no operation succeeded in the {} before {}, although no fault was active",
                duration(outage_ns),
                fault.name()
            );
            return Some(guard("the cluster responded between faults", false, detail));
        }
    }
    None
}
