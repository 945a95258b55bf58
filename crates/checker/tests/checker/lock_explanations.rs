//! Tests of the explanations for locks that failed.

use rashomon_checker::models::{FencedMutex, HistoryModel, Mutex, OwnedMutex, ReentrantFencedMutex, check_history};
use rashomon_checker::{Kind, Options, Used, Witness};
use rashomon_history::{Operation, parse_history};

use crate::histories::{events, positions};

/// Builds a recorded history from [`events`] `process type f token`, one millisecond apart, on one lock. The owner is the
/// process.
fn recorded(lines: &str) -> Vec<Operation> {
    let mut text = String::new();
    for (index, line) in events(lines).iter().enumerate() {
        let fields: Vec<&str> = line.split(' ').collect();
        let token = fields.get(3).filter(|_| fields[1] != "invoke");
        let token = token.map_or(String::new(), |token| format!(r#","token":{token}"#));
        let process = fields[0];
        let kind = fields[1];
        let f = fields[2];
        let time = index * 1_000_000;
        text += &format!(r#"{{"time":{time},"process":{process},"type":"{kind}","f":"{f}","key":"l"{token}}}"#);
        text.push('\n');
    }
    parse_history("history.jsonl".as_ref(), text.as_bytes()).expect("a sound history").into_operations()
}

fn witness<M: HistoryModel>(model: &M, lines: &str) -> Witness {
    let report = check_history(model, &recorded(lines), &Options::default()).expect("operations of a lock");
    assert_eq!(report.algorithm, Used::Fast);
    let witness = report.verdict.witness().unwrap_or_else(|| panic!("{report:#?}")).clone();
    assert!(witness.is_minimal, "{witness:#?}");
    witness
}

#[test]
fn two_holders_at_once_are_reported_by_their_acquires() {
    let witness = witness(&OwnedMutex, "1 acquire; 2 acquire; 1 release; 2 release");
    assert_eq!((witness.kind, positions(&witness)), (Kind::DoubleGrant, vec![0, 1]));
    assert_eq!(
        witness.explanation,
        "process 1 acquired l for 1 by 0.001 s and released it only from 0.004 s on; process 2 acquired l for 2 by 0.003 \
         s and released it only from 0.006 s on. So at 0.003 s they held two owners at once."
    );
}

#[test]
fn a_failed_acquire_has_no_effect_and_a_timed_out_release_may_have_one() {
    let lines = "1 acquire
         2 invoke acquire
         2 fail acquire
         1 invoke release
         1 info release
         2 acquire";
    assert!(check_history(&OwnedMutex, &recorded(lines), &Options::default()).unwrap().verdict.is_valid());
    assert_eq!(witness(&OwnedMutex, "1 acquire; 2 acquire").kind, Kind::DoubleGrant);
}

#[test]
fn a_foreign_release_is_invalid_only_if_the_lock_has_owners() {
    let lines = "1 acquire; 2 release";
    assert!(check_history(&Mutex, &recorded(lines), &Options::default()).unwrap().verdict.is_valid());
    let witness = witness(&OwnedMutex, lines);
    assert_eq!((witness.kind, positions(&witness)), (Kind::ForeignRelease, vec![1]));
    assert!(witness.explanation.contains("had nothing left to release"), "{}", witness.explanation);
}

#[test]
fn tokens_grow_with_the_holds() {
    let lines = "1 acquire 7; 1 release; 2 acquire 7; 2 release";
    assert_eq!(witness(&FencedMutex, lines).kind, Kind::TokenReused);
    let smaller = witness(&FencedMutex, &lines.replacen("acquire 7", "acquire 8", 1));
    assert_eq!((smaller.kind, positions(&smaller)), (Kind::TokenNotMonotone, vec![0, 1, 2]));
    assert!(smaller.explanation.contains("the later hold has the smaller token"), "{}", smaller.explanation);
    let report =
        check_history(&FencedMutex, &recorded(&lines.replacen("acquire 7", "acquire 6", 1)), &Options::default());
    assert!(report.unwrap().verdict.is_valid());
}

#[test]
fn a_token_stays_as_long_as_the_hold() {
    let witness = witness(&ReentrantFencedMutex { limit: 2 }, "1 acquire 3; 1 acquire 4");
    assert_eq!((witness.kind, positions(&witness)), (Kind::TokenChanged, vec![0, 1]));
}

#[test]
fn a_lock_without_owners_has_one_holder() {
    let witness = witness(&Mutex, "1 acquire; 2 acquire");
    assert_eq!((witness.kind, positions(&witness)), (Kind::DoubleGrant, vec![0, 1]));
}
