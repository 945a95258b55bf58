//! The active call faults, and the calls that they choose.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_control::HostId;
use rashomon_core::{CallFailure, CallFault, CallRole, Rng, ServiceError, site_has};

use super::Request;

#[derive(Default)]
pub(in crate::engine) struct Faults {
    active: BTreeMap<CallFault, Progress>,
    /// Of all faults since the start of the run.
    failed_calls: BTreeMap<CallFault, u64>,
}

#[derive(Default)]
struct Progress {
    /// One end of a call must be among them.
    hosts: BTreeSet<HostId>,
    /// The calls that it could have hit so far.
    calls: u16,
    /// Of the calls that it has hit.
    callers: BTreeSet<HostId>,
}

/// A fault has chosen a call.
pub(super) struct Hit {
    pub(super) fault: CallFault,
    /// The whole response, if the failure is an error status.
    pub(super) error: Vec<u8>,
    pub(super) expects_body: bool,
}

impl Hit {
    pub(super) fn is_at_request(&self) -> bool {
        matches!(self.fault.failure, CallFailure::LostRequest | CallFailure::Late | CallFailure::ErrorBefore)
    }
}

impl Faults {
    /// A fault that stays active goes on counting.
    pub(super) fn set(&mut self, faults: BTreeMap<CallFault, BTreeSet<HostId>>) {
        self.active.retain(|fault, _| faults.contains_key(fault));
        for (fault, hosts) in faults {
            self.active.entry(fault).or_default().hosts = hosts;
        }
    }

    pub(super) fn is_active(&self, fault: &CallFault) -> bool {
        self.active.contains_key(fault)
    }

    pub(in crate::engine) fn failed_calls(&self, fault: &CallFault) -> u64 {
        self.failed_calls.get(fault).copied().unwrap_or(0)
    }

    pub(in crate::engine) fn all_failed_calls(&self) -> u64 {
        self.failed_calls.values().sum()
    }

    /// Only the active faults count.
    pub(in crate::engine) fn have_hit(&self, caller: HostId) -> bool {
        self.active.values().any(|progress| progress.callers.contains(&caller))
    }

    /// The first fault for which this new call has the right number.
    pub(super) fn choose(
        &mut self,
        site: &str,
        request: &Request,
        has_conflict: bool,
        ends: [HostId; 2],
        roles: &BTreeMap<HostId, CallRole>,
    ) -> Option<Hit> {
        let [caller, callee] = ends.map(|host| &roles[&host]);
        if !caller.allows_faults || !callee.allows_faults {
            return None;
        }
        self.active.iter_mut().find_map(|(fault, progress)| {
            if !ends.iter().any(|host| progress.hosts.contains(host)) || !site_has(site, &fault.site) {
                return None;
            }
            let is_status = fault.failure.is_error_status();
            let error = if is_status { error_for(fault, request, has_conflict, callee)? } else { Vec::new() };
            progress.calls = progress.calls.checked_add(1)?;
            let is_due = (fault.first..=fault.last).contains(&progress.calls);
            is_due.then(|| Hit { fault: fault.clone(), error, expects_body: request.expects_body() })
        })
    }

    /// The call has failed. One that is only chosen may never get its reply.
    pub(super) fn count(&mut self, hit: &Hit, caller: HostId) {
        *self.failed_calls.entry(hit.fault.clone()).or_default() += 1;
        if let Some(progress) = self.active.get_mut(&hit.fault) {
            progress.callers.insert(caller);
        }
    }
}

/// `None` if the callee has no error for this request. A retry gets the same one, unless a conflict has begun or ended.
fn error_for(fault: &CallFault, request: &Request, has_conflict: bool, callee: &CallRole) -> Option<Vec<u8>> {
    let is_handled = fault.failure == CallFailure::ErrorAfter;
    let fits = |error: &&ServiceError| error.is_handled == is_handled && request.can_get(error, has_conflict);
    let errors = Vec::from_iter(callee.errors.iter().filter(fits));
    if errors.is_empty() {
        return None;
    }
    let error = Rng::from_seed(fault.seed.into()).pick(&errors);
    let body = if request.expects_body() { error.body.as_str() } else { "" };
    Some(format!("{}{body}", error.head).into_bytes())
}
