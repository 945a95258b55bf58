//! The operations of each process in order. Operations, objects and processes are numbers.

use rashomon_history::{Call, Returned};
use rustc_hash::{FxHashMap, FxHashSet};

use crate::model::{ObjectKey, Observed};
use crate::recorded::{Change, HistoryModel, Shape};
use crate::search::{self, ClassId};

pub(super) type Entry<'a> = crate::operation::Entry<'a, Call, Returned>;

/// An operation, with the process that invoked it.
pub(super) type Called<'a> = (u64, Entry<'a>);

/// The number of an operation. Operations are ordered by process, and then by their order in the process.
pub(super) type OpId = u32;

/// Whether an operation took effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Status {
    /// Yes: it completed, or another operation is legal only because of it.
    Certain,
    /// Unknown. It is the last operation of its process.
    Open,
    /// Unknown, but no other operation can depend on it.
    Irrelevant,
}

pub(super) struct Op<'a> {
    pub(super) entry: Entry<'a>,
    pub(super) process: u32,
    pub(super) object: u32,
    pub(super) class: ClassId,
    pub(super) status: Status,
    /// If the outcome is unknown, an operation that is legal only because this one took effect.
    pub(super) observer: Option<OpId>,
}

/// Operations with the same call and the same result.
pub(super) struct Class<'a> {
    pub(super) does: search::Class<'a, Call, Returned>,
    /// Whether other operations can influence its legality.
    pub(super) is_dependent: bool,
    /// The operations that can make it legal; `None` if any can.
    pub(super) helpers: Option<Vec<OpId>>,
    /// Whether it is legal in the initial state.
    pub(super) is_legal_at_first: bool,
}

impl Class<'_> {
    /// The operation without which it is never legal, if there is exactly one.
    pub(super) fn source(&self) -> Option<OpId> {
        match self.helpers.as_deref() {
            Some([source]) if !self.is_legal_at_first => Some(*source),
            _ => None,
        }
    }
}

pub(super) struct Program<'a> {
    pub(super) ops: Vec<Op<'a>>,
    /// The end of each process in `ops`.
    pub(super) ends: Vec<OpId>,
    pub(super) classes: Vec<Class<'a>>,
    /// How the operations change each object.
    pub(super) changes: Vec<Change>,
    /// The objects that only grow, but whose order the graph does not determine, because elements repeat.
    pub(super) repeating: FxHashMap<u32, Shape>,
}

/// Maximum number of helpers to store, on average per operation of a long history.
const HELPERS_MAX: usize = 64;

/// Not generic, because sorting is slow to compile.
fn sort(entries: &mut [Called<'_>]) {
    entries.sort_by_key(|(process, entry)| (*process, entry.invoked, entry.position));
}

impl<'a> Program<'a> {
    /// Creates the program from operations and their processes. The dependencies are not known yet.
    pub(super) fn new<M: HistoryModel>(model: &M, mut entries: Vec<Called<'a>>) -> Self {
        entries.retain(|(_, entry)| !entry.is_optional() || !model.is_pure(entry.call, entry.returned));
        sort(&mut entries);
        let mut program = Self {
            ops: Vec::new(),
            ends: Vec::new(),
            classes: Vec::new(),
            changes: Vec::new(),
            repeating: FxHashMap::default(),
        };
        let mut objects: FxHashMap<ObjectKey<'a>, u32> = FxHashMap::default();
        let mut classes: FxHashMap<(&Call, Option<&Returned>), ClassId> = FxHashMap::default();
        let mut last = None;
        for (process, entry) in entries {
            // An operation with unknown outcome ends its process.
            let goes_on = last == Some(process) && program.ops.last().is_some_and(|op| op.status == Status::Certain);
            if !goes_on {
                program.ends.push(0);
            }
            last = Some(process);
            let change = model.change_kind(entry.call);
            let object = *objects.entry(model.object(entry.call)).or_insert_with(|| {
                program.changes.push(change);
                (program.changes.len() - 1) as u32
            });
            if program.changes[object as usize] != change {
                program.changes[object as usize] = Change::Other;
            }
            let class = *classes.entry((entry.call, entry.returned)).or_insert_with(|| {
                program.classes.push(Class {
                    does: search::Class {
                        call: entry.call,
                        returned: entry.returned,
                        is_pure: model.is_pure(entry.call, entry.returned),
                    },
                    is_dependent: model.observes(entry.call, entry.returned) != Observed::NOTHING,
                    helpers: None,
                    is_legal_at_first: model.step(&model.init(), entry.call, entry.returned).is_some(),
                });
                (program.classes.len() - 1) as ClassId
            });
            let status = if entry.is_optional() { Status::Open } else { Status::Certain };
            program.ops.push(Op {
                entry,
                process: (program.ends.len() - 1) as u32,
                object,
                class,
                status,
                observer: None,
            });
            if let Some(end) = program.ends.last_mut() {
                *end = program.ops.len() as OpId;
            }
        }
        program
    }

    /// The same program, but only the steps of the model count.
    pub(super) fn without_promises(mut self) -> Self {
        self.changes.fill(Change::Other);
        self
    }

    pub(super) fn by_object(&self) -> Vec<Vec<Called<'a>>> {
        let mut parts = vec![Vec::new(); self.changes.len()];
        for op in &self.ops {
            parts[op.object as usize].push((u64::from(op.process), op.entry));
        }
        parts
    }

    pub(super) fn start(&self, process: u32) -> OpId {
        process.checked_sub(1).map_or(0, |before| self.ends[before as usize])
    }

    pub(super) fn class(&self, op: OpId) -> &Class<'a> {
        &self.classes[self.ops[op as usize].class as usize]
    }

    /// Whether the operation certainly changed its object.
    pub(super) fn is_change(&self, op: OpId) -> bool {
        self.ops[op as usize].status == Status::Certain && !self.class(op).does.is_pure
    }

    /// The positions of the operations, and of those that show that they took effect.
    pub(super) fn positions(&self, mut ops: Vec<OpId>) -> Vec<usize> {
        let mut next = 0;
        while let Some(op) = ops.get(next) {
            let observer = self.ops[*op as usize].observer.filter(|observer| !ops.contains(observer));
            ops.extend(observer);
            next += 1;
        }
        ops.into_iter().map(|op| self.ops[op as usize].entry.position).collect()
    }

    /// Finds out which operations can make others legal, which operations with unknown outcome certainly took effect,
    /// and which of them don't matter. For objects that only grow, `increment.rs` does this.
    pub(super) fn find_dependencies<M: HistoryModel>(&mut self, model: &M) {
        self.find_helpers(model);
        self.find_needed();
    }

    fn find_helpers<M: HistoryModel>(&mut self, model: &M) {
        let mut by_effect: FxHashMap<(u32, u64), Vec<OpId>> = FxHashMap::default();
        for (op, Op { entry, object, class, .. }) in (0..).zip(&self.ops) {
            if !self.classes[*class as usize].does.is_pure {
                by_effect.entry((*object, model.effect(entry.call))).or_default().push(op);
            }
        }
        let mut object_of = vec![0; self.classes.len()];
        for op in &self.ops {
            object_of[op.class as usize] = op.object;
        }
        let mut left = (self.ops.len() * HELPERS_MAX).max(1 << 22);
        for (class, object) in object_of.into_iter().enumerate() {
            let change = self.changes[object as usize];
            if matches!(change, Change::Grows(_)) {
                continue;
            }
            let Observed::Effects(effects) =
                model.observes(self.classes[class].does.call, self.classes[class].does.returned)
            else {
                continue;
            };
            let mut helpers: Vec<OpId> = Vec::new();
            for ops in effects.iter().filter_map(|effect| by_effect.get(&(object, *effect))) {
                left = left.saturating_sub(ops.len());
                if left == 0 {
                    return;
                }
                helpers.extend(ops);
            }
            if change == Change::Replaces {
                // An operation that replaces the whole state makes this one legal on its own, or not at all.
                helpers.retain(|helper| {
                    let helper = &self.class(*helper).does;
                    let class = &self.classes[class].does;
                    let state = model.step(&model.init(), helper.call, helper.returned);
                    state.is_none_or(|state| model.step(&state, class.call, class.returned).is_some())
                });
            }
            helpers.sort_unstable();
            helpers.dedup();
            self.classes[class].helpers = Some(helpers);
        }
    }

    /// Finds out which operations with unknown outcome certainly took effect, and which of them don't matter.
    fn find_needed(&mut self) {
        let certain = (0..).zip(&self.ops).filter(|(_, op)| op.status == Status::Certain);
        let mut certain: Vec<(ClassId, OpId)> = certain.map(|(number, op)| (op.class, number)).collect();
        certain.sort_unstable();
        certain.dedup_by_key(|(class, _)| *class);
        while let Some((class, op)) = certain.pop() {
            if let Some(source) = self.classes[class as usize].source()
                && self.ops[source as usize].status == Status::Open
            {
                let needed = &mut self.ops[source as usize];
                (needed.status, needed.observer) = (Status::Certain, Some(op));
                certain.push((needed.class, source));
            }
        }
        let mut helpers: FxHashSet<OpId> = FxHashSet::default();
        let mut objects: FxHashSet<u32> = FxHashSet::default();
        for op in &self.ops {
            match &self.classes[op.class as usize].helpers {
                Some(ops) => helpers.extend(ops),
                None => drop(objects.insert(op.object)),
            }
        }
        for (number, op) in (0..).zip(&mut self.ops) {
            if op.status == Status::Open && !helpers.contains(&number) && !objects.contains(&op.object) {
                op.status = Status::Irrelevant;
            }
        }
    }
}
