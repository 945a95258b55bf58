//! Stores the bytes of each file in a folder of the machine, under the number of its inode.

use std::fs::{self, File, OpenOptions, Permissions};
use std::io;
use std::os::unix::fs::{FileExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use nix::libc::{S_IFDIR, S_IFLNK, S_IFMT, S_IFREG, S_IRUSR, S_IRWXG, S_IRWXO, S_IRWXU};

use crate::model::{FileSystem, Inode, Storage};

/// Without the set-user-ID, set-group-ID and sticky bits.
const EXPORTED_PERMISSIONS: u32 = S_IRWXU | S_IRWXG | S_IRWXO;

/// It keeps no file open: threads with different tables of file descriptors use it.
#[derive(Clone, Debug)]
pub(crate) struct Folder {
    pub(crate) root: PathBuf,
}

impl Folder {
    pub(crate) fn open(&self, inode: Inode) -> io::Result<File> {
        OpenOptions::new().read(true).write(true).open(self.path(inode))
    }

    /// Gives all files their names below `target`, and removes this folder. Sockets and pipes are left out.
    pub(crate) fn export(&self, files: &FileSystem<Self>, target: &Path) -> io::Result<()> {
        let mut directories = vec![(Inode::ROOT, target.to_owned())];
        while let Some((directory, path)) = directories.pop() {
            for (name, entry) in files.entries(directory)? {
                let path = path.join(name);
                let mode = files.attributes(entry.inode)?.mode;
                let permissions = mode & EXPORTED_PERMISSIONS;
                // The owner must be able to read and delete results.
                match mode & S_IFMT {
                    S_IFREG => {
                        fs::hard_link(self.path(entry.inode), &path)?;
                        fs::set_permissions(&path, Permissions::from_mode(permissions | S_IRUSR))?;
                    }
                    S_IFLNK => symlink(files.read_link(entry.inode)?, &path)?,
                    S_IFDIR => {
                        fs::create_dir(&path)?;
                        fs::set_permissions(&path, Permissions::from_mode(permissions | S_IRWXU))?;
                        directories.push((entry.inode, path));
                    }
                    _ => {}
                }
            }
        }
        fs::remove_dir_all(&self.root)
    }

    fn path(&self, inode: Inode) -> PathBuf {
        self.root.join(inode.0.to_string())
    }
}

impl Storage for Folder {
    fn read(&self, inode: Inode, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        self.open(inode)?.read_exact_at(buffer, offset)
    }

    fn write(&mut self, inode: Inode, offset: u64, data: &[u8]) -> io::Result<()> {
        self.open(inode)?.write_all_at(data, offset)
    }

    fn set_len(&mut self, inode: Inode, len: u64) -> io::Result<()> {
        OpenOptions::new().write(true).create(true).truncate(false).open(self.path(inode))?.set_len(len)
    }

    fn remove(&mut self, inode: Inode) {
        // Directories have no file.
        let _ = fs::remove_file(self.path(inode));
    }
}
