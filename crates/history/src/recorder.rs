//! Puts the events of all clients into one order, and writes them to disk.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use crate::segments;
use crate::wire::write_line;
use crate::{
    Call, ClientEvent, ClientEventKind, Event, FaultPhase, FaultTargets, HistoryError, NemesisEvent, Outcome,
    ProcessId, Time,
};

/// Writes a history while the run is in progress. All clients share one recorder. The order in which calls take its
/// lock is the order of the history. The time is read under the same lock, so that positions and times always agree.
///
/// [`Recorder::invoke`] returns after its line was handed to the kernel, so the line survives the death of this
/// process. A completion is written together with the next invocation of any client, which halves the number of
/// writes. If this process dies, the completions since the last invocation may be lost; their operations then stay
/// open in the history. Waiting for the lock can only widen the interval of an operation, never narrow it, so check
/// results stay correct.
#[derive(Debug)]
pub struct Recorder {
    path: PathBuf,
    started_at: Instant,
    writer: Mutex<Writer>,
}

#[derive(Debug)]
struct Writer {
    file: File,
    /// The length of the file, which contains only complete lines.
    length: u64,
    /// The number of the segment that `file` is, the length of all earlier ones, and the length at which it ends.
    segment: u64,
    earlier_bytes: u64,
    segment_bytes: u64,
    next_index: u64,
    latest: Time,
    /// Complete lines that are not written yet.
    unwritten: Vec<u8>,
}

/// Completions are buffered up to this many bytes.
const MAX_UNWRITTEN: usize = 64 * 1024;

impl Recorder {
    /// Creates a new history, and starts its clock. Refuses to overwrite an existing file.
    ///
    /// # Errors
    /// [`HistoryError::Io`] if the file exists or can't be created.
    pub fn create(path: &Path) -> Result<Self, HistoryError> {
        let file = File::create_new(path).map_err(|cause| HistoryError::Io { path: path.into(), cause })?;
        let writer = Writer {
            file,
            length: 0,
            segment: 1,
            earlier_bytes: 0,
            segment_bytes: u64::MAX,
            next_index: 0,
            latest: Time(0),
            unwritten: Vec::with_capacity(MAX_UNWRITTEN),
        };
        Ok(Self { path: path.into(), started_at: Instant::now(), writer: Mutex::new(writer) })
    }

    /// Continues in [`segments`] of about this size if the history becomes larger.
    pub fn split_at(&self, bytes: u64) {
        self.writer().segment_bytes = bytes;
    }

    /// The number of the segment that is being written, from 1. Earlier ones don't change any more.
    #[must_use]
    pub fn segment(&self) -> u64 {
        self.writer().segment
    }

    /// The length of all lines on disk. Later bytes may be those of a write that fails.
    #[must_use]
    pub fn written_bytes(&self) -> u64 {
        let writer = self.writer();
        writer.earlier_bytes + writer.length
    }

    /// The time since the run began.
    #[must_use]
    pub fn now(&self) -> Time {
        Time(u64::try_from(self.started_at.elapsed().as_nanos()).unwrap_or(u64::MAX))
    }

    /// Records that a client is about to send a request. The client must not send it before this returns.
    ///
    /// # Errors
    /// [`HistoryError::Io`] if the line can't be written. The request must not be sent then.
    pub fn invoke(
        &self,
        process: ProcessId,
        node: Option<&str>,
        is_final: bool,
        call: &Call,
    ) -> Result<Time, HistoryError> {
        let mut writer = self.writer();
        let kept_back = writer.unwritten.len();
        let index = writer.next_index;
        let time = self.append(&mut writer, client_event(process, node, is_final, call, ClientEventKind::Invoke));
        let written = writer.write(&self.path);
        if written.is_err() {
            writer.unwritten.truncate(kept_back);
            writer.next_index = index;
        }
        written.map(|()| time)
    }

    /// Records the outcome of a process's open operation. It is written with the next invocation or by
    /// [`Recorder::flush`].
    pub fn complete(
        &self,
        process: ProcessId,
        node: Option<&str>,
        is_final: bool,
        call: &Call,
        outcome: Outcome,
    ) -> Time {
        let mut writer = self.writer();
        let event = client_event(process, node, is_final, call, ClientEventKind::Complete(outcome));
        let time = self.append(&mut writer, event);
        if writer.unwritten.len() > MAX_UNWRITTEN {
            // If the write fails, the lines are kept for the next one.
            let _ = writer.write(&self.path);
        }
        time
    }

    /// Records the begin of a fault.
    pub fn fault_begins(&self, fault: u64, f: &str, detail: &str, targets: FaultTargets) -> Time {
        self.fault(fault, f, FaultPhase::Begin, detail, targets)
    }

    /// Records a later event of a fault.
    pub fn nemesis(&self, fault: u64, f: &str, phase: FaultPhase, detail: &str) -> Time {
        self.fault(fault, f, phase, detail, FaultTargets::default())
    }

    fn fault(&self, fault: u64, f: &str, phase: FaultPhase, detail: &str, targets: FaultTargets) -> Time {
        let mut writer = self.writer();
        let time = self.append(&mut writer, |index, time| {
            Event::Nemesis(NemesisEvent { index, time, fault, f: f.into(), phase, detail: detail.into(), targets })
        });
        // If the write fails, the lines are kept for the next one.
        let _ = writer.write(&self.path);
        time
    }

    /// Writes the buffered lines. Call it after the last operation has completed. It can be repeated after an error.
    ///
    /// # Errors
    /// [`HistoryError::Io`] if the lines can't be written.
    pub fn flush(&self) -> Result<(), HistoryError> {
        self.writer().write(&self.path)
    }

    /// The lines that follow those on disk, after [`Recorder::flush`] has failed. They are not written any more.
    pub fn take_unwritten(&self) -> String {
        let lines = std::mem::take(&mut self.writer().unwritten);
        String::from_utf8_lossy(&lines).into_owned()
    }

    fn append(&self, writer: &mut Writer, event: impl FnOnce(u64, Time) -> Event) -> Time {
        let time = self.now().max(writer.latest);
        write_line(&event(writer.next_index, time), &mut writer.unwritten);
        writer.next_index += 1;
        writer.latest = time;
        time
    }

    fn writer(&self) -> MutexGuard<'_, Writer> {
        self.writer.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn client_event(
    process: ProcessId,
    node: Option<&str>,
    is_final: bool,
    call: &Call,
    kind: ClientEventKind,
) -> impl FnOnce(u64, Time) -> Event {
    let node = node.map(Into::into);
    let call = call.clone();
    move |index, time| Event::Client(ClientEvent { index, time, process, node, is_final, call, kind })
}

impl Writer {
    /// Writes all buffered lines at once: a reader never sees parts of two lines, and at most the last line is
    /// incomplete. If the disk is full, the file is restored and the lines are kept.
    fn write(&mut self, path: &Path) -> Result<(), HistoryError> {
        if self.length >= self.segment_bytes && !self.unwritten.is_empty()
            // After an error, the current segment becomes longer.
            && let Ok(file) = segments::create(path, self.segment + 1)
        {
            self.earlier_bytes += std::mem::take(&mut self.length);
            (self.file, self.segment) = (file, self.segment + 1);
        }
        match self.file.write_all_at(&self.unwritten, self.length) {
            Ok(()) => {
                self.length += self.unwritten.len() as u64;
                self.unwritten.clear();
                Ok(())
            }
            Err(cause) => {
                // If this fails, too, the next write overwrites what is there.
                let _ = self.file.set_len(self.length);
                Err(HistoryError::Io { path: path.into(), cause })
            }
        }
    }
}

impl Drop for Recorder {
    /// For runs that end early. Complete runs call [`Recorder::flush`] and check its result.
    fn drop(&mut self) {
        let _ = self.flush();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Returned, read_history};

    fn create() -> (tempfile::TempDir, PathBuf, Recorder) {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("history.jsonl");
        let recorder = Recorder::create(&path).unwrap();
        (folder, path, recorder)
    }

    #[test]
    fn clients_on_many_threads_get_one_order() {
        let (_folder, path, recorder) = create();
        std::thread::scope(|scope| {
            for process in 0..8 {
                let recorder = &recorder;
                scope.spawn(move || {
                    for value in 0..200 {
                        let call = Call::Write { key: "k".into(), value: value.into() };
                        recorder.invoke(ProcessId(process), Some("n1"), false, &call).unwrap();
                        let outcome = Outcome::Ok(Returned::Done);
                        recorder.complete(ProcessId(process), Some("n1"), false, &call, outcome);
                    }
                });
            }
        });
        recorder.flush().unwrap();
        let history = read_history(&path).unwrap();
        assert_eq!(history.operations().len(), 1600);
        for (position, event) in history.events().iter().enumerate() {
            assert_eq!(event.index(), position as u64);
        }
    }

    #[test]
    fn the_line_is_on_disk_when_invoke_returns() {
        let (_folder, path, recorder) = create();
        recorder.invoke(ProcessId(0), None, false, &Call::Read { key: "k".into() }).unwrap();
        assert_eq!(read_history(&path).unwrap().operations().len(), 1);
    }

    #[test]
    fn a_completion_is_on_disk_with_the_next_invocation_and_before_it() {
        let (_folder, path, recorder) = create();
        let call = Call::Read { key: "k".into() };
        recorder.invoke(ProcessId(0), None, false, &call).unwrap();
        recorder.complete(ProcessId(0), None, false, &call, Outcome::Ok(Returned::Done));
        recorder.invoke(ProcessId(1), None, false, &call).unwrap();
        let history = read_history(&path).unwrap();
        let outcomes: Vec<bool> =
            history.operations().iter().map(|operation| matches!(operation.outcome, Outcome::Ok(_))).collect();
        assert_eq!(outcomes, [true, false]);
        recorder.complete(ProcessId(1), None, false, &call, Outcome::Ok(Returned::Done));
        drop(recorder);
        assert_eq!(read_history(&path).unwrap().events().len(), 4);
    }

    /// Writing to `/dev/full` fails as on a full disk.
    #[test]
    fn a_line_that_does_not_fit_leaves_the_file_as_it_was() {
        let (_folder, path, recorder) = create();
        let call = Call::Read { key: "k".into() };
        recorder.invoke(ProcessId(0), None, false, &call).unwrap();
        let real = {
            let mut writer = recorder.writer();
            std::mem::replace(&mut writer.file, File::options().write(true).open("/dev/full").unwrap())
        };
        recorder.complete(ProcessId(0), None, false, &call, Outcome::Ok(Returned::Done));
        assert!(recorder.invoke(ProcessId(1), None, false, &call).is_err());
        recorder.nemesis(0, "kill", FaultPhase::Begin, "n1");
        assert!(recorder.flush().is_err());
        recorder.writer().file = real;
        recorder.flush().unwrap();
        let history = read_history(&path).unwrap();
        assert_eq!((history.operations().len(), history.events().len()), (1, 3));
        assert!(history.events().iter().enumerate().all(|(position, event)| event.index() == position as u64));
    }

    #[test]
    fn an_existing_history_is_not_overwritten() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("history.jsonl");
        std::fs::write(&path, "precious").unwrap();
        assert!(Recorder::create(&path).is_err());
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "precious");
    }
}
