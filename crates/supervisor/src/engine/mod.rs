//! The loop of the supervisor. It takes the next event in virtual time: a thread runs until it would wait, a packet arrives, or a
//! timer expires.

mod calls;
mod clock;
mod exits;
mod host;
mod instructions;
mod memory;
mod network;
mod new_program;
mod random;
mod scheduler;
mod stops;
mod watchdog;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::os::fd::OwnedFd;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use rashomon_core::Time;

use crate::sys::{self, Tracee};
use crate::{Ending, Exit, HostId, Options, Report, SupervisorError, Trace};
pub(crate) use calls::name as call_name;
use calls::{Call, Completions, FileNames, FutexWaiter, Timer, TimerId, Wait};
#[cfg(target_arch = "x86_64")]
pub(crate) use clock::CLOCK_ADDRESS;
use clock::{Clock, START, after};
use host::Host;
use network::Network;
use random::Random;

/// A run in progress. All threads but the one that runs are stopped by ptrace.
struct Supervisor {
    options: Options,
    traps: sys::OwnTraps,
    clock: Clock,
    random: Random,
    hosts: Vec<Host>,
    network: Network,
    first: Pid,
    processes: BTreeMap<Pid, Process>,
    threads: BTreeMap<Pid, Thread>,
    /// The threads by the time at which they run next.
    queue: BTreeSet<(Time, Pid)>,
    /// The threads that wait for files.
    polling: BTreeSet<Pid>,
    /// The threads that would have run if they were not paused.
    held: BTreeSet<Pid>,
    /// In the order in which they began to wait.
    futexes: Vec<FutexWaiter>,
    timers: BTreeMap<(Pid, TimerId), Timer>,
    /// By process and context of Linux AIO.
    completions: BTreeMap<(Pid, u64), Completions>,
    file_names: FileNames,
    /// By the child of the first process from which they descend.
    exits: BTreeMap<Pid, VecDeque<Exit>>,
    /// Changes of other threads that the kernel reported during a wait, in an order that the seed does not determine.
    unhandled: BTreeMap<Pid, i32>,
    /// The results of `cpuid` by its two inputs.
    processor: BTreeMap<(u32, u32), [u32; 4]>,
    programs: BTreeSet<PathBuf>,
    rejected: BTreeSet<String>,
    trace: Trace,
    /// Whether the origin of the trace is final. A process that uses [`Control`](crate::Control) sets it later.
    is_clock_started: bool,
    ending: Option<Ending>,
}

struct Process {
    /// Its pidfd, to copy its descriptors.
    handle: OwnedFd,
    name: String,
    parent: Pid,
    /// The child of the first process from which it descends.
    ancestor: Pid,
    /// The thread that waits in `vfork` until this process executes a program or ends.
    vfork_parent: Option<Pid>,
    /// The TCP ports that it has opened for other hosts.
    ports: BTreeSet<u16>,
    /// The signals that it reads from a signalfd, one bit each.
    signalfd_mask: u64,
    /// Whether a fault or another process has sent it SIGSTOP.
    is_stopped: bool,
}

struct Thread {
    process: Pid,
    host: HostId,
    /// The system call that it has not finished. It is tried again when the thread runs.
    call: Option<Box<Call>>,
    wait: Option<Wait>,
    /// Its time in the queue; [`Time::MAX`] if it is not in it.
    runs_at: Time,
    /// Its system calls since it last had to wait.
    busy_calls: u32,
    /// Its calls of `sched_yield` since then.
    yields: u32,
    /// How often it may still read the clock before it is starved.
    reads_left: Option<u64>,
    may_have_signals: bool,
}

/// Runs the command until its process ends, and then kills all others.
///
/// For the same run each time, call it in new PID, IPC and mount namespaces with [`PrivateFiles`](crate::PrivateFiles), give the
/// command a fixed environment, and redirect its output to files. The calling thread must have no other children, and ends up in a new
/// network namespace, for which it needs `CAP_SYS_ADMIN` in its user namespace. It handles SIGALRM and SIGSEGV.
///
/// # Errors
/// This is not x86-64, ptrace or seccomp is forbidden, or the program can't be executed.
pub fn supervise(command: &mut Command, options: &Options) -> Result<Report, SupervisorError> {
    if !cfg!(target_arch = "x86_64") {
        return Err(SupervisorError::of("use virtual time")(io::Error::other("it needs an x86-64 processor")));
    }
    // Each connection needs two descriptors here.
    let _ = getrlimit(Resource::RLIMIT_NOFILE).and_then(|(_, max)| setrlimit(Resource::RLIMIT_NOFILE, max, max));
    // Otherwise another process would remove orphans, at times that the seed does not determine.
    nix::sys::prctl::set_child_subreaper(true).map_err(SupervisorError::of("adopt orphans"))?;
    let _watchdog = watchdog::start().map_err(SupervisorError::of("start a timer"))?;
    let traps = sys::OwnTraps::new().map_err(SupervisorError::of("handle SIGSEGV"))?;
    let clock = Clock::new().map_err(SupervisorError::of("create shared memory"))?;
    let host = Host::create().map_err(SupervisorError::of("create a network namespace"))?;
    let network = Network::new(options).map_err(SupervisorError::of("create an epoll"))?;
    sys::trace_from_start(command);
    let doing = format!("start {} with ptrace", command.get_program().display());
    let first = Pid::from_raw(command.spawn().map_err(SupervisorError::of(&doing))?.id().cast_signed());
    let mut trace = Trace::default();
    (trace.hosts, trace.origin) =
        (vec![nix::unistd::gethostname().unwrap_or_default().to_string_lossy().into()], START);
    let mut supervisor = Supervisor {
        options: *options,
        traps,
        clock,
        random: Random::new(options.seed),
        hosts: vec![host],
        network,
        first,
        processes: BTreeMap::new(),
        threads: BTreeMap::new(),
        queue: BTreeSet::new(),
        polling: BTreeSet::new(),
        held: BTreeSet::new(),
        futexes: Vec::new(),
        timers: BTreeMap::new(),
        completions: BTreeMap::new(),
        file_names: FileNames::new(),
        exits: BTreeMap::new(),
        unhandled: BTreeMap::new(),
        processor: BTreeMap::new(),
        programs: BTreeSet::new(),
        rejected: BTreeSet::new(),
        trace,
        is_clock_started: true,
        ending: None,
    };
    if let Err(error) = supervisor.adopt_first() {
        let _ = (kill(first, Signal::SIGKILL), sys::wait(Some(first), 0));
        return Err(SupervisorError::of(doing + " and seccomp")(error));
    }
    let ending = loop {
        match supervisor.ending.take() {
            Some(ending) => break ending,
            None => supervisor.handle_next_event(),
        }
    };
    Ok(supervisor.finish(ending))
}

impl Supervisor {
    fn handle_next_event(&mut self) {
        self.wake_pollers();
        let thread = self.queue.first().copied();
        let (packet_at, timer) = (self.network.next_arrival(), self.next_timer());
        let at = [thread.map(|(at, _)| at), packet_at, timer.map(|(at, _)| at)].into_iter().flatten().min();
        let Some(at) = at else { return self.end(Ending::Deadlock) };
        let (now, origin) = (self.clock.now().max(at), self.trace.origin);
        let has_passed = |time: Time| now >= after(origin, Duration::from_nanos(time.0));
        let is_started = self.is_clock_started;
        if is_started && self.options.until.is_some_and(has_passed) {
            return self.stop_for_debuggers();
        }
        if now > after(START, self.options.time_limit) {
            return self.end(Ending::TimeLimit);
        }
        if let Some(branch) = self.options.branch.take_if(|branch| is_started && has_passed(branch.at)) {
            self.random = Random::new(branch.seed);
            self.network.reseed(branch.seed);
        }
        self.set_time(now);
        match (thread, timer) {
            _ if packet_at == Some(at) => self.network.deliver_next(),
            (_, Some((timer_at, timer))) if timer_at == at => self.expire(timer),
            (Some((_, thread)), _) => self.run(thread),
            (None, _) => {}
        }
    }

    /// The first reason counts.
    fn end(&mut self, ending: Ending) {
        self.ending.get_or_insert(ending);
    }

    /// `thread 57 of etcd on n1`, or `thread 57 (Writer) of mongod on n1` if it has a name of its own.
    fn describe(&self, id: Pid) -> String {
        let Some(thread) = self.threads.get(&id) else { return format!("thread {id}") };
        let name = self.processes.get(&thread.process).map_or("?", |process| &process.name);
        let own = std::fs::read_to_string(format!("/proc/{id}/comm")).unwrap_or_default();
        let own = if ["", name].contains(&own.trim_end()) { String::new() } else { format!(" ({})", own.trim_end()) };
        format!("thread {id}{own} of {name} on {}", self.trace.hosts[usize::from(thread.host.0)])
    }

    /// A debugger can only attach to a thread that nobody traces.
    fn stop_for_debuggers(&mut self) {
        let describe = |(id, process): (&Pid, &Process)| {
            let host = usize::from(self.threads.get(id)?.host.0);
            Some((id.as_raw(), self.trace.hosts[host].clone(), process.name.clone()))
        };
        let processes = self.processes.iter().filter_map(describe).collect();
        for (id, thread) in std::mem::take(&mut self.threads) {
            // With a signal pending for each thread, calls that would wait return at once, and no instruction runs.
            let _ = sys::queue_signal(thread.process, Some(id), nix::libc::SIGSTOP, nix::libc::SI_QUEUE, [0; 2]);
            let _ = Tracee(id).detach();
        }
        self.processes.clear();
        self.end(Ending::Stopped { processes });
    }

    fn finish(mut self, ending: Ending) -> Report {
        let since_origin = |time: Time| Time(time.0.saturating_sub(self.trace.origin.0));
        let ended_at = since_origin(self.clock.now());
        let mut messages = self.network.take_messages();
        for message in &mut messages {
            (message.sent_at, message.received_at) =
                (since_origin(message.sent_at), message.received_at.map(since_origin));
        }
        if !matches!(ending, Ending::Stopped { .. }) {
            self.kill_processes(Vec::from_iter(self.processes.keys().copied()));
            // This leaves their files in the data folders.
            self.hosts.iter().filter_map(|host| host.disk.as_ref()).for_each(|disk| drop(disk.unmount()));
        }
        let programs = self.programs.into_iter().filter(|path| path.to_str().is_some()).collect();
        Report {
            ending,
            ended_at,
            hash: self.trace.hash,
            trace: self.trace,
            messages,
            programs,
            rejected: Vec::from_iter(self.rejected),
        }
    }
}
