//! Runs transactions that mix all kinds of steps on the same few keys, up to the limits of size and of numbers.
//!
//! The expected responses follow `docs/reference/txn-api.md`, and share no code with the shards.

use rashomon_core::Rng;
use rashomon_server::api::{ErrorBody, ErrorCode, HttpRequest, HttpResponse, Method};
use rashomon_simulation::Explorer;
use serde_json::{Value, json};

use super::{AbortReason, Isolation};

const KEYS: usize = 4;

/// Sends random requests to the whole API of a transaction cluster, and checks the responses.
pub struct TxnExplorer {
    isolation: Isolation,
    max_ops: usize,
    /// After an unknown outcome the explorer continues with new keys.
    generation: u64,
    objects: [Value; KEYS],
    pending: Option<Expected>,
}

/// What happens if the transaction commits.
struct Expected {
    objects: [Value; KEYS],
    /// `None` for a read that may return an older value.
    reads: Vec<Option<Value>>,
    is_possible: bool,
    is_too_large: bool,
}

impl TxnExplorer {
    /// For servers with this isolation level and this limit on the steps of a transaction.
    pub fn new(isolation: Isolation, max_ops: usize) -> Self {
        Self { isolation, max_ops, generation: 0, objects: Default::default(), pending: None }
    }
}

/// The object after a step; `None` if the step aborts its transaction.
fn after(object: &Value, step: &str, value: &Value) -> Option<Value> {
    match (step, object) {
        ("r", _) => Some(object.clone()),
        ("append", Value::Null) => Some(json!([value])),
        ("append", Value::Array(list)) => Some(list.iter().chain([value]).cloned().collect()),
        ("w", _) if !object.is_array() => Some(value.clone()),
        ("add", Value::Null | Value::Number(_)) => {
            object.as_i64().unwrap_or(0).checked_add(value.as_i64()?).filter(|sum| *sum >= 0).map(Value::from)
        }
        _ => None,
    }
}

impl Explorer for TxnExplorer {
    fn request(&mut self, rng: &mut Rng) -> HttpRequest {
        if self.pending.is_some() || rng.chance(5) {
            (self.generation, self.objects) = (self.generation + 1, Default::default());
        }
        let count = 1 + rng.below(7);
        let mut expected = Expected {
            objects: self.objects.clone(),
            reads: Vec::new(),
            is_possible: true,
            is_too_large: count > self.max_ops,
        };
        let mut ops = Vec::new();
        let mut is_current = [self.isolation != Isolation::ReadCommitted; KEYS];
        while ops.len() < count {
            let key = rng.below(KEYS);
            let step = rng.pick(&["r", "w", "append", "add", "add"]);
            let value = match step {
                "r" => Value::Null,
                "w" | "append" if rng.chance(10) => json!("text"),
                _ => json!(rng.pick(&[-3, -2, -1, 0, 1, 2, 3, 5, i64::MAX])),
            };
            match after(&expected.objects[key], step, &value) {
                Some(object) => expected.objects[key] = object,
                None if rng.chance(10) => expected.is_possible = false,
                None => continue,
            }
            match step {
                "r" => expected.reads.push(is_current[key].then(|| expected.objects[key].clone())),
                _ => is_current[key] = true,
            }
            ops.push(json!([step, format!("{key}-explored-{}", self.generation), value]));
        }
        self.pending = Some(expected);
        HttpRequest {
            method: Method::Post,
            path_and_query: "/v1/transactions".into(),
            body: json!({ "ops": ops }).to_string().into(),
        }
    }

    fn check(&mut self, response: &HttpResponse) -> Result<(), String> {
        let error = serde_json::from_slice::<ErrorBody>(&response.body).ok();
        let is_certain = error.as_ref().is_none_or(|body| body.error.is_certain());
        let Some(expected) = self.pending.take_if(|_| is_certain) else { return Ok(()) };
        let wrong = |what: &str| Err(format!("{what}; the keys held {}", json!(self.objects)));
        let blames_a_step = |body: &ErrorBody| {
            [AbortReason::InsufficientFunds, AbortReason::WrongKind]
                .iter()
                .any(|reason| body.message.starts_with(&reason.to_string()))
        };
        match error {
            Some(body) if body.error == ErrorCode::TxnTooLarge && !expected.is_too_large => {
                wrong("it is within the limit")
            }
            Some(body) if expected.is_possible && blames_a_step(&body) => wrong("all steps are possible"),
            Some(_) => Ok(()),
            None if expected.is_too_large || !expected.is_possible => wrong("it must not commit"),
            None => {
                let body: Value = serde_json::from_slice(&response.body).unwrap_or_default();
                let differs = |(position, read): (usize, &Option<Value>)| {
                    read.as_ref().is_some_and(|read| body["reads"].get(position) != Some(read))
                };
                if expected.reads.iter().enumerate().any(differs) || body["reads"].get(expected.reads.len()).is_some() {
                    return wrong(&format!("the reads must be {}", json!(expected.reads)));
                }
                self.objects = expected.objects;
                Ok(())
            }
        }
    }
}
