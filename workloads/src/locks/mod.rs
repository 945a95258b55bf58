//! Locks: each client opens a session, acquires a lock, uses the protected set, and releases the lock.
//!
//! Lock `l3` protects the set `s3`. The holder reads the whole set and writes it back with one more element, so elements get lost
//! if two clients hold the lock at the same time. If a session expires or an outcome is unknown, the client opens a new session, and
//! the old locks are released when their lease expires. Clients sometimes also abandon their locks. In one workload, clients
//! acquire a lock repeatedly and hold two locks at once, so that several locks end with one session.

mod fenced_lock;
mod generator;
mod lock;
mod lock_set;
mod semaphore;

use rashomon_history::{Call, Returned};

use crate::response::expect_list;
use crate::{Check, Generator, Interface, Model, Parameters, RequestedConsistency, Requirements, Role, Workload};
pub use fenced_lock::FENCED_LOCK;
use generator::LockGenerator;
pub use lock::LOCK;
pub use lock_set::LOCK_SET;
pub use semaphore::SEMAPHORE;

/// How clients use the locks, and what is checked.
#[derive(Clone, Copy)]
struct LockWorkload {
    name: &'static str,
    description: &'static str,
    key_prefix: char,
    /// The permits of each lock: 1 unless it is a semaphore.
    permits: u32,
    /// The maximum number of times that an owner holds a lock.
    max_holds: u32,
    /// Whether an owner sometimes holds a second lock.
    holds_another: bool,
    /// The maximum number of permits per acquire.
    max_permits: u32,
    /// The maximum number of reads and writes of the set while the lock is held.
    max_work: u64,
    /// The percentage of reads among them.
    reads_percent: u32,
    /// Whether the protected sets are checked for lost elements.
    checks_sets: bool,
}

impl Workload for LockWorkload {
    fn name(&self) -> &'static str {
        self.name
    }

    fn description(&self) -> &'static str {
        self.description
    }

    fn generator(&self, seed: u64) -> Box<dyn Generator> {
        Box::new(LockGenerator::new(seed, *self))
    }

    fn checks(&self, guarantees: &Parameters) -> Vec<Check> {
        let property = |model| Check::property(model, &Parameters { permits: self.permits, ..guarantees.clone() });
        let mut checks = vec![property(Model::LeaseLock)];
        if guarantees.is_fenced && self.max_work > 0 {
            checks.push(property(Model::Fencing));
        }
        if self.checks_sets {
            checks.push(property(Model::SetFull).only(|call| matches!(call, Call::Add { .. } | Call::Read { .. })));
        }
        checks
    }

    fn optional_calls(&self) -> &'static [&'static str] {
        &["keep-alive"]
    }

    fn requirements(&self) -> Requirements {
        Requirements::new(
            Interface::Locks { key_prefix: self.key_prefix, permits: self.permits },
            &["acquire", "release"],
        )
    }

    fn check_response(&self, call: &Call, returned: &Returned) -> Result<(), &'static str> {
        match call {
            Call::Read { .. } if self.checks_sets => expect_list(returned),
            _ => Ok(()),
        }
    }

    fn supports(&self, _level: RequestedConsistency) -> bool {
        false
    }

    fn role(&self, _client: usize, _clients: usize, _nodes: usize) -> Role {
        Role::Mixed
    }

    fn probe(&self) -> Option<Call> {
        Some(Call::OpenSession { owner: "rashomon-probe".into() })
    }

    fn may_read_from_replicas(&self) -> bool {
        false
    }
}
