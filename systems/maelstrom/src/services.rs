//! The services that nodes can use: three key-value stores with different guarantees, and timestamps.

use std::collections::{BTreeMap, VecDeque};
use std::io;

use rashomon_core::Rng;
use serde_json::{Value as Json, json};

use crate::calls::{KEY_DOES_NOT_EXIST, NOT_SUPPORTED, PRECONDITION_FAILED};
use crate::network::Network;

pub(crate) const SERVICES: [&str; 4] = ["lin-kv", "seq-kv", "lww-kv", "lin-tso"];
/// How many changes a client of `seq-kv` or a replica of `lww-kv` may be behind.
const MAX_LAG: u64 = 31;

/// Answers requests until the process is killed.
pub(crate) fn serve(mut network: Network) -> io::Result<()> {
    let mut services = BTreeMap::<String, Service>::new();
    let mut rng = Rng::stream(network.config.seed, "services");
    network.is_ready = true;
    loop {
        let (Some(message), _) = network.wait(&[])? else { continue };
        let service = services.entry(message.dest.clone()).or_default();
        let request = message.parse_body();
        let response = service.handle(&message.dest, message.source(), &request, &mut rng);
        network.send(message.reply(&request["msg_id"], response));
    }
}

/// A sequence of changes, through which each reader moves forward at its own pace.
#[derive(Default)]
struct Service {
    /// By key, as JSON: the values that readers may still see, each with the number of its change, the oldest first.
    values: BTreeMap<String, VecDeque<(u64, Json)>>,
    last_change: u64,
    /// By client or replica: the last change that it has seen.
    positions: BTreeMap<String, u64>,
}

impl Service {
    fn handle(&mut self, name: &str, client: &str, request: &Json, rng: &mut Rng) -> Json {
        let (reader, lag) = match name {
            "lin-kv" => (client, 0),
            "seq-kv" => (client, MAX_LAG),
            "lww-kv" => (rng.pick(&["first replica", "second replica"]), MAX_LAG),
            _ if request["type"] == "ts" => {
                self.last_change += 1;
                return json!({"type": "ts_ok", "ts": self.last_change - 1});
            }
            _ => return error(NOT_SUPPORTED, "the type must be ts"),
        };
        let oldest = self.last_change.saturating_sub(lag);
        let position = self.positions.entry(reader.into()).or_default();
        *position = rng.between(oldest.max(*position), self.last_change);
        let values = self.values.entry(request["key"].to_string()).or_default();
        let visible = values.iter().rfind(|(change, _)| change <= position).map(|(_, value)| value);
        let (response, written) = execute(request, visible);
        // A request that changes nothing may take effect in the past. Only `lww-kv` bases a change on an old value.
        let (response, written) = match written {
            Some(_) if name == "lww-kv" => (response, written),
            Some(_) if written != visible => execute(request, values.back().map(|(_, value)| value)),
            Some(_) | None => return response,
        };
        self.last_change += 1;
        *position = self.last_change;
        values.extend(written.map(|value| (self.last_change, value.clone())));
        while values.get(1).is_some_and(|(change, _)| *change <= oldest) {
            values.pop_front();
        }
        response
    }
}

/// The response to a request for a key with this value, and the value that the request writes.
fn execute<'a>(request: &'a Json, current: Option<&Json>) -> (Json, Option<&'a Json>) {
    let swapped = || (json!({"type": "cas_ok"}), Some(&request["to"]));
    match (request["type"].as_str(), current) {
        (Some("read"), Some(value)) => (json!({"type": "read_ok", "value": value}), None),
        (Some("write"), _) => (json!({"type": "write_ok"}), Some(&request["value"])),
        (Some("cas"), Some(value)) if *value == request["from"] => swapped(),
        (Some("cas"), None) if request["create_if_not_exists"] == true => swapped(),
        (Some("cas"), Some(value)) => {
            (error(PRECONDITION_FAILED, &format!("current value {value} is not {}", request["from"])), None)
        }
        (Some("read" | "cas"), None) => (error(KEY_DOES_NOT_EXIST, "key does not exist"), None),
        _ => (error(NOT_SUPPORTED, "the type must be read, write or cas"), None),
    }
}

fn error(code: i64, text: &str) -> Json {
    json!({"type": "error", "code": code, "text": text})
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One client writes 1 to 200, and another one reads after each write, and 50 times at the end.
    fn reads_of_another_client(service: &str) -> Vec<u64> {
        let mut services = Service::default();
        let mut rng = Rng::from_seed(1);
        let read = |value: u64| {
            if value <= 200 {
                services.handle(service, "n1", &json!({"type": "write", "key": "x", "value": value}), &mut rng);
            }
            let response = services.handle(service, "n2", &json!({"type": "read", "key": "x"}), &mut rng);
            response["value"].as_u64().unwrap_or(0)
        };
        (1..=250).map(read).collect()
    }

    #[test]
    fn each_store_has_its_guarantee_and_no_stronger_one() {
        let [linearizable, sequential, eventual] = ["lin-kv", "seq-kv", "lww-kv"].map(reads_of_another_client);
        assert_eq!(linearizable[..200], Vec::from_iter(1..=200));
        assert!(sequential.is_sorted() && sequential != linearizable && sequential[249] == 200);
        assert!(!eventual.is_sorted() && eventual[230..] == [200; 20]);
    }

    #[test]
    fn a_client_of_seq_kv_sees_all_changes_before_its_own_write() {
        let mut services = Service::default();
        let mut rng = Rng::from_seed(1);
        let mut request = |client, request: Json| services.handle("seq-kv", client, &request, &mut rng);
        for value in 0..100 {
            let cas = json!({"type": "cas", "key": 1, "from": value - 1, "to": value, "create_if_not_exists": true});
            assert_eq!(request("n1", cas)["type"], "cas_ok");
            request("n2", json!({"type": "write", "key": "sync", "value": value}));
            assert_eq!(request("n2", json!({"type": "read", "key": 1}))["value"], value);
        }
    }
}
