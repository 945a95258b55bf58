//! Finds the acknowledged writes of a custom workload that no final read can have observed.
//!
//! A key may contain many objects, such as the orders of a shop. The history shows how they are named: a *lookup* is a type of read
//! with an argument whose values come from one field of a write. A write was read if a final lookup names it, if a final list contains it,
//! or if another final read depends on the state of its key.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use rashomon_history::Operation;

use crate::fields::{Field, Identifier, MIN_COMMON_VALUES, identifiers, key_of, values_by_field};
use crate::listing::{ListStatus, Listings};

struct Lookup<'a> {
    /// The field of the write that names the object.
    source: Field<'a>,
    in_final_reads: BTreeSet<Identifier<'a>>,
}

/// The successful writes whose loss the final reads would not show.
#[derive(Default)]
pub struct UnreadWrites<'a> {
    /// Those that needed a final read.
    pub missed: Vec<&'a Operation>,
    /// Those that no final list contains, but that other writes may have replaced or removed.
    pub maybe_replaced: Vec<&'a Operation>,
    /// Those that no final read names or lists. A read of their key may show them in another form, such as a sum.
    pub(crate) unnamed: Vec<&'a Operation>,
}

/// Compares the writes of a history with its final reads.
#[must_use]
pub fn unread_writes(operations: &[Operation]) -> UnreadWrites<'_> {
    let succeeded = operations.iter().filter(|operation| operation.outcome.returned().is_some());
    let (reads, writes): (Vec<&Operation>, Vec<&Operation>) = succeeded.partition(|it| it.call.only_reads());
    let lookups = find_lookups(&reads, &writes);
    let listings = Listings::find(&reads, operations);
    let varying = names_with_different_results(&reads);
    let mut read_keys = BTreeSet::new();
    let mut listed_keys = BTreeSet::new();
    let mut fully_read_keys = BTreeSet::new();
    for read in reads.iter().filter(|read| read.is_final) {
        let f = read.call.f();
        read_keys.insert(key_of(read));
        if varying.contains(f) && !lookups.contains_key(f) {
            let keys = if listings.has_read(f) { &mut listed_keys } else { &mut fully_read_keys };
            keys.insert(key_of(read));
        }
    }
    let mut unread = UnreadWrites::default();
    for write in writes {
        let key = key_of(write);
        match (has_final_lookup(write, &lookups), listings.status(write)) {
            (Some(true), _) | (_, ListStatus::Listed) => {}
            // The other read of the key may be the length of the list, or only its last id.
            (_, ListStatus::Missing | ListStatus::MaybeReplaced) if fully_read_keys.contains(key) => {
                unread.maybe_replaced.push(write);
            }
            _ if fully_read_keys.contains(key) => unread.unnamed.push(write),
            (_, ListStatus::Missing) => unread.missed.push(write),
            (Some(false), _) if !listed_keys.contains(key) => unread.missed.push(write),
            _ if !read_keys.contains(key) => unread.missed.push(write),
            (_, ListStatus::MaybeReplaced) => unread.maybe_replaced.push(write),
            (_, ListStatus::NotExpected) => unread.unnamed.push(write),
        }
    }
    unread
}

/// `None` if no lookup can name the write.
fn has_final_lookup<'a>(write: &'a Operation, lookups: &BTreeMap<&str, Lookup<'a>>) -> Option<bool> {
    let mut can_be_named = false;
    for (field, identifier) in identifiers(write) {
        for lookup in lookups.values().filter(|lookup| lookup.source == field) {
            if lookup.in_final_reads.contains(&identifier) {
                return Some(true);
            }
            can_be_named = true;
        }
    }
    can_be_named.then_some(false)
}

/// By the name of the read.
fn find_lookups<'a>(reads: &[&'a Operation], writes: &[&'a Operation]) -> BTreeMap<&'a str, Lookup<'a>> {
    let sources = values_by_field(writes);
    let arguments = values_by_field(reads);
    let mut candidates = Vec::new();
    for ((name, _), read) in &arguments {
        for (source, written) in &sources {
            let common = read.all.intersection(&written.all).count();
            if common >= MIN_COMMON_VALUES && common * 2 >= read.all.len() {
                let fit = (common, Reverse(written.all.len()));
                candidates.push((
                    fit,
                    *name,
                    Lookup { source: source.clone(), in_final_reads: read.in_final_reads.clone() },
                ));
            }
        }
    }
    // The best fit for each read comes last, and replaces the others.
    candidates.sort_by_key(|(fit, ..)| *fit);
    let mut lookups: BTreeMap<_, _> = candidates.into_iter().map(|(_, name, lookup)| (name, lookup)).collect();
    lookups.retain(|_, lookup| sources[&lookup.source].are_ids());
    lookups
}

/// A read that always returns the same, such as a ping, shows no write.
fn names_with_different_results<'a>(reads: &[&'a Operation]) -> BTreeSet<&'a str> {
    let mut first_outcomes = BTreeMap::new();
    let mut names = BTreeSet::new();
    for read in reads {
        if *first_outcomes.entry(read.call.f()).or_insert(&read.outcome) != &read.outcome {
            names.insert(read.call.f());
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use rashomon_history::{Call, Outcome, ProcessId, Returned};
    use serde_json::{Value as Json, json};

    use super::*;

    /// All reads are final.
    fn operation(f: &str, key: &str, value: Json, result: Json) -> Operation {
        let is_read = !matches!(f, "put" | "remove");
        let outcome = Outcome::Ok(Returned::from_json(result));
        Operation {
            is_final: is_read,
            ..Operation::new(ProcessId(0), Call::custom(f, key, value, is_read), outcome, 0, Some(1))
        }
    }

    /// The numbers of missed and of maybe replaced writes, with these final lists.
    fn unread_with(writes: &[Operation], lists: &[Json]) -> [usize; 2] {
        let mut history = writes.to_vec();
        history.push(operation("list", "empty", Json::Null, json!([])));
        history.extend(lists.iter().map(|list| operation("list", "a", Json::Null, list.clone())));
        let unread = unread_writes(&history);
        [unread.missed.len(), unread.maybe_replaced.len()]
    }

    #[test]
    fn a_list_only_covers_the_writes_that_it_contains() {
        let sent = Vec::from_iter((0..8).map(|id| operation("put", "a", json!({"id": id, "size": 1}), json!(true))));
        let returned = Vec::from_iter((0..8).map(|id| operation("put", "a", Json::Null, json!(id))));
        for page in [
            json!([5, 6, 7]),
            json!({"body": [{"id": 5}, {"id": 6}, {"id": 7}]}),
            json!({"5": 1, "6": 1, "7": 1}),
            json!("5,6,7"),
            json!("id,size\n5,9\n6,9\n7,9\n"),
            json!(["/orders/5", "/orders/6", "/orders/7"]),
        ] {
            let pages = [page, json!([0, 1, 2, 3, 4])];
            for writes in [&sent, &returned] {
                assert_eq!(unread_with(writes, &pages[..1]), [5, 0], "{pages:?}");
                assert_eq!(unread_with(writes, &pages), [0, 0], "{pages:?}");
            }
        }
        let counters = [json!([0, 0, 1]), json!([1, 3, 4])];
        assert_eq!(unread_with(&sent, &counters), [0, 0]);
        assert_eq!(unread_with(&sent, &[json!("0 0 1"), json!("1 3 4")]), [0, 0]);
    }

    #[test]
    fn another_read_does_not_make_a_page_complete() {
        let mut history = Vec::from_iter((10..20).map(|id| operation("put", "a", json!(id), Json::Null)));
        history.extend([0, 19].map(|id| operation("last", "a", Json::Null, json!(id))));
        assert_eq!(unread_with(&history, &[json!([17, 18, 19])]), [0, 7]);
    }

    #[test]
    fn a_list_may_lack_what_was_rejected_removed_or_replaced() {
        let list = [json!([17, 18, 19])];
        let mut writes = Vec::from_iter((10..20).map(|id| operation("put", "a", json!(id), json!(id >= 15))));
        assert_eq!(unread_with(&writes, &list), [2, 0]);
        writes.push(operation("remove", "a", json!(15), Json::Null));
        assert_eq!(unread_with(&writes, &list), [0, 1]);
        let put = |id: i32| operation("put", "a", json!({"slot": id % 3, "id": id}), Json::Null);
        assert_eq!(unread_with(&Vec::from_iter((10..20).map(put)), &list), [0, 7]);
    }

    #[test]
    fn a_complete_list_in_texts_covers_all_writes() {
        let ids = ["0999", "1000", "1001", "1002", "1003", "1004"];
        let writes = ids.map(|id| operation("put", "a", json!(id), Json::Null));
        let rows = json!("fig,0999,1\nfig,1000,1\nfig,1001,1\nfig,1002,1\nred apple,1003,1");
        assert_eq!(unread_with(&writes, &[rows, json!("1004")]), [0, 0]);
    }

    #[test]
    fn older_writes_in_a_list_have_not_replaced_newer_ones() {
        let put = |id: u64| Operation {
            invoke_index: 2 * id,
            complete_index: Some(2 * id + 1),
            ..operation("put", "a", json!({"item": id % 3, "id": id}), Json::Null)
        };
        let writes = Vec::from_iter((10..20).map(put));
        assert_eq!(unread_with(&writes, &[json!([10, 11, 12])]), [7, 0]);
        assert_eq!(unread_with(&writes, &[json!([17, 18, 19])]), [0, 7]);
    }

    #[test]
    fn a_counter_of_another_write_is_not_taken_for_the_ids() {
        let mut writes = Vec::from_iter((0..10).map(|id| operation("put", "a", json!(id), Json::Null)));
        writes.extend((0..5).map(|count| operation("remove", "a", Json::Null, json!(count))));
        assert_eq!(unread_with(&writes, &[json!([0, 1, 2])]), [0, 7]);
        assert_eq!(unread_with(&writes, &[json!([5, 6, 7, 8, 9])]), [0, 0]);
    }

    #[test]
    fn a_slot_is_not_taken_for_a_unique_value_with_the_same_numbers() {
        let put = |value: i32| operation("put", "a", json!({"slot": value % 5, "value": value}), Json::Null);
        let mut history = Vec::from_iter((0..20).map(put));
        history.extend((0..5).map(|slot| operation("get", "a", json!(slot), json!(15 + slot))));
        assert_eq!(unread_writes(&history).missed.len(), 0);
    }

    #[test]
    fn a_write_needs_a_final_read_of_its_object_or_of_its_whole_key() {
        let mut history = Vec::from_iter((0..10).map(|id| operation("put", "a", json!({"shop": "s"}), json!(id))));
        history.push(operation("list", "b", Json::Null, json!([])));
        assert_eq!(unread_writes(&history).missed.len(), 10);
        history.push(operation("ping", "a", Json::Null, json!("pong")));
        history.extend((6..10).map(|id| operation("get", "a", json!({"shop": "s", "id": id}), json!(id))));
        assert_eq!(unread_writes(&history).missed.len(), 6);
        history.push(operation("list", "a", Json::Null, json!([1, 2])));
        assert_eq!(unread_writes(&history).missed.len(), 0);
    }
}
