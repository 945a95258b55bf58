//! Decides whether some operations are sequentially consistent.

use super::append_only;
use super::graph::Graph;
use super::parts::{Core, UntimedModel};
use super::program::{Called, OpId, Program};
use super::repair::repair;
use super::saturate::{self, Readers};
use super::walk::{Walk, Walked};
use crate::budget::{Budget, Stopped};
use crate::recorded::{Change, HistoryModel};

/// The result for some operations. Numbers are positions in the history.
pub(super) enum Decision {
    /// A legal order that keeps the order of each process.
    Order(Vec<usize>),
    /// Operations that contradict each other.
    Contradiction(Vec<usize>),
    Open(Stopped),
}

/// Maximum number of steps for the search of each object. This keeps hard objects from using up the time of easy ones.
const STEPS_PER_OBJECT: u64 = 200_000;

/// The steps of each search in the first round: this many, and more for each operation. They double with each round.
const FIRST_STEPS: u64 = 20_000;

const FIRST_STEPS_PER_OPERATION: u64 = 30;

/// The search of all orders gets only a part of them, because each of its steps looks at all processes.
const SEARCH_PART: u64 = 4;

/// Decides a part of a history with one search. Each operation comes with the process that invoked it.
pub(super) fn decide<M: HistoryModel>(model: &M, called: Vec<Called<'_>>, budget: &Budget) -> Decision {
    Prepared::new(model, called, budget).map_or_else(Decision::Contradiction, |all| all.search(model, budget))
}

/// Decides a whole history. `parts` has the same operations by object.
pub(super) fn decide_all<M: HistoryModel>(
    model: &M,
    called: Vec<Called<'_>>,
    parts: &[UntimedModel<'_>],
    budget: &Budget,
) -> Decision {
    let all = match Prepared::new(model, called, budget) {
        Ok(prepared) => prepared,
        Err(positions) => return Decision::Contradiction(positions),
    };
    let program = &all.program;
    let has_registers = program.changes.iter().all(|change| *change == Change::Replaces);
    let limited = |steps: u64| Budget { steps, ..*budget };
    let mut round = 0;
    let mut steps = FIRST_STEPS + FIRST_STEPS_PER_OPERATION * program.ops.len() as u64;
    loop {
        match all.search(model, &limited(if has_registers || round == 0 { steps / SEARCH_PART } else { u64::MAX })) {
            Decision::Open(Stopped::StepsSpent) => {}
            decision => return decision,
        }
        if has_registers {
            let suspects = match repair(model, program, round, &limited(steps)) {
                Ok(order) => return all.order(order),
                Err(suspects) => suspects,
            };
            if let Some(positions) =
                contradiction_among_suspects(model, (program, parts), &suspects, &limited(FIRST_STEPS))
            {
                return Decision::Contradiction(positions);
            }
        }
        // One object that is not sequentially consistent on its own is enough.
        if round == 0 && program.changes.len() > 1 {
            for part in program.by_object() {
                if let found @ Decision::Contradiction(_) = decide(model, part, &limited(STEPS_PER_OBJECT)) {
                    return found;
                }
            }
        }
        (round, steps) = (round + 1, steps.saturating_mul(2));
    }
}

/// Whether trying all orders finds no legal one, without relying on the earlier reasoning. `None` if the budget runs
/// out.
pub(super) fn is_confirmed<M: HistoryModel>(model: &M, called: Vec<Called<'_>>, budget: &Budget) -> Option<bool> {
    let program = Program::new(model, called).without_promises();
    match Walk::new(model, &program, &Graph::new(&program.ends), budget).run() {
        Walked::Order(_) => Some(false),
        Walked::Exhausted => Some(true),
        Walked::Stopped(_) => None,
    }
}

/// A program with the known order of its operations.
struct Prepared<'a> {
    program: Program<'a>,
    graph: Graph,
}

impl<'a> Prepared<'a> {
    /// If the operations contradict each other, returns an error with the positions of some that do.
    fn new<M: HistoryModel>(model: &M, called: Vec<Called<'a>>, budget: &Budget) -> Result<Self, Vec<usize>> {
        let mut program = Program::new(model, called);
        let mut graph = Graph::new(&program.ends);
        append_only::add_edges(model, &mut program, &mut graph);
        program.find_dependencies(model);
        let readers = Readers::new(&program, &mut graph).map_err(|op| program.positions(vec![op]))?;
        if budget.check_limits(graph.bytes()).is_ok() {
            readers.saturate(&program, &mut graph, budget).map_err(|ops| program.positions(ops))?;
        }
        match saturate::overused_value(&program) {
            Some(ops) => Err(program.positions(ops)),
            None => Ok(Self { program, graph }),
        }
    }

    fn order(&self, ops: Vec<OpId>) -> Decision {
        Decision::Order(ops.into_iter().map(|op| self.program.ops[op as usize].entry.position).collect())
    }

    fn search<M: HistoryModel>(&self, model: &M, budget: &Budget) -> Decision {
        let position = |op: OpId| self.program.ops[op as usize].entry.position;
        match Walk::new(model, &self.program, &self.graph, budget).run() {
            Walked::Order(order) => self.order(order),
            Walked::Exhausted => Decision::Contradiction((0..self.program.ops.len() as OpId).map(position).collect()),
            Walked::Stopped(reason) => Decision::Open(reason),
        }
    }
}

/// The numbers of suspects that are tried together.
const GROUP_SIZES: [usize; 6] = [2, 4, 8, 16, 32, 64];

/// Suspects with more possible sources are left out, first with the lower limit.
const MAX_SOURCES: [usize; 2] = [8, 64];

/// The positions of operations that contradict each other. `suspects` has the most likely ones first, and `budget` is
/// that of each attempt.
pub(super) fn contradiction_among_suspects<M: HistoryModel>(
    model: &M,
    (program, parts): (&Program<'_>, &[UntimedModel<'_>]),
    suspects: &[OpId],
    budget: &Budget,
) -> Option<Vec<usize>> {
    let mut groups: Vec<Vec<usize>> = Vec::new();
    for max_sources in MAX_SOURCES {
        let has_few = |op: &OpId| program.class(*op).helpers.as_ref().is_some_and(|all| all.len() <= max_sources);
        for size in GROUP_SIZES {
            let group = with_context(program, suspects.iter().copied().filter(has_few).take(size));
            if !group.is_empty() && !groups.contains(&group) {
                groups.push(group);
            }
        }
    }
    groups.into_iter().take_while(|_| !budget.is_late()).find(|group| {
        let decision = Core::new(model, parts, group, budget).part(group, |called| decide(model, called, budget));
        matches!(decision, Some(Decision::Contradiction(_)))
    })
}

/// The sorted positions of the operations, of their sources, and of the changes with which their own processes replace
/// a source or precede an operation.
fn with_context(program: &Program<'_>, suspects: impl Iterator<Item = OpId>) -> Vec<usize> {
    let mut group = Vec::new();
    for op in suspects {
        let is_change = |other: &OpId| {
            program.is_change(*other) && program.ops[*other as usize].object == program.ops[op as usize].object
        };
        group.push(op);
        group.extend((program.start(program.ops[op as usize].process)..op).rfind(is_change));
        for source in program.class(op).helpers.iter().flatten() {
            group.push(*source);
            group.extend((source + 1..program.ends[program.ops[*source as usize].process as usize]).find(is_change));
        }
    }
    let mut positions = program.positions(group);
    positions.sort_unstable();
    positions.dedup();
    positions
}
