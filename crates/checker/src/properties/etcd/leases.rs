//! The end of leases. A report has their revocations, but not their durations.

use std::collections::BTreeMap;

use rashomon_history::Outcome;
use rashomon_history::etcd::{Exchange, Lease, Request, Step, StepType};

use super::store::{Completed, Mismatch};
use crate::properties::run::{Halt, Run};
use crate::report::AnomalyKind;

/// A part of etcd's error.
const NOT_FOUND: &str = "lease not found";

fn leases(steps: &[Step]) -> impl Iterator<Item = i64> {
    steps.iter().filter(|step| step.r#type == StepType::Put).map(|step| step.put.lease).filter(|id| *id != 0)
}

/// For each lease, the position of its first put and the revocation that etcd makes when the lease expires.
pub(super) fn expiries(exchanges: &[Exchange]) -> Vec<(u32, Request)> {
    let mut first_puts = BTreeMap::new();
    for (position, request) in super::requests(exchanges) {
        let Some(txn) = &request.txn else { continue };
        for id in leases(txn.steps(false)).chain(leases(txn.steps(true))) {
            first_puts.entry(id).or_insert(position);
        }
    }
    let revocation = |id| Request { lease_revoke: Some(Lease { id }), ..Request::default() };
    first_puts.into_iter().map(|(id, position)| (position, revocation(id))).collect()
}

/// Reports requests that did not find a lease between its grant and its first revocation. Only for leases that can't expire.
pub(super) fn check_rejections(run: &mut Run<'_>, exchanges: &[Exchange]) -> Result<(), Halt> {
    let mut grants = BTreeMap::new();
    let mut revocations = BTreeMap::new();
    let mut rejections = Vec::new();
    for (position, request) in super::requests(exchanges) {
        run.step()?;
        match (&run.operation(position).outcome, &request.lease_grant, &request.lease_revoke) {
            (Outcome::Fail(error), ..) if error.contains(NOT_FOUND) => rejections.push((position, request)),
            (Outcome::Ok(_), Some(lease), _) => _ = grants.insert(lease.id, position),
            (Outcome::Ok(_) | Outcome::Info(_), _, Some(lease)) => _ = revocations.entry(lease.id).or_insert(position),
            _ => {}
        }
    }
    for (position, request) in rejections {
        let steps = request.txn.iter().flat_map(|txn| [txn.steps(false), txn.steps(true)]);
        let used: Vec<i64> =
            steps.flat_map(leases).chain(request.lease_revoke.as_ref().map(|lease| lease.id)).collect();
        let [id] = used[..] else { continue };
        let writer = grants.get(&id).copied().filter(|grant| super::precedes(run, *grant, position));
        if writer.is_some() && revocations.get(&id).is_none_or(|first| super::precedes(run, position, *first)) {
            let description =
                format!("The lease {id} was granted and not revoked, but a later request did not find it");
            Mismatch { writer, ..Mismatch::new(AnomalyKind::LostLease, position, description) }.report(run);
        }
    }
    Ok(())
}

/// Reports puts that succeeded with a lease that was revoked before.
pub(super) fn check(run: &mut Run<'_>, exchanges: &[Exchange], responses: &[Completed<'_>]) -> Result<(), Halt> {
    let mut revocations = BTreeMap::new();
    for one in responses {
        if let Some(lease) = &one.request.lease_revoke {
            revocations.insert(lease.id, one.position);
        }
    }
    // A client may grant a lease with the same identifier again.
    for (grant, request) in super::requests(exchanges) {
        if let Some(lease) = &request.lease_grant
            && revocations.get(&lease.id).is_some_and(|revocation| !super::precedes(run, grant, *revocation))
        {
            revocations.remove(&lease.id);
        }
    }
    for one in responses {
        run.step()?;
        let (Some(txn), Some(result)) = (&one.request.txn, &one.response.txn) else { continue };
        for id in leases(txn.steps(result.failure)) {
            let writer = revocations.get(&id).copied();
            if writer.is_some_and(|revocation| super::precedes(run, revocation, one.position)) {
                let description = format!("A put with the lease {id} succeeded after this lease was revoked");
                Mismatch { writer, ..Mismatch::new(AnomalyKind::WrongResponse, one.position, description) }.report(run);
            }
        }
    }
    Ok(())
}
