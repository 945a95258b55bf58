//! Each rule rejects a wrong state or response, and accepts the nearest correct one.

use rashomon_core::Rng;
use rashomon_history::Key;
use rashomon_raft::Raft;
use rashomon_server::{Recovered, Response};
use rashomon_simulation::world::ReceivedRequest;

use super::*;
use crate::command::LockView;
use crate::queue::Lock;
use crate::resource::ResourceOutput;
use crate::*;
use rashomon_kv::test_node::{N1, N2, TestNode, assert_checks_elections, raft_config};

const OPTIONS: LockOptions = LockOptions { ttl_ms: 100, max_sessions: 3, max_awaited: 3, watch_us: 20, bug: None };
const OPEN: Command = Command::Open { ttl_ms: None };
const FIRST: SessionId = SessionId(1);

fn key() -> Key {
    "x".into()
}

fn acquire(session: u64) -> Command {
    let action = Action::Acquire { key: key(), permits: 1, capacity: 1, wait_us: 1000 };
    Command::InSession { session: SessionId(session), sequence: 1, awaiting: 1, action }
}

fn machine(commands: &[Command]) -> LockMachine {
    let mut machine = LockMachine::new(OPTIONS);
    for (index, command) in (1..).zip(commands.to_vec()) {
        machine.apply(index, &Entry { by_us: 0, command }.encode());
    }
    machine
}

fn violated(checked: Result<(), Broken>) -> &'static str {
    checked.err().map_or("", |broken| broken.name)
}

#[test]
fn each_damage_to_a_lock_violates_its_rule() {
    let after = |damage: fn(&mut Lock)| {
        let mut machine = machine(&[OPEN, OPEN, acquire(1), acquire(2)]);
        let mut locks = machine.locks().clone();
        locks.values_mut().for_each(damage);
        // The fields of a snapshot.
        machine.restore(&postcard::to_stdvec(&([0u64, 1, 2, 4], machine.session_table().1, locks)).unwrap()).unwrap();
        violated(super::check_state(&machine))
    };
    assert_eq!(after(|lock| _ = lock.take(FIRST, 1, 1)), "");
    assert_eq!(after(|lock| _ = lock.take(SessionId(2), 1, 2)), "mutual-exclusion");
    assert_eq!(after(|lock| lock.in_use = 2), "permits-counted");
    assert_eq!(after(|lock| lock.holds = [(SessionId(3), lock.holds[&FIRST])].into()), "holder-alive");
    assert_eq!(after(|lock| lock.queue[0].sequence = 2), "no-orphan");
    assert_eq!(after(|lock| lock.drop_hold(FIRST)), "woken");
}

fn random_entry(rng: &mut Rng, machine: &LockMachine) -> Entry {
    let (last, sessions) = machine.session_table();
    let session = SessionId((last + 1).saturating_sub(rng.between(0, 4)));
    let sequence = (sessions.get(&session).map_or(0, |open| open.awaiting) + rng.between(0, 5)).saturating_sub(1);
    let awaiting = sequence.saturating_sub(rng.between(0, 5));
    let in_session = |action| Command::InSession { session, sequence, awaiting, action };
    let capacity = rng.pick(&[1u32, 3]);
    let permits = rng.between(1, capacity.into()) as u32;
    let command = match rng.between(0, 19) {
        0..3 => OPEN,
        3 => Command::Close { session },
        4..8 => in_session(Action::Release { key: key(), permits }),
        _ => in_session(Action::Acquire { key: key(), permits, capacity, wait_us: rng.between(0, 3) * 20_000 }),
    };
    Entry { by_us: rng.between(0, 1) * 10_000, command }
}

#[test]
fn the_model_agrees_only_with_the_correct_machine() {
    for bug in [
        None,
        Some(Bug::KeepExpiredWaiter),
        Some(Bug::ReleaseWithoutOwnerCheck),
        Some(Bug::LeaseStartsAtKeepAlive),
        Some(Bug::KeepTimedOutWaiter),
        Some(Bug::GrantWhenWaiterLeaves),
    ] {
        let mut rng = Rng::from_seed(1);
        let mut machine = LockMachine::new(LockOptions { bug, ..OPTIONS });
        let mut model = Model::default();
        let checked = (1..5000).try_for_each(|index| {
            if index % 100 == 0 {
                model = Model::of(&machine);
            }
            let entry = random_entry(&mut rng, &machine);
            let output = machine.apply(index, &entry.encode());
            model.check(Time::ZERO, index, &entry, &output, &machine)
        });
        assert_eq!(checked.is_ok(), bug.is_none(), "{bug:?}: {checked:?}");
    }
}

#[test]
fn a_stored_log_is_compared_with_the_model() {
    let entries = [(0, OPEN), (120_000, Command::Advance)]
        .map(|(by_us, command)| Payload::Command(Entry { by_us, command }.encode()));
    let server = member(Recovered::default());
    for bug in [None, Some(Bug::LeaseStartsAtKeepAlive)] {
        let machine = &LockMachine::new(LockOptions { bug, ..OPTIONS });
        let entries = entries.iter().map(|entry| (1, entry)).collect();
        let checked = check_stored(&StoredLog { machine, entries, ..server.member().unwrap().raft().stored(0) });
        assert_eq!(checked.map_err(|(_, text)| text.contains("after entry 2")), bug.map_or(Ok(()), |_| Err(true)));
    }
}

#[test]
fn a_session_lasts_for_its_lease_unless_it_is_closed() {
    let ends = |at, command| {
        let mut leases = Leases::new(100_000);
        leases.applied(Time::ZERO, Time::ZERO, &OPEN, &machine(&[OPEN])).unwrap();
        violated(leases.applied(Time::from_micros(at), Time::from_micros(at), &command, &machine(&[])))
    };
    assert_eq!([99_999, 100_000].map(|at| ends(at, Command::Advance)), ["lease-kept", ""]);
    assert_eq!(ends(1, Command::Close { session: FIRST }), "");
}

#[test]
fn a_session_ends_after_two_leases_of_a_working_service() {
    let stays_open = |entries: u64, interval_us: u64, has_new_leaders: bool| {
        let mut leases = Leases::new(100_000);
        let machine = machine(&[OPEN]);
        violated((0..=entries).map(|entry| Time::from_micros(entry * interval_us)).try_for_each(|at| {
            if has_new_leaders {
                leases.leader_begins(at);
            }
            leases.applied(at, at, &Command::Advance, &machine)
        }))
    };
    assert_eq!(stays_open(51, 4000, false), "lease-ends");
    assert_eq!([stays_open(50, 4000, false), stays_open(51, 4001, false), stays_open(51, 4000, true)], [""; 3]);
}

fn member(disk: Recovered) -> LockNode {
    LockNode::Member(Box::new(Member::new(Raft::recover(raft_config(), machine(&[]), disk).unwrap())))
}

/// A leader that has just granted the lock to the first session.
fn leader() -> TestNode<LockService> {
    let mut node = TestNode::start(N1, member(Recovered::default()), LockInvariants::new(1, OPTIONS));
    node.request(LockRequest::Command(OPEN));
    node.request(LockRequest::Command(acquire(1)));
    node
}

#[test]
fn the_invariants_of_raft_are_checked() {
    leader().assert_checks_recovery(member);
    leader().assert_checks_convergence(&member(Recovered::default()));
    assert_checks_elections(leader(), |message| message);
}

#[test]
fn the_states_of_the_member_and_of_the_replica_are_checked() {
    let faulty = LockOptions { bug: Some(Bug::KeepExpiredWaiter), ..OPTIONS };
    for (replica, prefix) in [(OPTIONS, "at n1: the acquire"), (faulty, "the acquire")] {
        let raft = Raft::recover(raft_config(), LockMachine::new(faulty), Recovered::default()).unwrap();
        let invariants = LockInvariants { replica: LockMachine::new(replica), ..LockInvariants::new(1, faulty) };
        let mut node = TestNode::<LockService>::start(N1, LockNode::Member(Box::new(Member::new(raft))), invariants);
        for command in [OPEN, OPEN, acquire(1), acquire(2), Command::Close { session: SessionId(2) }] {
            assert_eq!(node.violated(), "");
            node.request(LockRequest::Command(command));
        }
        let (rule, text) = node.invariants.violation().unwrap();
        assert!(rule == "no-orphan" && text.starts_with(prefix), "{rule}: {text}");
    }
}

#[test]
fn a_careful_client_writes_only_within_its_hold_and_its_lease() {
    let TestNode { mut invariants, now, .. } = leader();
    for (is_careful, token, after_us, expected) in
        [(true, 1, 100_000, true), (true, 1, 100_001, false), (true, 2, 0, false), (false, 2, 0, true)]
    {
        invariants.has_careful_clients = is_careful;
        let request = LockRequest::Resource(write(Some(token)));
        assert_eq!(invariants.check_request(now.plus_micros(after_us), &request).is_ok(), expected);
    }
}

#[test]
fn responses_are_compared_with_the_committed_log() {
    let TestNode { mut invariants, now, .. } = leader();
    invariants.has_exact_clocks = true;
    let accepts = |request, (from_us, to_us), output| {
        let received = ReceivedRequest { at: now.plus_micros(from_us), request };
        invariants
            .check_response(now.plus_micros(to_us), &received, &LockResponse::Raft(Response::Output(output)))
            .is_ok()
    };
    let acquires = |session, output| accepts(LockRequest::Command(acquire(session)), (0, 0), output);
    assert_eq!([1, 2].map(|token| acquires(1, LockOutput::Granted { token })), [true, false]);
    assert!(acquires(1, LockOutput::Rejected(LockError::TooManyAwaited)));
    assert!(acquires(2, LockOutput::Busy) && !acquires(2, LockOutput::Waiting { session: SessionId(2), sequence: 1 }));

    let free = LockView::default();
    let held = invariants.replica.view(&key());
    let reads = |key: &str, at, view: &LockView| {
        accepts(LockRequest::Query(Query::Lock { key: key.into() }), (at, at), LockOutput::Lock(view.clone()))
    };
    assert!(reads("x", 0, &free) && !reads("x", 1, &free) && reads("x", 1, &held));
    assert!(reads("y", 1, &free) && !reads("y", 1, &held));
    let watches =
        |after, to_us| accepts(LockRequest::Watch { key: key(), after }, (0, to_us), LockOutput::Lock(held.clone()));
    assert!(watches(0, 9) && !watches(held.version, 9) && watches(held.version, 10));
}

fn write(token: Option<u64>) -> ResourceRequest {
    ResourceRequest::Write { key: key(), content: Content::Set([].into()), token }
}

fn resource(fencing: bool, bug: Option<Bug>, disk: Recovered) -> LockNode {
    let options = ResourceOptions { id: N2, fencing, checkpoint_records: 100, bug };
    LockNode::Resource(Box::new(Resource::recover(options, disk).unwrap()))
}

/// A resource after one write with token 2.
fn written(fencing: bool, bug: Option<Bug>) -> TestNode<LockService> {
    let mut node = TestNode::start(N2, resource(fencing, bug, Recovered::default()), LockInvariants::new(1, OPTIONS));
    node.request(LockRequest::Resource(write(Some(2))));
    node
}

#[test]
fn tokens_and_write_numbers_never_go_back() {
    for (bug, token, expected) in [
        (Bug::IgnoreStaleTokens, 2, ""),
        (Bug::IgnoreStaleTokens, 1, "fencing-enforced"),
        (Bug::HighestTokenOnlyInMemory, 2, "fencing-enforced"),
    ] {
        let mut node = written(true, Some(bug));
        node.restart(resource(true, Some(bug), node.disk.clone()));
        node.request(LockRequest::Resource(write(Some(token))));
        assert_eq!(node.violated(), expected);
    }
    let mut node = written(true, None);
    node.invariants.durable(N2, &Write::Append(node.disk.records.clone()));
    assert_eq!(node.violated(), "write-numbers");
}

#[test]
fn a_response_of_the_resource_must_be_durable() {
    use ResourceOutput::{Read, StaleToken, TokenMissing, Written};
    let read = |token| ResourceRequest::Read { key: key(), token };
    let content = || Read { content: None, version: 1, token: 2 };
    // Whether the response is correct with fencing, and without it.
    for (request, output, expected) in [
        (write(Some(2)), Written { version: 1 }, [true, true]),
        (write(Some(2)), Written { version: 2 }, [false, false]),
        (write(Some(3)), Written { version: 1 }, [false, true]),
        (write(None), Written { version: 1 }, [false, true]),
        (write(None), TokenMissing, [true, false]),
        (write(Some(1)), StaleToken { token: 1, highest: 2 }, [true, false]),
        (write(Some(2)), StaleToken { token: 2, highest: 3 }, [false, false]),
        (read(None), content(), [true, true]),
        (read(Some(2)), content(), [true, true]),
        (read(Some(1)), content(), [false, true]),
    ] {
        let received = ReceivedRequest { at: Time::ZERO, request: LockRequest::Resource(request) };
        let response = LockResponse::Resource(output);
        let accepts =
            |fencing| written(fencing, None).invariants.check_response(Time::ZERO, &received, &response).is_ok();
        assert_eq!([true, false].map(accepts), expected, "{:?}: {response:?}", received.request);
    }
}
