//! The services that nodes can use: three key-value stores with different guarantees, and timestamps.

use std::collections::{BTreeMap, VecDeque};
use std::io;

use rashomon_core::Rng;
use serde_json::{Value as Json, json};

use crate::calls::{KEY_DOES_NOT_EXIST, NOT_SUPPORTED, PRECONDITION_FAILED};
use crate::network::Network;

pub(crate) const SERVICES: [&str; 4] = ["lin-kv", "seq-kv", "lww-kv", "lin-tso"];
/// How many changes `seq-kv` may be behind.
const MAX_LAG: u64 = 31;

/// Answers requests until the process is killed.
pub(crate) fn serve(mut network: Network, seed: u64) -> io::Result<()> {
    let (mut services, mut rng) = (Services::default(), Rng::stream(seed, "services"));
    network.is_ready = true;
    loop {
        let (Some(message), _) = network.wait(&[])? else { continue };
        let request = message.parse_body();
        let response = services.handle(&message.dest, message.source(), &request, &mut rng);
        network.send(message.reply(&request["msg_id"], response));
    }
}

/// Keys are JSON texts.
#[derive(Default)]
struct Services {
    linearizable: BTreeMap<String, Json>,
    sequential: Sequential,
    replicas: [Replica; 2],
    next_timestamp: u64,
}

/// A store in which each client moves forward through the states at its own pace.
#[derive(Default)]
struct Sequential {
    /// The values that clients may still see, each with the number of its change, the oldest first.
    values: BTreeMap<String, VecDeque<(u64, Json)>>,
    last_change: u64,
    /// By client: the last change that it has seen.
    positions: BTreeMap<String, u64>,
}

/// A replica of `lww-kv`, with a Lamport clock.
#[derive(Default)]
struct Replica {
    values: BTreeMap<String, (u64, Json)>,
    clock: u64,
}

impl Services {
    fn handle(&mut self, service: &str, client: &str, request: &Json, rng: &mut Rng) -> Json {
        let key = request["key"].to_string();
        match service {
            "lin-kv" => {
                let (response, written) = execute(request, self.linearizable.get(&key));
                self.linearizable.extend(written.map(|value| (key, value.clone())));
                response
            }
            "seq-kv" => self.sequential.handle(client, key, request, rng),
            "lww-kv" => self.handle_eventually(key, request, rng),
            _ if request["type"] == "ts" => {
                self.next_timestamp += 1;
                json!({"type": "ts_ok", "ts": self.next_timestamp - 1})
            }
            _ => error(NOT_SUPPORTED, "the type must be ts"),
        }
    }

    /// Copies the key between two random replicas, and then uses a random replica.
    fn handle_eventually(&mut self, key: String, request: &Json, rng: &mut Rng) -> Json {
        let [source, target, used] = [(); 3].map(|()| rng.below(self.replicas.len()));
        if let Some((time, value)) = self.replicas[source].values.get(&key).cloned() {
            let target = &mut self.replicas[target];
            target.clock = target.clock.max(time);
            // On a tie, the first replica wins. Otherwise the replicas would never agree.
            if target.values.get(&key).is_none_or(|(own, _)| *own < time || *own == time && source == 0) {
                target.values.insert(key.clone(), (time, value));
            }
        }
        let replica = &mut self.replicas[used];
        let (response, written) = execute(request, replica.values.get(&key).map(|(_, value)| value));
        replica.clock += u64::from(written.is_some());
        replica.values.extend(written.map(|value| (key, (replica.clock, value.clone()))));
        response
    }
}

impl Sequential {
    /// A request that changes nothing in some state that the client may see takes effect there. Others use the last state.
    fn handle(&mut self, client: &str, key: String, request: &Json, rng: &mut Rng) -> Json {
        let oldest = self.last_change.saturating_sub(MAX_LAG);
        let position = self.positions.entry(client.into()).or_default();
        *position = rng.between(oldest.max(*position), self.last_change);
        let values = self.values.entry(key).or_default();
        let visible = values.iter().rfind(|(change, _)| change <= position).map(|(_, value)| value);
        let (response, written) = execute(request, visible);
        if written.is_none() || written == visible {
            return response;
        }
        let (response, written) = execute(request, values.back().map(|(_, value)| value));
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
        let (mut services, mut rng) = (Services::default(), Rng::from_seed(1));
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
        assert!(!eventual.is_sorted() && eventual[230..].iter().all(|value| *value == eventual[249]));
    }

    #[test]
    fn a_client_of_seq_kv_sees_all_changes_before_its_own_write() {
        let (mut services, mut rng) = (Services::default(), Rng::from_seed(1));
        let mut request = |client, request: Json| services.handle("seq-kv", client, &request, &mut rng);
        for value in 0..100 {
            let cas = json!({"type": "cas", "key": 1, "from": value - 1, "to": value, "create_if_not_exists": true});
            assert_eq!(request("n1", cas)["type"], "cas_ok");
            request("n2", json!({"type": "write", "key": "sync", "value": value}));
            assert_eq!(request("n2", json!({"type": "read", "key": 1}))["value"], value);
        }
    }
}
