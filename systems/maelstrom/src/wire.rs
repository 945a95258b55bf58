//! Messages, and how they are split into datagrams.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use serde_json::value::RawValue;

/// The UDP port of every node.
pub(crate) const NODE_PORT: u16 = 8000;
/// The client `c7` has this port plus 7. So any node can answer a request that another node has forwarded.
pub(crate) const FIRST_CLIENT_PORT: u16 = 10_000;
/// The destination of requests that the bridge answers itself.
pub(crate) const BRIDGE: &str = "rashomon";
pub(crate) const MAX_DATAGRAM_BYTES: usize = 60_000;
/// The number of the message, the index of the part, and the number of parts.
const HEADER_BYTES: usize = 12;
/// A message that has lost a part never becomes complete.
const MAX_INCOMPLETE: usize = 256;

/// One line of the protocol.
#[derive(Serialize, Deserialize)]
pub(crate) struct Message {
    /// Set by the network, whatever the sender has written.
    #[serde(skip_deserializing)]
    pub(crate) id: u64,
    pub(crate) src: Option<String>,
    pub(crate) dest: String,
    pub(crate) body: Box<RawValue>,
}

impl Message {
    pub(crate) fn new(src: &str, dest: &str, body: &Json) -> Self {
        let body = serde_json::value::to_raw_value(body).expect("JSON can be written");
        Self { id: 0, src: Some(src.into()), dest: dest.into(), body }
    }

    /// A response to this message.
    pub(crate) fn reply(&self, msg_id: &Json, mut body: Json) -> Self {
        body["in_reply_to"] = msg_id.clone();
        Self::new(&self.dest, self.source(), &body)
    }

    pub(crate) fn source(&self) -> &str {
        self.src.as_deref().unwrap_or_default()
    }

    pub(crate) fn involves_client(&self) -> bool {
        self.source().starts_with('c') || self.dest.starts_with('c')
    }

    /// `null` if the body is nested too deeply. An `id` with numbers that would be rounded becomes a text.
    pub(crate) fn parse_body(&self) -> Json {
        let mut body: Json = serde_json::from_str(self.body.get()).unwrap_or_default();
        if has_floats(&body["id"])
            && let Ok(fields) = serde_json::from_str::<BTreeMap<String, &RawValue>>(self.body.get())
        {
            body["id"] = fields["id"].get().into();
        }
        body
    }

    pub(crate) fn to_line(&self) -> String {
        serde_json::to_string(self).expect("JSON can be written") + "\n"
    }

    /// `number` distinguishes the message from others of the same sender.
    pub(crate) fn to_datagrams(&self, number: u32) -> Vec<Vec<u8>> {
        let line = self.to_line();
        let parts = line.as_bytes().chunks(MAX_DATAGRAM_BYTES - HEADER_BYTES);
        let count = parts.len() as u32;
        let datagram = |(index, part)| [[number, index, count].map(u32::to_be_bytes).as_flattened(), part].concat();
        (0..).zip(parts).map(datagram).collect()
    }
}

/// Integers of more than 64 bits count, too.
fn has_floats(json: &Json) -> bool {
    match json {
        Json::Array(items) => items.iter().any(has_floats),
        Json::Object(fields) => fields.values().any(has_floats),
        _ => json.is_f64(),
    }
}

/// Joins datagrams to messages.
#[derive(Default)]
pub(crate) struct Assembler {
    /// The parts by index, by the number and the sender of their message.
    incomplete: BTreeMap<(u32, SocketAddr), BTreeMap<u32, Vec<u8>>>,
}

impl Assembler {
    /// The message that this datagram completes.
    pub(crate) fn add(&mut self, sender: SocketAddr, datagram: &[u8]) -> Option<Message> {
        let (header, part) = datagram.split_at_checked(HEADER_BYTES)?;
        let &[number, index, count] = header.as_chunks().0 else { return None };
        let [number, index, count] = [number, index, count].map(u32::from_be_bytes);
        if count == 1 {
            return serde_json::from_slice(part).ok();
        }
        if self.incomplete.len() > MAX_INCOMPLETE {
            self.incomplete.pop_first();
        }
        let parts = self.incomplete.entry((number, sender)).or_default();
        parts.insert(index, part.into());
        if parts.len() < count as usize {
            return None;
        }
        let parts = self.incomplete.remove(&(number, sender))?;
        serde_json::from_slice(&Vec::from_iter(parts.into_values()).concat()).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn identifiers_of_128_bits_stay_distinct() {
        let id = |last: u8| {
            let line = format!(r#"{{"dest":"c1","body":{{"id":[1, {}]}}}}"#, (1u128 << 100) + u128::from(last));
            serde_json::from_str::<Message>(&line).unwrap().parse_body()["id"].clone()
        };
        assert!(id(1) != id(2) && id(1) == id(1));
    }

    #[test]
    fn a_large_message_arrives_unchanged_in_any_order_but_not_without_a_part() {
        let body = format!(r#"{{"z":123456789012345678901234567890,"a":"{}"}}"#, "x".repeat(150_000));
        let message: Message = serde_json::from_str(&format!(r#"{{"src":"n1","dest":"n2","body":{body}}}"#)).unwrap();
        let mut assembler = Assembler::default();
        let sender = "10.0.0.1:1".parse().unwrap();
        assert!(message.to_datagrams(1)[1..].iter().all(|datagram| assembler.add(sender, datagram).is_none()));
        let received: Vec<Message> =
            message.to_datagrams(2).iter().rev().filter_map(|datagram| assembler.add(sender, datagram)).collect();
        assert_eq!(Vec::from_iter(received.iter().map(|message| message.body.get())), [body]);
    }
}
