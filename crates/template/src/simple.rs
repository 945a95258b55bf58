//! Recognizes templates that only insert values and choose between texts, such as `GET /kv/{{ key }}`.
//!
//! They have a few short tags without loops, calls and multiplication, so they can't take much time or memory.

const MAX_TAGS: usize = 32;
const MAX_TAG_BYTES: usize = 80;
const OPERATORS: &str = " _.,:=!<>+-|";
const STATEMENTS: [&str; 4] = ["if", "elif", "else", "endif"];
/// A tag may end with one of these filters. A chain of filters could grow exponentially.
const FILTERS: [&str; 6] = ["int", "length", "lower", "string", "trim", "upper"];

/// Whether the template is certainly simple.
pub(super) fn is_simple(template: &str) -> bool {
    // Every position that could start a tag is checked, so it does not matter which of them the parser takes.
    let starts = template.match_indices('{').map(|(position, _)| &template[position..]);
    let tags = starts.filter(|rest| ["{{", "{%", "{#"].iter().any(|start| rest.starts_with(start)));
    tags.enumerate().all(|(index, rest)| index < MAX_TAGS && starts_with_simple_tag(rest))
}

fn starts_with_simple_tag(text: &str) -> bool {
    match text.split_at(2) {
        ("{{", rest) => code_until(rest, "}}").is_some_and(has_simple_filter),
        ("{%", rest) => code_until(rest, "%}").is_some_and(|code| {
            let statement = code.trim_matches('-').split_whitespace().next();
            statement.is_some_and(|statement| STATEMENTS.contains(&statement)) && has_simple_filter(code)
        }),
        _ => false,
    }
}

/// The code up to the end of its tag; `None` if it is long, or has an operator that may be expensive. As in the parser, a tag does
/// not end inside a string or a bracket.
fn code_until<'a>(text: &'a str, end: &str) -> Option<&'a str> {
    let mut quote = None;
    let mut depth: usize = 0;
    for (position, c) in text.char_indices().take_while(|(position, _)| *position <= MAX_TAG_BYTES) {
        match (quote, c) {
            (_, '\\') => return None,
            (Some(open), _) if c == open => quote = None,
            (Some(_), _) => {}
            _ if depth == 0 && text[position..].starts_with(end) => return Some(&text[..position]),
            (None, '\'' | '"') => quote = Some(c),
            (None, '[' | '{') => depth += 1,
            (None, ']' | '}') => depth = depth.checked_sub(1)?,
            _ if c.is_ascii_alphanumeric() || OPERATORS.contains(c) => {}
            _ => return None,
        }
    }
    None
}

fn has_simple_filter(code: &str) -> bool {
    code.split_once('|').is_none_or(|(_, filter)| FILTERS.contains(&filter.trim()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn typical_requests_need_no_child_process() {
        let requests = [
            "GET /kv/{{ key | upper }}?primary={{ nodes[0].ip }}:{{ port + 1 }}",
            r#"{"old": {{ from }}, "new": {"value": {{ to }}}}"#,
            r#"{{ {"value": value, "options": {"ids": [from, to]}} }}"#,
            "{% if from is none %}create{% elif settings.mode == 'a' %}a{% else %}b{%- endif %}",
        ];
        for request in requests {
            assert!(is_simple(request), "{request}");
        }
    }

    #[test]
    fn templates_that_can_grow_need_a_child_process() {
        let templates = [
            "{{ 'a' * 99 }}",
            "{{ name|list|string }}",
            "{{ range(9) }}",
            "{{ '}}' * 99 }}",
            "{{ [ ']' }} * 99 ] }}",
            r#"{{ "'}}" * 99 }}"#,
            r"{{ '\'}}' * 99 }}",
            "{{ {'a': {'b': 1}} ~ 'x' * 99 }}",
            "{% for a in nodes %}{% endfor %}",
            "{% set a = name + name %}",
            &"{{ name }}".repeat(33),
            &format!("{{{{ name{} }}}}", "+name".repeat(99)),
        ];
        for template in templates {
            assert!(!is_simple(template), "{template}");
        }
    }
}
