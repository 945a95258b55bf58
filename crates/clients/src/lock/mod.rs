//! Clients of lock services, and of the store that the locks guard.
//!
//! [`LockClient`] has everything that all services have in common: named sessions, the locks that a client believes to
//! hold, and the guarded sets, which are read and written as a whole (docs/reference/lock-api.md). A [`LockService`] opens a
//! session, keeps it alive, acquires and releases locks, in its own protocol.
//!
//! # Leases
//!
//! Each answered command of a session renews its lease, and the check `lease-lock` counts from the time when the
//! command was sent. If the commands of a service do not renew leases, its client renews them first
//! ([`LockService::acquire`]).
//!
//! A *careful* client checks its lease before it uses what a lock guards, and again before it writes. A *naive* client
//! relies on a grant until it releases the lock.

mod client;
mod described;
mod guarded_store;
mod resource;
mod service;
mod state;

pub use client::LockClient;
pub use described::DescribedLocks;
pub use guarded_store::GuardedStore;
pub use service::{LockError, LockService, Rejection};
