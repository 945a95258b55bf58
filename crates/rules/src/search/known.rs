//! Findings that the user has set aside, so that they don't hide others.

use std::collections::BTreeSet;
use std::path::Path;

use rashomon_verdict::{Failure, Signature};
use serde::{Deserialize, Serialize};
use wildmatch::WildMatchPattern;

use crate::liveness::LATE_SUFFIX;
use crate::{Finding, FindingId, RunRecord};

/// Only `*` is special. Signatures have question marks, but no control characters.
type Pattern = WildMatchPattern<'*', '\0'>;

/// The findings that neither fail a search nor end it.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct KnownFindings {
    /// In the order of the file.
    pub blocks: Vec<KnownFinding>,
    /// The name of the tested system, which is part of each id. [`KnownFindings::for_test`] sets it.
    #[serde(skip)]
    system: String,
}

/// One `[[known]]` block.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct KnownFinding {
    /// The ids of a finding and of its symptoms.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ids: Vec<FindingId>,
    /// Instead of ids: a whole signature or cause, in which `*` stands for any text. Otherwise it is empty.
    pub signature: String,
    /// Whether a signature, or the id of one, only stands for failures without a cause. Otherwise it also covers those with one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub exact: bool,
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
    /// Whether this block is about one of the failures of a finding of this system, whatever its faults are.
    #[must_use]
    pub fn is_about(&self, system: &str, finding: &Finding) -> bool {
        finding.all_signatures().any(|signature| self.matches(system, signature, finding.cause.as_ref()))
    }

    fn matches(&self, system: &str, signature: &Signature, cause: Option<&Signature>) -> bool {
        let names_symptom = || self.names(system, signature) || self.names(system, &late_or_never(signature));
        self.names(system, cause.unwrap_or(signature))
            || (!self.exact && (names_symptom() || self.names_invariant_of(signature)))
    }

    /// `invariant NAME` stands for all failures of that invariant, whatever kind their signatures add.
    fn names_invariant_of(&self, signature: &Signature) -> bool {
        let is_whole_invariant = self.signature.starts_with("invariant ") && !self.signature.contains(": ");
        is_whole_invariant && signature.is_case_of(&Signature::new(self.signature.as_str()))
    }

    /// Whether it was written for this very failure, or its author has chosen to cover many with `*`.
    fn is_meant_for(&self, system: &str, signature: &Signature, cause: Option<&Signature>) -> bool {
        let is_precise = match cause {
            Some(cause) => self.names(system, cause),
            None => self.exact || !signature.has_optional_cause(),
        };
        self.matches(system, signature, cause)
            && (is_precise || self.has_wildcard(signature) || self.names_invariant_of(signature))
    }

    /// A signature may have a `*` of its own, as in `*p != NULL`.
    fn has_wildcard(&self, signature: &Signature) -> bool {
        self.signature.contains('*') && self.signature != signature.as_str()
    }

    fn names(&self, system: &str, name: &Signature) -> bool {
        if self.ids.is_empty() {
            return Pattern::new(&self.signature).matches(name.as_str());
        }
        self.ids.contains(&FindingId::new(system, name))
    }

    /// Its signature, or its first id.
    #[must_use]
    pub fn name(&self) -> String {
        self.ids.first().map_or_else(|| self.signature.clone(), ToString::to_string)
    }
}

/// The signature of a stall also covers the same stall if it ends late, as it covers each of its causes.
fn late_or_never(signature: &Signature) -> Signature {
    let never = signature.as_str().strip_suffix(LATE_SUFFIX).filter(|_| signature.is_about_liveness());
    never.map_or_else(|| signature.clone(), Signature::new)
}

impl KnownFindings {
    /// Blocks with ids only apply after [`KnownFindings::for_test`].
    #[must_use]
    pub fn new(blocks: Vec<KnownFinding>) -> Self {
        Self { blocks, system: String::new() }
    }

    /// The blocks that apply to the regression test of this system with this path, or to a search if there is no path.
    #[must_use]
    pub fn for_test(&self, system: &str, path: Option<&str>) -> Self {
        let applies = |known: &&KnownFinding| match (&known.test, path) {
            (Some(named), Some(path)) => Path::new(path).ends_with(named.trim_start_matches("./")),
            (named, path) => named.is_none() && path.is_none(),
        };
        Self { blocks: self.blocks.iter().filter(applies).cloned().collect(), system: system.into() }
    }

    /// The link of the first block that matches a failure before which these fault kinds took effect.
    #[must_use]
    pub fn link(&self, signature: &Signature, cause: Option<&Signature>, faults: &BTreeSet<String>) -> Option<&str> {
        let applies =
            |known: &&KnownFinding| known.faults.is_subset(faults) && known.matches(&self.system, signature, cause);
        Some(&self.blocks.iter().find(applies)?.link)
    }

    /// The same for a failure of this run.
    #[must_use]
    pub fn link_in(&self, failure: &Failure, run: &RunRecord) -> Option<&str> {
        self.link(&failure.signature, failure.cause.as_ref(), &failure.earlier_faults(&run.faults))
    }

    /// The signature by which alone a finding is known, if one of the `others` has it, too, but another cause. Nobody can tell then
    /// which of them the block was written for.
    #[must_use]
    pub fn ambiguous_signature<'a>(&self, finding: &'a Finding, others: &[&Finding]) -> Option<&'a Signature> {
        finding.known.as_ref()?;
        finding.all_signatures().find(|signature| {
            let is_meant = |known: &KnownFinding| known.is_meant_for(&self.system, signature, finding.cause.as_ref());
            let shares_it = |other: &&Finding| {
                let has_symptom = other.all_signatures().any(|own| late_or_never(own) == late_or_never(signature));
                other.identity() != finding.identity() && has_symptom
            };
            !self.blocks.iter().any(is_meant) && others.iter().any(shares_it)
        })
    }

    /// Why a search with such a signature is unknown.
    #[must_use]
    pub fn explain_ambiguous(signature: &Signature) -> String {
        format!("the known signature \"{signature}\" covers several causes: replace its block with one for each cause")
    }

    /// Whether the run has a failure that is not known.
    #[must_use]
    pub fn fails(&self, run: &RunRecord) -> bool {
        run.violations().iter().any(|failure| self.link_in(failure, run).is_none())
    }
}
