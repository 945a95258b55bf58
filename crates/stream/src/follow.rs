//! Parses a history on one thread, and checks it on another.

use std::io::Read;
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::sync::mpsc::{RecvTimeoutError, sync_channel};
use std::time::{Duration, Instant};

use rashomon_history::{Batch, History, HistoryError, ReadOptions};

use crate::StreamCheck;

const WAITING_BATCHES: usize = 16;
/// The pause between two checks of the newest operations. It grows to this multiple of the time that a check takes.
const MIN_PAUSE: Duration = Duration::from_millis(500);
const PAUSE_FACTOR: u32 = 10;
/// Longer only if checks would leave too little time to read.
const MAX_PAUSE: Duration = Duration::from_secs(3);

/// The bytes of a history; see [`ReadOptions::stream`].
pub struct Source {
    /// The name in errors.
    pub path: PathBuf,
    /// The format, and what values mean.
    pub options: ReadOptions,
    /// The first bytes.
    pub head: Vec<u8>,
    /// The other bytes. Reads may wait for a writer.
    pub rest: Box<dyn Read + Send>,
}

/// How far [`follow`] came.
pub enum Followed {
    /// To the end. The history has no events, but says how the file was read.
    End(History),
    /// Until the observer stopped it.
    Stopped,
    /// To a line that can't be read.
    Error(HistoryError),
}

/// Checks a history while it is read. `observe` gets each batch before the check does, and `None` when the check has caught up.
pub fn follow(
    mut source: Source,
    check: &mut StreamCheck,
    observe: &mut dyn FnMut(&StreamCheck, Option<&Batch>) -> ControlFlow<()>,
) -> Followed {
    let (sender, batches) = sync_channel(WAITING_BATCHES);
    // It is only joined at the end of the history: it may wait for a pipe forever.
    let reader = std::thread::spawn(move || {
        let mut send = |batch| sender.send(batch).map_or(ControlFlow::Break(()), ControlFlow::Continue);
        source.options.stream(&source.path, &source.head, &mut source.rest, &mut send)
    });
    let mut due = Instant::now() + MIN_PAUSE;
    loop {
        match batches.recv_timeout(due.saturating_duration_since(Instant::now())) {
            Ok(batch) if observe(check, Some(&batch)).is_break() => return Followed::Stopped,
            Ok(batch) => check.push(batch),
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => break,
        }
        let now = Instant::now();
        if now >= due {
            check.check();
            due = Instant::now() + (now.elapsed() * PAUSE_FACTOR).clamp(MIN_PAUSE, MAX_PAUSE).max(2 * now.elapsed());
            if observe(check, None).is_break() {
                return Followed::Stopped;
            }
        }
    }
    check.check();
    let read = reader.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
    read.inspect(|_| check.end()).map_or_else(Followed::Error, Followed::End)
}
