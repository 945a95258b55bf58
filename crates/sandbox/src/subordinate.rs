//! Subordinate ids: the ranges in `/etc/subuid` and `/etc/subgid` with which an ordinary user's sandbox has several users.

use std::fs;
use std::io::Write;
use std::process::{Child, Command, Stdio};

use nix::unistd::{getegid, geteuid};
use rashomon_command::quote;

/// What a user can do to get subordinate ids.
pub const SUBORDINATE_IDS_ADVICE: &str = "that needs newuidmap (Debian: uidmap) and subordinate ids (`sudo usermod \
    --add-subuids 100000-165535 --add-subgids 100000-165535 $USER`); without them, set `user` in the description";

/// Whether the sandbox of this process has other users than root.
#[must_use]
pub fn has_several_users() -> bool {
    let map = fs::read_to_string("/proc/self/uid_map").unwrap_or_default();
    map.lines().filter_map(|line| line.split_whitespace().nth(2)?.parse::<u64>().ok()).sum::<u64>() > 1
}

/// A process that stays outside of the user namespace that this process is about to create: only from there, `newuidmap` works.
pub(crate) struct IdMapper(Child);

impl IdMapper {
    /// Returns `None` if the user has no subordinate ids.
    pub(crate) fn start() -> Option<Self> {
        // A static binary can't look up users of LDAP.
        let name = Command::new("id").arg("-un").output().ok()?.stdout;
        let names = [String::from_utf8_lossy(&name).trim().to_owned(), geteuid().to_string()];
        let command = |program: &str, own: u32, file: &str| {
            let ranges = fs::read_to_string(file).ok()?;
            let range =
                ranges.lines().find_map(|line| names.iter().find_map(|name| line.strip_prefix(&format!("{name}:"))));
            let (first, count) = range?.split_once(':')?;
            Some(format!("{program} {} 0 {own} 1 1 {} {}", std::process::id(), quote(first), quote(count)))
        };
        let users = command("newuidmap", geteuid().as_raw(), "/etc/subuid")?;
        let groups = command("newgidmap", getegid().as_raw(), "/etc/subgid")?;
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("read -r _ && {users} && {groups}")]).stdin(Stdio::piped()).stderr(Stdio::null());
        shell.spawn().ok().map(Self)
    }

    /// Maps the user to root in the new namespace, and the subordinate ids to those from 1. Returns whether that worked.
    pub(crate) fn map(mut self) -> bool {
        let is_started = self.0.stdin.take().is_some_and(|mut stdin| stdin.write_all(b"\n").is_ok());
        self.0.wait().is_ok_and(|status| status.success()) && is_started
    }
}
