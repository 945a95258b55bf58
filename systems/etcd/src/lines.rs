//! A response of the gateway that does not end: one message in each line.

use reqwest::Response;
use serde::de::DeserializeOwned;
use tokio::time::{Instant, timeout_at};

use crate::gateway::{check_size, classify, malformed};
use crate::outcome::RequestError;
use crate::wire::StreamMessage;

/// An open response, and the beginning of its next line.
pub(crate) struct Lines {
    response: Response,
    partial: Vec<u8>,
    /// The length of the beginning of `partial` without a line break.
    searched: usize,
}

impl Lines {
    pub(crate) fn new(response: Response) -> Self {
        Self { response, partial: Vec::new(), searched: 0 }
    }

    /// The next line. If it is not complete in time, its beginning is kept.
    pub(crate) async fn next<T: DeserializeOwned>(&mut self, until: Instant) -> Result<T, RequestError> {
        loop {
            // A stream that always has more would never let the timeout below take effect.
            if Instant::now() >= until {
                return Err(RequestError::Timeout);
            }
            if let Some(end) = self.partial[self.searched..].iter().position(|byte| *byte == b'\n') {
                let line: Vec<u8> = self.partial.drain(..=self.searched + end).collect();
                self.searched = 0;
                if line.trim_ascii().is_empty() {
                    continue;
                }
                return serde_json::from_slice::<StreamMessage<T>>(&line)
                    .map(|line| line.result)
                    .map_err(|_| malformed(&line));
            }
            self.searched = self.partial.len();
            check_size(&self.partial)?;
            match timeout_at(until, self.response.chunk()).await.map_err(|_| RequestError::Timeout)? {
                Ok(Some(chunk)) => self.partial.extend_from_slice(&chunk),
                Ok(None) => return Err(RequestError::Broken("the stream ended".into())),
                Err(error) => return Err(classify(error)),
            }
        }
    }
}
