//! Repeats some earlier reads in a long run.
//!
//! Workloads move on to new keys, also while a server is down. If it loses the old ones, only the final reads would show that, hours later.

use std::collections::VecDeque;
use std::time::Duration;

use rashomon_history::{Call, Outcome};
use tokio::time::Instant;

/// A client repeats at most one read in this time, and one of this many.
const INTERVAL: Duration = Duration::from_millis(500);
const ONE_OF: u32 = 10;
/// A read is repeated after this many intervals in which the server answered.
const DELAY: usize = 4;

pub(crate) struct OldReads {
    reads: VecDeque<Call>,
    skipped: u32,
    due: Instant,
}

impl OldReads {
    pub(crate) fn new() -> Self {
        Self { reads: VecDeque::new(), skipped: 0, due: Instant::now() }
    }

    /// The read to send after this operation, if any.
    pub(crate) fn after(&mut self, call: Call, outcome: &Outcome) -> Option<Call> {
        if !matches!((&call, outcome), (Call::Read { .. } | Call::Txn { .. }, Outcome::Ok(_))) || !call.only_reads() {
            return None;
        }
        self.skipped += 1;
        if self.skipped < ONE_OF || Instant::now() < self.due {
            return None;
        }
        (self.skipped, self.due) = (0, Instant::now() + INTERVAL);
        self.reads.push_back(call);
        if self.reads.len() > DELAY { self.reads.pop_front() } else { None }
    }
}
