//! Frames on a connection: the length in 4 bytes (little-endian), a tag of 32 bytes, and the payload in postcard's
//! format.

use bytes::{Buf, BytesMut};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::key::{TAG_BYTES, Tagger};

const LENGTH_BYTES: usize = 4;
const HEADER_BYTES: usize = LENGTH_BYTES + TAG_BYTES;

/// Longer frames are rejected.
pub(super) const MAX_FRAME_BYTES: usize = 64 << 20;

/// Bytes that no member of this version sends.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub(super) enum FrameError {
    #[error("a frame of {0} bytes")]
    TooLong(usize),
    #[error("a frame with a wrong tag: it was made with another peer key, or altered on its way")]
    Tag,
    #[error("a frame with invalid content")]
    Content,
}

/// Appends a frame to `buffer`. It can be sent after [`sign`] has filled in its tag.
pub(super) fn encode(content: &impl Serialize, buffer: &mut Vec<u8>) {
    let start = buffer.len();
    buffer.extend_from_slice(&[0; HEADER_BYTES]);
    let flavor = postcard::ser_flavors::ExtendFlavor::new(std::mem::take(buffer));
    *buffer = postcard::serialize_with_flavor(content, flavor).expect("messages can be encoded");
    let length = u32::try_from(buffer.len() - start - HEADER_BYTES).expect("a message is far below 4 GiB");
    buffer[start..start + LENGTH_BYTES].copy_from_slice(&length.to_le_bytes());
}

/// Fills in the tags of these frames.
pub(super) fn sign(mut frames: &mut [u8], tagger: &mut Tagger) {
    while let Some((length, rest)) = frames.split_first_chunk_mut::<LENGTH_BYTES>() {
        let (tag, rest) = rest.split_at_mut(TAG_BYTES);
        let (payload, rest) = rest.split_at_mut(u32::from_le_bytes(*length) as usize);
        tag.copy_from_slice(tagger.next(payload).as_bytes());
        frames = rest;
    }
}

/// Removes the first frame from `buffer`; `None` if it is not complete yet.
pub(super) fn decode<T: DeserializeOwned>(
    buffer: &mut BytesMut,
    tagger: &mut Tagger,
    max_bytes: usize,
) -> Result<Option<T>, FrameError> {
    decode_with(buffer, tagger, max_bytes, content)
}

/// Decodes the payload of a frame.
pub(super) fn content<T: DeserializeOwned>(payload: &[u8]) -> Result<T, FrameError> {
    postcard::from_bytes(payload).map_err(|_| FrameError::Content)
}

/// Like [`decode`], but `read` gets the payload.
pub(super) fn decode_with<T>(
    buffer: &mut BytesMut,
    tagger: &mut Tagger,
    max_bytes: usize,
    read: impl FnOnce(&[u8]) -> Result<T, FrameError>,
) -> Result<Option<T>, FrameError> {
    let Some((length, rest)) = buffer.split_first_chunk::<LENGTH_BYTES>() else { return Ok(None) };
    let length = u32::from_le_bytes(*length) as usize;
    if length > max_bytes {
        return Err(FrameError::TooLong(length));
    }
    let Some((tag, rest)) = rest.split_first_chunk::<TAG_BYTES>() else { return Ok(None) };
    let Some(payload) = rest.get(..length) else { return Ok(None) };
    if tagger.next(payload) != *tag {
        return Err(FrameError::Tag);
    }
    let content = read(payload)?;
    buffer.advance(HEADER_BYTES + length);
    Ok(Some(content))
}

#[cfg(test)]
mod tests {
    use super::super::key::Purpose;
    use super::*;

    fn tagger() -> Tagger {
        Tagger::new(None, Purpose::Hello)
    }

    fn encoded(texts: &[&str]) -> Vec<u8> {
        let mut buffer = Vec::new();
        texts.iter().for_each(|text| encode(text, &mut buffer));
        sign(&mut buffer, &mut tagger());
        buffer
    }

    fn decoded(mut buffer: BytesMut) -> Result<Option<String>, FrameError> {
        decode(&mut buffer, &mut tagger(), MAX_FRAME_BYTES)
    }

    #[test]
    fn frames_survive_a_round_trip_with_any_fragmentation() {
        let bytes = encoded(&["one", "", "three"]);
        for cut in 0..=bytes.len() {
            let mut buffer = BytesMut::new();
            let mut tagger = tagger();
            let mut texts: Vec<String> = Vec::new();
            for part in [&bytes[..cut], &bytes[cut..]] {
                buffer.extend_from_slice(part);
                while let Some(text) = decode(&mut buffer, &mut tagger, MAX_FRAME_BYTES).unwrap() {
                    texts.push(text);
                }
            }
            assert_eq!(texts, ["one", "", "three"], "cut at {cut}");
        }
    }

    #[test]
    fn a_frame_with_a_flipped_bit_is_never_accepted() {
        let bytes = encoded(&["one"]);
        for bit in 0..bytes.len() * 8 {
            let mut flipped = BytesMut::from(&bytes[..]);
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(!matches!(decoded(flipped), Ok(Some(_))), "bit {bit}");
        }
    }

    #[test]
    fn a_frame_that_is_repeated_or_left_out_is_rejected() {
        let bytes = encoded(&["one", "two"]);
        let (first, second) = bytes.split_at(bytes.len() / 2);
        assert_eq!(decoded(second.into()), Err(FrameError::Tag));
        let mut buffer = BytesMut::from(&[first, first].concat()[..]);
        let mut tagger = tagger();
        assert_eq!(decode(&mut buffer, &mut tagger, MAX_FRAME_BYTES), Ok(Some("one".to_owned())));
        assert_eq!(decode::<String>(&mut buffer, &mut tagger, MAX_FRAME_BYTES), Err(FrameError::Tag));
    }

    #[test]
    fn an_excessive_length_is_rejected_immediately() {
        assert!(matches!(decoded(BytesMut::from(&b"GET / HTTP/1.1\r\n"[..])), Err(FrameError::TooLong(_))));
    }
}
