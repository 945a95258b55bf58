//! The machine that programs see: one core, 16 GiB of memory, no load, and random bytes that the seed determines.

use std::fs;

use nix::errno::Errno;
use nix::libc;
use rustix::fs::SeekFrom;

use super::{Action, Call, DONE, File, Handled, errno_of, nr};
use crate::engine::Supervisor;
use crate::engine::memory::MAX_BYTES;

const MEMORY_KIB: u64 = 16 << 20;
/// The lines of `/proc/PID/status` that are the same in each run.
const STATUS_LINES: [&str; 14] = [
    "Name", "Umask", "Tgid", "Pid", "PPid", "Uid", "Gid", "Threads", "SigBlk", "SigIgn", "SigCgt", "CapInh", "CapPrm",
    "CapEff",
];
const PROCESSOR_LINES: [&str; 7] = ["vendor_id", "cpu family", "model", "stepping", "cache", "clflush", "flags"];

impl Supervisor {
    pub(super) fn random_bytes(&mut self, call: &mut Call) -> Handled {
        let bytes = self.random.bytes(call.host, (call.args[1] as usize).min(MAX_BYTES));
        call.memory.write(call.args[0], &bytes).map(|()| Action::Return(bytes.len() as i64))
    }

    pub(super) fn usage(&mut self, call: &mut Call) -> Handled {
        if call.number == nr::getrusage {
            return call.memory.write(call.args[1], &[0; size_of::<libc::rusage>()]).and(DONE);
        }
        call.memory
            .write_words(call.args[0], &[0; 4])
            .map(|()| Action::Return((self.clock.now().0 / 10_000_000).cast_signed()))
    }

    pub(super) fn system_information(&mut self, call: &mut Call) -> Handled {
        let (uptime, memory) = (self.clock.now().0 / 1_000_000_000, MEMORY_KIB << 10);
        call.memory
            .write_words(call.args[0], &[uptime, 0, 0, 0, memory, memory / 2, 0, 0, 0, 0, 100, 0, 0, 1])
            .and(DONE)
    }

    pub(super) fn processor_number(&mut self, call: &mut Call) -> Handled {
        call.memory.write(call.args[0], &[0; 4]).and(call.memory.write(call.args[1], &[0; 4])).and(DONE)
    }

    pub(super) fn affinity(&mut self, call: &mut Call) -> Handled {
        if call.int(1) < 8 {
            Err(Errno::EINVAL)
        } else {
            call.memory.write_words(call.args[2], &[1]).map(|()| Action::Return(8))
        }
    }

    /// Up to `max` bytes of a file whose real content differs between runs; `None` for other files.
    pub(super) fn read_machine_file(&mut self, call: &Call, file: &File, max: usize) -> Result<Option<Vec<u8>>, Errno> {
        // `/dev/random` and `/dev/urandom`.
        if file.kind == libc::S_IFCHR && matches!(file.special, (1, 8 | 9)) {
            return Ok(Some(self.random.bytes(call.host, max.min(MAX_BYTES))));
        }
        let Some(text) =
            (file.device == self.file_names.proc).then(|| self.proc_file(call, &File::path(&file.fd))).flatten()
        else {
            return Ok(None);
        };
        let has_offset = matches!(call.number, nr::pread64 | nr::preadv);
        let offset = if has_offset { call.args[3] } else { rustix::fs::tell(&file.fd).map_err(errno_of)? };
        let bytes = Vec::from_iter(text.bytes().skip(offset as usize).take(max));
        if !has_offset {
            rustix::fs::seek(&file.fd, SeekFrom::Start(offset + bytes.len() as u64)).map_err(errno_of)?;
        }
        Ok(Some(bytes))
    }

    /// See proc(5).
    fn proc_file(&mut self, call: &Call, path: &str) -> Option<String> {
        let real = || String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned();
        let lines = |text: &str, names: &[&str]| -> String {
            text.split_inclusive('\n').filter(|line| names.iter().any(|name| line.starts_with(name))).collect()
        };
        let (folder, name) = path.rsplit_once('/')?;
        let is_of_process = folder.ends_with(|last: char| last.is_ascii_digit());
        let free = MEMORY_KIB / 2;
        Some(match (is_of_process, name) {
            (true, "stat") => process_stat(&real())?,
            (true, "status") => {
                let sizes = ["VmPeak", "VmSize", "VmHWM", "VmRSS", "RssAnon"].map(|name| format!("{name}:\t   65536 kB\n")).concat();
                lines(&real(), &STATUS_LINES) + "State:\tS (sleeping)\nCpus_allowed_list:\t0\nMems_allowed_list:\t0\n" + &sizes
            }
            (true, "statm") => "16384 16384 0 0 0 0 0\n".into(),
            (true, "schedstat") => "0 0 0\n".into(),
            (true, "io") => ["rchar", "wchar", "syscr", "syscw", "read_bytes", "write_bytes", "cancelled_write_bytes"].map(|name| format!("{name}: 0\n")).concat(),
            (true, "cgroup") => "0::/\n".into(),
            (true, "mountinfo") => "1 1 0:1 / / rw - tmpfs none rw\n".into(),
            (true, "mounts") => "none / tmpfs rw 0 0\n".into(),
            (true, "smaps" | "smaps_rollup" | "numa_maps" | "sched" | "pagemap") => String::new(),
            (false, "stat") => "cpu  0 0 0 0 0 0 0 0 0 0\ncpu0 0 0 0 0 0 0 0 0 0 0\nctxt 0\nbtime 1799999000\nprocesses 1\nprocs_running 1\n".into(),
            (false, "meminfo") => {
                let none = ["Buffers", "Cached", "SwapTotal", "SwapFree"].map(|name| format!("{name}: 0 kB\n")).concat();
                format!("MemTotal: {MEMORY_KIB} kB\nMemFree: {free} kB\nMemAvailable: {free} kB\n{none}")
            }
            (false, "cpuinfo") => {
                let first = lines(real().split_inclusive("\n\n").next()?, &PROCESSOR_LINES);
                format!("processor\t: 0\n{first}cpu MHz\t\t: 2000.000\nphysical id\t: 0\ncore id\t\t: 0\ncpu cores\t: 1\n\n")
            }
            (false, "loadavg") => "0.00 0.00 0.00 1/100 100\n".into(),
            (false, "uptime") => format!("{:.2} 0.00\n", self.clock.now().as_secs_f64()),
            (false, "file-nr") => "100\t0\t1000000\n".into(),
            (false, "boot_id") => "00000000-0000-4000-8000-000000000000\n".into(),
            (false, "uuid") => {
                let hex: String = self.random.bytes(call.host, 16).iter().map(|byte| format!("{byte:02x}")).collect();
                format!("{}-{}-4{}-8{}-{}\n", &hex[..8], &hex[8..12], &hex[13..16], &hex[17..20], &hex[20..])
            }
            (false, "vmstat" | "diskstats" | "cgroups" | "schedstat" | "interrupts" | "zoneinfo" | "locks" | "unix" | "sockstat") => String::new(),
            _ if folder.ends_with("/pressure") => String::new(),
            _ => return None,
        })
    }
}

/// The line of proc_pid_stat(5), without counters, times and sizes.
fn process_stat(real: &str) -> Option<String> {
    let (name, fields) = real.rsplit_once(')')?;
    let fields = (3..).zip(fields.split_ascii_whitespace()).map(|(number, value)| match number {
        3 if value != "Z" => "S",
        9..=19 | 22 | 35 | 39 | 42..=44 | 52 => "0",
        23 => "67108864",
        24 => "16384",
        _ => value,
    });
    Some(format!("{name}) {}\n", Vec::from_iter(fields).join(" ")))
}
