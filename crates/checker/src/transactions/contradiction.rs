//! Explains why no order is consistent with the reads, by a cycle of transactions with a reason for each edge.

use rashomon_history::Key;
use rustc_hash::FxHashMap;

use super::certificate::{LinkReason, Precedes, ProofLink, ProofReason, ProofStep};
use super::exact::Core;
use super::explain::{Explainer, Pair};
use super::history::TxnId;
use super::kind::AnomalyKind;
use super::report::{Cycle, CycleEdge, EdgeKind, TransactionAnomaly};

/// Why one transaction comes before another.
#[derive(Clone)]
enum Reason {
    /// The history shows it directly.
    Known(EdgeKind),
    /// The reader read what the later transaction wrote, although the earlier one is visible to the reader and also
    /// wrote the key.
    Overwritten { reader: usize, key: Key },
    /// The earlier transaction read the key before the later one wrote it.
    Missed { key: Key },
    /// Both transactions write the key, and the later one can't have committed first.
    Conflict { key: Key },
}

#[derive(Clone)]
struct Edge {
    /// Positions in the history.
    from: usize,
    to: usize,
    reason: Reason,
}

impl Explainer<'_> {
    /// Explains the contradiction between these transactions.
    pub(super) fn contradiction(&self, core: &Core) -> TransactionAnomaly {
        let proof = Proof::new(&core.steps);
        let mut positions: Vec<usize> =
            proof.links().flat_map(|link| [link.earlier.position, link.later.position]).collect();
        positions.sort_unstable();
        positions.dedup();
        let ids = self.history.ids().filter_map(|id| {
            let position = self.history.transaction(id).position;
            positions.binary_search(&position).is_ok().then_some((position, id))
        });
        let ids: FxHashMap<usize, TxnId> = ids.collect();
        let ring = proof.ring().unwrap_or_default();
        let index = |position: usize| ring.iter().position(|edge| edge.from == position);
        let name = |position: usize| match index(position) {
            Some(index) => format!("T{}", index + 1),
            None => self.describer.process_name(ids[&position]),
        };
        let edges: Vec<CycleEdge> = (0..ring.len())
            .map(|from| {
                let to = (from + 1) % ring.len();
                self.reason(&ring[from], &ids, &name, (from, to))
            })
            .collect();
        let explanation = if edges.is_empty() {
            format!(
                "no order of these {} transactions explains what they read: each possible order of their writes leads to a \
                 contradiction.",
                ids.len()
            )
        } else {
            let sentence = |edge: &CycleEdge| format!("T{} < T{}, because {}", edge.from + 1, edge.to + 1, edge.reason);
            format!("{}: a contradiction.", edges.iter().map(sentence).collect::<Vec<_>>().join(". "))
        };
        let transactions = ring.iter().map(|edge| self.describer.operation(ids[&edge.from])).collect();
        let operations = positions.iter().map(|position| self.describer.operation(ids[position])).collect();
        TransactionAnomaly {
            phantom: None,
            kind: AnomalyKind::NoOrder,
            is_forbidden: true,
            key: None,
            operations,
            explanation,
            claims: Vec::new(),
            cycle: (!edges.is_empty()).then_some(Cycle { transactions, edges }),
        }
    }

    fn reason(
        &self,
        edge: &Edge,
        ids: &FxHashMap<usize, TxnId>,
        name: &dyn Fn(usize) -> String,
        (from, to): (usize, usize),
    ) -> CycleEdge {
        let earlier = name(edge.from);
        let later = name(edge.to);
        let observed = |reader: usize, key: &Key| {
            let steps = self.history.steps(ids[&reader]);
            let read =
                steps.iter().find(|step| step.is_read() && self.history.name(self.history.key_of(**step)) == key);
            read.map_or_else(|| "a value".into(), |read| self.describer.observed(read))
        };
        let (kind, key, reason) = match &edge.reason {
            Reason::Known(kind) => {
                let pair = Pair { from: ids[&edge.from], to: ids[&edge.to], earlier: &earlier, later: &later };
                let (kind, key, reason) = self.edge(pair, *kind);
                (kind, key.map(|key| self.describer.key(key)), reason)
            }
            Reason::Overwritten { reader, key } => {
                let reader_name = name(*reader);
                let value = observed(*reader, key);
                let reason = format!(
                    "{reader_name} read {value} from {key}, which {later} wrote, although {earlier} had written {key} \
                     before {reader_name} read it"
                );
                (EdgeKind::Ww, Some(key.to_string()), reason)
            }
            Reason::Missed { key } => {
                let value = observed(edge.from, key);
                (
                    EdgeKind::Rw,
                    Some(key.to_string()),
                    format!("{earlier} read {value} from {key}, which {later} replaced"),
                )
            }
            Reason::Conflict { key } => {
                let reason = format!("both wrote {key}, and {later} can't have committed first");
                (EdgeKind::Ww, Some(key.to_string()), reason)
            }
        };
        CycleEdge { from, to, kind, key, reason }
    }
}

struct Proof<'a> {
    steps: &'a [ProofStep],
    /// For each statement that a step proves by itself, the index of the step.
    known: FxHashMap<Precedes, usize>,
}

impl<'a> Proof<'a> {
    fn new(steps: &'a [ProofStep]) -> Self {
        let known = steps.iter().enumerate().filter_map(|(index, step)| match &step.statements[..] {
            [statement] => Some((*statement, index)),
            _ => None,
        });
        Self { steps, known: known.collect() }
    }

    fn links(&self) -> impl Iterator<Item = &'a ProofLink> {
        self.steps.iter().flat_map(|step| match &step.reason {
            ProofReason::Overwritten { path, .. } => &path[..],
            ProofReason::Cycle(links) => links,
            ProofReason::Conflict { .. } | ProofReason::Derived(_) => &[],
        })
    }

    /// The cycle that the steps lead to, if the proof needs no case distinction.
    fn ring(&self) -> Option<Vec<Edge>> {
        let mut walk = Vec::new();
        match &self.reason_of(self.steps.len() - 1).reason {
            ProofReason::Cycle(links) => links.iter().try_for_each(|link| self.expand(link, &mut walk))?,
            ProofReason::Overwritten { reader, key, other, path, .. } => {
                walk.push(Edge { from: *reader, to: *other, reason: Reason::Missed { key: key.clone() } });
                path.iter().try_for_each(|link| self.expand(link, &mut walk))?;
            }
            ProofReason::Conflict { .. } | ProofReason::Derived(_) => return None,
        }
        Some(simple(walk)).filter(|ring| ring.len() > 1)
    }

    /// The step itself, if it has a reason of its own; otherwise the last step that it follows from.
    fn reason_of(&self, step: usize) -> &'a ProofStep {
        match &self.steps[step].reason {
            ProofReason::Derived(from) => from.last().map_or(&self.steps[step], |last| &self.steps[*last]),
            _ => &self.steps[step],
        }
    }

    /// Adds the edges that a link represents.
    fn expand(&self, link: &ProofLink, walk: &mut Vec<Edge>) -> Option<()> {
        let from = link.earlier.position;
        let to = link.later.position;
        let kind = match link.because {
            LinkReason::Snapshot => return Some(()),
            LinkReason::Read(_) => EdgeKind::Wr,
            LinkReason::Appended(_) => EdgeKind::Ww,
            LinkReason::Replaced(_) | LinkReason::Overtaken { .. } => EdgeKind::Rw,
            LinkReason::Process => EdgeKind::Process,
            LinkReason::Realtime => EdgeKind::Realtime,
            LinkReason::Assumed => return self.derived(Precedes { earlier: link.earlier, later: link.later }, walk),
        };
        walk.push(Edge { from, to, reason: Reason::Known(kind) });
        Some(())
    }

    /// Adds the edges from which it follows that one event comes before another.
    fn derived(&self, statement: Precedes, walk: &mut Vec<Edge>) -> Option<()> {
        let from = statement.earlier.position;
        let to = statement.later.position;
        let reason = match &self.reason_of(*self.known.get(&statement)?).reason {
            ProofReason::Cycle(links) => {
                // The opposite statement closes a cycle: the rest of the cycle leads from the earlier event to the
                // later one.
                let is_opposite = |link: &ProofLink| {
                    link.because == LinkReason::Assumed
                        && (link.earlier, link.later) == (statement.later, statement.earlier)
                };
                let opposite = links.iter().position(is_opposite)?;
                let (before, after) = links.split_at(opposite);
                return after[1..].iter().chain(before).try_for_each(|link| self.expand(link, walk));
            }
            ProofReason::Overwritten { reader, key, source, other, .. } => {
                if *source == Some(to) && *other == from {
                    Reason::Overwritten { reader: *reader, key: key.clone() }
                } else {
                    Reason::Missed { key: key.clone() }
                }
            }
            ProofReason::Conflict { key, .. } => Reason::Conflict { key: key.clone() },
            ProofReason::Derived(_) => return None,
        };
        walk.push(Edge { from, to, reason });
        Some(())
    }
}

/// Reduces a closed walk to the first part that visits no transaction twice.
fn simple(walk: Vec<Edge>) -> Vec<Edge> {
    let mut open: Vec<Edge> = Vec::new();
    for edge in walk.into_iter().filter(|edge| edge.from != edge.to) {
        let to = edge.to;
        open.push(edge);
        if let Some(begin) = open.iter().position(|edge| edge.from == to) {
            return open.split_off(begin);
        }
    }
    Vec::new()
}
