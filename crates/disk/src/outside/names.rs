//! What the path of a file says about its purpose.

use std::path::Path;

const SHARED_MEMORY: &str = "/dev/shm";

/// Files of the kernel, PID and lock files, the counters of a JVM, compiled Python, and the output of assertions.
pub(super) fn is_never_data(path: &Path) -> bool {
    let is_of_kernel = ["/proc", "/sys", "/dev"].iter().any(|folder| path.starts_with(folder));
    let is_of_runtime = |name: &str| name.starts_with("hsperfdata_") || ["__pycache__", "sdk-output"].contains(&name);
    (is_of_kernel && !path.starts_with(SHARED_MEMORY))
        || path.extension().is_some_and(|end| end == "pid" || end == "lock")
        || path.ancestors().map(name_of).any(is_of_runtime)
}

/// Programs often open logs and shared memory for reading and writing, without a need for the old content.
pub(super) fn may_be_disposable(path: &Path) -> bool {
    [SHARED_MEMORY, "/run", "/var/run", "/var/log"].iter().any(|folder| path.starts_with(folder))
        || name_of(path).split(['.', '-', '_']).any(|word| ["log", "out", "err", "shm"].contains(&word))
}

fn name_of(path: &Path) -> &str {
    path.file_name().and_then(|name| name.to_str()).unwrap_or_default()
}
