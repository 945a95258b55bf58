//! What the tracer knows about the living processes of a node. In virtual time, the supervisor knows the same.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::time::Instant;

use nix::libc::SIGKILL;
use nix::unistd::Pid;
use rashomon_control::Exit;
use rashomon_tracee::{CrashSite, FatalTrap, Origin};

#[derive(Default)]
pub(super) struct ProcessTable {
    /// By thread: its process.
    threads: BTreeMap<Pid, Pid>,
    processes: BTreeMap<Pid, Process>,
}

struct Process {
    /// When it was created or last loaded a program.
    started_at: Instant,
    has_accepted: bool,
    origin: Origin,
    crash_site: CrashSite,
    fatal_trap: FatalTrap,
}

/// Fields of `/proc/THREAD/status`.
pub(super) struct ThreadStatus {
    pub(super) name: String,
    pub(super) process: Pid,
    parent: Pid,
}

impl ThreadStatus {
    /// `None` if the thread was reaped.
    pub(super) fn read(thread: Pid) -> Option<Self> {
        let status = fs::read(format!("/proc/{thread}/status")).ok()?;
        let status = String::from_utf8_lossy(&status);
        let field = |name: &str| status.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
        let id = |name: &str| field(name)?.parse().ok().map(Pid::from_raw);
        Some(Self { name: field("Name:")?.to_owned(), process: id("Tgid:")?, parent: id("PPid:")? })
    }
}

impl ProcessTable {
    /// Adds a thread or a process, unless it is known.
    pub(super) fn add(&mut self, thread: Pid) {
        if self.threads.contains_key(&thread) {
            return;
        }
        let Some(status) = ThreadStatus::read(thread) else { return };
        self.threads.insert(thread, status.process);
        if status.process == thread {
            let parent = self.processes.get(&status.parent);
            let origin = parent.map(|parent| parent.origin.of_child(parent.has_accepted)).unwrap_or_default();
            self.processes.insert(
                thread,
                Process {
                    started_at: Instant::now(),
                    has_accepted: false,
                    origin,
                    crash_site: CrashSite::default(),
                    fatal_trap: FatalTrap::default(),
                },
            );
        }
    }

    pub(super) fn note_program(&mut self, id: Pid) {
        if let Some(process) = self.processes.get_mut(&id) {
            process.started_at = Instant::now();
            process.has_accepted = false;
            process.origin.note_program(id.as_raw());
        }
    }

    pub(super) fn process_of(&self, thread: Pid) -> Option<Pid> {
        self.threads.get(&thread).copied()
    }

    pub(super) fn note_accept(&mut self, thread: Pid) {
        if let Some(process) = self.threads.get(&thread).and_then(|id| self.processes.get_mut(id)) {
            process.has_accepted = true;
        }
    }

    pub(super) fn note_signal(&mut self, thread: Pid, signal: i32) {
        if let Some(process) = self.threads.get(&thread).and_then(|id| self.processes.get_mut(id)) {
            process.fatal_trap.note_signal(thread, signal);
            process.crash_site.note_signal(thread, signal);
        }
    }

    pub(super) fn note_exit(&mut self, thread: Pid, code: u8) {
        let Some(process) = self.threads.get(&thread).and_then(|id| self.processes.get_mut(id)) else { return };
        process.fatal_trap.note_exit(thread);
        process.crash_site.note_exit(thread, code, process.has_accepted);
    }

    /// Removes a thread that has ended with this status of waitpid(2). Returns an exit if that is the end of its process.
    pub(super) fn remove(&mut self, thread: Pid, status: i32, identity: Option<ThreadStatus>) -> Option<Exit> {
        self.threads.remove(&thread);
        let Process { started_at, has_accepted, origin, crash_site, fatal_trap } = self.processes.remove(&thread)?;
        // A signal or an exit waits while we read the stack, so a kill can overtake it.
        let was_killed = ExitStatus::from_raw(status).signal() == Some(SIGKILL);
        let status = crash_site.pending_status().filter(|_| was_killed).unwrap_or(status);
        let age = started_at.elapsed();
        let crash_place = crash_site.place(status, has_accepted);
        let mut exit =
            Exit { process: thread.as_raw(), status, has_accepted, origin, age, crash_place, ..Exit::default() };
        exit.trap = fatal_trap.signal(status);
        if let Some(ThreadStatus { name, parent, .. }) = identity {
            exit.name = name;
            exit.parent = parent.as_raw();
            if self.processes.get(&parent).is_some_and(|parent| parent.has_accepted) {
                exit.accepting_parent = ThreadStatus::read(parent).map(|parent| parent.name);
            }
        }
        Some(exit)
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read;
    use std::process::{Command, Stdio};

    use nix::libc::{SIGABRT, SIGTERM};

    use super::*;

    /// The reported status of a shell that is killed while `signal` waits for the tracer.
    fn status_after_kill(setup: &str, signal: i32) -> i32 {
        let mut command = Command::new("sh");
        command.args(["-c", &format!("{setup}; echo; read line")]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut shell = command.spawn().unwrap();
        shell.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();

        let id = Pid::from_raw(shell.id().cast_signed());
        let mut table = ProcessTable::default();
        table.add(id);
        table.note_signal(id, signal);
        shell.kill().unwrap();
        table.remove(id, shell.wait().unwrap().into_raw(), None).unwrap().status
    }

    #[test]
    fn a_kill_does_not_hide_a_crash_that_the_tracer_has_delayed() {
        assert_eq!(status_after_kill("true", SIGABRT), SIGABRT);
        assert_eq!(status_after_kill("trap true ABRT", SIGABRT), SIGKILL);
        assert_eq!(status_after_kill("trap '' ABRT", SIGABRT), SIGKILL);
        assert_eq!(status_after_kill("true", SIGTERM), SIGKILL);
    }
}
