//! The variables of a compose file, such as `${TAG:-latest}`. They become settings, so that a plan has their values.

use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::path::Path;

use crate::description::{Setting, SettingType};
use crate::limited_file::read_limited;

/// Stands before and after the index of a [`Use`] in a [`Text`].
const MARK: char = '\0';
/// How deep defaults may be nested, as in `${A:-${B:-c}}`.
const MAX_DEPTH: usize = 16;
/// Variables that repeat each other grow exponentially.
const MAX_TEXT_BYTES: usize = 1 << 20;

/// A text whose variables are not filled in yet.
#[derive(Clone, Default)]
pub(super) struct Text(String);

impl Text {
    /// Splits `NAME=value`.
    pub(super) fn split_assignment(&self) -> (Self, Option<Self>) {
        let parts = self.0.split_once('=');
        parts.map_or((self.clone(), None), |(name, value)| (Self(name.into()), Some(Self(value.into()))))
    }
}

/// One occurrence of a variable.
struct Use {
    name: String,
    /// The text if the variable is empty.
    fallback: String,
}

impl Use {
    fn expression(&self) -> String {
        match self.fallback.as_str() {
            "" => format!("settings.{}", self.name),
            fallback => format!("settings.{} or {}", self.name, serde_json::Value::from(fallback)),
        }
    }
}

#[derive(Default)]
pub(super) struct Variables {
    /// From `.env`, and from the defaults of settings.
    pub(super) values: BTreeMap<String, String>,
    /// The names in `pass_environment`.
    pub(super) passed: Vec<String>,
    uses: Vec<Use>,
    /// Their values were needed to read the file, so a run can't change them.
    fixed: BTreeSet<String>,
    /// They are part of a command that was split into words.
    in_words: BTreeSet<String>,
}

impl Variables {
    /// Reads a file such as `.env`. Variables that have a value keep it.
    pub(super) fn add_defaults(&mut self, path: &Path) -> Result<(), String> {
        let text = read_limited(path).map_err(|error| error.to_string());
        let assigned = text.and_then(|text| self.read_env_file(&text));
        for (name, text) in assigned.map_err(|problem| format!("in {}: {problem}", path.display()))? {
            let value = self.fix(&text);
            self.values.entry(name).or_insert(value);
        }
        Ok(())
    }

    pub(super) fn interpolate(&mut self, raw: &str) -> Result<Text, String> {
        if raw.contains(MARK) {
            return Err("the text has a null character".into());
        }
        self.interpolate_at(raw, 0)
    }

    fn interpolate_at(&mut self, mut rest: &str, depth: usize) -> Result<Text, String> {
        let name_length =
            |text: &str| text.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(text.len());
        let mut text = String::new();
        while let Some((before, after)) = rest.split_once('$') {
            text += before;
            let (expression, length) = match after.chars().next() {
                Some('{') => {
                    let end = closing_brace(after).filter(|_| depth < MAX_DEPTH);
                    end.map(|end| (&after[1..end], end + 1)).ok_or("`${` has no `}`: write `$$` for a dollar sign")?
                }
                Some('a'..='z' | 'A'..='Z' | '_') => (&after[..name_length(after)], name_length(after)),
                next => {
                    text.push('$');
                    rest = &after[usize::from(next == Some('$'))..];
                    continue;
                }
            };
            let (name, modifier) = expression.split_at(name_length(expression));
            text += &self.expand(name, modifier, depth)?;
            rest = &after[length..];
        }
        Ok(Text(text + rest))
    }

    /// `modifier` is what follows the name, such as `:-default`.
    fn expand(&mut self, name: &str, modifier: &str, depth: usize) -> Result<String, String> {
        let is_set = self.values.get(name).is_some_and(|value| !value.is_empty() || !modifier.starts_with(':'));
        let is_passed = self.passed.iter().any(|passed| passed == name) && env::var_os(name).is_some();
        let mut operator = modifier.strip_prefix(':').unwrap_or(modifier).chars();
        let fallback = match (operator.next(), operator.as_str()) {
            (Some('?'), message) if !is_set && !is_passed => {
                return Err(format!("the variable {name} is required ({message}): set it in .env or in [settings]"));
            }
            (None | Some('?'), _) if !name.is_empty() => String::new(),
            (Some('-'), _) if is_set && self.values[name].is_empty() => String::new(),
            (Some('-'), default) => self.interpolate_at(default, depth + 1).map(|text| self.fix(&text))?,
            (Some('+'), replacement) => {
                self.fixed.insert(name.into());
                self.uses.push(Use { name: name.into(), fallback: String::new() });
                return Ok(self.interpolate_at(if is_set { replacement } else { "" }, depth + 1)?.0);
            }
            _ => return Err(format!("${{{name}{modifier}}} is not a variable: write `$$` for a dollar sign")),
        };
        self.uses.push(Use { name: name.into(), fallback });
        Ok(format!("{MARK}{}{MARK}", self.uses.len() - 1))
    }

    /// Replaces the literal parts and the variables of a text.
    fn render(
        &self,
        text: &str,
        literal: impl Fn(&str) -> String,
        mut variable: impl FnMut(&Use, &str) -> String,
    ) -> String {
        let mut rendered = String::new();
        for (position, part) in text.split(MARK).enumerate() {
            match part.parse().ok().and_then(|index: usize| self.uses.get(index)).filter(|_| position % 2 == 1) {
                Some(used) if rendered.len() < MAX_TEXT_BYTES => rendered += &variable(used, part),
                _ => rendered += &literal(part),
            }
        }
        rendered
    }

    fn value<'a>(&'a self, used: &'a Use) -> &'a str {
        self.values.get(&used.name).filter(|value| !value.is_empty()).unwrap_or(&used.fallback)
    }

    /// Fills in the current values.
    pub(super) fn fix(&mut self, text: &Text) -> String {
        let mut names = Vec::new();
        let filled = self.render(&text.0, str::to_owned, |used, _| {
            names.push(used.name.clone());
            self.value(used).into()
        });
        self.fixed.extend(names);
        filled
    }

    /// Like [`Self::fix`], but a run can still change the values.
    pub(super) fn preview(&self, text: &Text) -> String {
        self.render(&text.0, str::to_owned, |used, _| self.value(used).into())
    }

    pub(super) fn template(&self, text: &Text) -> String {
        self.render(&text.0, literal, |used, _| format!("{{{{ {} }}}}", used.expression()))
    }

    /// Only here the variables of `pass_environment` count: commands and files would show a secret.
    pub(super) fn environment_template(&self, text: &Text) -> String {
        self.render(&text.0, literal, |used, _| {
            let passed = self.passed.contains(&used.name).then(|| format!("passed.{} or ", used.name));
            format!("{{{{ {}{} }}}}", passed.unwrap_or_default(), used.expression())
        })
    }

    /// The value of a name without one: that of the variable, if it is set.
    pub(super) fn inherit(&mut self, name: &str) -> Option<Text> {
        self.values.contains_key(name).then(|| self.interpolate(&format!("${name}")).ok())?
    }

    /// Splits a command into the templates of its words. A variable that is not exactly one word is filled in first.
    pub(super) fn split(&mut self, text: &Text) -> Result<Vec<String>, &'static str> {
        let mut fixed = Vec::new();
        let mut in_words = Vec::new();
        let line = self.render(&text.0, str::to_owned, |used, index| {
            let value = self.value(used);
            let is_word = !value.is_empty() && !value.contains(|c: char| c.is_whitespace() || "'\"\\".contains(c));
            if is_word { &mut in_words } else { &mut fixed }.push(used.name.clone());
            if is_word { format!("{MARK}{index}{MARK}") } else { value.into() }
        });
        self.fixed.extend(fixed);
        self.in_words.extend(in_words);
        let words = shlex::split(&line).ok_or("a quote is not closed")?;
        Ok(words.into_iter().map(|word| self.template(&Text(word))).collect())
    }

    /// Reads lines such as `NAME=value`. Later lines can use earlier ones.
    pub(super) fn read_env_file(&mut self, mut rest: &str) -> Result<BTreeMap<String, Text>, String> {
        let mut assigned = BTreeMap::<String, Text>::new();
        while !rest.is_empty() {
            let (line, next_line) = rest.split_once('\n').unwrap_or((rest, ""));
            let (name, value) = rest.split_at(line.find(['=', ':', '#']).unwrap_or(line.len()));
            let name = name.trim().trim_start_matches("export ").trim();
            if name.contains(char::is_whitespace) {
                return Err("a line is not NAME=value".into());
            }
            let Some(value) = value.strip_prefix(['=', ':']).map(|value| value.trim_start_matches([' ', '\t'])) else {
                assigned.extend(self.inherit(name).map(|text| (name.into(), text)));
                rest = next_line;
                continue;
            };
            let (raw, after) = env_value(value).ok_or_else(|| format!("a quote after {name}= is not closed"))?;
            let earlier: Vec<_> = assigned
                .iter()
                .filter(|(name, _)| raw.contains('$') && raw.contains(*name) && !self.values.contains_key(*name))
                .collect();
            let earlier: BTreeMap<_, _> =
                earlier.into_iter().map(|(name, text)| (name.clone(), self.fix(text))).collect();
            self.values.extend(earlier.clone());
            let mut text = self.interpolate(&raw)?;
            if !earlier.is_empty() {
                text = Text(self.fix(&text));
            }
            self.values.retain(|name, _| !earlier.contains_key(name));
            assigned.insert(name.into(), text);
            rest = after.split_once('\n').map_or("", |(_, next_line)| next_line);
        }
        Ok(assigned)
    }

    /// The variables that the file uses, as settings.
    pub(super) fn settings(&self) -> BTreeMap<String, Setting> {
        let setting = |Use { name, fallback }: &Use| {
            let has_one_fallback = self.uses.iter().all(|other| other.name != *name || other.fallback == *fallback);
            let default = self.values.get(name).or(has_one_fallback.then_some(fallback)).cloned().unwrap_or_default();
            // Only the type `word` allows any default, such as one with several lines.
            let is_word = self.in_words.contains(name) || default.len() > 1000 || default.contains(char::is_control);
            let is_fixed = self.fixed.contains(name);
            let about = format!(
                "a variable of the compose file{}",
                if is_fixed { "; change it in .env or in [settings]" } else { "" }
            );
            let value_type = Some(if is_word { SettingType::Word } else { SettingType::Text });
            (
                name.clone(),
                Setting {
                    values: Vec::from_iter(is_fixed.then(|| default.clone())),
                    default,
                    safe: Vec::new(),
                    value_type,
                    about,
                },
            )
        };
        self.uses.iter().map(setting).collect()
    }
}

/// The template of exactly this text.
pub(super) fn literal(text: &str) -> String {
    if text.contains('{') { format!("{{{{ {} }}}}", serde_json::Value::from(text)) } else { text.into() }
}

/// The index of the brace that closes the one at the start.
fn closing_brace(text: &str) -> Option<usize> {
    let mut depth = 0;
    text.bytes().position(|byte| {
        depth += i32::from(byte == b'{') - i32::from(byte == b'}');
        depth == 0
    })
}

/// Splits the value at the start of a text from the rest. In the value, `$$` is a dollar sign.
fn env_value(text: &str) -> Option<(String, &str)> {
    let Some(quote) = text.chars().next().filter(|first| ['"', '\''].contains(first)) else {
        let (line, rest) = text.split_at(text.find('\n').unwrap_or(text.len()));
        return Some((line.split(" #").next()?.trim().into(), rest));
    };
    let mut value = String::new();
    let mut chars = text[1..].chars();
    loop {
        match (chars.next()?, quote) {
            (end, _) if end == quote => return Some((value, chars.as_str())),
            ('$', '\'') => value += "$$",
            ('\\', '\'') => match chars.next()? {
                '\'' => value.push('\''),
                '$' => value += "\\$$",
                other => value.extend(['\\', other]),
            },
            ('\\', '"') => match chars.next()? {
                '$' => value += "$$",
                other => match "abfnrtv\"\\".find(other) {
                    Some(index) => value += &"\x07\x08\x0c\n\r\t\x0b\"\\"[index..=index],
                    None => value.extend(['\\', other]),
                },
            },
            (other, _) => value.push(other),
        }
    }
}
