//! Searches for an order of the transactions that a level allows, and learns from every rejected order.

use rustc_hash::FxHashMap;

use super::clause::{Before, ClauseId, Evidence, Overwritten};
use super::edges::fixed_edges;
use super::guess::{guess, times};
use super::level::{Level, Nodes};
use super::problem::{Problem, Read};
use super::scan::{Scan, Violation};
use super::solver::{Solver, Status};
use super::topology::{Edge, Link, Node, Topology};
use super::visible::Paths;
use crate::budget::{Stopped, Watch};
use crate::transactions::history::{KeyId, TxnId};

pub(super) enum Found {
    /// All nodes, in an order that the level allows.
    Order(Vec<Node>),
    /// There is no such order: the empty clause follows.
    Contradiction { solver: Box<Solver>, empty: ClauseId },
}

/// Searches until there is a result or the time is up.
pub(super) fn search(problem: &Problem, level: Level, nodes: Nodes, watch: &mut Watch) -> Result<Found, Stopped> {
    let (edges, count) = fixed_edges(problem, level, nodes);
    let mut topology = Topology::new(count, &edges);
    let time = times(problem, nodes, count);
    match guess(&time, problem, level, nodes, &topology, watch)? {
        Ok(order) => topology.begin_with(order),
        Err(cycle) => {
            let mut solver = Box::new(Solver::new(topology));
            let empty = solver.add_cycle(cycle);
            return Ok(Found::Contradiction { solver, empty });
        }
    }
    let mut search = Search { problem, level, nodes, solver: Solver::new(topology), time, known: FxHashMap::default() };
    let contradiction = search.run(watch)?;
    Ok(match contradiction {
        Some(empty) => Found::Contradiction { solver: Box::new(search.solver), empty },
        None => Found::Order(search.solver.topology.order().to_vec()),
    })
}

struct Search<'a> {
    problem: &'a Problem,
    level: Level,
    nodes: Nodes,
    solver: Solver,
    /// The rank of each node in time.
    time: Vec<u32>,
    /// The clauses that were already added, by their statements.
    known: FxHashMap<Vec<Before>, ClauseId>,
}

/// A violation, with the path that makes the other transaction visible to the reader. The path is empty for a conflict.
struct Wrong {
    violation: Violation,
    path: Vec<Edge>,
}

impl Search<'_> {
    /// Returns the empty clause if there is no valid order.
    fn run(&mut self, watch: &mut Watch) -> Result<Option<ClauseId>, Stopped> {
        /// The number of contradictions after which the search restarts. It keeps what it learned.
        const RESTART_AFTER: u32 = 200;
        let mut contradictions = 0;
        let mut restart_after = RESTART_AFTER;
        let problem = self.problem;
        let mut paths = Paths::new(problem, self.level, self.nodes);
        let mut scan = Scan::new(problem, self.level, self.nodes);
        loop {
            watch.check_limits()?;
            let mut wrong = self.violations(&mut scan, &mut paths, watch)?;
            if wrong.is_empty() {
                return Ok(None);
            }
            if contradictions > restart_after {
                (contradictions, restart_after) = (0, restart_after + restart_after / 2);
                self.solver.take_back(0);
            }
            // Handle the clauses with a certain result first. Of the others, start with those that took part in
            // contradictions.
            let mut open = Vec::new();
            let mut settled = 0;
            for wrong in wrong.drain(..) {
                let id = self.clause(wrong);
                let status = self.solver.examine(id, watch)?;
                if status == Status::Open {
                    open.push(id);
                    continue;
                }
                match self.settle(status, watch)? {
                    Settled::Impossible(empty) => return Ok(Some(empty)),
                    Settled::TakenBack => (contradictions, settled) = (contradictions + 1, settled + 1),
                    Settled::Fine => settled += usize::from(status == Status::Forced),
                }
            }
            // Before assuming anything, check what else follows now, unless only few clauses were settled.
            if settled * 20 > open.len() {
                continue;
            }
            if contradictions > 0 {
                let solver = &self.solver;
                let activity = |id: &ClauseId| solver.activity(&solver.clauses()[id.index()].statements);
                open.sort_by(|one, other| activity(other).total_cmp(&activity(one)));
            }
            for id in open {
                match self.choose(id, watch)? {
                    Settled::Impossible(empty) => return Ok(Some(empty)),
                    Settled::TakenBack => contradictions += 1,
                    Settled::Fine => {}
                }
            }
        }
    }

    fn violations(&self, scan: &mut Scan<'_>, paths: &mut Paths<'_>, watch: &mut Watch) -> Result<Vec<Wrong>, Stopped> {
        let mut wrong = Vec::new();
        let topology = &self.solver.topology;
        let mut inner = *watch;
        scan.run(topology, watch, |scan, violation| {
            match violation {
                Violation::Read { read, .. } => {
                    for (other, path) in paths.visible(scan, topology, &read, &mut inner)? {
                        wrong.push(Wrong { violation: Violation::Read { read, other }, path });
                    }
                }
                Violation::Conflict { .. } => wrong.push(Wrong { violation, path: Vec::new() }),
            }
            Ok(())
        })?;
        Ok(wrong)
    }

    /// Returns the clause that forbids the violation.
    fn clause(&mut self, wrong: Wrong) -> ClauseId {
        let (mut statements, evidence) = match wrong.violation {
            Violation::Read { read, other } => self.overwritten(read, other, wrong.path),
            Violation::Conflict { one, other } => {
                let key = self.problem.common_key(one, other).unwrap_or(KeyId(0));
                let observed =
                    |from, to, solver: &mut Solver| solver.before(self.nodes.commit(from), self.nodes.begin(to));
                let statements = vec![observed(one, other, &mut self.solver), observed(other, one, &mut self.solver)];
                (statements, Evidence::Conflict { one, other, key })
            }
        };
        statements.sort_unstable();
        statements.dedup();
        if let Some(id) = self.known.get(&statements) {
            return *id;
        }
        let id = self.solver.add(statements.clone(), evidence);
        self.known.insert(statements, id);
        id
    }

    fn overwritten(&mut self, read: Read, other: TxnId, path: Vec<Edge>) -> (Vec<Before>, Evidence) {
        let source = self.problem.writer(read.version);
        let mut statements: Vec<Before> = path
            .iter()
            .filter_map(|edge| assumption(edge, self.nodes, &mut self.solver))
            .map(Before::reversed)
            .collect();
        if let Some(source) = source {
            statements.push(self.solver.before(self.nodes.commit(other), self.nodes.commit(source)));
        }
        let evidence = Overwritten { reader: read.reader, key: read.key, source, other, path };
        (statements, Evidence::Overwritten(evidence))
    }

    /// Derives all consequences after a clause was examined, and resolves contradictions.
    fn settle(&mut self, status: Status, watch: &mut Watch) -> Result<Settled, Stopped> {
        let contradiction = match status {
            Status::Contradiction(id) => Some(id),
            Status::Satisfied | Status::Forced | Status::Open => self.solver.conclude(watch)?,
        };
        let Some(mut contradiction) = contradiction else { return Ok(Settled::Fine) };
        loop {
            if let Some(empty) = self.solver.resolve(contradiction) {
                return Ok(Settled::Impossible(empty));
            }
            match self.solver.conclude(watch)? {
                None => return Ok(Settled::TakenBack),
                Some(next) => contradiction = next,
            }
        }
    }

    /// Assumes one statement of a clause if the current order contradicts all of them. Chooses the statement that
    /// agrees best with the completion times of the transactions.
    fn choose(&mut self, id: ClauseId, watch: &mut Watch) -> Result<Settled, Stopped> {
        let solver = &self.solver;
        let holds = |statement: &Before| {
            let (earlier, later) = solver.nodes(*statement);
            solver.topology.position(earlier) < solver.topology.position(later)
        };
        if solver.clauses()[id.index()].statements.iter().any(holds) {
            return Ok(Settled::Fine);
        }
        let status = self.solver.examine(id, watch)?;
        if status == Status::Open {
            let solver = &self.solver;
            let free = solver.clauses()[id.index()].statements.iter().filter(|statement| solver.is_open(**statement));
            let against_time = |statement: &&Before| {
                let (earlier, later) = solver.nodes(**statement);
                i64::from(self.time[earlier as usize]) - i64::from(self.time[later as usize])
            };
            if let Some(best) = free.min_by_key(against_time).copied() {
                self.solver.assume(best);
            }
        }
        self.settle(status, watch)
    }
}

/// Returns the statement that an edge of a path assumes.
fn assumption(edge: &Edge, nodes: Nodes, solver: &mut Solver) -> Option<Before> {
    match edge.link {
        Link::Assumed => Some(solver.before(edge.from, edge.to)),
        Link::Overtaken { source, .. } => Some(solver.before(nodes.commit(source), edge.to)),
        Link::Read(_) | Link::Appended(_) | Link::Replaced(_) | Link::Process | Link::Realtime | Link::Snapshot => None,
    }
}

enum Settled {
    Fine,
    /// There was a contradiction, and the assumptions that led to it were undone.
    TakenBack,
    /// The empty clause follows.
    Impossible(ClauseId),
}
