//! A property test: a journaling file system can leave each state that a power loss leaves in the model.
//!
//! The reference has no undo log. It keeps a copy of all files after each step, and searches for a step at which the journal may
//! have ended.

use std::collections::BTreeSet;
use std::ops::Range;

use rashomon_core::Rng;

use super::tests::Memory;
use super::{FileSystem, Inode};

const PAGE: usize = 4096;
const SECTOR: usize = 512;
const FILES: [&str; 2] = ["a", "b"];
const STEPS: u8 = 10;

/// A file after a step.
#[derive(Clone, Default)]
struct Version {
    bytes: Vec<u8>,
    /// The indexes of the pages that are not holes.
    blocks: BTreeSet<usize>,
    /// The lengths that the journal may have if it ends here. The first one needs no write-back.
    lengths: Vec<usize>,
    /// The last step that changed its length or its blocks.
    logged_at: usize,
    /// The punched ranges, each with its step.
    holes: Vec<(usize, Range<usize>)>,
}

#[derive(Clone, Default)]
struct Snapshot {
    files: [Version; 2],
    links: usize,
}

#[derive(Default)]
struct Reference {
    steps: Vec<Snapshot>,
    /// The journal is durable up to this step.
    committed: usize,
    /// By file: the step of its last sync.
    synced: [usize; 2],
    linked_at: usize,
}

impl Version {
    fn write(&mut self, range: Range<usize>, step: u8) {
        let before = (self.bytes.len(), self.blocks.len());
        if range.end > self.bytes.len() {
            let first_boundary = (range.start.max(self.bytes.len()) + 1).next_multiple_of(PAGE);
            self.lengths.extend((first_boundary..range.end).step_by(PAGE));
            self.lengths.push(range.end);
            self.bytes.resize(range.end, 0);
        }
        self.blocks.extend(range.start / PAGE..range.end.div_ceil(PAGE));
        self.bytes[range].fill(step);
        if before != (self.bytes.len(), self.blocks.len()) {
            self.logged_at = step.into();
        }
    }

    fn punch_hole(&mut self, range: Range<usize>, step: u8) {
        self.bytes[range.clone()].fill(0);
        self.blocks.retain(|page| page * PAGE < range.start || (page + 1) * PAGE > range.end);
        self.holes.push((step.into(), range));
        self.logged_at = step.into();
    }

    fn set_len(&mut self, len: usize, step: u8) {
        if len != self.bytes.len() {
            self.bytes.resize(len, 0);
            self.blocks.retain(|page| page * PAGE < len);
            self.lengths = vec![len];
            self.logged_at = step.into();
        }
    }
}

/// Whether `bytes`, followed by zeros, has `part` at this offset.
fn contains(bytes: &[u8], offset: usize, part: &[u8]) -> bool {
    let rest = bytes.get(offset..).unwrap_or_default();
    let (inside, after) = part.split_at(part.len().min(rest.len()));
    rest.starts_with(inside) && after == &[0; PAGE][..after.len()]
}

impl Reference {
    /// Applies a random operation to the reference and to the model.
    fn step(&mut self, model: &mut FileSystem<Memory>, inodes: [Inode; 2], step: u8, rng: &mut Rng) {
        let mut next = self.steps.last().unwrap().clone();
        let index = rng.below(FILES.len());
        let inode = inodes[index];
        let file = &mut next.files[index];
        match rng.below(14) {
            0 | 1 => {
                let len = rng.below(4 * PAGE);
                model.set_len(inode, len as u64).unwrap();
                file.set_len(len, step);
            }
            2 | 3 => {
                model.sync(inode);
                self.synced[index] = step.into();
                self.committed = self.committed.max(file.logged_at);
                file.lengths = vec![file.bytes.len()];
                for earlier in &mut self.steps[file.logged_at..] {
                    earlier.files[index].lengths.clone_from(&file.lengths);
                }
            }
            4 => {
                model.link(inode, Inode::ROOT, step.to_string().as_ref()).unwrap();
                file.logged_at = step.into();
                next.links += 1;
                self.linked_at = step.into();
            }
            5 => {
                model.sync(Inode::ROOT);
                self.committed = self.committed.max(self.linked_at);
            }
            6 => _ = model.begin_sync(inode),
            7 | 8 if !file.bytes.is_empty() => {
                let start = rng.below(file.bytes.len());
                let end = start + 1 + rng.below(3 * PAGE);
                model.punch_hole(inode, start as u64..end as u64).unwrap();
                file.punch_hole(start..end.min(file.bytes.len()), step);
            }
            _ => {
                let offset = if rng.chance(40) { file.bytes.len() } else { rng.below(3 * PAGE) };
                let data = vec![step; 1 + rng.below(2 * PAGE)];
                model.write(inode, offset as u64, &data).unwrap();
                file.write(offset..offset + data.len(), step);
            }
        }
        self.steps.push(next);
    }

    /// Whether a file can have this content if the journal ends after this step.
    fn allows(&self, journal_end: usize, index: usize, content: &[u8]) -> bool {
        let version = |step: usize| &self.steps[step].files[index];
        let synced = self.synced[index];
        let logged = version(journal_end);
        let min_len = (synced..=journal_end.max(synced)).map(|step| version(step).bytes.len()).min().unwrap();
        let mut old = version(synced).bytes[..min_len].to_vec();
        for (_, hole) in logged.holes.iter().filter(|(step, _)| *step > synced) {
            old[hole.start.min(min_len)..hole.end.min(min_len)].fill(0);
        }
        let is_new = |offset: usize, part: &[u8]| {
            let later = (journal_end.max(synced)..self.steps.len()).map(version);
            later.filter(|later| later.holes == logged.holes).any(|later| contains(&later.bytes, offset, part))
        };
        let is_old_or_new = |offset: usize, part: &[u8]| contains(&old, offset, part) || is_new(offset, part);
        let allows_page = |(number, page): (usize, &[u8])| {
            let offset = number * PAGE;
            if !logged.blocks.contains(&number) {
                contains(&[], offset, page)
            } else if offset + page.len() > logged.lengths[0] {
                is_new(offset, page)
            } else if offset < min_len && version(synced).blocks.contains(&number) {
                page.chunks(SECTOR).enumerate().all(|(sector, part)| is_old_or_new(offset + sector * SECTOR, part))
            } else {
                is_old_or_new(offset, page)
            }
        };
        logged.lengths.contains(&content.len()) && content.chunks(PAGE).enumerate().all(allows_page)
    }
}

#[test]
fn one_end_of_the_journal_explains_all_names_lengths_and_pages() {
    for seed in 0..5000 {
        let mut rng = Rng::from_seed(seed);
        let mut model = FileSystem::empty();
        let inodes = FILES.map(|name| model.put(name, b""));
        model.sync_all();
        let files = FILES.map(|_| Version { lengths: vec![0], ..Version::default() });
        let mut reference = Reference { steps: vec![Snapshot { files, links: 0 }], ..Reference::default() };
        for step in 1..=STEPS {
            reference.step(&mut model, inodes, step, &mut rng);
        }
        model.lose_power(rng.chance(75).then_some(&mut rng)).unwrap();
        let contents = FILES.map(|name| model.get(name).unwrap());
        let links = model.entries(Inode::ROOT).unwrap().len() - FILES.len();
        let explains = |end: usize| {
            reference.steps[end].links == links
                && contents.iter().enumerate().all(|(index, content)| reference.allows(end, index, content))
        };
        assert!((reference.committed..reference.steps.len()).any(explains), "seed {seed}");
    }
}

/// This state breaks a database that writes its new size to a header without a sync in between.
#[test]
fn an_overwrite_can_survive_without_an_earlier_ftruncate() {
    let mut states = BTreeSet::new();
    for seed in 0..100 {
        let mut model = FileSystem::empty();
        let file = model.put("file", &[1; PAGE]);
        model.sync(file);
        model.set_len(file, 9 * PAGE as u64).unwrap();
        model.write(file, 0, &[9]).unwrap();
        model.lose_power(Some(&mut Rng::from_seed(seed))).unwrap();
        let content = model.get("file").unwrap();
        states.insert((content[0], content.len()));
    }
    assert_eq!(states, BTreeSet::from([(1, PAGE), (1, 9 * PAGE), (9, PAGE), (9, 9 * PAGE)]));
}

#[test]
fn only_fdatasync_of_an_overwrite_leaves_an_earlier_rename_unsynced() {
    for (offset, is_fsync, is_renamed) in [(0, false, false), (0, true, true), (PAGE, false, true)] {
        let mut model = FileSystem::empty();
        model.put("old", b"");
        let log = model.put("log", &[1; PAGE]);
        model.set_len(log, 2 * PAGE as u64).unwrap();
        model.sync_all();
        model.rename((Inode::ROOT, "old".as_ref()), (Inode::ROOT, "new".as_ref()), false).unwrap();
        model.write(log, offset as u64, &[2]).unwrap();
        if is_fsync {
            model.include_time_in_sync(log);
        }
        model.sync(log);
        model.lose_power(None).unwrap();
        assert_eq!(model.get("new").is_some(), is_renamed, "offset {offset}, fsync: {is_fsync}");
    }
}
