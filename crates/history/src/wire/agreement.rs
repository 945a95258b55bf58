//! Tests that the fast reader of lines returns the same as the slow one, or nothing.

use std::path::Path;

use super::*;
use crate::key::Names;
use crate::read::{Format, ReadOptions};
use crate::{Call, ClientEvent, ClientEventKind, Event, MicroOp, Outcome, ProcessId, Returned, Time, Value};

struct TestRng(u64);

impl TestRng {
    fn below(&mut self, max: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) as usize % max
    }

    fn one<'a>(&mut self, candidates: &[&'a str]) -> &'a str {
        candidates[self.below(candidates.len())]
    }

    /// Returns the first element in most cases, and sometimes a random one.
    fn first<'a>(&mut self, candidates: &[&'a str]) -> &'a str {
        if self.below(30) == 0 { self.one(candidates) } else { candidates[0] }
    }

    fn scalar(&mut self) -> &'static str {
        if self.below(12) == 0 { self.one(&SCALARS) } else { self.one(&SCALARS[..8]) }
    }
}

/// The fast reader accepts the first eight.
const SCALARS: [&str; 20] = [
    "null",
    "0",
    "7",
    "-3",
    "123456789012345678",
    "\"a\"",
    "\"a b\"",
    "\"x]\"",
    "1234567890123456789",
    "-0",
    "01",
    "1.5",
    "1e3",
    "\"\"",
    "\"\\n\"",
    "\"\\u00e9\"",
    "\"é\"",
    "true",
    "9223372036854775808",
    "{}",
];

const CALLS: [&str; 15] = [
    "read", "write", "cas", "append", "add", "txn", "drain", "dequeue", "push", "pop", "delete", "contains", "send",
    "txn", "unknown",
];

fn value(dice: &mut TestRng, f: &str) -> String {
    let shape = match f {
        _ if dice.below(12) == 0 => dice.below(4),
        "txn" => 3,
        "cas" => 1,
        "read" => dice.below(3),
        _ => 0,
    };
    match shape {
        0 => dice.scalar().into(),
        1 => format!("[{}, {}]", dice.scalar(), dice.scalar()),
        2 => format!("[{}]", dice.scalar()),
        _ => {
            let steps: Vec<String> = (0..dice.below(4))
                .map(|_| {
                    let f = if dice.below(9) == 0 { dice.one(&[":r", "zap"]) } else { dice.one(&["r", "w", "append"]) };
                    let observed = if f == "r" && dice.below(2) == 0 {
                        format!("[{},{}]", dice.scalar(), dice.scalar())
                    } else {
                        dice.scalar().into()
                    };
                    let key = dice.first(&["1", "-1", "\"k\"", "null", "1.5"]);
                    format!("[\"{f}\",{key},{observed}]")
                })
                .collect();
            format!("[{}]", steps.join(","))
        }
    }
}

/// A line that is valid in most cases.
fn line(dice: &mut TestRng) -> String {
    let f = dice.one(&CALLS);
    let mut fields = vec![
        format!("\"time\":{}", dice.first(&["5", "-1", "1.0"])),
        format!("\"process\":{}", dice.first(&["3", "\"nemesis\"", "-1"])),
        format!(
            "\"type\":\"{}\"",
            if dice.below(40) == 0 { "okay" } else { dice.one(&["invoke", "ok", "fail", "info"]) }
        ),
        format!("\"f\":\"{f}\""),
    ];
    for (name, odds) in [("index", 2), ("value", 9), ("key", 8), ("swapped", 2), ("current", 2), ("error", 2)] {
        if dice.below(10) < odds {
            let text = match name {
                "index" => dice.first(&["0", "17", "null"]).into(),
                "value" => value(dice, f),
                "key" => dice.first(&["\"k\"", "12", "null", "-4", "007", "[1]"]).into(),
                "swapped" => dice.first(&["true", "false", "null"]).into(),
                "current" => dice.scalar().into(),
                _ => dice.first(&["\"timeout\"", "\"\\\"\"", "7"]).into(),
            };
            fields.push(format!("\"{name}\":{text}"));
        }
    }
    for other in
        ["\"node\":\"n1\"", "\"final\":true", "\"extra\":[1,{}]", "\"f\":\"read\"", "\"found\":true", "\"version\":3"]
    {
        if dice.below(40) == 0 {
            fields.push(other.into());
        }
    }
    for position in (1..fields.len()).rev() {
        let other = dice.below(position + 1);
        fields.swap(position, other);
    }
    let comma = dice.one(&[",", ",", ", ", ",\t"]);
    let mut line = format!("{{{}}}{}", fields.join(comma), dice.first(&["", " ", "\r", "x"]));
    if dice.below(8) == 0 {
        let at = dice.below(line.len());
        if line.is_char_boundary(at) {
            let broken = dice.one(&["", "[", "]", "\"", ",", "\\", "{", "}", "0", " ", "-"]);
            let rest: String = line[at..].chars().skip(1).collect();
            line = format!("{}{broken}{rest}", &line[..at]);
        }
    }
    line
}

/// The event as the slow reader returns it.
fn event(scanned: crate::wire::scan::Scanned, index: u64) -> Event {
    let (call, kind) = match scanned.kind {
        ScannedKind::Invoke(call) => (call, ClientEventKind::Invoke),
        ScannedKind::Complete(Some(call), outcome) => (call, ClientEventKind::Complete(outcome)),
        ScannedKind::Complete(None, Outcome::Ok(Returned::Txn(ops))) => {
            let requested = ops.iter().map(|op| match op {
                MicroOp::Read { key, .. } => MicroOp::Read { key: key.clone(), observed: None },
                other => other.clone(),
            });
            (Call::Txn { ops: requested.collect() }, ClientEventKind::Complete(Outcome::Ok(Returned::Txn(ops))))
        }
        ScannedKind::Complete(None, other) => panic!("{other:?} does not repeat its call"),
    };
    let index = scanned.index.unwrap_or(index);
    Event::Client(ClientEvent {
        index,
        time: scanned.time,
        process: scanned.process,
        node: scanned.node,
        is_final: scanned.is_final,
        call,
        kind,
    })
}

#[test]
fn both_readers_agree_on_random_lines() {
    let mut dice = TestRng(1);
    let mut names = Names::default();
    let mut scanner = Scanner::default();
    let mut fast = 0;
    let mut sound = 0;
    let mut unsound = 0;
    for _ in 0..240_000 {
        let line = line(&mut dice);
        let slow = read_line(&line, 9);
        let scanned = scanner.scan(line.as_bytes(), &mut names);
        match (scanned, slow) {
            (Some(scanned), slow) => {
                assert_eq!(Ok(event(scanned, 9)), slow, "{line}");
                fast += 1;
            }
            (None, Ok(_)) => sound += 1,
            (None, Err(_)) => unsound += 1,
        }
    }
    eprintln!("{fast} fast, {sound} slow, {unsound} refused");
    assert!(fast > 20_000 && sound > 20_000 && unsound > 20_000, "{fast} fast, {sound} slow, {unsound} refused");
}

#[test]
fn recorded_lines_use_the_fast_reader() {
    let key = crate::Key::from("k");
    let txn = |observed| Call::Txn {
        ops: vec![
            MicroOp::Read { key: "k".into(), observed },
            MicroOp::Append { key: "l".into(), value: 1.into() },
            MicroOp::Write { key: "m".into(), value: "text".into() },
        ],
    };
    let Call::Txn { ops: observed } = txn(Some(crate::ReadValue::List(vec![1.into(), Value::Nil]))) else {
        unreachable!()
    };
    let cases = [
        (Call::Read { key: key.clone() }, Returned::Value(7.into())),
        (Call::Read { key: key.clone() }, Returned::List(vec![1.into(), "a".into()])),
        (Call::Write { key: key.clone(), value: Value::Nil }, Returned::Done),
        (
            Call::Cas { key: key.clone(), from: 1.into(), to: 2.into() },
            Returned::NotSwapped { current: Some(3.into()) },
        ),
        (Call::Append { key: key.clone(), value: (-1).into() }, Returned::Done),
        (Call::Enqueue { key: key.clone(), value: 1.into() }, Returned::Done),
        (Call::Drain { key }, Returned::List(vec![])),
        (txn(None), Returned::Txn(observed)),
    ];
    for (call, returned) in cases {
        let kinds = [Outcome::Ok(returned), Outcome::Fail("no".into()), Outcome::Info("timeout".into())];
        for kind in kinds.map(ClientEventKind::Complete).into_iter().chain([ClientEventKind::Invoke]) {
            let written = Event::Client(ClientEvent {
                index: 1,
                time: Time(2),
                process: ProcessId(3),
                node: Some("n1".into()),
                is_final: true,
                call: call.clone(),
                kind,
            });
            let mut line = Vec::new();
            write_line(&written, &mut line);
            let scanned = Scanner::default().scan(&line, &mut Names::default());
            let scanned = scanned.unwrap_or_else(|| panic!("{}", String::from_utf8_lossy(&line)));
            assert_eq!(event(scanned, 0), written);
        }
    }
}

#[test]
fn a_line_between_others_may_be_read_slowly() {
    let slow = r#"{"time":1,"process":0,"type":"invoke","f":"write","key":"a","value":"\u0061","extra":1}"#;
    let fast = r#"{"time":2,"process":0,"type":"ok","f":"write","key":"a","value":"a"}"#;
    let options = ReadOptions { format: Some(Format::Jsonl), ..ReadOptions::default() };
    let history = options.read_from(Path::new("h"), format!("{slow}\n{fast}\n").as_bytes()).unwrap();
    assert_eq!(history.operations()[0].outcome, Outcome::Ok(Returned::Done));
}
