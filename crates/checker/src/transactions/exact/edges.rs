//! The edges of the order that are fixed before the search.

use super::level::{Level, Nodes, Visible};
use super::problem::{Problem, VersionId};
use super::topology::{Edge, Link, Node};
use crate::transactions::graph::orders::{Span, process_pairs, realtime_chain};
use crate::transactions::history::{NONE, TxnId};
use crate::transactions::kind::Order;

/// The edges that every order must respect, and the number of nodes.
pub(super) fn fixed_edges(problem: &Problem, level: Level, nodes: Nodes) -> (Vec<Edge>, usize) {
    let mut edges = Vec::with_capacity(problem.reads.len() * 2 + problem.followed.len() + problem.transactions.len());
    let mut add = |from, to, link| edges.push(Edge { from, to, link });
    if level.has_snapshots() {
        problem.ids().for_each(|id| add(nodes.begin(id), nodes.commit(id), Link::Snapshot));
    }
    for (earlier, later) in &problem.followed {
        let Some(from) = problem.writer(*earlier) else { continue };
        let Some(to) = problem.writer(*later) else { continue };
        // If two transactions write the same key, the snapshot of the later one must include the earlier one.
        let is_observed = level.visible == Visible::Snapshot { first_committer_wins: true };
        let to = if is_observed { nodes.begin(to) } else { nodes.commit(to) };
        add(nodes.commit(from), to, Link::Appended(problem.key_of(*earlier)));
    }
    if level.has_reads {
        let next = if level.orders_reads() { followers(problem) } else { Vec::new() };
        for read in &problem.reads {
            if let Some(writer) = problem.writer(read.version) {
                add(nodes.commit(writer), nodes.begin(read.reader), Link::Read(read.key));
            }
            if let Some(next) = next.get(read.version.0 as usize).filter(|next| next.0 != NONE)
                && let Some(writer) = problem.writer(*next).filter(|writer| *writer != read.reader)
            {
                add(nodes.begin(read.reader), nodes.commit(writer), Link::Replaced(read.key));
            }
        }
    }
    let mut spans: Vec<(Node, Span)> =
        problem.ids().map(|id| (id.0, Span::new(&problem.transactions[id.index()]))).collect();
    let end = |node| nodes.commit(TxnId(node));
    let begin = |node| nodes.begin(TxnId(node));
    let mut points = 0;
    if level.given == Order::Realtime {
        let first = nodes.count();
        let index = |node, renumber: &dyn Fn(Node) -> Node| if node < first { renumber(node) } else { node };
        points = realtime_chain(&spans, first, |from, to| add(index(from, &end), index(to, &begin), Link::Realtime));
    }
    if level.given != Order::Data {
        spans.sort_by_key(|(_, span)| span.invoked);
        process_pairs(spans.into_iter(), |from, to| add(end(from), begin(to), Link::Process));
    }
    (edges, (nodes.count() + points) as usize)
}

/// For each version, a version that certainly replaced it: the next one of a list, or one whose writer had read it.
fn followers(problem: &Problem) -> Vec<VersionId> {
    let mut next = vec![VersionId(NONE); problem.all_versions()];
    for (earlier, later) in &problem.followed {
        next[earlier.0 as usize] = *later;
    }
    for read in &problem.reads {
        if let Some(written) = problem.version(read.reader, read.key) {
            next[read.version.0 as usize] = written;
        }
    }
    next
}
