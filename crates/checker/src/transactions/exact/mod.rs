//! Decides whether a history satisfies a level. The result is an order of its transactions, or a proof that there is
//! none.
//!
//! `problem` has the relevant reads and writes, `edges` the fixed part of the order, and `guess` finds a first order.
//! `scan` runs the transactions in that order and finds what the `level` does not allow. Each violation becomes a
//! clause. From the clauses, `solver` derives what has to come first, until the order is correct or the clauses
//! contradict each other (`search`).

mod clause;
mod core;
mod edges;
mod guess;
mod level;
pub(crate) mod problem;
mod proof;
mod scan;
mod search;
mod solver;
mod topology;
mod visible;

pub(super) use self::core::{Core, core};

use super::certificate::{Event, TransactionCertificate};
use super::consistency::Consistency;
use super::history::{Step, TransactionHistory, TxnId};
use super::kind::Order;
use crate::budget::{Stopped, Watch};
use level::{Level, Nodes};
use problem::{Known, Problem};
use proof::Certify;
use search::{Found, search};

/// Searches for an order of these transactions that the level allows, until the time is up. The ids must be sorted, the
/// transactions must have taken effect, and each of their reads must be correct by itself.
///
/// Reads from other transactions are ignored. So if there is no order of these transactions, there is none of any
/// larger set.
pub(super) fn decide(
    known: Known<'_>,
    ids: &[TxnId],
    consistency: Consistency,
    watch: &mut Watch,
) -> Result<TransactionCertificate, Stopped> {
    let level = Level::of(consistency);
    let problem = Problem::new(known, ids, watch)?;
    let nodes = Nodes::new(ids.len(), level.has_snapshots());
    let certify = Certify { history: known.history, problem: &problem, nodes };
    Ok(match search(&problem, level, nodes, watch)? {
        Found::Order(order) => certify.order(&order),
        Found::Contradiction { solver, empty } => certify.contradiction(&solver, empty),
    })
}

/// Returns the transactions and those that they read from, sorted. They are often enough to prove a contradiction.
pub(super) fn with_sources(known: Known<'_>, mut ids: Vec<TxnId>) -> Vec<TxnId> {
    let Known { history, facts, versions } = known;
    let observed = |step: &Step| match step {
        Step::ReadValue(value) => facts.effective_writer(*value),
        step => versions.writer_until(*history.observed(step)?.last()?, facts).map(|(writer, _)| writer),
    };
    let sources: Vec<TxnId> = ids.iter().flat_map(|id| history.steps(*id)).filter_map(observed).collect();
    ids.extend(sources);
    ids.sort_unstable();
    ids.dedup();
    ids
}

/// The certificate for transactions that run one after the other.
pub(super) fn serial(positions: impl Iterator<Item = usize>, consistency: Consistency) -> TransactionCertificate {
    let snapshot: &[bool] = if Level::of(consistency).has_snapshots() { &[true, false] } else { &[false] };
    let events = |position| snapshot.iter().map(move |is_snapshot| Event { position, is_snapshot: *is_snapshot });
    TransactionCertificate::Order(positions.flat_map(events).collect())
}

/// The maximum memory that [`decide`] takes in bytes, unless the history needs a long search.
pub(super) fn memory_bytes(history: &TransactionHistory, consistency: Consistency) -> usize {
    const BYTES_A_STEP: usize = 180;
    const BYTES_A_NODE: usize = 150;
    let level = Level::of(consistency);
    let nodes = 1 + usize::from(level.has_snapshots()) + usize::from(level.given == Order::Realtime);
    history.all_steps() * BYTES_A_STEP + history.len() * nodes * BYTES_A_NODE
}
