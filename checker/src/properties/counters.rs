//! Several counters that only grow, seen by all in one order.
//!
//! Of two operations that saw a counter, the one that saw the smaller number came first. An increment that returned a number
//! came before all that read it. If these orders, and that of real time, make a circle, no order of the operations fits. Every
//! counter is also held against its bounds.

use rashomon_history::{Key, Outcome};

use super::counter_bounds::{self, Promise, added, sums};
use super::report::{AnomalyKind, PropertyWhy};
use super::run::{Doubt, Halt, Numbers, Run, completed};

/// An operation, or a point between some of them.
type Node = u32;

/// One counter as one operation saw it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Sight {
    counter: u32,
    number: i128,
    /// Reads come after the increment that made the number.
    is_read: bool,
    position: u32,
}

pub(super) fn check(run: &mut Run<'_>, real_time: bool) -> Result<Doubt, Halt> {
    counter_bounds::check(run, if real_time { Promise::AtOnce } else { Promise::AtTheEnd })?;
    run.count(AnomalyKind::OrderConflict.name(), 0);
    let shrinks = |position: &u32| {
        let operation = run.operation(*position);
        added(operation).is_some_and(|by| by < 0) && !matches!(operation.outcome, Outcome::Fail(_))
    };
    if run.order.iter().any(shrinks) {
        return Ok(Some(PropertyWhy::undecided("a counter was made smaller, so numbers do not tell the order")));
    }
    let sights = sights(run)?;
    let mut edges = Edges { all: Vec::new(), nodes: run.operations.len() as Node };
    edges.add_counters(run, &sights)?;
    if real_time {
        edges.add_real_time(run)?;
    }
    if let Some(circle) = edges.circle(run)? {
        tell(run, &circle);
    }
    Ok((sights.len() < 2).then(|| PropertyWhy::nothing("no two operations saw a counter")))
}

/// What the operation saw.
fn seen<'a>(run: &Run<'a>, position: u32) -> Vec<(&'a Key, i128)> {
    sums(run.operation(position)).unwrap_or_default()
}

/// All that was seen, by counter and number.
fn sights(run: &mut Run<'_>) -> Result<Vec<Sight>, Halt> {
    let mut keys = Numbers::new();
    let mut sights = Vec::new();
    for place in 0..run.order.len() {
        run.step()?;
        let position = run.order[place];
        let is_read = added(run.operation(position)).is_none();
        for (key, number) in seen(run, position) {
            let counter = keys.number(run, key)? as u32;
            run.push(&mut sights, Sight { counter, number, is_read, position })?;
        }
    }
    sights.sort_unstable();
    Ok(sights)
}

/// What must come before what. Points keep their number linear.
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

    /// All that saw one number of a counter, then all that saw the next.
    fn add_counters(&mut self, run: &mut Run<'_>, sights: &[Sight]) -> Result<(), Halt> {
        let is_same_step = |one: &Sight, other: &Sight| {
            (one.counter, one.number, one.is_read) == (other.counter, other.number, other.is_read)
        };
        let mut before: Option<(u32, Node)> = None;
        for step in sights.chunk_by(is_same_step) {
            let after = self.point();
            for sight in step {
                if let Some((counter, point)) = before
                    && counter == sight.counter
                {
                    self.add(run, point, sight.position)?;
                }
                self.add(run, sight.position, after)?;
            }
            // Two increments can't both have come to one number.
            if let ([one, other, ..], false) = (step, step[0].is_read) {
                self.add(run, one.position, other.position)?;
                self.add(run, other.position, one.position)?;
            }
            before = Some((step[0].counter, after));
        }
        Ok(())
    }

    /// All that came back before another operation began.
    fn add_real_time(&mut self, run: &mut Run<'_>) -> Result<(), Halt> {
        let completions = run.completions()?;
        let mut completions = completions.iter().copied().peekable();
        let mut before = None;
        for place in 0..run.order.len() {
            let position = run.order[place];
            let invoked = run.operation(position).invoke_index;
            while let Some(over) = completions.next_if(|over| completed(run.operation(*over)) < invoked) {
                let point = self.point();
                self.add(run, over, point)?;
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

    /// A shortest way from an operation back to itself, if there is any: its operations in their order.
    fn circle(&mut self, run: &mut Run<'_>) -> Result<Option<Vec<u32>>, Halt> {
        /// Operations from which a way is looked for.
        const MOST_STARTS: usize = 100;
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
        // What is left when everything that can come next was taken lies on a circle or behind one.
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
        for start in left.take(MOST_STARTS) {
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

fn tell(run: &mut Run<'_>, circle: &[u32]) {
    let reason = |one: u32, other: u32| {
        let seen_by_other = seen(run, other);
        let made = added(run.operation(one)).is_some();
        let grown = seen(run, one).into_iter().find_map(|(key, earlier)| {
            let is_later = |later: i128| earlier < later || made && earlier == later;
            let (_, later) = seen_by_other.iter().find(|(other, later)| *other == key && is_later(*later))?;
            Some((key, earlier, *later))
        });
        match grown {
            Some((key, earlier, later)) if earlier < later => format!("counter {key} grew from {earlier} to {later}"),
            Some((key, earlier, _)) => format!("it brought counter {key} to {earlier}"),
            None => "it was over when the other began".into(),
        }
    };
    let nexts = circle.iter().skip(1).chain(circle.first());
    let reasons = circle.iter().zip(nexts).zip(1..);
    let reasons: Vec<String> = reasons
        .map(|((one, other), place)| {
            format!("{place} came before {}, because {}", place % circle.len() + 1, reason(*one, *other))
        })
        .collect();
    run.violation(AnomalyKind::OrderConflict, None, circle, |story| {
        let told: Vec<String> =
            circle.iter().zip(1..).map(|(position, place)| format!("({place}) {}", story.whole(*position))).collect();
        format!("No order fits: {}. {}.", told.join("; "), reasons.join("; "))
    });
}
