//! What a check may need again, such as the state of a finished key. It moves to a temporary file if there is much of it.

use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};

use borsh::{BorshDeserialize, BorshSerialize};
use flate2::Compression;
use flate2::read::DeflateDecoder;
use flate2::write::DeflateEncoder;
use redb::{Database, ReadOnlyTable, ReadableDatabase, ReadableTable, TableDefinition};
use rustc_hash::FxHashMap;

type Bytes = &'static [u8];

const TABLE: TableDefinition<'_, Bytes, Bytes> = TableDefinition::new("states");
/// The size of the entries that are not written yet, and again of the file's cache.
const CACHE_BYTES: usize = 2 << 20;
/// The memory of an unwritten entry without its value: the key, and the slot in the map.
const ENTRY_OVERHEAD_BYTES: usize = 100;
/// Smaller values are not worth the time.
const COMPRESS_FROM_BYTES: usize = 2048;
const TAG_PLAIN: u8 = 0;
const TAG_COMPRESSED: u8 = 1;

/// A map. The last byte of each value is [`TAG_PLAIN`] or [`TAG_COMPRESSED`].
pub(crate) struct Store {
    folder: PathBuf,
    unwritten: FxHashMap<Vec<u8>, Vec<u8>>,
    unwritten_bytes: usize,
    file: Option<StoreFile>,
}

struct StoreFile {
    /// The table after the last write. It stays open, so that reads need no new transaction.
    snapshot: ReadOnlyTable<Bytes, Bytes>,
    database: Database,
}

impl Store {
    pub(crate) fn new(folder: &Path) -> Self {
        Self { folder: folder.into(), unwritten: FxHashMap::default(), unwritten_bytes: 0, file: None }
    }

    pub(crate) fn get<T: BorshDeserialize>(&self, key: impl BorshSerialize) -> io::Result<Option<T>> {
        let key = borsh::to_vec(&key)?;
        if let Some(value) = self.unwritten.get(&key) {
            return decode(value).map(Some);
        }
        let Some(file) = &self.file else { return Ok(None) };
        let entry = file.snapshot.get(&key[..]).map_err(io::Error::other)?;
        entry.map(|entry| decode(entry.value())).transpose()
    }

    pub(crate) fn put(&mut self, key: impl BorshSerialize, value: impl BorshSerialize) -> io::Result<()> {
        let mut key = borsh::to_vec(&key)?;
        let mut value = encode(value)?;
        // Borsh reserves much more than most entries need.
        key.shrink_to_fit();
        value.shrink_to_fit();
        self.unwritten_bytes += value.len() + ENTRY_OVERHEAD_BYTES;
        if let Some(replaced) = self.unwritten.insert(key, value) {
            self.unwritten_bytes -= replaced.len() + ENTRY_OVERHEAD_BYTES;
        }
        if self.unwritten_bytes > CACHE_BYTES {
            self.flush().map_err(|error| io::Error::other(format!("writing to {}: {error}", self.folder.display())))?;
        }
        Ok(())
    }

    fn flush(&mut self) -> Result<(), Box<dyn std::error::Error>> {
        let database = match self.file.take() {
            Some(StoreFile { database, .. }) => database,
            // The name is removed at once, so no file is left after a crash.
            None => Database::builder()
                .set_cache_size(CACHE_BYTES)
                .create(tempfile::NamedTempFile::new_in(&self.folder)?)?,
        };
        let transaction = database.begin_write()?;
        let mut table = transaction.open_table(TABLE)?;
        let mut entries = Vec::from_iter(self.unwritten.drain());
        // In order, each page of the B-tree is visited once.
        entries.sort_unstable();
        for (key, value) in entries {
            table.insert(&key[..], &value[..])?;
        }
        drop(table);
        transaction.commit()?;
        self.unwritten_bytes = 0;
        let snapshot = database.begin_read()?.open_table(TABLE)?;
        self.file = Some(StoreFile { snapshot, database });
        Ok(())
    }
}

fn encode(value: impl BorshSerialize) -> io::Result<Vec<u8>> {
    let mut plain = borsh::to_vec(&value)?;
    if plain.len() < COMPRESS_FROM_BYTES {
        plain.push(TAG_PLAIN);
        return Ok(plain);
    }
    let mut encoder = DeflateEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(&plain)?;
    let mut compressed = encoder.finish()?;
    compressed.push(TAG_COMPRESSED);
    Ok(compressed)
}

fn decode<T: BorshDeserialize>(value: &[u8]) -> io::Result<T> {
    if let [plain @ .., TAG_PLAIN] = value {
        return borsh::from_slice(plain);
    }
    let mut plain = Vec::new();
    // The decoder stops at the end of the compressed data, before the tag.
    DeflateDecoder::new(value).read_to_end(&mut plain)?;
    borsh::from_slice(&plain)
}
