//! Decides which ends of processes are unexpected.
//!
//! Helpers, workers and daemonizing parents come and go. A node has a problem if
//!
//! - any of its processes dies of a signal that means a bug, such as SIGSEGV,
//! - its first process or its server fails: the server is the last process that listens on the port for clients,
//! - a worker fails, or a process that we restart,
//! - or all of its processes have ended.
//!
//! Each of these is a crash, unless [`Excuses`](crate::Excuses) has a cause for it.

use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::process::ExitStatus;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use std::{fmt, fs};

use nix::libc::{SIGABRT, SIGBUS, SIGFPE, SIGHUP, SIGILL, SIGINT, SIGKILL, SIGSEGV, SIGSYS, SIGTERM, SIGTRAP};
use nix::unistd::Pid;
use rashomon_command::RestartRule;
use rashomon_control::Exit;
use rashomon_core::{NodeEventKind, NodeId};
use rashomon_crash::{
    Crash, Defect, last_exception_of_forking_server, mentions_closed_connection, mentions_io_error,
    mentions_unreachable_peer, quotes_io_error,
};
use rashomon_tracee::CrashPlace;

use super::background::BackgroundProcess;
use super::crash_place::with_place;
use super::{Node, NodeCommand, NodeDisk, Shared, last_lines, read_end, start_mark};
use crate::Cause;
use crate::excuses::{ExitFacts, Replacement};

/// A process that ends sooner with a stack trace may have existed for one request.
const MIN_WORKER_AGE: Duration = Duration::from_secs(1);
/// A process that fails this soon after a server is its wrapper, and has no other excuse.
const WRAPPER_DELAY: Duration = Duration::from_millis(500);
/// Shells and some runtimes report a signal as this code plus its number.
const SIGNAL_BASE: i32 = 128;
const MAX_FAILED_HELPERS: usize = 3;
/// How much of a log is searched for the cause of a crash. Go prints the stacks of all goroutines after it.
const MAX_CRASH_BYTES: u64 = 1 << 20;

/// A process of a node that ended although no fault killed it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct UnexpectedExit {
    /// The node on which the process ran.
    pub node: NodeId,
    /// When the exit was noticed.
    pub at: Instant,
    /// How often the node had been started.
    pub incarnation: u32,
    /// The name of the process, if it is not the one that the command of the node started.
    pub process: Option<String>,
    /// How it ended.
    pub status: ExitStatus,
    /// Why it ended, according to what this incarnation has logged.
    pub crash: Crash,
    /// The path of the node's log.
    pub log: PathBuf,
    /// The last lines of the log.
    pub last_lines: Vec<String>,
    /// Whether a disk of the machine was full at that time, or just before.
    pub is_machine_full: bool,
    /// A node that was unavailable, if the process may have given up for that reason and nothing restarts it.
    pub unavailable_peer: Option<NodeId>,
    /// Whether it has also named a failed connection as its reason. Only its authors know whether it may exit then.
    pub has_lost_peer: bool,
}

impl UnexpectedExit {
    /// Whether another process ended it, such as the out-of-memory killer or a supervisor.
    #[must_use]
    pub fn is_from_outside(&self) -> bool {
        matches!(self.status.signal(), Some(SIGKILL | SIGTERM | SIGINT | SIGHUP))
    }

    /// One sentence without the log: `process postgres of n1 ended unexpectedly (signal: 11 (SIGSEGV))`.
    #[must_use]
    pub fn summary(&self) -> String {
        let process = self.process.as_ref().map(|name| format!("process {name} of ")).unwrap_or_default();
        format!("{process}{} ended unexpectedly ({})", self.node, self.status)
    }
}

impl fmt::Display for UnexpectedExit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; the end of {}:", self.summary(), self.log.display())?;
        self.last_lines.iter().try_for_each(|line| write!(f, "\n  | {line}"))
    }
}

/// The exit code as a shell reports it: for a process that died of a signal, 128 plus the number of the signal.
#[must_use]
pub fn exit_code(status: ExitStatus) -> Option<i32> {
    status.code().or(status.signal().map(|signal| SIGNAL_BASE + signal))
}

impl Node {
    /// Notes that the disk begins to fail. Requests that earlier faults have affected explain no exit.
    pub fn forget_disk_errors(&self) {
        let affected = self.shared.affected_requests();
        self.shared.lock().affected_requests_before = affected;
    }

    /// Whether the current failure of its disk has affected a request.
    pub fn has_disk_errors(&self) -> bool {
        self.shared.has_disk_errors()
    }

    /// Whether the node needs a restart after an excused exit.
    pub fn has_failed(&self) -> bool {
        self.shared.lock().has_failed
    }
}

impl Shared {
    /// Reports or records the end of a process, if it matters. Returns whether it also explains the end of the whole node.
    pub(super) fn check_exit(&self, exit: &Exit, first: Pid, command: &NodeCommand) -> bool {
        let status = ExitStatus::from_raw(exit.status);
        let is_bug = is_crash(status) || exit.trap.is_some();
        let is_first = exit.process == first.as_raw();
        // A crash is also a bug while the node shuts down.
        if !is_bug && self.is_exit_expected.load(Ordering::SeqCst) {
            if (is_first || exit.has_accepted) && command.restart_rules.is_empty() {
                self.record_exit_before_kill(exit);
            }
            return false;
        }
        let was_server = command.client_port.is_some_and(|port| exit.closed_ports.contains(&port));
        if status.success() {
            if was_server && !is_first {
                self.record_caught_error(exit);
            }
            return false;
        }
        let is_fatal = is_bug || is_first || was_server;
        let matches = |rule: &&RestartRule| {
            !is_first && exit_code(status).is_some_and(|code| rule.matches(code, || self.log_of_incarnation()))
        };
        let rule = command.restart_rules.iter().find(matches);
        // If our init does not restart its child, it logs the reason and fails itself.
        let is_below_init = command.has_init && exit.parent == first.as_raw();
        let is_restarted = is_below_init && rule.is_some();
        // Our init kills its other children after one has ended. Its own status tells whether the signal came from outside.
        if is_below_init && !is_restarted && status.signal() == Some(SIGKILL) {
            return false;
        }
        let is_wrapper = self.lock().server_failed_at.is_some_and(|at| at.elapsed() < exit.age.min(WRAPPER_DELAY));
        let may_be_worker = !is_fatal && !is_below_init;
        let background = if may_be_worker && !is_wrapper && !is_retired(status) {
            BackgroundProcess::of(exit, self.excuses.since_first_ready(self.node))
        } else {
            BackgroundProcess::Helper
        };
        let background = if may_be_worker { background.max(self.kind_by_connections(exit)) } else { background };
        let is_worker = background == BackgroundProcess::Worker;
        let replacement = Replacement {
            grace: rule.map_or(RestartRule::DEFAULT_GRACE, |rule| rule.grace),
            has_declared_reason: rule.is_some_and(|rule| !rule.log_texts.is_empty()),
        };
        if !is_fatal && !is_restarted && !is_worker {
            // Virtual time sees these exits despite `trace = false`, with which the user has declared them normal.
            if background == BackgroundProcess::PossibleWorker && !command.is_untraced {
                self.record_possible_worker(exit, replacement);
            } else {
                self.record_helper(&exit.name, status);
            }
            return false;
        }

        let replacement = (rule.is_some() || is_worker).then_some(replacement);
        let has_served = was_server || is_worker || is_wrapper || exit.has_accepted;
        if has_served {
            self.lock().server_failed_at = Some(Instant::now());
        }
        let facts = ExitFacts { has_served, replacement, ..self.facts_of_process(exit) };
        self.excuse_or_report(&facts, (!is_first).then_some(exit.name.as_str()), status, &exit.crash_place);
        if is_restarted {
            let description = format!("process {} was restarted, as `restart` says", exit.name);
            self.excuses.record(NodeEventKind::Restart, self.node, &description);
        }
        replacement.is_none()
    }

    /// On a busy machine, a kill needs time to arrive. A server that fails meanwhile may have crashed, or it may have lost
    /// another node that the same fault has killed first.
    fn record_exit_before_kill(&self, exit: &Exit) {
        let status = ExitStatus::from_raw(exit.status);
        let has_own_error = status.code().is_some_and(|code| code != 0 && code != SIGNAL_BASE + SIGKILL);
        let is_explained = self.excuses.has_direct_cause(self.node) || self.lock().has_failed;
        if has_own_error && !is_explained && self.is_kill_expected.load(Ordering::SeqCst) {
            let description =
                format!("process {} ended ({status}) just before it was killed: this may be a crash", exit.name);
            self.excuses.record(NodeEventKind::UnclearExit, self.node, &description);
        }
    }

    /// All processes have ended, and none of them explains that.
    pub(super) fn check_end(&self, first_status: ExitStatus) {
        self.excuse_or_report(&self.facts_of_node(first_status), None, first_status, &CrashPlace::default());
    }

    /// Without a tracer, only the log shows that our init has restarted a process, and not when.
    pub(super) fn record_untraced_restarts(&self) {
        for _ in self.log_of_incarnation().matches(RestartRule::LOG_MARK) {
            let description = "a process had exited and was restarted: without tracing, the cause is unknown";
            self.excuses.record(NodeEventKind::UnclearExit, self.node, description);
        }
    }

    /// What the connections of a process and of its parent show about it.
    fn kind_by_connections(&self, exit: &Exit) -> BackgroundProcess {
        let status = ExitStatus::from_raw(exit.status);
        // A child for one connection inherits the listener. It may fail because our client has given up.
        if exit.accepting_parent.is_some() && self.has_lost_its_client(status) {
            return BackgroundProcess::Helper;
        }
        // Such a child may also accept a second connection for its data, as in FTP.
        let may_serve_one_client = exit.origin.follows_accept && exit.origin.is_copy_of_parent;
        if exit.has_accepted && !may_serve_one_client {
            return if is_retired(status) { BackgroundProcess::Helper } else { BackgroundProcess::Worker };
        }
        if exit.has_accepted && status.signal() == Some(SIGKILL) {
            return BackgroundProcess::PossibleWorker;
        }
        // The master may accept the connections itself, and hand them over.
        let may_serve = exit.has_accepted || exit.accepting_parent.as_ref() == Some(&exit.name);
        if !may_serve || status.code().is_none() {
            return BackgroundProcess::Helper;
        }
        let crash = self.logged_crash(status);
        // The process of one connection may also give up on a client that is silent, or was cut off.
        let may_have_lost_client = may_serve_one_client && quotes_io_error(crash.error()) && !crash.is_assertion();
        if !crash.has_trace {
            BackgroundProcess::Helper
        } else if exit.age < MIN_WORKER_AGE || may_have_lost_client {
            BackgroundProcess::PossibleWorker
        } else {
            BackgroundProcess::Worker
        }
    }

    fn has_lost_its_client(&self, status: ExitStatus) -> bool {
        match last_exception_of_forking_server(&self.log_of_incarnation()) {
            Some(exception) if status.code() == Some(1) => mentions_closed_connection(exception),
            _ => mentions_closed_connection(self.logged_crash(status).error()),
        }
    }

    fn logged_crash(&self, status: ExitStatus) -> Crash {
        Crash::find(&self.log_of_incarnation(), status.into())
    }

    /// A server may catch an error, print its trace, and exit with 0. A supervisor then hides the crash.
    fn record_caught_error(&self, exit: &Exit) {
        let replacement = Replacement { grace: RestartRule::DEFAULT_GRACE, has_declared_reason: false };
        let facts = ExitFacts { replacement: Some(replacement), ..self.facts_of_process(exit) };
        let is_excused = self.excuses.find(&facts).is_some_and(|excuse| !excuse.is_doubtful);
        if facts.has_trace && !is_excused {
            let description = format!("process {} exited with 0 after a stack trace: it may have crashed", exit.name);
            self.excuses.record(NodeEventKind::UnclearExit, self.node, &description);
        }
    }

    /// Without a stack trace, any cause that would excuse a worker is enough to list the process as a helper.
    fn record_possible_worker(&self, exit: &Exit, replacement: Replacement) {
        let status = ExitStatus::from_raw(exit.status);
        let facts = ExitFacts { replacement: Some(replacement), ..self.facts_of_process(exit) };
        let is_excused = self.excuses.find(&facts).is_some_and(|excuse| !excuse.is_doubtful || !facts.has_trace);
        let is_of_ended_connection = exit.origin.follows_accept && self.has_lost_its_client(status);
        if is_excused || is_of_ended_connection {
            return self.record_helper(&exit.name, status);
        }
        let description = format!(
            "process {} ended ({status}): it may be a worker that has crashed. If such exits are normal, set trace = false",
            exit.name
        );
        self.excuses.record(NodeEventKind::UnclearExit, self.node, &description);
    }

    fn record_helper(&self, name: &str, status: ExitStatus) {
        if self.excuses.has_direct_cause(self.node) {
            return;
        }
        let failed = &mut self.lock().failed_helpers;
        if failed.len() < MAX_FAILED_HELPERS {
            failed.insert(format!("{name} on {} ({status})", self.node));
        }
    }

    /// The facts of an exit, with the age of the process and its last error.
    fn facts_of_process(&self, exit: &Exit) -> ExitFacts {
        let status = ExitStatus::from_raw(exit.status);
        let crash = self.logged_crash(status);
        let has_io_error = mentions_io_error(crash.error()) && !crash.is_assertion();
        let of_node = self.facts_of_node(status);
        let defect = exit.trap.map(Defect::of_trap).or(of_node.defect);
        ExitFacts { age: exit.age, defect, has_io_error, has_trace: crash.has_trace, ..of_node }
    }

    /// The facts of an exit after which the node can't go on.
    fn facts_of_node(&self, status: ExitStatus) -> ExitFacts {
        ExitFacts {
            node: self.node,
            age: Duration::MAX,
            has_served: true,
            defect: Defect::of_exit(&self.log_of_process(), status.into()),
            has_disk_errors: self.has_disk_errors(),
            has_io_error: false,
            has_trace: false,
            replacement: None,
        }
    }

    fn has_disk_errors(&self) -> bool {
        let affected = self.affected_requests();
        affected > self.lock().affected_requests_before
    }

    fn affected_requests(&self) -> u64 {
        self.disk.get().map_or(0, NodeDisk::affected_requests)
    }

    fn excuse_or_report(&self, facts: &ExitFacts, process: Option<&str>, status: ExitStatus, place: &CrashPlace) {
        let excuse = self.excuses.find(facts);
        // Otherwise two processes that keep exiting would excuse each other.
        if excuse.is_none() || facts.replacement.is_none() {
            self.excuses.set(self.node, Cause::Exited, true);
            self.excuses.set(self.node, Cause::Exited, false);
        }
        let Some(excuse) = excuse else { return self.report(facts, process, status, place) };

        // A new process would find the same damaged file.
        let needs_restart = facts.replacement.is_none() || excuse.cause == Cause::DamagedFile;
        // Wrappers end after their server.
        let is_consequence = self.lock().has_failed && process.is_none();
        if !is_consequence {
            let subject = process.map_or_else(|| "the server".into(), |name| format!("process {name}"));
            self.excuses.record_exit(self.node, &format!("{subject} ended ({status})"), &excuse);
        }
        self.lock().has_failed |= needs_restart;
        if !facts.has_served {
            self.tolerate_last_trace(status);
        }
    }

    /// Many programs panic if they can't reach another service at their start.
    fn tolerate_last_trace(&self, status: ExitStatus) {
        let of_process = self.log_of_process();
        let end = fs::metadata(self.log_path()).map_or(0, |file| file.len());
        let crash = Crash::find(&of_process, status.into());
        let trace = of_process
            .split_inclusive('\n')
            .skip_while(|line| line.trim().is_empty() || !crash.includes(line.trim_end()));
        let trace_bytes: usize = trace.map(str::len).sum();
        self.excuses.tolerate_log(self.node, end.saturating_sub(trace_bytes as u64)..end);
    }

    /// The end of what the node has logged since its last start.
    fn log_of_incarnation(&self) -> String {
        let mark = format!("--- {} ---", start_mark(self.node, self.lock().number));
        let mut end = read_end(&self.log_path(), MAX_CRASH_BYTES);
        end.split_off(end.rfind(&mark).unwrap_or(0))
    }

    /// The same, but without the processes that our init has replaced.
    fn log_of_process(&self) -> String {
        let mut log = self.log_of_incarnation();
        // The last line may already announce the successor of this process.
        let last_line = log.trim_end().rfind('\n').unwrap_or(0);
        log.split_off(log[..last_line].rfind(RestartRule::LOG_MARK).unwrap_or(0))
    }

    fn report(&self, facts: &ExitFacts, process: Option<&str>, status: ExitStatus, place: &CrashPlace) {
        let is_machine_full = self.space.was_just_full(&self.writable_folders());
        let at = Instant::now();
        self.lock().server_failed_at = Some(at);
        let incarnation = self.lock().number;
        let log = self.log_path();
        let last_lines = last_lines(&log);
        let crash = with_place(self.logged_crash(status), place);
        let process = process.map(Into::into);
        let may_have_given_up =
            facts.defect.is_none() && facts.replacement.is_none() && (facts.has_io_error || !facts.has_served);
        let unavailable_peer = self.excuses.unavailable_peer(self.node).filter(|_| may_have_given_up);
        // A server that has served has not planned an uncaught error.
        let is_planned = !crash.has_trace || !facts.has_served;
        let has_lost_peer = unavailable_peer.is_some() && is_planned && mentions_unreachable_peer(crash.error());
        if has_lost_peer {
            self.tolerate_last_trace(status);
        }
        let exit = UnexpectedExit {
            node: self.node,
            at,
            incarnation,
            process,
            status,
            crash,
            log,
            last_lines,
            is_machine_full,
            unavailable_peer,
            has_lost_peer,
        };
        // If there is no receiver any more, the run is over.
        let _ = self.exits.send(exit);
    }
}

/// Masters retire their workers with all kinds of signals, but SIGKILL is their last resort.
fn is_retired(status: ExitStatus) -> bool {
    match status.code() {
        Some(code) => matches!(code - SIGNAL_BASE, SIGHUP | SIGINT | SIGTERM),
        None => status.signal() != Some(SIGKILL),
    }
}

fn is_crash(status: ExitStatus) -> bool {
    matches!(status.signal(), Some(SIGABRT | SIGSEGV | SIGBUS | SIGILL | SIGFPE | SIGSYS | SIGTRAP))
}
