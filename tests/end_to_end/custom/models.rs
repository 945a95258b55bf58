//! `rashomon check --model-command`.

use std::fs;

use rashomon_testing::{external_data, histories};
use serde_json::Value;

use crate::rashomon::{CommandOutput, Finish, rashomon};

const REGISTER: &str = "python3 examples/models/register.py";

fn results(output: &CommandOutput) -> Vec<Value> {
    output.stdout.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// Checks consecutive operations, each as `f value result`, against a model with this body. The result `?` is unknown.
fn check(body: &str, operations: &[&str]) -> Value {
    let folder = tempfile::tempdir().unwrap();
    let head = "import os, random, sys, time, rashomon\ncalls = 0\n@rashomon.model(initial=0)\ndef step(state, op):";
    let program = format!("{head}\n    global calls\n    {}\nrashomon.main()", body.replace('\n', "\n    "));
    fs::write(folder.path().join("model.py"), program).unwrap();
    let events = operations.iter().enumerate().map(|(index, operation)| {
        let [f, value, result] = Vec::from_iter(operation.split(' '))[..] else { panic!("{operation}") };
        let custom = if f == "get" { "read" } else { "write" };
        let call =
            format!(r#""time":{index},"process":{index},"f":"{f}","key":"k","value":{value},"custom":"{custom}""#);
        let outcome = if result == "?" { r#""info""#.into() } else { format!(r#""ok","result":{result}"#) };
        format!("{{{call},\"type\":\"invoke\"}}\n{{{call},\"type\":{outcome}}}\n")
    });
    fs::write(folder.path().join("history.jsonl"), events.collect::<String>()).unwrap();
    let mut command = rashomon(&["check", "--json", "--model-command", "python3 model.py", "history.jsonl"]);
    results(&command.current_dir(folder.path()).finish()).remove(0)
}

const SET_AND_GET: &str = "if op.f == 'set': return op.value\nop.expect(state)\nreturn state";
const VALID: [&str; 4] = ["set 1 null", "get null 1", "set 2 null", "get null 2"];

#[test]
fn a_register_in_python_agrees_with_porcupine() {
    let Some(folder) = external_data("porcupine") else { return };
    let text = fs::read_to_string(histories("porcupine.tsv")).unwrap();
    let rows = text.lines().skip(1).map(|line| Vec::from_iter(line.split('\t')));
    // `make bench` checks all of them.
    let rows =
        Vec::from_iter(rows.filter(|row| row[0].starts_with("jepsen/etcd_00") || row[0].ends_with("c10-bad.txt")));
    assert!(rows.iter().any(|row| row[1] == "valid") && rows.iter().any(|row| row[1] == "invalid"));
    let mut command = rashomon(&["check", "--json", "--model-command", REGISTER]);
    let results = results(&command.args(rows.iter().map(|row| folder.join(row[0]))).finish());
    assert_eq!(Vec::from_iter(results.iter().map(|it| &it["verdict"])), Vec::from_iter(rows.iter().map(|row| row[1])));
}

#[test]
fn the_witness_has_only_the_operations_that_lead_to_the_state() {
    assert_eq!(check(SET_AND_GET, &VALID)["verdict"], "valid");
    let result = check(SET_AND_GET, &[&VALID[..], &["set 3 null", "get null 3", "get null 2", "set 4 null"]].concat());
    assert_eq!(result["summary"], "k: get returned 2 instead of 3");
    let witness = result["witness"].as_array().unwrap().iter().map(|operation| operation["index"].as_u64().unwrap());
    assert_eq!(Vec::from_iter(witness), [8, 12], "{result}");
}

#[test]
fn operations_of_jepsen_with_any_name_reach_the_model() {
    let folder = tempfile::tempdir().unwrap();
    let history = folder.path().join("history.edn");
    let mut command = rashomon(&["check", "--call", "reserve=custom,list=custom-read", "--independent-keys", "yes"]);
    command.args(["--model-command", "python3 examples/booking/booking.py"]).arg(&history);
    for (second, code, summary) in [("false", 0, "valid"), ("true", 1, "7: seat 3 was sold to bob while ann held it")] {
        let events = [
            ("reserve", "{:seat 3, :customer :ann}", "true"),
            ("reserve", "{:seat 3, :customer :bob}", second),
            ("list", "nil", "{3 :ann}"),
        ]
        .map(|(f, value, result)| {
            format!("{{:process 0, :type :invoke, :f :{f}, :value [7 {value}]}}\n{{:process 0, :type :ok, :f :{f}, :value [7 {result}]}}\n")
        });
        fs::write(&history, events.concat()).unwrap();
        command.finish().expect_printed(code, &[summary]);
    }
}

#[test]
fn a_model_that_mishandles_unknown_outcomes_is_noticed() {
    let history = ["set 1 true", "set 2 ?", "get null 2"];
    assert_eq!(check(SET_AND_GET, &history)["verdict"], "valid");
    for (mistake, reason) in [
        ("raise rashomon.Illegal()", "rejects an operation with an unknown outcome"),
        ("return state", "did not apply a set with an unknown outcome"),
        ("return None", "did not apply a set with an unknown outcome"),
    ] {
        let body = format!("if op.outcome == 'info': {mistake}\n{SET_AND_GET}");
        expect_unknown(&check(&body, &history), reason);
        expect_unknown(&check(&body, &["set 2 ?", "get null 2", "set 1 true"]), reason);
        assert_eq!(check(&body, &history[1..])["verdict"], "unknown");
        // This timeout is too late to explain the violation.
        assert_eq!(check(&body, &["set 1 true", "get null 0", "set 0 ?"])["verdict"], "invalid");
    }
}

#[test]
fn a_create_whose_id_never_arrived_does_not_hide_a_loss() {
    let create = "ids = state or [0]\nif op.f == 'add': return ids + [op.result] if op.outcome == 'ok' else state";
    for (expectation, read, verdict) in [
        ("op.value in ids", "get 9 false", "invalid"),
        ("sorted({*ids[1:], *op.result})", "get null [7,8]", "invalid"),
        ("op.value in ids[-2:]", "get 7 false", "unknown"),
        ("ids[1:]", "get null [7,8,9]", "unknown"),
        ("len(ids[1:])", "get null 3", "unknown"),
    ] {
        let body = format!("{create}\nop.expect({expectation})\nreturn state");
        assert_eq!(check(&body, &["add null 7", "add null ?", "add null 9", read])["verdict"], verdict, "{read}");
    }
}

#[track_caller]
fn expect_unknown(result: &Value, reason: &str) {
    assert!(result["verdict"] == "unknown" && result["reason"].to_string().contains(reason), "{result}");
}

#[test]
fn a_model_that_forgets_a_write_gives_unknown() {
    // The package can't notice these, so they stand for programs in any language.
    for state in ["None", "state", "0"] {
        let body = format!("if op.f in ('put', 'increment'): return {state}\n{SET_AND_GET}");
        expect_unknown(&check(&body, &["set 1 null", "put 2 null", "get null 2"]), "no state after the write put");
        expect_unknown(&check(&body, &["increment null null", "get null 1"]), "no state after the write increment");
    }
}

#[test]
fn writes_that_rightly_store_nothing_hide_no_violation() {
    let body = format!(
        "if op.f == 'delete': return None\nif op.f == 'release': return 0\nif op.f == 'compact': return state\n{SET_AND_GET}"
    );
    for history in [
        ["set 1 null", "delete null null", "delete null ?", "get null 1"],
        ["set 1 null", "release 1 null", "release 1 ?", "get null 1"],
        ["set 1 null", "compact null null", "compact null ?", "get null 0"],
    ] {
        let result = check(&body, &history);
        assert_eq!(result["verdict"], "invalid", "{result}");
    }
}

#[test]
fn a_model_that_forgets_to_return_its_state_gives_unknown() {
    let history = ["set 1 null", "get null 1", "get null 1"];
    for body in [
        "if op.f == 'set': return op.value\nop.expect(state)",
        "if op.f == 'set': state = op.value\nelse: op.expect(state); return state",
        // As a program in another language would respond.
        "if op.f == 'set': return op.value\nop.expect(state)\nreturn None",
    ] {
        let result = check(body, &history);
        assert!(result["verdict"] == "unknown" && result["reason"].to_string().contains(" no state "), "{result}");
    }
    let with_delete = format!("if op.f == 'delete': return None\n{SET_AND_GET}");
    assert_eq!(check(&with_delete, &["set 1 null", "delete null null", "get null null"])["verdict"], "valid");
}

#[test]
fn values_reach_the_model_unchanged() {
    let sum = "if op.f == 'add': return state + op.value\nop.expect(state)\nreturn state";
    assert_eq!(check(sum, &["add 22.58 null", "add 10.01 null", "get null 32.589999999999996"])["verdict"], "valid");
    assert_eq!(check(SET_AND_GET, &["set [1] null", "get null [true]"])["verdict"], "invalid");
    assert_eq!(check(SET_AND_GET, &["set 1 null", "get null 1", "set 1 null"])["verdict"], "valid");
    let reason = &check(&format!("if state: return 2 ** 70\n{SET_AND_GET}"), &VALID)["reason"];
    assert!(reason.as_str().unwrap().contains("has more than 64 bits"), "{reason}");
}

#[test]
fn a_read_rules_out_possible_states() {
    let may_ignore = "if op.f == 'set': yield op.value\nelse: op.expect(state)\nreturn state";
    assert_eq!(check(may_ignore, &["set 1 null", "get null 0", "set 2 null", "get null 2"])["verdict"], "valid");
    assert_eq!(check(may_ignore, &["set 1 null", "get null 0", "get null 1"])["verdict"], "invalid");
}

#[test]
fn a_model_that_fails_gives_unknown_with_the_request_and_its_errors() {
    let in_step = r#"the request was {"type":"step","#;
    let cases: [(&str, &[&str]); 7] = [
        ("if state == 2: {}['seat']", &["exited without a response", in_step, "line 6, in step", "KeyError: 'seat'"]),
        ("if state == 2: print('waiting'); time.sleep(99)", &["did not respond within 10 s", in_step, "| waiting"]),
        ("if state == 2: os.write(3, b'garbage\\n')", &["printed `garbage", in_step]),
        ("if op.f == 'get': op.expect(state); return random.random()", &["not deterministic"]),
        ("calls += 1\nif calls == 1 and op.f == 'get': return 9", &["is not deterministic", in_step]),
        ("if state == 2: return {3: 'a'}", &["only strings as keys"]),
        ("return state", &["has accepted every result in every state"]),
    ];
    std::thread::scope(|scope| {
        for (mistake, texts) in cases {
            scope.spawn(move || {
                let result = check(&format!("{mistake}\n{SET_AND_GET}"), &VALID);
                let reason = result["reason"].as_str().unwrap();
                assert!(result["verdict"] == "unknown" && texts.iter().all(|text| reason.contains(text)), "{result}");
            });
        }
    });
}
