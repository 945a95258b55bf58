//! Runs a computation in a child process with little memory and time.

use std::fs::{self, File};
use std::io::{self, PipeWriter, Read, Write};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, Ordering};

use nix::sys::prctl;
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::sys::signal::Signal;
use nix::sys::wait::waitpid;
use nix::unistd::{ForkResult, alarm, dup2_stderr, fork};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The memory that the child may use in addition to that of this process.
const MEMORY_BYTES: u64 = 128 << 20;
const CPU_SECONDS: u64 = 3;
/// Ends a child that waits instead of computing.
const DEADLINE_SECONDS: u32 = 30;

/// Whether this process is such a child.
static IS_LIMITED: AtomicBool = AtomicBool::new(false);

/// Why a computation has no result.
#[derive(Debug, thiserror::Error)]
pub enum LimitError {
    /// The child was killed.
    #[error("it needs more than {} MiB of memory or {CPU_SECONDS} s of CPU time", MEMORY_BYTES >> 20)]
    Exceeded,
    /// There is no child.
    #[error("starting a process for it: {0}")]
    Io(#[from] io::Error),
}

/// Returns the result of `compute`, which runs in a copy of this process. It must not wait for other threads or their
/// locks, because the copy has only one thread. Nested calls share the limits of the outer one.
///
/// # Errors
/// It exceeded a limit, overflowed its stack or panicked; or no process can be started.
pub fn with_limits<T: Serialize + DeserializeOwned>(compute: impl FnOnce() -> T) -> Result<T, LimitError> {
    if IS_LIMITED.load(Ordering::Relaxed) {
        return Ok(compute());
    }
    let (mut reader, writer) = io::pipe()?;
    // SAFETY: the child never returns from this function. It allocates, which glibc and musl support after a fork. If it
    // waits for a lock that another thread held, the alarm ends it.
    #[expect(unsafe_code, reason = "a library can't start its program again, and only a process has limits")]
    let ForkResult::Parent { child } = unsafe { fork() }.map_err(io::Error::from)? else {
        let _ = catch_unwind(AssertUnwindSafe(|| compute_in_child(compute, writer)));
        // SAFETY: ends the child without running the exit handlers of the parent.
        unsafe { nix::libc::_exit(0) }
    };
    drop(writer);
    let mut result = Vec::new();
    let read = reader.read_to_end(&mut result);
    // The result shows how the child ended. There is no status if SIGCHLD is ignored.
    let _ = waitpid(child, None);
    read?;
    serde_json::from_slice(&result).map_err(|_| LimitError::Exceeded)
}

fn compute_in_child<T: Serialize>(compute: impl FnOnce() -> T, mut writer: PipeWriter) -> io::Result<()> {
    IS_LIMITED.store(true, Ordering::Relaxed);
    alarm::set(DEADLINE_SECONDS);
    prctl::set_pdeathsig(Signal::SIGKILL)?;
    // The parent reports the failure.
    dup2_stderr(File::options().write(true).open("/dev/null")?)?;
    let memory = address_space_bytes()? + MEMORY_BYTES;
    for (resource, limit) in
        [(Resource::RLIMIT_AS, memory), (Resource::RLIMIT_CPU, CPU_SECONDS), (Resource::RLIMIT_CORE, 0)]
    {
        let limit = limit.min(getrlimit(resource)?.0);
        setrlimit(resource, limit, limit)?;
    }
    writer.write_all(&serde_json::to_vec(&compute())?)
}

/// Adds up the mappings, because in virtual time `/proc/self/status` shows the same size for all processes.
fn address_space_bytes() -> io::Result<u64> {
    let maps = fs::read("/proc/self/maps")?;
    let total: Option<u64> = String::from_utf8_lossy(&maps).lines().map(mapping_bytes).sum();
    total.ok_or(io::ErrorKind::InvalidData.into())
}

/// A line begins with `START-END`, in hexadecimal.
fn mapping_bytes(line: &str) -> Option<u64> {
    let (start, end) = line.split(' ').next()?.split_once('-')?;
    u64::from_str_radix(end, 16).ok()?.checked_sub(u64::from_str_radix(start, 16).ok()?)
}
