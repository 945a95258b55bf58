//! Measures the bytes that a node uses, without any effect on it. What can't be read counts as nothing.

use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use nix::libc;
use nix::unistd::Pid;
use rashomon_control::Resource;
use rashomon_core::NodeId;
use rashomon_node_files::mounts::path_of;
use rashomon_tracee::procfs;
use rustix::fs::{AtFlags, CWD, StatxFlags};

const LOG_FILE: &str = "node.log";
/// The unit of `st_blocks`.
const BLOCK_BYTES: u64 = 512;
/// The roots of the folders whose changes a node keeps in memory.
const LAYERS: [&str; 3] = ["", "tmp", "dev/shm"];
/// The index of `minflt` among the fields after the name in proc_pid_stat(5).
const PAGE_FAULTS_FIELD: usize = 7;

/// Where the files and the processes of a node are.
pub struct NodeMeter<'a> {
    /// Its number.
    pub node: NodeId,
    /// The folder with its log and its data.
    pub folder: &'a Path,
    /// Its root folder, if it has its own.
    pub root: Option<&'a File>,
    /// Those that are alive.
    pub processes: &'a [Pid],
}

impl NodeMeter<'_> {
    /// Parts that were rotated don't count.
    #[must_use]
    pub fn log_bytes(&self) -> u64 {
        let log = fs::metadata(self.folder.join(LOG_FILE));
        log.map_or(0, |log| log.len().min(log.blocks() * BLOCK_BYTES))
    }

    /// Holes don't count.
    #[must_use]
    pub fn disk_bytes(&self) -> u64 {
        let in_folder = status(self.folder).map_or(0, |folder| bytes_below(self.folder, folder.device));
        let in_layers = self.root.map_or(0, bytes_in_layers);
        let total = in_folder.saturating_sub(self.log_bytes()) + in_layers;
        // It may be anywhere else, or deleted.
        let largest_open_file = self.processes.iter().map(|process| largest_output(*process)).max();
        total.max(largest_open_file.unwrap_or(0))
    }

    /// Pages that processes share after a fork count once. That is slower than [`memory_of`].
    #[must_use]
    pub fn memory_bytes(&self) -> u64 {
        let share = |process: &Pid| {
            let sizes = procfs::read(format!("/proc/{process}/smaps_rollup"));
            bytes_in_line(&sizes, "Pss_Anon").unwrap_or_else(|| memory_of(*process))
        };
        self.processes.iter().map(share).sum()
    }

    /// The thread that has touched the most new memory, or has written the most. The second value is its process.
    #[must_use]
    pub fn top_thread(&self, resource: Resource) -> Option<(Pid, Pid)> {
        let threads = self.processes.iter().flat_map(|process| threads_of(*process).map(|thread| (thread, *process)));
        threads.max_by_key(|(thread, process)| {
            let folder = format!("/proc/{process}/task/{thread}");
            if resource == Resource::Memory { page_faults(&folder) } else { written_bytes(&folder) }
        })
    }

    /// `thread 57 of etcd on n1`, or `thread 57 (Writer) of mongod on n1` if it has a name of its own.
    #[must_use]
    pub fn describe(&self, thread: Pid, process: Pid) -> String {
        procfs::describe_thread(thread, &procfs::thread_name(process), &self.node.to_string())
    }
}

/// The memory of a process that no file backs, in bytes. It includes what the process still shares with its parent.
#[must_use]
pub fn memory_of(process: Pid) -> u64 {
    bytes_in_line(&procfs::read(format!("/proc/{process}/status")), "RssAnon").unwrap_or(0)
}

fn bytes_in_line(text: &str, name: &str) -> Option<u64> {
    let kib: u64 = procfs::value(text, name)?.strip_suffix(" kB")?.parse().ok()?;
    Some(kib << 10)
}

struct Status {
    device: (u32, u32),
    kind: u32,
    bytes: u64,
}

/// The cached status needs no request to a disk with FUSE, which may be failing.
fn status_with(path: &Path, flags: AtFlags) -> Option<Status> {
    let wanted = StatxFlags::TYPE | StatxFlags::BLOCKS;
    let status = rustix::fs::statx(CWD, path, flags | AtFlags::STATX_DONT_SYNC, wanted).ok()?;
    Some(Status {
        device: (status.stx_dev_major, status.stx_dev_minor),
        kind: u32::from(status.stx_mode) & libc::S_IFMT,
        bytes: status.stx_blocks * BLOCK_BYTES,
    })
}

fn status(path: &Path) -> Option<Status> {
    status_with(path, AtFlags::empty())
}

/// It leaves out other file systems: a disk with FUSE keeps its files beside its mount point.
fn bytes_below(folder: &Path, device: (u32, u32)) -> u64 {
    let mut bytes = 0;
    let mut folders = vec![folder.to_owned()];
    while let Some(folder) = folders.pop() {
        for path in fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path()) {
            match status_with(&path, AtFlags::SYMLINK_NOFOLLOW).filter(|status| status.device == device) {
                Some(Status { kind: libc::S_IFDIR, .. }) => folders.push(path),
                Some(file) => bytes += file.bytes,
                None => {}
            }
        }
    }
    bytes
}

fn bytes_in_layers(root: &File) -> u64 {
    let used = |name: &str| {
        let path = path_of(root).join(name);
        // The file system of the machine has the files of others, too.
        let is_layer = status(&path)?.device != status(&Path::new("/").join(name))?.device;
        let space = rustix::fs::statvfs(&path).ok().filter(|_| is_layer)?;
        Some(space.f_blocks.saturating_sub(space.f_bfree) * space.f_frsize)
    };
    // Several of them may be the same layer.
    LAYERS.into_iter().filter_map(used).max().unwrap_or(0)
}

/// The size of the largest file that the process has open for writing, besides its log.
fn largest_output(process: Pid) -> u64 {
    let size = |link: &Path| {
        let is_writable = link.symlink_metadata().ok()?.mode() & libc::S_IWUSR != 0;
        let file = status(link).filter(|file| is_writable && file.kind == libc::S_IFREG)?;
        (!fs::read_link(link).ok()?.ends_with(LOG_FILE)).then_some(file.bytes)
    };
    let links = fs::read_dir(format!("/proc/{process}/fd")).into_iter().flatten().flatten();
    links.filter_map(|link| size(&link.path())).max().unwrap_or(0)
}

fn threads_of(process: Pid) -> impl Iterator<Item = Pid> {
    let entries = fs::read_dir(format!("/proc/{process}/task")).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok().map(Pid::from_raw))
}

fn page_faults(thread_folder: &str) -> Option<u64> {
    let stat = procfs::read(format!("{thread_folder}/stat"));
    stat.rsplit(')').next()?.split_ascii_whitespace().nth(PAGE_FAULTS_FIELD)?.parse().ok()
}

fn written_bytes(thread_folder: &str) -> Option<u64> {
    procfs::value(&procfs::read(format!("{thread_folder}/io")), "wchar")?.parse().ok()
}
