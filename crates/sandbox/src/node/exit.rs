//! Decides which ends of processes are unexpected.
//!
//! Helpers, workers and daemonizing parents come and go. A node has a problem if
//!
//! - any of its processes dies of a signal that means a bug, such as SIGSEGV,
//! - its first process or its server fails: the server is the last process that listens on the port for clients,
//! - or all of its processes have ended.
//!
//! While a fault gives the node a reason to fail, such as a full disk, this is [tolerated](Node::tolerate_failures).

use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;
use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::process::ExitStatus;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use nix::libc::{SIGABRT, SIGBUS, SIGFPE, SIGHUP, SIGILL, SIGINT, SIGKILL, SIGSEGV, SIGSYS, SIGTERM, SIGTRAP};
use nix::unistd::Pid;
use rashomon_core::NodeId;
use rashomon_crash::Crash;

use super::tracer::{Event, Exit, Tracer};
use super::{Node, NodeCommand, NodeDisk, Shared, last_lines, read_end, start_mark};
use crate::listening::listeners;

const POLL_EVERY: Duration = Duration::from_millis(50);
const MAX_POLL_INTERVAL: Duration = Duration::from_millis(500);
const MAX_FAILED_HELPERS: usize = 3;
/// How much of a log is searched for the cause of a crash. Go prints the stacks of all goroutines after it.
const MAX_CRASH_BYTES: u64 = 1 << 20;

/// A process of a node that ended although no fault killed it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct UnexpectedExit {
    /// The node on which the process ran.
    pub node: NodeId,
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
    status.code().or(status.signal().map(|signal| 128 + signal))
}

impl Node {
    /// While this is on, the node is right to exit and to log errors. No [`UnexpectedExit`] is reported.
    pub fn tolerate_failures(&self, is_on: bool) {
        let log_len = std::fs::metadata(self.log_path()).map_or(0, |log| log.len());
        let mut incarnation = self.shared.lock();
        match (incarnation.tolerates_failures(), is_on) {
            (false, true) => incarnation.tolerated_log.push(log_len..u64::MAX),
            (true, false) => incarnation.tolerated_log.iter_mut().for_each(|range| range.end = range.end.min(log_len)),
            (true, true) | (false, false) => {}
        }
    }

    /// The bytes of the log that were written while failures were tolerated.
    pub fn tolerated_log(&self) -> Vec<Range<u64>> {
        self.shared.lock().tolerated_log.clone()
    }

    /// Whether an exit was tolerated since the node was last started or killed.
    pub fn has_failed(&self) -> bool {
        self.shared.lock().has_failed
    }
}

impl Shared {
    /// Follows the processes of the node until all have ended, and reports unexpected exits. Returns the status of the first
    /// process.
    pub(super) fn follow(&self, tracer: &Tracer, command: &NodeCommand) -> ExitStatus {
        let servers = Mutex::new(BTreeSet::new());
        let servers = || servers.lock().unwrap_or_else(PoisonError::into_inner);
        let find_servers = || -> BTreeSet<Pid> {
            command.client_port.map(|port| listeners(&self.namespace, self.processes(), port)).unwrap_or_default()
        };
        let mut first_status = ExitStatus::default();
        let mut is_reported = false;
        let mut on_exit = |Exit { process, status, name, closed_ports }| {
            let is_first = process == tracer.first;
            if is_first {
                first_status = status;
            }
            let is_bug =
                matches!(status.signal(), Some(SIGSEGV | SIGABRT | SIGBUS | SIGILL | SIGFPE | SIGSYS | SIGTRAP));
            // A crash is also a bug while the node shuts down.
            if !is_bug && self.is_exit_expected.load(Ordering::SeqCst) {
                return;
            }
            let mut servers = servers();
            let was_server = command.client_port.is_some_and(|port| closed_ports.contains(&port))
                || servers.remove(&process) && {
                    *servers = find_servers();
                    servers.is_empty()
                };
            if !is_first && exit_code(status).is_some_and(|code| command.restart_codes.contains(&code)) {
                // The first process fails if the exit was not by design after all.
                self.lock().restarts += 1;
            } else if is_bug || !status.success() && (is_first || was_server) {
                is_reported = true;
                self.report((!is_first).then_some(name), status);
            } else if !status.success() && !self.lock().tolerates_failures() {
                let failed = &mut self.lock().failed_helpers;
                if failed.len() < MAX_FAILED_HELPERS {
                    failed.insert(format!("{name} on {} ({status})", self.node));
                }
            }
        };
        std::thread::scope(|scope| {
            let (_running, ended) = channel::<()>();
            let servers = &servers;
            let find_servers = &find_servers;
            // The server may open its port at any time, and again after a supervisor has restarted it.
            let poll = move || {
                let mut interval = POLL_EVERY;
                while ended.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
                    let mut servers = servers();
                    if servers.is_empty() {
                        *servers = find_servers();
                    }
                    // Older kernels need milliseconds to list the ports. That would slow down servers that start slowly.
                    interval = if servers.is_empty() { MAX_POLL_INTERVAL.min(interval * 9 / 8) } else { POLL_EVERY };
                }
            };
            self.namespace.host.is_none().then(|| scope.spawn(poll));
            tracer.run(|event| match event {
                Event::Executed(process) => self.set_clock_of_new_program(process),
                Event::SyncsAll => self.disk.get().into_iter().for_each(NodeDisk::sync_all),
                Event::Exited(exit) => on_exit(exit),
            });
        });
        // The end of a daemon that is not traced can only be polled.
        while !tracer.is_tracing && !self.processes().list().is_empty() {
            std::thread::sleep(POLL_EVERY);
        }
        if !is_reported && !self.is_exit_expected.load(Ordering::SeqCst) {
            self.report(None, first_status);
        }
        first_status
    }

    fn report(&self, process: Option<String>, status: ExitStatus) {
        let mut incarnation = self.lock();
        if incarnation.tolerates_failures() {
            incarnation.has_failed = true;
            return;
        }
        let number = incarnation.number;
        drop(incarnation);
        let log = self.log_path();
        let last_lines = last_lines(&log);
        let end = read_end(&log, MAX_CRASH_BYTES);
        let start = end.rfind(&format!("--- {} ---", start_mark(self.node, number)));
        let crash = Crash::find(&end[start.unwrap_or(0)..], status.into());
        let exit = UnexpectedExit { node: self.node, incarnation: number, process, status, crash, log, last_lines };
        // If there is no receiver any more, the run is over.
        let _ = self.exits.send(exit);
    }
}
