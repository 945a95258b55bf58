//! The log, open for writing.

use std::path::Path;

use bytes::Bytes;

use super::newest::{self, EndMark, NewestFile};
use super::segment::{MARK_OFFSET, SEGMENT_HEAD_BYTES, SegmentHeader, SegmentName, encode_mark};
use super::{Disk, FolderDisk, WalError, frame};
use crate::Recovered;

/// A bug that can be planted in the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs, reason = "the system that plants a bug describes it")]
pub enum WalBug {
    AcknowledgeFailedWrite,
    NoSync,
    NoFolderSync,
    IgnoreChecksums,
    KeepTornWrite,
    TruncateAtDamage,
    SkipDamagedRecords,
    DropLogOfDamagedSnapshot,
    CheckpointBeforeTail,
    RetryFailedSync,
    ContinueAfterFailedWrite,
    OverwriteCheckpoint,
    RemoveLogBeforeSync,
    UseOldestSnapshot,
}

/// The options of a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct WalOptions {
    /// The size of a segment on disk, reserved when it is created.
    pub segment_bytes: u64,
    /// The planted bug, if any.
    pub bug: Option<WalBug>,
}

impl WalOptions {
    /// Whether this bug is planted.
    pub(super) fn has(&self, bug: WalBug) -> bool {
        self.bug == Some(bug)
    }

    /// Whether the marks that reveal a loss are ignored. The planted bugs are those of logs without such marks: with
    /// them, the node would refuse to start instead of losing writes.
    pub(super) fn ignores_losses(&self) -> bool {
        self.bug.is_some()
    }
}

impl Default for WalOptions {
    fn default() -> Self {
        Self { segment_bytes: 8 << 20, bug: None }
    }
}

impl WalOptions {
    /// Options for a simulated disk: small segments, so that a short run has several.
    #[must_use]
    pub fn simulated() -> Self {
        Self { segment_bytes: crate::disk::SEGMENT_BYTES, bug: None }
    }
}

/// The segment that is being written.
#[derive(Debug)]
pub(super) struct OpenSegment<F> {
    pub(super) header: SegmentHeader,
    pub(super) name: String,
    pub(super) file: F,
    /// The offset of the next frame.
    pub(super) position: u64,
    pub(super) capacity: u64,
}

/// A write-ahead log in a folder of its own. It can't be used after a failed write or sync, since it is unknown then
/// what is on disk.
#[derive(Debug)]
pub struct Log<D: Disk = FolderDisk> {
    pub(super) disk: D,
    pub(super) options: WalOptions,
    pub(super) open: OpenSegment<D::File>,
    /// The number of the next frame.
    pub(super) next_number: u64,
    /// See [`EndMark::digest`].
    pub(super) digest: u32,
    /// Whether the end mark is durable.
    pub(super) is_settled: bool,
    pub(super) newest: NewestFile<D::File>,
    pub(super) buffer: Vec<u8>,
}

impl Log {
    /// Opens the log in this folder, or creates one, and returns its contents.
    ///
    /// # Errors
    /// [`WalError`] if another process uses the folder, the disk fails, or the log was damaged.
    pub fn open(folder: &Path, options: WalOptions) -> Result<(Self, Recovered), WalError> {
        Self::open_on(FolderDisk::open(folder)?, options)
    }

    /// Opens an existing log in this folder.
    ///
    /// # Errors
    /// As [`Log::open`], and [`WalError::Corrupt`] if the log is missing.
    pub fn reopen(folder: &Path, options: WalOptions) -> Result<(Self, Recovered), WalError> {
        let path = folder.join(newest::NAME);
        if !path.try_exists().map_err(|cause| WalError::Io { doing: "reading", path: path.clone(), cause })? {
            return Err(WalError::corrupt(path, None, "this file is missing, but the node had a log"));
        }
        Self::open(folder, options)
    }
}

impl<D: Disk> Log<D> {
    /// Opens the log on this disk, or creates one, and returns its contents.
    ///
    /// # Errors
    /// [`WalError`] if the disk fails or the log was damaged.
    pub fn open_on(disk: D, options: WalOptions) -> Result<(Self, Recovered), WalError> {
        super::recover::open(disk, options)
    }

    /// Makes these records durable together.
    ///
    /// # Errors
    /// [`WalError::Io`]; the log can't be used any more then.
    pub fn append<'a>(&mut self, records: impl IntoIterator<Item = &'a Bytes>) -> Result<(), WalError> {
        frame::begin(&mut self.buffer);
        for record in records {
            let longer = self.buffer.len() - frame::HEADER_BYTES + frame::record_bytes(record);
            if longer > frame::MAX_PAYLOAD_BYTES {
                return Err(self.too_large());
            }
            frame::push_record(&mut self.buffer, record);
        }
        let needed = self.buffer.len() as u64;
        if self.open.position + needed > self.open.capacity {
            self.next_segment(needed)?;
        }
        frame::finish(&mut self.buffer, self.open.header.salt, self.next_number);
        self.disk.write(&self.open.file, &self.open.name, &self.buffer, self.open.position)?;
        self.sync()?;
        self.open.position += self.buffer.len() as u64;
        self.next_number += 1;
        self.digest ^= frame::stored_checksum(&self.buffer);
        self.mark()
    }

    /// Notes that all frames so far are durable, in the header of the segment and in the end mark. Syncs neither.
    pub(super) fn mark(&mut self) -> Result<(), WalError> {
        let mark = encode_mark(self.open.header.salt, self.next_number - 1);
        self.is_settled = false;
        self.disk.write(&self.open.file, &self.open.name, &mark, MARK_OFFSET)?;
        self.write_end_mark()
    }

    fn write_end_mark(&mut self) -> Result<(), WalError> {
        let SegmentHeader { generation, salt, .. } = self.open.header;
        let mark =
            EndMark { log_id: newest::log_id(salt), generation, frame: self.next_number - 1, digest: self.digest };
        self.newest.write_mark(&mut self.disk, mark)
    }

    /// Makes the end mark durable. Best done when no write is waiting.
    ///
    /// # Errors
    /// [`WalError::Io`]; the log can't be used any more then.
    pub fn settle(&mut self) -> Result<(), WalError> {
        if !self.is_settled {
            self.newest.sync(&mut self.disk)?;
            self.is_settled = true;
        }
        Ok(())
    }

    /// Replaces everything that was written before with `snapshot` and `tail`.
    ///
    /// # Errors
    /// [`WalError::Io`]; the log can't be used any more then.
    pub fn checkpoint(&mut self, snapshot: &[u8], tail: &[Bytes]) -> Result<(), WalError> {
        let tail_bytes = tail.iter().map(|record| frame::record_bytes(record)).sum::<usize>();
        if snapshot.len().max(tail_bytes) > frame::MAX_PAYLOAD_BYTES {
            return Err(self.too_large());
        }
        let generation =
            if self.options.has(WalBug::OverwriteCheckpoint) { self.reuse()? } else { self.open.header.generation + 1 };
        let header = SegmentHeader { generation, segment: 1, first_number: 1, salt: self.new_salt() };
        let mut frames = frame::snapshot(header.salt, 1, snapshot);
        self.next_number = 2;
        self.digest = frame::stored_checksum(&frames);
        if !tail.is_empty() && !self.options.has(WalBug::CheckpointBeforeTail) {
            frame::begin(&mut self.buffer);
            tail.iter().for_each(|record| frame::push_record(&mut self.buffer, record));
            frame::finish(&mut self.buffer, header.salt, 2);
            frames.extend_from_slice(&self.buffer);
            self.next_number = 3;
            self.digest ^= frame::stored_checksum(&self.buffer);
        }
        self.begin_segment(header, &frames, self.options.segment_bytes + frames.len() as u64)?;
        if self.options.has(WalBug::CheckpointBeforeTail) { self.append(tail) } else { Ok(()) }
    }

    /// Removes files that a checkpoint made obsolete. Best done when no write is waiting; otherwise the next opening
    /// does it.
    ///
    /// # Errors
    /// [`WalError::Io`]; the log can't be used any more then.
    pub fn tidy(&mut self) -> Result<(), WalError> {
        let generation = self.open.header.generation;
        for name in self.disk.names()? {
            let is_old = match SegmentName::parse(&name) {
                Some(file) => file.generation != generation,
                None => name.ends_with(".tmp"),
            };
            if is_old {
                self.disk.remove(&name)?;
            }
        }
        Ok(())
    }

    fn new_salt(&mut self) -> u64 {
        newest::new_salt(&mut self.disk, newest::log_id(self.open.header.salt))
    }

    fn next_segment(&mut self, needed: u64) -> Result<(), WalError> {
        let SegmentHeader { generation, segment, .. } = self.open.header;
        let segment = segment + 1;
        let first_number = self.next_number;
        let salt = self.new_salt();
        let header = SegmentHeader { generation, segment, first_number, salt };
        self.begin_segment(header, &[], self.options.segment_bytes.max(SEGMENT_HEAD_BYTES as u64 + needed))
    }

    /// New frames go to this new segment.
    fn begin_segment(&mut self, header: SegmentHeader, frames: &[u8], preallocated_bytes: u64) -> Result<(), WalError> {
        let durable = self.next_number - 1;
        self.open = create_segment(&mut self.disk, &self.options, header, durable, frames, preallocated_bytes)?;
        self.is_settled = true;
        self.write_end_mark()?;
        self.newest.write(&mut self.disk, header.file())
    }

    /// Syncs the open segment.
    fn sync(&mut self) -> Result<(), WalError> {
        if self.options.has(WalBug::NoSync) {
            return Ok(());
        }
        match self.disk.sync(&self.open.file, &self.open.name) {
            Err(_) if self.options.has(WalBug::RetryFailedSync) => self.disk.sync(&self.open.file, &self.open.name),
            result => result,
        }
    }

    /// `WalBug::OverwriteCheckpoint`: makes the next checkpoint overwrite this generation.
    fn reuse(&mut self) -> Result<u64, WalError> {
        let SegmentHeader { generation, segment: last, .. } = self.open.header;
        for segment in 2..=last {
            self.disk.remove(&SegmentName { generation, segment }.name())?;
        }
        Ok(generation)
    }

    fn too_large(&self) -> WalError {
        let cause = std::io::Error::other(format!("more than {} bytes in one write", frame::MAX_PAYLOAD_BYTES));
        WalError::Io { doing: "writing", path: self.disk.path(&self.open.name), cause }
    }
}

/// Creates a segment with these frames, durable under its name, with room for `preallocated_bytes` in total. Frame `durable` is
/// the last one that is durable then.
pub(super) fn create_segment<D: Disk>(
    disk: &mut D,
    options: &WalOptions,
    header: SegmentHeader,
    durable: u64,
    frames: &[u8],
    preallocated_bytes: u64,
) -> Result<OpenSegment<D::File>, WalError> {
    let is_checkpoint = !frames.is_empty();
    let name = header.file().name();
    let overwrites = options.has(WalBug::OverwriteCheckpoint) && is_checkpoint;
    let temporary = if overwrites { name.clone() } else { header.file().temporary() };
    let position = (SEGMENT_HEAD_BYTES + frames.len()) as u64;
    let capacity = preallocated_bytes.max(position);
    let file = disk.create(&temporary)?;
    disk.allocate(&file, &temporary, capacity)?;
    disk.write(&file, &temporary, &header.encode(), 0)?;
    disk.write(&file, &temporary, &encode_mark(header.salt, durable), MARK_OFFSET)?;
    disk.write(&file, &temporary, frames, SEGMENT_HEAD_BYTES as u64)?;
    let is_hasty = options.has(WalBug::RemoveLogBeforeSync) && is_checkpoint;
    if !is_hasty {
        disk.sync(&file, &temporary)?;
    }
    disk.rename(&temporary, &name)?;
    if !is_hasty && !options.has(WalBug::NoFolderSync) {
        disk.sync_folder()?;
    }
    Ok(OpenSegment { header, name, file, position, capacity })
}
