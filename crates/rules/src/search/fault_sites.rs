//! Where the faults of a search have hit, and what they have brought about.

use std::fmt;

use rashomon_nemesis::Site;
use rashomon_verdict::Situation;
use serde::{Deserialize, Serialize};

/// The summary names this many of the missed sites.
const MAX_EXAMPLES: usize = 4;

/// The sites that servers have reached in virtual time.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct FaultSites {
    /// A fault has begun while a node was stopped at each of these.
    pub hit: Vec<Site>,
    /// The others, the rarest first.
    pub missed: Vec<Site>,
}

/// How often the runs of a search have reached a situation.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SituationCount {
    /// It says what an attempt is.
    pub situation: Situation,
    /// The attempts that have succeeded.
    pub count: u64,
    /// All attempts.
    pub attempts: u64,
}

impl FaultSites {
    /// Whether no run has reached a site.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.hit.is_empty() && self.missed.is_empty()
    }

    /// How many were hit, with the rarest ones that were not.
    #[must_use]
    pub fn describe(&self) -> String {
        let all = self.hit.len() + self.missed.len();
        let mut text = format!("faults hit {} of {all}", self.hit.len());
        let is_call = |site: &&Site| matches!(site, Site::Call(_));
        let [hit_calls, missed_calls] = [&self.hit, &self.missed].map(|sites| sites.iter().filter(is_call).count());
        if hit_calls + missed_calls > 0 {
            text += &format!(", and {hit_calls} of the {} calls among them", hit_calls + missed_calls);
        }
        // In an application, they matter most.
        let mut missed = Vec::from_iter(&self.missed);
        missed.sort_by_key(|site| !is_call(site));
        let (examples, others) = missed.split_at(missed.len().min(MAX_EXAMPLES));
        if !examples.is_empty() {
            let quoted = Vec::from_iter(examples.iter().map(|site| format!("`{site}`")));
            text += &format!("; never: {}", quoted.join(", "));
        }
        if !others.is_empty() {
            text += &format!(", and {} more (see summary.json)", others.len());
        }
        text
    }
}

impl fmt::Display for SituationCount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} of {}", self.situation, self.count, self.attempts)
    }
}
