//! Requests that still get no response just after a fault has ended. That is a failover or a deadlock, and only waiting tells which.
//!
//! Faults should also be able to hit a failover. So a restart only waits if the cluster has not been this slow before.

use std::collections::BTreeMap;
use std::time::Duration;

use rashomon_core::Time;

use super::outages::Service;
use super::request::{Reply, Request, elapsed};

/// A restart never waits for a shorter failover.
const MIN_TOLERATED: Duration = Duration::from_millis(500);
/// It waits for one that takes this many times as long as the slowest so far.
const TOLERATED_FACTOR: u32 = 2;

#[derive(Default)]
pub(super) struct Failovers {
    /// For each [`Service::Node`].
    unanswered: BTreeMap<Service, Unanswered>,
    slowest: Duration,
}

/// The requests since the last response.
pub(super) struct Unanswered {
    since: Time,
    pub(super) last_timeout_at: Option<Time>,
}

/// The time after a fault in which a failover may explain timeouts.
#[derive(Clone, Copy)]
pub(super) struct FailoverPeriod {
    pub(super) healed_at: Time,
    pub(super) settled_at: Time,
}

impl Failovers {
    pub(super) fn send(&mut self, request: &Request) {
        let first = Unanswered { since: request.sent_at, last_timeout_at: None };
        self.unanswered.entry(Service::of_node(request)).or_insert(first);
    }

    /// `period` is `None` during a fault.
    pub(super) fn complete(&mut self, request: &Request, reply: Reply, period: Option<FailoverPeriod>, now: Time) {
        let service = Service::of_node(request);
        if reply == Reply::Timeout {
            self.unanswered.entry(service).and_modify(|unanswered| unanswered.last_timeout_at = Some(now));
        } else if let Some(unanswered) = self.unanswered.remove(&service)
            && let Some(period) = period
        {
            self.slowest = self.slowest.max(unanswered.wait(period, now));
        }
    }

    pub(super) fn restart(&mut self) {
        self.unanswered.clear();
    }

    /// The services that take longer to come back than is known to be normal, each with the time by which they do.
    pub(super) fn overdue(
        &self,
        period: FailoverPeriod,
        now: Time,
    ) -> impl Iterator<Item = (&Service, &Unanswered, Duration)> {
        let tolerated = MIN_TOLERATED.max(self.slowest * TOLERATED_FACTOR);
        self.unanswered.iter().filter_map(move |(service, unanswered)| {
            Some((service, unanswered, unanswered.wait(period, now).checked_sub(tolerated)?))
        })
    }
}

impl Unanswered {
    /// The time without a response since the end of the faults. Zero if it began after the period.
    fn wait(&self, period: FailoverPeriod, now: Time) -> Duration {
        if self.since < period.settled_at { elapsed(self.since.max(period.healed_at), now) } else { Duration::ZERO }
    }
}
