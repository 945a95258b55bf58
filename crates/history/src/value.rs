//! The values of registers, lists and sets.

use std::fmt;

use borsh::{BorshDeserialize, BorshSerialize};
use serde::de::{self, Deserialize, Deserializer, Visitor};
use serde::ser::{self, Serialize, Serializer};

/// One value: nothing, a number or a text. In JSON: `null`, `12`, `"twelve"`. Custom calls may also have any other JSON.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, BorshSerialize, BorshDeserialize)]
pub enum Value {
    /// Nothing was there.
    #[default]
    Nil,
    /// A whole number.
    Int(i64),
    /// A text.
    Text(Text),
    /// Any other JSON, as compact text with sorted fields. Create it with [`Value::from_json`].
    Json(Text),
}

/// The text of a [`Value`]. It is boxed twice, so that a value takes only two words: a history has many numbers and
/// few texts.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, BorshSerialize, BorshDeserialize)]
pub struct Text(Box<Box<str>>);

impl Text {
    /// The text as a slice.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl std::ops::Deref for Text {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

impl AsRef<str> for Text {
    fn as_ref(&self) -> &str {
        &self.0
    }
}

impl From<&str> for Text {
    fn from(text: &str) -> Self {
        Self(Box::new(text.into()))
    }
}

impl From<String> for Text {
    fn from(text: String) -> Self {
        Self(Box::new(text.into()))
    }
}

impl fmt::Debug for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self.as_str(), f)
    }
}

impl fmt::Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self)
    }
}

impl From<i64> for Value {
    fn from(value: i64) -> Self {
        Self::Int(value)
    }
}

impl From<String> for Value {
    fn from(value: String) -> Self {
        Self::Text(value.into())
    }
}

impl From<&str> for Value {
    fn from(value: &str) -> Self {
        Self::Text(value.into())
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Nil => f.write_str("nil"),
            Self::Int(value) => value.fmt(f),
            Self::Text(value) => write!(f, "{value:?}"),
            Self::Json(json) => json.fmt(f),
        }
    }
}

/// Converts a whole number. Above 2^53 a float can't represent every integer, so the result is `None`.
#[expect(clippy::cast_possible_truncation, reason = "whole and small")]
pub(crate) fn whole(number: f64) -> Option<i64> {
    (number.fract() == 0.0 && number.abs() <= 9_007_199_254_740_992.0).then_some(number as i64)
}

impl Serialize for Value {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Nil => serializer.serialize_unit(),
            Self::Int(value) => serializer.serialize_i64(*value),
            Self::Text(value) => serializer.serialize_str(value),
            Self::Json(json) => {
                serde_json::from_str::<serde_json::Value>(json).map_err(ser::Error::custom)?.serialize(serializer)
            }
        }
    }
}

impl<'de> Deserialize<'de> for Value {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct AnyValue;
        impl Visitor<'_> for AnyValue {
            type Value = Value;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("null, a whole number or a text")
            }

            fn visit_unit<E: de::Error>(self) -> Result<Value, E> {
                Ok(Value::Nil)
            }

            fn visit_i64<E: de::Error>(self, value: i64) -> Result<Value, E> {
                Ok(Value::Int(value))
            }

            fn visit_u64<E: de::Error>(self, value: u64) -> Result<Value, E> {
                i64::try_from(value).map(Value::Int).map_err(|_| E::custom(format!("{value} does not fit 64 bits")))
            }

            /// `3.0` is the number 3, as everywhere in JSON. Other fractions become texts.
            fn visit_f64<E: de::Error>(self, value: f64) -> Result<Value, E> {
                Ok(whole(value).map_or_else(|| value.to_string().into(), Value::Int))
            }

            fn visit_str<E: de::Error>(self, value: &str) -> Result<Value, E> {
                Ok(Value::Text(value.into()))
            }
        }
        deserializer.deserialize_any(AnyValue)
    }
}

/// Rejects JSON that would change when it is read.
///
/// # Errors
/// It has a whole number of more than 64 bits.
pub fn check_numbers(json: &[u8]) -> Result<(), String> {
    long_number(json).map_or(Ok(()), |number| Err(format!("{number} has more than 64 bits: write it as a string")))
}

/// The first whole number outside of strings that does not fit 64 bits. A JSON reader rounds it, and then different numbers are
/// equal.
pub(crate) fn long_number(json: &[u8]) -> Option<&str> {
    /// Fewer digits always fit.
    const DIGITS: usize = 19;
    let is_digit = |at: &usize| json.get(*at).is_some_and(u8::is_ascii_digit);
    // Every run of this many digits covers one of these positions.
    (DIGITS - 1..json.len()).step_by(DIGITS).filter(is_digit).find_map(|at| {
        let mut from = at - (0..at).rev().take_while(|at| is_digit(at)).count();
        let to = (at..).take_while(|at| is_digit(at)).count() + at;
        let before = from.checked_sub(1).map(|before| json[before]);
        let has_fraction = before == Some(b'.') || matches!(json.get(to), Some(b'.' | b'e' | b'E'));
        from -= usize::from(before == Some(b'-'));
        let number = std::str::from_utf8(&json[from..to]).ok()?;
        let fits = number.parse::<i64>().is_ok() || number.parse::<u64>().is_ok();
        (!fits && !has_fraction && !is_in_string(json, from)).then_some(number)
    })
}

fn is_in_string(json: &[u8], at: usize) -> bool {
    let mut is_inside = false;
    let mut is_escaped = false;
    for byte in &json[..at] {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = true,
            b'"' => is_inside = !is_inside,
            _ => {}
        }
    }
    is_inside
}

#[cfg(test)]
mod tests {
    use super::long_number;

    #[test]
    fn only_whole_numbers_that_would_be_rounded_are_found() {
        let long = "123456789012345678901234567890";
        for space in 0..40 {
            let found = |text: &str| long_number(text.as_bytes()).map(str::to_owned);
            let before = " ".repeat(space);
            assert_eq!(found(&format!("{before}{{\"value\":{long}}}")).as_deref(), Some(long));
            assert_eq!(found(&format!("{before}[-9223372036854775809]")).as_deref(), Some("-9223372036854775809"));
            for exact in [
                "18446744073709551615",
                "-9223372036854775808",
                "1734567890123456789012.5",
                "\"12345678901234567890123\"",
            ] {
                assert_eq!(found(&format!("{before}[{exact}, \"a\\\"b\"]")), None, "{exact}");
            }
        }
    }
}
