//! Fills in one template, with little time and memory whatever the template is.
//!
//! Descriptions may come from others, and one step of a template can take any amount of memory. So templates run in a
//! child process with limits. Only those that can't grow run in this process, which keeps requests fast.

use std::io::{self, Write};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::LazyLock;

use minijinja::value::ValueKind;
use minijinja::{Environment, Error, ErrorKind, Expression, Output, State, UndefinedBehavior, Value, escape_formatter};
use rashomon_command::{LimitError, quote, with_limits};
use rashomon_history::shortened;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::comparisons;
use crate::simple::is_simple;

/// The longest text that a template may create.
const TEXT_BYTES_MAX: usize = 1 << 20;

static ENVIRONMENT: LazyLock<Environment<'static>> = LazyLock::new(|| {
    let mut environment = Environment::new();
    environment.set_undefined_behavior(UndefinedBehavior::Strict);
    environment.set_keep_trailing_newline(true);
    environment.set_trim_blocks(true);
    environment.set_formatter(format_value);
    environment.add_filter("quote", |text: String| quote(&text));
    comparisons::add_filters(&mut environment);
    // The built-in test takes a mistyped name for something that is not none.
    environment.add_test("none", |value: &Value| {
        if value.is_undefined() { Err(Error::from(ErrorKind::UndefinedError)) } else { Ok(value.is_none()) }
    });
    // Initializes the static values of minijinja, so that no child waits for a thread that it does not have.
    let _ = environment.render_str("{{ 1 }}", ());
    environment
});

/// Fills in a template. The error explains what is wrong with the template.
pub fn fill(template: &str, values: &Value) -> Result<String, String> {
    if is_simple(template) {
        // The library panics at some mistakes, such as `1 is divisibleby 0`.
        let rendered = catch_unwind(AssertUnwindSafe(|| render(template, values)));
        return rendered.unwrap_or_else(|_| Err("it can't be evaluated with these values".into()));
    }
    within_limits(|| render(template, values)).map_err(|error| error.to_string())?
}

/// Compiles an expression such as `result >= 0`, in which it is an error to compare the wrong types. Evaluating it has no limits.
pub fn compile_expression(text: &str) -> Result<Expression<'static, 'static>, String> {
    ENVIRONMENT.compile_expression_owned(comparisons::with_type_checks(text)).map_err(|error| shortened(error, 500))
}

/// Fills in any number of templates within the limits of one.
pub fn within_limits<T: Serialize + DeserializeOwned>(fill_all: impl FnOnce() -> T) -> Result<T, LimitError> {
    LazyLock::force(&ENVIRONMENT);
    with_limits(fill_all)
}

fn render(template: &str, values: &Value) -> Result<String, String> {
    let mut text = LimitedText::default();
    let filled = ENVIRONMENT.template_from_str(template);
    let filled = filled.and_then(|template| template.render_captured_to(values, &mut text).map(drop));
    match filled {
        Ok(()) => String::from_utf8(text.bytes).map_err(|error| error.to_string()),
        Err(_) if text.is_full => Err(format!("the text is longer than {} MiB", TEXT_BYTES_MAX >> 20)),
        Err(error) => Err(shortened(error, 500)),
    }
}

/// Null, lists and objects are written as JSON, all other values as they are.
fn format_value(out: &mut Output<'_>, state: &State<'_, '_>, value: &Value) -> Result<(), Error> {
    match value.kind() {
        ValueKind::None | ValueKind::Seq | ValueKind::Map => {
            let json = serde_json::to_string(value);
            let json = json.map_err(|error| Error::new(ErrorKind::BadSerialization, error.to_string()))?;
            out.write_str(&json).map_err(Error::from)
        }
        _ => escape_formatter(out, state, value),
    }
}

/// The text of a template, which refuses to become too long.
#[derive(Default)]
struct LimitedText {
    bytes: Vec<u8>,
    is_full: bool,
}

impl Write for LimitedText {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.bytes.len() + bytes.len() > TEXT_BYTES_MAX {
            self.is_full = true;
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        self.bytes.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use minijinja::context;

    use super::*;

    fn filled(template: &str) -> Result<String, String> {
        fill(template, &context! { name => "n1", port => 80, nothing => (), list => ["a", "b"], text => "it's $x" })
    }

    #[test]
    fn a_panic_of_the_library_is_an_error() {
        assert!(filled("{{ 1 is divisibleby 0 }}").is_err());
    }

    #[test]
    fn values_are_filled_in() {
        let cases = [
            ("{{ name }}:{{ port + 1 }}", "n1:81"),
            ("{{ list | join(',') }} {{ list }} {{ nothing }}", "a,b [\"a\",\"b\"] null"),
            ("{% for x in list %}{{ x }}{% if not loop.last %}-{% endif %}{% endfor %}", "a-b"),
            ("/usr/*.jar {# * #}{{ 'a * b' }} {\"json\": {{ port }}}", "/usr/*.jar a * b {\"json\": 80}"),
            ("{% set double = port * 2 %}{{ double }}", "160"),
            ("echo {{ text | quote }} {{ port | quote }}", r"echo 'it'\''s $x' 80"),
        ];
        for (template, expected) in cases {
            assert_eq!(filled(template), Ok(expected.into()), "{template}");
        }
    }

    #[test]
    fn no_template_takes_much_time_or_memory() {
        let exceeded = "more than 128 MiB of memory or 3 s of CPU time";
        let cases = [
            ("{{ 'a' * 9999999 }}".to_owned(), "longer than 1 MiB"),
            ("{{ 'x' | indent(10000000000, true) }}".to_owned(), exceeded),
            (format!("{}{{{{ name | length }}}}", "{% set name = name ~ name %}".repeat(40)), exceeded),
            (format!("{{{{ name{} }}}}", "|upper".repeat(500_000)), exceeded),
            ("{% for a in range(99999) %}{% for b in range(99999) %}{% endfor %}{% endfor %}".to_owned(), exceeded),
        ];
        for (template, expected) in cases {
            let problem = filled(&template).unwrap_err();
            assert!(problem.contains(expected), "{}: {problem}", &template[..template.len().min(60)]);
        }
    }
}
