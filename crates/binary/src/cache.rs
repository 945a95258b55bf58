//! Keeps the maps of programs, so that each build is only disassembled once.

use std::cmp::Reverse;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use tempfile::NamedTempFile;

use crate::code_map::text_of;
use crate::elf::Elf;
use crate::{CodeMap, UnreadableCode};

/// Change it whenever the same file would get another map.
const FORMAT: &[u8] = b"code map 3";
/// Each build of a user's program adds a map, so the oldest ones are removed.
const MAX_CACHE_BYTES: u64 = 256 << 20;
/// Parts of this size stay in the cache of the processor.
const CHUNK_BYTES: u64 = 128 << 10;
const ID_DIGITS: usize = 24;

/// A hash of the code of a file, which is the same on each machine.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct BuildId(String);

impl BuildId {
    fn of(file: &File) -> Result<Self, UnreadableCode> {
        let elf = Elf::open(file).ok_or(UnreadableCode::NoCode)?;
        let text = text_of(&elf)?;
        let mut hasher = blake3::Hasher::new();
        for start in text.addresses.clone().step_by(CHUNK_BYTES as usize) {
            let end = text.addresses.end.min(start.saturating_add(CHUNK_BYTES));
            hasher.update(&text.read(start..end).ok_or(UnreadableCode::NoCode)?);
        }
        hasher.update(FORMAT);
        hasher.update(&text.offset_of(text.addresses.start).to_le_bytes());
        // The same code may have other names, or none.
        hasher.update(&file.metadata().map_or(0, |status| status.len()).to_le_bytes());
        hasher.update(&elf.bytes(".note.gnu.build-id"));
        hasher.update(&elf.bytes(".note.go.buildid"));
        Ok(Self(hasher.finalize().to_hex()[..ID_DIGITS].into()))
    }
}

/// A folder with maps. Several processes may use it at once. Without one, each map is made again.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct CodeCache(pub Option<PathBuf>);

impl CodeCache {
    /// Like [`CodeMap::read`].
    ///
    /// # Errors
    /// The same. If the folder can't be written, that only costs time.
    pub fn read(&self, file: &File) -> Result<(BuildId, CodeMap), UnreadableCode> {
        let id = BuildId::of(file)?;
        if let Some(map) = self.get(&id) {
            return Ok((id, map));
        }
        let map = CodeMap::read(file)?;
        let _ = self.save(&id, &map);
        Ok((id, map))
    }

    fn get(&self, id: &BuildId) -> Option<CodeMap> {
        let bytes = fs::read(self.0.as_ref()?.join(&id.0)).ok()?;
        // A damaged map would damage the program.
        let (checksum, content) = bytes.split_first_chunk::<{ blake3::OUT_LEN }>()?;
        (blake3::hash(content) == *checksum).then(|| postcard::from_bytes(content).ok())?
    }

    fn save(&self, id: &BuildId, map: &CodeMap) -> io::Result<()> {
        let Some(folder) = &self.0 else { return Ok(()) };
        let content = postcard::to_stdvec(map).map_err(io::Error::other)?;
        let mut file = NamedTempFile::new_in(folder)?;
        file.write_all(blake3::hash(&content).as_bytes())?;
        file.write_all(&content)?;
        file.persist(folder.join(&id.0))?;

        let entries = fs::read_dir(folder)?.flatten();
        let mut maps = Vec::from_iter(entries.filter_map(|entry| Some((entry.metadata().ok()?, entry.path()))));
        maps.sort_by_key(|(status, _)| Reverse(status.modified().ok()));
        let mut bytes = 0;
        for (status, path) in maps {
            bytes += status.len();
            if bytes > MAX_CACHE_BYTES {
                fs::remove_file(path)?;
            }
        }
        Ok(())
    }
}
