//! Every read of a counter returns a value between what was certainly added and what may have been added by then.
//!
//! An addition that completed before a read was invoked is part of the result. An addition that was invoked before the
//! read completed, and did not fail, may be part of it. So the result is at least the sum of the former and all
//! negative ones of the latter, and at most the sum of the former and all positive ones of the latter. A counter starts
//! at 0.
//!
//! A counter that converges guarantees this only for final reads, and their result must be the sum of some of the
//! additions. Any other read may miss any of the additions.

use rashomon_history::{Call, Key, MicroOp, Operation, Outcome, ReadValue, Returned, Value};

use super::run::{Halt, Inconclusive, Numbers, Run};
use crate::recorded::access::{completed, plain};
use crate::report::{AnomalyKind, UnknownReason};

/// What reads must return.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Promise {
    /// Every addition that was acknowledged before the read was invoked.
    AtOnce,
    /// The same, but only for final reads.
    AtTheEnd,
}

/// The sums of the additions to one counter, positive and negative ones separately.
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
    /// All additions that were invoked and did not fail.
    invoked_sums: Sums,
    /// The sums of the acknowledged additions after each acknowledgement, with its time.
    done: Vec<(u64, Sums)>,
}

impl Counter {
    /// The sums of the additions that were acknowledged before this time, if there were any.
    fn done_before(&self, instant: u64) -> Option<Sums> {
        let count = self.done.partition_point(|(completed_at, _)| *completed_at < instant);
        count.checked_sub(1).map(|last| self.done[last].1)
    }
}

struct Bounds {
    min: i128,
    max: i128,
}

struct Counters<'a> {
    keys: Numbers<&'a Key>,
    all: Vec<Counter>,
    promise: Promise,
}

pub(super) fn check(run: &mut Run<'_>, promise: Promise) -> Result<Inconclusive, Halt> {
    for name in ["attempt", "acknowledged", "read", "read-after-acknowledged", AnomalyKind::OutOfBounds.name()] {
        run.count(name, 0);
    }
    let completions = run.completions()?;
    let mut completions = completions.iter().copied().peekable();
    let mut counters = Counters { keys: Numbers::new(), all: Vec::new(), promise };
    for index in 0..=run.order.len() {
        let invoked = run.order.get(index).copied();
        let until = invoked.map_or(u64::MAX, |position| run.operation(position).invoke_index);
        // Events with the same position are concurrent, so invocations come first.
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
                    counters.all[counter].invoked_sums.add(by);
                }
            }
            (Call::Read { .. } | Call::Txn { .. }, None) => {}
            _ => return Err(Halt::UnsupportedOperation(position)),
        }
    }
    run.objects(counters.all.len());
    let inconclusive = (run.counted("read-after-acknowledged") == 0).then(|| {
        UnknownReason::nothing(match promise {
            Promise::AtOnce => "no read began after an addition was acknowledged",
            Promise::AtTheEnd => "no read that is marked as final began after an addition was acknowledged",
        })
    });
    Ok(inconclusive)
}

/// The amount that the operation adds; `None` if it is not an addition.
pub(super) fn added(operation: &Operation) -> Option<i128> {
    match operation.call {
        Call::Increment { by, .. } | Call::Add { value: Value::Int(by), .. } => Some(i128::from(by)),
        _ => None,
    }
}

/// The counters that the operation returned, with their values; nil is 0. `None` if the operation does not fit a
/// counter.
pub(super) fn sums(operation: &Operation) -> Option<Vec<(&Key, i128)>> {
    let Outcome::Ok(returned) = &operation.outcome else { return Some(Vec::new()) };
    let number = |value: &Value| match value {
        Value::Int(number) => Some(i128::from(*number)),
        Value::Nil => Some(0),
        Value::Text(_) | Value::Json(_) => None,
    };
    match (&operation.call, plain(returned)) {
        (Call::Increment { .. } | Call::Add { .. }, Returned::Done) => Some(Vec::new()),
        (call, Returned::Value(value)) => Some(vec![(call.key()?, number(value)?)]),
        (Call::Read { .. }, Returned::Map(counters)) => {
            counters.iter().map(|(key, value)| Some((key, number(value)?))).collect()
        }
        (Call::Txn { .. }, Returned::Txn(reads)) => {
            let observed = |read| match read {
                &MicroOp::Read { ref key, observed: Some(ReadValue::Value(ref value)) } => Some((key, number(value)?)),
                MicroOp::Read { .. } | MicroOp::ReadRange { .. } | MicroOp::Write { .. } | MicroOp::Append { .. } => {
                    None
                }
            };
            reads.iter().map(observed).collect()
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

    /// Compares the result of a completed operation with the bounds.
    fn complete(&mut self, run: &mut Run<'a>, position: u32) -> Result<(), Halt> {
        let operation = run.operation(position);
        for (key, observed) in sums(operation).ok_or(Halt::UnsupportedOperation(position))? {
            run.step()?;
            self.check_bounds(run, key, observed, position)?;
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

    fn check_bounds(&mut self, run: &mut Run<'a>, key: &'a Key, observed: i128, position: u32) -> Result<(), Halt> {
        let counter = self.number(run, key)?;
        let operation = run.operation(position);
        let is_promised = self.promise == Promise::AtOnce || operation.is_final;
        let before = self.all[counter].done_before(operation.invoke_index).filter(|_| is_promised);
        run.count("read", 1);
        run.count("read-after-acknowledged", u64::from(before.is_some()));
        let before = before.unwrap_or_default();
        let invoked_sums = self.all[counter].invoked_sums;
        let own = added(operation).unwrap_or(0);
        let bounds = Bounds {
            min: before.more + invoked_sums.less + own.max(0),
            max: before.less + invoked_sums.more + own.min(0),
        };
        let is_within = bounds.min <= observed && observed <= bounds.max;
        if !is_within {
            report_anomaly(run, key, position, observed, &bounds);
        } else if self.promise == Promise::AtTheEnd
            && operation.is_final
            && !is_sum(run, key, position, observed, &bounds)?
        {
            run.violation(AnomalyKind::OutOfBounds, Some(key), &[position], |describer| {
                format!("{}, but no selection of the additions makes {observed}.", describer.whole(position))
            });
        }
        Ok(())
    }
}

/// Whether the result of a final read is the sum of the acknowledged additions and some of the others. The result must
/// be within the bounds. If there are too many others to try, returns `true`.
fn is_sum(run: &mut Run<'_>, key: &Key, position: u32, observed: i128, bounds: &Bounds) -> Result<bool, Halt> {
    const MAX_STEPS: usize = 100_000_000;
    let reader = run.operation(position);
    // The lower bound has all subtractions in it, so leaving one out adds as much as an addition does.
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
    let Ok(wanted) = usize::try_from(observed - bounds.min) else {
        return Ok(true);
    };
    let Ok(width) = usize::try_from(bounds.max - bounds.min) else {
        return Ok(true);
    };
    if width.saturating_mul(others.len()) > MAX_STEPS {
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

fn report_anomaly(run: &mut Run<'_>, key: &Key, position: u32, observed: i128, bounds: &Bounds) {
    let Bounds { min, max } = *bounds;
    run.violation(AnomalyKind::OutOfBounds, Some(key), &[position], |describer| {
        let reason = if observed < min {
            format!("what had been acknowledged before made at least {min}")
        } else {
            format!("all that had been asked for by then made at most {max}")
        };
        format!("{}, but {reason}.", describer.whole(position))
    });
}
