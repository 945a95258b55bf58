//! Each offset has one value, and each record comes from a send of its own.

use super::records::{Entry, Records, Report, is_ok, received_by};
use crate::properties::run::{Halt, Numbers, Run};
use crate::report::{AnomalyKind, Claim};

pub(super) fn check<'a>(run: &mut Run<'a>, records: &Records<'a>) -> Result<(), Halt> {
    for at_offset in records.sorted.chunk_by(|one, other| records.location(*one) == records.location(*other)) {
        run.step()?;
        if let [one, other, ..] = *at_offset {
            let key = records.key(one.entry);
            let evidence = records.evidence(run, &[one, other]);
            run.violation(AnomalyKind::InconsistentOffset, Some(key), &evidence, |describer| {
                let first = records.describe(describer, one);
                let second = records.describe(describer, other);
                format!("Offset {} of {key} has two values: {first}; but {second}.", one.offset)
            });
        }
    }
    for entry in &records.entries {
        run.step()?;
        check_duplicates(run, records, entry);
        check_origin(run, records, entry);
    }
    Ok(())
}

fn check_duplicates<'a>(run: &mut Run<'a>, records: &Records<'a>, entry: &Entry<'a>) {
    let Entry { value, sends, offsets, first_send: Some(send), first_reports: [Some(one), Some(other)], .. } = *entry
    else {
        return;
    };
    if offsets > sends {
        let key = records.key(one.entry);
        let mut evidence = records.evidence(run, &[one, other]);
        evidence.push(send);
        run.violation(AnomalyKind::Duplicated, Some(key), &evidence, |describer| {
            let sends = if sends == 1 { "1 send".into() } else { format!("{sends} sends") };
            let first = records.describe(describer, one);
            let second = records.describe(describer, other);
            format!("{value} is at {offsets} offsets of {key}, but only {sends} can have added it: {first}; {second}.")
        });
    }
}

/// Reports a value that was polled before any send that can have added it was invoked.
fn check_origin<'a>(run: &mut Run<'a>, records: &Records<'a>, entry: &Entry<'a>) {
    let Some(poll) = entry.first_poll else { return };
    let is_in_time = |send: &u32| run.operation(*send).invoke_index <= received_by(run.operation(poll.operation));
    if entry.first_send.as_ref().is_some_and(is_in_time) {
        return;
    }
    let key = records.key(poll.entry);
    let value = entry.value.clone();
    let reader = poll.operation as usize;
    match entry.first_failed_send.filter(is_in_time) {
        Some(failed) => {
            let claims = vec![Claim::FailedWrite { key: key.clone(), value, writer: failed as usize, reader }];
            run.violation_with_claims(
                AnomalyKind::AbortedRead,
                Some(key),
                &[failed, poll.operation],
                claims,
                |describer| format!("{}; but {}.", records.describe(describer, poll), describer.whole(failed)),
            );
        }
        None => {
            let claims = vec![Claim::NoAttempt { key: key.clone(), value, reader }];
            run.violation_with_claims(AnomalyKind::Unexpected, Some(key), &[poll.operation], claims, |describer| {
                let polled = records.describe(describer, poll);
                format!("{polled}; but no client had tried to send {} to {key} by then.", entry.value)
            });
        }
    }
}

pub(super) fn check_send_order<'a>(run: &mut Run<'a>, records: &Records<'a>) -> Result<(), Halt> {
    let mut producers: Numbers<(u64, u32)> = Numbers::new();
    // For each process and log, the last send and the report of its offset.
    let mut last: Vec<(u32, Report)> = Vec::new();
    for index in 0..run.order.len() {
        run.step()?;
        let send = run.order[index];
        let Some(later) = offset_report(run, records, send) else { continue };
        let producer = producers.number(run, (run.operation(send).process.0, records.entry(later.entry).log))?;
        if producer == last.len() {
            run.push(&mut last, (send, later))?;
            continue;
        }
        let (earlier_send, earlier) = std::mem::replace(&mut last[producer], (send, later));
        let is_internal = records.transaction(earlier_send) == records.transaction(send);
        let key = Some(records.key(later.entry));
        let describe = |describer, send: u32, report: Report| match records.describe(describer, report) {
            described if report.operation == send => described,
            polled => format!("{} ({polled})", describer.whole(send)),
        };
        // A send with an unknown outcome may take effect after later operations of its process.
        if later.offset <= earlier.offset && (is_internal || is_ok(run.operation(earlier_send))) {
            let evidence = [records.evidence(run, &[earlier, later]), vec![earlier_send, send]].concat();
            run.violation(AnomalyKind::NonmonotonicSend, key, &evidence, |describer| {
                let first = describe(describer, earlier_send, earlier);
                let second = describe(describer, send, later);
                format!("A later record did not get a higher offset: {first}; then {second}.")
            });
        } else if is_internal && let Some(other) = records.between(earlier, later) {
            run.remark(AnomalyKind::SendSkip, key, &[earlier_send, send, other.operation], |describer| {
                let first = describe(describer, earlier_send, earlier);
                let second = describe(describer, send, later);
                format!(
                    "{first}; then {second}. Another record is between them: {}.",
                    records.describe(describer, other)
                )
            });
        }
    }
    Ok(())
}

/// The offset of a committed send: the one that it received, or else the one at which its value was polled.
fn offset_report<'a>(run: &Run<'a>, records: &Records<'a>, send: u32) -> Option<Report> {
    let number = records.committed_entry(run, send)?;
    let entry = records.entry(number);
    match run.operation(send).sent_offset() {
        Some(offset) => Some(Report { operation: send, entry: number, offset }),
        None => entry.first_poll.filter(|_| entry.sends == 1 && entry.offsets == 1),
    }
}
