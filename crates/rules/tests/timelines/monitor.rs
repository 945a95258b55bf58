//! When the monitor postpones a restart, and which requests it repeats. `ready_s` is 5.

use std::time::Duration;

use rashomon_core::{NodeId, Time};
use rashomon_history::Call;
use rashomon_rules::liveness::{Checkpoint, Disturbance, Monitor, Reply};

use crate::timeline::record;

const NODE: NodeId = NodeId(1);

struct Clients {
    monitor: Monitor,
    now: Time,
}

impl Clients {
    fn new() -> Self {
        Self { monitor: Monitor::new(&record("0-1 n1 add ok").plan), now: Time(0) }
    }

    /// Sends `copies` requests at once.
    fn send(&mut self, copies: usize, call: &Call, reply: Reply, latency_ms: u64) {
        let ids = Vec::from_iter((0..copies).map(|_| self.monitor.send(NODE, call, self.now).0));
        self.now = self.now.plus_micros(latency_ms * 1000);
        for id in ids {
            self.monitor.complete(id, reply, "", self.now);
        }
    }

    fn postpones_restart(&self) -> bool {
        self.monitor.suspects_stall(Checkpoint::Fault, self.now, self.now)
    }

    fn repeats(&self, call: Call) -> bool {
        self.monitor.requests_to_repeat(Duration::ZERO, self.now).contains(&(NODE, call))
    }

    fn has_violation(&self) -> bool {
        self.monitor.results().0.iter().any(|stall| stall.excuse.is_none())
    }
}

fn add(key: &str) -> Call {
    Call::Add { key: key.into(), value: 1_i64.into() }
}

#[test]
fn a_slow_server_gets_time_for_its_backlog() {
    for (latency_ms, seconds_for_proof) in [(1, 5), (200, 20)] {
        let mut clients = Clients::new();
        clients.send(1, &add("a"), Reply::Success, latency_ms);
        for _ in 0..seconds_for_proof {
            assert!(!clients.has_violation());
            clients.send(10, &add("a"), Reply::Timeout, 1000);
        }
        assert!(clients.monitor.has_ongoing_hang());
        assert_eq!(clients.has_violation(), latency_ms == 1, "a slow server may still have a backlog");
    }
}

#[test]
fn a_server_may_only_show_after_a_restart_that_it_is_slow() {
    for latency_ms in [1, 200] {
        let mut clients = Clients::new();
        for _ in 0..5 {
            clients.send(10, &add("a"), Reply::Timeout, 1000);
        }
        assert!(clients.monitor.has_ongoing_hang());
        clients.monitor.restart();
        clients.send(1, &add("a"), Reply::Success, latency_ms);
        assert_eq!(clients.has_violation(), latency_ms == 1);
    }
}

#[test]
fn a_slow_server_may_have_a_backlog_without_a_stall() {
    for latency_ms in [1, 200] {
        let mut clients = Clients::new();
        clients.send(1, &add("a"), Reply::Success, latency_ms);
        assert!(!clients.monitor.has_long_backlog());
        clients.send(50, &add("a"), Reply::Timeout, 1000);
        assert!(clients.monitor.results().0.is_empty());
        assert_eq!(clients.monitor.has_long_backlog(), latency_ms == 200);
    }
}

#[test]
fn reads_that_were_overtaken_may_still_be_in_the_backlog() {
    let read = Call::Read { key: "a".into() };
    for latency_ms in [1, 200] {
        let mut clients = Clients::new();
        clients.send(1, &add("a"), Reply::Success, latency_ms);
        for _ in 0..5 {
            clients.send(10, &read, Reply::Timeout, 100);
            clients.send(1, &read, Reply::Success, latency_ms);
            clients.send(1, &add("a"), Reply::Timeout, 1000);
        }
        assert_eq!(clients.has_violation(), latency_ms == 1);
    }
}

#[test]
fn the_end_of_the_workload_waits_for_a_key_whose_reads_fail() {
    let read = |key: &str| Call::Read { key: key.into() };
    let mut clients = Clients::new();
    clients.send(1, &read("a"), Reply::Success, 1);
    for _ in 0..5 {
        clients.send(1, &read("b"), Reply::Success, 1);
        clients.send(1, &read("a"), Reply::Error, 1);
    }
    assert!(clients.monitor.suspects_stall(Checkpoint::EndOfWorkload, clients.now, clients.now));
}

#[test]
fn other_keys_do_not_hide_one_that_fails() {
    let mut clients = Clients::new();
    clients.send(1, &add("a"), Reply::Success, 1);
    for round in 0..=10 {
        assert_eq!(clients.repeats(add("a")), round > 3);
        assert_eq!(clients.postpones_restart(), round > 6);
        clients.send(1, &add("b"), Reply::Success, 500);
        clients.send(1, &add("a"), Reply::Error, 1);
    }
    clients.monitor.restart();
    assert!(clients.has_violation());
}

#[test]
fn a_key_that_hung_during_a_fault_is_tried_again() {
    for reply in [Reply::Success, Reply::Timeout] {
        let mut clients = Clients::new();
        clients.monitor.set_disturbance(Disturbance { may_block: true, ..Disturbance::default() }, clients.now);
        clients.send(3, &add("a"), Reply::Timeout, 1000);
        clients.monitor.set_disturbance(Disturbance::default(), clients.now);
        clients.send(1, &add("b"), Reply::Success, 1);
        assert!(clients.repeats(add("a")) && !clients.postpones_restart());
        clients.send(1, &add("a"), reply, 1000);
        assert_eq!(clients.postpones_restart(), reply == Reply::Timeout);
        assert_eq!(clients.repeats(add("a")), reply == Reply::Timeout);
    }
}

#[test]
fn a_restart_waits_for_a_failover_that_is_slower_than_the_earlier_ones() {
    let mut clients = Clients { monitor: Monitor::new(&record("0-1 n3 add ok").plan), now: Time(0) };
    clients.send(1, &add("a"), Reply::Success, 1);
    for is_first_failover in [true, false] {
        clients.monitor.set_disturbance(Disturbance { may_block: true, ..Disturbance::default() }, clients.now);
        clients.send(1, &add("a"), Reply::Timeout, 1000);
        clients.monitor.set_disturbance(Disturbance::default(), clients.now);
        clients.send(1, &add("a"), Reply::Timeout, 400);
        assert!(!clients.postpones_restart());
        clients.send(1, &add("a"), Reply::Timeout, 400);
        assert_eq!(clients.postpones_restart(), is_first_failover);
        clients.send(1, &add("a"), Reply::Success, 1);
        assert!(!clients.postpones_restart());
    }
}

#[test]
fn a_dequeue_may_only_wait_if_the_server_waits_for_elements() {
    let dequeue = Call::Dequeue { key: "q".into() };
    for (reply, latency_ms, is_suspicious) in
        [(Reply::Empty, 1, true), (Reply::Empty, 900, false), (Reply::Success, 1, false)]
    {
        let mut clients = Clients::new();
        clients.send(1, &dequeue, reply, latency_ms);
        clients.send(1, &dequeue, Reply::Timeout, 1000);
        assert_eq!(clients.postpones_restart(), is_suspicious);
    }
}
