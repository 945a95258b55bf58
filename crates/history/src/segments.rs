//! A long history in several files.
//!
//! When `history.jsonl` is full, it becomes `history/000001.jsonl`, and the recorder continues in `history/000002.jsonl`. Each segment
//! has whole lines. A full one may be replaced by `000001.jsonl.gz`, and the oldest ones may be removed.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read};
use std::path::{Path, PathBuf};

use flate2::read::MultiGzDecoder;

use crate::HistoryError;

/// The folder of the segments in a run directory.
pub const FOLDER: &str = "history";
const SINGLE_FILE: &str = "history.jsonl";

/// The path of a segment in a run directory, before it is compressed. Numbers begin at 1.
#[must_use]
pub fn path(run: &Path, number: u64) -> PathBuf {
    run.join(FOLDER).join(format!("{number:06}.jsonl"))
}

/// The number of the segment with this path; `None` for other files.
#[must_use]
pub fn number(path: &Path) -> Option<u64> {
    let digits = path.file_name()?.to_str()?.trim_end_matches(".gz").strip_suffix(".jsonl")?;
    digits.parse().ok().filter(|_| digits.len() >= 6 && path.parent().is_some_and(|folder| folder.ends_with(FOLDER)))
}

/// The numbers of the segments in a run directory, in any order.
pub fn numbers(run: &Path) -> impl Iterator<Item = u64> {
    fs::read_dir(run.join(FOLDER)).into_iter().flatten().flatten().filter_map(|entry| number(&entry.path()))
}

/// The run directory, if this is its folder of segments.
#[must_use]
pub fn run_of(folder: &Path) -> Option<&Path> {
    folder.parent().filter(|run| folder.ends_with(FOLDER) && numbers(run).next().is_some())
}

/// The folder of segments that a path stands for: the run directory, its former `history.jsonl`, or the folder itself.
pub(crate) fn find(path: &Path) -> Result<Option<PathBuf>, HistoryError> {
    let error = |reason: &str| Err(HistoryError::File { path: path.into(), reason: reason.into() });
    if number(path).is_some() && path.with_file_name("../plan.json").exists() {
        return error("one segment of a history can't be checked alone: name the run directory");
    }
    let is_moved = path.ends_with(SINGLE_FILE) && !path.exists();
    let run = run_of(path).or(path.parent().filter(|_| is_moved)).unwrap_or(path);
    match numbers(run).min() {
        None => Ok(None),
        Some(1) => Ok(Some(run.join(FOLDER))),
        Some(_) => error(
            "the first segments are missing, so the history can't be checked again; if --disk-budget has removed them, \
             verdict.json or progress.json has the result",
        ),
    }
}

/// Creates a segment of the history that began at `single_file`.
pub(crate) fn create(single_file: &Path, number: u64) -> io::Result<File> {
    let run = single_file.with_file_name("");
    if number == 2 && single_file.exists() {
        fs::create_dir_all(run.join(FOLDER))?;
        fs::rename(single_file, path(&run, 1))?;
    }
    File::create_new(path(&run, number))
}

/// Reads the lines of a run directory, in one file or in segments. While the run goes on, more bytes may follow the end.
pub struct SegmentReader {
    run: PathBuf,
    open: fn(&Path) -> io::Result<File>,
    number: u64,
    current: Option<Box<dyn Read + Send>>,
}

impl SegmentReader {
    /// Starts at the first line. Reads fail with [`ErrorKind::NotFound`] if a segment is missing.
    #[must_use]
    pub fn new(run: &Path) -> Self {
        Self::opening_with(run, |path| File::open(path))
    }

    /// Like [`new`](Self::new), with another function that opens files.
    #[must_use]
    pub fn opening_with(run: &Path, open: fn(&Path) -> io::Result<File>) -> Self {
        Self { run: run.into(), open, number: 1, current: None }
    }

    /// The number of the segment that is being read.
    #[must_use]
    pub fn segment(&self) -> u64 {
        self.number
    }

    /// Continues with the first line of this segment.
    pub fn start_at(&mut self, number: u64) {
        (self.number, self.current) = (number, None);
    }

    /// Tries the names in the order in which the file gets them.
    fn open_current(&self) -> io::Result<Box<dyn Read + Send>> {
        let path = path(&self.run, self.number);
        for plain in (self.number == 1).then(|| self.run.join(SINGLE_FILE)).iter().chain([&path]) {
            match (self.open)(plain) {
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                file => return Ok(Box::new(file?)),
            }
            if let Ok(file) = (self.open)(&plain.with_extension("jsonl.gz")) {
                return Ok(Box::new(MultiGzDecoder::new(file)));
            }
        }
        Err(io::Error::new(ErrorKind::NotFound, format!("segment {} is missing", self.number)))
    }
}

impl Read for SegmentReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut is_full = false;
        loop {
            let Some(current) = &mut self.current else {
                self.current = Some(self.open_current()?);
                continue;
            };
            // With its own kind, the error would pass for the end of a truncated history.
            let damaged = |error| io::Error::other(format!("segment {} is damaged: {error}", self.number));
            let bytes = current.read(buffer).map_err(damaged)?;
            if bytes > 0 || buffer.is_empty() {
                return Ok(bytes);
            } else if std::mem::take(&mut is_full) {
                self.start_at(self.number + 1);
            } else if path(&self.run, self.number + 1).exists() || numbers(&self.run).any(|other| other > self.number) {
                // Its last lines may have been written since the read.
                is_full = true;
            } else {
                return Ok(0);
            }
        }
    }
}
