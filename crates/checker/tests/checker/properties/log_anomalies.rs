//! One small history for each row of the table in `docs/reference/logs.md`, and similar ones that are correct.

use std::collections::BTreeSet;

use rashomon_checker::properties::{Property, PropertyReport};
use rashomon_history::parse_history;

use super::histories::check;

/// Checks lines such as `0 ok txn [[:send :a [0 1]]]`. Each is a completion that directly follows its invocation,
/// unless the process has a line `0 invoke txn ...`.
fn report(lines: &[&str]) -> PropertyReport {
    let mut text = String::new();
    let mut open = BTreeSet::new();
    for line in lines {
        let [process, kind, f, rest] = line.splitn(4, ' ').collect::<Vec<_>>()[..] else { panic!("{line}") };
        let event = |kind: &str| format!("{{:process {process} :type :{kind} :f :{f} :value {rest}}}\n");
        if kind == "invoke" {
            open.insert(process);
        } else if !open.remove(process) {
            text += &event("invoke");
        }
        text += &event(kind);
    }
    check(&Property::Log, parse_history("h".as_ref(), text.as_bytes()).unwrap().operations())
}

/// Expects the verdict, the kinds of the violations, and in parentheses the kinds of allowed anomalies.
#[track_caller]
fn expect(expected: &str, lines: &[&str]) {
    let report = report(lines);
    let violations = report.anomalies.iter().map(|anomaly| anomaly.kind.to_string());
    let allowed = report.allowed.iter().map(|anomaly| format!("({})", anomaly.kind));
    let kinds: BTreeSet<String> = violations.chain(allowed).collect();
    let actual = kinds.iter().fold(report.verdict.name().to_owned(), |all, kind| format!("{all} {kind}"));
    assert_eq!(actual, expected, "{report:#?}");
}

const SEND: &str = "0 ok send [[:send :a [0 10]] [:send :a [2 20]] [:send :a [3 30]]]";
const POLL_ALL: &str = "9 ok poll [[:poll {:a [[0 10] [2 20] [3 30]]}]]";
const FIRST: &str = "1 ok poll [[:poll {:a [[0 10]]}]]";
const SECOND: &str = "1 ok poll [[:poll {:a [[2 20]]}]]";
const THIRD: &str = "1 ok poll [[:poll {:a [[3 30]]}]]";
const ASSIGN: &str = "1 ok assign [:a]";
const SEEK: &str = "1 ok assign [:a] :seek-to-beginning? true";
const SUBSCRIBE: &str = "1 ok subscribe [:a]";

#[test]
fn offsets_of_unknown_sends_count_once_the_transaction_is_known_to_have_committed() {
    let unknown = "1 info txn [[:send :a [0 1]] [:send :b 2]]";
    let other = "2 ok send [[:send :a [0 3]]]";
    expect("valid", &[unknown, other, "3 ok poll [[:poll {:a [[0 3]]}]]"]);
    let poll = "3 ok poll [[:poll {:a [[0 3]] :b [[4 2]]}]]";
    expect("invalid (unseen) inconsistent-offset", &[unknown, other, poll]);
    expect("valid", &["1 fail send [[:send :a [0 1]]]", other, "3 ok poll [[:poll {:a [[0 3]]}]]"]);
}

#[test]
fn polls_count_whatever_their_outcome_is() {
    for outcome in ["ok", "fail", "info"] {
        let poll = |records: &str| format!("1 {outcome} poll [[:poll {{:a [{records}]}}]]");
        expect("invalid duplicated", &[SEND, POLL_ALL, &poll("[4 30]")]);
        expect("invalid duplicated inconsistent-offset", &[SEND, POLL_ALL, &poll("[0 20]")]);
        expect("invalid aborted-read", &["0 fail send [[:send :a [0 1]]]", &poll("[0 1]")]);
        expect(
            "invalid unexpected",
            &[&poll("[0 1]"), "0 ok send [[:send :b [0 1]]]", "2 ok poll [[:poll {:b [[0 1]]}]]"],
        );
        expect("invalid poll-skip", &[SEND, POLL_ALL, &poll("[0 10] [3 30]")]);
        expect("invalid nonmonotonic-poll", &[SEND, POLL_ALL, &poll("[2 20] [0 10]")]);
    }
}

#[test]
fn a_record_that_consumers_passed_is_lost_unless_an_unknown_poll_may_have_consumed_it() {
    let rest = "2 ok poll [[:poll {:a [[2 20] [3 30]]}]]";
    expect("invalid lost", &[SEND, rest]);
    expect("valid", &[SEND, "1 info txn [[:poll {:a [[0 10]]}]]", rest]);
    expect("invalid poll-skip", &[SEND, "1 fail txn [[:poll {:a [[0 10]]}]]", rest]);
    let unknown = "1 info txn [[:poll]]";
    expect("unknown (unseen)", &[SEND, unknown, rest]);
    expect("invalid lost", &[SEND, rest, unknown]);
    expect("invalid lost", &[SEND, "1 ok assign [:b]", unknown, rest]);
    expect("invalid lost poll-skip", &[SEND, unknown, "2 ok assign [:a] :seek-to-beginning? true", rest]);
}

#[test]
fn a_missing_tail_is_lost_after_a_final_poll_and_unknown_after_others() {
    expect("unknown (unseen)", &[SEND, SEEK, FIRST, "1 ok poll [[:poll {}]]"]);
    expect("unknown (unseen)", &[SEND, SUBSCRIBE, FIRST]);
    expect("invalid lost", &[SEND, SEEK, FIRST, "1 ok poll [[:poll {}]] :final? true"]);
    expect("valid (unseen)", &[SEND, POLL_ALL, "0 ok send [[:send :a [4 40]]]"]);
    let reason = format!("{:?}", report(&[SEND, SEEK, FIRST]).verdict);
    assert!(reason.contains("2 of 3 committed records") && reason.contains("sent 20 to offset 2 of a"), "{reason}");
}

#[test]
fn a_transaction_is_torn_if_one_record_is_polled_and_another_is_passed() {
    let unknown = "0 info txn [[:send :a [0 1]] [:send :b [0 2]]]";
    let later = "1 ok send [[:send :b [1 3]]]";
    expect("valid", &[unknown, later, "2 ok poll [[:poll {:b [[1 3]]}]]"]);
    let torn = [unknown, later, "2 ok poll [[:poll {:a [[0 1]] :b [[1 3]]}]]"];
    expect("invalid partial", &torn);
    assert_eq!(
        report(&torn).anomalies[0].explanation,
        "process 0 sent 2 to offset 0 of b, from 0.000 s on, with unknown outcome (its transaction committed: process 2 \
         polled 1 from offset 0 of a, from 6 ns to 7 ns). No poll returned this record, although process 2 polled 3 \
         from offset 1 of b, from 6 ns to 7 ns."
    );
    // The polled 1 may come from the other send.
    expect("valid", &["3 info send [[:send :a 1]]", torn[0], torn[1], torn[2]]);
}

#[test]
fn final_polls_prove_nothing_if_their_consumer_gave_up() {
    let part = "1 ok poll [[:poll {:a [[0 10]]}]] :final? true";
    let empty = "1 ok poll [[:poll {}]] :final? true";
    let failed = "1 fail poll [[:poll]] :final? true";
    let unknown = "1 info poll [[:poll]] :final? true";
    for last in [failed, unknown] {
        expect("unknown (unseen)", &[SEND, SEEK, part, last]);
        expect("invalid lost", &[SEND, SEEK, part, empty, "1 ok assign [:b]", last]);
    }
    expect("invalid lost", &[SEND, SEEK, part, failed, empty]);
    expect("invalid lost", &[SEND, SEEK, part, empty, "2 ok assign [:a]", "2 info poll [[:poll]] :final? true"]);
}

#[test]
fn a_record_without_an_offset_lies_before_the_later_records_of_its_transaction() {
    let unknown = "0 info txn [[:send :a 1] [:send :a 2]]";
    let second = "1 ok poll [[:poll {:a [[1 2]]}]]";
    expect("invalid partial", &[unknown, SEEK, second]);
    expect("invalid lost", &["0 ok txn [[:send :a 1] [:send :a [1 2]]]", SEEK, second]);
    expect("valid (unseen)", &[unknown, SEEK, "1 ok poll [[:poll {:a [[0 1]]}]]"]);
    expect("valid (unseen)", &["0 info txn [[:send :b 1] [:send :a 2]]", SEEK, second]);
    // The unknown poll may have moved the group past the first record.
    expect("valid (unseen)", &[unknown, "2 info poll [[:poll]]", ASSIGN, second]);
}

#[test]
fn a_final_poll_that_returns_a_part_of_an_unknown_transaction_is_not_valid() {
    let unknown = "0 info txn [[:send :a 1] [:send :b 2]]";
    let seek = "1 ok assign [:a :b] :seek-to-beginning? true";
    let part = "1 ok poll [[:poll {:a [[0 1]]}]] :final? true";
    // The transaction may have committed during the poll.
    expect("unknown (unseen)", &[unknown, seek, part]);
    expect("invalid partial", &[unknown, seek, part, "1 ok poll [[:poll {}]] :final? true"]);
    expect("valid", &[unknown, seek, part, "1 ok poll [[:poll {:b [[0 2]]}]] :final? true"]);
}

#[test]
fn a_consumer_that_seeks_to_the_beginning_gets_the_first_record() {
    expect("invalid poll-skip", &[SEND, POLL_ALL, SEEK, SECOND]);
    expect("invalid poll-skip", &[SEND, POLL_ALL, SEEK, "1 ok poll [[:poll {}]]", ASSIGN, SECOND]);
    expect("valid", &[SEND, POLL_ALL, ASSIGN, SECOND]);
    expect("valid", &[SEND, POLL_ALL, SEEK, "1 info poll [[:poll]]", SECOND]);
    expect("valid", &["0 ok send [[:send :a [2 20]]]", SEEK, SECOND]);
}

#[test]
fn no_poll_returns_a_record_before_its_transaction_commits() {
    expect("invalid precommitted-read", &["0 ok txn [[:send :a [0 1]] [:poll {:a [[0 1]]}]]"]);
    let one = "1 invoke txn [[:send :a 1] [:poll]]";
    let other = "2 invoke txn [[:send :b 2] [:poll]]";
    let first = "1 ok txn [[:send :a [0 1]] [:poll {:b [[0 2]]}]]";
    expect("invalid cyclic-read", &[one, other, first, "2 ok txn [[:send :b [0 2]] [:poll {:a [[0 1]]}]]"]);
    expect("invalid cyclic-read", &[one, other, first, "2 info txn [[:send :b 2] [:poll {:a [[0 1]]}]]"]);
    expect("valid (unseen)", &[one, other, first, "2 ok txn [[:send :b [0 2]] [:poll {}]]"]);
    // Process 1 can't commit before 2 is sent, but its record was polled earlier.
    let poll = "3 ok poll [[:poll {:a [[0 1]]}]]";
    let send = "2 ok send [[:send :b [0 2]]]";
    expect("invalid precommitted-read", &[one, poll, send, first]);
    expect("valid", &[one, send, poll, first]);
}

#[test]
fn transactions_may_interleave_their_records() {
    let one = "1 invoke txn [[:send :a 1] [:send :b 1]]";
    let other = "2 ok txn [[:send :a [1 2]] [:send :b [0 2]]]";
    expect("valid (unseen) (write-cycle)", &[one, other, "1 ok txn [[:send :a [0 1]] [:send :b [1 1]]]"]);
    let lines = ["1 invoke txn [[:send :a 1] [:send :a 3]]", "2 ok send [[:send :a [1 2]]]"];
    let around = "1 ok txn [[:send :a [0 1]] [:send :a [2 3]]]";
    expect("valid (send-skip) (unseen) (write-cycle)", &[lines[0], lines[1], around]);
}

#[test]
fn the_records_of_one_producer_get_increasing_offsets() {
    let poll = "9 ok poll [[:poll {:a [[0 2] [1 1]]}]]";
    expect("invalid nonmonotonic-send", &["0 ok send [[:send :a [1 1]] [:send :a [0 2]]]", poll]);
    expect("invalid nonmonotonic-send", &["0 info send [[:send :a 1] [:send :a 2]]", poll]);
    expect(
        "invalid nonmonotonic-send",
        &["0 ok send [[:send :a 1]]", "0 ok assign [:b]", "0 ok send [[:send :a 2]]", poll],
    );
    expect("valid", &["0 info send [[:send :a 1]]", "0 ok send [[:send :a 2]]", poll]);
}

#[test]
fn an_assign_keeps_the_positions_in_logs_that_the_consumer_had() {
    for (next, kind) in [(THIRD, "invalid poll-skip"), (FIRST, "invalid nonmonotonic-poll"), (SECOND, "valid")] {
        let after = |between: &[&'static str]| [&[SEND, POLL_ALL, ASSIGN, FIRST], between, &[next]].concat();
        expect(kind, &after(&[]));
        expect(kind, &after(&["1 ok poll [[:poll {:a []}]]"]));
        expect(kind, &after(&["1 ok assign [:b :a]"]));
        expect(kind, &after(&["1 fail assign [:b]"]));
        expect("valid", &after(&["1 ok assign [:b]", ASSIGN]));
        expect("valid", &after(&["1 info crash nil", ASSIGN]));
        expect("valid", &after(&[SUBSCRIBE]));
    }
    expect("valid", &[SEND, POLL_ALL, ASSIGN, FIRST, SEEK, FIRST]);
}

#[test]
fn a_failed_transaction_rewinds_its_consumer() {
    let failed = "1 fail txn [[:poll {:a [[2 20]]}]]";
    expect("valid", &[SEND, POLL_ALL, FIRST, failed, failed, SECOND]);
    expect("invalid poll-skip", &[SEND, POLL_ALL, FIRST, failed, THIRD]);
    expect("invalid poll-skip", &[SEND, POLL_ALL, FIRST, failed, "1 info txn [[:poll {:a [[3 30]]}]]"]);
}

#[test]
fn a_group_moves_subscribers_between_operations_and_in_rebalances() {
    expect("valid (subscriber-moved)", &[SEND, POLL_ALL, SUBSCRIBE, FIRST, THIRD, FIRST]);
    for (second, kind) in [("[3 30]", "invalid poll-skip"), ("[0 10]", "invalid nonmonotonic-poll")] {
        let polls = |log: &str| {
            format!("1 ok txn [[:poll {{:a [[0 10]]}}] [:poll {{:a [{second}]}}]] :rebalance-log [{{:keys [{log}]}}]")
        };
        expect(kind, &[SEND, POLL_ALL, SUBSCRIBE, &polls(":b")]);
        expect("valid", &[SEND, POLL_ALL, SUBSCRIBE, &polls(":a")]);
    }
}

#[test]
fn a_history_without_records_is_unknown() {
    expect("unknown", &[ASSIGN]);
}
