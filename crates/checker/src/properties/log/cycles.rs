//! The order of transactions: a transaction commits before a poll returns its records, and so before the transaction
//! of that poll commits.
//!
//! Offsets don't order commits, because transactions append their records while others are open. So a cycle that needs
//! the order of offsets is allowed.

use std::collections::VecDeque;

use hashbrown::HashMap;
use petgraph::algo::kosaraju_scc;
use petgraph::graph::{DiGraph, EdgeIndex, NodeIndex};
use petgraph::visit::EdgeRef;
use rustc_hash::FxBuildHasher;

use super::records::{Records, Report, received_by};
use crate::properties::run::{Halt, Run};
use crate::recorded::describe::Describer;
use crate::report::AnomalyKind;

/// The maximum number of dependencies in an explanation.
const MAX_DESCRIBED: usize = 4;

/// The memory for a node with its component, and for an edge in a list that doubles.
const NODE_BYTES: usize = 128;

const EDGE_BYTES: usize = 2 * (16 + size_of::<Dependency>());

#[derive(Clone, Copy)]
enum Dependency {
    /// The poll returned the record of the send.
    Polled { send: u32, poll: Report },
    /// The records of two sends are adjacent in their log. The reports have the sends as their operations.
    Follows { earlier: Report, later: Report },
}

/// The number of a node is the position of the first step of its transaction.
type Graph = DiGraph<(), Dependency>;

pub(super) fn check<'a>(run: &mut Run<'a>, records: &Records<'a>) -> Result<(), Halt> {
    // A path of two polls needs a transaction that both polls and sends.
    if (0..run.operations.len() as u32).all(|position| records.transaction(position) == position) {
        return Ok(());
    }
    run.hold(run.operations.len() * NODE_BYTES)?;
    let mut graph = Graph::with_capacity(run.operations.len(), 0);
    for _ in run.operations {
        graph.add_node(());
    }
    add_polls(run, records, &mut graph)?;
    let components = Components::of(&graph);
    for cycle in components.cycles(run, &graph, |_| true)? {
        run.violation(AnomalyKind::CyclicRead, None, &operations(&cycle), |describer| {
            let count = cycle.len();
            let steps = describe(describer, records, &cycle);
            format!("{count} transactions polled each other's records, so one record was not committed yet: {steps}.")
        });
    }
    check_real_time(run, records, &graph, &components)?;
    drop(components);
    add_offsets(run, records, &mut graph)?;
    let follows = |dependency: &Dependency| matches!(dependency, Dependency::Follows { .. });
    for cycle in Components::of(&graph).cycles(run, &graph, follows)? {
        run.remark(AnomalyKind::WriteCycle, None, &operations(&cycle), |describer| {
            format!("{} transactions are interleaved: {}.", cycle.len(), describe(describer, records, &cycle))
        });
    }
    Ok(())
}

fn add_polls<'a>(run: &mut Run<'a>, records: &Records<'a>, graph: &mut Graph) -> Result<(), Halt> {
    for index in 0..run.order.len() {
        let mut last_writer = None;
        for poll in records.polled(run, run.order[index]) {
            run.step()?;
            let Some(send) = records.entry(poll.entry).only_send() else { continue };
            let writer = records.transaction(send);
            let reader = records.transaction(poll.operation);
            if writer == reader {
                let key = Some(records.key(poll.entry));
                run.violation(AnomalyKind::PrecommittedRead, key, &[send, poll.operation], |describer| {
                    let steps = describe(describer, records, &[Dependency::Polled { send, poll }]);
                    format!("A transaction polled its own record before it committed: {steps}.")
                });
            } else if last_writer.replace(writer) != Some(writer) {
                run.hold(EDGE_BYTES)?;
                graph.add_edge(writer.into(), reader.into(), Dependency::Polled { send, poll });
            }
        }
    }
    Ok(())
}

fn add_offsets<'a>(run: &mut Run<'a>, records: &Records<'a>, graph: &mut Graph) -> Result<(), Halt> {
    let as_send = |report: &Report| Some(Report { operation: records.entry(report.entry).only_send()?, ..*report });
    let mut last: Option<Report> = None;
    for later in records.sorted.iter().filter_map(as_send) {
        run.step()?;
        let Some(earlier) = last.replace(later) else { continue };
        let from = records.transaction(earlier.operation);
        let to = records.transaction(later.operation);
        if from != to && records.key(earlier.entry) == records.key(later.entry) && earlier.offset < later.offset {
            run.hold(EDGE_BYTES)?;
            graph.add_edge(from.into(), to.into(), Dependency::Follows { earlier, later });
        }
    }
    Ok(())
}

/// Reports polls that returned a record whose transaction depends on one that was invoked after the poll completed.
fn check_real_time<'a>(
    run: &mut Run<'a>,
    records: &Records<'a>,
    graph: &Graph,
    components: &Components,
) -> Result<(), Halt> {
    let invoked = |run: &Run<'_>, node: NodeIndex| run.operations[node.index()].invoke_index;
    // For each transaction, the last invocation of those that it depends on, and the edge that leads there.
    let mut latest: Vec<Option<(u64, EdgeIndex)>> = run.filled(graph.node_count(), None)?;
    for &writer in components.members.iter().rev().flatten() {
        let own = invoked(run, writer);
        let commits_after = latest[writer.index()].map_or(own, |(time, _)| time);
        for edge in graph.edges(writer).filter(|edge| !components.contains(graph, edge.id())) {
            run.step()?;
            let Dependency::Polled { poll, .. } = *edge.weight() else { continue };
            // If the writer itself was invoked too late, the record is reported as unexpected.
            if (own..commits_after).contains(&received_by(run.operation(poll.operation))) {
                let before = |edge: &EdgeIndex| Some(latest[graph.edge_endpoints(*edge)?.0.index()]?.1);
                let mut chain = Vec::new();
                for edge in std::iter::successors(Some(edge.id()), before) {
                    run.step()?;
                    chain.push(graph[edge]);
                }
                chain.reverse();
                let key = Some(records.key(poll.entry));
                run.violation(AnomalyKind::PrecommittedRead, key, &operations(&chain), |describer| {
                    format!(
                        "One of these records was polled before it committed, because the last poll completed before \
                         the first send was invoked: {}.",
                        describe(describer, records, &chain)
                    )
                });
            }
            let reader = edge.target();
            if latest[reader.index()].map_or(invoked(run, reader), |(time, _)| time) < commits_after {
                latest[reader.index()] = Some((commits_after, edge.id()));
            }
        }
    }
    Ok(())
}

/// The strongly connected components of a graph.
struct Components {
    /// The nodes of each component. Edges lead to earlier components.
    members: Vec<Vec<NodeIndex>>,
    of_node: Vec<usize>,
}

impl Components {
    fn of(graph: &Graph) -> Self {
        // Unlike Tarjan's algorithm in petgraph, this one does not recurse.
        let members = kosaraju_scc(graph);
        let mut of_node = vec![0; graph.node_count()];
        for (component, nodes) in members.iter().enumerate() {
            nodes.iter().for_each(|node| of_node[node.index()] = component);
        }
        Self { members, of_node }
    }

    /// Whether the edge is part of a cycle.
    fn contains(&self, graph: &Graph, edge: EdgeIndex) -> bool {
        graph.edge_endpoints(edge).is_some_and(|(from, to)| self.of_node[from.index()] == self.of_node[to.index()])
    }

    /// For each component with a wanted edge, the shortest cycle through the first such edge.
    fn cycles(
        &self,
        run: &mut Run<'_>,
        graph: &Graph,
        is_wanted: impl Fn(&Dependency) -> bool,
    ) -> Result<Vec<Vec<Dependency>>, Halt> {
        let inner_edges = |node: NodeIndex| graph.edges(node).filter(|edge| self.contains(graph, edge.id()));
        let mut cycles = Vec::new();
        for nodes in self.members.iter().filter(|nodes| nodes.len() > 1) {
            let wanted = nodes.iter().flat_map(|node| inner_edges(*node)).filter(|edge| is_wanted(edge.weight()));
            let Some(first) = wanted.min_by_key(EdgeRef::id) else { continue };
            let mut reached_by: HashMap<NodeIndex, _, FxBuildHasher> = HashMap::default();
            let mut queue = VecDeque::from([first]);
            while let Some(edge) = queue.pop_front() {
                run.step()?;
                if reached_by.try_insert(edge.target(), edge).is_ok() {
                    queue.extend(inner_edges(edge.target()));
                }
            }
            let backwards = std::iter::successors(reached_by.get(&first.source()), |edge| {
                reached_by.get(&edge.source()).filter(|_| edge.id() != first.id())
            });
            let mut cycle: Vec<Dependency> = backwards.map(|edge| *edge.weight()).collect();
            cycle.reverse();
            cycles.push(cycle);
        }
        Ok(cycles)
    }
}

fn operations(dependencies: &[Dependency]) -> Vec<u32> {
    let both = |dependency: &Dependency| match *dependency {
        Dependency::Polled { send, poll } => [send, poll.operation],
        Dependency::Follows { earlier, later } => [earlier.operation, later.operation],
    };
    dependencies.iter().flat_map(both).collect()
}

/// Describes the first dependencies and the last one.
fn describe(describer: Describer<'_>, records: &Records<'_>, dependencies: &[Dependency]) -> String {
    let one = |dependency: &Dependency| match *dependency {
        Dependency::Polled { send, poll } => {
            format!("{}, and {}", describer.whole(send), records.describe(describer, poll))
        }
        Dependency::Follows { earlier, later } => {
            format!("{}, and {}", records.describe(describer, earlier), records.describe(describer, later))
        }
    };
    let mut steps: Vec<String> = dependencies.iter().take(MAX_DESCRIBED - 1).map(one).collect();
    if dependencies.len() > MAX_DESCRIBED {
        steps.push(format!("{} more", dependencies.len() - MAX_DESCRIBED));
    }
    steps.extend(dependencies.last().filter(|_| dependencies.len() >= MAX_DESCRIBED).map(one));
    steps.join("; ")
}
