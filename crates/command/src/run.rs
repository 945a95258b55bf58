//! Runs a command to its end. It uses no threads, because a process with threads can't enter the sandbox.

use std::io::{self, PipeReader, Read};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use nix::fcntl::{FcntlArg, OFlag, fcntl};

use crate::{Guard, clean_environment};

/// How much of the end of each output is kept.
const MAX_OUTPUT_BYTES: usize = 1 << 20;
const POLL_EVERY: Duration = Duration::from_millis(2);

/// Why a command has no exit status.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// It could not be started, or its output could not be read.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// It was killed at its deadline.
    #[error("still running after {} s, so it was killed", .0.as_secs_f64())]
    Timeout(Duration),
}

/// A command that has exited. The processes that it left in the background are killed when this value is dropped.
#[derive(Debug)]
pub struct Finished {
    /// How it ended.
    pub status: ExitStatus,
    /// The last MiB of its standard output.
    pub stdout: String,
    /// The last MiB of its standard error.
    pub stderr: String,
    guard: Guard,
    pipes: [PipeReader; 2],
}

/// Runs the command without input, and waits until it exits. It does not wait for processes in the background, even if
/// they keep its output open.
///
/// # Errors
/// It can't be started, or it was killed at the deadline together with everything that it started.
pub fn run(command: &mut Command, deadline: Duration) -> Result<Finished, RunError> {
    run_watched(command, deadline, &mut |_| {})
}

/// Like [`run`], and passes each line of both outputs to `on_line` while the command runs.
///
/// # Errors
/// As [`run`].
pub fn run_watched(
    command: &mut Command,
    deadline: Duration,
    on_line: &mut dyn FnMut(&str),
) -> Result<Finished, RunError> {
    let mut guard = Guard::new(command)?;
    let (stdout, stdout_writer) = io::pipe()?;
    let (stderr, stderr_writer) = io::pipe()?;
    let mut outputs = [Output::new(stdout)?, Output::new(stderr)?];
    let child = command.stdin(Stdio::null()).stdout(stdout_writer).stderr(stderr_writer).spawn();
    // Closes the ends that this process does not write to.
    command.stdout(Stdio::null()).stderr(Stdio::null());
    let mut child = child?;
    let status = wait(&mut child, &mut outputs, deadline, on_line).inspect_err(|_| {
        guard.kill_descendants();
        // Both calls only fail if it has already ended.
        let _ = child.kill();
        let _ = child.wait();
    })?;
    let [stdout, stderr] = outputs.each_ref().map(|output| output.finish(on_line));
    Ok(Finished { status, stdout, stderr, guard, pipes: outputs.map(|output| output.pipe) })
}

fn wait(
    child: &mut Child,
    outputs: &mut [Output; 2],
    deadline: Duration,
    on_line: &mut dyn FnMut(&str),
) -> Result<ExitStatus, RunError> {
    let started_at = Instant::now();
    loop {
        // The status comes first: after an exit, all output of the command is in the pipes.
        let status = child.try_wait()?;
        let bytes = outputs[0].read(on_line)? + outputs[1].read(on_line)?;
        match status {
            Some(status) => return Ok(status),
            None if started_at.elapsed() > deadline => return Err(RunError::Timeout(deadline)),
            None if bytes == 0 => thread::sleep(POLL_EVERY),
            None => {}
        }
    }
}

impl Finished {
    /// Lets the processes in the background keep running, also after this process has ended.
    ///
    /// # Errors
    /// No process can be started to read their output.
    pub fn keep_background(mut self) -> io::Result<()> {
        self.guard.release();
        for mut pipe in self.pipes {
            if matches!(pipe.read(&mut [0]), Ok(0)) {
                continue;
            }
            // Without a reader, the next line that a server prints would kill it. `cat` ends with the last writer.
            fcntl(&pipe, FcntlArg::F_SETFL(OFlag::empty()))?;
            let mut cat = Command::new("cat");
            clean_environment(&mut cat).stdin(pipe).stdout(Stdio::null()).stderr(Stdio::null()).process_group(0);
            let mut cat = cat.current_dir("/").spawn()?;
            thread::Builder::new().spawn(move || cat.wait())?;
        }
        Ok(())
    }
}

/// One output of a running command.
struct Output {
    pipe: PipeReader,
    bytes: Vec<u8>,
    /// How many of the bytes were passed on as lines.
    reported: usize,
}

impl Output {
    fn new(pipe: PipeReader) -> io::Result<Self> {
        fcntl(&pipe, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        Ok(Self { pipe, bytes: Vec::new(), reported: 0 })
    }

    /// Reads what is there without waiting, and returns the number of bytes.
    fn read(&mut self, on_line: &mut dyn FnMut(&str)) -> io::Result<usize> {
        let before = self.bytes.len();
        match (&self.pipe).take(MAX_OUTPUT_BYTES as u64).read_to_end(&mut self.bytes) {
            Err(error) if error.kind() != io::ErrorKind::WouldBlock => return Err(error),
            Ok(_) | Err(_) => {}
        }
        let read = self.bytes.len() - before;
        if let Some(newline) = memchr::memrchr(b'\n', &self.bytes[before..]) {
            let end = before + newline + 1;
            String::from_utf8_lossy(&self.bytes[self.reported..end]).lines().for_each(on_line);
            self.reported = end;
        }
        let excess = self.bytes.len().saturating_sub(MAX_OUTPUT_BYTES);
        self.bytes.drain(..excess);
        self.reported = self.reported.saturating_sub(excess);
        Ok(read)
    }

    /// Passes on a last line without a line break, and returns the text.
    fn finish(&self, on_line: &mut dyn FnMut(&str)) -> String {
        String::from_utf8_lossy(&self.bytes[self.reported..]).lines().for_each(on_line);
        String::from_utf8_lossy(&self.bytes).into_owned()
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    const LONG: Duration = Duration::from_secs(60);

    fn shell(script: &str) -> Command {
        let mut shell = Command::new("sh");
        shell.args(["-c", script]);
        shell
    }

    fn eventually(condition: impl Fn() -> bool) -> bool {
        (0..2000).any(|_| {
            thread::sleep(Duration::from_millis(10));
            condition()
        })
    }

    /// A zombie has no command line.
    fn is_dead(pid: &str) -> bool {
        fs::read(format!("/proc/{}/cmdline", pid.trim())).unwrap_or_default().is_empty()
    }

    #[test]
    fn large_output_does_not_block_and_its_end_is_kept() {
        let script = "head -c 5000000 /dev/zero; echo; echo last; printf problem >&2; exit 3";
        let mut lines = Vec::new();
        let finished = run_watched(&mut shell(script), LONG, &mut |line| lines.push(line.to_owned())).unwrap();
        assert_eq!((finished.status.code(), finished.stderr.as_str()), (Some(3), "problem"));
        assert!(finished.stdout.len() == MAX_OUTPUT_BYTES && finished.stdout.ends_with("\nlast\n"));
        assert_eq!(lines[1..], ["last", "problem"]);
    }

    #[test]
    fn a_process_in_the_background_is_killed_and_not_waited_for() {
        let finished = run(&mut shell("sleep 600 & echo $!"), LONG).unwrap();
        let pid = finished.stdout.clone();
        drop(finished);
        assert!(eventually(|| is_dead(&pid)));
    }

    #[test]
    fn the_deadline_kills_processes_that_left_the_group() {
        let script = "sleep 600 & echo $!; setsid sleep 600 & echo $!; timeout 600 sleep 600 & echo $!; wait";
        let mut pids = Vec::new();
        let result = run_watched(&mut shell(script), Duration::from_secs(2), &mut |pid| pids.push(pid.to_owned()));
        assert!(matches!(result, Err(RunError::Timeout(_))), "{result:?}");
        assert_eq!(pids.len(), 3);
        assert!(eventually(|| pids.iter().all(|pid| is_dead(pid))));
    }

    #[test]
    fn a_server_that_is_kept_can_still_print() {
        let folder = tempfile::tempdir().unwrap();
        let server = "(timeout 60 sh -c 'until [ -e go ]; do sleep 0.01; done'; seq 100000 && touch printed) &";
        run(shell(server).current_dir(&folder), LONG).unwrap().keep_background().unwrap();
        fs::write(folder.path().join("go"), "").unwrap();
        assert!(eventually(|| folder.path().join("printed").exists()));
    }
}
