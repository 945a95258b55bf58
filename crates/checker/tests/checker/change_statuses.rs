//! What became of a change that a result lacks: a lost write is another bug than a node that is behind.

use rashomon_checker::models::{Mutex, Queue, check_append, check_history, check_register, check_set};
use rashomon_checker::{ChangeStatus, Kind, Options, Report};
use rashomon_history::{Outcome, Returned};

use crate::histories::{positions, recorded, witness};

/// Two writes at n1, and a read of the old value at n2.
const OLD: &str = "1 write x 1; 1 write x 2; 2 read x 1;";

fn register(lines: &str) -> Report {
    check_register(&recorded(lines), &Options::default()).unwrap()
}

/// Expects this kind, this status and this sentence.
fn expect(report: &Report, kind: Kind, status: Option<ChangeStatus>, summary: &str) {
    let witness = witness(report);
    assert_eq!((witness.kind, witness.missing.map(|missing| missing.status)), (kind, status), "{witness:#?}");
    assert_eq!(witness.summary, summary);
}

const STALE: &str = "a client read 1 from x, although 2 had replaced it 1.00 ms earlier";

#[test]
fn a_value_that_others_still_see_was_missing_at_one_node() {
    let report = register(&format!("{OLD} 1 invoke read x\n1 ok read x 2"));
    expect(&report, Kind::StaleRead, Some(ChangeStatus::Behind), STALE);
}

#[test]
fn without_further_operations_the_status_of_a_value_is_unknown() {
    expect(&register(OLD), Kind::StaleRead, Some(ChangeStatus::Unknown), STALE);
}

#[test]
fn a_value_is_lost_if_the_old_one_was_replaced_again() {
    let report = register(&format!("{OLD} 1 invoke cas x [1,3]\n1 ok cas x [1,3]"));
    let summary = "the value 2 of x was acknowledged, but lost: a later read returned 1";
    expect(&report, Kind::LostWrite, Some(ChangeStatus::Lost), summary);
}

#[test]
fn a_single_node_that_forgets_a_value_has_lost_it() {
    let report = register(&OLD.replace("2 read", "1 read"));
    assert_eq!(witness(&report).kind, Kind::LostWrite);
}

#[test]
fn further_reads_of_the_old_value_do_not_show_that_a_compare_and_set_has_survived() {
    let report = register("1 write x 1; 1 cas x [1,2]; 1 read x 1; 1 read x 1");
    let summary = "the value 2 of x was acknowledged, but lost: a later read returned 1";
    expect(&report, Kind::LostWrite, Some(ChangeStatus::Lost), summary);
}

#[test]
fn a_value_is_lost_if_no_node_has_it_at_the_end() {
    let end = |node: u8, observed: u8| {
        format!("{node} invoke read x null,\"final\":true\n{node} ok read x {observed},\"final\":true\n")
    };
    let lost = register(&format!("{OLD}{}{}", end(1, 1), end(2, 1)));
    assert_eq!(witness(&lost).kind, Kind::LostWrite);
    let behind = register(&format!("{OLD}{}{}", end(1, 2), end(2, 1)));
    assert_eq!(witness(&behind).kind, Kind::StaleRead);
}

#[test]
fn a_write_that_a_concurrent_compare_and_set_ignored_is_a_lost_update() {
    let report = register(
        "1 write x 1
         1 invoke cas x [1,2]
         2 write x 3
         1 ok cas x [1,2]
         1 read x 2
         1 cas x [2,4]",
    );
    let summary = "the write of 3 to x was acknowledged, but lost: at the same time, a client replaced 1 by 2";
    expect(&report, Kind::LostUpdate, Some(ChangeStatus::Lost), summary);
}

#[test]
fn two_reads_that_contradict_each_other_blame_neither() {
    let report = register(
        "1 invoke write x 1
         2 invoke write x 2
         1 ok write x 1
         2 ok write x 2
         3 read x 2
         4 read x 1",
    );
    expect(
        &report,
        Kind::StaleRead,
        None,
        "the value of x went back from 2 to 1, although no client wrote 1 in between",
    );
}

#[test]
fn an_element_that_comes_back_was_missing_at_one_node() {
    let lines = "1 append l 7; 2 read l []";
    let lost = check_append(&recorded(lines), &Options::default()).unwrap();
    let summary = "element 7 of l was acknowledged, but lost: no later read returned it";
    expect(&lost, Kind::LostWrite, Some(ChangeStatus::Lost), summary);
    let behind = check_append(&recorded(&format!("{lines}\n1 invoke read l\n1 ok read l [7]")), &Options::default());
    let summary = "a client read l without 7, which had been appended 1.00 ms earlier";
    expect(&behind.unwrap(), Kind::StaleRead, Some(ChangeStatus::Behind), summary);
}

#[test]
fn an_element_that_another_node_has_at_the_end_is_not_lost() {
    let history = recorded(
        "1 add s 7
         1 invoke read s null,\"final\":true
         1 ok read s [7],\"final\":true
         2 invoke read s null,\"final\":true
         2 ok read s [],\"final\":true",
    );
    let report = check_set(&history, &Options::default()).unwrap();
    assert_eq!(witness(&report).kind, Kind::StaleRead);
    let damage = witness(&report).damage.as_ref().map(ToString::to_string);
    assert_eq!(damage.as_deref(), Some("1 of 2 reads lacked acknowledged elements"));
}

#[test]
fn an_element_whose_addition_failed_is_not_missing_from_reads() {
    let history = recorded(
        "1 invoke add s 6
         1 fail add s 6
         1 add s 7
         2 read s []
         2 read s [7]",
    );
    let report = check_set(&history, &Options::default()).unwrap();
    let damage = witness(&report).damage.as_ref().map(ToString::to_string);
    assert_eq!(damage.as_deref(), Some("1 of 2 reads lacked acknowledged elements"));
}

#[test]
fn of_several_lost_values_the_one_in_the_proof_is_named() {
    let report = register("1 write x 1; 1 write x 2; 1 write x 3; 1 read x null");
    let shown = positions(witness(&report))[0] + 1;
    let summary = format!("the value {shown} of x was acknowledged, but lost: a later read returned nil");
    expect(&report, Kind::LostWrite, Some(ChangeStatus::Lost), &summary);
}

#[test]
fn a_compare_and_set_may_be_the_first_to_show_a_loss() {
    let report = register("1 write x 1; 1 write x 2; 1 cas x [1,3]");
    let summary = "the value 2 of x was acknowledged, but lost: a later compare-and-set found 1";
    expect(&report, Kind::LostWrite, Some(ChangeStatus::Lost), summary);
}

#[test]
fn a_value_that_is_dequeued_late_is_not_lost() {
    let history = recorded("1 enqueue q 1; 2 dequeue q null; 2 dequeue q 1");
    let report = check_history(&Queue::Fifo, &history, &Options::default()).unwrap();
    expect(&report, Kind::MissingChange, None, "a result lacks an earlier change");
}

#[test]
fn an_add_that_returns_false_has_added_nothing_and_read_no_value() {
    let mut history = recorded("1 add s 7; 2 read s []");
    history[0].outcome = Outcome::Ok(Returned::Flag(false));
    let report = check_set(&history, &Options::default()).unwrap();
    assert_eq!(witness(&report).summary, "an add returned false, as if s had 7, which the other operations rule out");
    assert_eq!(witness(&report).damage, None);
}

#[test]
fn one_client_is_not_called_two_clients() {
    let history = recorded("1 add s 1; 2 invoke add s 2; 3 invoke add s 3; 1 read s [1,2]; 1 read s [1,3]");
    let reads = check_set(&history, &Options::default()).unwrap();
    let holds = check_history(&Mutex, &recorded("1 acquire l; 1 acquire l"), &Options::default()).unwrap();
    for report in [reads, holds] {
        assert!(!witness(&report).summary.contains("clients"), "{report:#?}");
    }
}
