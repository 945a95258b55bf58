//! The locks that a client believes to hold.

use std::collections::BTreeMap;

use rashomon_history::{Key, Value};
use tokio::time::Instant;

use super::service::{LockError, LockService, Rejection};

/// A lock that was granted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Hold {
    /// Its fencing token, if the service has tokens.
    pub(super) token: Option<u64>,
    /// How often it was acquired and not released.
    depth: u32,
}

/// The session and the locks of a client, as far as it knows.
pub(super) struct LockState {
    careful: bool,
    owner: Option<Value>,
    holds: BTreeMap<Key, Hold>,
}

impl LockState {
    pub(super) fn new(careful: bool) -> Self {
        Self { careful, owner: None, holds: BTreeMap::new() }
    }

    pub(super) fn open(&mut self, owner: Value) {
        self.owner = Some(owner);
        self.holds.clear();
    }

    /// Whether this is the owner of the session.
    pub(super) fn has_session(&self, owner: &Value) -> Result<(), LockError> {
        if self.owner.as_ref() == Some(owner) {
            return Ok(());
        }
        Err(LockError::rejected(
            Rejection::UnknownSession,
            format!("this client has no session {owner}; no request was sent"),
        ))
    }

    pub(super) fn granted(&mut self, lock: &Key, token: Option<u64>) {
        let hold = self.holds.entry(lock.clone()).or_insert(Hold { token, depth: 0 });
        hold.token = token;
        hold.depth += 1;
    }

    pub(super) fn released(&mut self, lock: &Key) {
        let Some(hold) = self.holds.get_mut(lock) else { return };
        hold.depth -= 1;
        if hold.depth == 0 {
            self.holds.remove(lock);
        }
    }

    /// The service reported that the session has expired.
    pub(super) fn session_is_over(&mut self) {
        self.owner = None;
        if self.careful {
            self.holds.clear();
        }
    }

    /// The outcome of a command on this lock is unknown: the session is left to expire.
    pub(super) fn give_up_session(&mut self, lock: &Key) {
        self.holds.remove(lock);
        self.session_is_over();
    }

    /// The outcome of a write under this lock is unknown: no other write follows under the same grant.
    pub(super) fn distrust(&mut self, set: &Key) {
        self.holds.remove(&lock_of(set));
    }

    /// The grant under which this set may be used now, or the reason why not.
    pub(super) fn hold_for(&self, set: &Key, service: &dyn LockService) -> Result<Hold, String> {
        let lock = lock_of(set);
        let Some(hold) = self.holds.get(&lock) else {
            return Err(format!("not-held: this client does not hold {lock}; {set} was not touched"));
        };
        let lasts = |until: Instant| Instant::now() < until;
        if self.careful && !service.lease_until(&lock).is_some_and(lasts) {
            return Err(format!("lease-over: the lease of {lock} is over; {set} was not touched"));
        }
        Ok(*hold)
    }
}

/// The lock that guards a set: `l3` for `s3`.
fn lock_of(set: &Key) -> Key {
    let number = set.as_str().trim_start_matches(|letter: char| !letter.is_ascii_digit());
    Key::from(format!("l{number}"))
}
