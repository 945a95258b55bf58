//! Explanations of contradictions about an element of a set.

use rashomon_history::{Call, Key, Returned, Value};
use rustc_hash::FxHashMap;

use super::rule::{ElementContradiction, ElementOperation, ElementResult, ElementStep, check_element};
use crate::model::Contradiction;
use crate::models::append_only;
use crate::models::claims::{Claims, writes_value};
use crate::models::left_out::LeftOut;
use crate::operation::{Partition, Times};
use crate::report::Kind;

const NAMED_MAX: usize = 8;

pub(super) fn explain_violation(
    violation: &ElementContradiction,
    element: &Value,
    partition: &Partition<'_, Call, Returned>,
) -> Contradiction {
    let call = |index: u32| partition.recorded(index).call;
    let others: Vec<u32> = violation.operations.iter().copied().filter(|index| *index != violation.stuck).collect();
    let makes = |index: u32, to: bool| match call(index) {
        Call::Add { .. } => to,
        Call::Remove { .. } => !to,
        _ => false,
    };
    let is_pure = !makes(violation.stuck, !violation.needs);
    let kind = match (violation.needs, is_pure) {
        (_, false) => Kind::Duplicate,
        (true, true) => Kind::StaleRead,
        (false, true) => Kind::LostWrite,
    };
    let read_value = match (call(violation.stuck), violation.needs) {
        (Call::Read { .. }, true) => format!(", with {element}"),
        (Call::Read { .. }, false) => format!(", without {element}"),
        (Call::Add { .. }, false) => format!(", and {element} was new"),
        (Call::Remove { .. }, true) => format!(", and {element} was still there"),
        _ => String::new(),
    };
    let stuck = format!("{}{read_value}", partition.did(violation.stuck));
    let claims = Claims::new(partition, writes_value);
    let explanation = if others.is_empty() {
        match violation.needs.then(|| claims.unwritten(element, violation.stuck, "added")).flatten() {
            Some((kind, was)) => (kind, format!("{stuck}, but {element} {was}.")),
            None => (Kind::NotLinearizable, format!("{stuck}, but no order of the adds and removes allows that.")),
        }
    } else {
        let named: Vec<String> = others.iter().take(NAMED_MAX).map(|index| partition.did(*index)).collect();
        let more = others.len().saturating_sub(NAMED_MAX);
        let more = if more > 0 { format!("; and {more} more") } else { String::new() };
        (kind, format!("{}{more}; but {stuck}.", named.join("; ")))
    };
    claims.into_violation(explanation, violation.operations.clone())
}

/// Maximum number of pairs of an element and a read to compare.
const PAIRS_MAX: usize = 20_000_000;

/// The same for the complete rule of an element, which takes longer.
const RULE_PAIRS_MAX: usize = 1_000_000;

/// An element with the operations on it and the reads that returned it, as sorted indices.
#[derive(Default)]
struct Element {
    own: Vec<(u32, ElementStep)>,
    observed_by: Vec<u32>,
}

/// Finds the first element whose adds and removes contradict what operations observed.
pub(super) fn element_contradiction<'a>(
    partition: &Partition<'a, Call, Returned>,
) -> Option<(&'a Value, ElementContradiction)> {
    let mut numbers: FxHashMap<&'a Value, usize> = FxHashMap::default();
    let mut elements: Vec<(&'a Value, Element)> = Vec::new();
    let mut reads: Vec<u32> = Vec::new();
    let mut number = |value: &'a Value, elements: &mut Vec<(&'a Value, Element)>| {
        *numbers.entry(value).or_insert_with(|| {
            elements.push((value, Element::default()));
            elements.len() - 1
        })
    };
    for (index, entry) in (0..).zip(partition.iter()) {
        if let (Some((_, value)), Some(step)) = (element(entry.call), element_step(entry.call, entry.returned)) {
            let number = number(value, &mut elements);
            elements[number].1.own.push((index, step));
        } else if let Some(observed) = entry.returned.and_then(append_only::elements) {
            reads.push(index);
            for value in observed {
                let number = number(value, &mut elements);
                if elements[number].1.observed_by.last() != Some(&index) {
                    elements[number].1.observed_by.push(index);
                }
            }
        }
    }
    let pairs = elements.len() * reads.len();
    let by_times = || elements.iter().find_map(|(value, element)| Some((*value, element.by_times(partition, &reads)?)));
    let by_rule = || elements.iter().find_map(|(value, element)| Some((*value, element.by_rule(partition, &reads)?)));
    (pairs <= PAIRS_MAX).then(by_times).flatten().or_else(|| (pairs <= RULE_PAIRS_MAX).then(by_rule).flatten())
}

impl Element {
    /// All operations that change or observe the element, ordered by invocation.
    fn steps(&self, reads: &[u32]) -> impl Iterator<Item = (u32, ElementStep)> {
        let mut own = self.own.iter().copied().peekable();
        let mut observed_by = self.observed_by.iter().peekable();
        let mut reads = reads.iter().copied().peekable();
        std::iter::from_fn(move || {
            if let Some(own) = own.next_if(|(index, _)| reads.peek().is_none_or(|read| index < read)) {
                return Some(own);
            }
            let read = reads.next()?;
            Some((read, ElementStep::Observed(observed_by.next_if_eq(&&read).is_some())))
        })
    }

    /// Finds an operation that observed a state of the element that had certainly changed before the operation was
    /// invoked. The result contains the operation and the change.
    fn by_times(&self, partition: &Partition<'_, Call, Returned>, reads: &[u32]) -> Option<ElementContradiction> {
        let times = |index: u32| Times::from(&partition.entries[index as usize]);
        let changes = || self.own.iter().filter_map(|(index, step)| Some((step.made()?, times(*index), *index)));
        let all = LeftOut::new(changes().map(|(to, times, _)| (to, times)), changes());
        self.steps(reads).find_map(|(stuck, step)| {
            let needs = match step {
                ElementStep::Observed(observed) => observed,
                ElementStep::Changed(to) => !to,
                ElementStep::Ensured(_) => return None,
            };
            if partition.entries[stuck as usize].is_optional() {
                return None;
            }
            let operations = match all.replaced_by(needs, times(stuck)) {
                Some(change) => vec![change.min(stuck), change.max(stuck)],
                None if needs && !all.may_have_written(true, times(stuck)) => vec![stuck],
                None => return None,
            };
            Some(ElementContradiction { stuck, needs, operations })
        })
    }

    fn by_rule(&self, partition: &Partition<'_, Call, Returned>, reads: &[u32]) -> Option<ElementContradiction> {
        let (indices, operations): (Vec<u32>, Vec<ElementOperation>) = self
            .steps(reads)
            .map(|(index, step)| {
                let entry = &partition.entries[index as usize];
                let invoked = entry.invoked;
                let completed = entry.completed;
                (index, ElementOperation { step, is_known: entry.returned.is_some(), invoked, completed })
            })
            .unzip();
        let ElementResult::Invalid(violation) = check_element(&operations) else { return None };
        let index = |index: u32| indices[index as usize];
        let operations = violation.operations.into_iter().map(index).collect();
        Some(ElementContradiction { stuck: index(violation.stuck), needs: violation.needs, operations })
    }
}

/// The set and the element that the call is about.
pub(super) fn element(call: &Call) -> Option<(&Key, &Value)> {
    match call {
        Call::Add { key, value } | Call::Remove { key, value } | Call::Contains { key, value } => Some((key, value)),
        _ => None,
    }
}

/// How an operation changes or observes its element. If the outcome is unknown, the observed state has no meaning.
pub(super) fn element_step(call: &Call, returned: Option<&Returned>) -> Option<ElementStep> {
    Some(match (call, returned) {
        (Call::Contains { .. }, Some(Returned::Flag(observed))) => ElementStep::Observed(*observed),
        (Call::Contains { .. }, None) => ElementStep::Observed(false),
        (Call::Add { .. }, Some(Returned::Flag(false))) => ElementStep::Observed(true),
        (Call::Remove { .. }, Some(Returned::Flag(false))) => ElementStep::Observed(false),
        (Call::Add { .. }, Some(Returned::Flag(true))) => ElementStep::Changed(true),
        (Call::Remove { .. }, Some(Returned::Flag(true))) => ElementStep::Changed(false),
        (Call::Add { .. }, Some(Returned::Done) | None) => ElementStep::Ensured(true),
        (Call::Remove { .. }, Some(Returned::Done) | None) => ElementStep::Ensured(false),
        _ => return None,
    })
}
