use super::*;

const SECOND: u64 = 1_000_000;

/// The numbers of requests that the servers got, if each takes its latency and `concurrent` requests are always outstanding.
fn loads(policy: Policy, latencies_us: &[u64], concurrent: usize) -> Vec<u64> {
    let mut balancer = Balancer::new(policy, latencies_us.len(), 7);
    let mut outstanding: Vec<(Time, Assigned)> = Vec::new();
    let mut now = Time::ZERO;
    for _ in 0..10_000 {
        if outstanding.len() == concurrent {
            let first = (0..concurrent).min_by_key(|position| outstanding[*position].0).unwrap();
            let (ended, request) = outstanding.swap_remove(first);
            now = ended;
            balancer.finish(now, request, true);
        }
        let request = balancer.assign(now);
        outstanding.push((now.plus_micros(latencies_us[request.server]), request));
    }
    balancer.servers().iter().map(|server| server.requests).collect()
}

/// A request that takes a millisecond.
fn send(balancer: &mut Balancer, at: Time, succeeds: impl Fn(usize) -> bool) -> usize {
    let request = balancer.assign(at);
    balancer.finish(at.plus_micros(1_000), request, succeeds(request.server));
    request.server
}

#[test]
fn equal_servers_get_equal_loads() {
    for (name, policy) in Policy::ALL {
        let loads = loads(policy, &[1_000; 5], 20);
        assert!(loads.iter().all(|load| (1_700..2_300).contains(load)), "{name}: {loads:?}");
    }
}

#[test]
fn a_slow_server_gets_fewer_requests_except_with_round_robin() {
    for (name, policy) in Policy::ALL {
        let slow = loads(policy, &[1_000, 1_000, 10_000, 1_000, 1_000], 20)[2];
        let expected = if policy == Policy::RoundRobin { 2_000..2_001 } else { 100..800 };
        assert!(expected.contains(&slow), "{name}: {slow}");
    }
}

#[test]
fn a_server_that_fails_five_times_in_a_row_is_ejected_and_readmitted_by_one_request() {
    for (name, policy) in Policy::ALL {
        let mut balancer = Balancer::new(policy, 3, 7);
        let fails = |server| server != 1;
        for _ in 0..100 {
            send(&mut balancer, Time::ZERO, fails);
        }
        assert_eq!(balancer.servers()[1].failures, 5, "{name}");
        let readmitted_at = balancer.servers()[1].ejected_until().unwrap();
        assert_eq!(readmitted_at, Time::from_micros(1_000 + SECOND), "{name}");

        let trial = balancer.assign(readmitted_at);
        assert_eq!(trial.server, 1, "{name}");
        assert!((0..100).all(|_| send(&mut balancer, readmitted_at, fails) != 1), "{name}: one request decides");
        balancer.finish(readmitted_at, trial, false);
        let readmitted_at = balancer.servers()[1].ejected_until().unwrap();
        assert_eq!(readmitted_at, trial.started_at.plus_micros(2 * SECOND), "{name}: twice as long");

        assert_eq!(send(&mut balancer, readmitted_at, |_| true), 1, "{name}");
        assert_eq!(balancer.servers()[1].ejected_until(), None, "{name}");
        assert!((0..100).any(|_| send(&mut balancer, readmitted_at, |_| true) == 1), "{name}");
    }
}

#[test]
fn a_success_between_failures_prevents_an_ejection() {
    let mut balancer = Balancer::new(Policy::RoundRobin, 2, 7);
    for round in 0..100 {
        send(&mut balancer, Time::ZERO, |_| round % 5 == 0);
    }
    assert!(balancer.servers().iter().all(|server| server.ejected_until().is_none()));
}

#[test]
fn at_most_half_of_the_servers_are_ejected() {
    for (servers, max_ejected) in [(1, 0), (2, 1), (3, 1), (5, 2), (6, 3)] {
        let mut balancer = Balancer::new(Policy::LeastOutstanding, servers, 7);
        for _ in 0..1_000 {
            send(&mut balancer, Time::ZERO, |_| false);
        }
        let ejected = balancer.servers().iter().filter(|server| server.ejected_until().is_some()).count();
        assert_eq!(ejected, max_ejected, "of {servers}");
    }
}

#[test]
fn a_server_that_was_slow_gets_another_chance_with_time() {
    let mut balancer = Balancer::new(Policy::Weighted, 2, 7);
    for _ in 0..200 {
        let request = balancer.assign(Time::ZERO);
        balancer.finish(Time::from_micros([100, 100_000][request.server]), request, true);
    }
    let share = |at| {
        let mut balancer = balancer.clone();
        (0..1_000).filter(|_| balancer.assign(at).server == 1).count()
    };
    let soon = share(Time::from_micros(200_000));
    let later = share(Time::from_micros(100 * SECOND));
    assert!(soon < 200 && later > 300, "{soon}, then {later} of 1000");
}
