//! The requests to which a node has stopped responding. A deadlock often blocks only the writes, or only those of one key.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use rashomon_history::{Call, Key, MicroOp};

/// A key or a type of operation is no longer in use if clients don't send it again for this time after a timeout.
const UNUSED_AFTER: Duration = Duration::from_secs(2);

/// The requests of the clients of one node that still lack a response.
#[derive(Default)]
pub(super) struct Silences {
    by_class: BTreeMap<RequestClass, Silence>,
    /// When any write last got a response.
    write_responded_at: Option<Instant>,
}

/// A response to one request of a class shows that the others don't hang.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct RequestClass {
    /// See [`Call::type_name`].
    type_name: String,
    key: Key,
}

/// The requests of one class since its last response.
struct Silence {
    started_at: Instant,
    last_call: Call,
    last_sent_at: Instant,
    /// When the node had last responded to another write, at the time of `last_sent_at`.
    earlier_write_response: Option<Instant>,
    has_timed_out: bool,
    /// The last timeout, unless a request has followed it.
    idle_since: Option<Instant>,
}

impl Silences {
    pub(super) fn send(&mut self, call: &Call, now: Instant) {
        for class in classes(call) {
            let mut silence = Silence::new(call, now);
            silence.earlier_write_response = self.write_responded_at;
            if let Some(earlier) = self.by_class.get(&class) {
                silence.started_at = earlier.started_at;
                silence.has_timed_out = earlier.has_timed_out;
            }
            self.by_class.insert(class, silence);
        }
    }

    /// Records any outcome but a timeout.
    pub(super) fn respond(&mut self, call: &Call, now: Instant) {
        for class in classes(call) {
            self.by_class.remove(&class);
        }
        if call.is_write() {
            self.write_responded_at = Some(now);
        }
    }

    pub(super) fn time_out(&mut self, call: &Call, now: Instant) {
        for class in classes(call) {
            let silence = self.by_class.entry(class).or_insert_with(|| Silence::new(call, now));
            silence.has_timed_out = true;
            silence.idle_since = Some(now);
        }
    }

    /// Keeps only the requests for which a client still waits.
    pub(super) fn forget_timeouts(&mut self) {
        self.by_class.retain(|_, silence| silence.idle_since.is_none());
    }

    /// A request of the class that has been silent for the longest time, among those that may hang. `since` is the start of the check.
    pub(super) fn hanging(&self, since: Instant, now: Instant) -> Option<&Call> {
        let hanging = self.by_class.values().filter(|silence| self.may_hang(silence, since, now));
        hanging.min_by_key(|silence| silence.started_at).map(|silence| &silence.last_call)
    }

    fn may_hang(&self, silence: &Silence, since: Instant, now: Instant) -> bool {
        // A busy node always has new requests in progress, and some reads give up early by design.
        let is_old = silence.started_at < since;
        let has_lost_change = silence.has_timed_out && !silence.last_call.only_reads();
        if !is_old && !has_lost_change {
            return false;
        }
        let is_in_use = silence.idle_since.is_none_or(|idle_since| now < idle_since + UNUSED_AFTER);
        if is_in_use || !silence.last_call.is_write() {
            return is_in_use;
        }
        // The workload has moved on, so only the writes to other keys can speak for this one. They don't if they worked before it.
        let has_later_response = self.write_responded_at > Some(silence.last_sent_at);
        let was_left_behind = is_old && silence.earlier_write_response >= Some(since);
        was_left_behind || !has_later_response
    }
}

impl Silence {
    fn new(call: &Call, now: Instant) -> Self {
        Self {
            started_at: now,
            last_call: call.clone(),
            last_sent_at: now,
            earlier_write_response: None,
            has_timed_out: false,
            idle_since: None,
        }
    }
}

fn classes(call: &Call) -> impl Iterator<Item = RequestClass> {
    let keys = match call {
        // A transaction may read a key whose writes hang.
        Call::Txn { ops } if call.is_write() => {
            let writes = ops.iter().filter(|op| matches!(op, MicroOp::Write { .. } | MicroOp::Append { .. }));
            writes.map(MicroOp::key).collect()
        }
        _ => call.keys(),
    };
    keys.into_iter().map(|key| RequestClass { type_name: call.type_name().into(), key: key.clone() })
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
    fn a_key_that_stays_blocked_while_others_work_hangs_also_after_its_last_use() {
        let mut node = TestNode::new();
        node.ignores(&write("a"), 5);
        node.serves(&write("b"), 11);
        node.ignores(&write("a"), 12);
        node.serves(&write("b"), 29);
        assert_eq!(node.hanging(30), Some(write("a")));
        node.serves(&write("a"), 31);
        assert_eq!(node.hanging(31), None);
    }

    #[test]
    fn reads_hang_for_as_long_as_they_are_sent() {
        let mut node = TestNode::new();
        node.ignores(&read("a"), 5);
        node.serves(&write("a"), 11);
        node.ignores(&read("a"), 20);
        assert_eq!(node.hanging(22), Some(read("a")));
        assert_eq!(node.hanging(30), None);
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
        node.silences.forget_timeouts();
        assert_eq!(node.hanging(30), Some(write("b")));
    }
}
