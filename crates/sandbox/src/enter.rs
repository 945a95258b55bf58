//! Enters the sandbox: creates new namespaces, an init process in them, and the controller below it.

use std::fs;
use std::io::{Read, Write};
use std::os::unix::net::UnixStream;

use nix::errno::Errno;
use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use nix::sys::prctl;
use nix::sys::signal::{SigHandler, SigSet, SigmaskHow, Signal, signal, sigprocmask};
use nix::unistd::{ForkResult, Gid, Uid, fork, getegid, geteuid};

use super::subordinate::IdMapper;
use super::tools::Tools;
use super::{SandboxError, init, outer};

/// The process in which [`enter`] has returned.
#[derive(Debug)]
pub enum Entered {
    /// The controller, inside the sandbox.
    Inside(Inside),
    /// The outer process, after everything inside has ended. Contains the exit code of the controller, or 255 if it was
    /// killed.
    Finished(u8),
}

/// Proof that this process is in a sandbox.
#[derive(Debug)]
pub struct Inside {
    pub(super) tools: Tools,
    /// Whether this process gets its rights from a user namespace.
    pub in_user_namespace: bool,
}

/// The proof for a process that another program has started in new network, mount and PID namespaces, as `unshare` does. A program
/// with several threads can only get into a sandbox this way.
///
/// # Errors
/// [`SandboxError::MissingProgram`].
pub fn already_inside(in_user_namespace: bool) -> Result<Inside, SandboxError> {
    Ok(Inside { tools: Tools::find()?, in_user_namespace })
}

/// Enters a new sandbox, see the module. Must be called while this process has one thread.
///
/// It returns in two processes. Both must end soon, as the result says; neither may continue as if it were the only
/// one.
pub fn enter() -> Result<Entered, SandboxError> {
    enter_with(Tools::find()?, || None)
}

/// Like [`enter`], but if an ordinary user has subordinate ids, they become the other users of the sandbox.
pub fn enter_with_subordinate_ids() -> Result<Entered, SandboxError> {
    enter_with(Tools::find()?, IdMapper::start)
}

/// Like [`enter`] or [`enter_with_subordinate_ids`], for a process that calls `rashomon_supervisor::supervise` instead of building a
/// sandbox. It needs no other programs.
pub fn enter_for_supervisor(has_subordinate_ids: bool) -> Result<Entered, SandboxError> {
    enter_with(Tools::default(), if has_subordinate_ids { IdMapper::start } else { || None })
}

/// The proof for the first process below the supervisor. Its sandbox is in virtual time.
///
/// # Errors
/// It is another process.
pub fn inside_virtual_time() -> Result<Inside, SandboxError> {
    rashomon_control::Control::connect().map_err(crate::virtual_time::failed)?;
    Ok(Inside { tools: Tools::default(), in_user_namespace: false })
}

fn enter_with(tools: Tools, mapper: fn() -> Option<IdMapper>) -> Result<Entered, SandboxError> {
    check_single_threaded()?;
    let in_user_namespace = unshare_everything(mapper)?;
    let before = hold_signals().map_err(SandboxError::io("hold signals"))?;
    let (mut lifeline, mut child_lifeline) = UnixStream::pair().map_err(SandboxError::io("make a pair of sockets"))?;
    match fork_process("the init of the sandbox")? {
        ForkResult::Parent { child } => {
            drop(child_lifeline);
            // The init confirms that it will die with this process, and only starts then. If it is already dead, the
            // wait below shows it.
            if lifeline.read_exact(&mut [0]).is_ok() {
                let _ = lifeline.write_all(&[1]);
            }
            let code = outer::supervise(child).map_err(SandboxError::io("wait for the sandbox"))?;
            Ok(Entered::Finished(code))
        }
        ForkResult::Child => {
            drop(lifeline);
            die_with_outer(&mut child_lifeline);
            match fork_process("the controller")? {
                ForkResult::Parent { child } => init::run(child),
                ForkResult::Child => {
                    drop(child_lifeline);
                    sigprocmask(SigmaskHow::SIG_SETMASK, Some(&before), None)
                        .map_err(SandboxError::io("let signals in"))?;
                    mount_proc().map_err(|errno| SandboxError::NoProc { errno })?;
                    Ok(Entered::Inside(Inside { tools, in_user_namespace }))
                }
            }
        }
    }
}

/// From here on the kernel kills the caller when the outer process dies. If that has already died, the caller ends
/// here. So the outer process can't die at any moment without ending the caller.
fn die_with_outer(lifeline: &mut UnixStream) {
    let tied = prctl::set_pdeathsig(Signal::SIGKILL).is_ok();
    if !tied || lifeline.write_all(&[1]).is_err() || lifeline.read_exact(&mut [0]).is_err() {
        std::process::exit(255);
    }
}

fn check_single_threaded() -> Result<(), SandboxError> {
    let threads = fs::read_dir("/proc/self/task").map_err(SandboxError::io("read /proc/self/task"))?.count();
    if threads == 1 { Ok(()) } else { Err(SandboxError::ManyThreads { threads }) }
}

fn fork_process(name: &str) -> Result<ForkResult, SandboxError> {
    // SAFETY: `enter` has checked that this process has one thread, so no lock is held by a thread that the child lacks.
    #[expect(unsafe_code, reason = "a fork is the only way into a new PID namespace")]
    let forked = unsafe { fork() };
    forked.map_err(SandboxError::io(format!("fork {name}")))
}

/// Creates new namespaces for everything that a run touches, in a user namespace if this process lacks the right. The
/// PID namespace only applies to children: this process stays outside. Returns whether a user namespace was needed.
fn unshare_everything(mapper: fn() -> Option<IdMapper>) -> Result<bool, SandboxError> {
    let all = CloneFlags::CLONE_NEWNET
        | CloneFlags::CLONE_NEWNS
        | CloneFlags::CLONE_NEWPID
        | CloneFlags::CLONE_NEWUTS
        | CloneFlags::CLONE_NEWIPC;
    match unshare(all) {
        Ok(()) => return Ok(false),
        Err(Errno::EPERM) => {}
        Err(errno) => return Err(SandboxError::NoNamespaces { errno }),
    }
    let user = geteuid();
    let group = getegid();
    let mapper = mapper();
    unshare(CloneFlags::CLONE_NEWUSER | all).map_err(|errno| SandboxError::NoNamespaces { errno })?;
    if !mapper.is_some_and(IdMapper::map) {
        map_to_root(user, group)?;
    }
    Ok(true)
}

/// Maps this user and group to ID 0 inside; files keep their owner. Without rights only one of each can be mapped.
fn map_to_root(user: Uid, group: Gid) -> Result<(), SandboxError> {
    let maps =
        [("setgroups", "deny".to_owned()), ("uid_map", format!("0 {user} 1\n")), ("gid_map", format!("0 {group} 1\n"))];
    for (file, content) in maps {
        let path = format!("/proc/self/{file}");
        fs::write(&path, content).map_err(|error| match error.raw_os_error().map(Errno::from_raw) {
            // AppArmor allows the creation of a namespace, but then removes its rights.
            Some(errno @ Errno::EPERM) => SandboxError::NoNamespaces { errno },
            _ => SandboxError::Io { doing: format!("write {path}"), error },
        })?;
    }
    Ok(())
}

/// Blocks SIGINT, SIGTERM and SIGCHLD until they are read. Returns the signals that were blocked before.
fn hold_signals() -> nix::Result<SigSet> {
    // SAFETY: the default action is not a handler that could do anything wrong. The parent process may have ignored
    // SIGCHLD, and then there would be no children to wait for.
    #[expect(unsafe_code, reason = "signal dispositions have no safe interface")]
    unsafe {
        signal(Signal::SIGCHLD, SigHandler::SigDfl)?;
    }
    let mut before = SigSet::empty();
    sigprocmask(SigmaskHow::SIG_BLOCK, Some(&held_signals()), Some(&mut before))?;
    Ok(before)
}

/// The signals that the outer process and the init read one by one.
pub(super) fn held_signals() -> SigSet {
    [Signal::SIGINT, Signal::SIGTERM, Signal::SIGCHLD].into_iter().collect()
}

/// Mounts a `/proc` that shows the processes of the sandbox. It is invisible outside.
fn mount_proc() -> nix::Result<()> {
    let nothing: Option<&str> = None;
    mount(nothing, "/", nothing, MsFlags::MS_REC | MsFlags::MS_PRIVATE, nothing)?;
    let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV | MsFlags::MS_NOEXEC;
    mount(Some("proc"), "/proc", Some("proc"), flags, nothing)
}
