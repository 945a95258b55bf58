//! Finds an order that satisfies a set of clauses, or proves that there is none.
//!
//! A clause says that at least one of its statements "this node comes before that one" is true. The solver learns from
//! contradictions, as SAT solvers do. It checks edge by edge that the order has no cycle. It records what it learns, so
//! that a contradiction can be verified without a search.

use rustc_hash::FxHashMap;

use super::clause::{Before, Clause, ClauseId, Evidence};
use super::topology::{Edge, Link, Node, Topology};
use crate::budget::{Stopped, Watch};
use crate::transactions::history::NONE;

/// When and why a statement was decided.
#[derive(Clone, Copy)]
struct Decided {
    level: u32,
    /// The clause that it follows from; [`NONE`] if it was assumed.
    because: u32,
}

/// The status of a clause under the current assumptions.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Status {
    /// One of its statements is true.
    Satisfied,
    /// All statements but one are false, so the remaining one is true.
    Forced,
    /// Several statements may be true.
    Open,
    /// All statements are false under the current assumptions.
    Contradiction(ClauseId),
}

pub(super) struct Solver {
    pub(super) topology: Topology,
    pairs: Vec<(Node, Node)>,
    pair_ids: FxHashMap<(Node, Node), u32>,
    /// For each pair, whether the first node comes before the second.
    known: Vec<Option<bool>>,
    decided: Vec<Decided>,
    activity: Vec<f64>,
    step: f64,
    watching: Vec<Vec<ClauseId>>,
    clauses: Vec<Clause>,
    /// The known statements, in the order in which they became known.
    trail: Vec<Before>,
    /// For each assumption, the number of statements that were known before it.
    levels: Vec<usize>,
    /// The number of statements on the trail whose consequences were derived.
    done: usize,
    is_marked: Vec<bool>,
}

impl Solver {
    pub(super) fn new(topology: Topology) -> Self {
        Self {
            topology,
            pairs: Vec::new(),
            pair_ids: FxHashMap::default(),
            known: Vec::new(),
            decided: Vec::new(),
            activity: Vec::new(),
            step: 1.0,
            watching: Vec::new(),
            clauses: Vec::new(),
            trail: Vec::new(),
            levels: Vec::new(),
            done: 0,
            is_marked: Vec::new(),
        }
    }

    /// The statement that one node comes before another.
    pub(super) fn before(&mut self, earlier: Node, later: Node) -> Before {
        let pair = (earlier.min(later), earlier.max(later));
        let next = self.pairs.len() as u32;
        let id = *self.pair_ids.entry(pair).or_insert(next);
        if id == next {
            self.pairs.push(pair);
            self.known.push(None);
            self.decided.push(Decided { level: 0, because: NONE });
            self.activity.push(0.0);
            self.is_marked.push(false);
            self.watching.extend([Vec::new(), Vec::new()]);
        }
        Before(id << 1 | u32::from(earlier > later))
    }

    /// The nodes of the statement, the earlier one first.
    pub(super) fn nodes(&self, statement: Before) -> (Node, Node) {
        let (low, high) = self.pairs[statement.pair()];
        if statement.0 & 1 == 0 { (low, high) } else { (high, low) }
    }

    pub(super) fn clauses(&self) -> &[Clause] {
        &self.clauses
    }

    /// How often the statements of a clause took part in recent contradictions.
    pub(super) fn activity(&self, statements: &[Before]) -> f64 {
        statements.iter().map(|statement| self.activity[statement.pair()]).sum()
    }

    fn value(&self, statement: Before) -> Option<bool> {
        self.known[statement.pair()].map(|is_first| is_first == (statement.0 & 1 == 0))
    }

    /// Whether nothing is known about the statement yet.
    pub(super) fn is_open(&self, statement: Before) -> bool {
        self.value(statement).is_none()
    }

    fn level_of(&self, statement: Before) -> u32 {
        self.decided[statement.pair()].level
    }

    pub(super) fn add(&mut self, statements: Vec<Before>, evidence: Evidence) -> ClauseId {
        self.store(Clause { statements, evidence })
    }

    /// Determines the status of a clause. Statements that would close a cycle are false.
    pub(super) fn examine(&mut self, id: ClauseId, watch: &mut Watch) -> Result<Status, Stopped> {
        for index in 0..self.clauses[id.index()].statements.len() {
            let statement = self.clauses[id.index()].statements[index];
            if self.value(statement).is_none() {
                let (earlier, later) = self.nodes(statement);
                if let Some(mut cycle) = self.topology.path(later, earlier, watch)? {
                    cycle.push(Edge { from: earlier, to: later, link: Link::Assumed });
                    let impossible = self.add_cycle(cycle);
                    self.learn(statement.reversed(), impossible);
                }
            }
        }
        Ok(self.status(id))
    }

    /// Determines the status of a stored clause under the current assumptions. If only one statement can be true,
    /// learns it.
    fn status(&mut self, id: ClauseId) -> Status {
        let statements = &self.clauses[id.index()].statements;
        if statements.iter().any(|statement| self.value(*statement) == Some(true)) {
            return Status::Satisfied;
        }
        let mut open = statements.iter().filter(|statement| self.value(**statement).is_none());
        match (open.next().copied(), open.next()) {
            (None, _) => Status::Contradiction(id),
            (Some(last), None) => {
                self.learn(last, id);
                Status::Forced
            }
            (Some(_), Some(_)) => Status::Open,
        }
    }

    /// Stores a clause. Watches two of its statements: those that are not false, or else those that became false last.
    fn store(&mut self, mut clause: Clause) -> ClauseId {
        let id = ClauseId(self.clauses.len() as u32);
        let rank = |statement: &Before| match self.value(*statement) {
            Some(false) => self.level_of(*statement),
            Some(true) | None => u32::MAX,
        };
        clause.statements.sort_by_key(|statement| std::cmp::Reverse(rank(statement)));
        if clause.statements.len() > 1 {
            for statement in &clause.statements[..2] {
                self.watching[statement.0 as usize].push(id);
            }
        }
        self.clauses.push(clause);
        id
    }

    /// Adds a clause that says that not all edges of a cycle can hold.
    pub(super) fn add_cycle(&mut self, cycle: Vec<Edge>) -> ClauseId {
        let assumed = cycle.iter().filter(|edge| edge.link == Link::Assumed);
        let mut statements: Vec<Before> = assumed.map(|edge| self.before(edge.to, edge.from)).collect();
        statements.sort_unstable_by_key(|statement| statement.0);
        statements.dedup();
        self.store(Clause { statements, evidence: Evidence::Cycle(cycle) })
    }

    /// Records that a statement is true because all others of a clause are false.
    fn learn(&mut self, statement: Before, because: ClauseId) {
        let mut because = because;
        if self.levels.is_empty() && self.clauses[because.index()].statements.len() > 1 {
            // Without assumptions, the statement is always true. So it gets a clause of its own.
            let others = self.clauses[because.index()].statements.iter().filter(|other| **other != statement);
            let mut from: Vec<ClauseId> = others.map(|other| ClauseId(self.decided[other.pair()].because)).collect();
            from.push(because);
            because = ClauseId(self.clauses.len() as u32);
            self.clauses.push(Clause { statements: vec![statement], evidence: Evidence::Derived(from) });
        }
        self.note(statement, because.0);
    }

    fn note(&mut self, statement: Before, because: u32) {
        self.known[statement.pair()] = Some(statement.0 & 1 == 0);
        self.decided[statement.pair()] = Decided { level: self.levels.len() as u32, because };
        self.trail.push(statement);
    }

    pub(super) fn assume(&mut self, statement: Before) {
        self.levels.push(self.trail.len());
        self.note(statement, NONE);
    }

    /// Derives all consequences. Returns a clause that can no longer be satisfied, if there is one.
    pub(super) fn conclude(&mut self, watch: &mut Watch) -> Result<Option<ClauseId>, Stopped> {
        while let Some(&statement) = self.trail.get(self.done) {
            let (from, to) = self.nodes(statement);
            let edge = Edge { from, to, link: Link::Assumed };
            if let Err(mut path) = self.topology.add(edge, watch)? {
                path.push(edge);
                return Ok(Some(self.add_cycle(path)));
            }
            self.done += 1;
            let contradiction = self.visit_watching(statement.reversed(), watch)?;
            if contradiction.is_some() {
                return Ok(contradiction);
            }
        }
        Ok(None)
    }

    /// Visits the clauses that watch a statement that became false.
    fn visit_watching(&mut self, wrong: Before, watch: &mut Watch) -> Result<Option<ClauseId>, Stopped> {
        let mut watching = std::mem::take(&mut self.watching[wrong.0 as usize]);
        let mut kept = 0;
        let mut contradiction = None;
        let mut next = 0;
        while next < watching.len() {
            watch.tick()?;
            let id = watching[next];
            next += 1;
            let statements = &mut self.clauses[id.index()].statements;
            if statements[0] == wrong {
                statements.swap(0, 1);
            }
            let statements = &self.clauses[id.index()].statements;
            let other = statements[0];
            let is_free = |index: &usize| self.value(statements[*index]) != Some(false);
            if self.value(other) != Some(true)
                && let Some(index) = (2..statements.len()).find(is_free)
            {
                let free = statements[index];
                self.clauses[id.index()].statements.swap(1, index);
                self.watching[free.0 as usize].push(id);
                continue;
            }
            watching[kept] = id;
            kept += 1;
            match self.value(other) {
                Some(true) => {}
                None => self.learn(other, id),
                Some(false) => {
                    contradiction = Some(id);
                    break;
                }
            }
        }
        watching.copy_within(next.., kept);
        watching.truncate(kept + watching.len() - next);
        self.watching[wrong.0 as usize] = watching;
        Ok(contradiction)
    }

    /// Undoes the assumptions that led to a contradiction, and learns a clause from it. Returns the empty clause if
    /// there were no assumptions: then no order satisfies the clauses.
    pub(super) fn resolve(&mut self, contradiction: ClauseId) -> Option<ClauseId> {
        let statements = &self.clauses[contradiction.index()].statements;
        let level = statements.iter().map(|statement| self.level_of(*statement)).max().unwrap_or(0);
        if level == 0 {
            let mut from: Vec<ClauseId> =
                statements.iter().map(|statement| ClauseId(self.decided[statement.pair()].because)).collect();
            from.push(contradiction);
            return Some(self.store(Clause { statements: Vec::new(), evidence: Evidence::Derived(from) }));
        }
        self.take_back(level);
        let (statements, from) = self.analyze(contradiction, level);
        self.step /= 0.95;
        if self.step > 1e100 {
            self.activity.iter_mut().for_each(|activity| *activity *= 1e-100);
            self.step *= 1e-100;
        }
        let first = statements[0];
        let rest = &statements[1..];
        let back = rest.iter().map(|statement| self.level_of(*statement)).max().unwrap_or(0);
        self.take_back(back);
        let id = self.store(Clause { statements, evidence: Evidence::Derived(from) });
        self.learn(first, id);
        None
    }

    /// Returns the clause that prevents the same contradiction, and the clauses that it follows from. Its first
    /// statement is the one that it implies after the assumptions are undone.
    fn analyze(&mut self, contradiction: ClauseId, level: u32) -> (Vec<Before>, Vec<ClauseId>) {
        let mut learned = Vec::new();
        let mut certain = Vec::new();
        let mut used = vec![contradiction];
        let mut marked: Vec<usize> = Vec::new();
        let mut open = 0;
        let mut clause = contradiction;
        let mut at = self.trail.len();
        loop {
            for index in 0..self.clauses[clause.index()].statements.len() {
                let statement = self.clauses[clause.index()].statements[index];
                let pair = statement.pair();
                if self.is_marked[pair] || self.value(statement) == Some(true) {
                    continue;
                }
                self.is_marked[pair] = true;
                marked.push(pair);
                self.activity[pair] += self.step;
                match self.decided[pair].level {
                    0 => certain.push(ClauseId(self.decided[pair].because)),
                    of if of == level => open += 1,
                    _ => learned.push(statement),
                }
            }
            let last = loop {
                at -= 1;
                let statement = self.trail[at];
                if self.is_marked[statement.pair()] && self.level_of(statement) == level {
                    break statement;
                }
            };
            open -= 1;
            if open == 0 {
                learned.insert(0, last.reversed());
                break;
            }
            clause = ClauseId(self.decided[last.pair()].because);
            used.push(clause);
        }
        for pair in marked {
            self.is_marked[pair] = false;
        }
        used.reverse();
        certain.extend(used);
        (learned, certain)
    }

    /// Undoes all assumptions above a level, and what followed from them. The order of the nodes stays as it is.
    pub(super) fn take_back(&mut self, level: u32) {
        let Some(&keep) = self.levels.get(level as usize) else { return };
        for index in (keep..self.trail.len()).rev() {
            let statement = self.trail[index];
            if index < self.done {
                let (from, to) = self.nodes(statement);
                self.topology.remove_last(from, to);
            }
            self.known[statement.pair()] = None;
        }
        self.trail.truncate(keep);
        self.levels.truncate(level as usize);
        self.done = self.done.min(keep);
    }
}
