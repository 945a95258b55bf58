//! What a run did not test, in a form that a series of runs can add up.

use serde::{Deserialize, Serialize};

/// Something that a run did not test.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Gap {
    /// Which runs of a series must have it, so that the series has it.
    pub scope: GapScope,
    /// The same in all runs with this gap.
    pub name: String,
    /// One sentence, with the numbers of this run.
    pub text: String,
}

/// Which runs of a series must have a gap, so that the series has it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum GapScope {
    /// One is enough: further runs don't make up for it.
    AnyRun,
    /// All of them.
    AllRuns,
    /// All in which a fault of this kind took effect.
    RunsWith(String),
    /// All of them. The name is a kind of fault that was not injected, and one sentence lists all of these.
    MissingFault,
    /// It only says that one run was short or unlucky.
    ThisRun,
}

impl Gap {
    /// The name of the gap of a simulated run that has stopped at a violation inside of a server.
    pub const UNCHECKED_HISTORY: &str = "unchecked history";

    /// A gap whose text is the same in all runs.
    #[must_use]
    pub fn new(scope: GapScope, text: impl Into<String>) -> Self {
        let text = text.into();
        Self { scope, name: text.clone(), text }
    }

    /// A gap whose text differs from run to run.
    #[must_use]
    pub fn named(scope: GapScope, name: &str, text: impl Into<String>) -> Self {
        Self { scope, name: name.into(), text: text.into() }
    }

    /// The sentences for these gaps, in the same order. The missing faults come last.
    #[must_use]
    pub fn sentences(gaps: Vec<Self>) -> Vec<String> {
        let (faults, others): (Vec<_>, Vec<_>) = gaps.into_iter().partition(|gap| gap.scope == GapScope::MissingFault);
        let mut sentences = Vec::from_iter(others.into_iter().map(|gap| gap.text));
        if !faults.is_empty() {
            let names = Vec::from_iter(faults.into_iter().map(|gap| gap.text));
            sentences.push(format!("these faults were not injected: {}", names.join(", ")));
        }
        sentences
    }
}
