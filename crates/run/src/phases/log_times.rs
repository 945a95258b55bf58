//! What servers logged at a given time.
//!
//! Every server writes other timestamps, or none. So the sizes of the logs are recorded during the run: a line was written by the
//! first moment at which its log was long enough to contain it.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use flate2::read::GzDecoder;
use rashomon_command::masked;
use rashomon_core::{NodeId, Time};
use rashomon_history::{Recorder, shortened};
use rashomon_report::{Anomaly, LogLine, OperationRecord};
use rustix::fs::inotify::{self, CreateFlags, WatchFlags};
use serde::{Deserialize, Serialize};
use tokio::net::unix::pipe::Receiver;
use tokio::task::JoinHandle;

const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// The longest part of a line that is read, in bytes.
const LINE_BYTES_MAX: u64 = 16 << 10;
/// The length of a line in `verdict.json`, in characters.
const CHARS_MAX: usize = 300;
/// With more sizes of one log, the times of its old lines become less exact.
const MAX_SIZES: usize = 100_000;
const LINES_MAX: usize = 12;
const LINES_OF_NODE_MAX: usize = 5;
/// Lines that were written longer before or after an operation say little about it.
const FARTHEST_NS: u64 = 1_000_000_000;

/// The log of a node, and its sizes over time.
#[derive(Clone, Serialize, Deserialize)]
struct Log {
    node: String,
    path: PathBuf,
    sizes: Vec<(Time, u64)>,
}

/// The logs of all nodes, and their sizes over time.
#[derive(Default, Serialize, Deserialize)]
pub struct Logs(Vec<Log>);

/// Records the sizes of all logs until it is dropped.
pub(super) struct LogWatch {
    logs: Arc<Mutex<Vec<Log>>>,
    task: JoinHandle<()>,
}

impl LogWatch {
    /// `folder` contains the folders of the nodes.
    pub(super) fn start(folder: &Path, nodes: u16, recorder: &Arc<Recorder>) -> Self {
        let log = |node: NodeId| {
            let node = node.to_string();
            Log { path: folder.join(&node).join("node.log"), node, sizes: Vec::new() }
        };
        let logs = Arc::new(Mutex::new(NodeId::all(nodes).map(log).collect::<Vec<_>>()));
        let shared_logs = Arc::clone(&logs);
        let recorder = Arc::clone(recorder);
        let mut changes = watch_folders(NodeId::all(nodes).map(|node| folder.join(node.to_string()))).ok();
        let task = tokio::spawn(async move {
            loop {
                shared_logs
                    .lock()
                    .unwrap_or_else(PoisonError::into_inner)
                    .iter_mut()
                    .for_each(|log| log.poll(&recorder));
                tokio::time::sleep(POLL_INTERVAL).await;
                // Polls are expensive in virtual time, and most logs are quiet.
                if let Some(changes) = &mut changes {
                    let _ = tokio::io::AsyncReadExt::read(changes, &mut [0; 4096]).await;
                }
            }
        });
        Self { logs, task }
    }

    /// The logs up to now. Later lines are not part of them.
    pub(super) fn finish(self, recorder: &Recorder) -> Logs {
        let mut logs = self.logs.lock().unwrap_or_else(PoisonError::into_inner).clone();
        logs.iter_mut().for_each(|log| log.poll(recorder));
        Logs(logs)
    }
}

/// It becomes readable when a file in one of the folders is written.
fn watch_folders(folders: impl Iterator<Item = PathBuf>) -> io::Result<Receiver> {
    let events = inotify::init(CreateFlags::NONBLOCK | CreateFlags::CLOEXEC)?;
    for folder in folders {
        inotify::add_watch(&events, folder, WatchFlags::MODIFY)?;
    }
    Receiver::from_owned_fd_unchecked(events)
}

impl Drop for LogWatch {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Logs {
    /// The logs have been copied to this folder, which contains the folders of the nodes.
    pub(super) fn move_to(&mut self, folder: &Path) {
        self.0.iter_mut().for_each(|log| log.path = folder.join(&log.node).join("node.log"));
    }

    /// The size of a node's log before the teardown, in bytes.
    pub(super) fn size(&self, node: NodeId) -> u64 {
        let log = self.0.iter().find(|log| log.node == node.to_string());
        log.and_then(|log| log.sizes.last()).map_or(0, |(_, size)| *size)
    }

    /// The lines that the nodes of a violation wrote close to its operations and its faults, in order of time.
    pub(super) fn around(&self, anomaly: &Anomaly) -> Vec<LogLine> {
        let operations = &anomaly.operations;
        let missing = anomaly.missing.iter().flat_map(|missing| [&missing.observed_at, &missing.missed_at]);
        let nodes: BTreeSet<&str> = operations
            .iter()
            .filter_map(OperationRecord::responder)
            .chain(missing.flatten().chain(anomaly.faults.iter().flat_map(|fault| &fault.nodes)).map(String::as_str))
            .collect();
        let during = |operation: &OperationRecord| {
            (operation.invoked_ns, operation.completed_ns.unwrap_or(operation.invoked_ns))
        };
        let faults = anomaly.faults.iter().flat_map(|fault| [Some(fault.from_ns), fault.to_ns]);
        let intervals: Vec<(Time, Time)> =
            operations.iter().map(during).chain(faults.flatten().map(|time| (time, time))).collect();
        self.closest(&intervals, |node| nodes.contains(node))
    }

    /// The lines of the wanted nodes that are closest to any of these periods, in order of time.
    pub fn closest(&self, intervals: &[(Time, Time)], is_wanted: impl Fn(&str) -> bool) -> Vec<LogLine> {
        let mut lines: Vec<(u64, LogLine)> = Vec::new();
        for log in self.0.iter().filter(|log| is_wanted(&log.node)) {
            // A log that can't be read explains nothing.
            lines.extend(log.around(intervals).unwrap_or_default());
        }
        lines.sort_by_key(|(distance, _)| *distance);
        lines.truncate(LINES_MAX);
        let mut lines: Vec<LogLine> = lines.into_iter().map(|(_, line)| line).collect();
        lines.sort_by_key(|line| line.time_ns);
        lines
    }
}

impl Log {
    /// A large log is compressed when its run is saved.
    fn open(&self) -> io::Result<Box<dyn Read>> {
        match File::open(&self.path) {
            Ok(plain) => Ok(Box::new(plain)),
            Err(_) => Ok(Box::new(GzDecoder::new(File::open(self.path.with_extension("log.gz"))?))),
        }
    }

    fn poll(&mut self, recorder: &Recorder) {
        let size = fs::metadata(&self.path).map_or(0, |log| log.len());
        if self.sizes.last().map_or(0, |(_, last)| *last) != size {
            self.sizes.push((recorder.now(), size));
        }
        if self.sizes.len() > MAX_SIZES {
            let newer = self.sizes.split_off(MAX_SIZES / 2);
            self.sizes = self.sizes.iter().copied().step_by(2).chain(newer).collect();
        }
    }

    /// The lines closest to any of these periods, each with its distance.
    fn around(&self, intervals: &[(Time, Time)]) -> io::Result<Vec<(u64, LogLine)>> {
        let mut log = BufReader::new(self.open()?);
        let mut closest = Vec::new();
        let mut bytes = Vec::new();
        let mut end = 0;
        for (time, size) in &self.sizes {
            let distance = |(from, to): &(Time, Time)| from.0.saturating_sub(time.0).max(time.0.saturating_sub(to.0));
            let distance = intervals.iter().map(distance).min().unwrap_or(u64::MAX);
            while end < *size {
                bytes.clear();
                let read = log.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut bytes)?;
                if read == 0 {
                    return Ok(closest);
                }
                end += read as u64;
                if !bytes.ends_with(b"\n") {
                    end += log.skip_until(b'\n')? as u64;
                }
                if distance > FARTHEST_NS {
                    continue;
                }
                let text = without_colors(String::from_utf8_lossy(&bytes).trim_end());
                // Zeros are the part that was rotated.
                if !text.is_empty() && !text.starts_with('\0') {
                    let line =
                        LogLine { node: self.node.clone(), time_ns: *time, text: shortened(masked(&text), CHARS_MAX) };
                    closest.push((distance, line));
                    closest.sort_by_key(|(distance, _)| *distance);
                    closest.truncate(LINES_OF_NODE_MAX);
                }
            }
        }
        Ok(closest)
    }
}

/// The text without the escape sequences that set colors.
fn without_colors(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, sequence)) = rest.split_once("\x1b[") {
        plain.push_str(before);
        let end = sequence.find(|letter: char| !letter.is_ascii_digit() && letter != ';').unwrap_or(sequence.len());
        match sequence[end..].strip_prefix('m') {
            Some(after) => rest = after,
            None => {
                plain.push_str("\x1b[");
                rest = sequence;
            }
        }
    }
    plain + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lines_closest_to_the_operations_are_kept() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("node.log");
        let lines: Vec<String> = (0..100).map(|line| format!("\x1b[32mline\x1b[0m {line:02}\n")).collect();
        fs::write(&path, lines.concat()).unwrap();
        let length = lines[0].len() as u64;
        // A line every 100 ms.
        let sizes = (0..100).map(|line| (Time(line * 100_000_000), (line + 1) * length)).collect();
        let log = Log { node: "n1".into(), path, sizes };
        let read = Time(5_000_000_000);
        let found = log.around(&[(read, read)]).unwrap();
        let mut texts: Vec<&str> = found.iter().map(|(_, line)| line.text.as_str()).collect();
        texts.sort_unstable();
        assert_eq!(texts, ["line 48", "line 49", "line 50", "line 51", "line 52"]);
        assert!(log.around(&[(Time(60_000_000_000), Time(60_000_000_000))]).unwrap().is_empty());
    }

    #[tokio::test]
    async fn lines_from_the_teardown_are_not_evidence() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("n1/node.log");
        fs::create_dir(folder.path().join("n1")).unwrap();
        let recorder = Arc::new(Recorder::create(&folder.path().join("history.jsonl")).unwrap());
        let watch = LogWatch::start(folder.path(), 1, &recorder);
        fs::write(&path, "panic: in the run\n").unwrap();
        let logs = watch.finish(&recorder);
        fs::write(&path, "panic: in the run\npanic: the other nodes are gone\n").unwrap();

        let lines = logs.0[0].around(&[(Time(0), recorder.now())]).unwrap();
        assert_eq!(lines.iter().map(|(_, line)| line.text.as_str()).collect::<Vec<_>>(), ["panic: in the run"]);
        let matches = rashomon_description::logs::scan(&path, logs.size(NodeId(1)), &[], &["panic:".into()]).unwrap();
        assert_eq!(matches.len(), 1, "{matches:?}");
    }

    #[test]
    fn only_colors_are_removed() {
        assert_eq!(without_colors("\x1b[1;31mERROR\x1b[0m a\x1b[2Jb"), "ERROR a\x1b[2Jb");
    }
}
