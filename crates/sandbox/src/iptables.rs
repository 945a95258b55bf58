//! Drops packets with iptables.

use std::fmt::Write as _;
use std::io::{self, Write as _};
use std::net::Ipv4Addr;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};

use nix::sys::memfd::{MFdFlags, memfd_create};
use rashomon_control::subnet::Subnet;

use super::NetNamespace;
use super::addresses::{client_address_for, subnet};

/// All rules are in this chain, so that rules of the tested system are not affected.
const CHAIN: &str = "RASHOMON";
/// Comes after [`CHAIN`], so packets that a partition drops are not queued.
const QUEUE_CHAIN: &str = "RASHOMON-QUEUE";
/// Has the packets that a node sends to addresses outside of the sandbox.
const OUTSIDE_CHAIN: &str = "RASHOMON-OUTSIDE";
/// All multicast addresses, and 255.255.255.255.
const GROUP_ADDRESSES: &str = "224.0.0.0/3";

/// The paths of the iptables programs.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Iptables {
    /// `iptables-restore`.
    pub(crate) restore: PathBuf,
    /// `iptables-save` with the same backend.
    pub(crate) save: PathBuf,
}

/// Rules could not be loaded or read.
#[derive(Debug, thiserror::Error)]
pub enum IptablesError {
    /// The program could not be started.
    #[error("can't run {}: {error}", program.display())]
    Run {
        /// The program.
        program: PathBuf,
        /// The error of the system.
        error: io::Error,
    },
    /// The program failed.
    #[error("{}: {status}: {}", program.display(), stderr.trim())]
    Failed {
        /// The program.
        program: PathBuf,
        /// The exit status.
        status: std::process::ExitStatus,
        /// The output to standard error.
        stderr: String,
    },
}

/// The number of dropped packets from one sender.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Counter {
    /// The address of the sender.
    pub(crate) sender: Ipv4Addr,
    /// Packets since the rule was loaded.
    pub(crate) packets: u64,
}

/// The input of `iptables-restore --noflush` that makes a node drop packets from exactly these senders and the clients
/// [`client_address_for`] them. Declaring the chain empties it, and all lines up to COMMIT are one transaction. `hook` also activates
/// the chain, which is needed once.
#[must_use]
pub(crate) fn render_rules(senders: &[Ipv4Addr], hook: bool) -> String {
    let mut rules = format!("*filter\n:{CHAIN} - [0:0]\n");
    if hook {
        let _ = writeln!(rules, "-I INPUT -j {CHAIN}");
    }
    for sender in senders {
        // Each rule has its own counter: packets of clients don't show that servers were separated.
        for address in [*sender, client_address_for(*sender)] {
            let _ = writeln!(rules, "-A {CHAIN} -s {address} -j DROP");
        }
    }
    rules.push_str("COMMIT\n");
    rules
}

/// Like [`render_rules`], but hands the packets from these addresses or networks to queue 0. Packets that the host sends to
/// itself are left alone: that is how duplicates arrive.
#[must_use]
pub(crate) fn render_queue_rules(senders: &[String], hook: bool) -> String {
    let mut rules = format!("*filter\n:{QUEUE_CHAIN} - [0:0]\n");
    if hook {
        let _ = writeln!(rules, "-A INPUT ! -i lo -j {QUEUE_CHAIN}");
    }
    for sender in senders {
        let _ = writeln!(rules, "-A {QUEUE_CHAIN} -s {sender} -j NFQUEUE --queue-num 0 --queue-bypass");
    }
    rules + "COMMIT\n"
}

/// Drops packets to the outside before they leave. The sender then gets an error, so that a query to a public name server fails at once.
fn render_outside_rules() -> String {
    let Subnet { gateway, prefix_len } = subnet();
    format!(
        "*filter\n:{OUTSIDE_CHAIN} - [0:0]\n\
         -A OUTPUT -o eth0 -s {gateway}/{prefix_len} ! -d {gateway}/{prefix_len} -j {OUTSIDE_CHAIN}\n\
         -A {OUTSIDE_CHAIN} ! -d {GROUP_ADDRESSES} -j DROP\nCOMMIT\n"
    )
}

/// Parses the counters of the chain from the output of `iptables-save -c`.
fn parse_counters(saved: &str) -> Vec<Counter> {
    let rule = format!("-A {CHAIN} ");
    saved
        .lines()
        .filter_map(|line| {
            let (counts, rest) = line.strip_prefix('[')?.split_once("] ")?;
            let sender = rest.strip_prefix(&rule)?.strip_prefix("-s ")?.split(['/', ' ']).next()?;
            Some(Counter { sender: sender.parse().ok()?, packets: counts.split(':').next()?.parse().ok()? })
        })
        .collect()
}

impl Iptables {
    /// Starts loading rules in a namespace. Several nodes can load at the same time; [`Loading::finish`] waits for the end.
    pub(crate) fn load(&self, namespace: &NetNamespace, rules: &str) -> Result<Loading, IptablesError> {
        let run = |error| IptablesError::Run { program: self.restore.clone(), error };
        let mut command = self.command(&self.restore, namespace).map_err(run)?;
        let mut child = command.command.args(["--noflush", "--wait", "5"]).spawn().map_err(run)?;
        // A few lines fit into the pipe, so the write doesn't block.
        let written = child.stdin.take().map_or(Ok(()), |mut stdin| stdin.write_all(rules.as_bytes()));
        let loading = Loading { child, program: self.restore.clone(), _lock: command.lock };
        match written {
            Ok(()) => Ok(loading),
            Err(error) => Err(loading.finish().err().unwrap_or(run(error))),
        }
    }

    /// Creates the chains in a namespace. Call this once for each namespace.
    ///
    /// # Errors
    /// [`IptablesError`] if iptables doesn't work in this environment.
    pub(crate) fn hook(&self, namespace: &NetNamespace) -> Result<(), IptablesError> {
        let rules = render_rules(&[], true) + &render_outside_rules();
        self.load(namespace, &rules)?.finish()
    }

    /// The counters of all rules in a namespace.
    ///
    /// # Errors
    /// [`IptablesError`] if the rules can't be read.
    pub(crate) fn counters(&self, namespace: &NetNamespace) -> Result<Vec<Counter>, IptablesError> {
        let run = |error| IptablesError::Run { program: self.save.clone(), error };
        let mut command = self.command(&self.save, namespace).map_err(run)?;
        let output = command.command.args(["-c", "-t", "filter"]).output().map_err(run)?;
        check(&self.save, &output)?;
        Ok(parse_counters(&String::from_utf8_lossy(&output.stdout)))
    }

    fn command(&self, program: &Path, namespace: &NetNamespace) -> io::Result<IptablesCommand> {
        // The legacy programs need a lock file, and unprivileged users can't write to its default path. An anonymous file is
        // enough, because no other program changes this namespace.
        let lock = memfd_create("xtables.lock", MFdFlags::MFD_CLOEXEC)?;
        let mut command = Command::new(program);
        command.env("XTABLES_LOCKFILE", format!("/proc/{}/fd/{}", std::process::id(), lock.as_raw_fd()));
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        // Ctrl-C must stop only the controller, not the commands that end faults.
        command.process_group(0);
        namespace.enter_with(&mut command);
        Ok(IptablesCommand { command, lock })
    }
}

struct IptablesCommand {
    command: Command,
    /// Must stay open while the program runs.
    lock: OwnedFd,
}

/// A running program that loads rules.
pub(crate) struct Loading {
    child: Child,
    program: PathBuf,
    _lock: OwnedFd,
}

impl Loading {
    pub(crate) fn finish(self) -> Result<(), IptablesError> {
        let Self { child, program, _lock } = self;
        match child.wait_with_output() {
            Ok(output) => check(&program, &output),
            Err(error) => Err(IptablesError::Run { program, error }),
        }
    }
}

fn check(program: &Path, output: &Output) -> Result<(), IptablesError> {
    if output.status.success() {
        return Ok(());
    }
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    Err(IptablesError::Failed { program: program.into(), status: output.status, stderr })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_are_one_transaction_in_their_own_chain() {
        let rules = render_rules(&[Ipv4Addr::new(10, 77, 0, 11), Ipv4Addr::new(10, 77, 0, 12)], false);
        let expected = "*filter\n:RASHOMON - [0:0]\n-A RASHOMON -s 10.77.0.11 -j DROP\n-A RASHOMON -s 10.77.1.11 -j DROP\n\
                        -A RASHOMON -s 10.77.0.12 -j DROP\n-A RASHOMON -s 10.77.1.12 -j DROP\nCOMMIT\n";
        assert_eq!(rules, expected);
        assert_eq!(render_rules(&[], true), "*filter\n:RASHOMON - [0:0]\n-I INPUT -j RASHOMON\nCOMMIT\n");
    }

    #[test]
    fn counters_are_parsed_from_iptables_save() {
        let saved = "# Generated by iptables-save v1.8.9 (nf_tables) on Sat Nov 21 11:00:00 2026\n*filter\n\
                     :INPUT ACCEPT [7:420]\n:RASHOMON - [0:0]\n[12:900] -A INPUT -j RASHOMON\n\
                     [5:300] -A RASHOMON -s 10.77.0.11/32 -j DROP\n[0:0] -A RASHOMON -s 10.77.0.12/32 -j DROP\nCOMMIT\n";
        let expected = [
            Counter { sender: Ipv4Addr::new(10, 77, 0, 11), packets: 5 },
            Counter { sender: Ipv4Addr::new(10, 77, 0, 12), packets: 0 },
        ];
        assert_eq!(parse_counters(saved), expected);
    }
}
