//! Reads test results from the output of a command: TAP, `go test -json`, and the headings of failed tests.

use std::collections::BTreeSet;

use rashomon_crash::normalize;
use serde::Deserialize;

use super::{BAIL_OUT, TestFailure, TestReport, UniqueNames, is_other_exception};

/// The length of the line of `=` above each failure of unittest.
const UNITTEST_RULE_CHARS: usize = 70;

/// Node.js reports a file without any tests as a passed test.
const NODE_EXTENSIONS: [&str; 4] = [".js", ".mjs", ".cjs", ".ts"];

/// See `go doc test2json`. The events of whole packages have no test, and don't match.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct GoEvent {
    action: String,
    #[serde(default)]
    package: String,
    test: String,
    #[serde(default)]
    output: String,
}

impl TestReport {
    pub(super) fn add_tap(&mut self, output: &str) {
        // Subtests are indented, so neither their plans nor their results count here.
        let Some(planned) = output.lines().filter_map(tap_plan).reduce(usize::saturating_add) else { return };
        self.has_ended_early |= output.lines().filter_map(tap_result).count() < planned;
        // A plan at the end only counts the tests that have run.
        let mut before_results = output.lines().take_while(|line| tap_result(line).is_none());
        self.has_continued |= before_results.any(|line| tap_plan(line).is_some());
        let mut names = UniqueNames::default();
        let mut lines = output.lines().map(str::trim);
        while let Some(line) = lines.next() {
            let Some((has_passed, rest)) = tap_result(line) else { continue };
            let (title, directive) = rest.split_once(" # ").unwrap_or((rest, ""));
            let name = &names.next(tap_name(title));
            let is_skipped = ["SKIP", "TODO"].iter().any(|word| directive.to_uppercase().starts_with(word));
            let is_empty_file = has_passed && NODE_EXTENSIONS.iter().any(|extension| name.ends_with(extension));
            if is_skipped || is_empty_file {
                self.add_skip(name);
            } else if has_passed {
                self.add_pass(name);
            } else {
                let details = Vec::from_iter(lines.clone().take_while(|line| tap_result(line).is_none()));
                // Node.js reports a file that it can't load as a test with an exit code.
                let is_assertion = yaml_value(&details, "exitCode:").is_none();
                let message = yaml_value(&details, "error:").unwrap_or_default();
                let stack = yaml_value(&details, "stack:").unwrap_or_default();
                self.add_failure(name, TestFailure::new(message, is_assertion).with_location_in(stack));
            }
        }
    }

    /// It is a failure of its own, so that a known one does not hide it. The plan may have been due at the end.
    pub(super) fn add_bail_out(&mut self, output: &str) {
        if let Some(reason) = output.lines().find_map(|line| line.strip_prefix("Bail out!")) {
            self.has_ended_early = true;
            self.add_failure(BAIL_OUT, TestFailure::new(reason.trim(), false));
        }
    }

    pub(super) fn add_go_events(&mut self, output: &str) {
        let objects = output.lines().filter(|line| line.starts_with('{'));
        let events: Vec<GoEvent> = objects.filter_map(|line| serde_json::from_str(line).ok()).collect();
        self.may_be_cached |= !events.is_empty();
        for (index, event) in events.iter().enumerate() {
            let name = format!("{}.{}", event.package, event.test);
            match event.action.as_str() {
                "pass" => self.add_pass(&name),
                "skip" => self.add_skip(&name),
                "fail" => {
                    let earlier = events[..index].iter().filter(|earlier| earlier.test == event.test);
                    self.add_failure(&name, go_failure(earlier.map(|earlier| earlier.output.as_str())));
                }
                _ => {}
            }
        }
    }

    /// Reads a summary such as `Ran 2 tests in 0.1s` and `OK (skipped=2)`.
    pub(super) fn add_skipped_unittests(&mut self, output: &str) {
        let number_after = |prefix: &str| {
            let rest = output.lines().rev().find_map(|line| line.strip_prefix(prefix))?;
            rest.split([' ', ')']).next()?.parse::<usize>().ok()
        };
        // A class that is skipped in `setUpClass` counts as skipped, but not as run.
        if number_after("Ran ").zip(number_after("OK (skipped=")).is_some_and(|(ran, skipped)| skipped >= ran) {
            self.add_skip("all tests of unittest");
        }
    }

    /// Without a report, these still keep the failures of one command apart. They never make a command pass.
    pub(super) fn add_failure_headings(&mut self, output: &str) {
        let mut lines = output.lines();
        while let Some(line) = lines.next() {
            match Vec::from_iter(line.split_whitespace())[..] {
                // Go
                ["---", "FAIL:", name, ..] => {
                    let log = lines.clone().take_while(|line| line.starts_with(' '));
                    self.add_failure(name, go_failure(log));
                }
                // Cargo, whose last list of failures has one indented name per line
                ["failures:"] => {
                    for name in lines.clone().map_while(|line| line.strip_prefix("    ")) {
                        self.add_failure(name, cargo_failure(name, output));
                    }
                }
                // There is no such list if a later test ends the process.
                ["test", name, "...", "FAILED"] => self.add_failure(name, cargo_failure(name, output)),
                // unittest, which underlines its headings
                [kind @ ("FAIL:" | "ERROR:"), ..] if lines.clone().take(2).any(|line| line.starts_with("-----")) => {
                    let mut from_frames = lines.clone().skip_while(|line| !line.starts_with(' '));
                    // The line after the first frame is the statement in the test itself.
                    let statement = from_frames.clone().nth(1).filter(|line| line.starts_with("    "));
                    let exception = from_frames.find(|line| !line.starts_with(' ')).unwrap_or_default();
                    let failure = TestFailure::new(exception, kind == "FAIL:");
                    self.add_failure(
                        line.trim_start_matches(kind),
                        failure.with_statement(statement.unwrap_or_default()),
                    );
                }
                // TAP without a plan
                ["not", "ok", ..] if !line.contains(" # ") && !output.lines().any(|line| tap_plan(line).is_some()) => {
                    self.add_failure(
                        tap_name(line.trim_start().trim_start_matches("not ok")),
                        TestFailure::new("", true),
                    );
                }
                // pytest, whose names become those of its JUnit file
                [kind @ ("FAILED" | "ERROR"), id, ..] if id.contains(".py::") => {
                    let (id, message) = line.split_once(" - ").unwrap_or((line, ""));
                    let id = id.trim_start_matches(kind);
                    let (path, parameters) = id.split_at(id.find('[').unwrap_or(id.len()));
                    let name = path.replace(".py::", ".").replace("::", ".").replace('/', ".") + parameters;
                    self.add_failure(
                        &name,
                        TestFailure::new(message, kind == "FAILED" && !is_other_exception(message)),
                    );
                }
                _ => {}
            }
        }
    }
}

/// The banner of `pytest -x`, or a panic, which ends all Go tests of a package.
pub(super) fn is_abort_notice(line: &str) -> bool {
    let event = serde_json::from_str::<GoEvent>(line).ok();
    let line = event.as_ref().map_or(line, |event| event.output.as_str());
    line.contains("! stopping after ") || line.starts_with("panic: ")
}

/// For the output of Cargo, `go test -v`, `unittest -v`, and TAP without a plan.
pub(super) fn passed_tests(output: &str) -> impl Iterator<Item = &str> {
    let previous_lines = std::iter::once("").chain(output.lines());
    output.lines().zip(previous_lines).flat_map(|(line, previous)| {
        let line = line.trim();
        let of_go = line.strip_prefix("--- PASS: ").and_then(|rest| rest.split(' ').next());
        let of_tap = tap_result(line).filter(|(has_passed, rest)| *has_passed && !rest.contains(" # "));
        let title = line.strip_suffix(" ... ok");
        let of_cargo = title.and_then(|title| title.strip_prefix("test ")?.split(' ').next());
        // If a test has a docstring, unittest prints the result after that, in the next line.
        let documented = title.and(Some(previous)).filter(|previous| previous.ends_with(')'));
        [of_go, of_tap.map(|(_, rest)| tap_name(rest)), of_cargo, title, documented].into_iter().flatten()
    })
}

/// For the default output of Cargo and unittest, and that of `go test -v`.
pub(super) fn shows_pass_after_failure(output: &str) -> bool {
    let is_failure = |line: &str| line.starts_with("--- FAIL: ") || line.ends_with(" ... FAILED");
    let is_pass = |line: &str| line.starts_with("--- PASS: ") || line.ends_with(" ... ok");
    output.lines().skip_while(|line| !is_failure(line)).any(is_pass) || unittest_has_continued(output)
}

/// unittest prints one result per test, and then the details of the failures. With `failfast`, the last result is a failure.
fn unittest_has_continued(output: &str) -> bool {
    let rule = "=".repeat(UNITTEST_RULE_CHARS);
    let details = ["FAIL", "ERROR"].iter().filter_map(|kind| output.find(&format!("{rule}\n{kind}: ")));
    let Some(start) = details.min() else { return false };
    let last_line = output[..start].trim_end().lines().next_back().unwrap_or_default();
    let result = last_line.rsplit(" ... ").next().unwrap_or_default();
    // Without `-v`, each test prints one character.
    let has_short_result = result.ends_with(['.', 's', 'x']) && result.chars().all(|mark| ".sxFE".contains(mark));
    let has_verbose_result = ["ok", "expected failure"].contains(&result) || result.starts_with("skipped '");
    has_short_result || has_verbose_result
}

/// The number of tests in a line such as `1..4`.
fn tap_plan(line: &str) -> Option<usize> {
    line.strip_prefix("1..")?.split_whitespace().next()?.parse().ok()
}

/// Whether the test of a line such as `not ok 2 - name` has passed, and the text after `ok`.
fn tap_result(line: &str) -> Option<(bool, &str)> {
    let negated = line.strip_prefix("not ");
    let rest = negated.unwrap_or(line).strip_prefix("ok")?;
    (rest.is_empty() || rest.starts_with(' ')).then_some((negated.is_none(), rest))
}

/// Removes the number, which changes when a test is added.
fn tap_name(title: &str) -> &str {
    let name = title.trim_start().trim_start_matches(char::is_numeric).trim_start_matches([' ', '-']);
    if name.is_empty() { title } else { name }
}

/// The first line of a value in the diagnostics of a TAP test.
fn yaml_value<'a>(lines: &[&'a str], key: &str) -> Option<&'a str> {
    let mut lines = lines.iter().copied();
    let value = lines.find_map(|line| line.strip_prefix(key))?.trim();
    if value.starts_with('|') { lines.next() } else { Some(unquoted(value)) }
}

fn unquoted(value: &str) -> &str {
    ['\'', '"'].into_iter().find_map(|quote| value.strip_prefix(quote)?.strip_suffix(quote)).unwrap_or(value)
}

/// A test continues after `t.Error`, so it can have several messages. They look like those of `t.Log`.
fn go_failure<'a>(log: impl Iterator<Item = &'a str>) -> TestFailure {
    let mut messages = Vec::from_iter(log.filter(|line| line.contains(".go:")).map(str::trim));
    let last = messages.pop().unwrap_or_default();
    let failure = TestFailure::new(last, true).with_location_in(last);
    let earlier = BTreeSet::from_iter(messages.into_iter().map(normalize).filter(|it| *it != normalize(last)));
    TestFailure { other_messages: earlier.len(), ..failure }
}

/// The message is in the line after `thread 'NAME' panicked at src/orders.rs:7:5:`.
fn cargo_failure(name: &str, output: &str) -> TestFailure {
    let thread = format!("thread '{name}' ");
    let mut lines = output.lines().skip_while(|line| !line.contains(&thread));
    let location = lines.next().unwrap_or_default();
    TestFailure::new(lines.next().unwrap_or_default(), true).with_location_in(location)
}
