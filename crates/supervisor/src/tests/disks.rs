//! Programs on a host that has a disk.

use std::fs::File;
use std::path::Path;
use std::time::{Duration, Instant};

use rashomon_control::{DiskRequest, HostId, Request};
use rashomon_testing::not_run;

use super::run;
use crate::{Ending, Report};

pub(super) const MOUNT_POINT: &str = "/tmp/test-disk";
/// A named pipe. Opening it stands for a request to a disk whose thread gets no processor.
pub(super) const SLOW_REQUEST: &str = "/tmp/slow-request";

/// Stays runnable for twice the limit of the watchdog, and then lets the program continue.
pub(super) fn serve_slow_request() {
    while !Path::new(SLOW_REQUEST).exists() {
        std::thread::yield_now();
    }
    let started_at = Instant::now();
    while started_at.elapsed() < Duration::from_secs(2) {
        std::thread::yield_now();
    }
    File::create(SLOW_REQUEST).unwrap();
}

/// Python code that waits in the kernel until the named pipe gets a writer. The supervisor leaves `openat2` to the kernel.
pub(super) fn block_in_kernel(path: &str) -> String {
    format!("import ctypes, os; os.mkfifo('{path}'); ctypes.CDLL(None).syscall(437, -100, b'{path}', bytes(24), 24)")
}

/// The statement of Python that sends a request to the supervisor.
fn send(request: &Request) -> String {
    let bytes = postcard::to_stdvec(request).unwrap();
    format!("libc.syscall(4000, bytes({bytes:?}), {}, ctypes.create_string_buffer(999), 999)", bytes.len())
}

pub(super) fn run_with_disk(statements: &[&str]) -> Option<(Report, String)> {
    if let Err(error) = File::options().read(true).write(true).open("/dev/fuse") {
        not_run(format!("/dev/fuse can't be opened: {error}"));
        return None;
    }
    let mount = send(&Request::MountDisk(HostId::FIRST, MOUNT_POINT.into(), "/tmp/test-storage".into()));
    let start = [
        "import ctypes, mmap, os; libc = ctypes.CDLL(None); os.mkdir('/tmp/test-disk')",
        mount.as_str(),
        "assert os.path.ismount('/tmp/test-disk')",
    ];
    run(1, &["-c", &[&start[..], statements].concat().join("; ")])
}

#[test]
fn the_watchdog_only_waits_while_a_disk_is_busy() {
    let open = |path: &str| run_with_disk(&[&block_in_kernel(path)]);
    let Some((busy, printed)) = open(SLOW_REQUEST) else { return };
    assert_eq!(busy.ending, Ending::Exited { status: 0 }, "{printed}");
    let (idle, printed) = open("/tmp/fifo").unwrap();
    assert!(matches!(idle.ending, Ending::BlockedInKernel { .. }), "{}: {printed}", idle.ending);
}

#[test]
fn sync_file_range_waits_for_its_writes_but_makes_nothing_durable() {
    let power_loss = send(&Request::Disk(HostId::FIRST, DiskRequest::LoseUnsynced { tear_seed: None }));
    let statements = [
        "SIZE = 4 << 20; SYNC_FILE_RANGE_WRITE = 2",
        "file = os.open('/tmp/test-disk/file', os.O_RDWR | os.O_CREAT); os.ftruncate(file, SIZE); os.fsync(file)",
        "stored = os.open(next(os.scandir('/tmp/test-storage')).path, os.O_RDONLY)",
        "pages = mmap.mmap(file, SIZE); pages[:] = b'x' * SIZE",
        "assert libc.sync_file_range(file, 0, 0, SYNC_FILE_RANGE_WRITE) == 0",
        "assert os.pread(stored, 1, SIZE - 1) == b'x', 'a write is still on its way'",
        "pages.close(); os.close(file)",
        power_loss.as_str(),
        "assert open('/tmp/test-disk/file', 'rb').read() == bytes(SIZE), 'the writes have survived'",
    ];
    let Some((report, printed)) = run_with_disk(&statements) else { return };
    assert_eq!(report.ending, Ending::Exited { status: 0 }, "{printed}");
}

#[test]
fn sync_makes_earlier_writes_durable() {
    let power_loss = send(&Request::Disk(HostId::FIRST, DiskRequest::LoseUnsynced { tear_seed: None }));
    let statements = [
        "file = open('/tmp/test-disk/file', 'wb', 0); file.write(b'kept')",
        "os.sync(); file.write(b'lost'); file.close()",
        power_loss.as_str(),
        "assert open('/tmp/test-disk/file').read() == 'kept'",
    ];
    let Some((report, printed)) = run_with_disk(&statements) else { return };
    assert_eq!(report.ending, Ending::Exited { status: 0 }, "{printed}");
}
