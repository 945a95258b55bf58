//! Asks a type what it expects at one path of a document. The probe pretends to be a document with only that path, and fails with
//! the answer as its error. So it never has to make up a valid value.

use std::any::type_name;
use std::fmt;

use serde::de::value::StrDeserializer;
use serde::de::{self, DeserializeOwned, DeserializeSeed, Deserializer, Visitor};
use serde_json::Value;

/// One step from a value to a part of it.
#[derive(Clone)]
pub(crate) enum Step {
    /// A field of a struct, or a variant of an enum.
    Name(String),
    /// The content of an option, or a key of a map.
    Inside,
    /// The item of a list or tuple, or the value in a map, that follows these valid items or this key.
    After(Vec<Value>),
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Shape {
    Plain(&'static str),
    Optional,
    List,
    Tuple(usize),
    Map,
    Struct(&'static [&'static str]),
    Enum(&'static [&'static str]),
    /// Serde does not name the fields of a struct that flattens another one.
    Flattening,
    /// The type looks at the value before it decides: it is a tagged or untagged enum, or has a reader of its own.
    Any,
}

/// What a type expects.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Expectation {
    pub(crate) shape: Shape,
    pub(crate) rust_type: &'static str,
}

/// `None` if the type rejects the path before its end.
pub(crate) fn probe<T: DeserializeOwned>(path: &[Step]) -> Option<Expectation> {
    T::deserialize(Probe { path, rust_type: type_name::<T>() }).err()?.0
}

#[derive(Debug)]
struct Stop(Option<Expectation>);

impl fmt::Display for Stop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.0)
    }
}

impl std::error::Error for Stop {}

impl de::Error for Stop {
    fn custom<T: fmt::Display>(_: T) -> Self {
        Self(None)
    }
}

#[derive(Clone, Copy)]
struct Probe<'a> {
    path: &'a [Step],
    rust_type: &'static str,
}

impl<'a> Probe<'a> {
    fn report(self, shape: Shape) -> Stop {
        Stop(Some(Expectation { shape, rust_type: self.rust_type }))
    }

    /// Reports the shape if the path ends here.
    fn enter(self, shape: Shape) -> Result<Part<'a>, Stop> {
        let (step, path) = self.path.split_first().ok_or_else(|| self.report(shape))?;
        Ok(Part { step, rest: Self { path, ..self }, given_items: 0 })
    }

    fn read<'de, S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Stop> {
        seed.deserialize(Self { rust_type: type_name::<S::Value>(), ..self })
    }
}

macro_rules! plain_values {
    ($($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Stop> {
            Err(self.report(Shape::Plain(stringify!($method).trim_start_matches("deserialize_"))))
        }
    )*};
}

impl<'de> Deserializer<'de> for Probe<'_> {
    type Error = Stop;

    plain_values! {
        deserialize_bool deserialize_char deserialize_str deserialize_string deserialize_bytes deserialize_byte_buf
        deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64 deserialize_f32 deserialize_f64
        deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64 deserialize_unit
    }
    serde::forward_to_deserialize_any! { unit_struct identifier ignored_any }

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Stop> {
        Err(self.report(Shape::Any))
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Stop> {
        visitor.visit_some(self.enter(Shape::Optional)?.rest)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> Result<V::Value, Stop> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Stop> {
        visitor.visit_seq(self.enter(Shape::List)?)
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, len: usize, visitor: V) -> Result<V::Value, Stop> {
        visitor.visit_seq(self.enter(Shape::Tuple(len))?)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(self, _: &str, len: usize, visitor: V) -> Result<V::Value, Stop> {
        self.deserialize_tuple(len, visitor)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Stop> {
        let is_struct = (&visitor as &dyn de::Expected).to_string().starts_with("struct ");
        visitor.visit_map(self.enter(if is_struct { Shape::Flattening } else { Shape::Map })?)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Stop> {
        visitor.visit_map(self.enter(Shape::Struct(fields))?)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Stop> {
        visitor.visit_enum(self.enter(Shape::Enum(variants))?)
    }
}

/// A list, map or enum with only the part that is on the path.
struct Part<'a> {
    step: &'a Step,
    rest: Probe<'a>,
    given_items: usize,
}

impl Part<'_> {
    fn next<'de, S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Stop> {
        let position = self.given_items;
        self.given_items += 1;
        match self.step {
            Step::Name(name) if position == 0 => seed.deserialize(StrDeserializer::new(name)),
            Step::After(items) if position < items.len() => {
                seed.deserialize(items[position].clone()).map_err(de::Error::custom)
            }
            _ => self.rest.read(seed),
        }
    }
}

impl<'de> de::SeqAccess<'de> for Part<'_> {
    type Error = Stop;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Stop> {
        self.next(seed).map(Some)
    }
}

impl<'de> de::MapAccess<'de> for Part<'_> {
    type Error = Stop;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Stop> {
        self.next(seed).map(Some)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Stop> {
        self.rest.read(seed)
    }
}

impl<'de, 'a> de::EnumAccess<'de> for Part<'a> {
    type Error = Stop;
    type Variant = Probe<'a>;

    fn variant_seed<S: DeserializeSeed<'de>>(mut self, seed: S) -> Result<(S::Value, Probe<'a>), Stop> {
        Ok((self.next(seed)?, self.rest))
    }
}

impl<'de> de::VariantAccess<'de> for Probe<'_> {
    type Error = Stop;

    fn unit_variant(self) -> Result<(), Stop> {
        Err(self.report(Shape::Plain("unit")))
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Stop> {
        self.read(seed)
    }

    fn tuple_variant<V: Visitor<'de>>(self, len: usize, visitor: V) -> Result<V::Value, Stop> {
        self.deserialize_tuple(len, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: &'static [&'static str], visitor: V) -> Result<V::Value, Stop> {
        self.deserialize_struct("", fields, visitor)
    }
}
