//! A child process whose files are observed, such as a client program or a setup command.

use std::collections::BTreeSet;
use std::os::unix::process::ExitStatusExt;
use std::process::{Child, ChildStderr, ChildStdin, ChildStdout, Command, ExitStatus};
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::{io, thread};

use nix::libc::c_long;
use nix::sys::prctl;
use nix::sys::wait::waitpid;
use nix::unistd::{Pid, geteuid};

use super::peers::{PEER_CALLS, Peer, peer_of_call};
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
    traced: Option<Arc<Traced>>,
}

/// What the tracer has observed.
#[derive(Debug, Default)]
struct Traced {
    status: OnceLock<ExitStatus>,
    peers: Mutex<BTreeSet<Peer>>,
}

impl Traced {
    fn peers(&self) -> MutexGuard<'_, BTreeSet<Peer>> {
        self.peers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ObservedChild {
    /// Starts the command.
    ///
    /// # Errors
    /// The command or a thread can't be started.
    pub fn spawn(command: Command) -> io::Result<Self> {
        Self::spawn_with_calls(command, &[])
    }

    /// Starts the command, and also observes its [`peers`](Self::peers). That slows down each of its requests a little.
    ///
    /// # Errors
    /// The command or a thread can't be started.
    pub fn spawn_with_peers(command: Command) -> io::Result<Self> {
        Self::spawn_with_calls(command, &PEER_CALLS)
    }

    fn spawn_with_calls(mut command: Command, calls: &'static [c_long]) -> io::Result<Self> {
        let keeps_setuid = observation().as_ref().map(|observation| observation.keeps_setuid);
        let Some(keeps_setuid) = keeps_setuid else { return Ok(Self::new(command.spawn()?, None)) };
        let traced = Arc::new(Traced::default());
        let shared = Arc::clone(&traced);
        let (started, result) = channel();
        let tracer = thread::Builder::new().name("trace child".into());
        tracer.spawn(move || trace(command, keeps_setuid, calls, &started, &shared))?;
        let child = result.recv().map_err(io::Error::other)??;
        Ok(Self::new(child, Some(traced)))
    }

    /// Its process id.
    #[must_use]
    pub fn id(&self) -> i32 {
        self.child.id().cast_signed()
    }

    /// The addresses that it and its descendants have tried to reach. Empty if it is not traced.
    #[must_use]
    pub fn peers(&self) -> BTreeSet<Peer> {
        self.traced.as_ref().map(|traced| traced.peers().clone()).unwrap_or_default()
    }

    fn new(mut child: Child, traced: Option<Arc<Traced>>) -> Self {
        Self { stdin: child.stdin.take(), stdout: child.stdout.take(), stderr: child.stderr.take(), child, traced }
    }

    /// How it ended; `None` while it runs.
    ///
    /// # Errors
    /// As [`Child::try_wait`].
    pub fn try_wait(&mut self) -> io::Result<Option<ExitStatus>> {
        match &self.traced {
            Some(traced) => Ok(traced.status.get().copied()),
            None => self.child.try_wait(),
        }
    }

    /// Blocks until it has ended. Its descendants may still run.
    ///
    /// # Errors
    /// As [`Child::wait`].
    pub fn wait(&mut self) -> io::Result<ExitStatus> {
        match &self.traced {
            Some(traced) => Ok(*traced.status.wait()),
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
        if self.traced.is_none() && matches!(self.child.try_wait(), Ok(None)) {
            let process = Pid::from_raw(self.id());
            // Without the thread, a zombie is left.
            let _ = thread::Builder::new().spawn(move || waitpid(process, None));
        }
    }
}

/// Returns when the command and all its descendants have ended.
fn trace(command: Command, keeps_setuid: bool, calls: &[c_long], started: &Sender<io::Result<Child>>, traced: &Traced) {
    if !keeps_setuid && !geteuid().is_root() {
        // The filter needs this. After a failure, the command runs without a tracer.
        let _ = prctl::set_no_new_privs();
    }
    // Sending can't fail: the receiver waits for the result.
    let (tracer, child) = match Tracer::spawn(command, true, calls) {
        Ok(spawned) => spawned,
        Err(error) => return drop(started.send(Err(error))),
    };
    drop(started.send(Ok(child)));
    tracer.run(|thread, event| match event {
        TraceEvent::Exited(raw) if thread == tracer.first => {
            traced.status.get_or_init(|| ExitStatus::from_raw(raw));
        }
        TraceEvent::Calls(number, arguments) => traced.peers().extend(peer_of_call(thread, number, arguments)),
        _ => {}
    });
}
