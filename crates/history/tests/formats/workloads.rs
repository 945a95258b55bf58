//! The workloads of Jepsen and Maelstrom, as their clients write them.

use rashomon_history::{Call, IndependentKeys, Outcome, ReadOptions, Returned};

use crate::{described, error_message, error_message_with, operations, returned};

/// Sequential operations with call, requested value and returned value, all in EDN.
fn history(operations: &[(&str, &str, &str)]) -> String {
    let mut text = String::new();
    for (f, invoked, completed) in operations {
        text += &format!("{{:process 0, :type :invoke, :f {f}, :value {invoked}}}\n");
        text += &format!("{{:process 0, :type :ok, :f {f}, :value {completed}}}\n");
    }
    text
}

#[track_caller]
fn check(invoked: &[(&str, &str, &str)], wanted: &[&str]) {
    assert_eq!(described(&operations(&history(invoked))), wanted);
}

#[test]
fn steps_make_a_transaction_whatever_it_is_called() {
    check(
        &[(":write", "[[:w 20 1]]", "[[:w 20 1]]"), (":read", "[[:r 20 nil] [:r 21 nil]]", "[[:r 20 1] [:r 21 nil]]")],
        &["txn write 20 = 1: write 20 = 1", "txn read 20, read 21: read 20: 1, read 21: nil"],
    );
    check(
        &[(":txn", "[[:write :x 2] [:read :y nil]]", "[[:write :x 2] [:read :y 0]]")],
        &["txn write x = 2, read y: write x = 2, read y: 0"],
    );
}

#[test]
fn registers_of_etcd_have_versions() {
    check(
        &[
            (":write", "[0 [nil 4]]", "[0 [1 4]]"),
            (":read", "[0 [nil nil]]", "[0 [1 4]]"),
            (":cas", "[0 [nil [4 2]]]", "[0 [2 [4 2]]]"),
        ],
        &["write 0 = 4: ok (version 1)", "read 0: 4 (version 1)", "cas 0 4 -> 2: swapped (version 2)"],
    );
    check(
        &[(":write", "[nil 4]", "[nil 4]"), (":read", "[nil nil]", "[3 4]")],
        &["write x = 4: ok", "read x: 4 (version 3)"],
    );
    check(
        &[(":write", "\"v\"", "{:value \"v\" :version 1}"), (":read", "nil", "{:version 1 :value \"v\"}")],
        &["write x = \"v\": ok (version 1)", "read x: \"v\" (version 1)"],
    );
}

#[test]
fn a_cas_from_nothing_has_no_version() {
    check(&[(":cas", "[nil 4]", "[nil 4]"), (":read", "nil", "4")], &["cas x nil -> 4: swapped", "read x: 4"]);
}

#[test]
fn kafka_sends_and_polls_several_times_in_one_operation() {
    let text = history(&[
        (":assign", "[5 6]", "[5 6]"),
        (":txn", "[[:send 5 1] [:poll] [:send 5 2]]", "[[:send 5 [0 1]] [:poll {5 [[0 1]], 6 []}] [:send 5 2]]"),
        (":send", "[[:send 5 3] [:send 6 1]]", "[[:send 5 [3 3]] [:send 6 [nil 1]]]"),
        (":poll", "[[:poll] [:poll]]", "[[:poll {}] [:poll]]"),
    ]);
    let operations = operations(&text);
    assert_eq!(
        described(&operations),
        [
            "assign 5, 6: ok",
            "send 1 to 5: offset 0",
            "poll: [5@0: 1]",
            "send 2 to 5: ok",
            "send 3 to 5: offset 3",
            "send 1 to 6: ok",
            "poll: []",
            "poll: []"
        ]
    );
    assert!(operations[1].complete_index > Some(operations[3].invoke_index), "its steps have the times of the whole");
    assert_eq!(
        error_message(&text.replace("[5 [3 3]]", "[5 [3 4]]").replace(":send 5 [3 3]", ":send 5 [3 9]")),
        "h:6: [:send 5 [3 9]] completes `send 3 to 5`"
    );
}

#[test]
fn steps_of_kafka_share_their_outcome() {
    let text = "\
{:process 0 :type :invoke :f :txn :value [[:send 5 1] [:poll]]}
{:process 0 :type :info :f :txn :value [[:send 5 1] [:poll]] :error :timeout}
{:process 1 :type :invoke :f :txn :value [[:send 5 2] [:send 5 3]]}
{:process 1 :type :fail :f :txn :value [[:send 5 2] [:send 5 3]] :error :aborted}
";
    assert_eq!(
        described(&operations(text)),
        ["send 1 to 5: info", "poll: info", "send 2 to 5: fail", "send 3 to 5: fail"]
    );
}

#[test]
fn offsets_and_records_are_kept_whatever_the_outcome_is() {
    let steps = "\
{:process 0 :type :invoke :f :txn :value [[:send 5 1] [:poll] [:poll]]}
{:process 0 :type :OUTCOME :f :txn :value [[:send 5 [7 1]] [:poll {6 [[2 3]]}]] :rebalance-log [{:keys [6]}]}";
    let lines = r#"{"time":0,"process":0,"type":"invoke","f":"send","key":5,"value":1}
{"time":1,"process":0,"type":"OUTCOME","f":"send","key":5,"value":1,"offset":7}
{"time":2,"process":1,"type":"invoke","f":"poll"}
{"time":3,"process":1,"type":"OUTCOME","f":"poll","value":[[6,2,3]]}
{"time":4,"process":2,"type":"invoke","f":"poll"}
{"time":5,"process":2,"type":"OUTCOME","f":"poll"}"#;
    let array = format!("[{}]", lines.replace('\n', ",").replace(r#"1,"offset":7"#, "[7,1]"));
    for (text, outcome) in [steps, lines, &array].into_iter().flat_map(|text| [(text, "fail"), (text, "info")]) {
        let operations = operations(&text.replace("OUTCOME", outcome));
        assert_eq!(operations[0].sent_offset(), Some(7), "{text}");
        assert_eq!(operations[1].polled_records().unwrap()[0].to_string(), "6@2: 3");
        assert_eq!(operations[2].polled_records(), None);
        assert_eq!(operations[2].log_details().continues_transaction, text == steps);
        assert_eq!(operations[0].log_details().rebalanced.len(), usize::from(text == steps));
    }
}

#[test]
fn no_part_of_a_log_operation_is_dropped() {
    check(&[(":poll", "nil", "{5 [[0 1]]}"), (":assign", ":a", ":a")], &["poll: [5@0: 1]", "assign a: ok"]);
    check(&[(":send", "[[:send 5 1]]", "[[:send 5 [-1 1]]]")], &["send 1 to 5: ok"]);
    let assign = r#"{"time":0,"process":0,"type":"invoke","f":"assign","value":["a"]}"#;
    assert_eq!(described(&operations(assign)), ["assign a: info"]);
    for (outcome, completion, error) in [
        ("ok", "[[:send 5 [:late 1]] [:poll]]", "an offset is :late"),
        ("info", "[[:send 5 [-7 1]] [:poll]]", "an offset is -7"),
        ("info", "[[:send 5 [0 2]] [:poll]]", "completes `send 1 to 5`"),
        ("ok", "[[:send 5 1] [:send 5]]", "completes `poll`"),
        ("fail", "[[:send 5 1] [:poll {5 [7]}]]", "a poll returned 7"),
        ("fail", "[[:send 5 1] [:poll] [:poll]]", "completes 3 steps"),
        ("fail", "{5 [[0 1]]}", "write the steps of the invocation"),
        ("ok", "[[:send 5 1] [:poll]] :rebalance-log [5]", ":rebalance-log is [5]"),
    ] {
        let text = history(&[(":txn", "[[:send 5 1] [:poll]]", completion)]).replace(":ok", &format!(":{outcome}"));
        assert!(error_message(&text).contains(error), "{}", error_message(&text));
    }
    assert!(error_message(&history(&[(":poll", "nil", "7")])).contains("a poll returned 7"));
    assert!(error_message(&history(&[(":send", "1", "7")])).contains("7 completes `send 1 to x`"));
    assert!(error_message(&history(&[(":assign", "[1 2]", "[1]")])).contains("[1] completes `assign 1, 2`"));
}

#[test]
fn operations_that_neither_read_nor_write_are_left_out() {
    let text = "\
{:process 0 :type :invoke :f :add :value 1}
{:process 1 :type :invoke :f :crash :value nil}
{:process 0 :type :ok :f :add :value 1}
{:process 1 :type :info :f :crash :value nil}
{:process 2 :type :invoke :f :debug-topic-partitions :value [1 2]}
{:process 2 :type :info :f :debug-topic-partitions :value {1 {}}}
{:process :nemesis-2 :type :info :f :start-partition :value nil}
{:process :logger :type :info :f :note :value \"half time\"}
{:type :sleep :value 10}
";
    assert_eq!(described(&operations(text)), ["add 1 to x: ok"]);
    let unknown = text.replace(":crash", ":truncate");
    assert_eq!(
        error_message(&unknown),
        "h:2: the call is truncate, which no model knows; map it to a known call such as read, write or add with --call \
         truncate=CALL, keep it for --model-command with --call truncate=custom, or leave it out with --call \
         truncate=ignore; docs/reference/history.md lists the calls"
    );
}

#[test]
fn call_names_of_maelstrom_and_old_tests_are_known() {
    check(
        &[(":broadcast", "3", "3"), (":add", "-4", "-4"), (":final-read", "nil", "[3]")],
        &["add 3 to x: ok", "add -4 to x: ok", "read x: [3]"],
    );
    let last = operations(&history(&[(":add", "3", "3"), (":final-read", "nil", "3")]));
    assert!(!last[0].is_final && last[1].is_final);
}

#[test]
fn writes_stay_writes_if_reads_return_sets() {
    check(&[(":write", "[5 1]", "[5 1]"), (":read", "[5 nil]", "[5 #{1 2}]")], &["write 5 = 1: ok", "read 5: [1, 2]"]);
}

#[test]
fn increments_of_tidb_name_their_key() {
    check(
        &[(":inc", "2", "{2 1}"), (":read", "[2 3]", "{3 0, 2 1}"), (":read", "nil", "{2 1, 3 0}")],
        &["increment 2 by 1: 1", "txn read 2, read 3: read 2: 1, read 3: 0", "read: {2: 1, 3: 0}"],
    );
}

#[test]
fn reads_of_accounts_are_reads_of_everything() {
    check(&[(":read", "nil", "{0 10, 1 5}")], &["read: {0: 10, 1: 5}"]);
}

#[test]
fn a_drain_without_its_values_is_unknown() {
    let read =
        operations(&history(&[(":enqueue", "1", "1"), (":drain", "nil", ":exhausted"), (":drain", "nil", "#{1}")]));
    assert_eq!(read[1].outcome, Outcome::Info("the drain does not report the removed values".into()));
    assert_eq!(*returned(&read[2]), Returned::List(vec![1.into()]));
}

#[test]
fn numbers_are_equal_however_they_are_written() {
    check(&[(":write", "3.0", "3"), (":read", "nil", "3.0M")], &["write x = 3: ok", "read x: 3"]);
    let json = r#"
{"index":0,"time":1,"process":0,"type":"invoke","f":"write","key":"a","value":3}
{"index":1,"time":2,"process":0,"type":"ok","f":"write","key":"a","value":3.0}
{"index":2,"time":3,"process":0,"type":"invoke","f":"read","key":"a"}
{"index":3,"time":4,"process":0,"type":"ok","f":"read","key":"a","value":2.5}"#;
    assert_eq!(described(&operations(json)), ["write a = 3: ok", "read a: \"2.5\""]);
}

#[test]
fn fields_of_our_own_lines_count_in_an_array_too() {
    let text = r#"[
{"time":1,"process":0,"type":"invoke","f":"cas","key":"a","value":[1,2]},
{"time":2,"process":0,"type":"ok","f":"cas","key":"a","value":[1,2],"swapped":false,"current":7},
{"time":3,"process":0,"type":"invoke","f":"contains","key":"s","value":4},
{"time":4,"process":0,"type":"ok","f":"contains","key":"s","value":4,"found":false},
{"time":5,"process":0,"type":"invoke","f":"acquire","key":"l","owner":"c1","permits":2},
{"time":6,"process":0,"type":"ok","f":"acquire","key":"l","owner":"c1","permits":2,"token":33},
{"time":7,"process":"nemesis","type":"info","f":"kill","fault":0,"phase":"begin","detail":"n1"},
{"time":8,"process":0,"type":"invoke","f":"poll","keys":["a"]},
{"time":9,"process":0,"type":"ok","f":"poll","keys":["a"],"value":[["a",3,"x"]],"version":9}
]"#;
    let pretty = text.trim_matches(['[', ']', '\n']).replace("},\n", "\n}\n");
    for text in [text, &pretty] {
        let operations = operations(text);
        assert_eq!(
            described(&operations),
            [
                "cas a 1 -> 2: not swapped, found 7",
                "is 4 in s: no",
                "acquire 2 of l for \"c1\": token 33",
                "poll a: [a@3: \"x\"] (version 9)"
            ]
        );
        assert_eq!(operations[3].call, Call::Poll { keys: vec!["a".into()] });
    }
}

#[test]
fn long_values_are_cut_in_errors() {
    let elements: Vec<String> = (0..2000).map(|number| number.to_string()).collect();
    let text = history(&[(":add", "[0 1]", "[0 1]"), (":add", &format!("[{}]", elements.join(" ")), "nil")]);
    let keyed = ReadOptions { keys: IndependentKeys::Always, ..ReadOptions::default() };
    assert_eq!(
        error_message_with(keyed, &text),
        "h:3: the value is [0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 ...; write [key value] as elsewhere, or say \
         --independent-keys no"
    );
}
