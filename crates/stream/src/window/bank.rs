//! A bank only needs the operations that show its accounts and its total.

use std::hash::BuildHasher;

use rashomon_checker::properties::AnomalyKind;
use rashomon_history::{Operation, Returned};
use rustc_hash::{FxBuildHasher, FxHashMap};

use super::Checkpoints;
use crate::checkpoint::{end, is_ok, is_void};
use crate::strategy::{Context, GiveUp};

/// With several reads, a wrong total stays in the minority.
const KEPT_PER_KIND: usize = 3;

pub(crate) struct Bank;

impl Checkpoints for Bank {
    fn forget(&mut self, recent: &mut Vec<Operation>, horizon: u64, _: bool, _: &mut Context) -> Result<(), GiveUp> {
        let mut counts = FxHashMap::default();
        recent.retain(|operation| {
            let (mut keys, mut is_kept) = (operation.call.keys(), end(operation) >= horizon);
            if let Some(Returned::Map(balances)) = operation.outcome.returned() {
                keys.extend(balances.iter().map(|(account, _)| account));
            }
            let accounts = operation.call.only_reads().then(|| FxBuildHasher.hash_one(&keys));
            for &key in keys.iter().filter(|_| !is_void(operation)) {
                let kind = (std::mem::discriminant(&operation.call), accounts, is_ok(operation));
                let count = counts.entry((key.clone(), kind)).or_insert(0);
                *count += 1;
                is_kept |= *count <= KEPT_PER_KIND;
            }
            is_kept
        });
        Ok(())
    }

    /// A later transfer may name the account.
    fn may_be_excused(&self, kind: AnomalyKind, _: &[Operation]) -> bool {
        matches!(kind, AnomalyKind::UnexpectedKey | AnomalyKind::MissingKey)
    }
}
