//! The output of a child process.

use std::fs::File;
use std::io::{self, Read, Seek};

use nix::sys::memfd::{MFdFlags, memfd_create};

/// A file in memory. Unlike a pipe it needs no reader, and it is complete even if the disk is full.
pub struct CapturedOutput(File);

impl CapturedOutput {
    /// An empty file.
    pub fn new() -> io::Result<Self> {
        Ok(Self(memfd_create("output", MFdFlags::MFD_CLOEXEC)?.into()))
    }

    /// The file for the standard output or the standard error of the child.
    pub fn writer(&self) -> io::Result<File> {
        self.0.try_clone()
    }

    /// All that the child has written, without white space at its ends.
    pub fn read(mut self) -> String {
        let mut bytes = Vec::new();
        // What was read before an error is still useful.
        let _ = self.0.rewind().and_then(|()| self.0.read_to_end(&mut bytes));
        String::from_utf8_lossy(&bytes).trim().to_owned()
    }
}
