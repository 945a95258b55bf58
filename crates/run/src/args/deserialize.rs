//! Reads the fields of a struct from options whose values are texts, as on the command line.

use std::fmt::Display;
use std::str::FromStr;

use serde::de::value::{Error, MapDeserializer, SeqDeserializer};
use serde::de::{DeserializeOwned, Error as _, IntoDeserializer, Visitor};
use serde::{Deserialize, Deserializer, forward_to_deserialize_any};

/// Reads the options that are fields of `T`, and ignores the others.
pub(super) fn read_fields<T: DeserializeOwned>(options: &[(&str, Option<String>)]) -> anyhow::Result<T> {
    let mut current = "";
    let fields = field_names::<T>().iter().filter_map(|field| {
        let values = options.iter().filter(|(name, _)| name == field).map(|(_, value)| value.as_deref());
        let values = Vec::from_iter(values);
        (!values.is_empty()).then_some((*field, Values(values)))
    });
    // The errors of serde don't name their field. It is the last one that was read.
    let result = T::deserialize(MapDeserializer::new(fields.inspect(|(field, _)| current = field)));
    result.map_err(|error| anyhow::anyhow!("--{current}: {error}"))
}

/// The names of the fields of a struct.
pub(super) fn field_names<T: DeserializeOwned>() -> &'static [&'static str] {
    let mut names = FieldNames(&[]);
    // It always fails, after the struct has asked for its fields.
    let _ = T::deserialize(&mut names);
    names.0
}

/// Reads an option with the parser that the command line uses.
pub(super) fn parsed<'de, D: Deserializer<'de>, T: FromStr<Err: Display>>(input: D) -> Result<Option<T>, D::Error> {
    parse(&String::deserialize(input)?).map(Some)
}

/// Reads an option that may be repeated.
pub(super) fn repeated<'de, D: Deserializer<'de>, T: FromStr<Err: Display>>(input: D) -> Result<Vec<T>, D::Error> {
    Vec::<String>::deserialize(input)?.iter().map(|text| parse(text)).collect()
}

/// Reads an option whose value is a list: `a,b,c`.
pub(super) fn comma_separated<'de, D: Deserializer<'de>, T: FromStr<Err: Display>>(
    input: D,
) -> Result<Vec<T>, D::Error> {
    String::deserialize(input)?.split(',').map(parse).collect()
}

fn parse<T: FromStr<Err: Display>, E: serde::de::Error>(text: &str) -> Result<T, E> {
    text.parse().map_err(|reason| E::custom(format!("invalid value '{text}': {reason}")))
}

/// The value of each occurrence of one option.
struct Values<'a>(Vec<Option<&'a str>>);

impl<'de> Deserializer<'de> for Values<'_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.0[..] {
            [Some(text)] => visitor.visit_str(text),
            [None] => Err(Error::custom("a value is required")),
            _ => Err(Error::custom("it cannot be used multiple times")),
        }
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.0.into_iter().flatten().next() {
            Some(text) => Err(Error::custom(format!("unexpected value '{text}': write true or false, without quotes"))),
            None => visitor.visit_bool(true),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_some(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(SeqDeserializer::new(self.0.into_iter().map(|value| Values(vec![value]))))
    }

    forward_to_deserialize_any! {
        i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf unit unit_struct newtype_struct
        tuple tuple_struct map struct enum identifier ignored_any
    }
}

impl IntoDeserializer<'_, Error> for Values<'_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

/// Records the fields that a struct asks for.
struct FieldNames(&'static [&'static str]);

impl<'de> Deserializer<'de> for &mut FieldNames {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        Err(Error::custom("there is no input"))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.0 = fields;
        self.deserialize_any(visitor)
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit unit_struct newtype_struct
        seq tuple tuple_struct map enum identifier ignored_any
    }
}
