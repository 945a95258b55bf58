//! Which keys of a service can be ignored. Any other key that is not read could lead to a wrong verdict.

use super::yaml::Entry;

/// Metadata, limits and restrictions: a service that works with them does the same without them.
const HARMLESS_KEYS: &str = "annotations attach blkio_config cap_drop cgroup cgroup_parent cpu_count cpu_percent \
    cpu_period cpu_quota cpu_rt_period cpu_rt_runtime cpu_shares cpus cpuset develop dns_opt dns_search init isolation \
    label_file labels logging mem_limit mem_reservation mem_swappiness memswap_limit oom_kill_disable oom_score_adj pids_limit \
    platform pull_policy read_only security_opt shm_size stop_grace_period storage_opt ulimits userns_mode";

/// Keys with the values that can be ignored: those that containers have anyway, and those for tuning and debugging.
const HARMLESS_VALUES: [(&str, &str); 8] = [
    (
        "cap_add",
        "audit_write chown dac_override fowner fsetid ipc_lock kill net_bind_service net_raw setfcap setgid setpcap setuid \
         sys_chroot sys_nice sys_ptrace sys_resource",
    ),
    ("dns", "1.0.0.1 1.1.1.1 8.8.4.4 8.8.8.8 9.9.9.9"),
    ("ipc", "host private shareable"),
    ("network_mode", "bridge default"),
    ("pid", "host"),
    ("privileged", "false"),
    ("stop_signal", "sigterm term"),
    ("sysctls", "net.core.somaxconn net.ipv4.tcp_max_syn_backlog net.ipv6.conf.all.disable_ipv6"),
];

/// A key of a service that changes its behavior in Docker, but not here.
pub(super) struct Unsupported {
    pub(super) key: String,
    pub(super) reason: String,
}

impl Unsupported {
    pub(super) fn new(key: &str, reason: impl Into<String>) -> Self {
        Self { key: key.into(), reason: reason.into() }
    }

    /// Among the keys of a service that were not read.
    pub(super) fn find(service: &Entry<'_>) -> Vec<Self> {
        let keys = service.unread_entries().into_iter().filter(|(key, entry)| !is_harmless(key, entry));
        let devices = service.peek("deploy").peek("resources").peek("reservations").peek("devices");
        let nested = (!devices.value.is_null()).then(|| Self::new("deploy", reason("devices")));
        keys.map(|(key, _)| Self::new(&key, reason(&key))).chain(nested).collect()
    }
}

/// Whether a list of words, separated by spaces, has this one.
pub(super) fn has_word(list: &str, word: &str) -> bool {
    list.split(' ').any(|listed| listed == word)
}

fn is_harmless(key: &str, entry: &Entry<'_>) -> bool {
    let Some((_, values)) = HARMLESS_VALUES.iter().find(|(own, _)| *own == key) else {
        return entry.value.is_null()
            || entry.value.as_sequence().is_some_and(Vec::is_empty)
            || has_word(HARMLESS_KEYS, key);
    };
    entry.entries().iter().all(|(value, _)| {
        let name = value.split('=').next().unwrap_or_default().to_lowercase();
        name.is_empty() || has_word(values, name.trim_start_matches("cap_"))
    })
}

fn reason(key: &str) -> &'static str {
    match key {
        "network_mode" => "each node has its own network, so that faults can separate it",
        "privileged" | "cap_add" => "containers only have the default capabilities",
        "devices" | "gpus" => "containers get no devices of this machine",
        "dns" => "names are only resolved by the name server of the sandbox",
        "stop_signal" => "the fault `stop` sends SIGTERM",
        _ => "it would have no effect",
    }
}
