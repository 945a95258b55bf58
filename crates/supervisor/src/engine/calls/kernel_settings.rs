//! The version and the settings of the kernel, the same on each machine. Servers log them, and size their tables by them.

use std::mem::offset_of;

use nix::libc::utsname;

use super::{Action, Call, Handled, Ptr, Supervisor};

/// The oldest kernel that virtual time supports, so that no program expects a feature that is missing.
const RELEASE: &str = "5.12.0";
const VERSION: &str = "#1 SMP";
const NO_DOMAIN: &str = "(none)";
/// The size of each field of `struct utsname`.
const NAME_BYTES: usize = offset_of!(utsname, nodename);

/// The files in `/proc/sys` that depend on the distribution or on the size of the machine.
const SETTINGS: &[(&str, &str)] = &[
    ("fs/aio-max-nr", "1048576"),
    ("fs/aio-nr", "0"),
    ("fs/epoll/max_user_watches", "1048576"),
    ("fs/file-max", "1000000"),
    ("fs/inotify/max_user_instances", "128"),
    ("fs/inotify/max_user_watches", "8192"),
    ("fs/nr_open", "1048576"),
    ("fs/pipe-max-size", "1048576"),
    ("kernel/core_pattern", "core"),
    ("kernel/core_uses_pid", "0"),
    ("kernel/domainname", NO_DOMAIN),
    ("kernel/numa_balancing", "0"),
    ("kernel/osrelease", RELEASE),
    ("kernel/pid_max", "4194304"),
    ("kernel/random/entropy_avail", "256"),
    ("kernel/threads-max", "131072"),
    ("kernel/version", VERSION),
    ("net/core/rmem_default", "212992"),
    ("net/core/rmem_max", "212992"),
    ("net/core/wmem_default", "212992"),
    ("net/core/wmem_max", "212992"),
    ("net/ipv4/tcp_max_syn_backlog", "1024"),
    ("net/ipv4/tcp_rmem", "4096\t131072\t6291456"),
    ("net/ipv4/tcp_wmem", "4096\t16384\t4194304"),
    ("vm/dirty_background_ratio", "10"),
    ("vm/dirty_ratio", "20"),
    ("vm/max_map_count", "1048576"),
    ("vm/min_free_kbytes", "67584"),
    ("vm/nr_hugepages", "0"),
    ("vm/overcommit_memory", "0"),
    ("vm/overcommit_ratio", "50"),
    ("vm/swappiness", "60"),
    ("vm/zone_reclaim_mode", "0"),
];

impl Supervisor {
    pub(super) fn uname(&mut self, call: &mut Call, target: Ptr<utsname>) -> Handled {
        let result = self.execute_unchanged(call)?;
        let fields = [
            (offset_of!(utsname, release), RELEASE),
            (offset_of!(utsname, version), VERSION),
            (offset_of!(utsname, domainname), NO_DOMAIN),
        ];
        if result == 0 {
            for (offset, text) in fields {
                let mut bytes = [0; NAME_BYTES];
                bytes[..text.len()].copy_from_slice(text.as_bytes());
                call.memory.write(target.field(offset), bytes)?;
            }
        }
        Ok(Action::Return(result))
    }
}

/// The content of a file in `/proc`; `None` if it is not a fixed setting.
pub(super) fn kernel_setting(path: &str) -> Option<String> {
    if path == "/proc/version" {
        return Some(format!("Linux version {RELEASE} (root@localhost) (gcc) {VERSION}\n"));
    }
    let name = path.strip_prefix("/proc/sys/")?;
    SETTINGS.iter().find(|(known, _)| *known == name).map(|(_, value)| format!("{value}\n"))
}
