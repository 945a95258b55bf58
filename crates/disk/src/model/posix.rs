//! Changes of directories with only the promises of POSIX: a change is durable after a sync of its directory, and otherwise has no
//! order (Pillai et al., "All File Systems Are Not Created Equal", OSDI 2014, section 3.2.2).
//!
//! Two changes only keep their order if the later one makes no sense alone. A rename stays atomic.

use rashomon_core::Rng;

use super::journal::{NameChange, Transaction};
use super::{FileSystem, Inode, Storage};

/// The chance that a power loss that tears writes loses a change.
const LOST_PERCENT: u32 = 50;

impl<S: Storage> FileSystem<S> {
    /// Makes the changes durable for which `is_covered` is true, and those that they depend on.
    pub(super) fn commit_unordered(&mut self, is_covered: impl Fn(&Transaction) -> bool) {
        let mut committed = Vec::new();
        let mut remaining = Vec::new();
        for transaction in std::mem::take(&mut self.unordered).into_iter().rev() {
            if is_covered(&transaction) || committed.iter().any(|later| depends_on(later, &transaction)) {
                committed.push(transaction);
            } else {
                remaining.push(transaction);
            }
        }
        remaining.reverse();
        self.unordered = remaining;
        self.free_replaced(committed);
    }

    /// Removes all changes, and returns those that a power loss undoes, oldest first. With `tear` they are a random part.
    pub(super) fn take_lost_unordered(&mut self, mut tear: Option<&mut Rng>) -> Vec<Transaction> {
        let mut lost = Vec::new();
        for transaction in std::mem::take(&mut self.unordered) {
            let is_chosen = tear.as_mut().is_none_or(|rng| rng.chance(LOST_PERCENT));
            if is_chosen || lost.iter().any(|earlier| depends_on(&transaction, earlier)) {
                lost.push(transaction);
            }
        }
        lost
    }
}

impl Transaction {
    pub(super) fn changes_directory(&self, directory: Inode) -> bool {
        self.name_changes().iter().any(|change| change.directory == directory)
    }
}

impl NameChange {
    fn involves(&self, inode: Inode) -> bool {
        self.old == Some(inode) || self.new == Some(inode)
    }
}

fn depends_on(later: &Transaction, earlier: &Transaction) -> bool {
    let changes = later.name_changes();
    let is_move = changes.iter().any(|change| change.directory != changes[0].directory);
    let is_removed = |inode| changes.iter().any(|change| change.old == Some(inode) && !keeps_a_name(changes, inode));
    changes.iter().any(|change| {
        earlier.name_changes().iter().any(|other| {
            let has_same_name = other.directory == change.directory && other.name == change.name;
            let has_same_file = change.old.into_iter().chain(change.new).any(|inode| other.involves(inode));
            // A file must not vanish in a move, together with a new directory or with one that was emptied and removed.
            let needs_directory = is_move && other.names_directory;
            has_same_name || has_same_file || needs_directory || is_removed(other.directory)
        })
    })
}

fn keeps_a_name(changes: &[NameChange], inode: Inode) -> bool {
    changes.iter().any(|change| change.new == Some(inode))
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};
    use std::ffi::OsStr;

    use nix::libc::{S_IFDIR, S_IFREG};

    use super::super::Rules;
    use super::super::tests::Memory;
    use super::*;

    fn posix() -> FileSystem<Memory> {
        let mut files = FileSystem::empty();
        files.set_rules(Rules { has_posix_directories: true, ..Rules::default() });
        files
    }

    #[test]
    fn a_new_file_needs_a_sync_of_its_directory() {
        for syncs_directory in [false, true] {
            let mut files = posix();
            let file = files.put("log", b"data");
            files.sync(file);
            if syncs_directory {
                files.sync(Inode::ROOT);
            }
            files.lose_power(None).unwrap();
            assert_eq!(files.get("log"), syncs_directory.then(|| b"data".to_vec()));
        }
    }

    #[test]
    fn a_removal_can_survive_without_an_earlier_rename() {
        let mut states = BTreeSet::new();
        for seed in 0..100 {
            let mut files = posix();
            files.put("log", b"");
            files.put("table.tmp", b"");
            files.sync_all();
            files.rename((Inode::ROOT, "table.tmp".as_ref()), (Inode::ROOT, "table".as_ref()), false).unwrap();
            files.remove(Inode::ROOT, "log".as_ref()).unwrap();
            files.lose_power(Some(&mut Rng::from_seed(seed))).unwrap();
            states.insert(Vec::from_iter(files.paths(Inode::ROOT, "").into_keys()).join(" "));
        }
        let expected = ["/log /table", "/log /table.tmp", "/table", "/table.tmp"];
        assert_eq!(Vec::from_iter(states), expected);
    }

    /// The reference only knows what each name has referred to since the last sync of its directory.
    #[test]
    fn each_name_is_as_at_some_time_since_the_sync_of_its_directory_and_no_file_vanishes() {
        for seed in 0..3000 {
            let mut rng = Rng::from_seed(seed);
            let mut files = posix();
            let permanent = files.put("a", b"");
            files.sync_all();
            let mut history = BTreeMap::from([((Inode::ROOT, "a"), vec![Some(permanent)])]);
            let mut is_permanent = true;
            for _ in 0..25 {
                let paths = files.paths(Inode::ROOT, "");
                let directories = paths.values().copied().filter(|inode| files.entries(*inode).is_ok());
                let directories = Vec::from_iter(directories.chain([Inode::ROOT]));
                let mut name = || (rng.pick(&directories), rng.pick(&["a", "b", "c"]));
                let from = name();
                let to = name();
                let lookup = |files: &FileSystem<Memory>, (directory, name): (Inode, &str)| {
                    files.lookup(directory, name.as_ref()).ok()
                };
                let is_file = lookup(&files, from).is_some_and(|inode| files.entries(inode).is_err());
                let target = OsStr::new(to.1);
                let _ = match rng.below(7) {
                    0 => files.create(to.0, target, S_IFREG, "".as_ref()).map(drop),
                    1 | 2 => files.create(to.0, target, S_IFDIR, "".as_ref()).map(drop),
                    3 => files.remove(to.0, target),
                    4 | 5 if is_file => files.rename((from.0, from.1.as_ref()), (to.0, target), false),
                    _ => {
                        files.sync(to.0);
                        for (_, values) in history.iter_mut().filter(|(name, _)| name.0 == to.0) {
                            values.drain(..values.len() - 1);
                        }
                        Ok(())
                    }
                };
                for name in [from, to] {
                    history.entry(name).or_insert(vec![None]).push(lookup(&files, name));
                }
                is_permanent &= files.paths(Inode::ROOT, "").values().any(|inode| *inode == permanent);
            }
            files.lose_power(Some(&mut rng)).unwrap();
            let left = Vec::from_iter(files.paths(Inode::ROOT, "").into_values());
            for ((directory, name), values) in history {
                let is_reachable = directory == Inode::ROOT || left.contains(&directory);
                assert!(!is_reachable || values.contains(&files.lookup(directory, name.as_ref()).ok()), "seed {seed}");
            }
            assert_eq!(BTreeSet::from_iter(&left).len(), left.len(), "seed {seed}: a file has two names");
            assert!(!is_permanent || left.contains(&permanent), "seed {seed}: a moved file has vanished");
        }
    }
}
