//! Answers the requests of FUSE from the model, or with the errors of a failing disk.
//!
//! The kernel handles locks. `create` is left out: the kernel then calls `mknod` and `open`.

use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::Sender;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use fuser::{
    BsdFileFlags, FileAttr, FileHandle, FileType, Filesystem, FopenFlags, Generation, INodeNo, LockOwner, OpenFlags,
    RenameFlags, ReplyAttr, ReplyData, ReplyDirectory, ReplyEmpty, ReplyEntry, ReplyOpen, ReplyStatfs, ReplyWrite,
    Request, TimeOrNow, WriteFlags,
};
use nix::errno::Errno;
use nix::libc::{FALLOC_FL_KEEP_SIZE, S_IFDIR, S_IFIFO, S_IFLNK, S_IFMT, S_IFSOCK};
use nix::sys::statvfs::statvfs;

use crate::folder::Folder;
use crate::model::{Attributes, FileSystem, Inode};
use crate::{Shared, time_of};

/// How long the kernel may cache names and attributes. Only the kernel changes them during a mount.
const TTL: Duration = Duration::from_secs(3600);

pub(crate) struct Requests {
    pub(crate) shared: Arc<Shared>,
    pub(crate) mount_number: u64,
    pub(crate) syncs: Sender<(Inode, FileHandle, ReplyEmpty)>,
}

/// What a request needs from the disk.
#[derive(Clone, Copy)]
enum Need {
    /// A kernel would have the response in memory.
    Nothing,
    Access,
    Space,
}

type Files = FileSystem<Folder>;

impl Requests {
    fn serve<T>(&self, need: Need, serve: impl FnOnce(&mut Files) -> io::Result<T>) -> io::Result<T> {
        let mut state = self.shared.lock();
        if state.mount_number != self.mount_number {
            return Err(Errno::EIO.into());
        }
        let error = match need {
            Need::Nothing => None,
            _ if state.failures.io_error => Some(Errno::EIO),
            Need::Access => None,
            Need::Space => state.failures.full.then_some(Errno::ENOSPC),
        };
        state.affected += u64::from(error.is_some());
        error.map_or_else(|| serve(&mut state.files), |error| Err(error.into()))
    }

    fn empty(&self, reply: ReplyEmpty, need: Need, serve: impl FnOnce(&mut Files) -> io::Result<()>) {
        match self.serve(need, serve) {
            Ok(()) => reply.ok(),
            Err(error) => reply.error(error.into()),
        }
    }

    /// The kernel uses the inode until it forgets it.
    fn entry(
        &self,
        request: &Request,
        reply: ReplyEntry,
        need: Need,
        find: impl FnOnce(&mut Files) -> io::Result<Inode>,
    ) {
        let found = self.serve(need, |files| {
            let inode = find(files)?;
            files.retain(inode);
            attributes(request, files, inode)
        });
        match found {
            Ok(attributes) => reply.entry(&TTL, &attributes, Generation(0)),
            Err(error) => reply.error(error.into()),
        }
    }

    fn data(&self, reply: ReplyData, need: Need, read: impl FnOnce(&mut Files) -> io::Result<Vec<u8>>) {
        match self.serve(need, read) {
            Ok(data) => reply.data(&data),
            Err(error) => reply.error(error.into()),
        }
    }
}

impl Filesystem for Requests {
    fn lookup(&self, request: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        self.entry(request, reply, Need::Nothing, |files| files.lookup(Inode(parent.0), name));
    }

    fn forget(&self, _: &Request, inode: INodeNo, count: u64) {
        // A power loss has released all files of an earlier mount.
        let _ = self.serve(Need::Nothing, |files| {
            files.release(Inode(inode.0), count);
            Ok(())
        });
    }

    fn getattr(&self, request: &Request, inode: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        reply_with_attributes(reply, self.serve(Need::Nothing, |files| attributes(request, files, Inode(inode.0))));
    }

    fn setattr(
        &self,
        request: &Request,
        inode: INodeNo,
        mode: Option<u32>,
        user: Option<u32>,
        group: Option<u32>,
        len: Option<u64>,
        _accessed: Option<TimeOrNow>,
        modified: Option<TimeOrNow>,
        _: Option<SystemTime>,
        _: Option<FileHandle>,
        _: Option<SystemTime>,
        _: Option<SystemTime>,
        _: Option<SystemTime>,
        _: Option<BsdFileFlags>,
        reply: ReplyAttr,
    ) {
        let inode = Inode(inode.0);
        let modified = modified.map(|time| match time {
            TimeOrNow::SpecificTime(time) => time_of(time),
            TimeOrNow::Now => self.shared.lock().virtual_time.unwrap_or_else(|| time_of(SystemTime::now())),
        });
        let changed = self.serve(Need::Access, |files| {
            len.map_or(Ok(()), |len| files.set_len(inode, len))?;
            files.set_attributes(inode, mode, modified)?;
            files.set_owner(inode, user, group)?;
            attributes(request, files, inode)
        });
        reply_with_attributes(reply, changed);
    }

    fn readlink(&self, _: &Request, inode: INodeNo, reply: ReplyData) {
        self.data(reply, Need::Nothing, |files| Ok(files.read_link(Inode(inode.0))?.as_bytes().into()));
    }

    fn mknod(&self, request: &Request, parent: INodeNo, name: &OsStr, mode: u32, _: u32, _: u32, reply: ReplyEntry) {
        self.entry(request, reply, Need::Space, |files| {
            let inode = files.create(Inode(parent.0), name, mode, "".as_ref())?;
            if request.uid() != 0 {
                files.set_owner(inode, Some(request.uid()), Some(request.gid()))?;
            }
            Ok(inode)
        });
    }

    fn mkdir(&self, request: &Request, parent: INodeNo, name: &OsStr, mode: u32, mask: u32, reply: ReplyEntry) {
        self.mknod(request, parent, name, mode | S_IFDIR, mask, 0, reply);
    }

    fn symlink(&self, request: &Request, parent: INodeNo, name: &OsStr, target: &Path, reply: ReplyEntry) {
        let create = |files: &mut Files| files.create(Inode(parent.0), name, S_IFLNK | 0o777, target.as_os_str());
        self.entry(request, reply, Need::Space, create);
    }

    fn link(&self, request: &Request, inode: INodeNo, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        let inode = Inode(inode.0);
        self.entry(request, reply, Need::Access, |files| files.link(inode, Inode(parent.0), name).map(|()| inode));
    }

    fn unlink(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        self.empty(reply, Need::Access, |files| files.remove(Inode(parent.0), name));
    }

    fn rmdir(&self, request: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        self.unlink(request, parent, name, reply);
    }

    fn rename(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        new_parent: INodeNo,
        new_name: &OsStr,
        flags: RenameFlags,
        reply: ReplyEmpty,
    ) {
        // The kernel has checked RENAME_NOREPLACE.
        let (from, to) = ((Inode(parent.0), name), (Inode(new_parent.0), new_name));
        self.empty(reply, Need::Access, |files| files.rename(from, to, flags.contains(RenameFlags::RENAME_EXCHANGE)));
    }

    fn open(&self, _: &Request, _: INodeNo, _: OpenFlags, reply: ReplyOpen) {
        let mut state = self.shared.lock();
        state.handles += 1;
        let handle = FileHandle(state.handles);
        drop(state);
        reply.opened(handle, FopenFlags::FOPEN_KEEP_CACHE);
    }

    fn read(
        &self,
        _: &Request,
        inode: INodeNo,
        _: FileHandle,
        at: u64,
        count: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        self.data(reply, Need::Access, |files| files.read(Inode(inode.0), at, count.into()));
    }

    fn write(
        &self,
        _: &Request,
        inode: INodeNo,
        _: FileHandle,
        at: u64,
        data: &[u8],
        _: WriteFlags,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        let inode = Inode(inode.0);
        self.shared.lock().writes += 1;
        match self.serve(Need::Space, |files| files.write(inode, at, data)) {
            Ok(()) => reply.written(data.len() as u32),
            Err(error) => reply.error(error.into()),
        }
    }

    fn fallocate(&self, _: &Request, inode: INodeNo, _: FileHandle, at: u64, count: u64, mode: i32, reply: ReplyEmpty) {
        let (inode, end) = (Inode(inode.0), at + count);
        self.empty(reply, Need::Space, |files| match mode {
            0 if files.attributes(inode)?.len < end => files.set_len(inode, end),
            0 | FALLOC_FL_KEEP_SIZE => Ok(()),
            _ => Err(Errno::EOPNOTSUPP.into()),
        });
    }

    fn fsync(&self, _: &Request, inode: INodeNo, handle: FileHandle, _only_data: bool, reply: ReplyEmpty) {
        // A reply that is dropped sends an error.
        let _ = self.syncs.send((Inode(inode.0), handle, reply));
    }

    fn fsyncdir(&self, request: &Request, inode: INodeNo, handle: FileHandle, only_data: bool, reply: ReplyEmpty) {
        self.fsync(request, inode, handle, only_data, reply);
    }

    fn readdir(&self, _: &Request, inode: INodeNo, _: FileHandle, after: u64, mut reply: ReplyDirectory) {
        let listed = self.serve(Need::Nothing, |files| {
            // The model's positions are above 2.
            let mut entries = vec![(1, OsStr::new("."), Inode(inode.0)), (2, OsStr::new(".."), Inode(inode.0))];
            let names = files.entries(Inode(inode.0))?.iter();
            entries.extend(names.map(|(name, entry)| (entry.position, name.as_os_str(), entry.inode)));
            entries.retain(|(position, ..)| *position > after);
            entries.sort_unstable();
            for (position, name, inode) in entries {
                let is_full = reply.add(INodeNo(inode.0), position, file_type(files.attributes(inode)?.mode), name);
                if is_full {
                    break;
                }
            }
            Ok(())
        });
        match listed {
            Ok(()) => reply.ok(),
            Err(error) => reply.error(error.into()),
        }
    }

    fn statfs(&self, _: &Request, _: INodeNo, reply: ReplyStatfs) {
        let Ok(real) = statvfs(&self.shared.folder.0) else { return reply.error(fuser::Errno::EIO) };
        let free = if self.shared.lock().failures.full { 0 } else { real.blocks_available() };
        let size = real.fragment_size() as u32;
        reply.statfs(real.blocks(), free, free, real.files(), real.files_free(), size, 255, size);
    }
}

fn reply_with_attributes(reply: ReplyAttr, attributes: io::Result<FileAttr>) {
    match attributes {
        Ok(attributes) => reply.attr(&TTL, &attributes),
        Err(error) => reply.error(error.into()),
    }
}

/// A file that root has created and not given away belongs to whoever asks: servers check that they own their data.
fn attributes(request: &Request, files: &Files, inode: Inode) -> io::Result<FileAttr> {
    let Attributes { mode, len, links, modified, owner: [user, group] } = files.attributes(inode)?;
    let time = UNIX_EPOCH + Duration::from_nanos(modified.0);
    Ok(FileAttr {
        ino: INodeNo(inode.0),
        size: len,
        blocks: len.div_ceil(512),
        atime: time,
        mtime: time,
        ctime: time,
        crtime: time,
        kind: file_type(mode),
        perm: (mode & !S_IFMT) as u16,
        nlink: links,
        uid: user.unwrap_or(request.uid()),
        gid: group.unwrap_or(request.gid()),
        rdev: 0,
        blksize: 4096,
        flags: 0,
    })
}

fn file_type(mode: u32) -> FileType {
    match mode & S_IFMT {
        S_IFDIR => FileType::Directory,
        S_IFLNK => FileType::Symlink,
        S_IFSOCK => FileType::Socket,
        S_IFIFO => FileType::NamedPipe,
        _ => FileType::RegularFile,
    }
}
