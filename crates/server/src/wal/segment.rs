//! Segments: their names and headers.
//!
//! ```text
//! offset  size
//!      0     8   "RASHLOG2"
//!      8    32   generation, segment, number of the first frame, salt
//!     40     4   CRC-32 of the above
//!     44     8   the mark: the number of the last frame that is known to be durable
//!     52     4   CRC-32 of the salt and the mark
//!     56         frames
//! ```
//!
//! The mark is overwritten after each sync. The header lies within one sector, which a disk writes atomically.

const SEGMENT_MAGIC: [u8; 8] = *b"RASHLOG2";

const HEADER_BYTES: usize = 44;

/// The offset of the mark in a segment.
pub(super) const MARK_OFFSET: u64 = HEADER_BYTES as u64;

const MARK_BYTES: usize = 12;

/// The number of bytes before the first frame of a segment.
pub(super) const SEGMENT_HEAD_BYTES: usize = HEADER_BYTES + MARK_BYTES;

/// The mark that says that this frame and all before it are durable.
pub(super) fn encode_mark(salt: u64, frame: u64) -> [u8; MARK_BYTES] {
    let mut bytes = [0; MARK_BYTES];
    let (number, checksum) = bytes.split_at_mut(8);
    number.copy_from_slice(&frame.to_le_bytes());
    checksum.copy_from_slice(&mark_checksum(salt, number));
    bytes
}

/// The last durable frame according to the mark of a segment; `None` if the mark is damaged.
pub(super) fn decode_mark(segment: &[u8], salt: u64) -> Option<u64> {
    let mark: &[u8; MARK_BYTES] = segment.get(HEADER_BYTES..)?.first_chunk()?;
    let (frame, checksum) = mark.split_first_chunk()?;
    (mark_checksum(salt, frame) == checksum).then(|| u64::from_le_bytes(*frame))
}

fn mark_checksum(salt: u64, frame: &[u8]) -> [u8; 4] {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&salt.to_le_bytes());
    hasher.update(frame);
    hasher.finalize().to_le_bytes()
}

/// The name of a segment. Segments count from 1 in a generation, generations from 1.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(super) struct SegmentName {
    pub(super) generation: u64,
    pub(super) segment: u64,
}

impl SegmentName {
    pub(super) fn parse(name: &str) -> Option<Self> {
        let (generation, segment) = name.strip_prefix('g')?.strip_suffix(".log")?.split_once("-s")?;
        Some(Self { generation: generation.parse().ok()?, segment: segment.parse().ok()? })
    }

    pub(super) fn name(self) -> String {
        format!("g{:06}-s{:06}.log", self.generation, self.segment)
    }

    /// The name until the segment is complete.
    pub(super) fn temporary(self) -> String {
        format!("{}.tmp", self.name())
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct SegmentHeader {
    pub(super) generation: u64,
    pub(super) segment: u64,
    /// The number of the first frame in this segment.
    pub(super) first_number: u64,
    /// Part of the checksums of this segment's frames. The upper half is the ID of the log.
    pub(super) salt: u64,
}

impl SegmentHeader {
    pub(super) fn file(&self) -> SegmentName {
        SegmentName { generation: self.generation, segment: self.segment }
    }

    pub(super) fn encode(&self) -> [u8; HEADER_BYTES] {
        let mut bytes = [0; HEADER_BYTES];
        bytes[..8].copy_from_slice(&SEGMENT_MAGIC);
        let numbers = [self.generation, self.segment, self.first_number, self.salt];
        for (slot, number) in bytes[8..40].chunks_exact_mut(8).zip(numbers) {
            slot.copy_from_slice(&number.to_le_bytes());
        }
        let checksum = crc32fast::hash(&bytes[..40]);
        bytes[40..].copy_from_slice(&checksum.to_le_bytes());
        bytes
    }

    /// The header of a segment; `None` if it is damaged.
    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let bytes: &[u8; HEADER_BYTES] = bytes.first_chunk()?;
        let whole = crc32fast::hash(&bytes[..40]).to_le_bytes() == bytes[40..] && bytes[..8] == SEGMENT_MAGIC;
        let number = |at: usize| u64::from_le_bytes(bytes[at..at + 8].try_into().expect("8 bytes"));
        whole.then(|| Self { generation: number(8), segment: number(16), first_number: number(24), salt: number(32) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_read_back() {
        let file = SegmentName { generation: 12_345_678, segment: 1 };
        assert_eq!(SegmentName::parse(&file.name()), Some(file));
        assert_eq!(SegmentName::parse(&file.temporary()), None);
        assert_eq!(SegmentName::parse("LOCK"), None);
    }

    #[test]
    fn a_mark_is_read_back_and_a_damaged_one_is_not() {
        let mut segment = [0; SEGMENT_HEAD_BYTES];
        segment[HEADER_BYTES..].copy_from_slice(&encode_mark(7, 3));
        assert_eq!(decode_mark(&segment, 7), Some(3));
        assert_eq!(decode_mark(&segment, 8), None, "the mark of another segment");
        for position in HEADER_BYTES..segment.len() {
            let mut flipped = segment;
            flipped[position] ^= 4;
            assert_eq!(decode_mark(&flipped, 7), None, "byte {position}");
            assert_eq!(decode_mark(&segment[..position], 7), None);
        }
    }

    #[test]
    fn a_header_is_read_back_and_a_damaged_one_is_not() {
        let header = SegmentHeader { generation: 2, segment: 3, first_number: 4, salt: 5 };
        let bytes = header.encode();
        assert_eq!(SegmentHeader::decode(&bytes), Some(header));
        for position in 0..bytes.len() {
            let mut flipped = bytes;
            flipped[position] ^= 4;
            assert_eq!(SegmentHeader::decode(&flipped), None, "byte {position}");
            assert_eq!(SegmentHeader::decode(&bytes[..position]), None);
        }
    }
}
