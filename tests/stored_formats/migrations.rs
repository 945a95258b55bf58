//! The migrations of keys that are too rare for the files in `releases/`.

use std::collections::BTreeSet;

use rashomon::VerdictFile;
use rashomon_campaign::parse_known;
use rashomon_store::format;
use rashomon_verdict::Signature;
use serde_json::{Value, json};

use crate::read_json;
use crate::releases::files;

fn upgraded_plan(mut plan: Value) -> Value {
    plan["plan_version"] = 3.into();
    format::PLAN.parse(plan.to_string().as_bytes()).unwrap()
}

#[test]
fn the_only_place_of_a_hold_becomes_a_list() {
    for (sites, function, place) in [
        ("call", Value::Null, json!({ "call": 7 })),
        ("lock", Value::Null, json!({ "offset": 7 })),
        ("lock", 5.into(), json!({ "function": { "name": "#5", "index": 7 } })),
    ] {
        let hold = json!({ "sites": sites, "max_us": 9, "seed": 1, "place": 7, "function": function });
        let plan = upgraded_plan(json!({ "schedule": [{ "fault": { "hold": hold } }] }));
        let expected = json!({ "sites": sites, "max_us": 9, "seed": 1, "places": [place] });
        assert_eq!(plan["schedule"][0]["fault"]["hold"], expected);
    }
}

#[test]
fn renamed_keys_of_plans_keep_their_values() {
    let plan = upgraded_plan(json!({ "most_keys": 2, "script": { "clients": [{ "home": 3, "patience_ms": 50 }] } }));
    assert_eq!(plan["max_keys"], 2);
    assert_eq!(plan["script"]["clients"], json!([{ "node": 3, "timeout_ms": 50 }]));
}

#[test]
fn a_cancelled_fault_still_never_begins() {
    let plan = upgraded_plan(json!({ "schedule": [{ "when": { "is_cancelled": true } }, { "at_ms": 5 }] }));
    assert_eq!(plan["schedule"], json!([{ "at_ms": 5 }]));
}

#[test]
fn only_the_first_kept_tests_of_deletions_keep_small_values() {
    let header = "# A regression test. Run it with `rashomon test FILE`.\n";
    let plan = "[plan]\nworkload = 'delete'\nsettings = { value_bytes = '2000' }";
    for (text, bytes) in
        [(format!("{header}{plan}"), "0"), (format!("{header}seed = 1\n{plan}"), "2000"), (plan.into(), "2000")]
    {
        assert_eq!(format::parse_regression_test(&text).unwrap()["plan"]["settings"]["value_bytes"], bytes, "{text}");
    }
}

#[test]
fn an_edited_test_does_not_become_measured() {
    let text = "seed = 1\nmeasured_plan = 'other'\n[plan]\nfaults = { storms = {} }";
    assert_eq!(format::parse_regression_test(text).unwrap()["measured_plan"], "other");
}

#[test]
fn failed_guards_bisections_and_restarts_stay_in_a_verdict() {
    let mut saved = read_json(&files("797c4598", "verdict.json")[0]);
    saved["guards"] = json!([
        { "name": "the cluster recovered", "held": false, "detail": "n1 is down" },
        { "name": "a write succeeded", "held": false, "detail": "0 of 3", "coverage": true },
    ]);
    saved["bisection"] = json!({ "summary": "Doomed at 2 s.", "points": [{ "time_ns": 2, "failed": 3, "runs": 4 }] });
    saved["exits_and_restarts"] =
        json!([{ "kind": "restart-after-hang", "node": "n1", "description": "it hung", "count": 1, "times_ns": [5] }]);
    let verdict: VerdictFile = format::VERDICT.read(saved.to_string().as_bytes()).unwrap();
    let problems = Vec::from_iter(verdict.trust_problems.iter().map(ToString::to_string));
    assert_eq!(problems, ["the recovery was not confirmed: expected: the cluster recovered (n1 is down)"]);
    assert!(verdict.goals.len() == 1 && verdict.goals[0].prevents_pass());
    assert_eq!(verdict.remarks.last().unwrap().text, "Doomed at 2 s.\nFrom 2 ns on, 3 of 4 runs failed.");
    assert_eq!(verdict.exits_and_restarts[0].description, "it hung");
}

#[test]
fn a_block_for_a_whole_invariant_covers_its_kinds_of_failures() {
    for (block, signature, is_known) in [
        ("signature = 'invariant books'", "invariant books: order N is lost", true),
        ("signature = 'invariant books'", "invariant bookshelf: empty", false),
        ("signature = 'invariant books'\nexact = true", "invariant books: order N is lost", false),
        ("signature = 'set'", "set: lost elements", false),
    ] {
        let known = parse_known(&format!("[[known]]\n{block}\nlink = 'T-1'"), "known.toml").unwrap();
        let link = known.link(&Signature::new(signature), None, &BTreeSet::new());
        assert_eq!(link.is_some(), is_known, "{block}: {signature}");
    }
}
