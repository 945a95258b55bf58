//! Reads the real `/proc`. See proc(5).

use std::fs::File;
use std::io::Read;
use std::path::Path;

use nix::unistd::Pid;

/// The number of the first field after the name in proc_pid_stat(5).
pub const STATE_FIELD: usize = 3;
const TYPICAL_BYTES: usize = 4096;
const USER_TIME_FIELD: usize = 14;
const SYSTEM_TIME_FIELD: usize = 15;

/// What the kernel does with a thread.
#[derive(Clone, Copy, PartialEq, Eq)]
#[expect(missing_docs, reason = "proc_pid_stat(5) explains them")]
pub enum ThreadState {
    Running,
    Sleeping,
    Zombie,
    Other,
}

/// A part of a file such as `/proc/1/stat`.
pub struct Activity {
    /// For a process, that of its first thread.
    pub state: ThreadState,
    /// The processor time so far, in units of 10 ms.
    pub ticks: u32,
}

impl Activity {
    /// A thread that has ended has no ticks, and the state [`ThreadState::Other`].
    pub fn read(path: impl AsRef<Path>) -> Self {
        let stat = read(path);
        // The name is in parentheses, and may itself contain spaces and parentheses.
        let after_name = stat.rsplit(')').next().unwrap_or_default();
        let field = |number: usize| after_name.split_ascii_whitespace().nth(number - STATE_FIELD).unwrap_or_default();
        let state = match field(STATE_FIELD) {
            "R" => ThreadState::Running,
            "S" => ThreadState::Sleeping,
            "Z" => ThreadState::Zombie,
            _ => ThreadState::Other,
        };
        let user_ticks: u32 = field(USER_TIME_FIELD).parse().unwrap_or(0);
        let system_ticks: u32 = field(SYSTEM_TIME_FIELD).parse().unwrap_or(0);
        Self { state, ticks: user_ticks + system_ticks }
    }
}

/// The text of a file; empty if its process has ended. Names of threads need not be UTF-8.
pub fn read(path: impl AsRef<Path>) -> String {
    // These files report no size, so `fs::read` would start with many tiny reads.
    let mut bytes = Vec::with_capacity(TYPICAL_BYTES);
    if File::open(path).and_then(|file| file.take(u64::MAX).read_to_end(&mut bytes)).is_err() {
        return String::new();
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// The value in the line `name: value`.
pub fn value<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':')).map(str::trim)
}

/// At most 15 bytes; by default the start of the file name of its program.
pub fn thread_name(id: Pid) -> String {
    read(format!("/proc/{id}/comm")).trim_end().to_owned()
}

/// `thread 57 of etcd on n1`, or `thread 57 (Writer) of mongod on n1` if it has a name of its own.
pub fn describe_thread(id: Pid, program: &str, host: &str) -> String {
    let name = thread_name(id);
    if name.is_empty() || name == program {
        format!("thread {id} of {program} on {host}")
    } else {
        format!("thread {id} ({name}) of {program} on {host}")
    }
}

/// The number of the system call in which a thread waits.
pub fn current_call(id: Pid) -> Option<u64> {
    read(format!("/proc/{id}/syscall")).split(' ').next()?.parse().ok()
}
