//! Violations by membership changes.

use super::*;
use rashomon_server::{Change, Request};

/// Four nodes with three voters; member 1 leads in term 1.
fn led_with_non_member(bug: Bug) -> Cluster {
    let mut cluster = observed(4, |config| {
        config.initial_voters.truncate(3);
        config.limits.append_entries = 1;
        config.compaction.threshold_entries = 5;
        config.bug = Some(bug);
    });
    cluster.elect(1);
    cluster.heartbeat(1);
    cluster.check();
    cluster
}

fn configure(raft: &mut Raft<Register>, voters: &[u16]) {
    let configuration = Configuration::new(voters.iter().copied().map(n));
    raft.log.push(Entry { term: 1, payload: Payload::Configuration(configuration) });
}

#[test]
fn two_changes_in_one_step() {
    let mut cluster = led();
    after(&mut cluster, 1, |raft| configure(raft, &[1]));
    let before = Configuration::new([1, 2, 3].map(n));
    let after = Configuration::new([n(1)]);
    assert_eq!(violation(&mut cluster), Violation::SingleChange { node: n(1), index: 2, before, after });
}

#[test]
fn a_change_before_anything_of_the_term_is_committed() {
    let mut cluster = led();
    vote(&mut cluster, 2, 2);
    after(&mut cluster, 2, |raft| {
        lead_in(raft, 2);
        raft.log.push(Entry { term: 2, payload: Payload::Configuration(Configuration::new([1, 2].map(n))) });
    });
    assert_eq!(violation(&mut cluster), Violation::EarlyChange { leader: n(2), term: 2, index: 2 });
}

#[test]
fn a_member_that_does_not_use_its_newest_configuration() {
    let mut cluster = led();
    after(&mut cluster, 1, |raft| configure(raft, &[1, 2]));
    let used = Configuration::new([1, 2, 3].map(n));
    let newest = Configuration::new([1, 2].map(n));
    assert_eq!(violation(&mut cluster), Violation::NewestConfiguration { node: n(1), used, newest });
}

#[test]
fn a_learner_that_is_promoted_too_early() {
    let mut cluster = led_with_non_member(Bug::PromoteLaggingLearner);
    cluster.write(1, 7);
    cluster.stabilize();
    for change in [Change::AddLearner(n(4)), Change::Promote(n(4))] {
        cluster.request(1, Request::ChangeMembership(change));
        cluster.stabilize_without(4);
    }
    let expected = Violation::CaughtUp { leader: n(1), learner: n(4), held: 0, committed: 3 };
    assert_eq!(violation(&mut cluster), expected);
}

/// Members 1 and 4 are a majority after two removals, and members 2, 3 and 5 are one before them.
#[test]
fn an_electable_member_that_lacks_committed_entries() {
    let mut cluster = observed(5, |config| config.bug = Some(Bug::OverlappingChanges));
    cluster.elect(1);
    cluster.heartbeat(1);
    for removed in [2, 3] {
        cluster.request(1, Request::ChangeMembership(Change::Remove(n(removed))));
    }
    cluster.settle(|envelope| [envelope.from, envelope.to].iter().all(|id| [1, 4].contains(&id.0)));
    let configuration = Configuration::new([1, 2, 3, 4, 5].map(n));
    let votes = [2, 3, 5].map(n).to_vec();
    let expected = Violation::Electable { node: n(2), votes, configuration, missing: at(1, 2) };
    assert_eq!(violation(&mut cluster), expected);
}

#[test]
fn a_non_member_that_starts_an_election() {
    let mut cluster = led_with_non_member(Bug::NonVoterCampaigns);
    cluster.pass(1_000_000);
    cluster.timeout(4);
    let configuration = Configuration::new([1, 2, 3].map(n));
    assert_eq!(violation(&mut cluster), Violation::OnlyVotersCampaign { node: n(4), term: 1, configuration });
}

#[test]
fn a_snapshot_with_the_configuration_of_another_index() {
    let mut cluster = led_with_non_member(Bug::SnapshotFirstConfiguration);
    cluster.request(1, Request::ChangeMembership(Change::AddLearner(n(4))));
    cluster.stabilize();
    for value in 1..10 {
        cluster.write(1, value);
        cluster.stabilize();
    }
    assert_eq!(invariants(&mut cluster).violation(), None, "the log still knows better");
    cluster.crash(2);
    cluster.restart(2);
    assert_eq!(violation(&mut cluster).name(), "snapshot-configuration");
}

#[test]
fn a_learner_may_lack_one_append_when_it_is_promoted() {
    let mut cluster = led_with_non_member(Bug::PromoteLaggingLearner);
    invariants(&mut cluster).durable(n(4), &entries(1, &[1]));
    for change in [Change::AddLearner(n(4)), Change::Promote(n(4))] {
        cluster.request(1, Request::ChangeMembership(change));
        cluster.stabilize_without(4);
    }
    assert!(cluster.node(1).configuration.is_voter(n(4)));
    cluster.check();
}

#[test]
fn a_member_that_becomes_electable_by_its_own_configuration() {
    let mut cluster = led();
    cluster.write(1, 7);
    cluster.stabilize_without(3);
    after(&mut cluster, 3, |raft| {
        for voters in [&[2, 3][..], &[3]] {
            raft.configuration = Configuration::new(voters.iter().copied().map(n));
            raft.log.push(Entry { term: 2, payload: Payload::Configuration(raft.configuration.clone()) });
        }
    });
    let votes = vec![n(3)];
    let configuration = Configuration::new([n(3)]);
    assert_eq!(violation(&mut cluster), Violation::Electable { node: n(3), votes, configuration, missing: at(1, 2) });
    invariants(&mut cluster).crashed(n(3));
    assert_eq!(invariants(&mut cluster).check_rivals(n(1), at(1, 2)), Ok(()), "a crashed member can't be elected");
}

#[test]
fn the_configuration_of_a_snapshot_is_checked_up_to_the_last_commit() {
    for (index, expected) in [(1, Some(Violation::SnapshotConfiguration { node: n(2), index: 1 })), (2, None)] {
        let mut cluster = led();
        after(&mut cluster, 2, |raft| {
            raft.configuration = Configuration::new([1, 2].map(n));
            raft.log = crate::log::Log::after(at(1, index), raft.configuration.clone());
        });
        assert_eq!(invariants(&mut cluster).violation(), expected.as_ref());
    }
}
