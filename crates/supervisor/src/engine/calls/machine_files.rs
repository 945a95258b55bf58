//! Replaces the content of the files in `/dev` and `/proc` that differ between runs. See proc(5).

use nix::libc;
use nix::unistd::Pid;
use rashomon_control::HostId;
use rashomon_tracee::procfs::{self, STATE_FIELD};
use rashomon_tracee::{Mapping, page_bytes};
use rustix::fs::SeekFrom;

use super::kernel_settings::kernel_setting;
use super::machine::{FREE_MEMORY_BYTES, TOTAL_MEMORY_BYTES};
use super::{Action, Call, File, Handled, Supervisor, errno_of};
use crate::arch::PROCESSOR_LINES;
use crate::engine::clock::{NS_PER_SECOND, TICK, nanoseconds};
use crate::engine::memory::{Buffers, MAX_BYTES};
use crate::isolation::core_list;

const DEV_RANDOM: libc::dev_t = libc::makedev(1, 8);
const DEV_URANDOM: libc::dev_t = libc::makedev(1, 9);
const UUID_BYTES: usize = 16;
const KIB: u64 = 1024;

/// The memory that each process seems to use.
const PROCESS_BYTES: u64 = 64 << 20;

// The numbers of fields in proc_pid_stat(5).
const FLAGS: usize = 9;
const NICE: usize = 19;
const START_TIME: usize = 22;
const VIRTUAL_BYTES: usize = 23;
const RESIDENT_PAGES: usize = 24;
const WAIT_CHANNEL: usize = 35;
const PROCESSOR: usize = 39;
const IO_DELAY: usize = 42;
const CHILDREN_GUEST_TIME: usize = 44;
const EXIT_CODE: usize = 52;

/// The lines of `/proc/PID/status` that are the same in each run.
const STATUS_LINES: [&str; 14] = [
    "Name", "Umask", "Tgid", "Pid", "PPid", "Uid", "Gid", "Threads", "SigBlk", "SigIgn", "SigCgt", "CapInh", "CapPrm",
    "CapEff",
];

const PROCESS_IO: &str = "\
rchar: 0
wchar: 0
syscr: 0
syscw: 0
read_bytes: 0
write_bytes: 0
cancelled_write_bytes: 0
";

impl Supervisor {
    /// Reads a regular file or a device. Without an offset, it uses and advances that of the file.
    pub(super) fn read_file(&mut self, call: &Call, file: &File, buffers: &Buffers, offset: Option<u64>) -> Handled {
        if file.kind == libc::S_IFCHR && matches!(file.special_device, DEV_RANDOM | DEV_URANDOM) {
            let bytes = self.random_bytes(call.host, buffers.len().min(MAX_BYTES));
            return call.return_bytes(buffers, &bytes);
        }
        if file.id.device != self.metadata.proc_device {
            return Ok(Action::Pass);
        }
        let Some(text) = self.proc_file(call.host, file.path()) else { return Ok(Action::Pass) };
        let start = match offset {
            Some(offset) => offset,
            None => rustix::fs::tell(&file.fd).map_err(errno_of)?,
        };
        let bytes: Vec<u8> = text.bytes().skip(start as usize).take(buffers.len()).collect();
        if offset.is_none() {
            rustix::fs::seek(&file.fd, SeekFrom::Start(start + bytes.len() as u64)).map_err(errno_of)?;
        }
        call.return_bytes(buffers, &bytes)
    }

    /// `None` if programs get the real content.
    fn proc_file(&mut self, host: HostId, path: &str) -> Option<String> {
        let (folder, name) = path.rsplit_once('/')?;
        if folder.ends_with(|last: char| last.is_ascii_digit()) && !folder.starts_with("/proc/sys/") {
            return process_file(name, path, self.options.cores(), self.start_in_ticks(folder));
        }
        if folder.ends_with("/pressure") {
            return Some(String::new());
        }
        Some(match name {
            "stat" => machine_stat(self.options.cores(), self.wall_offset_ns(host) / NS_PER_SECOND.cast_signed()),
            "meminfo" => meminfo(),
            "cpuinfo" => cpuinfo(&procfs::read(path), self.options.cores())?,
            "loadavg" => "0.00 0.00 0.00 1/100 100\n".into(),
            "uptime" => format!("{:.2} 0.00\n", self.clock.now().as_secs_f64()),
            "file-nr" => "100\t0\t1000000\n".into(),
            "boot_id" => "00000000-0000-4000-8000-000000000000\n".into(),
            "uuid" => uuid(&self.random_bytes(host, UUID_BYTES)),
            "tcp" | "tcp6" => self.network.listener_table(host, name == "tcp6"),
            "vmstat" | "diskstats" | "cgroups" | "schedstat" | "interrupts" | "zoneinfo" | "locks" | "unix"
            | "sockstat" => String::new(),
            _ => return kernel_setting(path),
        })
    }

    /// When the process with this folder in `/proc` was created. Programs compare that with a lock file, to notice a reused id.
    fn start_in_ticks(&self, folder: &str) -> u64 {
        let id = folder.split('/').find_map(|name| name.parse().ok()).map(Pid::from_raw);
        let process = id.and_then(|id| self.processes.get(&id));
        process.map_or(0, |process| process.created_at.0 / nanoseconds(TICK))
    }
}

/// A file in the folder of a process or of a thread.
fn process_file(name: &str, path: &str, cores: u32, start_in_ticks: u64) -> Option<String> {
    Some(match name {
        "stat" => process_stat(&procfs::read(path), start_in_ticks)?,
        "status" => process_status(&procfs::read(path), cores),
        "statm" => format!("{pages} {pages} 0 0 0 0 0\n", pages = PROCESS_BYTES / page_bytes()),
        "schedstat" => "0 0 0\n".into(),
        "io" => PROCESS_IO.into(),
        "cgroup" => "0::/\n".into(),
        "mountinfo" => "1 1 0:1 / / rw - tmpfs none rw\n".into(),
        "mounts" => "none / tmpfs rw 0 0\n".into(),
        // On arm64, Redis refuses to start unless it finds one of its dirty pages there.
        "smaps" if cfg!(target_arch = "aarch64") => dirty_mappings(&procfs::read(path.replace("/smaps", "/maps"))),
        "smaps" | "smaps_rollup" | "numa_maps" | "sched" | "pagemap" => String::new(),
        _ => return None,
    })
}

/// The writable mappings in the format of proc_pid_smaps(5). All of their pages seem to be dirty.
fn dirty_mappings(maps: &str) -> String {
    let mut text = String::new();
    for Mapping { addresses, access, .. } in maps.lines().filter_map(Mapping::parse).filter(Mapping::is_writable) {
        text += &format!("{:08x}-{:08x} {access} 00000000 00:00 0\n", addresses.start, addresses.end);
        text += &format!("Shared_Dirty: {} kB\n", (addresses.end - addresses.start) / KIB);
    }
    text
}

/// The real line without its counters, times and sizes.
fn process_stat(real: &str, start_in_ticks: u64) -> Option<String> {
    let (id_and_name, real_fields) = real.rsplit_once(')')?;
    let mut fields: Vec<String> = Vec::new();
    for (number, value) in (STATE_FIELD..).zip(real_fields.split_ascii_whitespace()) {
        fields.push(match number {
            // A living process seems to sleep. It is really stopped by ptrace.
            STATE_FIELD if value != "Z" => "S".into(),
            // Page faults, processor times and the priority are between these.
            FLAGS..=NICE => "0".into(),
            START_TIME => start_in_ticks.to_string(),
            WAIT_CHANNEL | PROCESSOR | IO_DELAY..=CHILDREN_GUEST_TIME | EXIT_CODE => "0".into(),
            VIRTUAL_BYTES => PROCESS_BYTES.to_string(),
            RESIDENT_PAGES => (PROCESS_BYTES / page_bytes()).to_string(),
            _ => value.into(),
        });
    }
    Some(format!("{id_and_name}) {}\n", fields.join(" ")))
}

fn process_status(real: &str, cores: u32) -> String {
    let mut text = lines_starting_with(real, &STATUS_LINES);
    text += "State:\tS (sleeping)\n";
    text += &format!("Cpus_allowed_list:\t{}\n", core_list(cores));
    text += "Mems_allowed_list:\t0\n";
    for name in ["VmPeak", "VmSize", "VmHWM", "VmRSS", "RssAnon"] {
        text += &format!("{name}:\t{:8} kB\n", PROCESS_BYTES / KIB);
    }
    text
}

fn meminfo() -> String {
    let sizes = [
        ("MemTotal", TOTAL_MEMORY_BYTES),
        ("MemFree", FREE_MEMORY_BYTES),
        ("MemAvailable", FREE_MEMORY_BYTES),
        ("Buffers", 0),
        ("Cached", 0),
        ("SwapTotal", 0),
        ("SwapFree", 0),
    ];
    sizes.map(|(name, bytes)| format!("{name}: {} kB\n", bytes / KIB)).concat()
}

/// `boot_time` is in seconds since 1970.
fn machine_stat(cores: u32, boot_time: i64) -> String {
    const NO_TIMES: &str = "0 0 0 0 0 0 0 0 0 0";
    let mut text = format!("cpu  {NO_TIMES}\n");
    for core in 0..cores {
        text += &format!("cpu{core} {NO_TIMES}\n");
    }
    text + &format!("ctxt 0\nbtime {boot_time}\nprocesses 1\nprocs_running 1\n")
}

/// Each core is a processor of its own, as `cpuid` reports it.
fn cpuinfo(real: &str, cores: u32) -> Option<String> {
    let first_processor = real.split_inclusive("\n\n").next()?;
    let mut text = String::new();
    for core in 0..cores {
        text += &format!("processor\t: {core}\n");
        text += &lines_starting_with(first_processor, PROCESSOR_LINES);
        text += "cpu MHz\t\t: 2000.000\n";
        text += &format!("physical id\t: {core}\n");
        text += "core id\t\t: 0\n";
        text += "cpu cores\t: 1\n\n";
    }
    Some(text)
}

/// The digits 4 and 8 are the version and the variant of a random UUID.
fn uuid(random: &[u8]) -> String {
    let hex: String = random.iter().map(|byte| format!("{byte:02x}")).collect();
    format!("{}-{}-4{}-8{}-{}\n", &hex[..8], &hex[8..12], &hex[13..16], &hex[17..20], &hex[20..])
}

fn lines_starting_with(text: &str, names: &[&str]) -> String {
    text.split_inclusive('\n').filter(|line| names.iter().any(|name| line.starts_with(name))).collect()
}
