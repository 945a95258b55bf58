//! Checks that need the end of the history, or all of it. Their operations wait on disk, by key if the model allows that.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rashomon_history::{Call, Key, MicroOp, Operation, Outcome, Returned};
use rashomon_report::Verdict;
use rashomon_workloads::Model;

use crate::findings::verdict;
use crate::limits::{bytes, total_bytes};
use crate::strategy::{Context, GiveUp, Reason, Step, Strategy};

/// The store has the name of each part by its number, the size of each part by its name, and the chunks of its operations.
#[derive(Default)]
pub(crate) struct Deferred {
    is_by_key: bool,
    unwritten: BTreeMap<Option<Key>, Vec<Operation>>,
    unwritten_bytes: usize,
    parts: u64,
    /// For each node, a final transaction without steps. An element is only lost if the final reads of all nodes lack it.
    final_readers: BTreeMap<Option<Arc<str>>, Operation>,
}

impl Deferred {
    pub(crate) fn new(model: Model, first: &[Operation]) -> Self {
        let is_by_key = matches!(model, Model::SetFull | Model::TotalQueue) && Model::infer(first) != Ok(Model::Log);
        Self { is_by_key, ..Self::default() }
    }

    fn add(&mut self, key: Option<Key>, operation: Operation) {
        self.unwritten_bytes += bytes(&operation);
        self.unwritten.entry(key).or_default().push(operation);
    }

    fn write(&mut self, Context { store, limits, .. }: &mut Context) -> Result<(), GiveUp> {
        self.unwritten_bytes = 0;
        for (name, operations) in std::mem::take(&mut self.unwritten) {
            let (chunks, bytes): (u64, usize) = store.get(("size", &name))?.unwrap_or_default();
            if bytes > limits.max_bytes {
                return Err(GiveUp::Memory(limits.max_bytes));
            } else if chunks == 0 {
                store.put(("name", self.parts.to_be_bytes()), &name)?;
                self.parts += 1;
            }
            store.put(("size", &name), (chunks + 1, bytes + total_bytes(&operations)))?;
            store.put(("chunk", &name, chunks), operations)?;
        }
        Ok(())
    }

    /// Checks as many parts together as fit, so that counts of lost elements cover them all.
    fn check_all(&mut self, context: &mut Context) -> Result<(), GiveUp> {
        let (mut operations, mut bytes) = (Vec::new(), 0);
        for number in 0..self.parts.max(1) {
            let name: Option<Key> = context.store.get(("name", number.to_be_bytes()))?.flatten();
            let (chunks, size): (u64, usize) = context.store.get(("size", &name))?.unwrap_or_default();
            for chunk in 0..chunks {
                operations.extend(context.store.get::<Vec<Operation>>(("chunk", &name, chunk))?.unwrap_or_default());
            }
            bytes += size;
            if bytes > context.limits.exact_bytes / 2 || number + 1 >= self.parts {
                operations.extend(self.final_readers.values().cloned());
                context.run(&mut operations)?.inspect(|checked| context.findings.add(checked, &operations, false));
                (operations, bytes) = (Vec::new(), 0);
            }
        }
        Ok(())
    }
}

impl Strategy for Deferred {
    fn push(&mut self, operation: Operation, _: &mut Context) -> Result<(), GiveUp> {
        let (Call::Txn { ops }, true) = (&operation.call, self.is_by_key) else {
            self.add(operation.call.key().filter(|_| self.is_by_key).cloned(), operation);
            return Ok(());
        };
        if operation.is_final {
            self.final_readers.entry(operation.node.clone()).or_insert_with(|| with_steps(&operation, |_| false));
        }
        let shows_losses = |step: &MicroOp| operation.is_final || matches!(step, MicroOp::Append { .. });
        for key in BTreeSet::from_iter(ops.iter().filter(|step| shows_losses(step)).map(MicroOp::key)) {
            self.add(Some(key.clone()), with_steps(&operation, |step| step.key() == key && shows_losses(step)));
        }
        Ok(())
    }

    fn step(&mut self, step: Step<'_>, context: &mut Context) -> Result<bool, GiveUp> {
        // In other models, later operations may excuse what looks like a violation.
        let is_early = self.parts == 0
            && matches!(context.check.model(), Model::RwRegister | Model::Range | Model::RangeTxn | Model::Custom)
            && context.check.parameters().consistency != Some(rashomon_workloads::RequestedConsistency::Sequential);
        if step.reason == Reason::End {
            step.open.iter().try_for_each(|open| self.push(open.clone(), context))?;
            self.write(context)?;
            let first = context.findings.violation.take();
            let checked = self.check_all(context);
            context.findings.violation = context.findings.violation.take().or(first);
            checked?;
        } else if self.unwritten_bytes > if is_early { context.limits.exact_bytes } else { context.limits.window_bytes }
        {
            self.write(context)?;
        } else if step.reason == Reason::Request && is_early && context.findings.violation.is_none() {
            let mut operations = Vec::from_iter(self.unwritten.values().flatten().chain(step.open).cloned());
            let checked = context.run(&mut operations)?.filter(|checked| verdict(checked) != Verdict::Unknown);
            return Ok(checked.inspect(|checked| context.findings.add(checked, &operations, false)).is_some());
        }
        Ok(false)
    }
}

/// A transaction with only some of its steps.
pub(crate) fn with_steps(transaction: &Operation, is_kept: impl Fn(&MicroOp) -> bool) -> Operation {
    let mut part = transaction.clone();
    if let Call::Txn { ops } = &mut part.call {
        ops.retain(&is_kept);
    }
    if let Outcome::Ok(Returned::Txn(ops)) = &mut part.outcome {
        ops.retain(&is_kept);
    }
    part
}
