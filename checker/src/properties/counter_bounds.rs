//! Every read of a counter lies between what was certainly added and what can have been added by then.
//!
//! An addition that came back before a read began is part of what the read saw; one that was asked for before the read
//! came back, and did not fail, may be. So a read sees at least the former and all negative ones of the latter, and at
//! most the former and all positive ones of the latter. A counter starts at 0.
//!
//! A counter that converges promises that only to final reads, and what they saw must be the sum of some of the additions.
//! Any other read may miss whatever was added.

use rashomon_history::{Call, Key, MicroOp, Operation, Outcome, Returned, Seen, Value};

use super::report::{AnomalyKind, PropertyWhy};
use super::run::{Doubt, Halt, Numbers, Run, completed, plain};

/// What reads have to see.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Promise {
    /// What was acknowledged before they began.
    AtOnce,
    /// The same, but only in final reads.
    AtTheEnd,
}

/// What was added to one counter, additions and subtractions apart.
#[derive(Clone, Copy, Default)]
struct Sums {
    more: i128,
    less: i128,
}

impl Sums {
    fn add(&mut self, by: i128) {
        self.more += by.max(0);
        self.less += by.min(0);
    }
}

#[derive(Default)]
struct Counter {
    /// All that was asked for and did not fail.
    asked: Sums,
    /// What had been acknowledged by each moment at which something was.
    done: Vec<(u64, Sums)>,
}

impl Counter {
    /// What was acknowledged before a moment, if anything was.
    fn done_before(&self, moment: u64) -> Option<Sums> {
        let count = self.done.partition_point(|(over, _)| *over < moment);
        count.checked_sub(1).map(|last| self.done[last].1)
    }
}

/// What a counter's value may be.
struct Bounds {
    least: i128,
    most: i128,
}

struct Counters<'a> {
    keys: Numbers<&'a Key>,
    all: Vec<Counter>,
    promise: Promise,
}

pub(super) fn check(run: &mut Run<'_>, promise: Promise) -> Result<Doubt, Halt> {
    for name in ["attempt", "acknowledged", "read", "read-after-acknowledged", AnomalyKind::OutOfBounds.name()] {
        run.count(name, 0);
    }
    let completions = run.completions()?;
    let mut completions = completions.iter().copied().peekable();
    let mut counters = Counters { keys: Numbers::new(), all: Vec::new(), promise };
    for place in 0..=run.order.len() {
        let invoked = run.order.get(place).copied();
        let until = invoked.map_or(u64::MAX, |position| run.operation(position).invoke_index);
        // Events of one position are concurrent: invocations first.
        while let Some(position) = completions.next_if(|position| {
            let completed = run.operation(*position).complete_index;
            invoked.is_none() || completed.is_some_and(|completed| completed < until)
        }) {
            counters.complete(run, position)?;
        }
        let Some(position) = invoked else { break };
        run.step()?;
        let operation = run.operation(position);
        match (&operation.call, added(operation)) {
            (_, Some(by)) => {
                run.count("attempt", 1);
                if let (Some(key), false) = (operation.call.key(), matches!(operation.outcome, Outcome::Fail(_))) {
                    let counter = counters.number(run, key)?;
                    counters.all[counter].asked.add(by);
                }
            }
            (Call::Read { .. } | Call::Txn { .. }, None) => {}
            _ => return Err(Halt::NotOfTheProperty(position)),
        }
    }
    run.objects(counters.all.len());
    let doubt = (run.counted("read-after-acknowledged") == 0).then(|| {
        PropertyWhy::nothing(match promise {
            Promise::AtOnce => "no read began after an addition was acknowledged",
            Promise::AtTheEnd => "no read that is marked as final began after an addition was acknowledged",
        })
    });
    Ok(doubt)
}

/// How much the operation adds; `None` if it is no addition.
pub(super) fn added(operation: &Operation) -> Option<i128> {
    match operation.call {
        Call::Increment { by, .. } | Call::Add { value: Value::Int(by), .. } => Some(i128::from(by)),
        _ => None,
    }
}

/// The counters that the operation saw, and what they held or came to; nothing is 0. `None` if it is none of a counter's.
pub(super) fn sums(operation: &Operation) -> Option<Vec<(&Key, i128)>> {
    let Outcome::Ok(returned) = &operation.outcome else { return Some(Vec::new()) };
    let number = |value: &Value| match value {
        Value::Int(number) => Some(i128::from(*number)),
        Value::Nil => Some(0),
        Value::Text(_) => None,
    };
    match (&operation.call, plain(returned)) {
        (Call::Increment { .. } | Call::Add { .. }, Returned::Done) => Some(Vec::new()),
        (call, Returned::Value(value)) => Some(vec![(call.key()?, number(value)?)]),
        (Call::Read { .. }, Returned::Map(counters)) => {
            counters.iter().map(|(key, value)| Some((key, number(value)?))).collect()
        }
        (Call::Txn { .. }, Returned::Txn(reads)) => {
            let seen = |read| match read {
                &MicroOp::Read { ref key, seen: Some(Seen::Value(ref value)) } => Some((key, number(value)?)),
                MicroOp::Read { .. } | MicroOp::Write { .. } | MicroOp::Append { .. } => None,
            };
            reads.iter().map(seen).collect()
        }
        _ => None,
    }
}

impl<'a> Counters<'a> {
    fn number(&mut self, run: &mut Run<'a>, key: &'a Key) -> Result<usize, Halt> {
        let number = self.keys.number(run, key)?;
        if number == self.all.len() {
            run.push(&mut self.all, Counter::default())?;
        }
        Ok(number)
    }

    /// Holds what came back against the bounds.
    fn complete(&mut self, run: &mut Run<'a>, position: u32) -> Result<(), Halt> {
        let operation = run.operation(position);
        for (key, seen) in sums(operation).ok_or(Halt::NotOfTheProperty(position))? {
            run.step()?;
            self.hold_against(run, key, seen, position)?;
        }
        if let (Some(by), Some(key)) = (added(operation), operation.call.key()) {
            run.count("acknowledged", 1);
            let counter = self.number(run, key)?;
            let done = &mut self.all[counter].done;
            let mut sums = done.last().map_or(Sums::default(), |(_, sums)| *sums);
            sums.add(by);
            run.push(done, (completed(operation), sums))?;
        }
        Ok(())
    }

    fn hold_against(&mut self, run: &mut Run<'a>, key: &'a Key, seen: i128, position: u32) -> Result<(), Halt> {
        let counter = self.number(run, key)?;
        let operation = run.operation(position);
        let is_promised = self.promise == Promise::AtOnce || operation.is_final;
        let before = self.all[counter].done_before(operation.invoke_index).filter(|_| is_promised);
        run.count("read", 1);
        run.count("read-after-acknowledged", u64::from(before.is_some()));
        let (before, asked, own) = (before.unwrap_or_default(), self.all[counter].asked, added(operation).unwrap_or(0));
        let bounds =
            Bounds { least: before.more + asked.less + own.max(0), most: before.less + asked.more + own.min(0) };
        let is_within = bounds.least <= seen && seen <= bounds.most;
        if !is_within {
            tell(run, key, position, seen, &bounds);
        } else if self.promise == Promise::AtTheEnd && operation.is_final && !is_sum(run, key, position, seen, &bounds)?
        {
            run.violation(AnomalyKind::OutOfBounds, Some(key), &[position], |story| {
                format!("{}, but no selection of the additions makes {seen}.", story.whole(position))
            });
        }
        Ok(())
    }
}

/// Whether the acknowledged additions and some of the others make what a final read saw, which lies within the bounds. Too
/// many others are not tried: then it may.
fn is_sum(run: &mut Run<'_>, key: &Key, position: u32, seen: i128, bounds: &Bounds) -> Result<bool, Halt> {
    const MOST_STEPS: usize = 100_000_000;
    let reader = run.operation(position);
    // The least has all subtractions in it: to leave one out adds as much as an addition does.
    let mut others: Vec<usize> = Vec::new();
    for operation in run.operations {
        run.step()?;
        let is_open = completed(operation) >= reader.invoke_index && operation.invoke_index <= completed(reader);
        let is_other = !std::ptr::eq(operation, reader) && !matches!(operation.outcome, Outcome::Fail(_));
        if let Some(by) = added(operation).filter(|by| *by != 0)
            && is_open
            && is_other
            && operation.call.key() == Some(key)
        {
            run.push(&mut others, usize::try_from(by.unsigned_abs()).unwrap_or(usize::MAX))?;
        }
    }
    let (Ok(wanted), Ok(width)) = (usize::try_from(seen - bounds.least), usize::try_from(bounds.most - bounds.least))
    else {
        return Ok(true);
    };
    if width.saturating_mul(others.len()) > MOST_STEPS {
        return Ok(true);
    }
    let mut reached = run.filled(width + 1, false)?;
    reached[0] = true;
    let others_bytes = others.capacity() * size_of::<usize>();
    for by in others {
        run.step()?;
        for sum in (by..=width).rev() {
            reached[sum] |= reached[sum - by];
        }
    }
    run.release(width + 1);
    run.release(others_bytes);
    Ok(reached[wanted])
}

fn tell(run: &mut Run<'_>, key: &Key, position: u32, seen: i128, bounds: &Bounds) {
    let Bounds { least, most } = *bounds;
    run.violation(AnomalyKind::OutOfBounds, Some(key), &[position], |story| {
        let reason = if seen < least {
            format!("what had been acknowledged before made at least {least}")
        } else {
            format!("all that had been asked for by then made at most {most}")
        };
        format!("{}, but {reason}.", story.whole(position))
    });
}
