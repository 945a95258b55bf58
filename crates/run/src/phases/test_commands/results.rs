//! What the executions of test commands mean for the verdict. `docs/guides/your-tests.md` has the same rules as a table.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_core::Time;
use rashomon_plan::{CheckResult, ProgramResults, TestCommand, TestPhase};
use rashomon_report::{Gap, Goal, GoalId, Property, PropertyKind, Required, Signature, Untrusted};

use super::execution::Execution;

const METHOD: &str = "exit status";

/// By the names of the commands.
#[derive(Default)]
pub(super) struct TestResults {
    commands: BTreeMap<String, CommandResult>,
    /// The commands that a series must run, including those that this run has not chosen.
    all_names: BTreeSet<String>,
    /// Whether a driver was killed, so that its own records may be incomplete.
    pub(super) has_killed_driver: bool,
}

#[derive(Default)]
struct CommandResult {
    executions: usize,
    first_success_at: Option<Time>,
    failures_during_faults: usize,
    /// Whether it is a check after the faults, and has passed.
    has_passed: bool,
    /// Whether it is such a check, whatever its result.
    is_check: bool,
    last_error: String,
    /// Why the run can't be valid.
    problem: Option<String>,
    violation: Option<CheckResult>,
}

impl TestResults {
    pub(super) fn new(tests: &[TestCommand], all_names: BTreeSet<String>) -> Self {
        let mut results = Self { all_names, ..Self::default() };
        for test in tests {
            results.of(test).is_check |= matches!(test.phase, TestPhase::Eventually | TestPhase::Finally);
        }
        results
    }

    fn of(&mut self, test: &TestCommand) -> &mut CommandResult {
        self.commands.entry(test.name.clone()).or_default()
    }

    /// Counts an execution of any phase.
    pub(super) fn count(&mut self, test: &TestCommand, execution: &Execution, ended_at: Time) {
        self.has_killed_driver |= test.phase.is_driver() && execution.was_killed();
        let result = self.of(test);
        result.executions += 1;
        if execution.has_succeeded() {
            result.first_success_at.get_or_insert(ended_at);
        } else {
            result.last_error = execution.describe();
        }
    }

    pub(super) fn has_succeeded(&mut self, test: &TestCommand) -> bool {
        self.of(test).first_success_at.is_some()
    }

    /// An ordinary test fails if it meets a fault, or data that an earlier one could not remove.
    pub(super) fn add_failure_during_faults(&mut self, test: &TestCommand) {
        self.of(test).failures_during_faults += 1;
    }

    /// A driver has failed before the first fault.
    pub(super) fn add_early_failure(&mut self, test: &TestCommand, execution: &Execution, started_at: Time) {
        let has_worked = self.of(test).first_success_at.is_some_and(|time| time <= started_at);
        if execution.was_killed() || execution.is_broken(test) {
            self.add_problem(test, execution.describe());
        } else if !has_worked && execution.may_be_io_error() {
            let advice = "if the servers were still starting, set `port` or `ready`";
            self.add_problem(test, format!("it failed before any fault: {}; {advice}", execution.describe()));
        } else if test.phase == TestPhase::Parallel {
            self.add_violation(test, execution, "before any fault, while copies of it may have run (see `when`)");
        } else {
            self.add_violation(test, execution, "before any fault");
        }
    }

    /// The last execution of a check after the faults. `when` says what time it had.
    pub(super) fn add_check(&mut self, test: &TestCommand, execution: &Execution, when: &str) {
        if execution.has_succeeded() {
            self.of(test).has_passed = true;
        } else if execution.was_killed() || execution.is_broken(test) {
            self.add_problem(test, execution.describe());
        } else {
            self.add_violation(test, execution, when);
        }
    }

    pub(super) fn add_problem(&mut self, test: &TestCommand, problem: String) {
        self.of(test).problem.get_or_insert(problem);
    }

    fn add_violation(&mut self, test: &TestCommand, execution: &Execution, when: &str) {
        let name = &test.name;
        let failed_test = execution.failed_test();
        let summary = format!("`{}` failed: {}", failed_test.unwrap_or(name), execution.describe());
        let explanation =
            format!("`{name}` failed {when}. clients.log has its output, which ends with:{}", execution.quote());
        let suffix = failed_test.map(|test| format!(": {test}")).unwrap_or_default();
        let signature = Signature::new(format!("{}: {name}{suffix}", PropertyKind::Test));
        let result = self.of(test);
        if result.violation.is_none() {
            let check = CheckResult::of_findings(name, METHOD, "failed test", vec![(summary, explanation)]);
            result.violation = check.map(|check| check.with_signatures([signature]));
        }
    }

    pub(super) fn add_to(self, programs: &mut ProgramResults) {
        let unchosen = Vec::from_iter(self.all_names.iter().filter(|name| !self.commands.contains_key(*name)));
        programs.properties.extend(unchosen.iter().map(|name| PropertyKind::Test.result(*name, None)));
        let id = |name: &str| GoalId::Property(Property { kind: PropertyKind::Test, name: name.into() });
        for name in unchosen {
            programs.goals.push(Goal::new(id(name), Required::InSearch, 0, 0).if_missed("other seeds choose it"));
        }
        for (name, result) in self.commands {
            let is_complete = if result.is_check { result.has_passed } else { result.first_success_at.is_some() };
            let held = if result.violation.is_some() { Some(false) } else { is_complete.then_some(true) };
            if held.is_some() || self.all_names.contains(&name) {
                programs.properties.push(PropertyKind::Test.result(&name, held));
            }
            programs.goals.extend(result.gap(&name));
            if result.problem.is_none() {
                let reason = match result.executions {
                    _ if result.is_check => "it was skipped, because a driver did not succeed or was killed".into(),
                    0 => "it never ran".into(),
                    executions => format!("0 of {executions}; {}", result.last_error),
                };
                programs.goals.push(Goal::of_run(id(&name), Required::Always, held.is_some()).if_missed(reason));
            }
            if let Some(violation) = result.violation {
                programs.checks.push(violation);
            } else if let Some(problem) = result.problem {
                programs.trust_problems.push(Untrusted::TestCommand.because(format!("`{name}`: {problem}")));
            } else if result.has_passed {
                programs.checks.push(CheckResult::of_invariant(
                    &name,
                    METHOD,
                    Ok("It passed after the faults.".into()),
                ));
            }
        }
    }
}

impl CommandResult {
    fn gap(&self, name: &str) -> Option<Goal> {
        let Self { failures_during_faults: failures, executions, last_error, .. } = self;
        let text = format!(
            "whether faults explain why `{name}` failed {failures} of {executions} times, last with: {last_error}"
        );
        (*failures > 0).then(|| Goal::lasting_gap(Gap::FailedDriver(name.into()), text))
    }
}
