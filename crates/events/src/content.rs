//! The bytes of messages and files, and their form for people.

use std::borrow::Cow;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// It stands for any number of bytes that are not printable ASCII.
const BINARY: char = '·';

/// Bytes of which a long end may be left out.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Content {
    /// The full length in bytes.
    pub len: u64,
    /// The first bytes.
    #[serde(rename = "base64", serialize_with = "serialize_bytes", deserialize_with = "deserialize_bytes")]
    pub start: Vec<u8>,
    /// Whether the rest is unknown. Otherwise it is empty, or the zeros at the end of a write.
    pub is_cut: bool,
}

impl Content {
    /// Keeps all bytes.
    #[must_use]
    pub fn whole(bytes: &[u8]) -> Self {
        Self { len: bytes.len() as u64, start: bytes.into(), is_cut: false }
    }

    /// The bytes with `base64(TEXT)` after each quoted string that encodes a text. APIs and queues put keys and values into JSON like that.
    #[must_use]
    pub fn decoded(&self) -> Cow<'_, [u8]> {
        let mut decoded = Vec::new();
        let mut copied = 0;
        let mut end = 0;
        for part in self.start.split_inclusive(|byte| *byte == b'"') {
            let is_after_quote = end > 0;
            end += part.len();
            let is_field_name = self.start.get(end) == Some(&b':');
            if is_after_quote
                && !is_field_name
                && let Some(text) = part.strip_suffix(b"\"").and_then(text_in_base64)
            {
                decoded.extend([&self.start[copied..end], b" base64(", &text, b")"].concat());
                copied = end;
            }
        }
        if copied == 0 {
            return Cow::Borrowed(&self.start);
        }
        decoded.extend_from_slice(&self.start[copied..]);
        Cow::Owned(decoded)
    }
}

fn text_in_base64(encoded: &[u8]) -> Option<Vec<u8>> {
    let text = STANDARD.decode(encoded).ok()?;
    let is_text = !text.is_empty() && text.iter().all(|byte| byte.is_ascii_graphic() || *byte == b' ');
    is_text.then_some(text)
}

/// The bytes on one line, with a space for each run of white space, and a dot for each run of other bytes that are not printable ASCII.
#[must_use]
pub fn readable(bytes: &[u8]) -> String {
    let mut text = String::new();
    let mut previous = None;
    for &byte in bytes {
        let char = match byte {
            b'!'..=b'~' => char::from(byte),
            b' ' | b'\r' | b'\n' | b'\t' => ' ',
            _ => BINARY,
        };
        if byte.is_ascii_graphic() || previous != Some(char) {
            text.push(char);
        }
        previous = Some(char);
    }
    text
}

fn serialize_bytes<S: Serializer>(bytes: &[u8], serializer: S) -> Result<S::Ok, S::Error> {
    if serializer.is_human_readable() {
        serializer.serialize_str(&STANDARD.encode(bytes))
    } else {
        serializer.serialize_bytes(bytes)
    }
}

/// Only the compact form is ever read.
fn deserialize_bytes<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<u8>, D::Error> {
    <&[u8]>::deserialize(deserializer).map(Into::into)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn untrusted_bytes_become_printable() {
        assert_eq!(readable(b"*2\r\n$3\r\nGET\r\n\x1b[2J\x00\xff\xe2\x80\xaeend"), "*2 $3 GET ·[2J·end");
    }

    #[test]
    fn texts_in_base64_are_decoded_and_other_strings_stay() {
        let content = Content::whole(br#"{"key":"cjE=","type":"read","value":"Mw=="}"#);
        let expected = r#"{"key":"cjE=" base64(r1),"type":"read","value":"Mw==" base64(3)}"#;
        assert_eq!(readable(&content.decoded()), expected);
    }
}
