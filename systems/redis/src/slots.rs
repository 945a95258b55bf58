//! The owners of the slots of a cluster, as far as a client knows.
//!
//! This follows the Redis Cluster specification for clients: a key is in one of 16384 slots, a node without the slot
//! names its owner, and the client remembers it.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use crc::{CRC_16_XMODEM, Crc};
use rashomon_history::Key;
use redis::ServerError;

const SLOTS: u16 = 16384;

/// The checksum of appendix A of the cluster specification.
static CRC16: Crc<u16> = Crc::<u16>::new(&CRC_16_XMODEM);

/// Owners of slots.
#[derive(Default)]
pub(crate) struct Slots(BTreeMap<u16, SocketAddr>);

/// A redirection to another node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Redirect {
    /// The new owner of the slot.
    Moved(SocketAddr),
    /// Only for this command, after ASKING.
    Ask(SocketAddr),
}

impl Slots {
    pub(crate) fn owner(&self, key: &Key) -> Option<SocketAddr> {
        self.0.get(&slot(key)).copied()
    }

    pub(crate) fn remember(&mut self, key: &Key, owner: SocketAddr) {
        self.0.insert(slot(key), owner);
    }

    /// Forgets an owner that does not answer, so that the next request goes to another node.
    pub(crate) fn forget(&mut self, key: &Key) {
        self.0.remove(&slot(key));
    }
}

impl Redirect {
    /// `MOVED 3999 10.0.0.3:6379`, `ASK 3999 10.0.0.3:6379`. Without a host it is the node that answered.
    pub(crate) fn of(error: &ServerError, server: SocketAddr) -> Option<Self> {
        let redirect = match error.code() {
            "MOVED" => Self::Moved,
            "ASK" => Self::Ask,
            _ => return None,
        };
        let (host, port) = error.details()?.split_whitespace().nth(1)?.rsplit_once(':')?;
        let ip = if host.is_empty() { server.ip() } else { host.parse().ok()? };
        Some(redirect(SocketAddr::new(ip, port.parse().ok()?)))
    }
}

/// The slot of a key: of the text in its first braces, if there is any.
fn slot(key: &Key) -> u16 {
    let name = key.as_str();
    let tag = name.split_once('{').and_then(|(_, rest)| rest.split_once('}')).map(|(tag, _)| tag);
    CRC16.checksum(tag.filter(|tag| !tag.is_empty()).unwrap_or(name).as_bytes()) % SLOTS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_in_its_slot() {
        assert_eq!(CRC16.checksum(b"123456789"), 0x31c3, "the specification's example");
        // From CLUSTER KEYSLOT of Redis 7.0.
        for (key, expected) in [("foo", 12182), ("s1", 15224), ("{foo}bar", 12182), ("a{}b", 13694)] {
            assert_eq!(slot(&key.into()), expected, "{key}");
        }
    }

    #[test]
    fn a_redirection_names_the_node() {
        let server: SocketAddr = "10.0.0.1:6379".parse().unwrap();
        let redirect = |line: &str| match redis::parse_redis_value(format!("-{line}\r\n").as_bytes()) {
            Ok(redis::Value::ServerError(error)) => Redirect::of(&error, server),
            other => panic!("{other:?}"),
        };
        let other = "10.0.0.3:6380".parse().unwrap();
        assert_eq!(redirect("MOVED 3999 10.0.0.3:6380"), Some(Redirect::Moved(other)));
        assert_eq!(redirect("ASK 3999 10.0.0.3:6380"), Some(Redirect::Ask(other)));
        assert_eq!(redirect("MOVED 3999 :6379"), Some(Redirect::Moved(server)));
        assert_eq!(redirect("MOVED 3999 ?:6379"), None);
        assert_eq!(redirect("CLUSTERDOWN Hash slot not served"), None);
    }

    #[test]
    fn the_owner_of_a_slot_is_cached_until_it_is_removed() {
        let key = Key::from("s1");
        let owner = "10.0.0.3:6379".parse().unwrap();
        let mut slots = Slots::default();
        assert_eq!(slots.owner(&key), None);
        slots.remember(&key, owner);
        assert_eq!(slots.owner(&"{s1}2".into()), Some(owner), "they share a slot");
        slots.forget(&key);
        assert_eq!(slots.owner(&key), None);
    }
}
