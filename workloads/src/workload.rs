//! The list of workloads.

use std::fmt;
use std::str::FromStr;

use rashomon_history::{Call, Outcome};
use serde::{Deserialize, Serialize};

use crate::Asker;
use crate::counter::CounterGenerator;
use crate::elements::ElementGenerator;
use crate::locks::LockGenerator;
use crate::queue::QueueGenerator;
use crate::register::RegisterGenerator;
use crate::transactions::{AtomicGenerator, BankGenerator, LongForkGenerator, MixedGenerator, WriteSkewGenerator};
use crate::watch::WatchGenerator;

/// Generates the calls of one run. They may depend on the results of earlier calls.
pub trait Generator: Send {
    /// The next call of this client.
    fn next_call(&mut self, asker: Asker) -> Call;

    /// Reports the outcome of a call of this client.
    fn observe(&mut self, client: usize, call: &Call, outcome: &Outcome);

    /// The calls for each node after all faults have ended.
    fn final_reads(&self) -> Vec<Call>;

    /// Uses at most this many keys at a time, if the workload allows it. Must be called before the first call.
    fn limit_keys(&mut self, _most: usize) {}
}

/// Declares the workloads with their names, descriptions and generators.
macro_rules! workloads {
    ($($(#[$doc:meta])* $workload:ident = $name:literal, $description:literal, $generator:expr;)*) => {
        /// A workload: the calls of the clients, and the checks of their history.
        #[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
        pub enum Workload {
            $($(#[$doc])* #[serde(rename = $name)] $workload,)*
        }

        impl Workload {
            /// All workloads.
            pub const ALL: &[Self] = &[$(Self::$workload,)*];

            /// The name on the command line.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$workload => $name,)*
                }
            }

            /// A description for `rashomon list workloads`.
            #[must_use]
            pub fn description(self) -> &'static str {
                match self {
                    $(Self::$workload => $description,)*
                }
            }

            /// The generator of the calls for this seed.
            #[must_use]
            pub fn generator(self, seed: u64) -> Box<dyn Generator> {
                match self {
                    $(Self::$workload => Box::new($generator(seed)),)*
                }
            }
        }
    };
}

workloads! {
    /// Reads, writes and compare-and-sets of unique values on several registers.
    Register = "register",
        "reads, writes and compare-and-sets on several keys; checks linearizability",
        RegisterGenerator::new;
    /// Appends of unique elements to several lists, and reads of whole lists.
    Append = "append",
        "appends to lists, reads of whole lists; checks linearizability, finds lost and duplicated elements",
        ElementGenerator::lists;
    /// Adds of unique elements to several sets, and reads of whole sets.
    Set = "set",
        "adds to sets, reads of whole sets; checks linearizability, finds lost elements",
        ElementGenerator::sets;
    /// Like [`Workload::Register`], with deletes, null and text values.
    Delete = "delete",
        "like register, with deletes, null and text values; finds deleted keys that come back",
        RegisterGenerator::with_deletes;
    /// Increments and reads of several counters.
    Counter = "counter",
        "increments and reads of counters; checks linearizability, finds lost and duplicated increments",
        CounterGenerator::new;
    /// Enqueues of unique values, dequeues, and a drain at the end.
    Queue = "queue",
        "enqueues and dequeues, with a drain at the end; checks the order, finds lost and duplicated values",
        QueueGenerator::new;
    /// Locks that are held for a short while.
    Lock = "lock",
        "acquire a lock, write to the protected set, release the lock; checks mutual exclusion and fencing tokens",
        LockGenerator::locks;
    /// Reentrant locks that are held for longer.
    FencedLock = "fenced-lock",
        "like lock, with reentrant locks and more writes per lock; checks that fencing tokens are enforced",
        LockGenerator::fenced_locks;
    /// Permits of semaphores.
    Semaphore = "semaphore",
        "acquire and release one or two of the three permits of a semaphore; checks the number of holders",
        LockGenerator::semaphores;
    /// Sets that are read and written back under a lock.
    LockSet = "lock-set",
        "read and update sets under a lock; finds elements that are lost because two clients held the lock",
        LockGenerator::protected_sets;
    /// Transfers between the accounts of a bank, and reads of all accounts.
    Bank = "bank",
        "transfers between accounts, reads of all accounts; checks the total and finds negative balances",
        BankGenerator::new;
    /// Transactions that read and append to several lists.
    AppendTxn = "append-txn",
        "transactions that read and append to lists (also called `append` for systems with transactions); finds anomalies",
        MixedGenerator::lists;
    /// Transactions that read and write several registers.
    RwTxn = "rw",
        "transactions that read and write registers; finds anomalies",
        MixedGenerator::registers;
    /// Transactions that read two registers and write one.
    WriteSkew = "write-skew",
        "transactions that read two registers and write one of them; finds write skew",
        WriteSkewGenerator::new;
    /// Single writes of registers, and transactions that read several.
    LongFork = "long-fork",
        "single writes, and transactions that read several keys; checks that all see the writes in the same order",
        LongForkGenerator::new;
    /// Transactions that append one element to several lists.
    Commit = "commit",
        "transactions that append to lists on several nodes; checks that each takes effect on all nodes or none",
        AtomicGenerator::new;
    /// Records that are sent to logs and watched.
    Watch = "watch",
        "send records to logs and watch them; checks the order, finds lost and duplicated records",
        WatchGenerator::new;
}

/// The name of a workload is unknown.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("there is no workload {name:?}; known are {}", names())]
pub struct UnknownWorkload {
    /// The requested name.
    pub name: String,
}

fn names() -> String {
    Workload::ALL.iter().map(|workload| workload.name()).collect::<Vec<_>>().join(", ")
}

impl Workload {
    /// The workloads for key-value stores.
    pub const KEY_VALUE: &[Self] = &[Self::Register, Self::Append, Self::Set, Self::Delete];
    /// The workloads for stores with such objects. None of the built-in systems has them.
    pub const OBJECTS: &[Self] = &[Self::Counter, Self::Queue, Self::Watch];
    /// The workloads for lock services.
    pub const LOCKS: &[Self] = &[Self::Lock, Self::FencedLock, Self::Semaphore, Self::LockSet];
    /// The workloads for stores with transactions.
    pub const TRANSACTIONS: &[Self] =
        &[Self::Bank, Self::AppendTxn, Self::RwTxn, Self::WriteSkew, Self::LongFork, Self::Commit];

    /// The workload with this name for a system that supports the workloads `served`. For systems with transactions, `append` means
    /// transactions of appends.
    #[must_use]
    pub fn among(self, served: &[Self]) -> Option<Self> {
        let in_transactions = (self == Self::Append).then_some(Self::AppendTxn);
        [Some(self), in_transactions].into_iter().flatten().find(|workload| served.contains(workload))
    }
}

impl fmt::Display for Workload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Workload {
    type Err = UnknownWorkload;

    fn from_str(name: &str) -> Result<Self, UnknownWorkload> {
        let found = Self::ALL.iter().find(|workload| workload.name() == name);
        found.copied().ok_or_else(|| UnknownWorkload { name: name.into() })
    }
}

#[cfg(test)]
mod tests;
