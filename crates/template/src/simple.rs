//! Recognizes templates that only insert values and choose between texts, such as `GET /kv/{{ key }}`.
//!
//! They have a few short tags without loops, calls and multiplication, so they can't take much time or memory.

const MAX_TAGS: usize = 32;
const MAX_TAG_BYTES: usize = 80;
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
        ("{{", rest) => rest.split_once("}}").is_some_and(|(code, _)| is_simple_code(code)),
        ("{%", rest) => rest.split_once("%}").is_some_and(|(code, _)| {
            let statement = code.trim_matches('-').split_whitespace().next();
            statement.is_some_and(|statement| STATEMENTS.contains(&statement)) && is_simple_code(code)
        }),
        _ => false,
    }
}

fn is_simple_code(code: &str) -> bool {
    let (expression, filter) = code.split_once('|').map_or((code, None), |(left, right)| (left, Some(right.trim())));
    code.len() <= MAX_TAG_BYTES
        && filter.is_none_or(|filter| FILTERS.contains(&filter))
        && expression.chars().all(|c| c.is_ascii_alphanumeric() || " _.[]=!<>+-'".contains(c))
        // An open quote or bracket would hide the end of the tag from the parser.
        && expression.matches('\'').count().is_multiple_of(2)
        && expression.split('\'').step_by(2).map(bracket_balance).sum::<isize>() == 0
}

fn bracket_balance(code: &str) -> isize {
    code.matches('[').count().cast_signed() - code.matches(']').count().cast_signed()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn typical_requests_need_no_child_process() {
        let requests = [
            "GET /kv/{{ key | upper }}?primary={{ nodes[0].ip }}:{{ port + 1 }}",
            r#"{"old": {{ from }}, "new": {"value": {{ to }}}}"#,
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
