//! Text that Jepsen prints: `history.txt`, and the logs of all versions.

use crate::{described, error_message, operations, read};

const PRINTED: &str = "\
0\t:invoke\t:write\t7
:nemesis\t:info\t:start\tnil
0\t:ok\t:write\t7
1\t:invoke\t:read\tnil
1\t:fail\t:read\tnil\t[:unavailable \"n1: no
  leader\"]
2\t:invoke\t:cas\t[7 8]
2\t:info\t:cas\t[7 8]\t:timeout
3\t:invoke\t:read\tnil
3\t:ok\t:read\t8
";

const PRINTED_OPERATIONS: [&str; 4] = ["write x = 7: ok", "read x: fail", "cas x 7 -> 8: info", "read x: 8"];

#[test]
fn history_txt_is_read_with_tabs_or_blanks() {
    assert_eq!(described(&operations(PRINTED)), PRINTED_OPERATIONS);
    assert_eq!(described(&operations(&PRINTED.replace('\t', "  "))), PRINTED_OPERATIONS);
    assert_eq!(described(&operations(PRINTED.trim_end())), PRINTED_OPERATIONS, "pasted without the last line break");
}

#[test]
fn logs_of_all_versions_are_read() {
    let prefixes = [
        "2021-02-26 11:42:48,914{GMT}\tINFO\t[jepsen worker 0] jepsen.util: ",
        "2026-04-01 11:42:48,914{GMT}\tINFO\t[jepsen worker 0] jepsen.print: ",
        "INFO [2017-03-30 15:28:17,423] jepsen worker 2 - jepsen.util ",
        "[2017-03-30 15:28:17,423] INFO jepsen.util - ",
        "INFO\t[jepsen worker 3] jepsen.util: ",
        "control_1  | 12:00:01.123 [worker 3] INFO  jepsen.util -- ",
    ];
    for prefix in prefixes {
        let mut log = format!("{prefix}Relax and see the db setup\n\tat clojure.core$fn.invoke(core.clj:1)\n");
        for line in PRINTED.lines() {
            let is_event = line.starts_with(|first: char| first.is_ascii_digit() || first == ':');
            log += &format!("{}{line}\nWARN something: else\n", if is_event { prefix } else { "" });
        }
        assert_eq!(described(&operations(&log)), PRINTED_OPERATIONS, "{prefix}");
    }
}

#[test]
fn values_of_logs_are_read_like_those_of_edn() {
    let log = "\
INFO jepsen.util: 0\t:invoke\t:txn\t[[:r 1 nil] [:append 9 11]]
INFO jepsen.util: 0\t:ok\t:txn\t[[:r 1 [3]] [:append 9 11]]
INFO jepsen.util: 1\t:invoke\t:txn\t[[:r 9 nil]]
INFO jepsen.util: 1\t:info\t:txn\t#<Exception at 0x1>\tbroken
";
    assert_eq!(
        described(&operations(log)),
        ["txn read 1, append 11 to 9: read 1: [3], append 11 to 9", "txn read 9: info"]
    );
    let keyed = "0 :invoke :write [5 1]\n0 :ok :write [5 1]\n1 :invoke :read [5 nil]\n1 :ok :read [5 1]\n";
    assert_eq!(described(&operations(keyed)), ["write 5 = 1: ok", "read 5: 1"]);
}

#[test]
fn a_malformed_line_among_operations_is_rejected() {
    let broken = PRINTED.replace("0\t:ok\t:write", "0 ok write");
    assert_eq!(error_message(&broken), "h:3: no operation: 0 ok write 7; write 0 :invoke :read nil");
    let open = PRINTED.replace("[7 8]\n", "[7 8\n");
    assert_eq!(error_message(&open), "h:7: the brackets of 2 :invoke :cas [7 8 are never closed");
}

#[test]
fn a_torn_last_line_is_left_out() {
    let torn = read(&format!("{PRINTED}4\t:invoke\t:cas\t[1 "));
    assert_eq!((torn.operations().len(), torn.torn_bytes()), (4, 18));
}

#[test]
fn operations_may_be_vectors() {
    let vectors = "[70  :invoke :cas [0 1]]\n[:nemesis :info :stop \"all [:n1 #[:n2]]\"]\n[70 :ok :cas [0 1]]\n[71 :invoke :read nil]\n[71 :ok :read 1]\n";
    assert_eq!(described(&operations(vectors)), ["cas x 0 -> 1: swapped", "read x: 1"]);
}

#[test]
fn the_analysis_at_the_end_of_a_log_is_ignored() {
    let log = "INFO  jepsen.util - 1\t:invoke\t:write\t3\nINFO  jepsen.util - 1\t:ok\t:write\t3\n";
    let analysis = "\nNot linearizable. Linearizable prefix was:\n1\t:invoke\t:read\tnil\n1\t:invoke\t:read\tnil\nled to state:\n{:value 2}\n";
    assert_eq!(described(&operations(&format!("{log}{analysis}"))), ["write x = 3: ok"]);
}

#[test]
fn a_log_may_mix_styles_but_loses_no_operation() {
    let logged = "INFO  jepsen.util - ";
    let alone = "";
    let mixed = |others: &str| {
        let log = |event: &str| format!("{logged}{event}\nWARN something: else\n");
        log("0 :invoke :write 1")
            + &log("0 :ok :write 1")
            + others
            + &log("1 :invoke :read nil")
            + &log("1 :ok :read 1")
    };
    let write = |before: &str| format!("{before}0 :invoke :write 2\n{before}0 :ok :write 2\n");
    for before in [alone, "[2017-03-30 15:28:17,423] INFO jepsen.util - "] {
        assert_eq!(
            described(&operations(&mixed(&write(before)))),
            ["write x = 1: ok", "write x = 2: ok", "read x: 1"],
            "{before}"
        );
    }
    for unread in
        ["{:process 0, :type :invoke, :f :write, :value 2}\n", "INFO  jepsen.util - worker-3 :invoke :write 2\n"]
    {
        let reason = error_message(&mixed(unread));
        assert!(reason.starts_with("h:5: this operation is not written like the others"), "{reason}");
    }
}

#[test]
fn a_line_of_colons_takes_no_more_time_than_another() {
    let text = format!("0 :invoke :read nil\n{}\n", ":".repeat(4 << 20));
    assert!(error_message(&text).contains("h:2: no operation"));
}
