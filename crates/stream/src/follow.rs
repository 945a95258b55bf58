//! Parses a history on one thread, and checks it on another.

use std::io::Read;
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::sync::mpsc::{RecvTimeoutError, sync_channel};
use std::time::{Duration, Instant};

use rashomon_history::{Batch, Format, History, HistoryError, ReadOptions};

use crate::StreamCheck;

/// How far the parser may be ahead of the check.
const WAITING_BATCHES: usize = 16;
/// The pause between two checks of the newest operations.
const MIN_PAUSE: Duration = Duration::from_millis(500);
/// The pause grows to this multiple of the time that a check takes.
const PAUSE_FACTOR: u32 = 10;
const MAX_PAUSE: Duration = Duration::from_secs(3);
/// Overrides [`MAX_PAUSE`]: slow checks must leave time to read.
const MIN_PAUSE_FACTOR: u32 = 2;

/// The bytes of a history; see [`ReadOptions::stream`].
pub struct Source {
    /// The name in errors.
    pub path: PathBuf,
    /// The format, and what values mean.
    pub options: ReadOptions,
    /// The first bytes.
    pub head: Vec<u8>,
    /// The other bytes. Reads may wait for a writer, see [`Tail`](crate::Tail).
    pub rest: Box<dyn Read + Send>,
}

impl Source {
    /// A history that our own recorder writes, so that nothing has to be detected.
    pub fn recorded(path: PathBuf, lines: impl Read + Send + 'static) -> Self {
        let options = ReadOptions { format: Some(Format::Jsonl), ..ReadOptions::default() };
        Self { path, options, head: Vec::new(), rest: Box::new(lines) }
    }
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
        let mut send = |batch| match sender.send(batch) {
            Ok(()) => ControlFlow::Continue(()),
            Err(_) => ControlFlow::Break(()),
        };
        source.options.stream(&source.path, &source.head, &mut source.rest, &mut send)
    });
    let mut next_check = Instant::now() + MIN_PAUSE;
    loop {
        match batches.recv_timeout(next_check.saturating_duration_since(Instant::now())) {
            Ok(batch) => {
                if observe(check, Some(&batch)).is_break() {
                    return Followed::Stopped;
                }
                check.push(batch);
            }
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => break,
        }
        let now = Instant::now();
        if now >= next_check {
            check.check();
            next_check = Instant::now() + pause_after(now.elapsed());
            if observe(check, None).is_break() {
                return Followed::Stopped;
            }
        }
    }
    check.check();
    match reader.join() {
        Ok(Ok(history)) => {
            check.end();
            Followed::End(history)
        }
        Ok(Err(error)) => Followed::Error(error),
        Err(panic) => std::panic::resume_unwind(panic),
    }
}

fn pause_after(check_time: Duration) -> Duration {
    let pause = (check_time * PAUSE_FACTOR).clamp(MIN_PAUSE, MAX_PAUSE);
    pause.max(check_time * MIN_PAUSE_FACTOR)
}
