//! Reads that list the ids of writes, such as the orders of a shop. A list may be only one page, so it shows nothing about the
//! writes that it lacks.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use rashomon_history::Operation;
use serde_json::Value as Json;

use crate::fields::{
    Field, IdFields, Identifier, MIN_COMMON_VALUES, Pattern, id_text, identifiers, is_argument, key_of,
    may_have_written, result_of, values_by_field,
};
use crate::scalars::scalars;

/// All further words of a line share one column.
const MAX_TEXT_COLUMNS: usize = 16;

/// What the final lists show about a write.
pub(crate) enum ListStatus {
    Listed,
    /// No read lists such writes, or it was rejected, or another write names its id and may have removed it.
    NotExpected,
    /// It is not listed, but other writes may have replaced or removed it without naming it.
    MaybeReplaced,
    Missing,
}

/// The items at one path in the results of one type of read.
#[derive(Default)]
struct Column<'a> {
    all: BTreeSet<Identifier<'a>>,
    in_final_reads: BTreeSet<Identifier<'a>>,
    /// The items of the result that had the most.
    longest: BTreeSet<Identifier<'a>>,
    /// Whether a result had a number twice. Amounts do that, and may equal ids by chance.
    repeats_numbers: bool,
}

/// What the lists show about the writes that have their id in one field.
#[derive(Default)]
struct Listing<'a> {
    in_final_reads: BTreeSet<Identifier<'a>>,
    /// The fields of writes that had one of these ids.
    fields_with_listed_ids: BTreeSet<Field<'a>>,
    /// By key: the index at which the last write of one of these ids completed; the maximum if its outcome is unknown.
    last_completions: BTreeMap<&'a str, u64>,
    /// The results of writes that were ever listed. Other results are rejections, such as "sold out".
    accepting_results: BTreeSet<Pattern>,
    /// Whether one list had two writes that only differ in their ids. So one does not replace the other.
    accumulates: bool,
}

#[derive(Default)]
pub(crate) struct Listings<'a> {
    by_source: BTreeMap<Field<'a>, Listing<'a>>,
    read_names: BTreeSet<&'a str>,
    id_fields: IdFields<'a>,
    /// How many writes have each value in each field.
    uses: BTreeMap<Identifier<'a>, BTreeMap<Field<'a>, usize>>,
    write_names_by_key: BTreeMap<&'a str, BTreeSet<&'a str>>,
}

impl<'a> Listings<'a> {
    /// `reads` are the successful reads of the history.
    pub(crate) fn find(reads: &[&'a Operation], history: &'a [Operation]) -> Self {
        let writes = Vec::from_iter(history.iter().filter(|operation| may_have_written(operation)));
        let mut sources = values_by_field(&writes);
        sources.retain(|_, values| values.are_ids());
        let mut listings = Self { id_fields: IdFields::of(&sources), ..Self::default() };
        for write in &writes {
            listings.write_names_by_key.entry(key_of(write)).or_default().insert(write.call.f());
            for (field, id) in identifiers(write) {
                *listings.uses.entry(id).or_default().entry(field).or_default() += 1;
            }
        }
        let mut columns = Vec::from_iter(columns(reads));
        // Short columns only add to a listing that a long one has shown, like the few open orders beside the shipped ones.
        columns.sort_by_key(|(_, column)| Reverse(column.longest.len()));
        for ((read_name, _), column) in columns {
            let fits = sources.iter().map(|(source, ids)| (column.all.intersection(&ids.all).count(), source));
            // A counter in the results of another write may have the same numbers.
            if let Some((common, source)) = fits.max_by_key(|(common, source)| (*common, is_argument(source)))
                && common * 2 >= column.all.len()
                && listings.add(source, &column, &writes)
            {
                listings.read_names.insert(read_name);
            }
        }
        for listing in listings.by_source.values_mut() {
            let uses = listing.in_final_reads.iter().filter_map(|id| listings.uses.get(id));
            listing.fields_with_listed_ids = uses.flat_map(BTreeMap::keys).cloned().collect();
        }
        for write in writes {
            listings.record_completion(write);
        }
        listings
    }

    fn record_completion(&mut self, write: &'a Operation) {
        let completed = write.outcome.returned().and(write.complete_index).unwrap_or(u64::MAX);
        for (field, id) in identifiers(write) {
            if let Some(listing) = self.by_source.get_mut(&field)
                && listing.in_final_reads.contains(&id)
            {
                let last = listing.last_completions.entry(key_of(write)).or_default();
                *last = completed.max(*last);
            }
        }
    }

    /// Returns whether the column lists several writes. The items of one document don't.
    fn add(&mut self, source: &Field<'a>, column: &Column<'a>, writes: &[&'a Operation]) -> bool {
        if column.longest.len() < MIN_COMMON_VALUES {
            if let Some(listing) = self.by_source.get_mut(source) {
                listing.in_final_reads.extend(column.in_final_reads.iter().cloned());
            }
            return false;
        }
        let mut results = BTreeSet::new();
        let mut listed_together = BTreeMap::new();
        for write in writes.iter().filter(|write| write.outcome.returned().is_some()) {
            let Some((_, id)) = identifiers(write).into_iter().find(|(field, _)| field == source) else { continue };
            // If several writes have the id, it is unknown which one the list shows.
            if self.uses[&id][source] > 1 {
                continue;
            }
            if column.all.contains(&id) {
                results.insert(self.id_fields.result_pattern(write));
            }
            if column.longest.contains(&id) {
                listed_together.insert(id, self.id_fields.argument_pattern(write));
            }
        }
        if listed_together.len() < MIN_COMMON_VALUES && !self.by_source.contains_key(source) {
            return false;
        }
        let listing = self.by_source.entry(source.clone()).or_default();
        listing.in_final_reads.extend(column.in_final_reads.iter().cloned());
        listing.accepting_results.extend(results);
        listing.accumulates |= BTreeSet::from_iter(listed_together.values()).len() < listed_together.len();
        true
    }

    /// Whether reads with this name list writes.
    pub(crate) fn has_read(&self, name: &str) -> bool {
        self.read_names.contains(name)
    }

    pub(crate) fn status(&self, write: &'a Operation) -> ListStatus {
        let mut ids = identifiers(write);
        ids.retain(|(field, _)| self.id_fields.contains(field));
        let listings = Vec::from_iter(ids.iter().filter_map(|(field, id)| Some((self.by_source.get(field)?, id))));
        if listings.iter().any(|(listing, id)| listing.in_final_reads.contains(*id)) {
            return ListStatus::Listed;
        }
        let result = self.id_fields.result_pattern(write);
        let Some((listing, id)) = listings.iter().find(|(listing, _)| listing.accepting_results.contains(&result))
        else {
            return ListStatus::NotExpected;
        };
        // A result with ids that are still listed is a counter, not a removed item.
        let may_remove = |field: &Field<'a>| is_argument(field) || !listing.fields_with_listed_ids.contains(field);
        if self.uses[*id].keys().any(|field| field.0 != write.call.f() && may_remove(field)) {
            return ListStatus::NotExpected;
        }
        let has_other_writes = self.write_names_by_key[key_of(write)].len() > 1;
        // Writes of the same type may name it, too: as their slot, or as the version that they replace.
        let own_uses = |id: &Identifier<'a>| ids.iter().filter(|(_, own)| own == id).count();
        let shares_id = ids.iter().any(|(_, id)| self.uses_as_id(id) > own_uses(id));
        // A write can't be replaced by one that had completed before it began.
        let is_after_listed =
            listing.last_completions.get(key_of(write)).is_some_and(|last| *last < write.invoke_index);
        let may_be_overwritten = !listing.accumulates && !is_after_listed;
        if has_other_writes || shares_id || may_be_overwritten {
            ListStatus::MaybeReplaced
        } else {
            ListStatus::Missing
        }
    }

    fn uses_as_id(&self, id: &Identifier<'a>) -> usize {
        self.uses[id].iter().filter(|(field, _)| self.id_fields.contains(field)).map(|(_, count)| count).sum()
    }
}

/// The columns that may contain ids.
fn columns<'a>(reads: &[&'a Operation]) -> BTreeMap<Field<'a>, Column<'a>> {
    let mut columns: BTreeMap<Field<'a>, Column<'a>> = BTreeMap::new();
    let mut word_columns = BTreeSet::new();
    let mut final_words: BTreeMap<&str, BTreeSet<Identifier<'a>>> = BTreeMap::new();
    for read in reads {
        let mut items_by_path = BTreeMap::new();
        let result = result_of(read);
        collect_items("", &result, &mut items_by_path);
        let words_by_path = words_in_texts(&result, &items_by_path);
        if read.is_final {
            let words = words_by_path.values().flatten().map(|word| (key_of(read), id_text(word)));
            final_words.entry(read.call.f()).or_default().extend(words);
        }
        word_columns.extend(words_by_path.keys().map(|path| (read.call.f(), path.clone())));
        for (path, items) in items_by_path.into_iter().chain(words_by_path) {
            let column = columns.entry((read.call.f(), path)).or_default();
            let ids = BTreeSet::from_iter(items.iter().map(|item| (key_of(read), id_text(item))));
            column.repeats_numbers |= ids.len() < items.len() && items.iter().all(Json::is_number);
            if read.is_final {
                column.in_final_reads.extend(ids.iter().cloned());
            }
            if ids.len() > column.longest.len() {
                column.longest.clone_from(&ids);
            }
            column.all.extend(ids);
        }
    }
    columns.retain(|_, column| !column.repeats_numbers && !column.all.is_empty());
    // A space or an empty field moves an id to another column, so each column of words covers all words.
    for ((name, _), column) in columns.iter_mut().filter(|(field, _)| word_columns.contains(*field)) {
        column.in_final_reads = final_words.get(name).cloned().unwrap_or_default();
    }
    columns
}

/// Collects the numbers and texts in lists, and the keys of objects.
fn collect_items(path: &str, json: &Json, items_by_path: &mut BTreeMap<String, Vec<Json>>) {
    match json {
        Json::Array(_) => {
            for (path, item) in scalars(path, json) {
                items_by_path.entry(path).or_default().push(item.clone());
            }
        }
        Json::Object(fields) => {
            items_by_path.entry(path.into()).or_default().extend(fields.keys().cloned().map(Json::String));
            for (name, field) in fields {
                collect_items(&format!("{path}/{name}"), field, items_by_path);
            }
        }
        _ => {}
    }
}

/// The words in texts, by path and column. A list may be one text, with an item in each line, or contain links such as `/orders/7`.
fn words_in_texts(json: &Json, plain_items: &BTreeMap<String, Vec<Json>>) -> BTreeMap<String, Vec<Json>> {
    let mut items_by_path: BTreeMap<String, Vec<Json>> = BTreeMap::new();
    let is_separator = |c: char| !c.is_alphanumeric() && !"-_.".contains(c);
    for (path, scalar) in scalars("", json) {
        let Some(text) = scalar.as_str() else { continue };
        // Plain texts in a list are items themselves.
        if plain_items.contains_key(&path) && !text.contains(is_separator) {
            continue;
        }
        let is_single_line = text.lines().count() == 1;
        for line in text.lines() {
            for (index, word) in line.split(is_separator).filter(|word| !word.is_empty()).enumerate() {
                let number = word.parse::<i64>().ok().filter(|number| number.to_string() == word);
                let item = number.map_or_else(|| Json::from(word), Json::from);
                let column = if is_single_line { 0 } else { index.min(MAX_TEXT_COLUMNS) };
                let kind = if item.is_number() { "number" } else { "word" };
                items_by_path.entry(format!("{path}/{kind} {column}")).or_default().push(item);
            }
        }
    }
    items_by_path
}
