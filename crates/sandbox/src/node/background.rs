//! Whether a failed process was a worker or a helper, if neither its sockets nor a stack trace show that.
//!
//! There are two signs of a worker: it is a fork of its master, and it was started with the server and stayed.
//! A process that was started after an `accept` may exist for one request, so it is never certain that it is a worker.

use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::time::Duration;

use rashomon_control::Exit;

/// A process that still runs this long after its node became ready is no step of the start.
const MIN_STAY: Duration = Duration::from_secs(2);
/// A master may open its port this long before it starts its workers.
const MAX_START_DELAY: Duration = Duration::from_secs(1);
/// Scripts use the exit status of these programs as a condition.
const SCRIPT_TOOLS: [&str; 10] = ["ash", "bash", "busybox", "coreutils", "dash", "grep", "ksh", "sh", "timeout", "zsh"];
/// These servers have a process for each connection, which rejects its client by exiting with an error.
const FORKING_SERVERS: [&str; 8] =
    ["dropbear", "postgres", "proftpd", "pure-ftpd", "socat", "sshd", "sshd-session", "vsftpd"];
/// A child exits with one of these if it can't load a program.
const EXEC_FAILURES: [i32; 3] = [126, 127, 255];

/// Ordered by the strength of the evidence.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum BackgroundProcess {
    Helper,
    PossibleWorker,
    Worker,
}

impl BackgroundProcess {
    /// `since_ready` is the time since the node first became ready after its last start.
    pub(super) fn of(exit: &Exit, since_ready: Duration) -> Self {
        let origin = &exit.origin;
        let Some(code) = ExitStatus::from_raw(exit.status).code() else { return Self::Helper };
        let executable = origin.executable.as_str();
        if SCRIPT_TOOLS.contains(&executable) {
            return Self::Helper;
        }
        let is_exec_failure = exit.age < MIN_STAY && EXEC_FAILURES.contains(&code);
        let is_like_master = origin.is_copy_of_parent && !is_exec_failure;
        if origin.follows_accept {
            let may_be_worker = (is_like_master || exit.age >= MIN_STAY) && !FORKING_SERVERS.contains(&executable);
            return if may_be_worker { Self::PossibleWorker } else { Self::Helper };
        }
        let has_stayed = since_ready.min(exit.age) >= MIN_STAY && exit.age + MAX_START_DELAY >= since_ready;
        // A master that serves clients itself may end its children with 1 by design, as PostgreSQL does.
        if has_stayed && is_like_master && exit.accepting_parent.is_none() {
            Self::Worker
        } else if has_stayed || is_like_master {
            Self::PossibleWorker
        } else {
            Self::Helper
        }
    }
}
