//! The undo log for metadata. A change is visible at once, and a power loss can undo it until it is committed.

use std::ffi::{OsStr, OsString};

use rashomon_core::Time;

use super::node::Content;
use super::{Entry, FileSystem, Inode, Storage};

/// What a name in a directory refers to.
#[derive(Debug)]
pub(super) struct Binding<Name> {
    pub(super) directory: Inode,
    pub(super) name: Name,
    /// `None` if the name does not exist.
    pub(super) inode: Option<Inode>,
}

/// Changes that survive a power loss together or not at all, such as the two names of a rename.
#[derive(Debug)]
pub(super) struct Transaction {
    pub(super) number: u64,
    pub(super) time: Time,
    undo: Undo,
}

/// How to take back a transaction.
#[derive(Debug)]
pub(super) enum Undo {
    /// Restore these names.
    Names(Vec<Binding<OsString>>),
    ExtendedAttribute {
        inode: Inode,
        name: OsString,
        old_value: Option<Vec<u8>>,
    },
    /// The file itself undoes a new length or a hole.
    ByFile,
}

impl Transaction {
    pub(super) fn changes_names(&self) -> bool {
        matches!(self.undo, Undo::Names(_))
    }

    fn into_replaced_names(self) -> Vec<Binding<OsString>> {
        if let Undo::Names(replaced) = self.undo { replaced } else { Vec::new() }
    }
}

impl<S: Storage> FileSystem<S> {
    /// Changes names in one transaction.
    pub(super) fn change_names(&mut self, bindings: &[Binding<&OsStr>]) {
        let number = self.next_number();
        let time = self.now;
        let mut replaced = Vec::new();
        for &Binding { directory, name, inode } in bindings {
            let old_inode = self.set_entry(directory, name, inode);
            self.update_node(directory, |node| node.modified = time);
            // A sync of any of these commits the transaction.
            for involved in [Some(directory), inode, old_inode].into_iter().flatten() {
                self.update_node(involved, |node| {
                    node.journal_end = number;
                    node.changed = time;
                });
            }
            if let Some(old_inode) = old_inode {
                self.update_node(old_inode, |node| node.links_in_journal += 1);
            }
            replaced.push(Binding { directory, name: name.into(), inode: old_inode });
        }
        self.journal.push_back(Transaction { number, time, undo: Undo::Names(replaced) });
    }

    /// Adds a transaction, and returns its number.
    pub(super) fn log(&mut self, undo: Undo) -> u64 {
        let number = self.next_number();
        self.journal.push_back(Transaction { number, time: self.now, undo });
        number
    }

    /// Makes the transactions up to this number durable, and frees the files that they deleted.
    pub(super) fn commit_journal(&mut self, journal_end: u64) {
        let count = self.journal.partition_point(|transaction| transaction.number <= journal_end);
        let replaced = self.journal.drain(..count).flat_map(Transaction::into_replaced_names);
        let unlinked: Vec<Inode> = replaced.filter_map(|binding| binding.inode).collect();
        for inode in unlinked {
            self.update_node(inode, |node| node.links_in_journal -= 1);
            self.free_if_unused(inode);
        }
    }

    /// Keeps the first transactions and undoes the others. Frees no file, so that the caller can count the lost bytes.
    pub(super) fn recover_journal(&mut self, kept_transactions: usize) {
        let lost = self.journal.split_off(kept_transactions);
        for transaction in lost.into_iter().rev() {
            match transaction.undo {
                Undo::Names(replaced) => {
                    for binding in replaced.into_iter().rev() {
                        self.set_entry(binding.directory, &binding.name, binding.inode);
                    }
                }
                Undo::ExtendedAttribute { inode, name, old_value } => {
                    self.update_node(inode, |node| _ = node.replace_extended_attribute(&name, old_value));
                }
                Undo::ByFile => {}
            }
        }
        self.journal.clear();
        for node in self.nodes.values_mut() {
            node.links_in_journal = 0;
        }
    }

    /// Returns what the name referred to before.
    fn set_entry(&mut self, directory: Inode, name: &OsStr, inode: Option<Inode>) -> Option<Inode> {
        let Content::Directory(entries) = &mut self.nodes.get_mut(&directory)?.content else { return None };
        let old_entry = entries.remove(name);
        if let Some(inode) = inode {
            self.last_number += 1;
            // A replaced name keeps its position, so that a listing in progress does not return it twice.
            let position = old_entry.map_or(self.last_number, |entry| entry.position);
            entries.insert(name.into(), Entry { inode, position });
            self.count_link(directory, inode, 1);
        }
        let old_inode = old_entry?.inode;
        self.count_link(directory, old_inode, -1);
        Some(old_inode)
    }

    fn count_link(&mut self, directory: Inode, inode: Inode, change: i32) {
        let Some(node) = self.nodes.get_mut(&inode) else { return };
        node.links = node.links.saturating_add_signed(change);
        if node.is_directory() {
            self.update_node(directory, |node| node.subdirectories = node.subdirectories.saturating_add_signed(change));
        }
    }
}
