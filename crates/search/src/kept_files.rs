//! Which runs of a search keep their files. A seed repeats its run exactly, and one frequent failure would otherwise fill the disk.

use std::collections::HashMap;

use rashomon_plan::TestOptions;
use rashomon_rules::{KnownFindings, Rank};
use rashomon_verdict::{Signature, Verdict, VerdictFile};

/// How many runs keep their files in any case: of each finding, and of the unknown ones.
const EXAMPLES: usize = 3;

/// The runs that were kept so far.
#[derive(Default)]
pub(crate) struct KeptFiles {
    /// By identity, and by whether the finding is known.
    by_finding: HashMap<(Signature, bool), Examples>,
    unknown: usize,
    keeps_thin: bool,
}

struct Examples {
    runs: usize,
    first_seed: u64,
    smallest: Rank,
}

impl KeptFiles {
    /// Runs in which too little happened are only kept for a regression test: it has no command for a single run.
    pub(crate) fn new(options: &TestOptions) -> Self {
        Self { keeps_thin: options.regression_test.is_some(), ..Self::default() }
    }

    /// Adds a run, and returns whether it keeps its files. The first and the smallest run of each finding always do.
    pub(crate) fn add(&mut self, seed: u64, verdict: &VerdictFile, known: &KnownFindings) -> bool {
        if verdict.verdict == Verdict::Unknown && (self.keeps_thin || !verdict.shows_too_little()) {
            self.unknown += 1;
            return self.unknown <= EXAMPLES;
        }
        let mut is_kept = false;
        for (position, failure) in verdict.failures.iter().enumerate() {
            let rank = Rank::new(failure.identity(), &verdict.failures, verdict.statistics.operations.total, seed);
            let first = Examples { runs: 0, first_seed: seed, smallest: rank };
            let faults = failure.earlier_faults(&verdict.statistics.faults);
            let is_known = known.link(&failure.signature, failure.cause.as_ref(), &faults).is_some();
            let is_repeated =
                verdict.failures[..position].iter().any(|earlier| earlier.identity() == failure.identity());
            let examples = self.by_finding.entry((failure.identity().clone(), is_known)).or_insert(first);
            is_kept |= examples.runs < EXAMPLES || seed < examples.first_seed || rank < examples.smallest;
            examples.runs += usize::from(!is_repeated);
            examples.first_seed = examples.first_seed.min(seed);
            examples.smallest = examples.smallest.min(rank);
        }
        is_kept
    }
}
