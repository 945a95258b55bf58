//! The first process of a node that has several processes, a special first start, or exits by design.

use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{Child, ExitStatus, Stdio};
use std::thread::sleep;
use std::time::Duration;

use nix::sys::signal::{Signal, raise};
use nix::sys::wait::{Id, WaitPidFlag, waitid};
use rashomon_command::{RestartRule, STARTED_MARKER};
use rashomon_sandbox::exit_code;
use serde::{Deserialize, Serialize};

use crate::description::Restart;
use crate::template::Command;

/// A process that exits at once must not use a whole processor.
const RESTART_PAUSE: Duration = Duration::from_millis(500);
/// How much of the end of the log is searched for the reason of an exit.
const MAX_LOG_BYTES: u64 = 1 << 20;
/// Standard output is the log of the node.
const LOG: &str = "/proc/self/fd/1";
const KEEP_RUNNING: &str = ", but each [[process]] must keep running: use [[init]] or [[setup]] for a step that ends";

/// A process of a node.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct NodeProcess {
    /// The command for the first start of the node.
    pub(crate) first: Command,
    pub(crate) later: Command,
    pub(crate) restart: Option<Restart>,
}

/// Runs the processes of a node.
#[derive(Debug, Default)]
pub struct NodeInit {
    running: Vec<Running>,
    /// Of the process that has ended, and was not restarted.
    final_status: Option<ExitStatus>,
}

#[derive(Debug)]
struct Running {
    child: Child,
    /// The length of the log at its start.
    log_offset: u64,
}

impl NodeInit {
    /// Runs the processes in a file until one ends, and is not restarted. Returns what happened; the others still run.
    pub fn run(&mut self, file: &Path) -> String {
        self.run_until_one_ends(file).unwrap_or_else(|error| error.to_string())
    }

    /// The exit code of the process that has ended the node. The signature of a crash depends on it.
    ///
    /// It is only 0 for a single process, which may be a job. Otherwise that exit has taken other processes with it.
    #[must_use]
    pub fn exit_code(&self) -> Option<u8> {
        let code = u8::try_from(exit_code(self.final_status?)?).ok()?;
        (code != 0 || self.running.len() == 1).then_some(code)
    }

    /// If a signal from outside has ended the process, such as that of the out-of-memory killer, this process dies of it, too.
    /// An exit code would make it a crash.
    pub fn pass_on_signal(&self) {
        let signal = self.final_status.and_then(|status| Signal::try_from(status.signal()?).ok());
        if let Some(signal @ (Signal::SIGKILL | Signal::SIGTERM | Signal::SIGINT | Signal::SIGHUP)) = signal {
            // If the signal is ignored, the exit code still names it.
            let _ = raise(signal);
        }
    }

    /// Kills the processes that still run.
    pub fn kill_all(&mut self) {
        for Running { child, .. } in &mut self.running {
            // The process may have ended already.
            let _ = child.kill();
        }
    }

    fn run_until_one_ends(&mut self, file: &Path) -> io::Result<String> {
        let text = fs::read(file).map_err(|error| io::Error::other(format!("reading {}: {error}", file.display())))?;
        let processes: Vec<NodeProcess> = serde_json::from_slice(&text)?;
        let is_first_start = File::create_new(file.with_file_name(STARTED_MARKER)).is_ok();
        for NodeProcess { first, later, .. } in &processes {
            self.running.push(start(if is_first_start { first } else { later })?);
        }
        loop {
            for (running, NodeProcess { later, restart, .. }) in self.running.iter_mut().zip(&processes) {
                let Some(status) = running.child.try_wait()? else { continue };
                let name = later.argv.join(" ");
                if !restart.as_ref().is_some_and(|restart| is_restarted(restart, status, running.log_offset)) {
                    self.final_status = Some(status);
                    let advice = if status.success() && processes.len() > 1 { KEEP_RUNNING } else { "" };
                    return Ok(format!("`{name}` ended: {status}{advice}"));
                }
                println!("{} ({status}): {name} ---", RestartRule::LOG_MARK);
                sleep(RESTART_PAUSE);
                *running = start(later)?;
            }
            // It leaves the child for `try_wait`. After an interruption, the loop comes back here.
            let _ = waitid(Id::All, WaitPidFlag::WEXITED | WaitPidFlag::WNOWAIT);
        }
    }
}

fn start(command: &Command) -> io::Result<Running> {
    let (program, args) = command.argv.split_first().ok_or(io::ErrorKind::InvalidInput)?;
    let log_offset = fs::metadata(LOG).map_or(0, |log| log.len());
    let child = std::process::Command::new(program).args(args).envs(&command.environment).stdin(Stdio::null()).spawn();
    Ok(Running { child: child.map_err(|error| io::Error::other(format!("starting {program}: {error}")))?, log_offset })
}

fn is_restarted(restart: &Restart, status: ExitStatus, log_offset: u64) -> bool {
    let read_log = || log_since(log_offset).unwrap_or_default();
    exit_code(status).is_some_and(|code| restart.rule().matches(code, read_log))
}

fn log_since(offset: u64) -> io::Result<String> {
    let mut log = File::open(LOG)?;
    log.seek(SeekFrom::Start(offset.max(log.metadata()?.len().saturating_sub(MAX_LOG_BYTES))))?;
    let mut bytes = Vec::new();
    log.take(MAX_LOG_BYTES).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
