//! What the requests at the end of a real run have shown about its nodes and keys, besides the history.

use rashomon_core::NodeId;
use rashomon_verdict::Verdict;
use serde::{Deserialize, Serialize};

use crate::CheckResult;

/// The state of a cluster that has recovered.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct FinalState {
    /// The nodes that got no final reads, because only the leader serves.
    pub rejecting_followers: Vec<NodeId>,
    /// The first final read on which the replicas did not come to agree.
    pub divergence: Option<Divergence>,
    /// Whether nodes returned different results for an operation of the user. Its model decides whether that matters.
    pub custom_results_differ: bool,
    /// The number of keys of which it is not known whether they accept writes again.
    pub unwritten_keys: usize,
    /// Why the requests may have reached data of earlier runs on hosts of the user.
    pub earlier_data: Option<String>,
}

impl FinalState {
    /// The summary of a violation that was made unknown.
    pub const EARLIER_DATA_SUMMARY: &str = "the hosts have a bug, or data of earlier runs";

    /// Makes the violations of checks that assume a new system unknown, if data of earlier runs may explain them.
    pub fn downgrade_if_earlier_data(&self, results: &mut [CheckResult]) {
        let Some(cause) = &self.earlier_data else { return };
        for result in results.iter_mut().filter(|result| result.checker.verdict == Verdict::Invalid) {
            result.checker.verdict = Verdict::Unknown;
            result.checker.reason = format!(
                "data of earlier runs on the hosts may explain this result ({}), because {cause}. Each run has new keys: \
                 use the key in every request, or run without --hosts",
                result.summary
            );
            result.summary = Self::EARLIER_DATA_SUMMARY.into();
            result.anomalies.clear();
        }
    }
}

/// Replicas that return different data after all faults and writes have ended.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Divergence {
    /// They may still converge, for this reason.
    Possible(String),
    /// They had enough time, and have stopped changing.
    Lasting {
        /// The final read as text: `read s0`.
        read: String,
        /// The nodes that are behind; empty if the results don't show which.
        nodes: Vec<String>,
        /// The headline of the violation.
        summary: String,
        /// How long the read was repeated, and its last results.
        explanation: String,
    },
}
