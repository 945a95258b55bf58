//! Authenticates frames: all members share a key, and every frame has a tag.
//!
//! Each direction of a connection has its own key, derived from the shared key and from random numbers of both sides. A
//! tag covers the number of the frame on its connection and its content. So a frame can't be forged, altered, repeated,
//! left out or moved to another connection.

use std::fmt;
use std::io;

pub(super) const TAG_BYTES: usize = blake3::OUT_LEN;

const MIN_SECRET_BYTES: usize = 16;

/// The key that the members of a cluster share.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct PeerKey(blake3::Hash);

/// The secret is too short to protect anything.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("a peer key needs at least {MIN_SECRET_BYTES} bytes, for example from `openssl rand -hex 32`")]
pub struct ShortSecret;

impl PeerKey {
    /// Derives the key from a secret, ignoring white space around it.
    ///
    /// # Errors
    /// [`ShortSecret`].
    pub fn from_secret(secret: &[u8]) -> Result<Self, ShortSecret> {
        let secret = secret.trim_ascii();
        if secret.len() < MIN_SECRET_BYTES {
            return Err(ShortSecret);
        }
        Ok(Self(blake3::derive_key("rashomon peer key, version 1", secret).into()))
    }

    /// A random secret, as text.
    ///
    /// # Errors
    /// The system can't provide random numbers.
    pub fn random_secret() -> io::Result<String> {
        let mut bytes = [0; blake3::OUT_LEN];
        getrandom::fill(&mut bytes)?;
        Ok(blake3::Hash::from(bytes).to_hex().to_string())
    }
}

impl fmt::Debug for PeerKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PeerKey(secret)")
    }
}

/// A number that no other connection has.
pub(super) type Nonce = [u8; 16];

pub(super) fn nonce() -> io::Result<Nonce> {
    let mut nonce = Nonce::default();
    getrandom::fill(&mut nonce)?;
    Ok(nonce)
}

/// The purpose of the frames in one direction of a connection.
#[derive(Clone, Copy, Debug)]
pub(super) enum Purpose {
    /// The greeting of the member that dials.
    Hello,
    /// The response to the greeting with this nonce.
    Reply(Nonce),
    /// The messages of the dialing member: its nonce, and the nonce of the response.
    Messages(Nonce, Nonce),
}

/// Tags the frames of one direction of a connection, in order.
#[derive(Debug)]
pub(super) struct Tagger {
    key: blake3::Hash,
    frames: u64,
}

impl Tagger {
    /// Without a shared key any program can make the tags; they still detect damage.
    pub(super) fn new(key: Option<PeerKey>, purpose: Purpose) -> Self {
        let key = key.map_or([0; blake3::KEY_LEN], |key| key.0.into());
        let mut hasher = blake3::Hasher::new_keyed(&key);
        match purpose {
            Purpose::Hello => hasher.update(b"hello"),
            Purpose::Reply(hello) => hasher.update(b"answer").update(&hello),
            Purpose::Messages(hello, reply) => hasher.update(b"messages").update(&hello).update(&reply),
        };
        Self { key: hasher.finalize(), frames: 0 }
    }

    /// The tag of the next frame. Comparisons take constant time.
    pub(super) fn next(&mut self, payload: &[u8]) -> blake3::Hash {
        let mut hasher = blake3::Hasher::new_keyed(self.key.as_bytes());
        hasher.update(&self.frames.to_le_bytes()).update(payload);
        self.frames += 1;
        hasher.finalize()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_has_one_key_and_a_short_one_has_none() {
        let key = PeerKey::from_secret(b"0123456789abcdef\n").unwrap();
        assert_eq!(PeerKey::from_secret(b"0123456789abcdef"), Ok(key));
        assert_ne!(PeerKey::from_secret(b"0123456789abcdeg"), Ok(key));
        assert_eq!(PeerKey::from_secret(b"0123456789abcde  \n"), Err(ShortSecret));
        assert!(!format!("{key:?}").contains(&key.0.to_hex().to_string()));
        assert_ne!(PeerKey::random_secret().unwrap(), PeerKey::random_secret().unwrap());
    }

    #[test]
    fn a_tag_depends_on_key_purpose_position_and_content() {
        let key = PeerKey::from_secret(b"0123456789abcdef").ok();
        let one = [1; 16];
        let two = [2; 16];
        let purposes = [Purpose::Hello, Purpose::Reply(one), Purpose::Reply(two), Purpose::Messages(one, two)];
        let mut tags = Vec::new();
        for (key, purpose) in purposes.into_iter().flat_map(|purpose| [(key, purpose), (None, purpose)]) {
            let mut tagger = Tagger::new(key, purpose);
            tags.extend([tagger.next(b"a"), tagger.next(b"a"), tagger.next(b"b")].map(|tag| tag.to_hex().to_string()));
        }
        let count = tags.len();
        tags.sort();
        tags.dedup();
        assert_eq!(tags.len(), count);
    }
}
