//! One event of Jepsen: a map in EDN or JSON.

use std::borrow::Cow;
use std::fmt;

use serde::de::{Deserialize, Deserializer, MapAccess, Visitor};

use crate::read::edn::{Edn, SyntaxError};
use crate::read::form::Form;

#[derive(Default, Debug)]
pub(crate) struct Op<'a> {
    pub(crate) index: Option<u64>,
    pub(crate) time: Form<'a>,
    pub(crate) process: Form<'a>,
    pub(crate) kind: Form<'a>,
    pub(crate) f: Form<'a>,
    pub(crate) key: Option<Form<'a>>,
    pub(crate) value: Form<'a>,
    pub(crate) error: Form<'a>,
    pub(crate) node: Form<'a>,
    pub(crate) is_final: bool,
    /// Fields that only our own lines or a few workloads have.
    pub(crate) others: Vec<(&'static str, Form<'a>)>,
    /// The names of unknown fields that are not nil.
    pub(crate) ignored: Vec<String>,
}

/// The fields that are stored in [`Op::others`].
const OTHERS: [&str; 17] = [
    "changed",
    "current",
    "custom",
    "detail",
    "fault",
    "found",
    "keys",
    "offset",
    "owner",
    "permits",
    "phase",
    "rebalance-log",
    "result",
    "seek-to-beginning?",
    "swapped",
    "token",
    "version",
];

impl<'a> Op<'a> {
    /// Whether this is an event of a nemesis. A test may have several.
    pub(crate) fn is_nemesis(&self) -> bool {
        self.process.name().is_some_and(|name| name.starts_with("nemesis"))
    }

    /// A field that only our own lines have, unless it is nil.
    pub(crate) fn other(&self, name: &str) -> Option<&Form<'a>> {
        self.others.iter().find(|(other, form)| *other == name && !form.is_nil()).map(|(_, form)| form)
    }

    /// For a call of the user's own model: whether it only reads.
    pub(crate) fn is_custom_read(&self) -> Option<bool> {
        self.other("custom")?.name().filter(|kind| ["read", "write"].contains(kind)).map(|kind| kind == "read")
    }

    /// Converts `[key from to]` of a compare-and-set to the more common `[key [from to]]`.
    pub(crate) fn group_key_of_cas(&mut self) {
        if self.f.name() == Some("cas")
            && self.is_custom_read().is_none()
            && let Form::List(forms) = &mut self.value
            && forms.len() == 3
        {
            let pair = forms.split_off(1);
            forms.push(Form::List(pair));
        }
    }

    fn set(&mut self, name: &str, form: Form<'a>) {
        // Go and C# write names with a capital letter.
        let is_lower = !name.contains(|letter: char| letter.is_ascii_uppercase());
        let name = if is_lower { Cow::Borrowed(name) } else { Cow::Owned(name.to_ascii_lowercase()) };
        match name.as_ref() {
            "index" => self.index = form.int().and_then(|index| u64::try_from(index).ok()),
            "time" => self.time = form,
            "process" => self.process = form,
            "type" => self.kind = in_lower_case(form),
            "f" => self.f = in_lower_case(form),
            "key" => self.key = Some(form),
            "value" => self.value = form,
            "error" | "exception" if self.error.is_nil() => self.error = form,
            "node" => self.node = form,
            "final" | "final?" => self.is_final = form == Form::Bool(true),
            name => {
                if let Some(other) = OTHERS.into_iter().find(|other| *other == name) {
                    self.others.push((other, form));
                } else if !form.is_nil() {
                    self.ignored.push(name.into());
                }
            }
        }
    }
}

fn in_lower_case(form: Form<'_>) -> Form<'_> {
    match form {
        Form::Text(text) if text.chars().any(char::is_uppercase) => Form::Text(text.to_ascii_lowercase().into()),
        form => form,
    }
}

/// The syntax of operation maps.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Syntax {
    Edn,
    Json,
}

impl Syntax {
    pub(crate) fn op<'a>(self, edn: &mut Edn<'a>) -> Result<Op<'a>, SyntaxError> {
        match self {
            Self::Edn => edn_op(edn),
            Self::Json => edn.json(),
        }
    }
}

fn edn_op<'a>(edn: &mut Edn<'a>) -> Result<Op<'a>, SyntaxError> {
    edn.tags()?;
    let mut op = Op::default();
    edn.entries(|edn, name| {
        let form = edn.form()?;
        if let Some(name) = name.name() {
            op.set(name, form);
        }
        Ok(())
    })?;
    Ok(op)
}

impl<'de: 'a, 'a> Deserialize<'de> for Op<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Fields)
    }
}

struct Fields;

impl<'de> Visitor<'de> for Fields {
    type Value = Op<'de>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object such as {\"process\":0,\"type\":\"invoke\",\"f\":\"read\"}")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<Op<'de>, A::Error> {
        let mut op = Op::default();
        while let Some(name) = fields.next_key::<Cow<'_, str>>()? {
            op.set(name.trim_start_matches(':'), fields.next_value()?);
        }
        Ok(op)
    }
}
