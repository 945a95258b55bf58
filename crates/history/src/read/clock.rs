//! Times in foreign formats: whole nanoseconds, seconds with a fraction, or missing. Lines may not be ordered by time.

use crate::error::brief;
use crate::read::form::Form;
use crate::{NemesisEvent, Operation, Time};

/// The unit of a file's times, in nanoseconds.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Unit(u64);

impl Unit {
    /// The unit of whole numbers.
    pub(crate) const NANOSECONDS: Self = Self(1);

    /// The unit of a time that has a fraction: seconds, unless that would be centuries after 1970. Then it is a
    /// calendar time in milliseconds or microseconds. The smallest unit in a file applies to all of its times.
    pub(crate) fn of_fraction(time: &Form<'_>) -> Option<Self> {
        Some(Self(match time.float().filter(|time| time.fract() != 0.0)? {
            ..1e10 => 1_000_000_000,
            ..1e13 => 1_000_000,
            _ => 1000,
        }))
    }

    /// Converts a time. `None` if it is unknown, which is written as null or as a negative number.
    pub(crate) fn time(self, field: &str, form: &Form<'_>) -> Result<Option<Time>, String> {
        match (form.untagged(), form.float()) {
            (Form::Nil, _) => Ok(None),
            (Form::Int(time), _) => Ok(u64::try_from(*time).ok().map(|time| Time(time.saturating_mul(self.0)))),
            (_, Some(time)) if self.0 == 1 && time.fract() != 0.0 => {
                Err(format!("{field} is {time}, but earlier times are whole nanoseconds; write all in nanoseconds"))
            }
            (_, Some(time)) => Ok((time >= 0.0).then(|| self.scaled(time))),
            _ => Err(format!("{field} is {}; write a number of nanoseconds", brief(form))),
        }
    }

    /// Converts the fraction separately, because a large float would lose its digits.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "not negative, and cut at the largest")]
    #[expect(clippy::cast_precision_loss, reason = "a unit is small")]
    fn scaled(self, time: f64) -> Time {
        let fraction = (time.fract() * self.0 as f64).round() as u64;
        Time((time.trunc() as u64).saturating_mul(self.0).saturating_add(fraction))
    }
}

/// The position of an event, to be replaced.
enum Slot<'a> {
    Invoked(&'a mut u64),
    Completed(&'a mut u64),
    Nemesis(&'a mut u64),
}

/// Renumbers all events by their times. Intervals are closed: at equal times, invocations come before completions, so
/// that their operations are concurrent.
pub(crate) fn number_by_time(operations: &mut [Operation], nemesis: &mut [NemesisEvent]) {
    let mut events: Vec<(Time, u64, Slot<'_>)> = Vec::with_capacity(2 * operations.len() + nemesis.len());
    for operation in operations.iter_mut() {
        events.push((operation.invoked, operation.invoke_index, Slot::Invoked(&mut operation.invoke_index)));
        if let (Some(time), Some(index)) = (operation.completed, &mut operation.complete_index) {
            events.push((time, *index, Slot::Completed(index)));
        }
    }
    events.extend(nemesis.iter_mut().map(|event| (event.time, event.index, Slot::Nemesis(&mut event.index))));
    events.sort_by_key(|(time, index, slot)| (*time, matches!(slot, Slot::Completed(_)), *index));
    for (position, (_, _, slot)) in (0..).zip(events) {
        match slot {
            Slot::Invoked(index) | Slot::Completed(index) | Slot::Nemesis(index) => *index = position,
        }
    }
    operations.sort_by_key(|operation| operation.invoke_index);
    nemesis.sort_by_key(|event| event.index);
}

/// No run takes this long (three years). Larger times are calendar times, and are converted to times since the first
/// event.
pub(crate) const LONGEST_RUN: Time = Time(100_000_000_000_000_000);

/// Converts calendar times to times since the start of the run. The events must be in order.
pub(crate) fn count_from_start(operations: &mut [Operation], nemesis: &mut [NemesisEvent]) {
    let first = operations.first().map(|operation| operation.invoked).into_iter();
    let Some(start) = first.chain(nemesis.first().map(|event| event.time)).min().filter(|start| *start > LONGEST_RUN)
    else {
        return;
    };
    let since = |time: &mut Time| time.0 = time.0.saturating_sub(start.0);
    for operation in operations {
        since(&mut operation.invoked);
        operation.completed.iter_mut().for_each(since);
    }
    nemesis.iter_mut().for_each(|event| since(&mut event.time));
}
