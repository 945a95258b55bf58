//! Transactions on lists. Old transactions are forgotten if they depend on no others. If all later ones see their appends, no cycle can
//! lead through them.

use std::collections::BTreeSet;

use borsh::{BorshDeserialize, BorshSerialize};
use rashomon_checker::transactions::{Consistency, Order};
use rashomon_history::{Call, Key, MicroOp, Operation, Outcome, ReadValue, Returned, Time, Value};
use rustc_hash::FxHashMap;

use super::Checkpoints;
use crate::checkpoint::{end, in_checkpoint, is_ok, is_void, make_up, new_process};
use crate::deferred::with_steps;
use crate::strategy::{Context, GiveUp};

pub(crate) struct Lists(pub(crate) Consistency);

/// What forgotten transactions did to one list.
#[derive(Default, BorshSerialize, BorshDeserialize)]
struct List {
    elements: Vec<Value>,
    time: Time,
    /// The appends that no read had returned, and whether each was a whole transaction.
    unread: Vec<(Operation, bool)>,
}

fn steps(operation: &Operation) -> &[MicroOp] {
    match (&operation.call, operation.outcome.returned()) {
        (_, Some(Returned::Txn(ops))) | (Call::Txn { ops }, _) => ops,
        _ => &[],
    }
}

fn reads(operation: &Operation) -> impl Iterator<Item = (&Key, &[Value])> {
    steps(operation).iter().filter_map(|step| match step {
        MicroOp::Read { key, observed: Some(ReadValue::List(list)) } => Some((key, &list[..])),
        MicroOp::Read { key, observed: Some(_) } => Some((key, &[][..])),
        _ => None,
    })
}

fn appends(operation: &Operation) -> impl Iterator<Item = (&Key, &Value)> {
    steps(operation)
        .iter()
        .filter_map(|step| if let MicroOp::Append { key, value } = step { Some((key, value)) } else { None })
}

/// Makes a single read or append a transaction of one step.
fn make_transaction(operation: &mut Operation) {
    let (step, observed) = match (&operation.call, operation.outcome.returned()) {
        (Call::Append { key, value }, _) => (MicroOp::Append { key: key.clone(), value: value.clone() }, None),
        (Call::Read { key }, returned) => (MicroOp::Read { key: key.clone(), observed: None }, returned),
        _ => return,
    };
    let result = match observed {
        Some(Returned::List(list)) => {
            MicroOp::Read { key: step.key().clone(), observed: Some(ReadValue::List(list.clone())) }
        }
        Some(Returned::Value(value)) => {
            MicroOp::Read { key: step.key().clone(), observed: Some(ReadValue::Value(value.clone())) }
        }
        Some(_) => return,
        None => step.clone(),
    };
    if is_ok(operation) {
        operation.outcome = Outcome::Ok(Returned::Txn(vec![result]));
    }
    operation.call = Call::Txn { ops: vec![step] };
}

impl List {
    /// Whether the read adds no dependency that leads to a forgotten transaction.
    fn precedes(&self, read: &[Value], has_real_time: bool) -> bool {
        let Some(rest) = read.strip_prefix(&self.elements[..]) else { return false };
        let (committed, unknown): (Vec<_>, Vec<_>) = self.unread.iter().partition(|(operation, _)| is_ok(operation));
        let next = Vec::from_iter(
            committed.iter().flat_map(|(operation, _)| appends(operation)).map(|(_, value)| value.clone()),
        );
        rest.starts_with(&next)
            && committed.windows(2).all(|pair| has_real_time && end(&pair[0].0) < pair[1].0.invoke_index)
            && unknown
                .iter()
                .all(|(operation, is_whole)| *is_whole || !appends(operation).any(|(_, value)| rest.contains(value)))
    }
}

impl Checkpoints for Lists {
    fn restore(&mut self, recent: &mut [Operation], context: &mut Context) -> Result<Vec<Operation>, GiveUp> {
        recent.iter_mut().for_each(make_transaction);
        let mut by_key = FxHashMap::<&Key, Vec<&[Value]>>::default();
        recent.iter().flat_map(reads).for_each(|(key, read)| by_key.entry(key).or_default().push(read));
        let (mut checkpoint, has_real_time) = (Vec::new(), self.0.order() == Order::Realtime);
        for (key, reads) in by_key {
            let Some(list) = context.store.get::<List>(key)? else { continue };
            if !reads.iter().all(|read| list.precedes(read, has_real_time)) {
                let reason = format!(
                    "a read of {key} depends on the order of transactions before {}, which were forgotten",
                    list.time
                );
                context.findings.add_doubt(GiveUp::NeedsWholeHistory(reason));
            }
            // One transaction for each state that was read: no read must seem to be of an intermediate state.
            let lengths = reads.iter().map(|read| read.len().min(list.elements.len())).chain([0, list.elements.len()]);
            for range in Vec::from_iter(BTreeSet::from_iter(lengths)).windows(2) {
                let append = |value: &Value| MicroOp::Append { key: key.clone(), value: value.clone() };
                let ops = Vec::from_iter(list.elements[range[0]..range[1]].iter().map(append));
                make_up(&mut checkpoint, Call::Txn { ops: ops.clone() }, Returned::Txn(ops), list.time);
            }
            let read = |observed| vec![MicroOp::Read { key: key.clone(), observed }];
            make_up(
                &mut checkpoint,
                Call::Txn { ops: read(None) },
                Returned::Txn(read(Some(ReadValue::List(list.elements)))),
                list.time,
            );
            for (operation, _) in list.unread {
                checkpoint.push(Operation { process: new_process(&checkpoint), ..operation });
            }
        }
        Ok(checkpoint)
    }

    fn forget(
        &mut self,
        recent: &mut Vec<Operation>,
        horizon: u64,
        is_forced: bool,
        context: &mut Context,
    ) -> Result<(), GiveUp> {
        recent.retain(|operation| !is_void(operation) || end(operation) >= horizon);
        // At other levels, a later transaction may read any old state.
        let may_forget = is_forced || self.0.implies(Consistency::StrongSnapshotIsolation);
        let Some(versions) = may_forget.then(|| Versions::of(recent)).flatten() else { return Ok(()) };
        let (is_old, lengths) = versions.closed_prefix(recent, horizon, self.0.order(), is_forced);
        let mut lists = FxHashMap::<usize, List>::default();
        for (at, operation) in recent.iter().enumerate().filter(|(at, _)| is_old[*at]) {
            let accesses = versions.of_transaction(at);
            for access in accesses {
                let (key, longest) = versions.lists[access.list];
                let list = match lists.get_mut(&access.list) {
                    Some(list) => list,
                    None => lists.entry(access.list).or_insert(context.store.get(key)?.unwrap_or_default()),
                };
                list.time = list.time.max(operation.completed.unwrap_or_default());
                if list.elements.len() < lengths[access.list] {
                    list.elements = longest[..lengths[access.list]].to_vec();
                    list.unread.retain(|(unread, _)| !appends(unread).any(|(_, value)| list.elements.contains(value)));
                }
                if access.is_unread {
                    let mut part =
                        with_steps(operation, |step| matches!(step, MicroOp::Append { .. }) && step.key() == key);
                    if !is_ok(operation) && accesses.iter().any(|access| !access.is_unread) {
                        (part.outcome, part.complete_index) =
                            (Outcome::Ok(Returned::Txn(steps(&part).to_vec())), Some(horizon));
                    }
                    list.unread.push((in_checkpoint(part), accesses.iter().all(|other| other.list == access.list)));
                    list.unread.dedup();
                }
            }
        }
        lists.into_iter().try_for_each(|(number, list)| context.store.put(versions.lists[number].0, list))?;
        let mut is_old = is_old.into_iter();
        recent.retain(|_| is_old.next() == Some(false));
        Ok(())
    }
}

/// A read or an append, with the lengths of its list before and after it.
struct Access {
    list: usize,
    before: usize,
    after: usize,
    /// An append that comes after all reads.
    is_unread: bool,
}

struct Versions<'a> {
    /// With the longest read.
    lists: Vec<(&'a Key, &'a [Value])>,
    accesses: Vec<Access>,
    /// For each transaction, its first access.
    starts: Vec<usize>,
}

impl<'a> Versions<'a> {
    /// `None` if reads don't identify appends: elements are repeated, or there are other steps.
    fn of(transactions: &'a [Operation]) -> Option<Self> {
        let (mut numbers, mut lists) = (FxHashMap::default(), Vec::<(&Key, &[Value])>::new());
        for operation in transactions {
            let is_supported = |step: &MicroOp| matches!(step, MicroOp::Read { .. } | MicroOp::Append { .. });
            (matches!(operation.call, Call::Txn { .. }) && steps(operation).iter().all(is_supported)).then_some(())?;
            for (key, read) in reads(operation).chain(appends(operation).map(|(key, _)| (key, &[][..]))) {
                let number = *numbers.entry(key).or_insert(lists.len());
                lists.extend((number == lists.len()).then_some((key, read)));
                lists[number].1 = std::cmp::max_by_key(lists[number].1, read, |read| read.len());
            }
        }
        // A position becomes `None` when its append is found.
        let mut positions = FxHashMap::default();
        for (list, (_, longest)) in lists.iter().enumerate() {
            longest
                .iter()
                .enumerate()
                .all(|(at, value)| positions.insert((list, value), Some(at)).is_none())
                .then_some(())?;
        }
        let (mut accesses, mut starts) = (Vec::new(), vec![0]);
        for operation in transactions {
            let read = |(key, read): (_, &[Value])| Access {
                list: numbers[key],
                before: read.len(),
                after: read.len(),
                is_unread: false,
            };
            accesses.extend(reads(operation).map(read));
            for (key, value) in appends(operation).filter(|_| !is_void(operation)) {
                let list = numbers[key];
                let before = positions.insert((list, value), None).unwrap_or(Some(lists[list].1.len()))?;
                accesses.push(Access { list, before, after: before + 1, is_unread: before == lists[list].1.len() });
            }
            starts.push(accesses.len());
        }
        Some(Self { lists, accesses, starts })
    }

    fn of_transaction(&self, at: usize) -> &[Access] {
        &self.accesses[self.starts[at]..self.starts[at + 1]]
    }

    /// The old transactions that depend on no others, and the length of each list after them.
    fn closed_prefix(
        &self,
        transactions: &[Operation],
        horizon: u64,
        order: Order,
        is_forced: bool,
    ) -> (Vec<bool>, Vec<usize>) {
        let mut is_old = vec![true; transactions.len()];
        // The shortest state of each list that another transaction depends on, and the first completion of another one.
        let (mut needed, mut first_ends) = (vec![usize::MAX; self.lists.len()], FxHashMap::default());
        let lengths = |is_counted: &dyn Fn(usize) -> bool| {
            let mut lengths = vec![0; self.lists.len()];
            let accesses = (0..transactions.len()).filter(|at| is_counted(*at)).flat_map(|at| self.of_transaction(at));
            accesses
                .filter(|access| !access.is_unread)
                .for_each(|access| lengths[access.list] = access.after.max(lengths[access.list]));
            lengths
        };
        let mut has_changed = true;
        while std::mem::take(&mut has_changed) {
            let proven = lengths(&|at| is_old[at] && is_ok(&transactions[at]));
            for (at, operation) in transactions.iter().enumerate().rev() {
                let (accesses, session) =
                    (self.of_transaction(at), (order == Order::Process).then_some(operation.process));
                let has_effect = is_ok(operation) || accesses.iter().any(|access| !access.is_unread);
                let is_proven = is_ok(operation) || accesses.iter().any(|access| access.after <= proven[access.list]);
                let stays = end(operation) >= horizon
                    || !is_forced && accesses.iter().any(|access| access.is_unread)
                    || has_effect && (!is_proven || accesses.iter().any(|access| access.after > needed[access.list]))
                    || first_ends.get(&session).is_some_and(|first| *first < operation.invoke_index);
                if stays && std::mem::take(&mut is_old[at]) {
                    has_changed = true;
                    for access in accesses.iter().filter(|access| !access.is_unread || has_effect) {
                        needed[access.list] = access.before.min(needed[access.list]);
                    }
                    if order != Order::Data && is_ok(operation) {
                        first_ends
                            .entry(session)
                            .and_modify(|first: &mut u64| *first = end(operation).min(*first))
                            .or_insert(end(operation));
                    }
                }
            }
        }
        let lengths = lengths(&|at| is_old[at]);
        (is_old, lengths)
    }
}
