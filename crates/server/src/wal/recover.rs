//! Reads a log back, and distinguishes torn writes from damage.

use bytes::Bytes;

use super::frame::{self, Found, Kind};
use super::log::{Log, OpenSegment, WalOptions, create_segment};
use super::newest::{self, EndMark, NewestFile};
use super::segment::{SEGMENT_HEAD_BYTES, SegmentHeader, SegmentName, decode_mark};
use super::{Disk, WalError};
use crate::Recovered;
use crate::wal::WalBug;

/// Reads the newest generation. Everything that it returns is durable.
pub(super) fn open<D: Disk>(mut disk: D, options: WalOptions) -> Result<(Log<D>, Recovered), WalError> {
    let (recorded, mark) = newest::read(&disk)?.unzip();
    let mark = mark.unwrap_or_else(|| EndMark { log_id: newest::log_id(disk.salt()), ..EndMark::default() });
    let mut reader = Reader { options, mark, next_number: 1, digest: 0, recovered: Recovered::default() };
    let generation = reader.newest_generation(&mut disk)?;
    if !options.ignores_losses() {
        check_newest(&disk, recorded, generation.as_ref())?;
    }
    let newest = NewestFile::open(&mut disk, recorded.is_some(), mark)?;
    let open = match generation {
        None => {
            let salt = newest::new_salt(&mut disk, mark.log_id);
            let header = SegmentHeader { generation: 1, segment: 1, first_number: 1, salt };
            create_segment(&mut disk, &options, header, 0, &[], options.segment_bytes)?
        }
        Some(generation) => reader.generation(&mut disk, &generation)?,
    };
    newest.write(&mut disk, open.header.file())?;
    let Reader { next_number, digest, .. } = reader;
    let mut log = Log { disk, options, open, next_number, digest, is_settled: false, newest, buffer: Vec::new() };
    log.mark()?;
    log.tidy()?;
    Ok((log, reader.recovered))
}

/// The newest segment that ever existed must still be there.
fn check_newest(disk: &impl Disk, recorded: Option<SegmentName>, found: Option<&Generation>) -> Result<(), WalError> {
    let newest = found.map(|found| SegmentName { generation: found.number, segment: found.segments });
    match recorded {
        None if newest.is_some() => Err(WalError::corrupt(
            disk.path(newest::NAME),
            None,
            "this file is missing, but segments of the log are there",
        )),
        Some(recorded) if recorded > newest.unwrap_or_default() => {
            let problem = format!("this segment of the log is missing, or {} is from another node", newest::NAME);
            Err(WalError::corrupt(disk.path(&recorded.name()), None, problem))
        }
        None | Some(_) => Ok(()),
    }
}

/// The segments of one generation.
struct Generation {
    number: u64,
    segments: u64,
}

impl Generation {
    /// Whether its first segment is readable up to the snapshot.
    fn has_readable_start(&self, disk: &impl Disk) -> Result<bool, WalError> {
        let bytes = disk.read(&SegmentName { generation: self.number, segment: 1 }.name())?;
        let header = SegmentHeader::decode(&bytes);
        let snapshot = |header: SegmentHeader| frame::read(&bytes, SEGMENT_HEAD_BYTES, header.salt);
        Ok(header.is_some_and(|header| self.number == 1 || snapshot(header).is_some()))
    }
}

struct ReadSegment {
    header: SegmentHeader,
    name: String,
    bytes: Vec<u8>,
    /// The last frame that must be there.
    durable: u64,
}

/// The end of the valid part of a segment.
#[derive(Clone, Copy)]
struct End {
    offset: usize,
    /// Whether non-zero bytes follow.
    torn: bool,
}

struct Reader {
    options: WalOptions,
    mark: EndMark,
    next_number: u64,
    /// The digest of the frames so far; see [`EndMark::digest`].
    digest: u32,
    recovered: Recovered,
}

impl Reader {
    /// The segments of the highest generation. Its first segment is renamed last.
    fn newest_generation(&self, disk: &mut impl Disk) -> Result<Option<Generation>, WalError> {
        let mut names: Vec<_> = disk.names()?.iter().filter_map(|name| SegmentName::parse(name)).collect();
        names.sort();
        let newest = if self.options.has(WalBug::UseOldestSnapshot) { names.first() } else { names.last() };
        let Some(&SegmentName { generation, .. }) = newest else { return Ok(None) };
        let count = names.iter().filter(|name| name.generation == generation).count() as u64;
        for segment in 1..=count {
            let name = SegmentName { generation, segment };
            if names.binary_search(&name).is_err() {
                let problem = "this segment is missing, but later ones are there";
                return Err(WalError::corrupt(disk.path(&name.name()), None, problem));
            }
        }
        let generation = Generation { number: generation, segments: count };
        if (self.options.has(WalBug::DropLogOfDamagedSnapshot) || self.options.has(WalBug::OverwriteCheckpoint))
            && !generation.has_readable_start(disk)?
        {
            names.iter().try_for_each(|name| disk.remove(&name.name()))?;
            return Ok(None);
        }
        Ok(Some(generation))
    }

    /// Reads all segments of a generation, and opens the last one for writing.
    fn generation<D: Disk>(&mut self, disk: &mut D, generation: &Generation) -> Result<OpenSegment<D::File>, WalError> {
        let mut segment = 1;
        let (read, end) = loop {
            let read = self.head(disk, generation.number, segment)?;
            let end = self.segment(disk, &read, segment == generation.segments)?;
            segment += 1;
            if segment > generation.segments || end.torn {
                break (read, end);
            }
        };
        for segment in segment..=generation.segments {
            disk.remove(&SegmentName { generation: generation.number, segment }.name())?;
        }
        if generation.number > 1 && self.recovered.snapshot.is_none() {
            let name = SegmentName { generation: generation.number, segment: 1 }.name();
            let problem = "the snapshot that begins the generation is damaged";
            return Err(WalError::corrupt(disk.path(&name), Some(SEGMENT_HEAD_BYTES as u64), problem));
        }
        self.reopen(disk, read, end)
    }

    fn head(&self, disk: &impl Disk, generation: u64, segment: u64) -> Result<ReadSegment, WalError> {
        let name = SegmentName { generation, segment }.name();
        let bytes = disk.read(&name)?;
        let header = SegmentHeader::decode(&bytes);
        let mark = header.and_then(|header| decode_mark(&bytes, header.salt));
        let Some((header, durable)) = header.zip(mark) else {
            return Err(WalError::corrupt(disk.path(&name), Some(0), "the head of the segment is damaged"));
        };
        if newest::log_id(header.salt) != self.mark.log_id && !self.options.ignores_losses() {
            let problem =
                format!("this segment and {} belong to different logs; one is from another node", newest::NAME);
            return Err(WalError::corrupt(disk.path(&name), None, problem));
        }
        if header.file() == (SegmentName { generation, segment })
            && segment > 1
            && header.first_number != self.next_number
        {
            let previous = SegmentName { generation, segment: segment - 1 }.name();
            let problem = format!("this segment does not end where {name} begins; one is an older copy or incomplete");
            return Err(WalError::corrupt(disk.path(&previous), None, problem));
        }
        if (header.generation, header.segment, header.first_number) != (generation, segment, self.next_number) {
            let problem = format!(
                "the segment says that it is segment {} of generation {} and begins with frame {}; expected {segment}, \
                 {generation} and {}",
                header.segment, header.generation, header.first_number, self.next_number
            );
            return Err(WalError::corrupt(disk.path(&name), Some(0), problem));
        }
        let durable = if self.options.ignores_losses() { 0 } else { durable };
        Ok(ReadSegment { header, name, bytes, durable })
    }

    /// Reads the records of a segment. Only the last segment may be torn, and only after its durable frames.
    fn segment(&mut self, disk: &impl Disk, read: &ReadSegment, is_last: bool) -> Result<End, WalError> {
        let mut offset = SEGMENT_HEAD_BYTES;
        let damaged =
            |offset: usize, problem: &str| WalError::corrupt(disk.path(&read.name), Some(offset as u64), problem);
        let is_marked = read.header.generation == self.mark.generation && !self.options.ignores_losses();
        loop {
            while let Some(found) = self.read_frame(read, offset) {
                self.take(found).map_err(|problem| damaged(offset, problem))?;
                if is_marked && found.number == self.mark.frame && self.digest != self.mark.digest {
                    return Err(damaged(offset, "this segment or an earlier one is an older copy with other frames"));
                }
                offset = found.end;
            }
            if !self.options.has(WalBug::SkipDamagedRecords) || !self.skip_damaged(read, &mut offset) {
                break;
            }
        }
        // Unlike `any`, this is vectorized, and most of a segment is zeros.
        let end = End { offset, torn: read.bytes[offset..].iter().fold(0, |bits, byte| bits | byte) != 0 };
        if self.options.has(WalBug::KeepTornWrite) && is_last || self.options.has(WalBug::TruncateAtDamage) {
            return Ok(end);
        }
        // An older copy of a segment agrees with its own mark. Only the end mark or the next segment reveals it.
        let durable = if is_marked && is_last { read.durable.max(self.mark.frame) } else { read.durable };
        if self.next_number <= durable {
            let found = if end.torn { "a damaged frame" } else { "the log ends here" };
            return Err(damaged(offset, &format!("{found}, but frames up to number {durable} were durable")));
        }
        if end.torn && !is_last {
            return Err(damaged(offset, "a damaged frame, and a later segment is there"));
        }
        if end.torn
            && let Some(later) = frame::find_after(&read.bytes, offset, read.header.salt)
        {
            return Err(damaged(offset, &format!("a damaged frame, and a sound one follows at byte {later}")));
        }
        Ok(end)
    }

    fn read_frame<'a>(&self, read: &'a ReadSegment, offset: usize) -> Option<Found<'a>> {
        if self.options.has(WalBug::IgnoreChecksums) {
            return frame::read_unchecked(&read.bytes, offset);
        }
        frame::read(&read.bytes, offset, read.header.salt)
    }

    /// `WalBug::SkipDamagedRecords`: continues with the next readable frame, if there is one.
    fn skip_damaged(&mut self, read: &ReadSegment, offset: &mut usize) -> bool {
        let Some(later) = frame::find_after(&read.bytes, *offset, read.header.salt) else { return false };
        if let Some(found) = frame::read(&read.bytes, later, read.header.salt) {
            self.next_number = found.number;
        }
        *offset = later;
        true
    }

    fn take(&mut self, found: Found<'_>) -> Result<(), &'static str> {
        match found.kind {
            Kind::Frame if found.number != self.next_number => return Err("a frame is missing before this one"),
            Kind::Frame => {
                let records = frame::records(found.payload).ok_or("the records of this frame do not add up")?;
                self.recovered.records.extend(records);
            }
            Kind::Snapshot if self.next_number != 1 || found.number != 1 => {
                return Err("a snapshot stands where none belongs");
            }
            Kind::Snapshot => self.recovered.snapshot = Some(Bytes::copy_from_slice(found.payload)),
        }
        self.next_number += 1;
        self.digest ^= found.checksum;
        Ok(())
    }

    /// Opens the last segment for writing after its valid part, and makes this part and the names of the segments
    /// durable: the process may have died between a write and its sync. The part is written once more because of failed
    /// syncs: after one, the system shows the pages to readers and considers them clean, but never writes them to disk.
    fn reopen<D: Disk>(&self, disk: &mut D, read: ReadSegment, end: End) -> Result<OpenSegment<D::File>, WalError> {
        let file = disk.open(&read.name)?;
        let capacity = read.bytes.len() as u64;
        if end.torn {
            let torn_bytes = read.bytes.iter().rposition(|&byte| byte != 0).map_or(0, |last| last + 1 - end.offset);
            tracing::warn!(
                file = %disk.path(&read.name).display(), offset = end.offset, torn_bytes,
                "cut off a torn write at the end of the log; it was never reported as durable"
            );
            if self.options.has(WalBug::KeepTornWrite) {
                let position = (end.offset + torn_bytes) as u64;
                return Ok(OpenSegment { header: read.header, name: read.name, file, position, capacity });
            }
            disk.truncate(&file, &read.name, end.offset as u64)?;
            disk.allocate(&file, &read.name, capacity)?;
        }
        disk.write(&file, &read.name, &read.bytes[..end.offset], 0)?;
        disk.sync(&file, &read.name)?;
        disk.sync_folder()?;
        Ok(OpenSegment { header: read.header, name: read.name, file, position: end.offset as u64, capacity })
    }
}
