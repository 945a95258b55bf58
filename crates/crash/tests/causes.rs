//! The files in `logs/` are the output of small programs that really crashed.

use std::path::Path;

use rashomon_crash::Exit::{Code, Signal};
use rashomon_crash::{Crash, Defect, Exit, LoggedError, NativeFrame, normalize};

const ABORT: Exit = Signal(6);
const SEGFAULT: Exit = Signal(11);
const GO_INDEX: &str = "panic: runtime error: index out of range [_] with length _ at main.Store.add < main.handle";
const RUST_INDEX: &str = "panic: index out of bounds: the len is _ but the index is _ at kv.rs:1";

const CRASHES: &[(&str, Exit, &str)] = &[
    ("python-assert", Code(1), "AssertionError: the index is full at answer < serve"),
    ("python-thread", Code(3), "AssertionError: the index is full at answer < serve"),
    ("python-key", Code(1), "KeyError: if how == _: return table[_] at answer < serve"),
    (
        "python-json",
        Code(1),
        "json.decoder.JSONDecodeError: Expecting property name enclosed in double quotes: line _ column _ (char _) at answer < serve",
    ),
    ("python-segv", SEGFAULT, "Fatal Python error: Segmentation fault at answer < serve"),
    ("python-logged", Code(1), "exit status 1: the journal _ is closed"),
    ("go-index", Code(2), GO_INDEX),
    ("go-recovered", Code(2), GO_INDEX),
    ("go-repanic", Code(2), GO_INDEX),
    (
        "go-nil",
        Code(2),
        "panic: runtime error: invalid memory address or nil pointer dereference at main.Store.add < main.handle",
    ),
    ("go-fatal", Code(2), "fatal error: sync: unlock of unlocked mutex at main.Store.add < main.handle"),
    ("go-log-fatal", Code(1), "exit status 1: the journal of _ is closed"),
    ("go-error", Code(1), "open the store: the manifest has a wrong checksum at main.readTables < main.open"),
    ("go-wrapped-error", Code(1), "open the store: table _: unexpected EOF at main.readTables < main.open"),
    ("go-log-panic", Code(2), "panic: key _ has the values [_] at main.Store.add < main.handle"),
    ("rust-panic", Code(101), RUST_INDEX),
    ("rust-join", Code(101), RUST_INDEX),
    ("rust-backtrace", Code(101), "panic: index out of bounds: the len is _ but the index is _ at kv::add < kv::serve"),
    ("java-cause", Code(1), "IndexOutOfBoundsException: Index _ out of bounds for length _ at Kv.add"),
    ("node-type", Code(1), "TypeError: Cannot read properties of undefined (reading slots) at add < Timeout.serve"),
    ("node-assert", Code(1), "AssertionError: Expected values to be strictly equal: at add < Timeout.serve"),
    ("c-assert", ABORT, "assertion failed: n < _ && the index is full at add"),
    ("c-address", Code(1), "AddressSanitizer: heap-buffer-overflow at add < main"),
    (
        "c-undefined",
        Code(1),
        "undefined behavior: signed integer overflow: _ + _ cannot be represented in type _ at kv.c",
    ),
];

fn log(name: &str) -> String {
    std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/logs/{name}.txt"))).unwrap()
}

#[test]
fn a_cause_is_the_message_and_the_top_frames() {
    let causes = CRASHES.iter().map(|(name, exit, expected)| (Crash::find(&log(name), *exit).cause, expected));
    let wrong: Vec<_> = causes.filter(|(cause, expected)| cause != *expected).collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn a_trace_that_the_process_has_survived_is_not_the_cause() {
    for earlier in ["python-thread", "go-recovered", "rust-panic"] {
        let survived = log(earlier) + "INFO the next request\n";
        for (name, exit, expected) in CRASHES {
            assert_eq!(Crash::find(&(survived.clone() + &log(name)), *exit).cause, *expected, "after {earlier}");
        }
        assert_eq!(Crash::find(&survived, Code(3)).cause, "exit status 3");
        assert_eq!(Crash::find(&log(earlier), SEGFAULT).cause, "SIGSEGV");
    }
}

#[test]
fn a_logged_panic_has_the_cause_of_its_crash() {
    let log = log("go-index");
    let panic = &log[log.find("panic: ").unwrap()..];
    let crash = Crash::find(&log, Code(2)).with_fingerprint(&[], &[]);
    let fingerprint = crash.fingerprint.clone();
    let logged = LoggedError::Trace { cause: GO_INDEX.into(), fingerprint, is_consequence: false };
    assert_eq!(LoggedError::at_start_of(panic), logged);
    assert!(crash.includes(panic.lines().next().unwrap()));
    assert!(!crash.includes("listening"));
}

#[test]
fn an_own_trait_on_a_foreign_type_is_an_own_frame() {
    let log = log("rust-backtrace").replace("kv::add", "<u8 as kv::Codec>::encode");
    assert!(Crash::find(&log, Code(101)).cause.ends_with(" at <u8 as kv::Codec>::encode < kv::serve"));
}

#[test]
fn without_a_trace_the_last_new_error_counts() {
    let cause = |log| Crash::find(log, Code(1)).cause;
    assert_eq!(cause("error: n1 is down\nadd 4\nerror: n2 is down\nadd 5\n"), "exit status 1");
    assert_eq!(cause("ERROR: the replica is not ready\n"), "exit status 1: ERROR: the replica is not ready");
    assert_eq!(cause("10:00:01 [7] FATAL: page 3 is torn\nclosed all files\n"), "exit status 1: FATAL: page _ is torn");
    assert_eq!(cause(r#"{"level":"fatal","ts":1.5,"msg":"no segment 7"}"#), "exit status 1: no segment _");
    assert_eq!(cause(r#"{"@t":"10:00:01","@l":"fatal","@m":"no segment 7"}"#), "exit status 1: fatal: no segment _");
    assert_eq!(cause("ERROR [wal] can't flush [1, 2]"), "exit status 1: ERROR wal can't flush [_]");
}

#[test]
fn values_are_left_out() {
    let values = [
        "-7",
        "n3",
        "None",
        "10.0.0.1:80",
        "0xc000",
        "1.5µs",
        "'it\\'s'",
        "b'x'",
        "\"a b\"",
        "/tmp/a/b",
        "http://a/b",
        "1, 2, 3",
        "abcdefab-12ab-cdef-abcd-0123456789ab",
        "deadbeef",
        "2026-01-02T03:04:05.678+01:00",
        "Mon Jan  2 03:04:05 2026",
    ];
    for value in values {
        assert_eq!(normalize(&format!("can't use {value} here")), "can't use _ here", "{value}");
    }
    assert_eq!(normalize("'NoneType' object has no attribute 'term'"), "NoneType object has no attribute term");
}

#[test]
fn damaged_and_hostile_logs_give_one_short_line() {
    let noise = format!("\x1b[31m\x07\r{}", "é".repeat(2000));
    for (name, exit, _) in CRASHES {
        let log = log(name);
        let cut_off = log.match_indices('\n').map(|(end, _)| log[..end].to_owned());
        for damaged in cut_off.chain([log.replace("add", &noise), log.replace("index", &noise)]) {
            let cause = Crash::find(&damaged, *exit).cause;
            assert!(cause.chars().count() < 400 && !cause.contains(char::is_control), "{cause}");
        }
    }
}

#[test]
fn only_errors_that_no_program_chooses_are_defects() {
    let runtime_errors = ["python-key", "go-index", "go-recovered", "go-repanic", "go-nil", "go-fatal"];
    let further_runtime_errors = ["rust-panic", "rust-join", "rust-backtrace", "java-cause", "node-type"];
    for (name, exit, _) in CRASHES {
        let expected = match *name {
            "c-address" => Some(Defect::Trap),
            _ if runtime_errors.contains(name) || further_runtime_errors.contains(name) => Some(Defect::RuntimeError),
            _ => None,
        };
        assert_eq!(Defect::of_exit(&log(name), *exit), expected, "{name}");
    }
    let jvm = "# A fatal error has been detected by the Java Runtime Environment:\n#\n#  SIGSEGV (0xb) at pc=0x7f\n";
    assert_eq!(Defect::of_exit(jvm, ABORT), Some(Defect::Trap));
    assert_eq!(Defect::of_exit(&jvm.replace("SIGSEGV", "SIGBUS"), ABORT), Some(Defect::BusError));
    assert_eq!(Defect::of_exit("free(): double free detected in tcache 2\n", ABORT), Some(Defect::Trap));
}

fn fingerprint(log: &str, exit: Exit, frames: &[(&str, u64)]) -> String {
    let frame = |(function, line): &(&str, u64)| NativeFrame { function: (*function).into(), line: Some(*line) };
    let constants = [b"fatal: %s\n\0torn record near %s\0the index is full\0".to_vec()];
    let crash = Crash::find(log, exit).with_fingerprint(&Vec::from_iter(frames.iter().map(frame)), &constants);
    crash.fingerprint.unwrap_or(crash.cause)
}

#[test]
fn a_fingerprint_has_the_place_and_the_message_without_its_data() {
    let frames = [("die", 2), ("load", 9), ("main", 1)];
    for data in ["", "qwhzkkpt", "x", "apple pie", "7f \u{fffd}k?"] {
        let log = format!("fatal: torn record near {data}\n");
        assert_eq!(fingerprint(&log, ABORT, &frames), "SIGABRT: torn record near at die+2 < load+9");
    }
    assert_eq!(fingerprint("fatal: the index is full\n", ABORT, &frames), "SIGABRT: index full at die+2 < load+9");
    assert_eq!(fingerprint("fatal: the index is full\n", SEGFAULT, &frames), "SIGSEGV at die+2");
}

#[test]
fn callers_of_nested_helpers_have_their_own_fingerprints() {
    for exit in [ABORT, Code(1)] {
        let of = |caller, outermost| {
            let frames = [("terminate", 0), ("fatal", 1), ("check", 1), caller, (outermost, 1)];
            fingerprint("fatal: the index is full\n", exit, &frames)
        };
        assert_ne!(of(("put", 3), "serve"), of(("get", 3), "serve"));
        assert_ne!(of(("put", 3), "serve"), of(("put", 4), "serve"));
        assert_eq!(of(("put", 3), "serve"), of(("put", 3), "replay"));
    }
}

#[test]
fn a_logged_exit_has_the_fingerprint_of_the_trace_before_it() {
    let of = |method: &str, later: &str| {
        let trace = format!("java.io.IOException: broken file\n\tat kv.Log.{method}(Log.java:3)\n");
        fingerprint(
            &format!("{trace}3 [main] {later}\n3 [main] ERROR kv.Main - Exiting JVM with code 1\n"),
            Code(1),
            &[],
        )
    };
    assert_eq!(of("open", "INFO audit is off"), "IOException: broken file at Log.open");
    assert_ne!(of("open", "INFO audit is off"), of("replay", "INFO audit is off"));
    assert_eq!(of("open", "ERROR the port is taken"), of("replay", "ERROR the port is taken"));
}

#[test]
fn only_a_programming_error_of_cpp_is_a_defect() {
    let log = |class| format!("terminate called after throwing an instance of 'std::{class}'\n  what():  map::at\n");
    assert_eq!(Defect::of_exit(&log("out_of_range"), ABORT), Some(Defect::RuntimeError));
    assert_eq!(Defect::of_exit(&log("system_error"), ABORT), None);
}

#[test]
fn two_errors_in_one_function_differ_but_a_moved_function_does_not() {
    let go = |line, offset| {
        format!("panic: runtime error: nil\n\ngoroutine 1 [running]:\nmain.add()\n\t/kv.go:{line} +0x{offset}\n")
    };
    let python = |line, name| {
        let frames = format!("  File \"kv.py\", line 9, in <module>\n  File \"kv.py\", line {line}, in add\n");
        format!("Traceback (most recent call last):\n{frames}    {name}[0]\nIndexError: out of range\n")
    };
    let rust = |line, column| {
        format!("thread 'main' panicked at kv.rs:{line}:{column}:\nno value\nstack backtrace:\n   0: kv::add\n")
    };
    type Trace<'a> = &'a dyn Fn(u32, u32) -> String;
    let languages: [(Trace<'_>, Exit); 3] = [(&go, Code(2)), (&python, Code(1)), (&rust, Code(101))];
    for (log, exit) in languages {
        let of = |line, position| fingerprint(&log(line, position), exit, &[]);
        assert_eq!(of(3, 10), of(30, 10));
        assert_ne!(of(3, 10), of(4, 20));
    }
}

#[test]
fn the_path_decides_whether_an_inlined_rust_function_is_part_of_the_program() {
    let frame = |number, name, path| format!("   {number}: {name}\n             at {path}.rs:7:5\n");
    let frames = frame(0, "expect<kv::Slot>", "/rustc/1f/library/core/src/option") + &frame(1, "add", "/kv/src/main");
    let log = format!("thread 'main' panicked at src/main.rs:7:5:\nno slot\nstack backtrace:\n{frames}");
    assert_eq!(Crash::find(&log, Code(101)).cause, "panic: no slot at add");
}

#[test]
fn the_screen_shows_no_half_word_of_a_long_message() {
    let shown =
        |message: &str| rashomon_crash::without_cut_word(&format!("crash: {}", rashomon_crash::normalize(message)));
    assert_eq!(shown(&"longword ".repeat(20)), format!("crash: {}*", "longword ".repeat(13)));
    assert!(shown(&format!("{}<filena", "x ".repeat(54))).ends_with("x *"));
    assert_eq!(shown("short message"), "crash: short message");
}

#[test]
fn the_end_of_a_second_process_names_its_program_but_not_the_folder() {
    let cause = |command: &str| Crash::find(&format!("rashomon: `{command}` ended: exit status: 3\n"), Code(3)).cause;
    assert_eq!(cause("/home/a/indexer /home/a/data"), "exit status 3: rashomon: `indexer _ ended: exit status: _");
    assert_eq!(cause("/home/a/indexer"), cause("/builds/project/indexer"));
    let of = |name: &str| {
        let crash = Crash::find(&format!("rashomon: `/a/{name}` ended: exit status: 3\n"), Code(3));
        let crash = crash.with_fingerprint(&[], &[b"rashomon: ended: exit status".to_vec()]);
        crash.fingerprint.unwrap_or(crash.cause)
    };
    assert_ne!(of("indexer"), of("cleaner"));
}
