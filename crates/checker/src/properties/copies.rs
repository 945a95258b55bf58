//! The nodes of a store that keeps a version (revision) of everything hold the same data.
//!
//! Each node reports its own data, without asking the other nodes. [`Call::ReadCopy`] returns for each key a text of
//! two words: the version in which the key was last written, and the content. It also returns the version of the whole
//! store. The nodes need not have reached the same version. But an entry was last written in its version, so a node
//! that has reached this version must show the same entry or a newer one. If two nodes differ in a way that no order of
//! the same writes explains, they are not copies of one store (etcd: postmortem of the data inconsistency of 3.5.0 to
//! 3.5.2, etcd#13766).
//!
//! Only the last of these reads of each node is compared. The cost is n log n in the size of these reads.

use std::collections::BTreeMap;

use rashomon_history::{Call, Key, Operation, Outcome, Returned, Value};

use super::run::{Halt, Inconclusive, Run};
use crate::report::{AnomalyKind, UnknownReason};

/// The data of one node.
struct Copy<'a> {
    node: &'a str,
    position: u32,
    /// The version that the node has reached.
    version: u64,
    entries: BTreeMap<&'a Key, Entry<'a>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct Entry<'a> {
    written: u64,
    content: &'a str,
}

pub(super) fn check(run: &mut Run<'_>) -> Result<Inconclusive, Halt> {
    for name in ["copy", "compared", AnomalyKind::CopiesDiffer.name()] {
        run.count(name, 0);
    }
    let mut last_of_node: BTreeMap<&str, u32> = BTreeMap::new();
    for index in 0..run.order.len() {
        run.step()?;
        let position = run.order[index];
        if let (Some(_), Some(node)) = (reported_copy(run.operation(position)), run.operation(position).node.as_deref())
        {
            last_of_node.insert(node, position);
        }
    }
    let mut copies: Vec<Copy<'_>> = Vec::new();
    for (node, position) in last_of_node {
        let Some((version, entries)) = reported_copy(run.operation(position)) else { continue };
        let entries = entries.iter().filter_map(|(key, value)| Some((key, Entry::of(value)?))).collect();
        copies.push(Copy { node, position, version, entries });
    }
    run.count("copy", copies.len() as u64);
    for (index, one) in copies.iter().enumerate() {
        for other in &copies[index + 1..] {
            compare(run, one, other)?;
        }
    }
    Ok((run.counted("compared") == 0).then(|| UnknownReason::nothing("no key was reported by two nodes")))
}

/// The version that the node has reached, and its data.
fn reported_copy(operation: &Operation) -> Option<(u64, &[(Key, Value)])> {
    match (&operation.call, &operation.outcome) {
        (Call::ReadCopy, Outcome::Ok(Returned::Versioned { version, returned })) => match returned.as_ref() {
            Returned::Map(entries) => Some((*version, entries)),
            _ => None,
        },
        _ => None,
    }
}

impl<'a> Entry<'a> {
    fn of(value: &'a Value) -> Option<Self> {
        let Value::Text(text) = value else { return None };
        let (written, content) = text.as_str().split_once(' ')?;
        Some(Self { written: written.parse().ok()?, content })
    }
}

fn compare(run: &mut Run<'_>, one: &Copy<'_>, other: &Copy<'_>) -> Result<(), Halt> {
    for (key, entry) in &one.entries {
        run.step()?;
        let there = other.entries.get(key);
        run.count("compared", u64::from(there.is_some()));
        if !may_be(one, Some(entry), other, there) {
            report_anomaly(run, key, (one, Some(entry)), (other, there));
        }
    }
    for (key, entry) in &other.entries {
        run.step()?;
        if !one.entries.contains_key(key) && !may_be(one, None, other, Some(entry)) {
            report_anomaly(run, key, (one, None), (other, Some(entry)));
        }
    }
    Ok(())
}

/// Whether two copies of one store may show these entries under one key.
fn may_be(one: &Copy<'_>, here: Option<&Entry<'_>>, other: &Copy<'_>, there: Option<&Entry<'_>>) -> bool {
    match (here, there) {
        (Some(here), Some(there)) if here.written == there.written => here.content == there.content,
        // The newer entry was written after the version that the other node has reached.
        (Some(here), Some(there)) if here.written > there.written => here.written > other.version,
        (Some(_), Some(there)) => there.written > one.version,
        // The other node has not reached the write yet, or it has already applied a removal that this node has not
        // reached.
        (Some(here), None) => here.written > other.version || other.version > one.version,
        (None, Some(there)) => there.written > one.version || one.version > other.version,
        (None, None) => true,
    }
}

fn report_anomaly(
    run: &mut Run<'_>,
    key: &Key,
    one: (&Copy<'_>, Option<&Entry<'_>>),
    other: (&Copy<'_>, Option<&Entry<'_>>),
) {
    let describe_copy = |(copy, entry): (&Copy<'_>, Option<&Entry<'_>>)| {
        let holds = match entry {
            Some(Entry { written, content }) => format!("{key} = {content}, written in version {written}"),
            None => format!("no {key}"),
        };
        format!("{} is at version {} and holds {holds}", copy.node, copy.version)
    };
    let text = format!("{}; but {}: they are not copies of the same store.", describe_copy(one), describe_copy(other));
    run.violation(AnomalyKind::CopiesDiffer, Some(key), &[one.0.position, other.0.position], |_| text);
}

#[cfg(test)]
mod tests {
    use rashomon_history::parse_history;

    use crate::options::Options;
    use crate::properties::{Property, PropertyReport};

    /// The reports of the nodes n1, n2, ...: their versions and entries.
    fn check(copies: &[(u64, &str)]) -> PropertyReport {
        let mut text = String::new();
        for (index, (version, entries)) in copies.iter().enumerate() {
            let from = 10 * index;
            let to = 10 * index + 5;
            let node = index + 1;
            text += &format!(
                "{{\"time\":{from},\"process\":{index},\"type\":\"invoke\",\"f\":\"read\",\"key\":\"copy\",\"node\":\"n{node}\"}}\n\
                 {{\"time\":{to},\"process\":{index},\"type\":\"ok\",\"f\":\"read\",\"key\":\"copy\",\"node\":\"n{node}\",\
                 \"version\":{version},\"value\":{{{entries}}}}}\n"
            );
        }
        let history = parse_history("history.jsonl".as_ref(), text.as_bytes()).expect("a history");
        Property::Copies.check(history.operations(), &Options::default()).expect("reads")
    }

    #[test]
    fn copies_at_different_versions_may_differ() {
        let report = check(&[
            (9, r#""x":"4 1","y":"9 2","gone":"3 7""#),
            (5, r#""x":"4 1","y":"5 1","gone":"3 7""#),
            (12, r#""x":"11 5","y":"9 2""#),
        ]);
        assert!(report.verdict.is_valid(), "{report:?}");
    }

    #[test]
    fn copies_that_no_order_of_writes_explains_are_reported() {
        for (one, other) in [
            // The same write with a different content.
            (r#""x":"4 1""#, r#""x":"4 2""#),
            // One node applied a write twice, so its version is higher. Both nodes have reached both versions.
            (r#""x":"4 1""#, r#""x":"5 1""#),
            // Written long ago, but missing on the other node.
            (r#""x":"4 1","y":"2 1""#, r#""x":"4 1""#),
        ] {
            let report = check(&[(9, one), (9, other)]);
            assert!(report.verdict.is_invalid(), "{one} {other}");
            let explanation = &report.anomalies[0].explanation;
            assert!(
                explanation.contains("n1 is at version 9") && explanation.contains("n2 is at version 9"),
                "{explanation}"
            );
        }
        let lags = check(&[(10, r#""x":"4 1""#), (9, r#""x":"8 2""#)]);
        assert!(lags.verdict.is_invalid(), "a node that is further must have seen it");
    }

    #[test]
    fn nothing_is_decided_if_only_one_node_reports() {
        assert!(!check(&[(9, r#""x":"4 1""#)]).verdict.is_valid());
    }
}
