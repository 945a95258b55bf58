//! Reads test results from the output of a command: TAP, `go test -json`, and the headings of failed tests.

use serde::Deserialize;

use super::{TestReport, is_other_exception};

/// The length of the line of `=` above each failure of unittest.
const UNITTEST_RULE_CHARS: usize = 70;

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
        let mut lines = output.lines().map(str::trim);
        while let Some(line) = lines.next() {
            let Some((has_passed, rest)) = tap_result(line) else { continue };
            let (title, directive) = rest.split_once(" # ").unwrap_or((rest, ""));
            // The number changes when a test is added.
            let name = title.trim_start().trim_start_matches(char::is_numeric).trim_start_matches([' ', '-']);
            let name = if name.is_empty() { title } else { name };
            if ["SKIP", "TODO"].iter().any(|word| directive.to_uppercase().starts_with(word)) {
                self.add_skip(name);
            } else if has_passed {
                self.add_pass(name);
            } else {
                let details = Vec::from_iter(lines.clone().take_while(|line| tap_result(line).is_none()));
                // Node.js reports a file that it can't load as a test with an exit code.
                let is_assertion = yaml_value(&details, "exitCode:").is_none();
                let message = yaml_value(&details, "error:").unwrap_or_default();
                self.add_failure(name, message, is_assertion);
            }
        }
    }

    /// It is a failure of its own, so that a known one does not hide it. The plan may have been due at the end.
    pub(super) fn add_bail_out(&mut self, output: &str) {
        if let Some(reason) = output.lines().find_map(|line| line.strip_prefix("Bail out!")) {
            self.has_ended_early = true;
            self.add_failure("Bail out", reason.trim(), false);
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
                    let message = last_go_message(earlier.map(|earlier| earlier.output.as_str()));
                    self.add_failure(&name, message, true);
                }
                _ => {}
            }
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
                    self.add_failure(name, last_go_message(log), true);
                }
                // Cargo
                ["test", name, "...", "FAILED"] => self.add_failure(name, "", true),
                // unittest, which underlines its headings
                [kind @ ("FAIL:" | "ERROR:"), ..] if lines.clone().take(2).any(|line| line.starts_with("-----")) => {
                    let mut from_frames = lines.clone().skip_while(|line| !line.starts_with(' '));
                    let exception = from_frames.find(|line| !line.starts_with(' ')).unwrap_or_default();
                    self.add_failure(line.trim_start_matches(kind), exception, kind == "FAIL:");
                }
                // pytest, whose names become those of its JUnit file
                [kind @ ("FAILED" | "ERROR"), id, ..] if id.contains(".py::") => {
                    let (id, message) = line.split_once(" - ").unwrap_or((line, ""));
                    let id = id.trim_start_matches(kind);
                    let (path, parameters) = id.split_at(id.find('[').unwrap_or(id.len()));
                    let name = path.replace(".py::", ".").replace("::", ".").replace('/', ".") + parameters;
                    self.add_failure(&name, message, kind == "FAILED" && !is_other_exception(message));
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

/// unittest does not report that `failfast` has stopped it. Only a result after the failure shows that it went on.
pub(super) fn ends_with_failed_unittest(output: &str) -> bool {
    let rule = "=".repeat(UNITTEST_RULE_CHARS);
    let split = ["FAIL", "ERROR"].iter().find_map(|kind| output.split_once(&format!("{rule}\n{kind}: ")));
    let Some((progress, _)) = split else { return false };
    let last_line = progress.trim_end().lines().next_back().unwrap_or_default();
    let result = last_line.rsplit(" ... ").next().unwrap_or_default();
    // Without `-v`, each test prints one character.
    let has_short_result = result.ends_with(['.', 's', 'x']) && result.chars().all(|mark| ".sxFE".contains(mark));
    let has_verbose_result = ["ok", "expected failure"].contains(&result) || result.starts_with("skipped '");
    !has_short_result && !has_verbose_result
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

/// The first line of a value in the diagnostics of a TAP test.
fn yaml_value<'a>(lines: &[&'a str], key: &str) -> Option<&'a str> {
    let mut lines = lines.iter().copied();
    let value = lines.find_map(|line| line.strip_prefix(key))?.trim();
    if value.starts_with('|') { lines.next() } else { Some(unquoted(value)) }
}

fn unquoted(value: &str) -> &str {
    ['\'', '"'].into_iter().find_map(|quote| value.strip_prefix(quote)?.strip_suffix(quote)).unwrap_or(value)
}

fn last_go_message<'a>(log: impl Iterator<Item = &'a str>) -> &'a str {
    log.filter(|line| line.contains(".go:")).last().unwrap_or_default().trim()
}
