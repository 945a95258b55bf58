//! The requests to which a node has stopped responding. A deadlock often blocks only the writes, or only those of one key.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use rashomon_history::{Call, Key, MicroOp};

/// For this time after a timeout, clients may run into the same problem again.
const RECENT: Duration = Duration::from_secs(2);
/// With this many timeouts in a row, a key may be blocked even if new keys work.
const TIMEOUTS_OF_BLOCKED_KEY: u32 = 3;

/// The requests of the clients of one node that still lack a response.
#[derive(Default)]
pub(super) struct Silences {
    by_class: BTreeMap<RequestClass, Silence>,
    /// When any write last got a response.
    write_responded_at: Option<Instant>,
    /// When a class of reads that seemed blocked last got a response.
    read_recovered_at: Option<Instant>,
    /// The same for all other calls.
    change_recovered_at: Option<Instant>,
    /// Leaves out reads, because some of them give up early by design.
    last_timeout: Option<(Call, Instant)>,
    /// Whether calls also timed out just before the fault, for example in deadlocks of transactions.
    has_routine_timeouts: bool,
}

/// Requests that probably need the same locks.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct RequestClass {
    /// See [`Call::type_name`].
    type_name: String,
    key: Key,
}

/// The requests of one class since its last response.
struct Silence {
    first_call: Call,
    started_at: Instant,
    last_sent_at: Instant,
    timeouts: u32,
    /// The last timeout, unless a request has followed it.
    idle_since: Option<Instant>,
}

impl Silences {
    pub(super) fn send(&mut self, call: &Call, now: Instant) {
        for class in classes(call) {
            let silence = self.by_class.entry(class).or_insert_with(|| Silence::new(call, now));
            silence.last_sent_at = now;
            silence.idle_since = None;
        }
    }

    /// Records any outcome but a timeout.
    pub(super) fn respond(&mut self, call: &Call, now: Instant) {
        let recovered_at = if call.only_reads() { &mut self.read_recovered_at } else { &mut self.change_recovered_at };
        for class in classes(call) {
            let ended = self.by_class.remove(&class);
            if ended.is_some_and(|silence| silence.timeouts >= TIMEOUTS_OF_BLOCKED_KEY) {
                *recovered_at = Some(now);
            }
        }
        if call.is_write() {
            self.write_responded_at = Some(now);
        }
    }

    pub(super) fn time_out(&mut self, call: &Call, now: Instant) {
        for class in classes(call) {
            let silence = self.by_class.entry(class).or_insert_with(|| Silence::new(call, now));
            silence.timeouts += 1;
            silence.idle_since = Some(now);
        }
        if !call.only_reads() {
            self.last_timeout = Some((call.clone(), now));
        }
    }

    /// Keeps only the requests for which a client still waits.
    pub(super) fn forget_timeouts(&mut self, now: Instant) {
        self.has_routine_timeouts = self.recent_timeout(now).is_some();
        self.by_class.retain(|_, silence| silence.idle_since.is_none());
        self.by_class.values_mut().for_each(|silence| silence.timeouts = 0);
    }

    /// The oldest request that may hang. `since` is the start of the check.
    pub(super) fn hanging(&self, since: Instant, now: Instant) -> Option<&Call> {
        // A busy node always has new requests in progress.
        let old = self.by_class.values().filter(|silence| silence.started_at < since);
        let hanging = old.filter(|silence| self.may_hang(silence, now));
        match hanging.min_by_key(|silence| silence.started_at) {
            Some(silence) => Some(&silence.first_call),
            None if self.has_routine_timeouts => None,
            // If one of several workers hangs, each class still gets some responses.
            None => self.recent_timeout(now),
        }
    }

    fn recent_timeout(&self, now: Instant) -> Option<&Call> {
        let (call, timed_out_at) = self.last_timeout.as_ref()?;
        (now < *timed_out_at + RECENT).then_some(call)
    }

    fn may_hang(&self, silence: &Silence, now: Instant) -> bool {
        let is_in_use = silence.idle_since.is_none_or(|idle_since| now < idle_since + RECENT);
        if is_in_use {
            return true;
        }
        // The workload has moved on, so only later requests for other keys can speak for this one.
        let is_later = |time: Option<Instant>| time > Some(silence.last_sent_at);
        let call = &silence.first_call;
        if call.is_write() && !is_later(self.write_responded_at) {
            return true;
        }
        // A server that has only waited for its disk also serves the keys that seemed blocked, and not only new ones.
        let recovered_at = if call.only_reads() { self.read_recovered_at } else { self.change_recovered_at };
        silence.timeouts >= TIMEOUTS_OF_BLOCKED_KEY && !is_later(recovered_at)
    }
}

impl Silence {
    fn new(call: &Call, now: Instant) -> Self {
        Self { first_call: call.clone(), started_at: now, last_sent_at: now, timeouts: 0, idle_since: None }
    }
}

fn classes(call: &Call) -> BTreeSet<RequestClass> {
    let keys = match call {
        // A transaction may read a key whose writes hang.
        Call::Txn { ops } if call.is_write() => {
            let writes = ops.iter().filter(|op| matches!(op, MicroOp::Write { .. } | MicroOp::Append { .. }));
            writes.map(MicroOp::key).collect()
        }
        _ => call.keys(),
    };
    keys.into_iter().map(|key| RequestClass { type_name: call.type_name().into(), key: key.clone() }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const CHECK_STARTS_AT: u64 = 10;

    /// A node whose times are whole seconds. Clients give up after one.
    struct TestNode {
        silences: Silences,
        start: Instant,
    }

    impl TestNode {
        fn new() -> Self {
            Self { silences: Silences::default(), start: Instant::now() }
        }

        fn at(&self, second: u64) -> Instant {
            self.start + Duration::from_secs(second)
        }

        fn serves(&mut self, call: &Call, second: u64) {
            self.silences.send(call, self.at(second));
            self.silences.respond(call, self.at(second));
        }

        fn ignores(&mut self, call: &Call, second: u64) {
            self.silences.send(call, self.at(second));
            self.silences.time_out(call, self.at(second + 1));
        }

        fn hanging(&self, second: u64) -> Option<Call> {
            self.silences.hanging(self.at(CHECK_STARTS_AT), self.at(second)).cloned()
        }
    }

    fn write(key: &str) -> Call {
        Call::Write { key: key.into(), value: 1.into() }
    }

    fn read(key: &str) -> Call {
        Call::Read { key: key.into() }
    }

    #[test]
    fn only_a_write_shows_that_writes_work_again() {
        let mut node = TestNode::new();
        node.ignores(&write("a"), 5);
        node.serves(&read("a"), 11);
        assert_eq!(node.hanging(30), Some(write("a")));
        node.serves(&write("b"), 31);
        assert_eq!(node.hanging(31), None);
    }

    #[test]
    fn only_a_key_that_has_recovered_speaks_for_a_blocked_key_that_is_no_longer_used() {
        for call in [read, write] {
            let mut node = TestNode::new();
            for second in [3, 4, 5] {
                node.ignores(&call("a"), second);
                node.ignores(&call("b"), second + 1);
            }
            // A single timeout can have any reason.
            node.ignores(&call("new"), 8);
            node.serves(&call("new"), 11);
            assert_eq!(node.hanging(30), Some(call("a")));
            node.serves(&call("b"), 31);
            assert_eq!(node.hanging(31), None);
        }
    }

    #[test]
    fn occasional_timeouts_are_a_hang_unless_they_also_preceded_the_fault() {
        for (fault_starts_at, expected) in [(3, None), (8, Some(write("a")))] {
            let mut node = TestNode::new();
            node.ignores(&write("a"), 1);
            node.silences.forget_timeouts(node.at(fault_starts_at));
            node.ignores(&write("a"), 11);
            node.serves(&write("a"), 12);
            assert_eq!(node.hanging(13), expected);
            assert_eq!(node.hanging(30), None);
        }
    }

    #[test]
    fn new_requests_and_short_reads_are_no_hang() {
        let mut node = TestNode::new();
        node.ignores(&read("a"), 11);
        node.silences.send(&write("a"), node.at(12));
        assert_eq!(node.hanging(12), None);
    }

    #[test]
    fn only_open_requests_remain_from_before_the_fault() {
        let mut node = TestNode::new();
        node.ignores(&write("a"), 1);
        node.silences.send(&write("b"), node.at(3));
        node.silences.forget_timeouts(node.at(4));
        assert_eq!(node.hanging(30), Some(write("b")));
    }
}
