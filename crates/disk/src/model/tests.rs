//! The model against copies of whole files and directories.

use nix::libc::S_IFREG;
use rashomon_core::Rng;

use super::*;

#[derive(Default, Debug)]
pub(super) struct Memory(BTreeMap<Inode, Vec<u8>>);

impl Storage for Memory {
    fn read(&self, inode: Inode, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        if !buffer.is_empty() {
            buffer.copy_from_slice(&self.0[&inode][offset as usize..][..buffer.len()]);
        }
        Ok(())
    }

    fn write(&mut self, inode: Inode, offset: u64, data: &[u8]) -> io::Result<()> {
        let bytes = self.0.get_mut(&inode).unwrap();
        bytes.resize(bytes.len().max(offset as usize + data.len()), 0);
        bytes[offset as usize..][..data.len()].copy_from_slice(data);
        Ok(())
    }

    fn set_len(&mut self, inode: Inode, len: u64) -> io::Result<()> {
        self.0.entry(inode).or_default().resize(len as usize, 0);
        Ok(())
    }

    fn remove(&mut self, inode: Inode) {
        self.0.remove(&inode);
    }
}

impl FileSystem<Memory> {
    pub(super) fn empty() -> Self {
        Self::new(Memory::default(), Time::ZERO)
    }

    pub(super) fn put(&mut self, name: &str, data: &[u8]) -> Inode {
        let inode = self.create(Inode::ROOT, name.as_ref(), S_IFREG, "".as_ref()).unwrap();
        self.write(inode, 0, data).unwrap();
        inode
    }

    pub(super) fn sync(&mut self, inode: Inode) {
        let sync = self.begin_sync(inode);
        self.finish_sync(sync);
    }

    pub(super) fn get(&mut self, name: &str) -> Option<Vec<u8>> {
        let inode = self.lookup(Inode::ROOT, name.as_ref()).ok()?;
        Some(self.read(inode, 0, u64::MAX).unwrap())
    }

    pub(super) fn paths(&self, directory: Inode, prefix: &str) -> BTreeMap<String, Inode> {
        let mut paths = BTreeMap::new();
        for (name, entry) in self.entries(directory).into_iter().flatten() {
            let path = format!("{prefix}/{}", name.display());
            paths.extend(self.paths(entry.inode, &path));
            paths.insert(path, entry.inode);
        }
        paths
    }
}

#[test]
fn a_rename_is_durable_after_a_sync_of_the_directory() {
    for syncs_directory in [false, true] {
        let mut files = FileSystem::empty();
        files.put("state", b"old");
        files.sync_all();
        let new = files.put("new", b"new");
        files.sync(new);
        files.rename((Inode::ROOT, "new".as_ref()), (Inode::ROOT, "state".as_ref()), false).unwrap();
        if syncs_directory {
            files.sync(Inode::ROOT);
        }
        let loss = files.lose_power(None).unwrap();
        assert_eq!((loss.directory_changes, loss.bytes), (usize::from(!syncs_directory), 0));
        assert_eq!(files.get("state").unwrap(), if syncs_directory { b"new" } else { b"old" });
        assert_eq!(files.storage.0.len(), if syncs_directory { 1 } else { 2 }, "the old file is freed");
    }
}

#[test]
fn a_sync_covers_only_earlier_writes_and_only_when_it_has_finished() {
    for (finishes, expected, bytes) in [(false, &b"a"[..], 2), (true, b"ab", 1)] {
        let mut files = FileSystem::empty();
        let log = files.put("log", b"a");
        files.sync(log);
        files.write(log, 1, b"b").unwrap();
        let sync = files.begin_sync(log);
        files.write(log, 2, b"c").unwrap();
        if finishes {
            files.finish_sync(sync);
        }
        assert_eq!(files.lose_power(None).unwrap().bytes, bytes);
        assert_eq!(files.get("log").unwrap(), expected);
    }
}

#[test]
fn only_the_first_sync_after_a_new_name_or_size_has_new_metadata() {
    let mut files = FileSystem::empty();
    let log = files.put("log", b"a");
    assert!(files.has_new_metadata());
    files.sync(log);
    files.write(log, 1, b"b").unwrap();
    assert!(!files.has_new_metadata(), "an append does not count");
    files.set_len(log, 100).unwrap();
    assert!(files.has_new_metadata());
    files.sync(log);
    files.put("lock", b"");
    files.sync(log);
    assert!(!files.has_new_metadata(), "a name that is never synced counts only once");
}

#[test]
fn old_changes_become_durable_by_themselves() {
    let mut files = FileSystem::empty();
    files.advance(Time(1));
    files.put("old", b"1");
    files.advance(WRITE_BACK_AFTER);
    files.put("new", b"2");
    files.advance(Time(WRITE_BACK_AFTER.0 * 3 / 2));
    files.lose_power(None).unwrap();
    assert_eq!((files.get("old"), files.get("new")), (Some(b"1".to_vec()), None));
}

#[test]
fn every_byte_after_a_power_loss_is_one_that_the_file_had_since_its_last_sync() {
    let mut torn = 0;
    for seed in 0..1000 {
        let mut rng = Rng::from_seed(seed);
        let mut files = FileSystem::empty();
        let file = files.put("file", b"");
        files.sync_all();
        // The content at the last finished sync, and after each change.
        let mut versions = vec![Vec::new()];
        let mut pending = None;
        for step in 1..=12 {
            match rng.below(6) {
                0 => files.set_len(file, rng.between(0, 9000)).unwrap(),
                1 | 2 => match pending.take() {
                    None => pending = Some((files.begin_sync(file), versions.len() - 1)),
                    Some((sync, version)) if rng.chance(80) => {
                        files.finish_sync(sync);
                        versions.drain(..version);
                    }
                    Some(_failed) => {}
                },
                _ => files.write(file, rng.between(0, 9000), &vec![step; 1 + rng.below(3000)]).unwrap(),
            }
            versions.push(files.get("file").unwrap());
        }
        let tears = seed % 2 == 0;
        files.lose_power(tears.then_some(&mut rng)).unwrap();
        let left = files.get("file").unwrap();
        assert!(tears || left == versions[0], "seed {seed}");
        assert!(versions.iter().any(|version| version.len() <= left.len()), "seed {seed}: too short");
        for (offset, byte) in left.iter().enumerate() {
            assert!(
                versions.iter().any(|version| version.get(offset).unwrap_or(&0) == byte),
                "seed {seed}, byte {offset}"
            );
        }
        torn += u32::from(!versions.contains(&left));
        assert_eq!(files.lose_power(None).unwrap(), Loss::default(), "what is left is durable");
    }
    assert!(torn > 100, "{torn}");
}

#[test]
fn the_pages_of_a_failed_sync_are_only_written_if_they_change_again() {
    const PAGE: usize = 4096;
    let mut holes = 0;
    for seed in 0..2000 {
        let mut rng = Rng::from_seed(seed);
        let mut files = FileSystem::empty();
        let file = files.put("file", b"");
        files.sync_all();
        let mut disk = Vec::new();
        // As in a kernel: the pages to write, and the shortest length since the last sync.
        let mut dirty = std::collections::BTreeSet::new();
        let mut min_len = 0;
        for step in 1..=14 {
            let cache = files.get("file").unwrap();
            let offset = rng.below(4 * PAGE);
            let count = 1 + rng.below(5000);
            match rng.below(7) {
                0 => {
                    files.set_len(file, offset as u64).unwrap();
                    if offset < cache.len() {
                        dirty.insert(offset / PAGE);
                    }
                    min_len = min_len.min(offset);
                }
                1 => {
                    files.fail_sync(file).unwrap();
                    dirty.clear();
                }
                2 | 3 => {
                    files.sync(file);
                    disk.truncate(min_len);
                    disk.resize(cache.len(), 0);
                    for offset in std::mem::take(&mut dirty).into_iter().map(|page| page * PAGE) {
                        let page = offset.min(cache.len())..(offset + PAGE).min(cache.len());
                        disk[page.clone()].copy_from_slice(&cache[page]);
                    }
                    min_len = cache.len();
                }
                _ => {
                    files.write(file, offset as u64, &vec![step; count]).unwrap();
                    dirty.extend(offset / PAGE..=(offset + count - 1) / PAGE);
                }
            }
        }
        let cache = files.get("file").unwrap();
        files.lose_power(None).unwrap();
        assert!(files.get("file").unwrap() == disk, "seed {seed}");
        holes += u32::from(dirty.is_empty() && cache.len() == disk.len() && cache != disk);
    }
    assert!(holes > 100, "{holes}");
}

#[test]
fn appended_data_has_no_holes() {
    for seed in 0..200 {
        let mut files = FileSystem::empty();
        let log = files.put("log", &[1; 700]);
        files.sync(log);
        files.write(log, 700, &[1; 3000]).unwrap();
        files.begin_sync(log);
        files.write(log, 3700, &[1; 3000]).unwrap();
        files.lose_power(Some(&mut Rng::from_seed(seed))).unwrap();
        let left = files.get("log").unwrap();
        assert!(left.len() >= 700 && left.iter().all(|byte| *byte == 1), "seed {seed}");
    }
}

#[test]
fn directories_after_a_power_loss_are_as_at_some_time_since_their_last_sync() {
    for seed in 0..2000 {
        let mut rng = Rng::from_seed(seed);
        let mut files = FileSystem::empty();
        // All paths after each change, and the directories that it changed.
        let mut versions = vec![(BTreeMap::new(), Vec::new())];
        for _ in 0..25 {
            let paths = files.paths(Inode::ROOT, "");
            let directories = paths.values().copied().filter(|inode| files.entries(*inode).is_ok());
            let directories = Vec::from_iter(directories.chain([Inode::ROOT]));
            let mut name = || (rng.pick(&directories), OsStr::new(rng.pick(&["a", "b", "c"])));
            let from = name();
            let to = name();
            let is_file = |(directory, name)| files.lookup(directory, name).is_ok_and(|it| files.entries(it).is_err());
            let result = match rng.below(7) {
                0 | 1 => files.create(to.0, to.1, S_IFREG, "".as_ref()).map(|_| vec![to.0]),
                2 => files.create(to.0, to.1, S_IFDIR, "".as_ref()).map(|_| vec![to.0]),
                3 => files.remove(to.0, to.1).map(|()| vec![to.0]),
                4 | 5 if is_file(from) && from != to => files.rename(from, to, false).map(|()| vec![from.0, to.0]),
                _ => {
                    files.sync(to.0);
                    let last_change = versions.iter().rposition(|(_, changed)| changed.contains(&to.0));
                    versions.drain(..last_change.unwrap_or(0));
                    continue;
                }
            };
            if let Ok(changed) = result {
                versions.push((files.paths(Inode::ROOT, ""), changed));
            }
        }
        files.lose_power(Some(&mut rng)).unwrap();
        let left = files.paths(Inode::ROOT, "");
        assert!(versions.iter().any(|(paths, _)| *paths == left), "seed {seed}");
        assert_eq!(files.nodes.len(), left.len() + 1, "seed {seed}: the rest is freed");
    }
}

/// The page contents that 300 power losses leave of an overwrite of `pages` pages of ones with twos.
fn torn_overwrites(pages: usize, rules: Rules) -> Vec<Vec<u8>> {
    let after_power_loss = |seed| {
        let mut files = FileSystem::empty();
        files.set_rules(rules);
        let file = files.put("file", &vec![1; pages * 4096]);
        files.sync_all();
        files.write(file, 0, &vec![2; pages * 4096]).unwrap();
        files.lose_power(Some(&mut Rng::from_seed(seed))).unwrap();
        files.get("file").unwrap()
    };
    (0..300).map(after_power_loss).collect()
}

#[test]
fn a_large_write_can_lose_or_keep_a_single_page() {
    let states = torn_overwrites(30, Rules::default());
    for byte in [1, 2] {
        let pages_with_byte = |state: &Vec<u8>| state.chunks(4096).filter(|page| page.contains(&byte)).count();
        assert!(states.iter().any(|state| pages_with_byte(state) == 1), "byte {byte}");
    }
}

#[test]
fn sectors_only_tear_if_the_rules_say_so() {
    for tears_sectors in [false, true] {
        let states = torn_overwrites(1, Rules { tears_sectors, ..Rules::default() });
        let mut sectors = states.iter().flat_map(|state| state.chunks(512));
        assert_eq!(sectors.any(|sector| sector.contains(&1) && sector.contains(&2)), tears_sectors);
        assert!(states.iter().flatten().all(|byte| [1, 2].contains(byte)));
    }
}
