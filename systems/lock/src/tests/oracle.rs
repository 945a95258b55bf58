//! Checks the responses that clients got against the promises of locks.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_history::{Call, Key, Outcome, Returned, Value};

use rashomon_core::Time;

/// A hold, as its client knows it.
#[derive(Clone, Debug)]
struct Hold {
    key: Key,
    owner: Value,
    token: u64,
    permits: u32,
    initial: u32,
    from: Time,
    /// Until this time the lock must not be held by another client.
    until: Time,
    /// A release was requested. From then on the lock may be free.
    is_given_back: bool,
    is_over: bool,
}

/// Counts of what happened.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Counts {
    pub(super) acquired: u64,
    pub(super) released: u64,
    pub(super) added: u64,
    pub(super) timed_out: u64,
    pub(super) expired: u64,
    pub(super) stale: u64,
    pub(super) lease_over: u64,
    pub(super) open: u64,
}

impl Counts {
    pub(super) fn add(&mut self, other: Self) {
        self.acquired += other.acquired;
        self.released += other.released;
        self.added += other.added;
        self.timed_out += other.timed_out;
        self.expired += other.expired;
        self.stale += other.stale;
        self.lease_over += other.lease_over;
        self.open += other.open;
    }
}

/// All responses that clients got.
#[derive(Default)]
pub(super) struct Oracle {
    ttl_us: u64,
    capacity: u32,
    holds: Vec<Hold>,
    /// Until when the lease of each owner certainly lasts.
    leases: BTreeMap<Value, Time>,
    added: BTreeSet<(Key, Value)>,
    pub(super) counts: Counts,
}

impl Oracle {
    /// Checks locks with this many permits.
    pub(super) fn new(ttl_us: u64, capacity: u32) -> Self {
        Self { ttl_us, capacity, ..Self::default() }
    }

    /// A release was requested: from now on other clients may hold the lock.
    pub(super) fn begins(&mut self, now: Time, call: &Call) {
        let capacity = self.capacity;
        if let Call::Release { key, owner, permits } = call
            && let Some(hold) = self.open_hold(key, owner)
            && (capacity > 1 || hold.permits <= *permits)
        {
            // The remaining permits of a semaphore are not counted.
            hold.until = hold.until.min(now);
            hold.is_given_back = true;
        }
    }

    fn released(&mut self, key: &Key, owner: &Value, permits: u32) {
        self.counts.released += 1;
        if let Some(hold) = self.open_hold(key, owner) {
            hold.permits = hold.permits.saturating_sub(permits);
            hold.is_over = hold.permits == 0;
        }
    }

    fn open_hold(&mut self, key: &Key, owner: &Value) -> Option<&mut Hold> {
        self.holds.iter_mut().rev().find(|hold| !hold.is_over && hold.key == *key && hold.owner == *owner)
    }

    pub(super) fn ends(&mut self, invoked_at: Time, now: Time, call: &Call, outcome: &Outcome) -> Result<(), String> {
        let owner = match call {
            Call::OpenSession { owner } | Call::KeepAlive { owner } => Some(owner),
            Call::Acquire { owner, .. } | Call::Release { owner, .. } => Some(owner),
            _ => None,
        };
        match outcome {
            Outcome::Ok(_) => {
                if let Some(owner) = owner {
                    self.renewed(owner, invoked_at);
                }
            }
            Outcome::Fail(reason) => self.failed(reason),
            Outcome::Info(_) => self.counts.open += 1,
        }
        match (call, outcome) {
            (Call::Acquire { key, owner, permits }, Outcome::Ok(Returned::Token(token))) => {
                self.acquired(invoked_at, now, key, owner, *permits, *token)
            }
            (Call::Release { key, owner, permits }, Outcome::Ok(_)) => {
                self.released(key, owner, *permits);
                Ok(())
            }
            (Call::Add { key, value }, Outcome::Ok(_)) => {
                self.counts.added += 1;
                self.added.insert((key.clone(), value.clone()));
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn failed(&mut self, reason: &str) {
        let counts = &mut self.counts;
        for (code, count) in [
            ("timeout-waiting", &mut counts.timed_out),
            ("session-expired", &mut counts.expired),
            ("stale-token", &mut counts.stale),
            ("lease-over", &mut counts.lease_over),
        ] {
            *count += u64::from(reason.starts_with(code));
        }
    }

    fn renewed(&mut self, owner: &Value, invoked_at: Time) {
        let until = invoked_at.plus_micros(self.ttl_us);
        let lease = self.leases.entry(owner.clone()).or_insert(until);
        *lease = until.max(*lease);
        let until = *lease;
        let lasts = |hold: &&mut Hold| !hold.is_over && !hold.is_given_back && hold.owner == *owner;
        self.holds.iter_mut().filter(lasts).for_each(|hold| hold.until = until);
    }

    fn acquired(
        &mut self,
        invoked_at: Time,
        now: Time,
        key: &Key,
        owner: &Value,
        permits: u32,
        token: u64,
    ) -> Result<(), String> {
        self.counts.acquired += 1;
        if let Some(hold) = self.open_hold(key, owner) {
            hold.permits += permits;
            let first = hold.token;
            return if first == token { Ok(()) } else { Err(format!("{owner} got {key} under {first} and {token}")) };
        }
        if let Some(other) = self.holds.iter().find(|hold| hold.token == token) {
            return Err(format!("{owner} got {key} under {token}, and {} {}", other.owner, other.key));
        }
        if let Some(later) = self.holds.iter().find(|hold| hold.from < invoked_at && hold.token > token) {
            return Err(format!("{owner} got {token} for {key} after {} was given out", later.token));
        }
        let until = self.leases.get(owner).copied().unwrap_or(now);
        let key = key.clone();
        let owner = owner.clone();
        self.holds.push(Hold {
            key,
            owner,
            token,
            permits,
            initial: permits,
            from: now,
            until,
            is_given_back: false,
            is_over: false,
        });
        Ok(())
    }

    /// At the end: locks were never held more often than they allow. A hold of a semaphore counts with its first number
    /// of permits until some of them are released.
    pub(super) fn check_exclusion(&self) -> Result<(), String> {
        let capacity = self.capacity;
        let lasts = |hold: &&Hold| hold.from < hold.until;
        for hold in self.holds.iter().filter(lasts) {
            let overlaps_start =
                |other: &&Hold| other.key == hold.key && other.from <= hold.from && hold.from < other.until;
            let at_a_time: Vec<&Hold> = self.holds.iter().filter(lasts).filter(overlaps_start).collect();
            let held: u32 = at_a_time.iter().map(|hold| if capacity == 1 { 1 } else { hold.initial }).sum();
            if held > capacity {
                return Err(format!("{held} of {capacity} permits at once: {at_a_time:?}"));
            }
        }
        Ok(())
    }

    /// At the end: all acknowledged elements of a set are there.
    pub(super) fn check_set(&self, key: &Key, elements: &[Value]) -> Result<(), String> {
        let missing = self.added.iter().find(|(set, value)| set == key && !elements.contains(value));
        missing.map_or(Ok(()), |(set, value)| Err(format!("{value} was added to {set}, but is missing")))
    }
}
