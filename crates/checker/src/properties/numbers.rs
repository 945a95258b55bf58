//! The numbers that a process gets for one object never decrease: versions, fencing tokens, offsets of sent records
//! and, on request, the numbers that reads return.

use rashomon_history::{Call, Key, Outcome, Returned, Value};

use super::run::{Halt, Inconclusive, Numbers, Run};
use crate::recorded::access::plain;
use crate::report::{AnomalyKind, UnknownReason};

/// The kind of a number.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum NumberKind {
    Version,
    Token,
    Offset,
    Value,
}

impl NumberKind {
    fn name(self) -> &'static str {
        match self {
            Self::Version => "version",
            Self::Token => "token",
            Self::Offset => "offset",
            Self::Value => "value",
        }
    }
}

/// The highest number so far, and the operation that returned it.
#[derive(Clone, Copy)]
struct Highest {
    number: i128,
    position: u32,
}

struct Monotonic<'a> {
    objects: Numbers<Option<&'a Key>>,
    /// One stream for each process, object and kind of number.
    streams: Numbers<(u64, usize, NumberKind)>,
    highest: Vec<Highest>,
}

pub(super) fn check_monotonic(run: &mut Run<'_>, values: bool) -> Result<Inconclusive, Halt> {
    for name in ["observed", "compared", AnomalyKind::NonMonotonic.name()] {
        run.count(name, 0);
    }
    let mut all = Monotonic { objects: Numbers::new(), streams: Numbers::new(), highest: Vec::new() };
    for index in 0..run.order.len() {
        run.step()?;
        let position = run.order[index];
        let operation = run.operation(position);
        let Outcome::Ok(returned) = &operation.outcome else { continue };
        if let Returned::Versioned { version, .. } = returned {
            all.see(run, position, NumberKind::Version, i128::from(*version))?;
        }
        let is_number = values && matches!(operation.call, Call::Read { .. } | Call::Increment { .. });
        match plain(returned) {
            Returned::Token(token) => all.see(run, position, NumberKind::Token, i128::from(*token))?,
            Returned::Offset(offset) => all.see(run, position, NumberKind::Offset, i128::from(*offset))?,
            Returned::Value(Value::Int(value)) if is_number => {
                all.see(run, position, NumberKind::Value, i128::from(*value))?;
            }
            _ => {}
        }
    }
    run.objects(all.objects.len());
    let inconclusive = (run.counted("compared") == 0)
        .then(|| UnknownReason::nothing("no process was told two versions, tokens, offsets or values of one object"));
    Ok(inconclusive)
}

impl<'a> Monotonic<'a> {
    fn see(&mut self, run: &mut Run<'a>, position: u32, carries: NumberKind, number: i128) -> Result<(), Halt> {
        let operation = run.operation(position);
        let key = operation.call.key();
        let object = self.objects.number(run, key)?;
        let stream = self.streams.number(run, (operation.process.0, object, carries))?;
        run.count("observed", 1);
        if stream == self.highest.len() {
            return run.push(&mut self.highest, Highest { number, position });
        }
        run.count("compared", 1);
        let before = self.highest[stream];
        if number < before.number {
            run.violation(AnomalyKind::NonMonotonic, key, &[before.position, position], |describer| {
                let earlier = describer.whole(before.position);
                let later = describer.whole(position);
                let name = carries.name();
                let from = before.number;
                format!("{earlier}; then {later}: the {name} went down from {from} to {number}.")
            });
        } else {
            self.highest[stream] = Highest { number, position };
        }
        Ok(())
    }
}

pub(super) fn check_unique_ids(run: &mut Run<'_>) -> Result<Inconclusive, Halt> {
    for name in ["attempt", "acknowledged", AnomalyKind::Duplicated.name()] {
        run.count(name, 0);
    }
    let mut keys: Numbers<&Key> = Numbers::new();
    let mut ids: Numbers<(usize, &Value)> = Numbers::new();
    let mut first: Vec<u32> = Vec::new();
    for index in 0..run.order.len() {
        run.step()?;
        let position = run.order[index];
        let operation = run.operation(position);
        let Call::Generate { key } = &operation.call else { return Err(Halt::UnsupportedOperation(position)) };
        run.count("attempt", 1);
        let Outcome::Ok(returned) = &operation.outcome else { continue };
        let Returned::Value(id) = plain(returned) else { return Err(Halt::UnsupportedOperation(position)) };
        run.count("acknowledged", 1);
        let object = keys.number(run, key)?;
        let number = ids.number(run, (object, id))?;
        if number == first.len() {
            run.push(&mut first, position)?;
            continue;
        }
        let other = first[number];
        run.violation(AnomalyKind::Duplicated, Some(key), &[other, position], |describer| {
            format!(
                "{}, and {}: the same identifier was given twice.",
                describer.whole(other),
                describer.whole(position)
            )
        });
    }
    run.objects(keys.len());
    let inconclusive =
        (run.counted("acknowledged") < 2).then(|| UnknownReason::nothing("fewer than two identifiers were given"));
    Ok(inconclusive)
}
