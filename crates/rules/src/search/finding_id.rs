//! The short name of a finding.

use std::fmt;
use std::str::FromStr;

use rashomon_verdict::Signature;
use serde::{Deserialize, Serialize};

const DIGITS: usize = 6;

/// Six hexadecimal digits, such as `3f9a1c`. A failure has the same id in every search and in every version of its system.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct FindingId(String);

/// A text is not an id.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{0:?} is not the id of a finding: use the {DIGITS} characters that the search has printed, such as 3f9a1c")]
pub struct InvalidFindingId(String);

impl FindingId {
    /// `system` is the name in its description, without a version. `identity` is the cause of a failure, or else its signature.
    #[must_use]
    pub fn new(system: &str, identity: &Signature) -> Self {
        let checksum = crc32fast::hash(format!("{system}\n{identity}").as_bytes());
        let mut digits = format!("{checksum:08x}");
        digits.truncate(DIGITS);
        Self(digits)
    }
}

impl FromStr for FindingId {
    type Err = InvalidFindingId;

    fn from_str(text: &str) -> Result<Self, InvalidFindingId> {
        let is_id = text.len() == DIGITS && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        if is_id { Ok(Self(text.to_ascii_lowercase())) } else { Err(InvalidFindingId(text.into())) }
    }
}

impl TryFrom<String> for FindingId {
    type Error = InvalidFindingId;

    fn try_from(text: String) -> Result<Self, InvalidFindingId> {
        text.parse()
    }
}

impl fmt::Display for FindingId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Users have these ids in their files of known findings.
    #[test]
    fn an_id_only_depends_on_the_system_and_the_signature() {
        let id = |system, signature| FindingId::new(system, &Signature::new(signature)).to_string();
        assert_eq!(id("etcd", "set: lost elements"), "61a68a");
        assert_ne!(id("redis", "set: lost elements"), "61a68a");
        assert_ne!(id("etcd", "crash: SIGSEGV"), "61a68a");
    }
}
