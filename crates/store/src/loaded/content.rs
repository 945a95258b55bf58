//! The checksum of a file.

use std::collections::BTreeMap;
use std::fmt;
use std::fs::{File, Metadata};
use std::io::{self, BufRead, BufReader, Read};
use std::num::ParseIntError;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};

const BUFFER_BYTES: usize = 1 << 16;
/// Two changes within this time may give a file the same timestamp.
const TIMESTAMP_RESOLUTION: Duration = Duration::from_secs(2);

/// By device, inode and time of the last change. A search reads each file only once.
static CHECKSUMS: Mutex<BTreeMap<(u64, u64, SystemTime), u32>> = Mutex::new(BTreeMap::new());

/// What a path leads to.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub enum FileContent {
    /// CRC-32. A run may load hundreds of megabytes, and nobody has a reason to forge it.
    Checksum(u32),
    /// No regular file that can be read.
    Missing,
    /// It was changed while it was tested, so no file on disk is known to be the one that ran.
    Changing,
}

impl FileContent {
    /// Reads the file, unless this process has read it since its last change.
    #[must_use]
    pub fn of(path: &Path) -> Self {
        let Some(metadata) = path.metadata().ok().filter(Metadata::is_file) else { return Self::Missing };
        let checksums = || CHECKSUMS.lock().unwrap_or_else(PoisonError::into_inner);
        let key = (metadata.dev(), metadata.ino(), changed_at(&metadata));
        if let Some(known) = checksums().get(&key) {
            return Self::Checksum(*known);
        }
        let is_settled = changed_at(&metadata).elapsed().is_ok_and(|age| age > TIMESTAMP_RESOLUTION);
        let Ok(checksum) = checksum(path, metadata.len()) else { return Self::Missing };
        if is_settled {
            checksums().insert(key, checksum);
        }
        Self::Checksum(checksum)
    }
}

/// Unlike the time of modification, programs can't set this time.
fn changed_at(metadata: &Metadata) -> SystemTime {
    let seconds = metadata.ctime().try_into().unwrap_or_default();
    SystemTime::UNIX_EPOCH + Duration::new(seconds, metadata.ctime_nsec().try_into().unwrap_or_default())
}

fn checksum(path: &Path, length: u64) -> io::Result<u32> {
    // The path may have become a pipe.
    let file = File::options().read(true).custom_flags(nix::libc::O_NONBLOCK).open(path)?;
    let mut reader = BufReader::with_capacity(BUFFER_BYTES, file.take(length));
    let mut hasher = crc32fast::Hasher::new();
    while let bytes @ [_, ..] = reader.fill_buf()? {
        let count = bytes.len();
        hasher.update(bytes);
        reader.consume(count);
    }
    Ok(hasher.finalize())
}

impl fmt::Display for FileContent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Checksum(checksum) => write!(f, "{checksum:08x}"),
            Self::Missing => f.write_str("missing"),
            Self::Changing => f.write_str("changing"),
        }
    }
}

impl From<FileContent> for String {
    fn from(content: FileContent) -> Self {
        content.to_string()
    }
}

impl TryFrom<String> for FileContent {
    type Error = ParseIntError;

    fn try_from(text: String) -> Result<Self, ParseIntError> {
        match text.as_str() {
            "missing" => Ok(Self::Missing),
            "changing" => Ok(Self::Changing),
            digits => u32::from_str_radix(digits, 16).map(Self::Checksum),
        }
    }
}
