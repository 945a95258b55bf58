//! Runs a test command once, and collects the evidence that it has tested something.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read, Seek};
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;

use rashomon_command::{Guard, ObservedChild, Peer, masked};
use rashomon_control::{Control, Responses};
use rashomon_core::{NodeId, Time};
use rashomon_history::shortened;
use rashomon_system::TestCommand;
use tokio::time::{Instant, sleep};

use super::report::TestReport;
use crate::clients::Stop;

/// The first and the longest interval between two checks for an exit.
const MIN_POLL: Duration = Duration::from_millis(1);
const MAX_POLL: Duration = Duration::from_millis(50);
/// So much of the end of the output is kept.
const KEPT_OUTPUT_BYTES: usize = 32 << 10;
/// The file is emptied at this size, so that a flood does not fill the disk.
const MAX_OUTPUT_BYTES: u64 = 64 << 20;
pub(super) const MAX_LINE_CHARS: usize = 200;
const QUOTED_LINES: usize = 10;
/// The codes of a shell for a program that can't be run.
const CODES_OF_SHELL: [i32; 2] = [126, 127];
/// pytest was interrupted, had an error of its own, got wrong arguments, or found no tests.
const CODES_OF_PYTEST: [i32; 4] = [2, 3, 4, 5];
/// With these options, a runner starts no test after a failure. Those that run in parallel may still pass after it.
const FAIL_FAST_OPTIONS: [&str; 5] = ["-failfast", "-test.failfast", "--failfast", "--fail-fast", "--bail"];
/// These commands of a shell only prepare the next one.
const SHELL_SETUP: [&str; 5] = ["cd", "export", "set", "source", "."];
/// The name of the error for an unknown system call, and its text in C and Go.
const MISSING_CALL_ERRORS: [&str; 3] = ["ENOSYS", "Function not implemented", "function not implemented"];
const NO_EVIDENCE: &str = "it tested nothing: no connection to a node, test report or assertion was observed";

/// A command that has ended.
#[derive(Clone)]
pub(super) struct Execution {
    pub(super) ending: Ending,
    /// The end of its standard output and standard error, without secrets.
    pub(super) output: String,
    pub(super) report: TestReport,
    /// The addresses that it has tried to reach. Virtual time observes refused connections, and so needs no ports.
    pub(super) peers: BTreeSet<Peer>,
    /// The nodes among the peers.
    pub(super) nodes: BTreeSet<NodeId>,
    /// Only known in virtual time.
    pub(super) responses: Option<Responses>,
    /// The system calls before its first socket; 0 in real time.
    pub(super) calls_of_start: u32,
    /// Whether it has reached an assertion of an SDK.
    pub(super) has_asserted: bool,
    /// False for a command that is not meant to test anything.
    pub(super) needs_evidence: bool,
    /// The time of its completion in the history, once that is recorded.
    pub(super) ended_at: Option<Time>,
    process: Option<i32>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Ending {
    Exited(ExitStatus),
    /// It was killed at its time limit, or after Ctrl-C.
    Timeout,
    NotStarted,
}

impl Execution {
    /// Kills the processes of the command when it has ended. `folder` gets temporary files.
    pub(super) async fn of(mut command: Command, folder: &Path, timeout: Duration, stop: &Stop) -> io::Result<Self> {
        let output = tempfile::Builder::new().prefix(".output").append(true).tempfile_in(folder)?.into_file();
        command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output.try_clone()?);
        let reports = tempfile::Builder::new().prefix(".reports").tempdir_in(folder)?;
        command.env("RASHOMON_REPORTS", reports.path());
        let _group = Guard::new(&mut command)?;
        let mut child = match ObservedChild::spawn_with_peers(command) {
            Ok(child) => child,
            Err(error) => return Ok(Self::new(Ending::NotStarted, error.to_string())),
        };
        let deadline = Instant::now() + timeout;
        let mut interval = MIN_POLL;
        let ending = loop {
            if let Some(status) = child.try_wait()? {
                break Ending::Exited(status);
            }
            if Instant::now() >= deadline || stop.is_requested() {
                // It may have just ended.
                let _ = child.kill();
                break Ending::Timeout;
            }
            if output.metadata()?.len() > MAX_OUTPUT_BYTES {
                output.set_len(0)?;
            }
            sleep(interval).await;
            interval = MAX_POLL.min(2 * interval);
        };
        let output = read_from_start(&output)?;
        let end = &output[output.len().saturating_sub(KEPT_OUTPUT_BYTES)..];
        let mut execution = Self::new(ending, masked(&String::from_utf8_lossy(end)).into());
        execution.report = TestReport::read(reports.path(), &String::from_utf8_lossy(&output), execution.has_failed());
        execution.peers = child.peers();
        execution.process = Some(child.id());
        execution.update_virtual_traffic()?;
        Ok(execution)
    }

    fn new(ending: Ending, output: String) -> Self {
        Self {
            ending,
            output,
            report: TestReport::default(),
            peers: BTreeSet::new(),
            nodes: BTreeSet::new(),
            responses: None,
            calls_of_start: 0,
            has_asserted: false,
            ended_at: None,
            needs_evidence: true,
            process: None,
        }
    }

    /// Does nothing in real time.
    pub(super) fn update_virtual_traffic(&mut self) -> io::Result<()> {
        if let Some((control, process)) = Control::current().zip(self.process) {
            let traffic = control.traffic(process)?;
            self.peers = traffic.peers.iter().map(|ip| Peer { ip: *ip, tcp_port: None }).collect();
            // A refused connection explains a failure. A command that passes nevertheless has tested nothing there.
            if !self.has_failed() {
                self.peers.retain(|peer| !traffic.unreached_peers.contains(&peer.ip));
            }
            self.responses = Some(traffic.responses);
            self.calls_of_start = traffic.calls_of_start;
        }
        Ok(())
    }

    /// A command that has tested nothing may have neither succeeded nor failed.
    pub(super) fn has_succeeded(&self) -> bool {
        let is_complete = self.report.error.is_none() && !self.report.has_ended_early;
        !self.has_failed() && (!self.needs_evidence || (self.has_evidence() && is_complete))
    }

    /// The report counts too, because a pipe such as `pytest | tee` loses the exit status.
    pub(super) fn has_failed(&self) -> bool {
        !self.has_code(&[0]) || !self.report.failures.is_empty()
    }

    /// Whether it has failed in a way that says something about the system.
    pub(super) fn is_failed_test(&self, test: &TestCommand) -> bool {
        self.has_failed() && self.has_evidence() && !self.was_killed() && !self.is_broken(test)
    }

    /// Whether it may have left out tests after a failed one. Many scripts and runners do so silently.
    pub(super) fn may_have_ended_early(&self, test: &TestCommand) -> bool {
        // An argument may be a shell command, or `GOFLAGS=-failfast`.
        let mut words = test.argv.iter().flat_map(|argument| argument.split_whitespace());
        let fails_fast = words.any(|word| word.rsplit('=').next().is_some_and(|end| FAIL_FAST_OPTIONS.contains(&end)));
        // pytest always reports an early end.
        let has_continued = (self.report.has_continued && !fails_fast) || is_pytest(test);
        self.report.has_ended_early || (self.has_failed() && (!has_continued || is_chain(&test.argv)))
    }

    fn has_evidence(&self) -> bool {
        // A suite may connect only to decide that it skips its tests.
        let has_traffic = !self.nodes.is_empty() && (self.has_failed() || !self.report.has_skipped_all());
        // If all reported tests have passed, they don't explain an exit with an error.
        let is_reported = self.report.is_evidence() && (self.has_code(&[0]) || !self.report.failures.is_empty());
        has_traffic || is_reported || self.has_asserted
    }

    /// Whether it had no chance to finish its work: a time limit, a fault or the machine has ended it.
    pub(super) fn was_killed(&self) -> bool {
        match self.ending {
            Ending::Exited(status) => status.signal() == Some(nix::libc::SIGKILL),
            Ending::Timeout => true,
            Ending::NotStarted => false,
        }
    }

    /// Whether the program could not be run at all, which says nothing about the system.
    pub(super) fn is_broken(&self, test: &TestCommand) -> bool {
        self.ending == Ending::NotStarted
            || self.has_code(&CODES_OF_SHELL)
            || self.needs_rejected_call()
            || (is_pytest(test) && self.has_code(&CODES_OF_PYTEST))
    }

    /// Virtual time rejects some system calls, such as `userfaultfd`.
    fn needs_rejected_call(&self) -> bool {
        let is_missing_call = |message: &str| MISSING_CALL_ERRORS.iter().any(|error| message.contains(error));
        let failures = self.failures();
        let has_only_such_failures = !failures.is_empty() && failures.iter().all(|it| is_missing_call(&it.message));
        Control::current().is_some() && has_only_such_failures
    }

    /// Why it has not succeeded, in one line.
    pub(super) fn describe(&self) -> String {
        let ending = match (self.ending, &self.report.error) {
            (Ending::Timeout, _) => return "timeout; see --operation-deadline".into(),
            (Ending::NotStarted, _) => "it can't be started".into(),
            (Ending::Exited(_), Some(error)) => error.clone(),
            _ if !self.has_failed() && self.report.has_skipped_all() => "it skipped all of its tests".into(),
            _ if !self.has_failed() && self.report.has_ended_early => "it ran fewer tests than it had planned".into(),
            _ if !self.has_failed() => NO_EVIDENCE.into(),
            (Ending::Exited(status), None) if self.has_evidence() || !self.needs_evidence => status.to_string(),
            (Ending::Exited(status), None) => format!("{status}; {NO_EVIDENCE}"),
        };
        match self.failures().iter().find(|failure| !failure.message.is_empty()) {
            None => ending,
            Some(failure) => format!("{} ({ending})", shortened(&failure.message, MAX_LINE_CHARS)),
        }
    }

    /// The last lines of the output, each after a line break.
    pub(super) fn quote(&self) -> String {
        let lines = Vec::from_iter(self.output.lines().filter(|line| !line.trim().is_empty()));
        let last = &lines[lines.len().saturating_sub(QUOTED_LINES)..];
        last.iter().map(|line| format!("\n| {}", shortened(line, MAX_LINE_CHARS))).collect()
    }

    pub(super) fn has_code(&self, codes: &[i32]) -> bool {
        matches!(self.ending, Ending::Exited(status) if status.code().is_some_and(|code| codes.contains(&code)))
    }
}

/// Whether a shell runs several programs, and stops at the first that fails. A report then says nothing about the later ones.
fn is_chain(argv: &[String]) -> bool {
    let mut words = argv.iter().flat_map(|argument| argument.split([' ', ';', '\n']));
    let mut previous = "";
    let stops_at_errors = words.any(|word| {
        let is_for_shell = previous == "set" || previous.ends_with("sh");
        previous = word;
        is_for_shell && word.starts_with('-') && !word.starts_with("--") && word.contains('e')
    });
    let separators: &[char] = if stops_at_errors { &[';', '\n'] } else { &[] };
    argv.iter().any(|script| {
        let commands = script.split("&&").flat_map(|part| part.split(separators));
        let programs = commands.filter_map(|command| command.split_whitespace().next());
        programs.filter(|program| !SHELL_SETUP.contains(program)).count() > 1
    })
}

fn is_pytest(test: &TestCommand) -> bool {
    test.argv.iter().any(|word| word.ends_with("pytest"))
}

fn read_from_start(mut output: &File) -> io::Result<Vec<u8>> {
    output.rewind()?;
    let mut bytes = Vec::new();
    output.take(MAX_OUTPUT_BYTES).read_to_end(&mut bytes)?;
    Ok(bytes)
}
