//! Where the model keeps the bytes of files.

use std::io;

use super::Inode;

/// Holds the current bytes of all regular files.
pub trait Storage {
    /// Fills the buffer. The range is inside the file.
    fn read(&self, inode: Inode, offset: u64, buffer: &mut [u8]) -> io::Result<()>;
    /// Writes all of the data. A gap before it reads as zeros.
    fn write(&mut self, inode: Inode, offset: u64, data: &[u8]) -> io::Result<()>;
    /// Truncates the file or extends it with zeros. Creates it if it does not exist.
    fn set_len(&mut self, inode: Inode, len: u64) -> io::Result<()>;
    /// Frees the space of a file that can't come back.
    fn remove(&mut self, inode: Inode);
}
