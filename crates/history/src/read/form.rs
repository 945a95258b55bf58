//! Data of a foreign file before its interpretation: EDN, or JSON in Jepsen's style.

use std::borrow::Cow;
use std::fmt;

use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_json::Value as Json;

use crate::Value;
use crate::value::whole;

/// One datum. Texts without escapes are borrowed from the file.
#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) enum Form<'a> {
    #[default]
    Nil,
    Bool(bool),
    Int(i64),
    /// A number that is not an `i64`, as written in the file: `1.5`, `1/3`, `99999999999999999999`.
    Number(Cow<'a, str>),
    Text(Cow<'a, str>),
    /// A keyword or a symbol, without the colon.
    Word(&'a str),
    /// A list or a vector.
    List(Vec<Form<'a>>),
    Set(Vec<Form<'a>>),
    Map(Vec<(Form<'a>, Form<'a>)>),
    /// `#tag form`.
    Tagged(&'a str, Box<Form<'a>>),
}

impl<'a> Form<'a> {
    pub(crate) fn untagged(&self) -> &Self {
        match self {
            Self::Tagged(_, form) => form.untagged(),
            form => form,
        }
    }

    /// The name in a keyword, a symbol or a text. JSON has texts instead of keywords, some with the colon.
    pub(crate) fn name(&self) -> Option<&str> {
        match self.untagged() {
            Self::Word(name) => Some(name),
            Self::Text(name) => Some(name.strip_prefix(':').unwrap_or(name)),
            _ => None,
        }
    }

    /// The elements of a list or a vector.
    pub(crate) fn list(&self) -> Option<&[Form<'a>]> {
        match self.untagged() {
            Self::List(forms) => Some(forms),
            _ => None,
        }
    }

    /// The value of a map's entry with this name.
    pub(crate) fn get(&self, name: &str) -> Option<&Form<'a>> {
        self.map()?.iter().find(|(key, _)| key.name() == Some(name)).map(|(_, form)| form)
    }

    pub(crate) fn map(&self) -> Option<&[(Form<'a>, Form<'a>)]> {
        match self.untagged() {
            Self::Map(entries) => Some(entries),
            _ => None,
        }
    }

    pub(crate) fn flag(&self) -> Option<bool> {
        match self.untagged() {
            Self::Bool(flag) => Some(*flag),
            _ => None,
        }
    }

    /// A whole number, even if it is written as `3.0`.
    pub(crate) fn int(&self) -> Option<i64> {
        match self.untagged() {
            Self::Int(number) => Some(*number),
            Self::Number(text) => whole(decimal(text)?),
            _ => None,
        }
    }

    /// A number that may have a fraction.
    pub(crate) fn float(&self) -> Option<f64> {
        match self.untagged() {
            Self::Number(text) => decimal(text),
            _ => None,
        }
    }

    pub(crate) fn is_nil(&self) -> bool {
        *self.untagged() == Self::Nil
    }

    /// Whether the form is neither nil nor a collection.
    pub(crate) fn is_scalar(&self) -> bool {
        !matches!(self.untagged(), Self::Nil | Self::List(_) | Self::Set(_) | Self::Map(_))
    }

    /// Whether the form is what Go writes for a field that was not set: nil, false, 0, or something empty.
    pub(crate) fn is_zero(&self) -> bool {
        match self.untagged() {
            Self::Nil | Self::Bool(false) | Self::Int(0) => true,
            Self::Text(text) => text.is_empty(),
            Self::List(forms) | Self::Set(forms) => forms.is_empty(),
            Self::Map(entries) => entries.is_empty(),
            _ => false,
        }
    }

    /// The form as a value. A collection becomes its text, which is the same for all orders of a set or a map.
    pub(crate) fn compound(&self) -> Value {
        self.value().unwrap_or_else(|| self.canonical().into())
    }

    /// The form as JSON. A keyword becomes a text, a set a sorted list, and each key of a map a text.
    pub(crate) fn json(&self) -> Json {
        let key = |form: &Self| form.name().map_or_else(|| form.canonical(), Into::into);
        match self.untagged() {
            Self::Bool(flag) => (*flag).into(),
            Self::Number(text) if self.int().is_none() && self.float().is_some() && text.contains('.') => {
                self.float().into()
            }
            Self::List(forms) => forms.iter().map(Self::json).collect(),
            Self::Set(forms) => {
                let mut forms = Vec::from_iter(forms);
                forms.sort_by_cached_key(|form| form.compound());
                forms.into_iter().map(Self::json).collect()
            }
            Self::Map(entries) => entries.iter().map(|(name, form)| (key(name), form.json())).collect(),
            scalar => serde_json::json!(scalar.value()),
        }
    }

    fn canonical(&self) -> String {
        let sorted = |mut parts: Vec<String>| {
            parts.sort_unstable();
            parts.join(" ")
        };
        let all = |forms: &[Self]| forms.iter().map(Self::canonical).collect::<Vec<_>>();
        let entry = |(key, value): &(Self, Self)| format!("{} {}", key.canonical(), value.canonical());
        match self.untagged() {
            Self::List(forms) => format!("[{}]", all(forms).join(" ")),
            Self::Set(forms) => format!("#{{{}}}", sorted(all(forms))),
            Self::Map(entries) => format!("{{{}}}", sorted(entries.iter().map(entry).collect())),
            form => form.int().map_or_else(|| form.to_string(), |number| number.to_string()),
        }
    }

    /// The form as a value; `None` for collections. `3.0` is 3; other numbers that are not an `i64` become texts.
    pub(crate) fn value(&self) -> Option<Value> {
        Some(match self.untagged() {
            Self::Nil => Value::Nil,
            Self::Bool(flag) => if *flag { "true" } else { "false" }.into(),
            Self::Int(number) => Value::Int(*number),
            Self::Number(text) => self.int().map_or_else(|| text.as_ref().into(), Value::Int),
            Self::Text(text) => text.as_ref().into(),
            Self::Word(name) => (*name).into(),
            Self::List(_) | Self::Set(_) | Self::Map(_) | Self::Tagged(..) => return None,
        })
    }
}

/// Parses a decimal number. Clojure appends an `M` to exact ones.
fn decimal(text: &str) -> Option<f64> {
    text.strip_suffix('M').unwrap_or(text).parse().ok().filter(|number: &f64| number.is_finite())
}

/// EDN without tags, for messages and for keys that are not scalars.
impl fmt::Display for Form<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all = |f: &mut fmt::Formatter<'_>, forms: &[Form<'_>]| {
            forms.iter().enumerate().try_for_each(|(position, form)| write!(f, "{}{form}", space(position)))
        };
        match self {
            Self::Nil => f.write_str("nil"),
            Self::Bool(flag) => flag.fmt(f),
            Self::Int(number) => number.fmt(f),
            Self::Number(text) => f.write_str(text),
            Self::Text(text) => write!(f, "{text:?}"),
            Self::Word(name) => write!(f, ":{name}"),
            Self::List(forms) => {
                f.write_str("[")?;
                all(f, forms)?;
                f.write_str("]")
            }
            Self::Set(forms) => {
                f.write_str("#{")?;
                all(f, forms)?;
                f.write_str("}")
            }
            Self::Map(entries) => {
                f.write_str("{")?;
                for (position, (key, form)) in entries.iter().enumerate() {
                    write!(f, "{}{key} {form}", space(position))?;
                }
                f.write_str("}")
            }
            Self::Tagged(_, form) => form.fmt(f),
        }
    }
}

fn space(position: usize) -> &'static str {
    if position == 0 { "" } else { " " }
}

impl<'de: 'a, 'a> Deserialize<'de> for Form<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(AnyForm)
    }
}

struct AnyForm;

impl<'de> Visitor<'de> for AnyForm {
    type Value = Form<'de>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_unit<E>(self) -> Result<Form<'de>, E> {
        Ok(Form::Nil)
    }

    fn visit_bool<E>(self, flag: bool) -> Result<Form<'de>, E> {
        Ok(Form::Bool(flag))
    }

    fn visit_i64<E>(self, number: i64) -> Result<Form<'de>, E> {
        Ok(Form::Int(number))
    }

    fn visit_u64<E>(self, number: u64) -> Result<Form<'de>, E> {
        Ok(i64::try_from(number).map_or_else(|_| Form::Number(number.to_string().into()), Form::Int))
    }

    fn visit_f64<E>(self, number: f64) -> Result<Form<'de>, E> {
        Ok(Form::Number(number.to_string().into()))
    }

    fn visit_borrowed_str<E>(self, text: &'de str) -> Result<Form<'de>, E> {
        Ok(Form::Text(text.into()))
    }

    fn visit_str<E>(self, text: &str) -> Result<Form<'de>, E> {
        Ok(Form::Text(text.to_owned().into()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Form<'de>, A::Error> {
        let mut forms = Vec::new();
        while let Some(form) = items.next_element()? {
            forms.push(form);
        }
        Ok(Form::List(forms))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut items: A) -> Result<Form<'de>, A::Error> {
        let mut entries = Vec::new();
        while let Some(entry) = items.next_entry()? {
            entries.push(entry);
        }
        Ok(Form::Map(entries))
    }
}
