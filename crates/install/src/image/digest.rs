//! The SHA-256 digests by which the parts of an image refer to each other.

use std::fmt;
use std::io::{self, Read};

use ring::digest::{Context, SHA256};
use serde::Deserialize;

/// It is written as `sha256:` and 64 hexadecimal digits, so it is safe as a file name.
#[derive(Clone, PartialEq, Eq, Debug, Deserialize)]
#[serde(try_from = "String")]
pub struct Digest(String);

impl Digest {
    pub(super) fn of(bytes: &[u8]) -> Self {
        ring::digest::digest(&SHA256, bytes).into()
    }

    /// The digits without `sha256:`.
    #[must_use]
    pub fn hex(&self) -> &str {
        &self.0
    }
}

impl From<ring::digest::Digest> for Digest {
    fn from(digest: ring::digest::Digest) -> Self {
        Self(digest.as_ref().iter().map(|byte| format!("{byte:02x}")).collect())
    }
}

impl TryFrom<String> for Digest {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        match text.strip_prefix("sha256:") {
            Some(hex) if hex.len() == 64 && hex.bytes().all(|digit| digit.is_ascii_hexdigit()) => Ok(Self(hex.into())),
            _ => Err(format!("{text:?} is not a SHA-256 digest")),
        }
    }
}

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "sha256:{}", self.0)
    }
}

/// Computes the digest of what is read.
pub(super) struct Hashing<R>(R, Context);

impl<R: Read> Hashing<R> {
    pub(super) fn new(reader: R) -> Self {
        Self(reader, Context::new(&SHA256))
    }

    /// Reads the rest, too.
    pub(super) fn finish(mut self) -> io::Result<Digest> {
        io::copy(&mut self, &mut io::sink())?;
        Ok(self.1.finish().into())
    }
}

impl<R: Read> Read for Hashing<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.0.read(buffer)?;
        self.1.update(&buffer[..count]);
        Ok(count)
    }
}
