//! Streaming checks against checks of the whole history.

mod following;
mod other_tools;
mod sentences;
mod system;

use std::fs;
use std::io::{self, Read};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rashomon_check_result::CheckResult;
use rashomon_core::Rng;
use rashomon_history::{
    Batch, Call, Key, Operation, Outcome, ProcessId, ReadOptions, Returned, Time, Value, read_history,
};
use rashomon_stream::{Limits, StreamCheck};
use rashomon_verdict::Verdict;
use rashomon_workloads::{Check, Model, Parameters};

/// The model, and for transactions the consistency level.
const CASES: [(Model, &str); 20] = [
    (Model::Register, ""),
    (Model::Set, ""),
    (Model::SetFull, ""),
    (Model::Counter, ""),
    (Model::Queue, ""),
    (Model::TotalQueue, ""),
    (Model::Log, ""),
    (Model::Mutex, ""),
    (Model::OwnedMutex, ""),
    (Model::FencedMutex, ""),
    (Model::ReentrantFencedMutex, ""),
    (Model::Semaphore, ""),
    (Model::LeaseLock, ""),
    (Model::Fencing, ""),
    (Model::Bank, ""),
    (Model::ListAppend, ""),
    (Model::ListAppend, "strict-serializable"),
    (Model::ListAppend, "strong-snapshot-isolation"),
    (Model::ListAppend, "strong-session-serializable"),
    (Model::ListAppend, "snapshot-isolation"),
];

/// `STREAM_SEEDS` sets the number of histories for each case.
fn seeds(default: u64) -> u64 {
    std::env::var("STREAM_SEEDS").map_or(default, |count| count.parse().unwrap())
}

fn parameters(model: Model, level: &str) -> Parameters {
    let permits = if model == Model::Semaphore { 2 } else { 1 };
    Parameters {
        consistency: level.parse().ok(),
        permits,
        ttl: Duration::from_nanos(system::TTL),
        ..Parameters::default()
    }
}

fn whole(model: Model, parameters: &Parameters, operations: &[Operation]) -> Option<CheckResult> {
    let checked = Check::consistency(model, parameters).run(operations, &Limits::default().options)?;
    Some(CheckResult::of(&checked.ok()?, operations))
}

fn streamed(
    model: Model,
    parameters: &Parameters,
    operations: &[Operation],
    limits: Limits,
    rng: &mut Rng,
) -> CheckResult {
    let mut stream = StreamCheck::new(vec![Check::consistency(model, parameters)], limits, &std::env::temp_dir());
    feed(&mut stream, operations, rng);
    stream.end();
    stream.results().remove(0)
}

#[test]
fn values_that_never_came_out_are_counted_over_all_queues() {
    let mut operations = Vec::new();
    for queue in 0..20 {
        let key = Key::from(format!("q{queue}"));
        for (call, outcome) in [
            (Call::Enqueue { key: key.clone(), value: Value::from(1_i64) }, Outcome::Ok(Returned::Done)),
            (Call::Dequeue { key: key.clone() }, Outcome::Info(String::new())),
            (Call::Drain { key }, Outcome::Ok(Returned::Value(Value::Nil))),
        ] {
            let time = 2 * operations.len() as u64;
            operations.push(Operation::new(ProcessId(time), call, outcome, time, Some(time + 1)));
        }
    }
    let result =
        streamed(Model::TotalQueue, &Parameters::default(), &operations, Limits::default(), &mut Rng::from_seed(1));
    assert_eq!((result.hidden_losses.missing, result.hidden_losses.acknowledged), (20, 20));
}

/// Passes the history in batches of a few events.
fn feed(stream: &mut StreamCheck, operations: &[Operation], rng: &mut Rng) {
    let max_batch_events = (4 + operations.len() as u64 / 50).min(40);
    let mut rest = operations.iter().peekable();
    let mut open = Vec::<&Operation>::new();
    let mut now = 0;
    loop {
        let next_invocation = rest.peek().map(|next| next.invoke_index);
        let completions = open.iter().filter_map(|open| open.complete_index);
        let Some(next_event) = completions.chain(next_invocation).min() else { break };
        now = next_event.max(now) + rng.between(1, max_batch_events);
        // The steps of a transaction on logs start and complete together with the first one.
        while let Some(next) = rest.next_if(|next| next.invoke_index < now || next.log_details().continues_transaction)
        {
            open.push(next);
        }
        let mut completed = Vec::new();
        let mut is_complete = false;
        for operation in std::mem::take(&mut open) {
            if !operation.log_details().continues_transaction {
                is_complete = operation.complete_index.is_some_and(|index| index < now);
            }
            if is_complete {
                completed.push(operation.clone());
            } else {
                open.push(operation);
            }
        }
        let unknown = |open: &&Operation| Operation {
            outcome: Outcome::Info(String::new()),
            completed: None,
            complete_index: None,
            ..(*open).clone()
        };
        stream.push(Batch { completed, open: open.iter().map(unknown).collect(), time: Time(now), ..Batch::default() });
        if rng.chance(10) {
            stream.check();
        }
    }
}

#[derive(Debug, Default)]
struct VerdictCounts {
    valid: u64,
    invalid: u64,
    invalid_after_checkpoint: u64,
}

/// Checks `count` histories of each case in both ways. A stream may only differ with a verdict that `is_allowed`.
fn compare(count: u64, exact_bytes: usize, is_allowed: fn(Verdict) -> bool) -> Vec<VerdictCounts> {
    let mut all = Vec::new();
    let mut differences = Vec::new();
    for (model, level) in CASES {
        let parameters = parameters(model, level);
        let mut counts = VerdictCounts::default();
        let mut wrong = Vec::new();
        for seed in 0..count {
            let operations = system::history(model, !level.is_empty(), seed);
            let mut rng = Rng::stream(seed, "batches");
            let limits = Limits { window_bytes: rng.pick(&[0, 0, 1000]), exact_bytes, ..Limits::default() };
            let expected = whole(model, &parameters, &operations).unwrap().checker;
            let found = streamed(model, &parameters, &operations, limits, &mut rng).checker;
            counts.valid += u64::from(found.verdict == Verdict::Valid);
            counts.invalid += u64::from(found.verdict == Verdict::Invalid);
            counts.invalid_after_checkpoint +=
                u64::from(found.verdict == Verdict::Invalid && found.reason.contains("checkpoint"));
            if found.verdict != expected.verdict && !is_allowed(found.verdict) {
                wrong.push((
                    operations.len(),
                    format!(
                        "seed {seed}: {} {}\nstream: {} {}",
                        expected.verdict, expected.reason, found.verdict, found.reason
                    ),
                ));
            }
        }
        println!("{model} {level}: {counts:?}");
        if let Some((_, smallest)) = wrong.iter().min() {
            differences.push(format!("{model} {level}: {} differ, such as {smallest}", wrong.len()));
        }
        all.push(counts);
    }
    assert!(differences.is_empty(), "{}", differences.join("\n\n"));
    all
}

#[test]
fn random_histories_keep_their_verdict_with_tiny_windows() {
    let counts_by_case = compare(seeds(1000), usize::MAX, |_| false);
    for ((model, level), counts) in CASES.into_iter().zip(counts_by_case) {
        assert!(counts.valid > 20 && counts.invalid > 50, "{model} {level}");
        let has_no_checkpoints = matches!(model, Model::SetFull | Model::TotalQueue);
        assert!(counts.invalid_after_checkpoint > 20 || has_no_checkpoints, "{model} {level}");
    }
}

#[test]
fn without_memory_a_verdict_is_right_or_unknown() {
    let counts_by_case = compare(seeds(300), 0, |verdict| verdict == Verdict::Unknown);
    assert!(counts_by_case.iter().all(|counts| counts.valid + counts.invalid > 50));
}

#[test]
fn long_histories_fit_into_a_fraction_of_their_size() {
    let limits = Limits { window_bytes: 20_000, exact_bytes: 200_000, max_bytes: 700_000, ..Limits::default() };
    for (model, level) in CASES.into_iter().filter(|(model, _)| *model != Model::TotalQueue) {
        // Sets and lists grow, so their keys must be replaced.
        let key_events = if matches!(model, Model::Set | Model::SetFull | Model::ListAppend) { 50 } else { u64::MAX };
        let operations =
            system::long_history(model, !level.is_empty(), if model == Model::Register { 300 } else { 2 }, key_events);
        let found = streamed(model, &parameters(model, level), &operations, limits, &mut Rng::from_seed(1)).checker;
        assert_eq!(found.verdict, Verdict::Valid, "{model} {level}: {}", found.reason);
    }
}

/// Each event is a process, a type, a call, and further fields.
fn events(events: &[(u64, &str, &str, &str)]) -> Vec<Operation> {
    let line = |(time, (process, kind, f, fields)): (usize, &(u64, &str, &str, &str))| {
        format!("{{\"time\":{time},\"process\":{process},\"type\":\"{kind}\",\"f\":\"{f}\",{fields}}}\n")
    };
    let text: String = events.iter().enumerate().map(line).collect();
    rashomon_history::parse_history("test".as_ref(), text.as_bytes()).unwrap().into_operations()
}

#[test]
fn what_a_much_later_operation_contradicts_is_kept() {
    let keep_alive = |process, kind, owner| (process, kind, "keep-alive", owner);
    let s = r#""owner":"s""#;
    let expired = r#""owner":"s","error":"session-expired""#;
    let renew = |owner| vec![keep_alive(0, "invoke", owner), keep_alive(0, "ok", owner)];
    let start = vec![keep_alive(1, "invoke", s)];
    let end = vec![keep_alive(1, "fail", expired)];
    let revived = [renew(s), start, renew(s), end, renew(r#""owner":"t""#).repeat(50), renew(s)];

    let read = |balances| vec![(0, "invoke", "read", r#""key":"""#), (0, "ok", "read", balances)];
    let first = read(r#""value":{"a":5}"#);
    let other = read(r#""value":{"a":5,"c":0}"#);
    let transfer = |kind| vec![(1, kind, "transfer", r#""value":{"from":"a","to":"c","amount":1}"#)];
    let excused = [first.repeat(5), other, transfer("invoke"), first.repeat(50), transfer("fail")];

    for (model, history) in [(Model::LeaseLock, revived.concat()), (Model::Bank, excused.concat())] {
        let limits = Limits { window_bytes: 0, ..Limits::default() };
        let found = streamed(model, &Parameters::default(), &events(&history), limits, &mut Rng::from_seed(1));
        assert_eq!(found.checker.verdict, Verdict::Invalid, "{model}");
    }
}

#[test]
fn a_violation_on_one_key_does_not_hide_another_kind_on_a_later_key() {
    let call = |name, fields, outcome| [(0, "invoke", name, fields), (0, outcome, name, fields)];
    let history = [
        call("read", r#""key":"x","value":1"#, "ok"),
        call("write", r#""key":"y","value":2"#, "fail"),
        call("read", r#""key":"y","value":2"#, "ok"),
    ];
    let operations = events(&history.concat());
    let found =
        streamed(Model::Register, &Parameters::default(), &operations, Limits::default(), &mut Rng::from_seed(1));
    assert_eq!(found.failures.len(), 2, "{:?}", found.failures);
}

#[test]
fn a_late_drain_with_dequeues_ends_the_stream() {
    let drain = |dequeue| {
        format!(
            "{{:process 0 :type :invoke :f :drain}}\n{dequeue}{{:process 0 :type :ok :f :drain :value :exhausted}}\n"
        )
    };
    let head = drain("");
    let rest = drain("{:process 0 :type :ok :f :dequeue :value 1}\n");
    let read = ReadOptions::default()
        .stream("test".as_ref(), head.as_bytes(), &mut rest.as_bytes(), &mut |_| ControlFlow::Continue(()));
    assert!(read.unwrap_err().to_string().contains("later drains"));
}

fn files_below(folder: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    paths.flat_map(|path| if path.is_dir() { files_below(&path) } else { vec![path] }).collect()
}

#[test]
fn the_histories_of_the_tests_keep_their_verdict() {
    let mut compared = 0;
    let mut differences = Vec::new();
    for path in files_below(&rashomon_testing::histories("")) {
        let Ok(history) = read_history(&path) else { continue };
        let operations = history.operations();
        let parameters = Parameters::default();
        let Ok(model) = Model::infer(operations) else { continue };
        let Some(expected) = whole(model, &parameters, operations) else { continue };
        let found = streamed(
            model,
            &parameters,
            operations,
            Limits { window_bytes: 0, ..Limits::default() },
            &mut Rng::from_seed(1),
        );
        if found.checker.verdict != expected.checker.verdict {
            differences.push(format!("{}: {}, stream: {:?}", path.display(), expected.checker.verdict, found.checker));
        }
        compared += 1;
    }
    println!("{compared} histories");
    assert!(differences.is_empty() && compared > 100, "{compared}: {differences:#?}");
}

/// Returns a few bytes at a time.
struct Trickle<'a>(&'a [u8]);

impl Read for Trickle<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.by_ref().take(50).read(buffer)
    }
}

#[test]
fn batches_have_the_operations_of_the_whole_file() {
    let mut compared = 0;
    for path in files_below(&rashomon_testing::histories("")) {
        let Ok(history) = read_history(&path) else { continue };
        let bytes = fs::read(&path).unwrap();
        let (head, rest) = bytes.split_at(bytes.len() * 2 / 3);
        let mut operations = Vec::new();
        let mut open = Vec::new();
        let read = ReadOptions::default().stream(&path, head, &mut Trickle(rest), &mut |batch| {
            operations.extend(batch.completed);
            open = batch.open;
            ControlFlow::Continue(())
        });
        if read.is_ok() {
            operations.extend(open);
            operations.sort_by_key(|operation| operation.invoke_index);
            // Processes without a number in the file get other ones.
            let mut processes = std::collections::BTreeMap::new();
            for (operation, expected) in operations.iter_mut().zip(history.operations()) {
                operation.process = *processes.entry(operation.process).or_insert(expected.process);
            }
            assert_eq!(operations, history.operations(), "{}", path.display());
            compared += 1;
        }
    }
    assert!(compared > 100, "{compared}");
}
