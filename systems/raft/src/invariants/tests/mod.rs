//! Each violation is reported under its own name. Random runs of the correct Raft are in `raft::tests::random`.

mod elections;
mod membership;

use rashomon_core::NodeId;
use rashomon_server::{Configuration, Payload, Reference, StoredLog, Write};

use super::ledger::Ledger;
use super::{Fact, Invariants, Violation};
use crate::record::{HardState, Record, encode};
use crate::replication::Leader;
use crate::tests::cluster::{Cluster, RaftCluster, at, entry, n, observed};
use crate::{Body, Bug, Entry, Message, Raft, Role};
use rashomon_server::testing::Register;

/// Three members, observed from the start. Member 1 leads in term 1, and its no-op is committed.
fn led() -> Cluster {
    let mut cluster = observed(3, |_| {});
    cluster.elect(1);
    cluster.heartbeat(1);
    cluster.check();
    cluster
}

fn invariants(cluster: &mut Cluster) -> &mut Invariants<Register> {
    cluster.invariants.as_mut().unwrap()
}

fn violation(cluster: &mut Cluster) -> Violation {
    invariants(cluster).violation().expect("a violation").clone()
}

/// Changes a member directly, and checks it.
fn after(cluster: &mut Cluster, id: u16, change: impl FnOnce(&mut Raft<Register>)) {
    let raft = cluster.hosts[usize::from(id) - 1].server.as_mut().unwrap();
    change(raft);
    cluster.invariants.as_mut().unwrap().stepped(n(id), raft);
}

fn lead_in(raft: &mut Raft<Register>, term: u64) {
    raft.hard.term = term;
    let others = [1, 2, 3].map(n).into_iter().filter(|id| *id != raft.config.id);
    raft.role = Role::Leader(Leader::new(others, raft.log.last_index(), raft.now));
}

fn hard_state(term: u64, vote: Option<u16>) -> Write {
    Write::Append(vec![encode(&Record::HardState(HardState { term, vote: vote.map(NodeId) }))])
}

fn entries(first: u64, terms: &[u64]) -> Write {
    let entries = (first..).zip(terms).map(|(index, term)| entry(*term, index)).collect();
    Write::Append(vec![encode(&Record::Entries { first, entries })])
}

/// All members voted for `candidate` in `term`, durably.
fn vote(cluster: &mut Cluster, candidate: u16, term: u64) {
    for voter in 1..=3 {
        let invariants = invariants(cluster);
        invariants.durable(n(voter), &hard_state(term, Some(candidate)));
        if voter != candidate {
            invariants.sent(n(voter), n(candidate), &Message { term, body: Body::Vote { granted: true } });
        }
    }
    assert_eq!(invariants(cluster).violation(), None);
}

#[test]
fn two_leaders_of_a_term() {
    let mut cluster = led();
    after(&mut cluster, 2, |raft| lead_in(raft, 1));
    assert_eq!(violation(&mut cluster), Violation::ElectionSafety { term: 1, first: n(1), second: n(2) });
}

#[test]
fn a_leader_without_a_majority_of_votes() {
    let mut cluster = led();
    after(&mut cluster, 2, |raft| lead_in(raft, 2));
    let expected = Violation::ElectionMajority { leader: n(2), term: 2, votes: 1, needed: 2 };
    assert_eq!(violation(&mut cluster), expected);
}

#[test]
fn a_leader_that_cuts_or_replaces_its_own_log() {
    for more in [0, 1, 5] {
        let mut cluster = led();
        cluster.write(1, 7);
        cluster.stabilize_without(3);
        after(&mut cluster, 1, |raft| {
            raft.log.truncate_from(2);
            (0..more).for_each(|_| raft.log.push(entry(1, 99)));
        });
        assert_eq!(violation(&mut cluster), Violation::LeaderAppendOnly { leader: n(1), term: 1, index: 2 });
    }
}

#[test]
fn one_index_and_term_with_two_entries_or_two_prefixes() {
    let mut cluster = led();
    after(&mut cluster, 2, |raft| raft.log.push(entry(1, 5)));
    after(&mut cluster, 3, |raft| raft.log.push(entry(1, 6)));
    let expected = Violation::LogMatching { at: at(1, 2), first: n(2), second: n(3) };
    assert_eq!(violation(&mut cluster), expected);

    let mut cluster = led();
    after(&mut cluster, 2, |raft| [1, 3].into_iter().for_each(|term| raft.log.push(entry(term, 0))));
    after(&mut cluster, 3, |raft| [2, 3].into_iter().for_each(|term| raft.log.push(entry(term, 0))));
    let expected = Violation::LogMatching { at: at(3, 3), first: n(2), second: n(3) };
    assert_eq!(violation(&mut cluster), expected);
}

#[test]
fn a_leader_that_lacks_committed_entries() {
    let mut cluster = led();
    cluster.write(1, 7);
    cluster.stabilize_without(2);
    assert_eq!(cluster.node(1).commit_index, 2);
    vote(&mut cluster, 2, 2);
    after(&mut cluster, 2, |raft| lead_in(raft, 2));
    let expected = Violation::LeaderCompleteness { leader: n(2), term: 2, missing: at(1, 2) };
    assert_eq!(violation(&mut cluster), expected);
}

#[test]
fn a_leader_that_lacks_entries_committed_late_in_an_earlier_term() {
    let mut cluster = led();
    vote(&mut cluster, 2, 2);
    after(&mut cluster, 2, |raft| lead_in(raft, 2));
    cluster.check();
    cluster.write(1, 7);
    invariants(&mut cluster).durable(n(3), &entries(2, &[1]));
    after(&mut cluster, 1, |raft| raft.commit_index = 2);
    assert_eq!(invariants(&mut cluster).violation(), None, "the later leader was not checked yet");
    after(&mut cluster, 2, |_| {});
    let expected = Violation::LeaderCompleteness { leader: n(2), term: 2, missing: at(1, 2) };
    assert_eq!(violation(&mut cluster), expected);
}

#[test]
fn two_entries_committed_at_one_index() {
    let mut cluster = led();
    cluster.write(1, 7);
    cluster.stabilize_without(2);
    after(&mut cluster, 2, |raft| {
        raft.log.push(entry(2, 2));
        raft.commit_index = 2;
    });
    let expected = Violation::StateMachineSafety { index: 2, first: n(1), first_term: 1, second: n(2), second_term: 2 };
    assert_eq!(violation(&mut cluster), expected);
}

#[test]
fn a_state_that_does_not_match_the_commands() {
    let mut cluster = led();
    cluster.host(3).server.as_mut().unwrap().machine.digest += 1;
    for value in 0..2_000 {
        cluster.write(1, value);
        cluster.heartbeat(1);
    }
    match violation(&mut cluster) {
        Violation::SameState { node, applied_index, .. } => assert!(node == n(3) && applied_index < 1_500),
        other => panic!("{other}"),
    }
}

#[test]
fn term_commit_index_and_applied_index_go_back() {
    let mut cluster = led();
    after(&mut cluster, 2, |raft| raft.hard.term = 0);
    assert_eq!(violation(&mut cluster), Violation::MonotonicTerm { node: n(2), before: 1, after: 0 });

    let mut cluster = led();
    after(&mut cluster, 2, |raft| raft.commit_index = 0);
    assert_eq!(violation(&mut cluster), Violation::MonotonicCommit { node: n(2), before: 1, after: 0 });

    let mut cluster = led();
    after(&mut cluster, 2, |raft| raft.applied_index = 0);
    assert_eq!(violation(&mut cluster), Violation::MonotonicApplied { node: n(2), before: 1, after: 0 });
}

#[test]
fn a_command_is_applied_that_is_not_committed() {
    let mut cluster = led();
    after(&mut cluster, 2, |raft| raft.applied_index = 2);
    let expected = Violation::AppliedCommitted { node: n(2), applied_index: 2, commit_index: 1 };
    assert_eq!(violation(&mut cluster), expected);
}

#[test]
fn a_commit_without_a_majority_of_disks() {
    let mut cluster = led();
    cluster.host(2).syncs = false;
    cluster.host(3).syncs = false;
    cluster.write(1, 7);
    cluster.stabilize();
    assert_eq!(cluster.node(2).log.last_index(), 2, "it is in the follower's memory");
    after(&mut cluster, 1, |raft| raft.commit_index = 2);
    let expected = Violation::CommitMajority { leader: n(1), term: 1, at: at(1, 2), holders: 1, needed: 2 };
    assert_eq!(violation(&mut cluster), expected);
}

#[test]
fn a_commit_of_an_earlier_term_by_counting() {
    let mut cluster = led();
    cluster.write(1, 7);
    cluster.network.clear();
    vote(&mut cluster, 1, 3);
    after(&mut cluster, 1, |raft| lead_in(raft, 3));
    [2, 3].into_iter().for_each(|id| invariants(&mut cluster).durable(n(id), &entries(2, &[1])));
    after(&mut cluster, 1, |raft| raft.commit_index = 2);
    assert_eq!(violation(&mut cluster), Violation::CommitOwnTerm { leader: n(1), term: 3, at: at(1, 2) });
}

#[test]
fn two_votes_in_a_term_also_after_a_restart() {
    for restarts in [false, true] {
        let mut cluster = led();
        let granted = Message { term: 5, body: Body::Vote { granted: true } };
        invariants(&mut cluster).durable(n(3), &hard_state(5, Some(1)));
        invariants(&mut cluster).sent(n(3), n(1), &granted);
        invariants(&mut cluster).sent(n(3), n(1), &granted);
        assert_eq!(invariants(&mut cluster).violation(), None, "the same vote twice is one vote");
        if restarts {
            cluster.host(3).disk.apply(hard_state(5, Some(1)));
            cluster.crash(3);
            cluster.restart(3);
        }
        invariants(&mut cluster).durable(n(3), &hard_state(5, Some(2)));
        invariants(&mut cluster).sent(n(3), n(2), &granted);
        let expected = Violation::OneVote { voter: n(3), term: 5, first: n(1), second: n(2) };
        assert_eq!(violation(&mut cluster), expected);
    }
}

#[test]
fn a_message_is_sent_before_its_state_is_durable() {
    let cases = [
        (2, Body::Stale, Fact::Term(2)),
        (1, Body::Vote { granted: true }, Fact::Vote { term: 1, candidate: n(2) }),
        (1, Body::RequestVote { last: at(1, 1), transfer: false }, Fact::Vote { term: 1, candidate: n(3) }),
        (1, Body::Appended { matched: 2 }, Fact::Log(2)),
    ];
    for (term, body, fact) in cases {
        let mut cluster = led();
        invariants(&mut cluster).durable(n(3), &hard_state(1, None));
        invariants(&mut cluster).sent(n(3), n(2), &Message { term: 1, body: Body::Vote { granted: false } });
        assert_eq!(invariants(&mut cluster).violation(), None, "a rejection needs no durable state");
        let message = Message { term, body };
        invariants(&mut cluster).members[2].votes.clear();
        invariants(&mut cluster).sent(n(3), n(2), &message);
        let expected = Violation::DurableBeforeSent { node: n(3), to: n(2), fact };
        assert_eq!(violation(&mut cluster), expected, "{message:?}");
    }
}

#[test]
fn an_acknowledgement_needs_the_leaders_entries_not_others_at_their_indexes() {
    let mut cluster = led();
    cluster.write(1, 7);
    cluster.network.clear();
    invariants(&mut cluster).durable(n(3), &entries(2, &[9]));
    invariants(&mut cluster).sent(n(3), n(1), &Message { term: 1, body: Body::Appended { matched: 2 } });
    let expected = Violation::DurableBeforeSent { node: n(3), to: n(1), fact: Fact::Log(2) };
    assert_eq!(violation(&mut cluster), expected);
}

#[test]
fn an_acknowledgement_may_leave_when_a_later_leader_has_cut_the_log_in_the_same_sync() {
    let mut cluster = led();
    for write in [entries(2, &[1, 1]), hard_state(2, None), entries(2, &[2])] {
        invariants(&mut cluster).durable(n(3), &write);
    }
    invariants(&mut cluster).sent(n(3), n(1), &Message { term: 1, body: Body::Appended { matched: 3 } });
    cluster.check();
    invariants(&mut cluster).sent(n(3), n(1), &Message { term: 2, body: Body::Appended { matched: 3 } });
    let expected = Violation::DurableBeforeSent { node: n(3), to: n(1), fact: Fact::Log(3) };
    assert_eq!(violation(&mut cluster), expected);
}

#[test]
fn durable_state_is_lost_in_a_restart() {
    // The number of records that are lost.
    for (lost, fact) in [(1, Fact::Log(2)), (99, Fact::Term(1))] {
        let mut cluster = led();
        cluster.write(1, 7);
        cluster.stabilize();
        cluster.crash(3);
        let records = &mut cluster.host(3).disk.records;
        records.truncate(records.len().saturating_sub(lost));
        cluster.restart(3);
        assert_eq!(violation(&mut cluster), Violation::DurableKept { node: n(3), fact });
    }
}

#[test]
fn a_write_in_progress_may_replace_durable_entries() {
    let mut cluster = led();
    for value in [10, 11, 12] {
        cluster.write(1, value);
    }
    cluster.stabilize();
    cluster.crash(3);
    cluster.host(3).disk.apply(entries(3, &[2]));
    cluster.restart(3);
    assert_eq!(cluster.terms(3), [1, 1, 2]);
    cluster.check();
}

#[test]
fn members_that_do_not_converge() {
    let mut cluster = led();
    cluster.write(1, 7);
    cluster.stabilize();
    cluster.heartbeat(1);
    let converged = |cluster: &mut Cluster| {
        let members = cluster.hosts.iter().map(|host| (host.config.id, host.server.as_ref().unwrap()));
        cluster.invariants.as_mut().unwrap().converged(members);
    };
    converged(&mut cluster);
    cluster.check();
    cluster.write(1, 8);
    cluster.stabilize_without(2);
    converged(&mut cluster);
    let expected = Violation::Convergence { first: n(1), first_applied: 3, second: n(2), second_applied: 2 };
    assert_eq!(violation(&mut cluster), expected);
}

#[test]
fn a_member_that_stopped() {
    let mut cluster = led();
    after(&mut cluster, 2, |raft| raft.contradiction(|| "two leaders".into()));
    assert_eq!(violation(&mut cluster), Violation::Halted { node: n(2), reason: "two leaders".into() });
}

#[test]
fn the_first_violation_is_kept() {
    let mut cluster = led();
    after(&mut cluster, 2, |raft| raft.commit_index = 0);
    after(&mut cluster, 3, |raft| raft.hard.term = 0);
    assert_eq!(violation(&mut cluster).name(), "monotonic-commit");
    assert_eq!(violation(&mut cluster).to_string(), "the commit index of n2 went back from 1 to 0");
}

#[test]
fn half_of_the_votes_are_not_a_majority() {
    let mut cluster = observed(4, |config| config.bug = Some(Bug::HalfIsMajority));
    cluster.pass(cluster.node(1).config.timing.election_min_us);
    cluster.timeout(1);
    cluster.settle(|envelope| [n(1), n(2)].contains(&envelope.from) && [n(1), n(2)].contains(&envelope.to));
    assert!(cluster.node(1).is_leader());
    let expected = Violation::ElectionMajority { leader: n(1), term: 1, votes: 2, needed: 3 };
    assert_eq!(violation(&mut cluster), expected);
}

#[test]
fn a_leader_that_counts_only_its_own_log_commits_without_a_majority() {
    let mut cluster = observed(3, |config| config.bug = Some(Bug::CommitWithoutMajority));
    cluster.elect(1);
    assert_eq!(violation(&mut cluster).name(), "commit-majority");
}

#[test]
fn records_are_read_without_copies_as_they_are_written() {
    let mut durable = super::member::Durable::default();
    let entries = vec![
        entry(1, 1),
        Entry { term: 2, payload: Payload::Noop },
        Entry { term: 2, payload: Payload::Configuration(Configuration::new([1, 300].map(n))) },
        Entry { term: 300, payload: Payload::Command(vec![7; 500].into()) },
    ];
    let records = [
        Record::HardState(HardState { term: 300, vote: Some(n(7)) }),
        Record::Entries { first: 1, entries: entries.clone() },
        Record::Entries { first: 3, entries: entries[1..].to_vec() },
    ];
    durable.take(&Write::Append(records.iter().map(encode).collect()));
    let terms = [Some(1), Some(2), Some(2), Some(2), Some(300), None];
    assert_eq!([1, 2, 3, 4, 5, 6].map(|index| durable.log.get(index)), terms);
    assert!(durable.holds(Fact::Vote { term: 300, candidate: n(7) }) && !durable.holds(Fact::Term(301)));
}

#[test]
fn half_of_four_voters_can_not_commit() {
    let mut cluster = observed(4, |_| {});
    cluster.elect(1);
    cluster.heartbeat(1);
    cluster.host(3).syncs = false;
    cluster.host(4).syncs = false;
    cluster.write(1, 7);
    cluster.stabilize();
    after(&mut cluster, 1, |raft| raft.commit_index = 2);
    let expected = Violation::CommitMajority { leader: n(1), term: 1, at: at(1, 2), holders: 2, needed: 3 };
    assert_eq!(violation(&mut cluster), expected);
}

#[test]
fn elections_that_fail_are_explained_by_their_votes() {
    let mut cluster = led();
    assert_eq!(invariants(&mut cluster).no_leader_reason(), None);
    for term in 2..22 {
        invariants(&mut cluster).sent(
            n(2),
            n(3),
            &Message { term, body: Body::RequestVote { last: at(1, 1), transfer: false } },
        );
    }
    let reason = invariants(&mut cluster).no_leader_reason().unwrap();
    assert_eq!(reason, "no member has granted a vote since term 2, in spite of 20 requests");
}

#[test]
fn each_rule_of_stored_logs_is_checked() {
    let empty = Register::default();
    let voters = [1, 2].map(n);
    let first = entry(1, 1).payload;
    let second = entry(1, 2).payload;
    let log = |node| StoredLog {
        node: n(node),
        machine: &empty,
        base: 0,
        entries: vec![(1, &first), (1, &second)],
        last_index: 2,
        commit_index: 1,
        term: 2,
        voters: &voters,
    };
    let broken = |other| StoredLog::compare(&[log(1), other]).err().map(|(rule, _)| rule);
    let after_first = log(1).state_at(1).unwrap();
    assert_eq!(broken(log(2)), None);
    assert_eq!(broken(StoredLog { entries: vec![(1, &first), (2, &first)], ..log(2) }), None, "not committed");
    assert_eq!(broken(StoredLog { machine: &after_first, base: 1, entries: vec![], ..log(2) }), None);
    assert_eq!(broken(StoredLog { base: 1, entries: vec![], ..log(2) }), Some("same-state"));
    assert_eq!(broken(StoredLog { entries: vec![(2, &first)], ..log(2) }), Some("log-matching"));
    assert_eq!(broken(StoredLog { entries: vec![(1, &first), (1, &first)], ..log(2) }), Some("log-matching"));
    assert_eq!(broken(StoredLog { entries: vec![], last_index: 0, ..log(2) }), Some("commit-majority"));
    assert_eq!(broken(StoredLog { term: 0, ..log(2) }), Some("monotonic-term"));
}

#[test]
fn states_are_compared_in_turn_and_a_stopped_member_is_skipped() {
    let mut reference = Reference::new(Register::default());
    let due = |reference: &Reference<_>| [1, 2].map(|id| (0..100).find(|index| reference.is_due(n(id), *index)));
    assert_eq!(due(&reference), [Some(8), Some(32)]);
    let mut wrong = Register::default();
    wrong.digest += 1;
    assert!(
        reference.difference(|_| Some(&Payload::Noop), &wrong, 8).is_some(),
        "although later entries are committed"
    );
    reference.next_turn(n(1), 2);
    assert_eq!(due(&reference), [Some(40), Some(16)]);
}

#[test]
fn commits_count_for_later_terms_in_any_order() {
    let mut ledger = Ledger::default();
    for (index, in_term) in [(1, 1), (4, 5), (2, 3), (3, 3), (5, 6)] {
        ledger.commit(n(1), at(1, index), in_term).unwrap();
    }
    let last = [1, 2, 3, 4, 5, 6, 7].map(|term| ledger.last_committed_before(term).map_or(0, |at| at.index));
    assert_eq!(last, [0, 1, 1, 3, 3, 4, 5]);
}

#[test]
fn only_a_later_leader_may_replace_a_durable_entry_with_an_older_one() {
    for (term, expected) in [(2, Some(Violation::DurableKept { node: n(3), fact: Fact::Log(2) })), (3, None)] {
        let mut cluster = led();
        invariants(&mut cluster).durable(n(3), &entries(2, &[2]));
        cluster.crash(3);
        for write in [hard_state(term, None), entries(2, &[1])] {
            cluster.host(3).disk.apply(write);
        }
        cluster.restart(3);
        assert_eq!(invariants(&mut cluster).violation(), expected.as_ref());
    }
}

#[test]
fn stored_logs_are_compared_after_their_snapshots() {
    let mut cluster = led();
    after(&mut cluster, 2, |raft| raft.log.push(entry(1, 5)));
    after(&mut cluster, 3, |raft| raft.log.push(entry(1, 6)));
    let logs = [2, 3].map(|id| cluster.node(id).stored(1));
    assert_eq!(logs[0].entries, [(1, &entry(1, 5).payload)]);
    assert_eq!(logs[0].voters, [1, 2, 3].map(n));
    assert_eq!(StoredLog::compare(&logs).unwrap_err().0, "log-matching");
    assert_eq!(violation(&mut cluster).to_string(), "n2 and n3 have different logs up to entry 2 of term 1");
}

#[test]
fn explanations_mark_excerpts_and_name_a_member_once() {
    let [one, other] = ["a", "b"].map(|middle| [(1, format!("{middle:-^201}"))].into());
    let text = rashomon_server::first_difference(&one, &other).unwrap();
    assert!(text.starts_with("1 is `...-") && text.contains("-a-") && text.ends_with("-...`"), "{text}");
    let changed = crate::invariants::tests::Violation::LogMatching { at: at(1, 1), first: n(2), second: n(2) };
    assert_eq!(changed.to_string(), "n2 has had two different logs up to entry 1 of term 1");
}
