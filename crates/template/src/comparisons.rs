//! Makes it an error to compare values of the wrong types.
//!
//! minijinja compares any two values, so `result >= 0` and `result != 0` would be true for every object. It has no hook for
//! operators, so the text is changed: `a < b` becomes `a + 0 < 0 + b`, and `a != b` becomes `a != (b) | typed_like(a)`.
//! `==`, `in` and `not in` have such filters, too.

use minijinja::value::ValueKind;
use minijinja::{Environment, Error, ErrorKind, Value};

const TYPED_LIKE: &str = "typed_like";
const QUOTED_LIKE: &str = "quoted_like";
const ITEMS_TYPED_LIKE: &str = "items_typed_like";
const ITEMS_SHAPED_LIKE: &str = "items_shaped_like";
/// The tokens that end an operand of a comparison.
const SEPARATORS: [&str; 19] =
    ["and", "or", "not", "in", "not in", "if", "else", ",", ":", "=", "==", "!=", "<", "<=", ">", ">=", ")", "]", "}"];

pub(crate) fn add_filters(environment: &mut Environment<'_>) {
    environment.add_filter(TYPED_LIKE, typed_like);
    environment.add_filter(QUOTED_LIKE, quoted_like);
    environment.add_filter(ITEMS_TYPED_LIKE, items_typed_like);
    environment.add_filter(ITEMS_SHAPED_LIKE, items_shaped_like);
}

/// For `!=`: both sides have the same type, or one is null.
fn typed_like(right: Value, left: &Value) -> Result<Value, Error> {
    let kind = |value: &Value| if value.kind() == ValueKind::Iterable { ValueKind::Seq } else { value.kind() };
    if left.is_undefined() || right.is_undefined() {
        return Err(ErrorKind::UndefinedError.into());
    }
    if kind(left) == kind(&right) || left.is_none() || right.is_none() {
        Ok(right)
    } else {
        Err(mismatch(left, &right))
    }
}

/// For `==`, which may distinguish the types of results, as in `result == false or ...`. Only 5 and "5" are certainly mixed up.
fn quoted_like(right: Value, left: &Value) -> Result<Value, Error> {
    let is_quoted =
        |text: &Value, number: &Value| number.is_number() && text.as_str() == Some(number.to_string().as_str());
    if is_quoted(left, &right) || is_quoted(&right, left) { Err(mismatch(left, &right)) } else { Ok(right) }
}

/// For `not in`: as for `!=`, but one item of the same type is enough.
fn items_typed_like(container: Value, left: &Value) -> Result<Value, Error> {
    let items = unequal_items(&container, left)?;
    let is_comparable = |item: &Value| typed_like(item.clone(), left).is_ok();
    match items.first() {
        Some(item) if !items.iter().any(is_comparable) => Err(mismatch(left, item)),
        _ => items_shaped_like(container, left),
    }
}

/// For `in`: as for `==`. It is also a mistake to look for an id in a list of objects.
fn items_shaped_like(container: Value, left: &Value) -> Result<Value, Error> {
    let items = unequal_items(&container, left)?;
    let is_id = matches!(left.kind(), ValueKind::Number | ValueKind::String);
    let has_only_collections = items.iter().all(is_collection);
    for item in items {
        if is_id && has_only_collections {
            return Err(mismatch(left, &item));
        }
        quoted_like(item, left)?;
    }
    Ok(container)
}

/// The items of a list or the keys of an object, without null. None if `left` is one of them.
fn unequal_items(container: &Value, left: &Value) -> Result<Vec<Value>, Error> {
    if left.is_undefined() || container.is_undefined() {
        return Err(ErrorKind::UndefinedError.into());
    }
    if !is_collection(container) {
        // A text is searched for the text of `left`, as in `404 in error`.
        return if is_collection(left) { Err(mismatch(left, container)) } else { Ok(Vec::new()) };
    }
    let items: Vec<Value> = container.try_iter()?.filter(|item| !item.is_none()).collect();
    Ok(if items.contains(left) { Vec::new() } else { items })
}

fn is_collection(value: &Value) -> bool {
    matches!(value.kind(), ValueKind::Seq | ValueKind::Map | ValueKind::Iterable)
}

fn mismatch(left: &Value, right: &Value) -> Error {
    let detail = format!(
        "a {} is never equal to a {}: select a field, convert with `| int`, or test the type, as in `is number`",
        left.kind(),
        right.kind()
    );
    Error::new(ErrorKind::InvalidOperation, detail)
}

/// The operand that is being read.
#[derive(Default)]
struct Operand {
    /// Its offset in the new text.
    start: usize,
    /// After `==`, `!=`, `in` and `not in`: the filter that it must pass, with the left side as its argument.
    filter: Option<String>,
}

impl Operand {
    /// Ends the operand at the end of `output`, and returns its text.
    fn end(&mut self, output: &mut String) -> String {
        let text = output[self.start..].to_owned();
        if let Some(filter) = self.filter.take() {
            output.replace_range(self.start.., &format!(" ({text}) | {filter} "));
        }
        text
    }
}

pub(crate) fn with_type_checks(expression: &str) -> String {
    let mut output = String::new();
    let mut operand = Operand::default();
    // One for each open bracket.
    let mut outer_operands = Vec::new();
    let mut rest = expression;
    while !rest.is_empty() {
        let (token, after) = split_token(rest);
        rest = after;
        // In `is not none`, the word belongs to the test.
        let is_separator = SEPARATORS.contains(&token) && !output.trim_end().ends_with(" is");
        if !is_separator {
            output.push_str(token);
            if matches!(token, "(" | "[" | "{") {
                outer_operands.push(operand);
                operand = Operand { start: output.len(), filter: None };
            }
            continue;
        }
        let left = operand.end(&mut output);
        if token.starts_with(['<', '>']) {
            output.extend(["+ 0 ", token, " 0 +"]);
        } else {
            output.push_str(token);
        }
        operand.start = output.len();
        match token {
            "!=" => operand.filter = Some(format!("{TYPED_LIKE}({left})")),
            "==" => operand.filter = Some(format!("{QUOTED_LIKE}({left})")),
            "not in" => operand.filter = Some(format!("{ITEMS_TYPED_LIKE}({left})")),
            "in" => operand.filter = Some(format!("{ITEMS_SHAPED_LIKE}({left})")),
            ")" | "]" | "}" => operand = outer_operands.pop().unwrap_or_default(),
            _ => {}
        }
    }
    operand.end(&mut output);
    output
}

/// The first token, and the text after it. `not in` is one token.
fn split_token(text: &str) -> (&str, &str) {
    let (token, after) = text.split_at(token_length(text));
    let following = after.trim_start();
    match following.split_at(token_length(following)) {
        ("in", rest) if token == "not" => ("not in", rest),
        _ => (token, after),
    }
}

/// The bytes of the first token: a quoted text, a name with its fields, an operator, or any other character.
fn token_length(text: &str) -> usize {
    let is_in_name = |letter: char| letter.is_alphanumeric() || matches!(letter, '_' | '.');
    let mut letters = text.char_indices();
    match letters.next() {
        Some((_, quote @ ('"' | '\''))) => {
            while let Some((offset, letter)) = letters.next() {
                if letter == quote {
                    return offset + 1;
                }
                if letter == '\\' {
                    letters.next();
                }
            }
            text.len()
        }
        Some((_, '=' | '!' | '<' | '>')) if text[1..].starts_with('=') => 2,
        Some((_, first)) if is_in_name(first) => text.find(|letter| !is_in_name(letter)).unwrap_or(text.len()),
        Some((_, other)) => other.len_utf8(),
        None => 0,
    }
}
