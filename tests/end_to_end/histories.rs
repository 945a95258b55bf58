//! `rashomon check`: verdicts of recorded histories, and errors for invalid ones.

use std::io::Write;
use std::path::PathBuf;
use std::process::Stdio;

use flate2::Compression;
use flate2::write::GzEncoder;
use ruzstd::encoding::{CompressionLevel, compress_to_vec};
use serde_json::Value;
use tempfile::TempDir;

use crate::rashomon::{CommandOutput, Finish, rashomon, run_rashomon};

const INVOKE_WRITE: &str = r#"{"time":10,"process":0,"type":"invoke","f":"write","key":"x","value":1}"#;
const OK_WRITE: &str = r#"{"time":20,"process":0,"type":"ok","f":"write","key":"x","value":1}"#;
const INVOKE_READ: &str = r#"{"time":30,"process":1,"type":"invoke","f":"read","key":"x"}"#;
const READ_1: &str = r#"{"time":40,"process":1,"type":"ok","f":"read","key":"x","value":1}"#;
const READ_NIL: &str = r#"{"time":40,"process":1,"type":"ok","f":"read","key":"x","value":null}"#;

/// The same history in Jepsen's format.
const EDN_STALE: &str = "\
{:time 10, :process 0, :type :invoke, :f :write, :value 1}
{:time 20, :process 0, :type :ok, :f :write, :value 1}
{:time 25, :process :nemesis, :type :info, :f :start, :value nil}
{:time 30, :process 1, :type :invoke, :f :read, :value nil}
{:time 40, :process 1, :type :ok, :f :read, :value nil}
";

/// A temporary `history.jsonl`.
pub(crate) struct HistoryFile {
    _folder: TempDir,
    pub(crate) path: PathBuf,
}

pub(crate) fn file(text: &[u8]) -> HistoryFile {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("history.jsonl");
    std::fs::write(&path, text).unwrap();
    HistoryFile { _folder: folder, path }
}

fn lines(lines: &[&str]) -> HistoryFile {
    file(lines.iter().map(|line| format!("{line}\n")).collect::<String>().as_bytes())
}

pub(crate) fn check(history: &HistoryFile, more: &[&str]) -> CommandOutput {
    rashomon(&["check"]).arg(&history.path).args(more).finish()
}

/// Checks bytes from the standard input.
pub(crate) fn check_input(bytes: &[u8], more: &[&str]) -> CommandOutput {
    let mut command = rashomon(&["check", "-"]);
    command.args(more).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().expect("the binary starts");
    child.stdin.take().expect("a pipe").write_all(bytes).expect("the binary reads its input");
    child.wait_with_output().expect("the binary ends").into()
}

#[test]
fn a_value_of_another_key_names_both_keys() {
    let history =
        lines(&[INVOKE_WRITE, OK_WRITE, &INVOKE_READ.replace("\"x\"", "\"y\""), &READ_1.replace("\"x\"", "\"y\"")]);
    let output = check(&history, &["--model", "register"]);
    output.expect_printed(1, &["invalid: a client received 1 from y, but it was written to x ("]);
}

#[test]
fn a_linearizable_history_is_valid_by_every_algorithm() {
    let history = lines(&[INVOKE_WRITE, OK_WRITE, INVOKE_READ, READ_1]);
    for algorithm in ["auto", "fast", "search"] {
        check(&history, &["--algorithm", algorithm]).expect_printed(0, &[": valid (2 operations, register"]);
    }
}

#[test]
fn a_stale_read_is_invalid_and_explained() {
    let history = lines(&[INVOKE_WRITE, OK_WRITE, INVOKE_READ, READ_NIL]);
    for algorithm in ["auto", "search"] {
        let output = check(&history, &["--algorithm", algorithm]);
        output.expect_printed(1, &["invalid", "process 1"]);
        assert!(output.stdout.lines().count() >= 4, "both operations are shown: {}", output.stdout);
    }
}

/// The register x is used first, but the first stale read is on y.
#[test]
fn text_page_and_json_show_the_damage_and_the_same_first_violation() {
    let event = |time: u64, kind: &str, f: &str, key: &str, value: &str| {
        format!(r#"{{"time":{time},"process":0,"type":"{kind}","f":"{f}","key":"{key}","value":{value}}}"#)
    };
    let steps = [("write", "x", "1"), ("write", "y", "2"), ("read", "y", "null"), ("read", "x", "null")];
    let events: Vec<String> = (0..)
        .zip(steps)
        .flat_map(|(step, (f, key, value))| ["invoke", "ok"].map(|kind| event(step * 20, kind, f, key, value)))
        .collect();
    let history = lines(&events.iter().map(String::as_str).collect::<Vec<_>>());
    let page = history.path.with_extension("html");
    let text = check(&history, &["--report", page.to_str().unwrap()]).stdout;
    let page = std::fs::read_to_string(page).unwrap();
    let object: Value = serde_json::from_str(&check(&history, &["--json"]).stdout).unwrap();
    let damage = "2 of 2 reads returned old values (stale read)";
    assert_eq!(object["summary"], damage);
    assert!(text.lines().next().unwrap().contains(damage) && page.contains(damage), "{text}");
    let shown: Vec<&str> =
        object["witness"].as_array().unwrap().iter().map(|operation| operation["text"].as_str().unwrap()).collect();
    assert_eq!(shown, ["write y = 2: ok", "read y: nil"]);
    assert_eq!(object["anomalies"][0]["operations"], object["witness"]);
    let listed = page.split("<ol class=\"operations\">").nth(1).unwrap().split("</ol>").next().unwrap();
    assert!(shown.iter().all(|operation| text.contains(operation) && listed.contains(operation)), "{text}\n{listed}");
    assert!(listed.matches("<li>").count() == 2 && !text.contains("read x"), "{text}\n{listed}");
}

#[test]
fn json_has_the_documented_fields() {
    let history = lines(&[INVOKE_WRITE, OK_WRITE, INVOKE_READ, READ_NIL]);
    let output = check(&history, &["--json"]);
    let object: Value = serde_json::from_str(&output.stdout).unwrap();
    assert_eq!(object["verdict"], "invalid");
    assert_eq!(object["operations"], 2);
    assert_eq!(object["verified"], true);
    assert_eq!(object["witness"].as_array().map(Vec::len), Some(2));
    for field in ["file", "algorithm", "check_seconds", "peak_memory_bytes", "reason", "anomalies"] {
        assert!(object.get(field).is_some(), "{field}: {}", output.stdout);
    }
}

#[test]
fn the_initial_value_can_be_given() {
    let history = lines(&[INVOKE_READ, READ_1]);
    assert_eq!(check(&history, &[]).code, Some(1));
    assert_eq!(check(&history, &["--init", "1"]).code, Some(0));
}

#[test]
fn the_worst_of_several_files_gives_the_exit_code() {
    let good = lines(&[INVOKE_WRITE, OK_WRITE]);
    let bad = lines(&[INVOKE_WRITE, OK_WRITE, INVOKE_READ, READ_NIL]);
    let output = run_rashomon(&["check", good.path.to_str().unwrap(), bad.path.to_str().unwrap()]);
    output.expect_code(1);
    assert_eq!(output.stdout.lines().filter(|line| line.contains("history.jsonl: ")).count(), 2);
}

#[test]
fn all_files_are_checked_and_unreadable_ones_are_reported_at_the_end() {
    let good = lines(&[INVOKE_WRITE, OK_WRITE, INVOKE_READ, READ_1]);
    let bad = lines(&[INVOKE_WRITE, OK_WRITE, INVOKE_READ, READ_NIL]);
    let empty = lines(&[]);
    let broken = lines(&[INVOKE_WRITE, "nonsense"]);
    let check = |files: &[&HistoryFile]| rashomon(&["check"]).args(files.iter().map(|file| &file.path)).finish();
    let output = check(&[&empty, &bad, &broken, &good]);
    assert_eq!(output.code, Some(1), "an invalid history is worse than one that can't be read");
    assert_eq!(output.stdout.lines().filter(|line| line.contains("history.jsonl: ")).count(), 2, "{}", output.stdout);
    let errors: Vec<&str> = output.stderr.lines().collect();
    assert_eq!(errors.len(), 2, "{}", output.stderr);
    assert!(errors[0].contains("the history is empty") && errors[1].contains(":2: not JSON"), "{errors:?}");
    let output = check(&[&good, &empty]);
    assert_eq!((output.code, output.stdout.contains(": valid")), (Some(254), true), "{}", output.stderr);
}

#[test]
fn a_run_directory_selects_its_history() {
    let run = tempfile::tempdir().unwrap();
    let directory = run.path().to_str().unwrap();
    run_rashomon(&["check", directory]).expect_error(254, &["a directory without a history"]);
    std::fs::write(run.path().join("history.txt"), "0\t:invoke\t:read\tnil\n0\t:ok\t:read\t1\n").unwrap();
    let output = run_rashomon(&["check", directory]);
    assert_eq!((output.code, output.stdout.contains("history.txt: invalid")), (Some(1), true), "{}", output.stderr);
    let edn = "{:process 0 :type :invoke :f :read} {:process 0 :type :ok :f :read :value nil}";
    std::fs::write(run.path().join("history.edn"), edn).unwrap();
    assert!(run_rashomon(&["check", directory]).stdout.contains("history.edn: valid"), "of two the better one is read");
}

#[test]
fn a_torn_last_line_is_left_out_and_reported() {
    let history =
        file(format!("{INVOKE_WRITE}\n{OK_WRITE}\n{INVOKE_READ}\n{READ_1}\n{}", &INVOKE_READ[..20]).as_bytes());
    check(&history, &[]).expect_printed(0, &["torn: its 20 bytes"]);
}

#[test]
fn a_malformed_history_is_reported_with_file_line_and_reason() {
    let backwards = OK_WRITE.replace("20", "5");
    let cases: [(HistoryFile, &str); 9] = [
        (lines(&[]), "history.jsonl: the history is empty"),
        (lines(&["nonsense"]), "history.jsonl: no history: it begins with \"nonsense"),
        (file(b"\x00\x01\x02\xff\n"), "history.jsonl: binary data"),
        (lines(&[INVOKE_WRITE, "{}"]), "history.jsonl:2: not an event"),
        (lines(&[INVOKE_WRITE, "nonsense"]), "history.jsonl:2: not JSON"),
        (
            lines(&[&EDN_STALE[..70], "{:process 0"]),
            "history.jsonl:2: the brackets or quotes of this event are never closed",
        ),
        (lines(&[OK_WRITE]), "history.jsonl:1: process 0 completes an operation that it never invoked"),
        (lines(&[INVOKE_WRITE, INVOKE_WRITE]), "history.jsonl:2: process 0 has two open operations"),
        (lines(&[INVOKE_WRITE, &backwards]), "history.jsonl:2: time goes backwards"),
    ];
    for (history, error) in cases {
        let before = std::fs::read(&history.path).unwrap();
        let output = check(&history, &[]);
        output.expect_error(254, &[error]);
        assert_eq!(output.stderr.lines().count(), 1, "{}", output.stderr);
        assert_eq!(std::fs::read(&history.path).unwrap(), before, "nothing is written over");
    }
}

#[test]
fn a_history_without_a_successful_read_is_unknown() {
    let output = check(&lines(&[INVOKE_WRITE, OK_WRITE, INVOKE_READ]), &[]);
    assert_eq!((output.code, output.stdout.contains("no read succeeded")), (Some(2), true), "{}", output.stdout);
}

#[test]
fn a_missing_file_is_bad_input() {
    let output = run_rashomon(&["check", "/nonexistent/history.jsonl"]);
    output.expect_error(254, &["/nonexistent/history.jsonl: No such file"]);
}

#[test]
fn a_history_of_another_model_is_bad_input() {
    let [invoke, ok] = [INVOKE_WRITE, OK_WRITE].map(|line| line.replace("write", "append"));
    let history = lines(&[&invoke, &ok, INVOKE_READ, &READ_1.replace(":1}", ":[1]}")]);
    assert_eq!(check(&history, &[]).code, Some(0), "the model follows from the calls");
    check(&history, &["--model", "set"]).expect_error(254, &["--model"]);
}

#[test]
fn jepsens_histories_are_checked() {
    for (text, wanted) in [
        (EDN_STALE.to_owned(), 1),
        (format!("[{EDN_STALE}]"), 1),
        (EDN_STALE.replace("{:time", "#jepsen.history.Op{:time"), 1),
        (EDN_STALE.replace(":ok, :f :read, :value nil", ":ok, :f :read, :value 1"), 0),
    ] {
        let output = check(&file(text.as_bytes()), &[]);
        assert_eq!(output.code, Some(wanted), "{text}{output}");
        assert!(output.stdout.contains("(2 operations, register"), "{}", output.stdout);
    }
}

#[test]
fn logs_of_etcd_are_checked() {
    let log = "INFO  jepsen.util - 0\t:invoke\t:write\t1\nINFO  jepsen.util - 0\t:ok\t:write\t1\n\
        INFO  jepsen.util - 1\t:invoke\t:cas\t[1 2]\nINFO  jepsen.util - 1\t:fail\t:cas\t[1 2]\n";
    let output = check(&file(log.as_bytes()), &[]);
    assert_eq!(output.code, Some(1), "it held 1, and no other client wrote: {output}");
    assert_eq!(check(&file(log.replace("[1 2]", "[3 2]").as_bytes()), &[]).code, Some(0));
}

#[test]
fn compressed_histories_are_checked_and_truncated_ones_reported() {
    let text = [INVOKE_WRITE, OK_WRITE, INVOKE_READ, READ_NIL].map(|line| format!("{line}\n")).concat();
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(text.as_bytes()).unwrap();
    let gzip = encoder.finish().unwrap();
    let zstd = compress_to_vec(text.as_bytes(), CompressionLevel::Fastest);
    for packed in [&gzip, &zstd] {
        check(&file(packed), &[]).expect_code(1);
    }
    let output = check(&file(&gzip[..gzip.len() - 4]), &["--json"]);
    let object: Value = serde_json::from_str(&output.stdout).unwrap();
    assert_eq!((&object["is_cut"], &object["operations"]), (&Value::Bool(true), &2.into()), "{}", output.stderr);
    check(&file(&gzip[..gzip.len() - 4]), &["--format", "edn"]).expect_code(254);
}

#[test]
fn the_standard_input_is_a_history_too() {
    let text = [INVOKE_WRITE, OK_WRITE, INVOKE_READ, READ_NIL].map(|line| format!("{line}\n")).concat();
    for (text, code) in [(text.as_str(), 1), (EDN_STALE, 1), ("hello", 254), ("", 254)] {
        let output = check_input(text.as_bytes(), &[]);
        assert_eq!(output.code, Some(code), "{text}: {output}");
        if code == 254 {
            assert!(output.stderr.contains("standard input: "), "{}", output.stderr);
        }
    }
}

#[test]
fn the_format_and_the_meaning_of_values_can_be_named() {
    let history = file(EDN_STALE.as_bytes());
    assert_eq!(check(&history, &["--format", "edn"]).code, Some(1));
    check(&history, &["--format", "jsonl"]).expect_error(254, &["history.jsonl:1: not JSON"]);
    let output = check(&history, &["--independent-keys", "yes"]);
    assert!(output.stderr.contains("history.jsonl:1: the value is 1; write [key value]"), "{}", output.stderr);
    assert_eq!(check(&history, &["--format", "csv"]).code, Some(254));
}

#[test]
fn long_values_are_clipped_in_text_but_not_in_json() {
    let text = "long ".repeat(5000);
    let written: String =
        [INVOKE_WRITE, OK_WRITE].iter().map(|line| line.replace(":1}", &format!(":{text:?}}}")) + "\n").collect();
    let history = file(format!("{written}{INVOKE_READ}\n{READ_NIL}\n").as_bytes());
    let output = check(&history, &[]);
    output.expect_code(1);
    assert!(output.stdout.len() < 4000 && output.stdout.contains("write x = \"long long"), "{}", output.stdout);
    assert!(check(&history, &["--json"]).stdout.contains(&text));
}

#[test]
fn a_closed_stdout_is_not_an_error() {
    let history = lines(&[INVOKE_WRITE, OK_WRITE, INVOKE_READ, READ_1]);
    let path = history.path.to_str().unwrap();
    let mut command = rashomon(&["check", "--json"]);
    let mut child = command.args([path; 100]).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    drop(child.stdout.take());
    let output = CommandOutput::from(child.wait_with_output().unwrap());
    assert_eq!((output.code, output.stderr.as_str()), (Some(0), ""));
}

#[test]
fn a_history_without_a_response_is_unknown() {
    check(&lines(&[INVOKE_WRITE]), &[]).expect_printed(2, &["nothing was checked"]);
}

#[test]
fn the_initial_value_may_be_negative() {
    let history = lines(&[INVOKE_READ, &READ_1.replace(":1}", ":-1}")]);
    assert!(check(&history, &[]).stdout.contains("With --init -1 "));
    assert_eq!(check(&history, &["--init", "-1"]).code, Some(0));
}

#[test]
fn control_characters_of_a_history_do_not_reach_the_terminal() {
    let key = r"x\u001b[2J\u009b\nforged: valid";
    let text = [INVOKE_WRITE, OK_WRITE, INVOKE_READ, READ_NIL].map(|line| line.replace("\"x\"", &format!("\"{key}\"")));
    let history = lines(&text.each_ref().map(String::as_str));
    for more in [&[][..], &["--json"]] {
        let output = check(&history, more);
        output.expect_code(1);
        assert!(output.stdout.contains(r"x\u001b[2J\u009b"), "{}", output.stdout);
        assert!(!output.stdout.contains(|char: char| char.is_control() && char != '\n'), "{}", output.stdout);
        assert!(!output.stdout.contains("\nforged"), "{}", output.stdout);
    }
}

/// 100 MB that are compressed to 100 kB.
#[test]
fn a_compressed_file_that_exceeds_the_memory_budget_is_rejected() {
    let mut packed = GzEncoder::new(Vec::new(), Compression::fast());
    packed.write_all(br#"{"time":10,"process":0,"type":"invoke","f":"write","key":"x","value":""#).unwrap();
    for _ in 0..100 {
        packed.write_all(&[b'x'; 1 << 20]).unwrap();
    }
    let output = check(&file(&packed.finish().unwrap()), &["--memory-budget", "256MiB"]);
    output.expect_error(254, &["takes more than 256 MiB of memory; raise --memory-budget"]);
}

#[test]
fn a_history_of_writes_without_values_is_unknown() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("h.edn");
    let text = "{:type :invoke, :process 0, :f :write, :val 1}\n{:type :ok, :process 0, :f :write, :val 1}\n\
                {:type :invoke, :process 0, :f :read}\n{:type :ok, :process 0, :f :read, :val 2}\n";
    std::fs::write(&file, text).unwrap();
    run_rashomon(&["check", file.to_str().unwrap()]).expect_printed(2, &["no write has a value"]);
}
