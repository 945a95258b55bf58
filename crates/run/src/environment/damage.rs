//! Damages one file of a node, and repairs it if the server refuses to run. The server may have replaced any part of its path by a link.

use std::fs::{self, File, Metadata};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, fchown};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use nix::fcntl::OFlag;
use rashomon_core::{Rng, count};
use rashomon_nemesis::faults::disk::DamageKind;
use rashomon_store::results::no_links;
use wildmatch::WildMatch;

/// A damaged file is kept in memory.
const MAX_FILE_BYTES: u64 = 256 << 20;
const SECTOR: usize = 512;

/// A file in a data folder, with its content when it was chosen.
pub(super) struct ChosenFile {
    path: PathBuf,
    /// The path in the data folder.
    name: String,
    content: Vec<u8>,
}

/// What is needed to repair a file.
pub(super) struct DamagedFile {
    path: PathBuf,
    name: String,
    original: Vec<u8>,
    metadata: Metadata,
    /// The checksum after the damage; `None` if the file was deleted.
    damaged: Option<u32>,
}

/// The files with data that have changed after `since`, and whose name or path matches the pattern, in random order.
pub(super) fn choose(
    data: &Path,
    pattern: Option<&str>,
    since: SystemTime,
    rng: &mut Rng,
) -> impl Iterator<Item = ChosenFile> + use<> {
    let data = &data.canonicalize().unwrap_or_else(|_| data.into());
    let pattern = pattern.map(WildMatch::new);
    let mut folders = vec![data.to_owned()];
    let mut files = Vec::new();
    while let Some(folder) = folders.pop() {
        // The server may still be running, and remove files. Links are not followed.
        for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
            let (path, Ok(file)) = (entry.path(), entry.metadata()) else { continue };
            let name = path.strip_prefix(data).unwrap_or(&path).display().to_string();
            let matches =
                |pattern: &WildMatch| pattern.matches(&name) || pattern.matches(&entry.file_name().to_string_lossy());
            let is_named = pattern.as_ref().map_or_else(|| !is_lock_file(&name), matches);
            let is_wanted = is_named && file.modified().is_ok_and(|time| time > since);
            if file.is_dir() {
                folders.push(path);
            } else if file.is_file() && is_wanted && file.len() <= MAX_FILE_BYTES {
                files.push((name, path));
            }
        }
    }
    files.sort();
    rng.shuffle(&mut files);
    files.into_iter().filter_map(|(name, path)| {
        let content = no_links::read(&path).ok().filter(|content| used_len(content) > 0)?;
        Some(ChosenFile { path, name, content })
    })
}

impl ChosenFile {
    /// Damages the file, whose server must not run. Returns a description; `None` if that would change nothing.
    pub(super) fn damage(self, kind: DamageKind, rng: &mut Rng) -> io::Result<Option<(String, DamagedFile)>> {
        let Self { path, name, content: older } = self;
        let Ok(file) = no_links::open_file(&path).and_then(|file| file.metadata()) else { return Ok(None) };
        let original = no_links::read(&path)?;
        let at = rng.below(used_len(&original).max(1));
        let len = count(original.len() as u64);
        let (description, damaged) = match kind {
            _ if original.is_empty() => return Ok(None),
            DamageKind::BitFlip => {
                let bit = rng.below(8);
                let mut flipped = original.clone();
                flipped[at] ^= 1 << bit;
                (format!("flipped bit {bit} of byte {} in {name}", count(at as u64)), Some(flipped))
            }
            DamageKind::Misdirect => {
                let to = at / SECTOR * SECTOR;
                let sectors = used_len(&original).div_ceil(SECTOR);
                let first = rng.below(sectors.max(1));
                let sources = (first..sectors).chain(0..first).map(|sector| sector * SECTOR);
                let mut sources = sources.map(|from| (from, SECTOR.min(original.len() - from.max(to))));
                let differs = |(from, len): &(usize, usize)| original[*from..][..*len] != original[to..][..*len];
                let Some((from, len)) = sources.find(differs) else { return Ok(None) };
                let mut copied = original.clone();
                copied.copy_within(from..from + len, to);
                (
                    format!("copied {len} bytes in {name} from {} to {}", count(from as u64), count(to as u64)),
                    Some(copied),
                )
            }
            DamageKind::Truncate => {
                (format!("truncated {name} from {len} to {} bytes", count(at as u64)), Some(original[..at].to_vec()))
            }
            DamageKind::Delete => (format!("deleted {name} ({len} bytes)"), None),
            DamageKind::Outdated if older == original => return Ok(None),
            DamageKind::Outdated => (format!("replaced {name} ({len} bytes) by an older copy"), Some(older)),
        };
        damaged.as_ref().map_or_else(|| no_links::remove_file(&path), |damaged| write(&path, damaged).map(drop))?;
        let damaged = damaged.map(|damaged| crc32fast::hash(&damaged));
        Ok(Some((description, DamagedFile { path, name, original, metadata: file, damaged })))
    }
}

impl DamagedFile {
    /// Whether the server has left the file alone. Otherwise the old content would be further damage.
    pub(super) fn is_repairable(&self) -> bool {
        match no_links::in_parent(&self.path, |path| Ok(path.symlink_metadata().is_ok())) {
            Ok(true) => no_links::read(&self.path).is_ok_and(|content| Some(crc32fast::hash(&content)) == self.damaged),
            Ok(false) => self.damaged.is_none(),
            Err(_) => false,
        }
    }

    /// Restores the file if that is possible. Returns a description.
    pub(super) fn repair(self) -> io::Result<String> {
        if !self.is_repairable() {
            return Ok(format!("the damaged file {} is not repaired, because the server has changed it", self.name));
        }
        let file = write(&self.path, &self.original)?;
        fchown(&file, Some(self.metadata.uid()), Some(self.metadata.gid()))?;
        file.set_permissions(self.metadata.permissions())?;
        Ok(format!("the damaged file {} is repaired", self.name))
    }
}

fn write(path: &Path, content: &[u8]) -> io::Result<File> {
    let flags = (OFlag::O_NOFOLLOW | OFlag::O_NONBLOCK).bits();
    let open = |path: &Path| File::options().write(true).create(true).truncate(true).custom_flags(flags).open(path);
    let mut file = no_links::in_parent(path, open)?;
    file.write_all(content).map(|()| file)
}

/// Servers write such files anew when they start, so their damage would test nothing.
fn is_lock_file(name: &str) -> bool {
    name.rsplit(['/', '.']).next().is_some_and(|end| end.eq_ignore_ascii_case("lock") || end == "pid")
}

/// Logs are often created with their final size, and filled with 0x00 or 0xff. Damage there would test little.
fn used_len(content: &[u8]) -> usize {
    let filler = content.last().copied().filter(|last| *last == 0xff).unwrap_or(0);
    let filled = [filler; 4096];
    let unused = content.rchunks(filled.len()).take_while(|chunk| **chunk == filled[..chunk.len()]).map(<[u8]>::len);
    let used = &content[..content.len() - unused.sum::<usize>()];
    used.iter().rposition(|byte| *byte != filler).map_or(0, |last| last + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damage_hits_the_data_of_a_matching_file_and_is_repaired_unless_the_server_has_changed_it() {
        let data = tempfile::tempdir().unwrap();
        let mut rng = Rng::from_seed(1);
        let log = data.path().join("wal/1.log");
        let original = [&b"newer"[..], &[0; 9000]].concat();
        fs::create_dir(data.path().join("wal")).unwrap();
        fs::write(data.path().join("config"), "port = 1").unwrap();
        std::os::unix::fs::symlink("config", data.path().join("link.log")).unwrap();
        for kind in [DamageKind::BitFlip, DamageKind::Truncate, DamageKind::Delete, DamageKind::Outdated] {
            for is_changed in [false, true] {
                fs::write(&log, "older").unwrap();
                let chosen = choose(data.path(), Some("*.log"), SystemTime::UNIX_EPOCH, &mut rng).next().unwrap();
                fs::write(&log, &original).unwrap();
                let (description, damaged) = chosen.damage(kind, &mut rng).unwrap().unwrap();
                assert!(description.contains("wal/1.log"), "{description}");
                assert!(!fs::read(&log).unwrap_or_default().starts_with(b"newer"), "{description}");
                if is_changed {
                    fs::write(&log, "rebuilt").unwrap();
                }
                damaged.repair().unwrap();
                assert_eq!(fs::read(&log).unwrap(), if is_changed { b"rebuilt".to_vec() } else { original.clone() });
            }
        }
        fs::write(data.path().join("server.pid"), "17").unwrap();
        assert_eq!(choose(data.path(), None, SystemTime::UNIX_EPOCH, &mut rng).count(), 2);
        assert!(choose(data.path(), None, SystemTime::now(), &mut rng).next().is_none(), "no file has changed since");
    }

    #[test]
    fn a_folder_that_became_a_link_is_not_followed() {
        let data = tempfile::tempdir().unwrap();
        let outside = tempfile::tempdir().unwrap();
        let mut rng = Rng::from_seed(1);
        let folder = data.path().join("wal");
        fs::create_dir(&folder).unwrap();
        fs::write(folder.join("log"), "inside").unwrap();
        let [first, second] =
            [(); 2].map(|()| choose(data.path(), None, SystemTime::UNIX_EPOCH, &mut rng).next().unwrap());
        let (_, damaged) = first.damage(DamageKind::Delete, &mut rng).unwrap().unwrap();
        fs::remove_dir(&folder).unwrap();
        std::os::unix::fs::symlink(&outside, &folder).unwrap();
        assert!(damaged.repair().unwrap().contains("not repaired"));
        fs::File::create_new(outside.path().join("log")).unwrap().write_all(b"outside").unwrap();
        assert!(second.damage(DamageKind::Delete, &mut rng).unwrap().is_none());
    }

    #[test]
    fn the_filler_at_the_end_of_a_file_is_not_used() {
        for filler in [0, 0xff] {
            assert_eq!(used_len(&[&[1, filler, 2][..], &[filler; 9000]].concat()), 3);
        }
    }

    #[test]
    fn a_misdirected_write_copies_one_sector_over_a_different_one() {
        let data = tempfile::tempdir().unwrap();
        let mut rng = Rng::from_seed(1);
        let mut misdirect = |sectors: &[u8]| {
            let content = Vec::from_iter(sectors.iter().flat_map(|byte| [*byte; SECTOR]));
            fs::write(data.path().join("log"), content).unwrap();
            let chosen = choose(data.path(), None, SystemTime::UNIX_EPOCH, &mut rng).next().unwrap();
            chosen.damage(DamageKind::Misdirect, &mut rng).unwrap()?;
            Some(Vec::from_iter(fs::read(data.path().join("log")).unwrap().into_iter().step_by(SECTOR)))
        };
        assert!(matches!(misdirect(&[1, 2, 0]).unwrap()[..], [1, 1, 0] | [2, 2, 0]));
        assert_eq!(misdirect(&[1, 1]), None);
        fs::write(data.path().join("log"), [&[1; SECTOR][..], &[2]].concat()).unwrap();
        let chosen = choose(data.path(), None, SystemTime::UNIX_EPOCH, &mut rng).next().unwrap();
        assert!(chosen.damage(DamageKind::Misdirect, &mut rng).unwrap().is_some(), "a part of a sector is enough");
    }
}
