//! Who and where a process is: its user and its host name.
//!
//! Names are added to `/etc/hosts`, `/etc/passwd` and `/etc/group` by mounting longer copies over them. Only the sandbox sees those.

use std::fs;
use std::io;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::sync::{Mutex, PoisonError};

use nix::fcntl::{OFlag, open};
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, unshare};
use nix::sys::stat::Mode;
use nix::unistd::{getegid, geteuid, write};
use rashomon_core::NodeId;

use crate::{NAME_SERVER, Sandbox};

/// Users that the machine lacks get the first free number from here.
const FIRST_ID: u32 = 20_000;
pub(crate) const HOSTS: &str = "/etc/hosts";
pub(crate) const RESOLVER_CONFIG: &str = "/etc/resolv.conf";
const USERS: &str = "/etc/passwd";
const GROUPS: &str = "/etc/group";
/// Each sandbox has copies of these from its start, if the machine has them.
pub(crate) const REPLACED_FILES: [&str; 4] = [HOSTS, RESOLVER_CONFIG, USERS, GROUPS];

/// Lets all processes in the sandbox resolve the names of these nodes. `folder` is for a temporary mount.
pub(crate) fn add_host_names(names: &[(NodeId, String)], folder: &Path) -> io::Result<()> {
    let is_name = |name: &str| !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
    if let Some((_, name)) = names.iter().find(|(_, name)| !is_name(name)) {
        return Err(io::Error::other(format!("{name:?} is not a host name")));
    }
    if names.is_empty() {
        return Ok(());
    }
    let lines: Vec<String> = names.iter().map(|(node, name)| format!("{} {name}\n", Sandbox::address(*node))).collect();
    let earlier = match fs::read(HOSTS) {
        // On a machine without this file, only addresses work.
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        result => String::from_utf8_lossy(&result?).into_owned(),
    };
    // A service named n1 need not be the node n1.
    let is_replaced =
        |line: &str| line.trim_end().split_once(' ').is_some_and(|(_, old)| names.iter().any(|(_, name)| name == old));
    let kept: String = earlier.split_inclusive('\n').filter(|line| !is_replaced(line)).collect();
    replace(HOSTS, (lines.concat() + &kept).as_bytes(), folder)
}

/// The text of [`RESOLVER_CONFIG`]. It has none of the machine's search domains, which would differ between runs.
pub(crate) fn resolver_config() -> String {
    format!("nameserver {}\noptions ndots:0\n", NAME_SERVER.ip())
}

/// Makes all processes in the sandbox use its name server.
pub(crate) fn set_name_server(folder: &Path) -> io::Result<()> {
    // A mount needs a file to cover. Without one, only programs that know the address find the server.
    if !Path::new(RESOLVER_CONFIG).exists() {
        return Ok(());
    }
    replace(RESOLVER_CONFIG, resolver_config().as_bytes(), folder)
}

/// Makes `$HOME` the home folder of the user id 0, which nodes have. Java and others don't read that variable.
pub(crate) fn set_home_of_root(folder: &Path) -> io::Result<()> {
    if !Path::new(USERS).exists() {
        return Ok(());
    }
    prepend(USERS, &user_entry("root", 0), folder)
}

/// Nodes only see a later copy of the file if it is mounted on top of an earlier one.
pub(crate) fn copy_groups(folder: &Path) -> io::Result<()> {
    if !Path::new(GROUPS).exists() {
        return Ok(());
    }
    prepend(GROUPS, "", folder)
}

/// A line of passwd(5).
fn user_entry(name: &str, id: u32) -> String {
    let home = std::env::var("HOME").ok().filter(|home| !home.contains([':', '\n']));
    format!("{name}:x:{id}:{id}::{}:/bin/sh\n", home.as_deref().unwrap_or("/"))
}

/// Gives the command the name of the node as its host name.
pub(crate) fn set_host_name(command: &mut Command, node: NodeId) {
    let name = node.to_string();
    let set = move || {
        unshare(CloneFlags::CLONE_NEWUTS)?;
        Ok(nix::unistd::sethostname(&name)?)
    };
    // SAFETY: between fork and exec, the closure makes two system calls, and neither locks nor allocates.
    #[expect(unsafe_code, reason = "a child gets its host name between fork and exec")]
    unsafe {
        command.pre_exec(set);
    }
}

/// Makes the command run as this user, without capabilities. That needs no rights: in a user namespace of its own, the
/// current user has another number. So the process can use the same files, and its files belong to the current user.
pub(crate) fn set_user(command: &mut Command, name: &str, folder: &Path) -> io::Result<()> {
    let user = find_or_add(USERS, name, |id| user_entry(name, id), folder)?;
    let group = find_or_add(GROUPS, name, |id| format!("{name}:x:{id}:\n"), folder)?;
    let maps = [
        (c"/proc/self/setgroups", "deny".to_owned()),
        (c"/proc/self/uid_map", format!("{user} {} 1", geteuid())),
        (c"/proc/self/gid_map", format!("{group} {} 1", getegid())),
    ];
    let switch = move || {
        unshare(CloneFlags::CLONE_NEWUSER)?;
        for (path, content) in &maps {
            write(open(*path, OFlag::O_WRONLY, Mode::empty())?, content.as_bytes())?;
        }
        Ok(())
    };
    // SAFETY: between fork and exec, the closure only makes system calls, and neither locks nor allocates.
    #[expect(unsafe_code, reason = "a child changes its user between fork and exec")]
    unsafe {
        command.env("USER", name).env("LOGNAME", name).pre_exec(switch);
    }
    Ok(())
}

/// The number of a name in a file whose lines begin with `name:password:number`.
fn find_or_add(file: &str, name: &str, line: impl Fn(u32) -> String, folder: &Path) -> io::Result<u32> {
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
    let _turn = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
    let text = fs::read(file)?;
    let text = String::from_utf8_lossy(&text);
    let entries = || {
        text.lines().filter_map(|line| {
            let mut fields = line.split(':');
            Some((fields.next()?, fields.nth(1)?.parse::<u32>().ok()?))
        })
    };
    if let Some((_, id)) = entries().find(|(known, _)| *known == name) {
        return Ok(id);
    }
    let id = (FIRST_ID..u32::MAX).find(|id| entries().all(|(_, used)| used != *id)).unwrap_or(FIRST_ID);
    prepend(file, &line(id), folder).map(|()| id)
}

fn prepend(file: &str, lines: &str, folder: &Path) -> io::Result<()> {
    replace(file, &[lines.as_bytes(), &fs::read(file)?].concat(), folder)
}

fn replace(file: &str, content: &[u8], folder: &Path) -> io::Result<()> {
    // The copy is in memory, so that the users and hosts of the machine never end up in results.
    let memory = folder.join(".etc");
    let nothing = None::<&str>;
    fs::create_dir_all(&memory)?;
    mount(Some("tmpfs"), &memory, Some("tmpfs"), MsFlags::empty(), nothing)?;
    let copy = memory.join("copy");
    fs::write(&copy, content)?;
    mount(Some(&copy), file, nothing, MsFlags::MS_BIND, nothing)?;
    umount2(&memory, MntFlags::MNT_DETACH)?;
    fs::remove_dir(&memory)
}
