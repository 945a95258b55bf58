//! Finds a top-level field that is in a table by mistake. In TOML, a line at the end of a file belongs to the last table.

use toml::{Table, Value};

use super::Description;

/// Each field that is tried costs a copy of the whole description.
const MAX_TRIED_BYTES: usize = 4 << 20;

/// A hint for a description that can't be parsed. `None` unless moving one field to the top level makes it valid.
pub(super) fn hint(text: &str) -> Option<String> {
    let root: Table = text.parse().ok()?;
    let max_fields = MAX_TRIED_BYTES / text.len().max(1);
    for (path, field) in nested_fields(&root).into_iter().take(max_fields) {
        if !is_valid_after_move(root.clone(), &path, &field) {
            continue;
        }
        let table = path.join(".");
        let advice = if root.contains_key(&field) {
            "remove it there, and change the one above the first table"
        } else {
            "move it above the first table"
        };
        return Some(format!("`{field}` is a top-level field, but it is in [{table}]: {advice}"));
    }
    None
}

/// Each field of each table, with the path of that table.
fn nested_fields(parent: &Table) -> Vec<(Vec<String>, String)> {
    let mut fields = Vec::new();
    for (name, value) in parent {
        let last = value.as_array().map_or(Some(value), |tables| tables.last());
        let Some(table) = last.and_then(Value::as_table) else { continue };
        fields.extend(table.keys().map(|field| (vec![name.clone()], field.clone())));
        for (mut path, field) in nested_fields(table) {
            path.insert(0, name.clone());
            fields.push((path, field));
        }
    }
    fields
}

fn is_valid_after_move(mut root: Table, path: &[String], field: &str) -> bool {
    let Some(value) = table_at(&mut root, path).and_then(|table| table.remove(field)) else { return false };
    // If the top level has the field too, the mistake may be there.
    root.entry(field).or_insert(value);
    root.try_into::<Description>().is_ok()
}

fn table_at<'a>(root: &'a mut Table, path: &[String]) -> Option<&'a mut Table> {
    path.iter().try_fold(root, |parent, name| match parent.get_mut(name)? {
        Value::Array(tables) => tables.last_mut()?.as_table_mut(),
        value => value.as_table_mut(),
    })
}
