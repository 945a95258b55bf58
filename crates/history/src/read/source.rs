//! Bytes that can be read several times. How the first line is to be read may only become clear in the last one.

use std::fs::File;
use std::io::{self, Cursor, Read, Seek};

use crate::read::budget::Meter;
use crate::read::input::Input;
use crate::read::{ReadBudget, ReadError, SAMPLE_BYTES};
use crate::segments::SegmentReader;

/// A reader that can start again.
pub(crate) trait Restart: Read {
    fn restart(&mut self) -> io::Result<()>;
}

impl Restart for File {
    fn restart(&mut self) -> io::Result<()> {
        self.rewind()
    }
}

impl Restart for SegmentReader {
    fn restart(&mut self) -> io::Result<()> {
        self.start_at(1);
        Ok(())
    }
}

impl Restart for Cursor<&[u8]> {
    fn restart(&mut self) -> io::Result<()> {
        self.rewind()
    }
}

/// Keeps what it read from a pipe, which can't seek.
pub(crate) struct Buffered<R> {
    pipe: R,
    kept: Cursor<Vec<u8>>,
}

impl<R> Buffered<R> {
    pub(crate) fn new(pipe: R) -> Self {
        Self { pipe, kept: Cursor::default() }
    }
}

impl<R: Read> Read for Buffered<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut bytes = self.kept.read(buffer)?;
        if bytes == 0 {
            bytes = self.pipe.read(buffer)?;
            io::Write::write_all(&mut self.kept, &buffer[..bytes])?;
        }
        Ok(bytes)
    }
}

impl<R: Read> Restart for Buffered<R> {
    fn restart(&mut self) -> io::Result<()> {
        self.kept.rewind()
    }
}

/// The bytes of a history, and one budget for all passes over them.
pub(crate) struct Source<'a> {
    bytes: &'a mut dyn Restart,
    meter: Meter,
}

impl<'a> Source<'a> {
    pub(crate) fn new(bytes: &'a mut dyn Restart, budget: ReadBudget) -> Self {
        Self { bytes, meter: Meter::new(budget) }
    }

    /// Starts a pass over the decompressed bytes.
    pub(crate) fn raw(&mut self) -> Result<Input<'_>, ReadError> {
        self.bytes.restart()?;
        let mut input = Input::new(&mut *self.bytes, self.meter)?;
        input.fill_to(SAMPLE_BYTES)?;
        Ok(input)
    }

    /// Starts a pass over the text of the history.
    pub(crate) fn text(&mut self) -> Result<Input<'_>, ReadError> {
        Ok(self.raw()?.into_text())
    }
}
