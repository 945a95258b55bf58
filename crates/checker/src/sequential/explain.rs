//! Reduces a contradiction to a witness with few operations.

use std::time::{Duration, Instant};

use super::decide::{Decision, decide, is_confirmed};
use super::parts::{Core, UntimedModel};
use super::program::Entry;
use crate::budget::Budget;
use crate::linearizability::explain::show::describe_entry;
use crate::minimize::needed_until;
use crate::recorded::HistoryModel;
use crate::report::{Kind, Witness, WitnessOperation};

/// Maximum number of steps per attempt. If a part of the history needs more, it is too hard to understand as a witness.
const STEPS_PER_TRY: u64 = 20_000;

/// Maximum number of operations that the explanation lists.
const MAX_LISTED: usize = 16;

/// Maximum time for a witness.
const LONGEST: Duration = Duration::from_secs(2);

/// An operation with its process and its object.
type Own<'a> = (u64, Entry<'a>, &'a UntimedModel<'a>);

// Not generic, because sorting is slow to compile.
fn sort_by_process(own: &mut [Own<'_>]) {
    own.sort_by_key(|(process, entry, _)| (*process, entry.invoked));
}

fn sort_by_invocation(own: &mut [Own<'_>]) {
    own.sort_by_key(|(_, entry, _)| entry.invoked);
}

/// Returns a witness with as few operations as the time allows. `None` if trying all orders finds a legal one, so that
/// there is no contradiction.
pub(super) fn witness<M: HistoryModel>(
    model: &M,
    parts: &[UntimedModel<'_>],
    mut positions: Vec<usize>,
    budget: &Budget,
) -> Option<Witness> {
    positions.sort_unstable();
    let latest = Instant::now() + LONGEST;
    let deadline = Some(budget.deadline.map_or(latest, |deadline| deadline.min(latest)));
    let a_try = Budget { deadline, steps: STEPS_PER_TRY, ..*budget };
    let core = Core::new(model, parts, &positions, &a_try);
    let contradicts = |positions: &[usize]| {
        let decision = core.part(positions, |called| decide(model, called, &a_try));
        matches!(decision, Some(Decision::Contradiction(_)))
    };
    // If this is false, the time must have run out.
    let is_contradiction = contradicts(&positions);
    if is_contradiction {
        positions = needed_until(positions, |rest| !rest.is_empty() && contradicts(rest), || a_try.is_late());
    }
    let is_minimal = is_contradiction && !a_try.is_late();
    let confirmed = if is_contradiction {
        core.part(&positions, |called| is_confirmed(model, called, &a_try)).flatten()
    } else {
        None
    };
    if confirmed == Some(false) {
        return None;
    }
    let all = parts.iter().flat_map(|part| part.called.iter().map(move |(process, entry)| (*process, *entry, part)));
    let mut own: Vec<Own<'_>> = all.filter(|(_, entry, _)| positions.binary_search(&entry.position).is_ok()).collect();
    sort_by_process(&mut own);
    let explanation = if own.len() > MAX_LISTED {
        format!("No order of these {} operations is legal and keeps the order of each process.", own.len())
    } else {
        format!(
            "No order of these operations is legal and keeps the order of each process: {}.",
            by_process(model, &own)
        )
    };
    sort_by_invocation(&mut own);
    let mut objects: Vec<String> = own.iter().map(|(_, entry, _)| model.object(entry.call).to_string()).collect();
    objects.sort_unstable();
    objects.dedup();
    let operation = |(_, entry, part): &Own<'_>| WitnessOperation {
        position: entry.position,
        text: describe_entry(model, &part.partition, entry),
    };
    Some(Witness {
        damage: None,
        kind: Kind::NotSequential,
        summary: Kind::NotSequential.meaning().into(),
        missing: None,
        object: objects.join(", "),
        operations: own.iter().map(operation).collect(),
        explanation,
        claims: Vec::new(),
        is_minimal,
        is_confirmed: confirmed == Some(true),
        prefix: None,
    })
}

/// Lists what each process did, in order. The operations must be sorted by process.
fn by_process<M: HistoryModel>(model: &M, operations: &[(u64, Entry<'_>, &UntimedModel<'_>)]) -> String {
    let processes = operations.chunk_by(|left, right| left.0 == right.0).map(|own| {
        let did = own.iter().map(|(_, entry, _)| model.describe(entry.call, entry.returned));
        let (_, first, part) = &own[0];
        format!("{} {}", part.partition.formatter.process_name(first.position), did.collect::<Vec<_>>().join(", then "))
    });
    processes.collect::<Vec<_>>().join("; ")
}
