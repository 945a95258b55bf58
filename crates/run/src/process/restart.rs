//! Starts the program of the user again, so that it reaches the same line in a child process.

use std::env;
use std::ffi::OsString;
use std::io;
use std::path::Path;
use std::process::Command;

use nix::unistd::geteuid;
use serde::{Deserialize, Serialize};

/// Is set in the restarted program.
const RESTARTED: &str = "RASHOMON_RESTARTED";
/// Is set if its sandbox has a user namespace.
const USER_NAMESPACE: &str = "RASHOMON_USER_NAMESPACE";

/// How to start the `#[test]` or the `main` function of a thread again.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Restart {
    program: OsString,
    arguments: Vec<OsString>,
    /// What the program needs to reach the same line. It gets this after its plan.
    pub(crate) state: String,
}

impl Restart {
    pub(crate) fn of_this_thread(state: String) -> io::Result<Self> {
        let arguments = match std::thread::current().name() {
            // The test harness names the thread of a test after the test.
            Some(test) if test != "main" => {
                [test, "--exact", "--nocapture", "--include-ignored", "--quiet", "--test-threads=1"]
                    .map(Into::into)
                    .into()
            }
            Some(_) | None => env::args_os().skip(1).collect(),
        };
        Ok(Self { program: env::current_exe()?.into(), arguments, state })
    }

    /// Whether this process is a restarted program.
    pub(crate) fn has_happened() -> bool {
        env::var_os(RESTARTED).is_some()
    }

    pub(crate) fn is_in_user_namespace() -> bool {
        env::var_os(USER_NAMESPACE).is_some()
    }

    pub(crate) fn program(&self) -> &Path {
        self.program.as_ref()
    }

    pub(crate) fn command(&self) -> Command {
        let mut command = Command::new(&self.program);
        command.args(&self.arguments).env(RESTARTED, "1");
        command
    }

    /// The command in new namespaces. A test has several threads, so it can't enter them itself.
    pub(crate) fn command_in_sandbox(&self) -> Command {
        let mut command = Command::new("unshare");
        command.args(["--net", "--mount", "--pid", "--uts", "--ipc", "--fork", "--kill-child", "--mount-proc"]);
        if !geteuid().is_root() {
            command.args(["--user", "--map-root-user"]).env(USER_NAMESPACE, "1");
        }
        command.arg("--").arg(&self.program).args(&self.arguments).env(RESTARTED, "1");
        command
    }
}
