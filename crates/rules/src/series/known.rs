//! Findings that the user has set aside, so that they don't hide others.

use rashomon_verdict::Signature;
use serde::{Deserialize, Serialize};
use wildmatch::WildMatchPattern;

use crate::RunRecord;

/// Only `*` is special. Signatures have question marks, but no control characters.
type Pattern = WildMatchPattern<'*', '\0'>;

/// The findings that neither fail a series nor end it.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct KnownFindings(pub Vec<KnownFinding>);

/// One `[[known]]` block.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct KnownFinding {
    /// The whole signature. `*` stands for any text.
    pub signature: String,
    /// Where the bug is tracked: a URL, or the name of a ticket.
    pub link: String,
}

impl KnownFinding {
    /// Whether this block is about the signature.
    #[must_use]
    pub fn matches(&self, signature: &Signature) -> bool {
        Pattern::new(&self.signature).matches(signature.as_str())
    }
}

impl KnownFindings {
    /// The link of the first block that matches.
    #[must_use]
    pub fn link(&self, signature: &Signature) -> Option<&str> {
        self.0.iter().find(|known| known.matches(signature)).map(|known| known.link.as_str())
    }

    /// Whether the run has a failure that is not known.
    #[must_use]
    pub fn fails(&self, run: &RunRecord) -> bool {
        run.violations().iter().any(|failure| self.link(&failure.signature).is_none())
    }
}
