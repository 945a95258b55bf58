//! Properties of recorded histories that are checked without a search, in linear or almost linear time.
//!
//! Each property is weaker than linearizability and cheaper to check. Some show what a linearizability check can't:
//! whether a set *ever* lost an element, how stale a read was, whether a log skipped a record. `docs/reference/properties.md` in
//! the project explains what each property checks, which calls it supports, and what the verdict `unknown` means.
//!
//! ```
//! use rashomon_checker::Options;
//! use rashomon_checker::properties::{AnomalyKind, Property};
//! use rashomon_history::parse_history;
//!
//! let text = r#"
//! {"time":0,"process":0,"type":"invoke","f":"add","key":"s","value":1}
//! {"time":5,"process":0,"type":"ok","f":"add","key":"s","value":1}
//! {"time":6,"process":1,"type":"invoke","f":"read","key":"s"}
//! {"time":9,"process":1,"type":"ok","f":"read","key":"s","value":[]}
//! "#;
//! let history = parse_history("history.jsonl".as_ref(), text.trim_start().as_bytes())?;
//! let property = Property::SetFull { linearizable: false };
//! let report = property.check(&history.operations(), &Options::default())?;
//! assert!(report.verdict.is_invalid());
//! assert_eq!(report.anomalies[0].kind, AnomalyKind::Lost);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod bank;
mod commit;
mod copies;
mod counter_bounds;
mod counters;
mod discovery;
mod etcd;
mod fencing;
mod lease_lock;
mod log;
mod long_fork;
mod numbers;
mod report;
mod run;
mod session;
mod set_element;
mod set_full;
mod stale_read_bound;
mod total_queue;

pub use crate::report::AnomalyKind;
pub use bank::BankRules;
pub(crate) use etcd::{EtcdSource, check_etcd, exchanges_of};
pub use report::{MAX_LISTED, PropertyAnomaly, PropertyReport, PropertyStatistics, Quantiles};

use std::time::Duration;

use rashomon_history::Operation;

use crate::operation::CheckError;
use crate::options::Options;
use crate::recorded::access;
use crate::recorded::describe::describe_call;
use counter_bounds::Promise;
use numbers::{check_monotonic, check_unique_ids};
use run::{Halt, Run};

/// A property of a recorded history.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Property {
    /// No element of a set is lost: reads that are invoked late enough return every element that was acknowledged or
    /// read.
    SetFull {
        /// Whether every later read counts: no read may miss an element that was acknowledged or read before its
        /// invocation.
        linearizable: bool,
    },
    /// Every value that was added to a queue comes out, and no others do.
    TotalQueue {
        /// Whether a value that comes out more often than it was added violates the property.
        exactly_once: bool,
    },
    /// No identifier is generated twice.
    UniqueIds,
    /// Every read of a counter lies within the bounds of the additions that may have taken effect by then.
    CounterBounds,
    /// A counter converges: final reads return the sum of all certain additions and some of the uncertain ones.
    EventualCounter,
    /// Counters that only grow do so in one order for all operations that read several of them.
    Counters {
        /// Whether that order must respect real time.
        real_time: bool,
    },
    /// Versions, tokens and offsets never decrease within one process.
    Monotonic {
        /// Whether the numbers that reads return must not decrease, either.
        values: bool,
    },
    /// Read your writes, monotonic reads, monotonic writes, writes follow reads: within one process, for each object.
    Session,
    /// A read sees every write that completed long enough before the read was invoked.
    StaleReadBound {
        /// The time that is long enough.
        delta: Duration,
    },
    /// A log with consumers, such as Kafka's, does not lose, repeat or reorder records.
    Log,
    /// The total of a bank stays the same, and no account is overdrawn.
    Bank(BankRules),
    /// No two transactions see two writes in opposite orders.
    LongFork,
    /// Locks with leases have one holder at a time, semaphores no more than they have permits, and fencing tokens
    /// increase.
    LeaseLock {
        /// The minimum duration of a lease; zero if it is unknown. Then only the releases of the holder, and the
        /// responses that it got in the meantime, show how long it held a lock.
        ttl: Duration,
        /// The maximum number of permits that can be held at a time: 1 for a lock, or the permits of a semaphore.
        permits: u32,
    },
    /// Whatever fenced locks protect is written with tokens that never decrease.
    Fencing,
    /// Transactions over several nodes are decided once, by all nodes, and take effect completely or not at all.
    Commit,
    /// The nodes of a store that keeps versions hold the same data.
    Copies,
    /// The lists of a service registry contain the live instances of a service, and no others.
    Discovery {
        /// How long an instance lives after a heartbeat.
        ttl: Duration,
        /// How long lists may ignore a change of an instance while its node works.
        delta: Duration,
    },
}

impl Property {
    /// All properties, with their default parameters.
    #[must_use]
    pub fn all() -> Vec<Self> {
        vec![
            Self::SetFull { linearizable: false },
            Self::TotalQueue { exactly_once: false },
            Self::UniqueIds,
            Self::CounterBounds,
            Self::EventualCounter,
            Self::Counters { real_time: true },
            Self::Monotonic { values: false },
            Self::Session,
            Self::StaleReadBound { delta: Duration::ZERO },
            Self::Log,
            Self::Bank(BankRules::default()),
            Self::LongFork,
            Self::LeaseLock { ttl: Duration::ZERO, permits: 1 },
            Self::Fencing,
            Self::Commit,
            Self::Copies,
            Self::Discovery { ttl: Duration::from_millis(1), delta: Duration::ZERO },
        ]
    }

    /// The name on the command line.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Self::SetFull { .. } => "set-full",
            Self::TotalQueue { .. } => "total-queue",
            Self::UniqueIds => "unique-ids",
            Self::CounterBounds => "counter-bounds",
            Self::EventualCounter => "eventual-counter",
            Self::Counters { .. } => "counters",
            Self::Monotonic { .. } => "monotonic",
            Self::Session => "session",
            Self::StaleReadBound { .. } => "stale-read-bound",
            Self::Log => "log",
            Self::Bank(_) => "bank",
            Self::LongFork => "long-fork",
            Self::LeaseLock { .. } => "lease-lock",
            Self::Fencing => "fencing",
            Self::Commit => "commit",
            Self::Copies => "copies",
            Self::Discovery { .. } => "discovery",
        }
    }

    /// The supported calls, for messages.
    #[must_use]
    pub fn known_calls(&self) -> &'static str {
        match self {
            Self::SetFull { .. } => "add or append, read and contains",
            Self::TotalQueue { .. } => "enqueue, dequeue and drain",
            Self::UniqueIds => "generate",
            Self::CounterBounds | Self::EventualCounter | Self::Counters { .. } => {
                "increment, add and read of whole numbers, and txn of reads"
            }
            Self::Monotonic { .. } => "all calls",
            Self::Session => "read, write, cas and delete of registers, append to and read of lists, and txn",
            Self::StaleReadBound { .. } => {
                "read, write, cas and delete of registers, append to and read of lists, add to and read of sets"
            }
            Self::Log => "send, poll and assign",
            Self::Bank(_) => "transfer, read of everything and txn",
            Self::LongFork => "txn of one write or of reads, write and read",
            Self::Discovery { .. } => "the custom calls register, heartbeat, deregister and list",
            Self::LeaseLock { .. } | Self::Fencing | Self::Commit | Self::Copies => "all calls",
        }
    }

    /// Checks a history within the budgets of the options. Other options, such as the number of threads, are ignored.
    ///
    /// # Errors
    ///
    /// If the property does not support an operation, or an operation completes before it is invoked.
    pub fn check<'a>(&'a self, operations: &'a [Operation], options: &Options) -> Result<PropertyReport, CheckError> {
        let mut run = Run::new(operations, options)?;
        let result = match self {
            Self::SetFull { linearizable } => set_full::check(&mut run, *linearizable),
            Self::TotalQueue { exactly_once } => total_queue::check(&mut run, *exactly_once),
            Self::UniqueIds => check_unique_ids(&mut run),
            Self::CounterBounds => counter_bounds::check(&mut run, Promise::AtOnce),
            Self::EventualCounter => counter_bounds::check(&mut run, Promise::AtTheEnd),
            Self::Counters { real_time } => counters::check(&mut run, *real_time),
            Self::Monotonic { values } => check_monotonic(&mut run, *values),
            Self::Session => session::check(&mut run),
            Self::StaleReadBound { delta } => stale_read_bound::check(&mut run, *delta),
            Self::Log => log::check(&mut run),
            Self::Bank(rules) => bank::check(&mut run, rules),
            Self::LongFork => long_fork::check(&mut run),
            Self::LeaseLock { ttl, permits } => {
                lease_lock::check(&mut run, u64::try_from(ttl.as_nanos()).unwrap_or(u64::MAX), *permits)
            }
            Self::Fencing => fencing::check(&mut run),
            Self::Commit => commit::check(&mut run),
            Self::Copies => copies::check(&mut run),
            Self::Discovery { ttl, delta } => discovery::check(&mut run, *ttl, *delta),
        };
        match result {
            Ok(inconclusive) => {
                run.count_damage();
                Ok(run.finish(self.name(), inconclusive))
            }
            Err(Halt::Budget(stopped)) => Ok(run.finish(self.name(), Some(stopped.into()))),
            Err(Halt::UnsupportedOperation(position)) => {
                let operation = &operations[position as usize];
                let call = describe_call(&operation.call, access::returned(operation));
                let model = self.name();
                let known = self.known_calls();
                Err(CheckError::NotOfTheModel { position: position as usize, call, model, known })
            }
        }
    }
}
