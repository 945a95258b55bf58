//! Reduces a contradiction to a few transactions.

use super::decide;
use super::problem::Known;
use crate::budget::Watch;
use crate::transactions::certificate::{LinkReason, ProofReason, ProofStep, TransactionCertificate};
use crate::transactions::consistency::Consistency;
use crate::transactions::history::TxnId;

/// Transactions that contradict each other, whatever the other transactions did.
pub(crate) struct Core {
    /// The steps that lead to the contradiction.
    pub(in crate::transactions) steps: Vec<ProofStep>,
    /// The levels that these transactions alone violate.
    pub(in crate::transactions) broken: Vec<Consistency>,
}

/// Removes transactions as long as the contradiction remains and the time is not up.
pub(in crate::transactions) fn core(
    known: Known<'_>,
    consistency: Consistency,
    steps: &[ProofStep],
    watch: &mut Watch,
) -> Core {
    let ids = |steps: &[ProofStep]| {
        let mut positions = transactions(steps);
        positions.sort_unstable();
        let is_in = |id: &TxnId| positions.binary_search(&known.history.transaction(*id).position).is_ok();
        known.history.ids().filter(is_in).collect::<Vec<TxnId>>()
    };
    let mut contradiction = |ids: &[TxnId], consistency| match decide(known, ids, consistency, watch) {
        Ok(TransactionCertificate::Contradiction(steps)) => Some(steps),
        Ok(_) | Err(_) => None,
    };
    let mut core = Core { steps: steps.to_vec(), broken: Vec::new() };
    let mut kept = ids(steps);
    let mut index = kept.len();
    while index > 0 {
        index -= 1;
        let mut fewer = kept.clone();
        fewer.remove(index);
        if let Some(steps) = contradiction(&fewer, consistency) {
            kept = ids(&steps);
            core.steps = steps;
            index = index.min(kept.len());
        }
    }
    let is_broken = |level: &Consistency| consistency == *level || contradiction(&kept, *level).is_some();
    core.broken = Consistency::ALL.into_iter().filter(is_broken).collect();
    core
}

/// The positions of the transactions that occur in the steps.
fn transactions(steps: &[ProofStep]) -> Vec<usize> {
    let mut found = Vec::new();
    for step in steps {
        let links = match &step.reason {
            ProofReason::Overwritten { reader, source, other, path, .. } => {
                found.extend([*reader, *other]);
                found.extend(source);
                path
            }
            ProofReason::Conflict { one, other, .. } => {
                found.extend([*one, *other]);
                continue;
            }
            ProofReason::Cycle(links) => links,
            ProofReason::Derived(_) => continue,
        };
        for link in links {
            found.extend([link.earlier.position, link.later.position]);
            if let LinkReason::Overtaken { source, .. } = link.because {
                found.push(source);
            }
        }
    }
    found
}
