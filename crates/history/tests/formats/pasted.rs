//! Histories as people paste them into a file.

use crate::{described, error_message, operations};

const EDN: &str = "\
{:process 0, :type :invoke, :f :write, :value 1}
{:process 0, :type :ok, :f :write, :value 1}
{:process 1, :type :invoke, :f :read, :value nil}
{:process 1, :type :ok, :f :read, :value 1}
";

const OWN: &str = r#"{"time":1,"process":0,"type":"invoke","f":"write","key":"x","value":1}
{"time":2,"process":0,"type":"ok","f":"write","key":"x","value":1}
{"time":3,"process":1,"type":"invoke","f":"read","key":"x"}
{"time":4,"process":1,"type":"ok","f":"read","key":"x","value":1}
"#;

const TEXT: &str = "0 :invoke :write 1\n0 :ok :write 1\n1 :invoke :read nil\n1 :ok :read 1\n";

fn array() -> String {
    format!("[{}]", OWN.trim().replace('\n', ","))
}

#[test]
fn a_web_page_may_indent_operations_with_non_breaking_spaces() {
    let indented = String::from_iter(TEXT.lines().map(|line| format!("\u{a0}{line}\n")));
    assert_eq!(operations(&indented), operations(TEXT));
}

#[test]
fn text_around_a_history_is_skipped() {
    let events = array();
    for text in [
        format!("'[{EDN}]"),
        format!("'({EDN})\n"),
        format!("(def h [{EDN}])"),
        format!("(def h\n  \"What the clients saw.\"\n  '[{EDN}])\n(check h)"),
        format!("{{:valid? false, :history [{EDN}]}}"),
        format!("```\n{EDN}```\n"),
        format!("```clojure\n[{EDN}]\n```\nIs this a bug?\n"),
        format!("```json\n{OWN}```\n"),
        format!("\n```\n{TEXT}```"),
        format!(r#"{{"history":{events}}}"#),
        format!(r#"{{"name": "run {{1}}", "nodes": ["n1"], "history" : {events}, "valid": false}}"#),
        format!("```json\n{{\"History\": {events}}}\n```"),
    ] {
        assert_eq!(described(&operations(&text)), ["write x = 1: ok", "read x: 1"], "{text}");
    }
}

#[test]
fn events_behind_the_first_block_are_not_lost() {
    let events = array();
    for text in [
        format!("```\n{EDN}```\nand then\n```\n{EDN}```\n"),
        format!("```json\n{OWN}```\n\n```json\n{OWN}```\n"),
        format!("```\n{TEXT}```\n```\n{TEXT}```"),
        format!("(def a [{EDN}])\n(def b [{EDN}])"),
        format!(r#"{{"history":{events},"more":{events}}}"#),
    ] {
        assert!(error_message(&text).contains("put all events into one"), "{text}");
    }
}

#[test]
fn numbers_that_would_be_rounded_are_rejected() {
    let long = |text: &str| text.replace(r#""value":1"#, r#""value":100000000000000000000001"#);
    for text in [long(OWN), long(&array()), long(&format!("```\n{OWN}```"))] {
        assert!(error_message(&text).contains("100000000000000000000001 has more than 64 bits"), "{text}");
    }
}

#[test]
fn names_may_begin_with_a_capital_letter() {
    let mut capital = OWN.replace("\"invoke\"", "\"Invoke\"").replace("\"read\"", "\"Read\"");
    for (name, other) in
        [("time", "Time"), ("process", "Process"), ("type", "Type"), ("f", "F"), ("key", "Key"), ("value", "Value")]
    {
        capital = capital.replace(&format!("\"{name}\":"), &format!("\"{other}\":"));
    }
    assert_eq!(described(&operations(&capital)), ["write x = 1: ok", "read x: 1"]);
    let wrapped = format!(r#"{{"history":[{}]}}"#, capital.trim().replace('\n', ","));
    assert_eq!(described(&operations(&wrapped)), ["write x = 1: ok", "read x: 1"]);
}

#[test]
fn lines_are_counted_from_the_start_of_the_file() {
    let wrong = |text: &str| text.replace(":write, :value 1}\n", ":wrote, :value 1}\n");
    assert!(error_message(&wrong(&format!("```\n{EDN}```\n"))).starts_with("h:2: the call is wrote"));
    assert!(error_message(&wrong(&format!("(def h\n  [\n{EDN}])"))).starts_with("h:3: the call is wrote"));
    assert!(error_message(&format!("```\n{}```\n", OWN.replace("read", "reed"))).starts_with("h:4: "));
    assert!(error_message(&format!("(def h [{EDN}")).contains("never closed"));
}
