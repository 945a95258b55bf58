//! All failures with the same cause.

use std::collections::BTreeSet;

use rashomon_verdict::{Failure, Signature};
use serde::{Deserialize, Serialize};

use crate::{KnownFindings, RunRecord};

/// All failures with the same cause. If that is not known, they have the same signature.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Finding {
    /// The property and the kind of anomaly, or the message and the top frames of a crash. It is that of the smallest run.
    pub signature: Signature,
    /// See [`Failure::cause`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<Signature>,
    /// The signatures with which that cause has shown. Empty without a cause.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub signatures: BTreeSet<Signature>,
    /// What happened in the smallest run, in one sentence.
    pub description: String,
    /// The number of runs with this failure.
    pub runs: u64,
    /// The kinds of faults that took effect before the failure in all of them.
    pub common_faults: BTreeSet<String>,
    /// The smallest combinations of fault kinds with which it occurred.
    #[serde(default)]
    pub fault_sets: FaultSets,
    /// The [settings](RunRecord::settings) that all of them had.
    pub common_settings: BTreeSet<String>,
    /// The run with the fewest operations. Runs whose report is about this failure take precedence.
    pub smallest: RunRecord,
    /// The link with which the user has marked it as known.
    pub known: Option<String>,
}

/// The fault kinds of several runs, without the sets that include another one.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct FaultSets(pub BTreeSet<BTreeSet<String>>);

impl FaultSets {
    /// One set, with the kinds that took effect before the failure.
    #[must_use]
    pub fn before(failure: &Failure, run: &RunRecord) -> Self {
        Self([failure.earlier_faults(&run.faults)].into())
    }

    /// The result does not depend on the order of the runs.
    pub fn merge(&mut self, other: Self) {
        for set in other.0 {
            if !self.0.iter().any(|smaller| smaller.is_subset(&set)) {
                self.0.retain(|larger| !set.is_subset(larger));
                self.0.insert(set);
            }
        }
    }
}

/// The order in which runs are suited to show a failure. It does not depend on the order in which they end.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Rank {
    /// A report explains the first failure of its run.
    is_secondary: bool,
    operations: u64,
    seed: u64,
}

impl Rank {
    /// The rank of a run with these `failures` for the finding with this [identity](Failure::identity). Lower is better.
    #[must_use]
    pub fn new(identity: &Signature, failures: &[Failure], operations: u64, seed: u64) -> Self {
        Self { is_secondary: failures.first().is_some_and(|first| first.identity() != identity), operations, seed }
    }
}

impl Finding {
    pub(crate) fn of_run(failure: Failure, run: &RunRecord, known: &KnownFindings) -> Self {
        let known = known.link_in(&failure, run).map(Into::into);
        Self {
            common_faults: failure.earlier_faults(&run.faults),
            fault_sets: FaultSets::before(&failure, run),
            signatures: failure.cause.iter().map(|_| failure.signature.clone()).collect(),
            signature: failure.signature,
            cause: failure.cause,
            description: failure.description,
            runs: 1,
            common_settings: run.settings.clone(),
            smallest: run.clone(),
            known,
        }
    }

    /// See [`Failure::identity`].
    #[must_use]
    pub fn identity(&self) -> &Signature {
        self.cause.as_ref().unwrap_or(&self.signature)
    }

    /// The signatures of its failures, the main one first.
    pub fn all_signatures(&self) -> impl Iterator<Item = &Signature> {
        std::iter::once(&self.signature).chain(self.signatures.iter().filter(|other| **other != self.signature))
    }

    /// A cause can be known in the runs with some fault, and new in the others. Those are two findings.
    #[must_use]
    pub fn is_same(&self, other: &Self) -> bool {
        self.identity() == other.identity() && self.known == other.known
    }

    /// Adds other runs with the [same](Self::is_same) finding.
    pub fn merge(&mut self, other: Self) {
        self.runs += other.runs;
        self.common_faults.retain(|kind| other.common_faults.contains(kind));
        self.common_settings.retain(|setting| other.common_settings.contains(setting));
        if other.rank() < self.rank() {
            self.signature = other.signature;
            self.cause = other.cause;
            self.description = other.description;
            self.smallest = other.smallest;
        }
        self.signatures.extend(other.signatures);
        self.fault_sets.merge(other.fault_sets);
    }

    fn rank(&self) -> Rank {
        let run = &self.smallest;
        Rank::new(self.identity(), &run.failures, run.operations.total, run.seed)
    }

    /// What its runs have in common, for people: `faults power; appendfsync=no, nodes=1`.
    #[must_use]
    pub fn in_common(&self) -> String {
        let list = |names: &BTreeSet<String>| Vec::from_iter(names.iter().map(String::as_str)).join(", ");
        let faults = match self.common_faults.len() {
            0 => "no particular fault".to_owned(),
            1 => format!("fault {}", list(&self.common_faults)),
            _ => format!("faults {}", list(&self.common_faults)),
        };
        if self.common_settings.is_empty() { faults } else { format!("{faults}; {}", list(&self.common_settings)) }
    }
}
