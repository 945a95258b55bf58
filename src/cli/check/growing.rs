//! The bytes of a history that may still be written: a pipe, or a file with `--follow`.

use std::fs::File;
use std::io::{self, BufRead, Cursor, Read, Seek, Take, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rashomon_history::segments::{self, SegmentReader};
use rashomon_store::results::{FoundRun, RunState};
use rashomon_stream::Tail;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
const BLOCK_BYTES: usize = 256 << 10;
const WAITING_BLOCKS: usize = 4;
/// Enough for what was written before Ctrl-C: the waiting blocks, and the buffer of the pipe.
const POLLS_AFTER_INTERRUPT: usize = 10;

pub(super) fn is_pipe(path: &Path) -> bool {
    path == Path::new("-") || path.exists() && !path.is_file() && !path.is_dir()
}

/// Opens a file, a folder of segments, or `-`.
pub(super) fn open(path: &Path) -> io::Result<Box<dyn Read + Send>> {
    Ok(match segments::run_of(path).or(running_run(path)) {
        _ if path == Path::new("-") => {
            // A larger buffer saves switches between the processes. The input may also be a file.
            let _ = nix::fcntl::fcntl(io::stdin(), nix::fcntl::FcntlArg::F_SETPIPE_SZ(1 << 20));
            Box::new(io::stdin())
        }
        Some(run) => Box::new(SegmentReader::new(run)),
        None => Box::new(AppendedFile { file: File::open(path)?, path: path.into() }),
    })
}

/// `None` unless the history is that of a run, in its directory.
pub(super) fn state_of_run(history: &Path) -> Option<RunState> {
    let is_ours = ["history.jsonl", "history.jsonl.gz", segments::FOLDER].iter().any(|name| history.ends_with(name));
    Some(FoundRun::read(&history.with_file_name(".").canonicalize().ok().filter(|_| is_ours)?)?.state)
}

fn running_run(history: &Path) -> Option<&Path> {
    history.parent().filter(|_| matches!(state_of_run(history), Some(RunState::Running)))
}

/// A file that may only grow.
struct AppendedFile {
    file: File,
    path: PathBuf,
}

impl Read for AppendedFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let bytes = self.file.read(buffer)?;
        if bytes == 0
            && let Some(now) = self.path.metadata().ok().filter(|now| now.is_file())
            && (now.ino() != self.file.metadata()?.ino() || now.len() < self.file.stream_position()?)
        {
            return Err(io::Error::other(
                "the file was truncated or replaced while it was read; start the check again",
            ));
        }
        Ok(bytes)
    }
}

/// Reads on a thread of its own, so that waiting can have a time limit. Clones continue at the same position.
#[derive(Clone)]
pub(super) struct Growing {
    shared: Arc<Mutex<Received>>,
    block: Cursor<Vec<u8>>,
}

struct Received {
    blocks: Receiver<io::Result<Vec<u8>>>,
    bytes: u64,
    /// A temporary file with all bytes, as long as there are few enough for a check of the whole history.
    copy: Option<File>,
    max_copy_bytes: u64,
    /// For a pipe, the flag of Ctrl-C. Its writer may go on, so the flag ends the input.
    interrupted: Option<Arc<AtomicBool>>,
    polls_since_interrupt: usize,
}

impl Received {
    /// The next bytes, or none after a short time; `None` at the end.
    fn next(&mut self) -> io::Result<Option<Vec<u8>>> {
        if self.interrupted.as_ref().is_some_and(|flag| flag.load(Ordering::Relaxed)) {
            self.polls_since_interrupt += 1;
        }
        if self.polls_since_interrupt > POLLS_AFTER_INTERRUPT {
            return Ok(None);
        }
        let block = match self.blocks.recv_timeout(POLL_INTERVAL) {
            Ok(block) => block?,
            Err(error) => return Ok((error == RecvTimeoutError::Timeout).then(Vec::new)),
        };
        self.bytes += block.len() as u64;
        self.copy.take_if(|copy| self.bytes > self.max_copy_bytes || copy.write_all(&block).is_err());
        Ok(Some(block))
    }

    fn copy(&self) -> io::Result<&File> {
        let reason = "it is too large to be checked as a whole: raise --memory-budget, or set TMPDIR to a folder with more space";
        self.copy.as_ref().ok_or_else(|| io::Error::other(reason))
    }
}

/// Returns at the end of the source, or when the receiver is gone. An error must not look like the end, so it is repeated.
fn send_blocks(mut source: impl Read, sender: &SyncSender<io::Result<Vec<u8>>>) {
    loop {
        let mut block = vec![0; BLOCK_BYTES];
        let message = match source.read(&mut block) {
            Ok(0) => return,
            Ok(bytes) => {
                block.truncate(bytes);
                Ok(block)
            }
            Err(error) => Err(error),
        };
        if sender.send(message).is_err() {
            return;
        }
    }
}

impl Growing {
    /// A file only ends when `interrupted` is set, or when the run that writes it has ended.
    pub(super) fn open(path: &Path, interrupted: Arc<AtomicBool>, max_copy_bytes: u64) -> io::Result<Self> {
        let mut source = open(path)?;
        let ends_pipe = is_pipe(path).then(|| Arc::clone(&interrupted));
        if ends_pipe.is_none() {
            let path = path.to_owned();
            let has_run_ended = move || state_of_run(&path).is_some_and(|state| !matches!(state, RunState::Running));
            source = Box::new(Tail::new(source, move || interrupted.load(Ordering::Relaxed) || has_run_ended()));
        }
        let (sender, blocks) = sync_channel(WAITING_BLOCKS);
        std::thread::spawn(move || send_blocks(source, &sender));
        let copy = tempfile::tempfile()
            .map_err(|error| io::Error::other(format!("can't create a file in TMPDIR: {error}")))?;
        let received = Received {
            blocks,
            bytes: 0,
            copy: Some(copy),
            max_copy_bytes,
            interrupted: ends_pipe,
            polls_since_interrupt: 0,
        };
        Ok(Self { shared: Arc::new(Mutex::new(received)), block: Cursor::default() })
    }

    fn received(&self) -> MutexGuard<'_, Received> {
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits a short time for more bytes, and only copies them. Returns the size of the copy; `None` at the end.
    pub(super) fn poll(&mut self) -> io::Result<Option<u64>> {
        let mut received = self.received();
        let block = received.next()?;
        received.copy().map(|_| block.map(|_| received.bytes))
    }

    /// The bytes up to now.
    pub(super) fn copy(&self) -> io::Result<Take<File>> {
        let received = self.received();
        Ok(File::open(format!("/proc/self/fd/{}", received.copy()?.as_raw_fd()))?.take(received.bytes))
    }
}

impl Read for Growing {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.block.fill_buf()?.is_empty() {
            let Some(block) = self.received().next()? else { return Ok(0) };
            self.block = Cursor::new(block);
        }
        self.block.read(buffer)
    }
}
