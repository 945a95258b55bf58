//! Findings that the user has set aside, so that they don't hide others.

use std::collections::BTreeSet;
use std::path::Path;

use rashomon_verdict::{Failure, Signature};
use serde::{Deserialize, Serialize};
use wildmatch::WildMatchPattern;

use crate::RunRecord;

/// Only `*` is special. Signatures have question marks, but no control characters.
type Pattern = WildMatchPattern<'*', '\0'>;

/// The findings that neither fail a series nor end it.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct KnownFindings(pub Vec<KnownFinding>);

/// One `[[known]]` block.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct KnownFinding {
    /// The whole signature. `*` stands for any text.
    pub signature: String,
    /// The fault kinds that the bug needs. If one of them did not precede a failure, that is a new finding.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub faults: BTreeSet<String>,
    /// The end of the path of a regression test. The block then applies only to that test, and otherwise to no test.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub test: Option<String>,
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
    /// The blocks that apply to the regression test with this path, or to a search if there is no path.
    #[must_use]
    pub fn for_test(&self, path: Option<&str>) -> Self {
        let applies = |known: &&KnownFinding| match (&known.test, path) {
            (Some(named), Some(path)) => Path::new(path).ends_with(named.trim_start_matches("./")),
            (named, path) => named.is_none() && path.is_none(),
        };
        Self(self.0.iter().filter(applies).cloned().collect())
    }

    /// The link of the first block that matches a failure before which these fault kinds took effect.
    #[must_use]
    pub fn link(&self, signature: &Signature, faults: &BTreeSet<String>) -> Option<&str> {
        let known = self.0.iter().find(|known| known.faults.is_subset(faults) && known.matches(signature))?;
        Some(&known.link)
    }

    /// The same for a failure of this run.
    #[must_use]
    pub fn link_in(&self, failure: &Failure, run: &RunRecord) -> Option<&str> {
        self.link(&failure.signature, &failure.earlier_faults(&run.faults))
    }

    /// Whether the run has a failure that is not known.
    #[must_use]
    pub fn fails(&self, run: &RunRecord) -> bool {
        run.violations().iter().any(|failure| self.link_in(failure, run).is_none())
    }
}
