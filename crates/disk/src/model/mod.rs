//! What is durable, and what a power loss may do to the rest. It makes no system calls and reads no clock.
//!
//! The rules are those that programs meet on ext4 and XFS (Pillai et al., "All File Systems Are Not Created Equal", OSDI 2014, section 2):
//!
//! - Data is durable when a sync of its file has finished that began after the write.
//! - Changes of directories are in one journal, and become durable in order. A sync of a file or a directory commits the journal up
//!   to the last change of its name, its entries or its length.
//! - Everything becomes durable by itself after [`WRITE_BACK_AFTER`].
//! - The pages of a failed sync stay readable, but are only written if they change again (Rebello et al., "Can Applications Recover
//!   from fsync Failures?", ATC 2020, section 3).

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod file;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, VecDeque};
use std::ffi::{OsStr, OsString};
use std::io;

use nix::errno::Errno;
use nix::libc::{S_IFDIR, S_IFLNK, S_IFMT, S_IFREG};
use rashomon_core::{Rng, Time};

use file::File;

/// The default of `vm.dirty_expire_centisecs` in Linux, and of the interval at which XFS commits its journal.
pub const WRITE_BACK_AFTER: Time = Time(30_000_000_000);

/// The number of a file or directory. Numbers are never used again.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Inode(pub u64);

impl Inode {
    /// The top directory.
    pub const ROOT: Self = Self(1);
}

/// Holds the current bytes of all regular files.
pub trait Storage {
    /// Fills the buffer. The range is inside the file.
    fn read(&self, inode: Inode, at: u64, buffer: &mut [u8]) -> io::Result<()>;
    /// Writes all of the data. A gap before it reads as zeros.
    fn write(&mut self, inode: Inode, at: u64, data: &[u8]) -> io::Result<()>;
    /// Truncates the file or extends it with zeros. Creates it if it does not exist.
    fn set_len(&mut self, inode: Inode, len: u64) -> io::Result<()>;
    /// Frees the space of a file that can't come back.
    fn remove(&mut self, inode: Inode);
}

/// What `stat` shows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Attributes {
    /// Type and permissions, as in `st_mode`.
    pub mode: u32,
    /// In bytes.
    pub len: u64,
    /// The number of its names.
    pub links: u32,
    /// The time of [`FileSystem::advance`] at the last change.
    pub modified: Time,
    /// The user and the group, if they were set.
    pub owner: [Option<u32>; 2],
}

/// A name in a directory.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Entry {
    /// What the name refers to.
    pub inode: Inode,
    /// Larger for later entries, so that a listing can continue after entries were removed.
    pub position: u64,
}

/// What a power loss has taken back.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct Loss {
    /// Bytes that were appended, or that differed from the durable ones.
    pub bytes: u64,
    /// The files that lost bytes.
    pub files: usize,
    /// Creations, renames and deletions.
    pub directory_changes: usize,
}

/// A sync that has begun. When it finishes, so do all others of its file.
#[derive(Debug)]
pub struct PendingSync {
    inode: Inode,
    journal_end: u64,
}

/// Files and directories. Errors are those of POSIX, or of the storage.
#[derive(Debug)]
pub struct FileSystem<S> {
    storage: S,
    nodes: BTreeMap<Inode, Node>,
    /// The changes of directories that are not durable, oldest first.
    journal: VecDeque<Transaction>,
    /// The files with data that is not durable, and since when.
    dirty: BTreeMap<Inode, Time>,
    now: Time,
    /// Numbers inodes, entries and transactions.
    counter: u64,
}

#[derive(Debug)]
struct Node {
    mode: u32,
    modified: Time,
    owner: [Option<u32>; 2],
    links: u32,
    /// Transactions that would bring it back.
    in_journal: u32,
    /// See [`FileSystem::retain`].
    users: u64,
    /// A sync commits the transactions up to this number.
    journal_end: u64,
    content: Content,
}

#[derive(Debug)]
enum Content {
    File(File),
    Directory(BTreeMap<OsString, Entry>),
    /// The target of a symbolic link; empty for sockets and pipes.
    Other(OsString),
}

/// A directory, a name in it, and what the name refers to.
type Name<N> = (Inode, N, Option<Inode>);

#[derive(Debug)]
struct Transaction {
    number: u64,
    at: Time,
    before: Vec<Name<OsString>>,
}

impl<S: Storage> FileSystem<S> {
    /// An empty file system.
    pub fn new(storage: S, now: Time) -> Self {
        let root = Node { links: 1, ..Node::new(S_IFDIR | 0o755, now, OsStr::new("")) };
        let (nodes, journal, dirty) = ([(Inode::ROOT, root)].into(), VecDeque::new(), BTreeMap::new());
        Self { storage, nodes, journal, dirty, now, counter: Inode::ROOT.0 }
    }

    /// Sets the time, and makes old changes durable.
    pub fn advance(&mut self, now: Time) {
        const SECOND: u64 = 1_000_000_000;
        if std::mem::replace(&mut self.now, now).0 / SECOND != now.0 / SECOND {
            self.write_back(Time(now.0.saturating_sub(WRITE_BACK_AFTER.0)));
        }
    }

    /// Makes everything durable, like `sync`.
    pub fn sync_all(&mut self) {
        self.write_back(Time::MAX);
    }

    /// All files and directories.
    pub(crate) fn inodes(&self) -> Vec<Inode> {
        self.nodes.keys().copied().collect()
    }

    /// Begins a sync. It covers the changes so far, but only when it has finished.
    pub fn begin_sync(&mut self, inode: Inode) -> PendingSync {
        if let Ok(file) = file_of(&mut self.nodes, inode) {
            file.begin_sync();
        }
        PendingSync { inode, journal_end: self.nodes.get(&inode).map_or(0, |node| node.journal_end) }
    }

    /// Lets a sync of a file fail, and drops its pages. Returns `false` if the file has nothing to write.
    pub fn fail_sync(&mut self, inode: Inode) -> io::Result<bool> {
        let is_dirty = self.dirty.contains_key(&inode);
        if is_dirty {
            file_of(&mut self.nodes, inode)?.fail_sync(&self.storage, inode)?;
        }
        Ok(is_dirty)
    }

    /// Makes durable what the sync covers. Without this call, the next sync covers it.
    pub fn finish_sync(&mut self, PendingSync { inode, journal_end }: PendingSync) {
        if file_of(&mut self.nodes, inode).is_ok_and(File::finish_sync) {
            self.dirty.remove(&inode);
        }
        self.commit(journal_end);
    }

    /// Loses everything that is not durable, or with `tear` a random part of it: any sectors of overwritten data, the end of
    /// appended data, and the end of the journal. Files are no longer [in use](Self::retain).
    pub fn lose_power(&mut self, mut tear: Option<&mut Rng>) -> io::Result<Loss> {
        let kept = tear.as_deref_mut().map_or(0, |rng| rng.below(self.journal.len() + 1));
        let mut loss = Loss { directory_changes: self.journal.len() - kept, ..Loss::default() };
        for transaction in self.journal.split_off(kept).into_iter().rev() {
            for (directory, name, inode) in transaction.before.into_iter().rev() {
                self.set_entry(directory, &name, inode);
            }
        }
        self.journal.clear();
        self.nodes.values_mut().for_each(|node| (node.users, node.in_journal) = (0, 0));
        for inode in Vec::from_iter(self.nodes.keys().copied()) {
            // A file whose name is lost loses all of its data.
            let tear = tear.as_deref_mut().filter(|_| self.nodes[&inode].links > 0);
            if let Ok(file) = file_of(&mut self.nodes, inode) {
                let bytes = file.lose_unsynced(&mut self.storage, inode, tear)?;
                loss.bytes += bytes;
                loss.files += usize::from(bytes > 0);
            }
            self.free_if_unused(inode);
        }
        self.dirty.clear();
        Ok(loss)
    }

    /// Keeps a file readable after its last name is gone, until it is released as often.
    pub fn retain(&mut self, inode: Inode) {
        self.nodes.entry(inode).and_modify(|node| node.users += 1);
    }

    /// See [`Self::retain`].
    pub fn release(&mut self, inode: Inode, count: u64) {
        self.nodes.entry(inode).and_modify(|node| node.users = node.users.saturating_sub(count));
        self.free_if_unused(inode);
    }

    /// Like `stat`.
    pub fn attributes(&self, inode: Inode) -> io::Result<Attributes> {
        let Node { mode, modified, owner, links, content, .. } = self.nodes.get(&inode).ok_or(Errno::ENOENT)?;
        let len = match content {
            Content::File(file) => file.len,
            Content::Directory(_) => 4096,
            Content::Other(target) => target.len() as u64,
        };
        Ok(Attributes { mode: *mode, len, links: *links, modified: *modified, owner: *owner })
    }

    /// Like `chown`: `None` changes nothing. It is durable at once.
    pub fn set_owner(&mut self, inode: Inode, user: Option<u32>, group: Option<u32>) -> io::Result<()> {
        let owner = &mut self.nodes.get_mut(&inode).ok_or(Errno::ENOENT)?.owner;
        *owner = [user.or(owner[0]), group.or(owner[1])];
        Ok(())
    }

    /// Like `chmod` and `utimes`. These changes are durable at once.
    pub fn set_attributes(&mut self, inode: Inode, permissions: Option<u32>, modified: Option<Time>) -> io::Result<()> {
        let node = self.nodes.get_mut(&inode).ok_or(Errno::ENOENT)?;
        node.mode = node.mode & S_IFMT | permissions.unwrap_or(node.mode) & !S_IFMT;
        node.modified = modified.unwrap_or(node.modified);
        Ok(())
    }

    /// The names in a directory.
    pub fn entries(&self, directory: Inode) -> io::Result<&BTreeMap<OsString, Entry>> {
        match &self.nodes.get(&directory).ok_or(Errno::ENOENT)?.content {
            Content::Directory(entries) => Ok(entries),
            Content::File(_) | Content::Other(_) => Err(Errno::ENOTDIR.into()),
        }
    }

    /// What a name refers to.
    pub fn lookup(&self, directory: Inode, name: &OsStr) -> io::Result<Inode> {
        Ok(self.entries(directory)?.get(name).ok_or(Errno::ENOENT)?.inode)
    }

    /// The target of a symbolic link.
    pub fn read_link(&self, inode: Inode) -> io::Result<&OsStr> {
        match self.nodes.get(&inode) {
            Some(Node { mode, content: Content::Other(target), .. }) if mode & S_IFMT == S_IFLNK => Ok(target),
            _ => Err(Errno::EINVAL.into()),
        }
    }

    /// Creates what the type in `mode` says. `target` is only for symbolic links.
    pub fn create(&mut self, directory: Inode, name: &OsStr, mode: u32, target: &OsStr) -> io::Result<Inode> {
        self.check_free(directory, name)?;
        self.counter += 1;
        let inode = Inode(self.counter);
        if mode & S_IFMT == S_IFREG {
            self.storage.set_len(inode, 0)?;
        }
        self.nodes.insert(inode, Node::new(mode, self.now, target));
        self.change(&[(directory, name, Some(inode))]);
        Ok(inode)
    }

    /// Adds a hard link.
    pub fn link(&mut self, inode: Inode, directory: Inode, name: &OsStr) -> io::Result<()> {
        self.attributes(inode)?;
        self.check_free(directory, name)?;
        self.change(&[(directory, name, Some(inode))]);
        Ok(())
    }

    /// Removes the name of a file or of an empty directory.
    pub fn remove(&mut self, directory: Inode, name: &OsStr) -> io::Result<()> {
        self.check_empty(self.lookup(directory, name)?)?;
        self.change(&[(directory, name, None)]);
        Ok(())
    }

    /// Moves a name atomically, or exchanges two. The caller must not move a directory into itself.
    pub fn rename(&mut self, from: (Inode, &OsStr), to: (Inode, &OsStr), exchanges: bool) -> io::Result<()> {
        let inode = self.lookup(from.0, from.1)?;
        let replaced = self.entries(to.0)?.get(to.1).map(|entry| entry.inode);
        if replaced == Some(inode) {
            return Ok(());
        }
        if let Some(replaced) = replaced.filter(|_| !exchanges) {
            self.check_empty(replaced)?;
        }
        self.change(&[(to.0, to.1, Some(inode)), (from.0, from.1, replaced.filter(|_| exchanges))]);
        Ok(())
    }

    /// Up to `count` bytes.
    pub fn read(&mut self, inode: Inode, at: u64, count: u64) -> io::Result<Vec<u8>> {
        let mut buffer = vec![0; file_of(&mut self.nodes, inode)?.len.saturating_sub(at).min(count) as usize];
        self.storage.read(inode, at, &mut buffer)?;
        Ok(buffer)
    }

    /// Writes all of the data.
    pub fn write(&mut self, inode: Inode, at: u64, data: &[u8]) -> io::Result<()> {
        self.change_file(inode, |file, storage| file.write(storage, inode, at, data))
    }

    /// Like `ftruncate`.
    pub fn set_len(&mut self, inode: Inode, len: u64) -> io::Result<()> {
        self.change_file(inode, |file, storage| file.set_len(storage, inode, len))
    }

    fn change_file(
        &mut self,
        inode: Inode,
        change: impl FnOnce(&mut File, &mut S) -> io::Result<()>,
    ) -> io::Result<()> {
        let file = file_of(&mut self.nodes, inode)?;
        let old_len = file.len;
        self.dirty.entry(inode).or_insert(self.now);
        change(file, &mut self.storage)?;
        let is_resized = file.len != old_len;
        self.nodes.entry(inode).and_modify(|node| {
            node.modified = self.now;
            if is_resized {
                node.journal_end = self.counter;
            }
        });
        Ok(())
    }

    fn check_free(&self, directory: Inode, name: &OsStr) -> io::Result<()> {
        if self.entries(directory)?.contains_key(name) { Err(Errno::EEXIST.into()) } else { Ok(()) }
    }

    fn check_empty(&self, inode: Inode) -> io::Result<()> {
        if self.entries(inode).is_ok_and(|entries| !entries.is_empty()) { Err(Errno::ENOTEMPTY.into()) } else { Ok(()) }
    }

    /// Changes names in one transaction.
    fn change(&mut self, names: &[Name<&OsStr>]) {
        self.counter += 1;
        let (number, mut before) = (self.counter, Vec::new());
        for (directory, name, inode) in names.iter().copied() {
            let old = self.set_entry(directory, name, inode);
            self.nodes.entry(directory).and_modify(|node| node.modified = self.now);
            for changed in [Some(directory), inode, old].into_iter().flatten() {
                self.nodes.entry(changed).and_modify(|node| node.journal_end = number);
            }
            if let Some(old) = old {
                self.nodes.entry(old).and_modify(|node| node.in_journal += 1);
            }
            before.push((directory, name.into(), old));
        }
        self.journal.push_back(Transaction { number, at: self.now, before });
    }

    /// Returns what the name referred to before.
    fn set_entry(&mut self, directory: Inode, name: &OsStr, inode: Option<Inode>) -> Option<Inode> {
        let Content::Directory(entries) = &mut self.nodes.get_mut(&directory)?.content else { return None };
        let old = entries.remove(name);
        if let Some(inode) = inode {
            self.counter += 1;
            entries.insert(name.into(), Entry { inode, position: old.map_or(self.counter, |old| old.position) });
            self.nodes.entry(inode).and_modify(|node| node.links += 1);
        }
        self.nodes.entry(old?.inode).and_modify(|node| node.links -= 1);
        Some(old?.inode)
    }

    /// Makes the changes up to this time durable, and later ones of the same files.
    fn write_back(&mut self, until: Time) {
        let expired = self.dirty.iter().filter(|(_, since)| **since <= until).map(|(inode, _)| *inode);
        for inode in Vec::from_iter(expired) {
            let sync = self.begin_sync(inode);
            self.finish_sync(sync);
        }
        let last = self.journal.iter().rfind(|transaction| transaction.at <= until);
        self.commit(last.map_or(0, |transaction| transaction.number));
    }

    fn commit(&mut self, journal_end: u64) {
        let count = self.journal.partition_point(|transaction| transaction.number <= journal_end);
        let before = self.journal.drain(..count).flat_map(|transaction| transaction.before);
        for old in Vec::from_iter(before.filter_map(|(_, _, old)| old)) {
            self.nodes.entry(old).and_modify(|node| node.in_journal -= 1);
            self.free_if_unused(old);
        }
    }

    fn free_if_unused(&mut self, inode: Inode) {
        if self.nodes.get(&inode).is_some_and(|node| (node.links, node.in_journal, node.users) == (0, 0, 0)) {
            self.nodes.remove(&inode);
            self.dirty.remove(&inode);
            self.storage.remove(inode);
        }
    }
}

impl Node {
    fn new(mode: u32, modified: Time, target: &OsStr) -> Self {
        let content = match mode & S_IFMT {
            S_IFREG => Content::File(File::default()),
            S_IFDIR => Content::Directory(BTreeMap::new()),
            _ => Content::Other(target.into()),
        };
        Self { mode, modified, owner: [None; 2], links: 0, in_journal: 0, users: 0, journal_end: 0, content }
    }
}

fn file_of(nodes: &mut BTreeMap<Inode, Node>, inode: Inode) -> io::Result<&mut File> {
    match &mut nodes.get_mut(&inode).ok_or(Errno::ENOENT)?.content {
        Content::File(file) => Ok(file),
        Content::Directory(_) | Content::Other(_) => Err(Errno::EINVAL.into()),
    }
}
