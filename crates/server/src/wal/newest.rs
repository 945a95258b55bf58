//! Where the log ends, in a file of its own. It reveals segments that are missing, outdated or from another node.
//!
//! ```text
//! offset  size
//!      0    16   the newest segment: generation and segment; 0 and 0 before the first segment exists
//!     16     4   CRC-32 of the above
//!     20    32   the end mark: log ID, generation, number of the last durable frame, digest
//!     52     4   CRC-32 of the end mark
//! ```
//!
//! The name is durable before any frame of that segment is reported. The end mark is written, but not synced, before
//! its frame is reported. Neither refers to anything that is not durable, so an older version of this file is still
//! true. The file lies within one sector, which a disk writes atomically.

use super::segment::SegmentName;
use super::{Disk, WalError};

pub(super) const NAME: &str = "newest-segment";

const END_MARK_OFFSET: usize = 20;

/// The last frame that is known to be durable.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct EndMark {
    /// Chosen at random when the log is created; see [`log_id`].
    pub(super) log_id: u64,
    pub(super) generation: u64,
    pub(super) frame: u64,
    /// The XOR of the checksums of the generation's frames up to `frame`. The number alone is not enough: it is used
    /// again if a power loss removes an unreported frame, and an older copy of the segment may still have that frame.
    pub(super) digest: u32,
}

impl EndMark {
    fn encode(self) -> Vec<u8> {
        encode(&[self.log_id, self.generation, self.frame, self.digest.into()])
    }
}

/// The ID of the log that a segment belongs to: the upper half of its salt.
pub(super) fn log_id(salt: u64) -> u64 {
    salt & !u64::from(u32::MAX)
}

/// The salt for a new segment of the log with this ID.
pub(super) fn new_salt(disk: &mut impl Disk, log_id: u64) -> u64 {
    log_id | (disk.salt() & u64::from(u32::MAX))
}

/// The file, open for writing.
#[derive(Debug)]
pub(super) struct NewestFile<F>(F);

impl<F> NewestFile<F> {
    /// Opens the file, or creates it with this end mark if there is no log yet.
    pub(super) fn open<D: Disk<File = F>>(disk: &mut D, exists: bool, mark: EndMark) -> Result<Self, WalError> {
        if exists {
            return disk.open(NAME).map(Self);
        }
        let temporary = format!("{NAME}.tmp");
        let file = disk.create(&temporary)?;
        disk.write(&file, &temporary, &[encode(&[0, 0]), mark.encode()].concat(), 0)?;
        disk.sync(&file, &temporary)?;
        disk.rename(&temporary, NAME)?;
        disk.sync_folder()?;
        Ok(Self(file))
    }

    /// Makes this name durable, and the last end mark with it.
    pub(super) fn write<D: Disk<File = F>>(&self, disk: &mut D, segment: SegmentName) -> Result<(), WalError> {
        disk.write(&self.0, NAME, &encode(&[segment.generation, segment.segment]), 0)?;
        self.sync(disk)
    }

    pub(super) fn write_mark<D: Disk<File = F>>(&self, disk: &mut D, mark: EndMark) -> Result<(), WalError> {
        if disk.skips_end_marks() { Ok(()) } else { disk.write(&self.0, NAME, &mark.encode(), END_MARK_OFFSET as u64) }
    }

    pub(super) fn sync<D: Disk<File = F>>(&self, disk: &mut D) -> Result<(), WalError> {
        disk.sync(&self.0, NAME)
    }
}

/// The newest segment that ever existed, and the end mark; `None` if the file is missing.
pub(super) fn read(disk: &impl Disk) -> Result<Option<(SegmentName, EndMark)>, WalError> {
    if !disk.names()?.iter().any(|name| name == NAME) {
        return Ok(None);
    }
    let problem = "this file is damaged, or an older version of the server wrote it";
    decode_file(&disk.read(NAME)?).map(Some).ok_or_else(|| WalError::corrupt(disk.path(NAME), None, problem))
}

fn decode_file(bytes: &[u8]) -> Option<(SegmentName, EndMark)> {
    let (name, mark) = bytes.split_at_checked(END_MARK_OFFSET)?;
    let [generation, segment] = decode(name)?;
    let name = SegmentName { generation, segment };
    let [log_id, generation, frame, digest] = decode(mark)?;
    Some((name, EndMark { log_id, generation, frame, digest: digest.try_into().ok()? }))
}

/// The numbers and their checksum.
fn encode(numbers: &[u64]) -> Vec<u8> {
    let mut bytes: Vec<u8> = numbers.iter().flat_map(|number| number.to_le_bytes()).collect();
    bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
    bytes
}

fn decode<const N: usize>(bytes: &[u8]) -> Option<[u64; N]> {
    let mut numbers = [0; N];
    for (number, chunk) in numbers.iter_mut().zip(bytes.chunks_exact(8)) {
        *number = u64::from_le_bytes(chunk.try_into().ok()?);
    }
    (encode(&numbers) == bytes).then_some(numbers)
}
