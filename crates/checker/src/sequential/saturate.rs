//! Derives the order of operations from the values that were read.
//!
//! If a read returned the value of one write, every other write to the object comes before that write or after the
//! read. So a write that must come before the read must also come before that write, and a write that must come after
//! that write must also come after the read. These edges are added until no more follow. A cycle then proves that there
//! is no legal order. Without a cycle there mostly is one, and a search finds it.
//!
//! The rule is known from the saturation of Biswas and Enea ("On the complexity of checking transactional consistency",
//! 2019).

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;

use super::graph::{EdgeReason, Graph};
use super::program::{OpId, Program, Status};
use crate::budget::{Budget, Pace};
use crate::recorded::Change;

/// The operation that another one needs before it, with no change of the object in between. `None` stands for the
/// initial state.
type Source = Option<OpId>;

/// What the observed values require. Only the last read of a value in each process is stored.
pub(super) struct Readers {
    /// Reads, each with the write whose value it returned.
    sources: Vec<(OpId, OpId)>,
    /// The operations that certainly changed each object, by process.
    changes: Vec<Vec<(u32, Vec<OpId>)>>,
}

impl Readers {
    /// Adds the edges that follow directly from the values. If an operation is illegal in every order, returns an error
    /// with that operation.
    pub(super) fn new(program: &Program<'_>, graph: &mut Graph) -> Result<Self, OpId> {
        let mut last: FxHashMap<(u32, u32, Source), OpId> = FxHashMap::default();
        let mut changes: Vec<Vec<(u32, Vec<OpId>)>> = program.changes.iter().map(|_| Vec::new()).collect();
        for (op, details) in (0..).zip(&program.ops) {
            if program.is_change(op) {
                let own = &mut changes[details.object as usize];
                match own.last_mut().filter(|(process, _)| *process == details.process) {
                    Some((_, ops)) => ops.push(op),
                    None => own.push((details.process, vec![op])),
                }
            }
            let class = program.class(op);
            let Some(helpers) =
                class.helpers.as_ref().filter(|_| class.is_dependent && details.status == Status::Certain)
            else {
                continue;
            };
            if helpers.is_empty() && !class.is_legal_at_first {
                return Err(op);
            }
            let source = class.source().filter(|source| *source != op);
            if let Some(source) = source {
                graph.add(source, op, EdgeReason::Both);
            }
            if program.changes[details.object as usize] == Change::Replaces && (source.is_some() || helpers.is_empty())
            {
                last.insert((details.object, details.process, source), op);
            }
        }
        let mut sources = Vec::new();
        for ((object, _, source), reader) in last {
            match source {
                Some(source) => sources.push((reader, source)),
                None => {
                    let firsts = changes[object as usize].iter();
                    let firsts = firsts.filter_map(|(_, ops)| ops.iter().find(|other| **other != reader));
                    firsts.for_each(|first| graph.add(reader, *first, EdgeReason::Both));
                }
            }
        }
        sources.sort_unstable();
        Ok(Self { sources, changes })
    }

    /// Adds the edges that follow from others, until there are no more or the budget runs out. If the operations can't
    /// be put in order, returns an error with the operations of a cycle.
    pub(super) fn saturate(&self, program: &Program<'_>, graph: &mut Graph, budget: &Budget) -> Result<(), Vec<OpId>> {
        let mut pace = Pace::new();
        loop {
            graph.order().map_err(|edges| graph.cycle(&edges))?;
            let known = graph.edges.len();
            for (reader, source) in &self.sources {
                if pace.tick() && budget.check_limits(graph.bytes()).is_err() {
                    return Ok(());
                }
                let object = program.ops[*reader as usize].object;
                for (process, ops) in &self.changes[object as usize] {
                    add_following(graph, (*reader, *source), (*process, ops));
                }
            }
            if graph.edges.len() == known {
                return Ok(());
            }
        }
    }
}

/// Adds the edges between a read, the write that it observed, and the changes of one process.
fn add_following(graph: &mut Graph, (reader, source): (OpId, OpId), (process, changes): (u32, &[OpId])) {
    let is_other = |op: &&OpId| **op != reader && **op != source;
    let before = changes.partition_point(|op| *op < graph.reached(reader, process));
    if let Some(other) = changes[..before].iter().rev().find(is_other)
        && !graph.precedes(*other, source)
    {
        graph.add(*other, source, EdgeReason::Path(reader, *other, reader));
    }
    let after = changes.partition_point(|op| !graph.precedes(source, *op));
    if let Some(other) = changes[after..].iter().find(is_other)
        && !graph.precedes(reader, *other)
    {
        graph.add(reader, *other, EdgeReason::Path(source, source, *other));
    }
}

/// Finds more changes that replace a value, such as compare-and-sets, than the value has writes. Returns both.
pub(super) fn overused_value(program: &Program<'_>) -> Option<Vec<OpId>> {
    let mut by_class: Vec<Vec<OpId>> = vec![Vec::new(); program.classes.len()];
    for (op, details) in (0..).zip(&program.ops) {
        if program.is_change(op) && program.changes[details.object as usize] == Change::Replaces {
            by_class[details.class as usize].push(op);
        }
    }
    // By object, by the writes that the changes can replace, and by whether they can replace the initial value.
    let mut groups: BTreeMap<(u32, &[OpId], bool), Vec<OpId>> = BTreeMap::new();
    for (class, ops) in program.classes.iter().zip(by_class).filter(|(class, _)| class.is_dependent) {
        if let (Some(writes), Some(op)) = (&class.helpers, ops.first()) {
            let object = program.ops[*op as usize].object;
            groups.entry((object, writes, class.is_legal_at_first)).or_default().extend(ops);
        }
    }
    groups.into_iter().find_map(|((_, writes, is_initial), changes)| {
        let mut ops = [writes, changes.get(..=writes.len() + usize::from(is_initial))?].concat();
        ops.sort_unstable();
        ops.dedup();
        Some(ops)
    })
}
