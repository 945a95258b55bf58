//! Lists and sets whose elements repeat: an element can only be added if the shortest remaining read contains it.

use std::collections::BTreeSet;

use rustc_hash::FxHashMap;

use super::program::{OpId, Program};
use crate::model::Observed;
use crate::recorded::{HistoryModel, Shape};

/// What the remaining reads require of the objects in [`Program::repeating`].
pub(super) struct NextReads {
    objects: FxHashMap<u32, Object>,
    /// For each class of these objects: the effects of the elements that it returns, or of the one that it adds. Those
    /// of sets are sorted.
    elements: Vec<Vec<u64>>,
}

struct Object {
    shape: Shape,
    /// The number of elements that were added.
    length: usize,
    /// The remaining reads, by the number of their elements.
    reads: BTreeSet<(usize, OpId)>,
}

impl NextReads {
    pub(super) fn new<M: HistoryModel>(model: &M, program: &Program<'_>) -> Self {
        let object =
            |(number, shape): (&u32, &Shape)| (*number, Object { shape: *shape, length: 0, reads: BTreeSet::new() });
        let mut objects: FxHashMap<u32, Object> = program.repeating.iter().map(object).collect();
        let mut elements = vec![Vec::new(); program.classes.len()];
        for (op, details) in (0..).zip(&program.ops) {
            let Some(object) = objects.get_mut(&details.object) else { continue };
            let does = &program.class(op).does;
            let own = &mut elements[details.class as usize];
            if !does.is_pure {
                *own = vec![model.effect(does.call)];
            } else if let Observed::Effects(mut returned) = model.observes(does.call, does.returned) {
                if object.shape == Shape::Set {
                    returned.sort_unstable();
                }
                object.reads.insert((returned.len(), op));
                *own = returned;
            }
        }
        Self { objects, elements }
    }

    /// Whether the shortest remaining read allows the operation to come next.
    pub(super) fn allow(&self, program: &Program<'_>, op: OpId) -> bool {
        let elements = |op: OpId| &self.elements[program.ops[op as usize].class as usize];
        let object = self.objects.get(&program.ops[op as usize].object).filter(|_| !program.class(op).does.is_pure);
        object.and_then(|object| Some((object, object.reads.first()?))).is_none_or(|(object, (_, read))| {
            match object.shape {
                Shape::List => elements(*read).get(object.length) == elements(op).first(),
                Shape::Set => elements(*read).binary_search(&elements(op)[0]).is_ok(),
            }
        })
    }

    /// Counts an operation as taken or as remaining.
    pub(super) fn count(&mut self, program: &Program<'_>, op: OpId, is_taken: bool) {
        let details = &program.ops[op as usize];
        let Some(object) = self.objects.get_mut(&details.object) else { return };
        let read = (self.elements[details.class as usize].len(), op);
        match (program.class(op).does.is_pure, is_taken) {
            (true, true) => _ = object.reads.remove(&read),
            (true, false) => _ = object.reads.insert(read),
            (false, true) => object.length += 1,
            (false, false) => object.length -= 1,
        }
    }
}
