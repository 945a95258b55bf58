//! A child process whose files are observed, such as a client program or a setup command.

use std::os::unix::process::ExitStatusExt;
use std::process::{Child, ChildStderr, ChildStdin, ChildStdout, Command, ExitStatus};
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, OnceLock};
use std::{io, thread};

use nix::sys::prctl;
use nix::sys::wait::waitpid;
use nix::unistd::{Pid, geteuid};

use super::{TraceEvent, Tracer, observation};

/// Like [`Child`], but traced after [`observe_children`](super::observe_children). It must not outlive this process: it could
/// open no files then.
#[derive(Debug)]
pub struct ObservedChild {
    /// Its standard input, if that is a pipe.
    pub stdin: Option<ChildStdin>,
    /// Its standard output, if that is a pipe.
    pub stdout: Option<ChildStdout>,
    /// Its standard error, if that is a pipe.
    pub stderr: Option<ChildStderr>,
    child: Child,
    /// If it has a tracer, only that thread may wait for it, and stores the result here.
    traced_status: Option<Arc<OnceLock<ExitStatus>>>,
}

impl ObservedChild {
    /// Starts the command.
    ///
    /// # Errors
    /// The command or a thread can't be started.
    pub fn spawn(mut command: Command) -> io::Result<Self> {
        let keeps_setuid = observation().as_ref().map(|observation| observation.keeps_setuid);
        let Some(keeps_setuid) = keeps_setuid else { return Ok(Self::new(command.spawn()?, None)) };
        let status = Arc::new(OnceLock::new());
        let shared_status = Arc::clone(&status);
        let (started, result) = channel();
        let tracer = thread::Builder::new().name("trace child".into());
        tracer.spawn(move || trace(command, keeps_setuid, &started, &shared_status))?;
        let child = result.recv().map_err(io::Error::other)??;
        Ok(Self::new(child, Some(status)))
    }

    fn new(mut child: Child, traced_status: Option<Arc<OnceLock<ExitStatus>>>) -> Self {
        Self {
            stdin: child.stdin.take(),
            stdout: child.stdout.take(),
            stderr: child.stderr.take(),
            child,
            traced_status,
        }
    }

    /// How it ended; `None` while it runs.
    ///
    /// # Errors
    /// As [`Child::try_wait`].
    pub fn try_wait(&mut self) -> io::Result<Option<ExitStatus>> {
        match &self.traced_status {
            Some(status) => Ok(status.get().copied()),
            None => self.child.try_wait(),
        }
    }

    /// Blocks until it has ended. Its descendants may still run.
    ///
    /// # Errors
    /// As [`Child::wait`].
    pub fn wait(&mut self) -> io::Result<ExitStatus> {
        match &self.traced_status {
            Some(status) => Ok(*status.wait()),
            None => self.child.wait(),
        }
    }

    /// Sends SIGKILL, unless it has ended.
    ///
    /// # Errors
    /// As [`Child::kill`].
    pub fn kill(&mut self) -> io::Result<()> {
        if self.try_wait()?.is_some() {
            return Ok(());
        }
        self.child.kill()
    }
}

impl Drop for ObservedChild {
    /// Does not wait: even a killed process may hang on a disk that has a fault.
    fn drop(&mut self) {
        if self.traced_status.is_none() && matches!(self.child.try_wait(), Ok(None)) {
            let process = Pid::from_raw(self.child.id().cast_signed());
            // Without the thread, a zombie is left.
            let _ = thread::Builder::new().spawn(move || waitpid(process, None));
        }
    }
}

/// Returns when the command and all its descendants have ended.
fn trace(command: Command, keeps_setuid: bool, started: &Sender<io::Result<Child>>, status: &OnceLock<ExitStatus>) {
    if !keeps_setuid && !geteuid().is_root() {
        // The filter needs this. After a failure, the command runs without a tracer.
        let _ = prctl::set_no_new_privs();
    }
    // Sending can't fail: the receiver waits for the result.
    let (tracer, child) = match Tracer::spawn(command, true, &[]) {
        Ok(spawned) => spawned,
        Err(error) => return drop(started.send(Err(error))),
    };
    drop(started.send(Ok(child)));
    tracer.run(|thread, event| {
        if let TraceEvent::Exited(raw) = event
            && thread == tracer.first
        {
            status.get_or_init(|| ExitStatus::from_raw(raw));
        }
    });
}
