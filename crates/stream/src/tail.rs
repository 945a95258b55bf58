//! Reads what another thread or process is still writing, like `tail -f`.

use std::io::{self, Read};
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Waits at the end of its source for more bytes, until the writer has ended.
pub struct Tail<R> {
    source: R,
    has_writer_ended: Box<dyn FnMut() -> bool + Send>,
    is_last_pass: bool,
}

impl<R: Read> Tail<R> {
    /// `source` returns 0 bytes when it has no more for now, as a file does.
    pub fn new(source: R, has_writer_ended: impl FnMut() -> bool + Send + 'static) -> Self {
        Self { source, has_writer_ended: Box::new(has_writer_ended), is_last_pass: false }
    }
}

impl<R: Read> Read for Tail<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let bytes = self.source.read(buffer)?;
            if bytes > 0 || buffer.is_empty() || self.is_last_pass {
                return Ok(bytes);
            }
            std::thread::sleep(POLL_INTERVAL);
            // The writer may have added its last bytes since the read, so one more pass follows.
            self.is_last_pass = (self.has_writer_ended)();
        }
    }
}
