//! Converts events to and from lines of JSON, with one flat object per line. `docs/reference/history.md` describes the fields.

#[cfg(test)]
mod agreement;
mod call;
mod completion;
mod cursor;
mod read;
mod scan;
mod write;

pub(crate) use read::{read_line, read_received};
pub(crate) use scan::{ScannedKind, Scanner};
pub(crate) use write::{result_json, write_line};

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        Call, ClientEvent, ClientEventKind, Event, FaultPhase, FaultTargets, Key, MicroOp, NemesisEvent, Outcome,
        ProcessId, ReadValue, Record, Returned, Time, Value,
    };

    fn client(call: Call, kind: ClientEventKind) -> Event {
        Event::Client(ClientEvent {
            index: 4,
            time: Time(12_345),
            process: ProcessId(3),
            node: Some("n1".into()),
            is_final: false,
            call,
            kind,
        })
    }

    fn round_trip(event: &Event) -> String {
        let mut line = Vec::new();
        write_line(event, &mut line);
        let text = String::from_utf8(line).unwrap();
        assert_eq!(&read_line(text.trim_end(), 0).unwrap(), event, "{text}");
        text
    }

    #[test]
    fn a_write_has_jepsens_field_names() {
        let event = client(Call::Write { key: "7".into(), value: 12.into() }, ClientEventKind::Invoke);
        let line = round_trip(&event);
        let expected =
            r#"{"index":4,"time":12345,"process":3,"type":"invoke","f":"write","key":"7","value":12,"node":"n1"}"#;
        assert_eq!(line.trim_end(), expected);
    }

    #[test]
    fn every_call_and_outcome_survives_a_round_trip() {
        let key = Key::from("k \"quoted\"\n");
        let from = Value::Nil;
        let to = Value::from("text");
        let complete = |returned| ClientEventKind::Complete(Outcome::Ok(returned));
        let events = [
            client(Call::Read { key: key.clone() }, ClientEventKind::Invoke),
            client(Call::Read { key: key.clone() }, complete(Returned::Value(Value::Nil))),
            client(Call::Read { key: key.clone() }, complete(Returned::Value(Value::Int(-4)))),
            client(Call::Read { key: key.clone() }, complete(Returned::List(vec![]))),
            client(Call::Read { key: key.clone() }, complete(Returned::List(vec![1.into(), "a".into()]))),
            client(Call::Append { key: key.clone(), value: 1.into() }, complete(Returned::Done)),
            client(
                Call::Add { key: key.clone(), value: 1.into() },
                ClientEventKind::Complete(Outcome::Fail("no".into())),
            ),
            client(Call::Delete { key: key.clone() }, ClientEventKind::Complete(Outcome::Info("timeout".into()))),
        ];
        for event in &events {
            round_trip(event);
        }
        for returned in [
            Returned::Swapped,
            Returned::NotSwapped { current: None },
            Returned::NotSwapped { current: Some(Value::Nil) },
            Returned::NotSwapped { current: Some(5.into()) },
        ] {
            let call = Call::Cas { key: key.clone(), from: from.clone(), to: to.clone() };
            round_trip(&client(call, complete(returned)));
        }
        round_trip(&Event::Nemesis(NemesisEvent {
            index: 0,
            time: Time(0),
            fault: 2,
            f: "partition".into(),
            phase: FaultPhase::Begin,
            detail: "n1 | n2".into(),
            targets: FaultTargets {
                nodes: vec!["n1".into(), "n2".into()],
                drops: [("n1".into(), vec!["n2".into()])].into(),
                clients: vec![3],
            },
        }));
    }

    #[test]
    fn every_call_of_the_other_objects_survives_a_round_trip() {
        let key = Key::from("k");
        let owner = Value::from("c1");
        let element = Value::Int(3);
        let read = |observed| MicroOp::Read { key: key.clone(), observed };
        let others = [
            MicroOp::Write { key: key.clone(), value: 1.into() },
            MicroOp::Append { key: key.clone(), value: "a".into() },
        ];
        let record = Record { key: key.clone(), offset: 7, value: element.clone() };
        let observed =
            [ReadValue::Value(Value::Nil), ReadValue::Value(4.into()), ReadValue::List(vec![1.into(), 2.into()])];
        let committed = observed.into_iter().map(|observed| read(Some(observed))).chain(others.clone()).collect();
        let requested = [read(None), read(None), read(None)].into_iter().chain(others).collect();
        let completed = [
            (Call::Remove { key: key.clone(), value: element.clone() }, Returned::Flag(true)),
            (Call::Add { key: key.clone(), value: element.clone() }, Returned::Flag(false)),
            (Call::Contains { key: key.clone(), value: element.clone() }, Returned::Flag(true)),
            (Call::Increment { key: key.clone(), by: -2 }, Returned::Done),
            (Call::Increment { key: key.clone(), by: 2 }, Returned::Value(5.into())),
            (Call::Enqueue { key: key.clone(), value: element.clone() }, Returned::Done),
            (Call::Dequeue { key: key.clone() }, Returned::Value(Value::Nil)),
            (Call::Drain { key: key.clone() }, Returned::List(vec![element.clone()])),
            (Call::OpenSession { owner: owner.clone() }, Returned::Done),
            (Call::KeepAlive { owner: owner.clone() }, Returned::Done),
            (Call::Acquire { key: key.clone(), owner: owner.clone(), permits: 1 }, Returned::Token(33)),
            (Call::Release { key: key.clone(), owner, permits: 3 }, Returned::Done),
            (Call::Generate { key: key.clone() }, Returned::Value("id".into())),
            (Call::Transfer { from: key.clone(), to: "b".into(), amount: 10 }, Returned::Done),
            (Call::Read { key: "".into() }, Returned::Map(vec![("a".into(), 1.into()), (key.clone(), 2.into())])),
            (Call::Send { key: key.clone(), value: element }, Returned::Offset(7)),
            (Call::Poll { keys: vec![] }, Returned::Records(vec![record])),
            (Call::Assign { keys: vec![key.clone()] }, Returned::Done),
            (Call::Read { key: key.clone() }, Returned::Value(3.into()).with_version(9)),
            (Call::Add { key: key.clone(), value: 3.into() }, Returned::Token(33).with_version(9)),
            (Call::Add { key: key.clone(), value: 3.into() }, Returned::Done.with_version(9)),
            (Call::Write { key, value: 3.into() }, Returned::Done.with_version(9)),
            (Call::Txn { ops: requested }, Returned::Txn(committed)),
        ];
        for (call, returned) in completed {
            round_trip(&client(call.clone(), ClientEventKind::Invoke));
            round_trip(&client(call.clone(), ClientEventKind::Complete(Outcome::Info("timeout".into()))));
            round_trip(&client(call, ClientEventKind::Complete(Outcome::Ok(returned))));
        }
    }

    #[test]
    fn custom_calls_and_their_results_survive_a_round_trip() {
        let arguments: [&[Value]; 4] = [&[], &[Value::Nil], &[7.into()], &["a".into(), Value::Nil]];
        let results = [
            Returned::Done,
            Returned::Value(Value::Nil),
            Returned::Flag(false),
            Returned::List(vec![1.into()]),
            Returned::Map(vec![("a".into(), 1.into())]),
            Returned::Value("a".into()).with_version(2),
        ];
        for arguments in arguments {
            for call in [Call::custom_write("swap", "k", arguments), Call::custom_read("read", "", arguments)] {
                let invocation = round_trip(&client(call.clone(), ClientEventKind::Invoke));
                for returned in results.clone() {
                    let completion =
                        round_trip(&client(call.clone(), ClientEventKind::Complete(Outcome::Ok(returned))));
                    let text = invocation.replace(r#""index":4"#, r#""index":3"#) + &completion;
                    let history = crate::parse_history("h".as_ref(), text.as_bytes()).unwrap();
                    assert_eq!(history.operations()[0].call, call);
                }
            }
        }
    }

    #[test]
    fn reserved_keys_are_recognized_unless_they_name_ordinary_objects() {
        let call_of = |key: &str, completion: &str| {
            let event = |rest: &str| format!(r#"{{"time":1,"process":0,"f":"read","key":"{key}",{rest}}}"#) + "\n";
            let text = event(r#""type":"invoke","final":true"#) + &event(completion);
            crate::parse_history("h".as_ref(), text.as_bytes()).unwrap().operations()[0].call.clone()
        };
        assert_eq!(call_of("copy", r#""type":"ok","value":{},"version":3"#), Call::ReadCopy);
        assert_eq!(call_of("decisions", r#""type":"ok","value":{"1":"commit"}"#), Call::ReadDecisions);
        assert_eq!(call_of("decisions", r#""type":"fail""#), Call::ReadDecisions);
        assert_eq!(call_of("copy", r#""type":"ok","value":3"#), Call::Read { key: "copy".into() });
    }

    #[test]
    fn a_transaction_is_written_as_jepsen_does() {
        let ops = vec![
            MicroOp::Read { key: "x".into(), observed: None },
            MicroOp::Append { key: "y".into(), value: 1.into() },
        ];
        let line = round_trip(&client(Call::Txn { ops }, ClientEventKind::Invoke));
        assert!(line.contains(r#""f":"txn","value":[["r","x",null],["append","y",1]]"#), "{line}");
    }

    #[test]
    fn a_session_is_named_by_its_owner() {
        let line = round_trip(&client(Call::KeepAlive { owner: "s4".into() }, ClientEventKind::Invoke));
        assert!(line.contains(r#""f":"keep-alive","owner":"s4","node":"n1""#), "{line}");
    }

    #[test]
    fn the_default_owner_is_the_process() {
        let line = r#"{"time":1,"process":3,"type":"invoke","f":"acquire","key":"l"}"#;
        let Ok(Event::Client(event)) = read_line(line, 0) else { panic!("a sound line") };
        assert_eq!(event.call, Call::Acquire { key: "l".into(), owner: 3.into(), permits: 1 });
        let line = r#"{"time":1,"process":3,"type":"invoke","f":"open-session"}"#;
        let Ok(Event::Client(event)) = read_line(line, 0) else { panic!("a sound line") };
        assert_eq!(event.call, Call::OpenSession { owner: 3.into() });
    }
}
