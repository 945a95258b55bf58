//! Several counters that only grow, and that all operations see in one order.
//!
//! Of two operations that returned a counter, the one with the smaller number came first. An increment that returned a
//! number came before all reads of that number. If these orders and real time form a cycle, no order of the operations
//! is possible. Every counter is also checked against its bounds.

use rashomon_history::{Key, Outcome};

use super::counter_bounds::{self, Promise, added, sums};
use super::run::{Halt, Inconclusive, Numbers, Run};
use crate::recorded::access::completed;
use crate::report::{AnomalyKind, UnknownReason};

/// An operation, or a point between operations.
type Node = u32;

/// The number that one operation returned for one counter.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Observation {
    counter: u32,
    number: i128,
    /// Reads come after the increment that produced the number.
    is_read: bool,
    position: u32,
}

pub(super) fn check(run: &mut Run<'_>, real_time: bool) -> Result<Inconclusive, Halt> {
    counter_bounds::check(run, if real_time { Promise::AtOnce } else { Promise::AtTheEnd })?;
    run.count(AnomalyKind::OrderConflict.name(), 0);
    let shrinks = |position: &u32| {
        let operation = run.operation(*position);
        added(operation).is_some_and(|by| by < 0) && !matches!(operation.outcome, Outcome::Fail(_))
    };
    if run.order.iter().any(shrinks) {
        return Ok(Some(UnknownReason::undecided("a counter was decremented, so its values do not show the order")));
    }
    let observations = observations(run)?;
    let mut edges = Edges { all: Vec::new(), nodes: run.operations.len() as Node };
    edges.add_counters(run, &observations)?;
    if real_time {
        edges.add_real_time(run)?;
    }
    if let Some(cycle) = edges.cycle(run)? {
        report_anomaly(run, &cycle);
    }
    Ok((observations.len() < 2).then(|| UnknownReason::nothing("no two operations saw a counter")))
}

fn observed<'a>(run: &Run<'a>, position: u32) -> Vec<(&'a Key, i128)> {
    sums(run.operation(position)).unwrap_or_default()
}

/// All returned numbers, sorted by counter and number.
fn observations(run: &mut Run<'_>) -> Result<Vec<Observation>, Halt> {
    let mut keys = Numbers::new();
    let mut observations = Vec::new();
    for index in 0..run.order.len() {
        run.step()?;
        let position = run.order[index];
        let is_read = added(run.operation(position)).is_none();
        for (key, number) in observed(run, position) {
            let counter = keys.number(run, key)? as u32;
            run.push(&mut observations, Observation { counter, number, is_read, position })?;
        }
    }
    observations.sort_unstable();
    Ok(observations)
}

/// Which operation must come before which. Points keep the number of edges linear.
struct Edges {
    all: Vec<(Node, Node)>,
    nodes: Node,
}

impl Edges {
    fn point(&mut self) -> Node {
        self.nodes += 1;
        self.nodes - 1
    }

    fn add(&mut self, run: &mut Run<'_>, from: Node, to: Node) -> Result<(), Halt> {
        run.step()?;
        run.push(&mut self.all, (from, to))
    }

    /// Adds edges from all operations that returned one number of a counter to all that returned the next one.
    fn add_counters(&mut self, run: &mut Run<'_>, observations: &[Observation]) -> Result<(), Halt> {
        let is_same_step = |one: &Observation, other: &Observation| {
            (one.counter, one.number, one.is_read) == (other.counter, other.number, other.is_read)
        };
        let mut before: Option<(u32, Node)> = None;
        for step in observations.chunk_by(is_same_step) {
            let after = self.point();
            for observation in step {
                if let Some((counter, point)) = before
                    && counter == observation.counter
                {
                    self.add(run, point, observation.position)?;
                }
                self.add(run, observation.position, after)?;
            }
            // Two increments can't both have produced the same number.
            if let ([one, other, ..], false) = (step, step[0].is_read) {
                self.add(run, one.position, other.position)?;
                self.add(run, other.position, one.position)?;
            }
            before = Some((step[0].counter, after));
        }
        Ok(())
    }

    /// Adds edges from all operations that completed before another one was invoked to that one.
    fn add_real_time(&mut self, run: &mut Run<'_>) -> Result<(), Halt> {
        let completions = run.completions()?;
        let mut completions = completions.iter().copied().peekable();
        let mut before = None;
        for index in 0..run.order.len() {
            let position = run.order[index];
            let invoked = run.operation(position).invoke_index;
            while let Some(earlier_read) =
                completions.next_if(|earlier_read| completed(run.operation(*earlier_read)) < invoked)
            {
                let point = self.point();
                self.add(run, earlier_read, point)?;
                if let Some(earlier) = before {
                    self.add(run, earlier, point)?;
                }
                before = Some(point);
            }
            if let Some(point) = before {
                self.add(run, point, position)?;
            }
        }
        Ok(())
    }

    /// Returns the operations of a shortest cycle in their order, if there is a cycle.
    fn cycle(&mut self, run: &mut Run<'_>) -> Result<Option<Vec<u32>>, Halt> {
        /// The maximum number of operations from which a cycle is searched.
        const MAX_STARTS: usize = 100;
        self.all.sort_unstable();
        let nodes = self.nodes as usize;
        let mut first = run.filled(nodes + 1, 0_usize)?;
        let mut needs = run.filled(nodes, 0_u32)?;
        for (from, to) in &self.all {
            first[*from as usize + 1] += 1;
            needs[*to as usize] += 1;
        }
        for node in 0..nodes {
            first[node + 1] += first[node];
        }
        let next = |node: Node| self.all[first[node as usize]..first[node as usize + 1]].iter().map(|(_, to)| *to);
        // After all nodes that can come next were removed, each remaining node lies on a cycle or behind one.
        let mut ready: Vec<Node> = (0..self.nodes).filter(|node| needs[*node as usize] == 0).collect();
        while let Some(node) = ready.pop() {
            run.step()?;
            for to in next(node) {
                needs[to as usize] -= 1;
                if needs[to as usize] == 0 {
                    ready.push(to);
                }
            }
        }
        let operations = run.operations.len();
        let left = (0..operations as Node).filter(|node| needs[*node as usize] > 0);
        let mut shortest: Option<Vec<u32>> = None;
        for start in left.take(MAX_STARTS) {
            let mut from = run.filled(nodes, Node::MAX)?;
            let mut reached = std::collections::VecDeque::from([start]);
            'search: while let Some(node) = reached.pop_front() {
                run.step()?;
                for to in next(node).filter(|to| needs[*to as usize] > 0) {
                    if from[to as usize] != Node::MAX {
                        continue;
                    }
                    from[to as usize] = node;
                    if to == start {
                        break 'search;
                    }
                    reached.push_back(to);
                }
            }
            run.release(nodes * size_of::<Node>());
            if from[start as usize] == Node::MAX {
                continue;
            }
            let way = std::iter::successors(Some(from[start as usize]), |node| {
                (*node != start).then(|| from[*node as usize])
            });
            let mut way: Vec<u32> = way.filter(|node| (*node as usize) < operations).collect();
            way.reverse();
            if shortest.as_ref().is_none_or(|shortest| way.len() < shortest.len()) {
                shortest = Some(way);
            }
        }
        Ok(shortest)
    }
}

fn report_anomaly(run: &mut Run<'_>, cycle: &[u32]) {
    let reason = |one: u32, other: u32| {
        let observed_by_other = observed(run, other);
        let made = added(run.operation(one)).is_some();
        let grown = observed(run, one).into_iter().find_map(|(key, earlier)| {
            let is_later = |later: i128| earlier < later || made && earlier == later;
            let (_, later) = observed_by_other.iter().find(|(other, later)| *other == key && is_later(*later))?;
            Some((key, earlier, *later))
        });
        match grown {
            Some((key, earlier, later)) if earlier < later => format!("counter {key} grew from {earlier} to {later}"),
            Some((key, earlier, _)) => format!("it brought counter {key} to {earlier}"),
            None => "it completed before the other was invoked".into(),
        }
    };
    let nexts = cycle.iter().skip(1).chain(cycle.first());
    let reasons = cycle.iter().zip(nexts).zip(1..);
    let reasons: Vec<String> = reasons
        .map(|((one, other), index)| {
            format!("{index} came before {}, because {}", index % cycle.len() + 1, reason(*one, *other))
        })
        .collect();
    run.violation(AnomalyKind::OrderConflict, None, cycle, |describer| {
        let descriptions: Vec<String> = cycle
            .iter()
            .zip(1..)
            .map(|(position, index)| format!("({index}) {}", describer.whole(*position)))
            .collect();
        format!("No order fits: {}. {}.", descriptions.join("; "), reasons.join("; "))
    });
}
