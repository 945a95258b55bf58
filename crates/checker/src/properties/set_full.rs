//! Checks that no element of a set or a list is lost.
//!
//! An element is *known* from the time at which its add was acknowledged or a read that returned it completed,
//! whichever came first. A read that was invoked later and does not return the element *missed* it. Then the element is
//!
//! - **not replicated** if one final read returned it, but it is missing from the last final read of a node. If no read is
//!   marked as final, and nodes may be behind: if it would be lost, but the last read of another node returned it; or else
//! - **stable** if it was read and never missed, or if all reads that missed it completed before the invocation of a
//!   read that returned it: then it is also **stale**;
//! - **lost** if a read missed it that was invoked after all reads that returned it, if any, had completed;
//! - **dubious** if it was missed, but the reads that returned it overlap those that missed it, so its status is unknown;
//! - **never read** if no read that was invoked late enough looked for it, and no read returned it.
//!
//! The cost is linear in the size of the reads.

use rashomon_history::{Call, Key, Outcome, Returned, Value, duration};

use super::run::{Halt, Inconclusive, Run};
use super::set_element::{Element, NONE, SetElements};
use crate::recorded::access::{completed, plain};
use crate::recorded::describe::Describer;
use crate::report::{AnomalyKind, Claim, Damage, UnknownReason};

pub(super) fn check(run: &mut Run<'_>, linearizable: bool) -> Result<Inconclusive, Halt> {
    const KINDS: [AnomalyKind; 7] = [
        AnomalyKind::Lost,
        AnomalyKind::NotReplicated,
        AnomalyKind::Stale,
        AnomalyKind::Dubious,
        AnomalyKind::Duplicated,
        AnomalyKind::Unexpected,
        AnomalyKind::AbortedRead,
    ];
    for name in ["attempt", "acknowledged", "read", "stable", "never-read"] {
        run.count(name, 0);
    }
    for kind in KINDS {
        run.count(kind.name(), 0);
    }
    run.order_by_object()?;
    let mut sets = SetElements::new();
    for index in 0..run.order.len() {
        run.step()?;
        read(run, &mut sets, run.order[index])?;
    }
    run.objects(sets.keys.len());
    sets.find_misses(run)?;
    sets.find_last_miss_completions(run)?;
    sets.find_losses(run)?;
    sets.find_final_misses(run)?;
    // In a linearizable set no node may be behind, so the latest read counts for all of them.
    if !linearizable {
        sets.find_remaining_copies(run)?;
    }
    let mut stable_after = Vec::new();
    let mut lost_after = Vec::new();
    let mut lost = 0;
    let mut acknowledged = 0;
    for number in 0..sets.elements.len() {
        run.step()?;
        let element = &sets.elements[number];
        report_unexpected(run, element);
        acknowledged += u64::from(element.is_acknowledged);
        match element.status(run) {
            ElementStatus::Unknown => {}
            ElementStatus::NeverRead => run.count("never-read", 1),
            ElementStatus::Stable { after_ns } => {
                run.count("stable", 1);
                run.push(&mut stable_after, after_ns)?;
                if element.missed != NONE {
                    report_missed(run, element, AnomalyKind::Stale, linearizable);
                }
            }
            ElementStatus::Dubious => report_missed(run, element, AnomalyKind::Dubious, linearizable),
            ElementStatus::NotReplicated => report_not_replicated(run, element),
            ElementStatus::Lost { after_ns } => {
                lost += u64::from(element.is_acknowledged);
                run.push(&mut lost_after, after_ns)?;
                report_lost(run, element);
            }
        }
    }
    if lost > 0 {
        run.damage(Damage::LostElements { lost, acknowledged });
    } else if !lost_after.is_empty() {
        // These elements were read, but never acknowledged.
        run.damage(Damage::Violations { kind: AnomalyKind::Lost, count: lost_after.len() as u64 });
    }
    run.latencies("stable", stable_after);
    run.latencies("lost", lost_after);
    let may_lack_copy = |element: &&Element<'_>| (1..element.acknowledged_appends).contains(&element.last_copies);
    let lacks_copy = sets.elements.iter().find(may_lack_copy).map(|Element { value, .. }| {
        UnknownReason::undecided(format!(
            "{value} was appended more often than the last read returned it, and set-full can't distinguish the \
             copies; use --model list-append"
        ))
    });
    Ok(inconclusive_reason(run).or(lacks_copy))
}

fn read<'a>(run: &mut Run<'a>, sets: &mut SetElements<'a>, position: u32) -> Result<(), Halt> {
    let operation = run.operation(position);
    match (&operation.call, &operation.outcome) {
        (Call::Add { key, value } | Call::Append { key, value }, outcome) => {
            run.count("attempt", u64::from(!matches!(outcome, Outcome::Fail(_))));
            run.count("acknowledged", u64::from(matches!(outcome, Outcome::Ok(_))));
            sets.put(run, key, value, position)
        }
        (Call::Read { .. } | Call::Contains { .. }, Outcome::Fail(_) | Outcome::Info(_)) => Ok(()),
        (call, Outcome::Ok(returned)) => {
            run.count("read", 1);
            match (call, plain(returned)) {
                (Call::Read { key }, Returned::List(values)) => sets.add_read(run, key, values, position),
                (Call::Read { key }, Returned::Value(Value::Nil)) => sets.add_read(run, key, &[], position),
                (Call::Contains { key, value }, Returned::Flag(is_present)) => {
                    sets.add_contains(run, key, value, *is_present, position)
                }
                _ => Err(Halt::UnsupportedOperation(position)),
            }
        }
        _ => Err(Halt::UnsupportedOperation(position)),
    }
}

enum ElementStatus {
    /// It is unknown whether the element ever existed.
    Unknown,
    NeverRead,
    /// Returned by all reads that were invoked more than this time after the element was known.
    Stable {
        after_ns: u64,
    },
    Dubious,
    NotReplicated,
    /// Returned by no read that was invoked more than this time after the element was known.
    Lost {
        after_ns: u64,
    },
}

impl Element<'_> {
    fn status(&self, run: &Run<'_>) -> ElementStatus {
        if self.known == NONE {
            return ElementStatus::Unknown;
        }
        let after_ns = |position: u32| if position == NONE { 0 } else { self.age_ns(run, position) };
        if self.final_missed != NONE {
            ElementStatus::NotReplicated
        } else if self.is_lost(run) {
            ElementStatus::Lost { after_ns: after_ns(self.last_observed) }
        } else if self.last_observed == NONE {
            ElementStatus::NeverRead
        } else if self.missed == NONE || self.missed_completed < run.operation(self.last_observed).invoke_index {
            ElementStatus::Stable { after_ns: after_ns(self.missed) }
        } else {
            ElementStatus::Dubious
        }
    }
}

/// Reports anomalies of an element that do not depend on its status.
fn report_unexpected(run: &mut Run<'_>, element: &Element<'_>) {
    let Element { value, put, failed, first_observed, twice, max_copies, appends, .. } = *element;
    if max_copies > appends.max(1) {
        let key = run.operation(twice).call.key();
        run.violation(AnomalyKind::Duplicated, key, &[twice], |describer| {
            let times = if appends > 1 { format!("more than {appends} times") } else { "more than once".into() };
            format!("{}, with {value} in it {times}.", describer.whole(twice))
        });
    }
    if first_observed == NONE {
        return;
    }
    let completed_at = completed(run.operation(first_observed));
    if let Some(key) = run.operation(first_observed).call.key()
        && (put == NONE || completed_at < run.operation(put).invoke_index)
    {
        run.unwritten_value((key, value), first_observed, (failed != NONE).then_some(failed), "add");
    }
}

/// Reports an element that one read missed, and that another one returned later or at the same time.
fn report_missed(run: &mut Run<'_>, element: &Element<'_>, kind: AnomalyKind, linearizable: bool) {
    let Element { known, missed, last_observed, .. } = *element;
    let key = run.operation(known).call.key();
    let age_ns = element.age_ns(run, missed);
    let explain = |describer: Describer<'_>| {
        let later = match kind {
            AnomalyKind::Dubious => "whether it was there afterwards can't be said",
            _ => "later it was there",
        };
        let was = describe_miss(describer, element, missed);
        format!(
            "{was}, {} after it was known to be there; {later}: {}.",
            duration(age_ns),
            describer.whole(last_observed)
        )
    };
    if linearizable {
        run.violation(kind, key, &[known, missed], explain);
    } else {
        run.remark(kind, key, &[known, missed, last_observed], explain);
    }
}

fn report_not_replicated(run: &mut Run<'_>, element: &Element<'_>) {
    let Element { known, final_missed, final_observed, .. } = *element;
    let key = run.operation(known).call.key();
    let [lacking_node, other_node] = [final_missed, final_observed]
        .map(|read| run.operation(read).node.as_deref().map_or(String::new(), |node| format!(" at {node}")));
    let is_marked = run.operation(final_missed).is_final;
    run.violation(AnomalyKind::NotReplicated, key, &[known, final_missed], |describer| {
        let miss = describe_miss(describer, element, final_missed);
        let other = describer.whole(final_observed);
        if is_marked {
            format!(
                "{miss}. That was a final read{lacking_node}. Another one{other_node} returned the element: {other}."
            )
        } else {
            format!("{miss}. No later read returned the element, but the last read{other_node} still did: {other}.")
        }
    });
}

fn report_lost(run: &mut Run<'_>, element: &Element<'_>) {
    let Element { known, missed, last_observed, .. } = *element;
    let key = run.operation(known).call.key();
    let never_read = |key: &Key| Claim::NeverRead { key: key.clone(), element: element.value.clone() };
    // Workloads with transactions only pass their final reads to this check, so earlier reads may have seen the element.
    let has_all_reads = !run.operation(missed).is_final;
    let claims = key.filter(|_| last_observed == NONE && has_all_reads).map(never_read).into_iter().collect();
    run.violation_with_claims(AnomalyKind::Lost, key, &[known, missed], claims, |describer| {
        let was = describe_miss(describer, element, missed);
        let observed = match last_observed {
            NONE if has_all_reads => "No read ever saw it.".to_owned(),
            NONE => "That was a final read.".to_owned(),
            observed if observed == known => "No read saw it afterwards.".to_owned(),
            observed => format!("The last that saw it: {}.", describer.whole(observed)),
        };
        format!("{was}. {observed}")
    });
}

/// Describes a miss, as in "process 1 added 7 to s, from 0.001 s to 0.002 s; but process 2 read [] from s, from 0.003 s
/// to 0.004 s, without 7".
fn describe_miss(describer: Describer<'_>, element: &Element<'_>, missed: u32) -> String {
    let Element { value, known, .. } = *element;
    format!("{}; but {}, without {value}", describer.whole(known), describer.whole(missed))
}

fn inconclusive_reason(run: &Run<'_>) -> Inconclusive {
    let dubious = run.counted(AnomalyKind::Dubious.name());
    if run.counted("read") == 0 {
        Some(UnknownReason::nothing("no read succeeded"))
    } else if run.counted("stable") == 0 && dubious == 0 {
        Some(UnknownReason::nothing("no element was both acknowledged and looked for afterwards"))
    } else if dubious > 0 {
        Some(UnknownReason::undecided(format!(
            "{dubious} elements may be lost: the last reads that missed them overlap those that saw them; a read at the \
             end, when nothing else goes on, would help"
        )))
    } else {
        None
    }
}
