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
const ENTRY_BYTES: usize = 100;
/// Smaller values are not worth the time.
const COMPRESS_FROM_BYTES: usize = 2048;

/// A map. The last byte of each value says whether it is compressed.
pub(crate) struct Store {
    folder: PathBuf,
    unwritten: FxHashMap<Vec<u8>, Vec<u8>>,
    unwritten_bytes: usize,
    file: Option<(ReadOnlyTable<Bytes, Bytes>, Database)>,
}

impl Store {
    pub(crate) fn new(folder: &Path) -> Self {
        Self { folder: folder.into(), unwritten: FxHashMap::default(), unwritten_bytes: 0, file: None }
    }

    pub(crate) fn get<T: BorshDeserialize>(&self, key: impl BorshSerialize) -> io::Result<Option<T>> {
        let key = borsh::to_vec(&key)?;
        match (self.unwritten.get(&key), &self.file) {
            (Some(value), _) => decode(value).map(Some),
            (None, Some((table, _))) => {
                table.get(&key[..]).map_err(io::Error::other)?.map(|value| decode(value.value())).transpose()
            }
            (None, None) => Ok(None),
        }
    }

    pub(crate) fn put(&mut self, key: impl BorshSerialize, value: impl BorshSerialize) -> io::Result<()> {
        let (mut key, mut value) = (borsh::to_vec(&key)?, borsh::to_vec(&value)?);
        let is_large = value.len() >= COMPRESS_FROM_BYTES;
        if is_large {
            let mut encoder = DeflateEncoder::new(Vec::new(), Compression::fast());
            encoder.write_all(&value)?;
            value = encoder.finish()?;
        }
        value.push(is_large.into());
        key.shrink_to_fit();
        value.shrink_to_fit();
        self.unwritten_bytes += value.len() + ENTRY_BYTES;
        self.unwritten_bytes -= self.unwritten.insert(key, value).map_or(0, |old| old.len() + ENTRY_BYTES);
        if self.unwritten_bytes > CACHE_BYTES {
            self.write().map_err(|error| io::Error::other(format!("writing to {}: {error}", self.folder.display())))?;
        }
        Ok(())
    }

    fn write(&mut self) -> Result<(), Box<dyn std::error::Error>> {
        let database = match self.file.take() {
            Some((_, database)) => database,
            // The name is removed at once, so no file is left after a crash.
            None => Database::builder()
                .set_cache_size(CACHE_BYTES)
                .create(tempfile::NamedTempFile::new_in(&self.folder)?)?,
        };
        let transaction = database.begin_write()?;
        let mut table = transaction.open_table(TABLE)?;
        let mut entries = Vec::from_iter(self.unwritten.drain());
        entries.sort_unstable();
        for (key, value) in entries {
            table.insert(&key[..], &value[..])?;
        }
        drop(table);
        transaction.commit()?;
        self.unwritten_bytes = 0;
        self.file = Some((database.begin_read()?.open_table(TABLE)?, database));
        Ok(())
    }
}

fn decode<T: BorshDeserialize>(value: &[u8]) -> io::Result<T> {
    if let [plain @ .., 0] = value {
        return borsh::from_slice(plain);
    }
    let mut plain = Vec::new();
    DeflateDecoder::new(value).read_to_end(&mut plain)?;
    borsh::from_slice(&plain)
}
