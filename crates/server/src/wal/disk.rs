//! The interface between the log and its disk.

use std::fmt;
use std::path::PathBuf;

use super::WalError;

/// A folder that only this log uses, with all operations that the log needs. Each change is one step: a crash happens
/// between two steps, or within one.
///
/// Bytes are durable after [`Disk::sync`], names after [`Disk::sync_folder`]. Until then a power loss may undo any part
/// of them, in any order. Every error is a [`WalError::Io`] that names the file.
pub trait Disk: fmt::Debug {
    /// A file that is open for writing.
    type File: fmt::Debug;

    /// The path of a file, for messages.
    fn path(&self, name: &str) -> PathBuf;

    /// The names of all files, in order.
    ///
    /// # Errors
    /// If the disk fails.
    fn names(&self) -> Result<Vec<String>, WalError>;

    /// All bytes of a file.
    ///
    /// # Errors
    /// If the disk fails.
    fn read(&self, name: &str) -> Result<Vec<u8>, WalError>;

    /// Opens an existing file.
    ///
    /// # Errors
    /// If the disk fails.
    fn open(&mut self, name: &str) -> Result<Self::File, WalError>;

    /// Creates an empty file, and replaces an existing one.
    ///
    /// # Errors
    /// If the disk fails.
    fn create(&mut self, name: &str) -> Result<Self::File, WalError>;

    /// Gives the file at least this many bytes. New bytes are zero.
    ///
    /// # Errors
    /// If the disk fails or is full.
    fn allocate(&mut self, file: &Self::File, name: &str, bytes: u64) -> Result<(), WalError>;

    /// Gives the file exactly this many bytes.
    ///
    /// # Errors
    /// If the disk fails.
    fn truncate(&mut self, file: &Self::File, name: &str, bytes: u64) -> Result<(), WalError>;

    /// Writes bytes to the file.
    ///
    /// # Errors
    /// If the disk fails or is full.
    fn write(&mut self, file: &Self::File, name: &str, bytes: &[u8], offset: u64) -> Result<(), WalError>;

    /// Makes the file's bytes durable.
    ///
    /// # Errors
    /// If the disk fails. It is unknown then which bytes are durable, and another sync would not help.
    fn sync(&mut self, file: &Self::File, name: &str) -> Result<(), WalError>;

    /// Renames a file, and replaces an existing one.
    ///
    /// # Errors
    /// If the disk fails.
    fn rename(&mut self, from: &str, to: &str) -> Result<(), WalError>;

    /// Makes creations, renames and removals durable.
    ///
    /// # Errors
    /// If the disk fails.
    fn sync_folder(&mut self) -> Result<(), WalError>;

    /// Removes a file.
    ///
    /// # Errors
    /// If the disk fails.
    fn remove(&mut self, name: &str) -> Result<(), WalError>;

    /// A number that no earlier segment had.
    fn salt(&mut self) -> u64;

    /// Whether the log leaves out the end marks in `newest-segment`. A simulated disk does: the simulation never
    /// restores older copies of files, and one more write in each batch would change the run of every seed.
    fn skips_end_marks(&self) -> bool {
        false
    }
}
