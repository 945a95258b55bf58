//! Sends an operation again, as real clients do with an idempotency key. All attempts are one operation in the history.

use std::time::Duration;

use rashomon_core::Rng;
use rashomon_history::{Call, Outcome};
use rashomon_system::{Client, Future, SystemError};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, sleep_until};

/// Of one operation, after the first one.
const MAX_RETRIES: usize = 3;
const PAUSE: Duration = Duration::from_millis(100);
/// The share of the operations that are sent twice at the same time, as by a client that hedges its requests.
const CONCURRENT_PERCENT: u32 = 10;
/// The share of the others that are sent again after their response, as if that had been lost.
const REPEATED_PERCENT: u32 = 10;
const OTHER_NODE_PERCENT: u32 = 50;

/// Creates a further client of the node with this index.
pub(super) type Connect = Box<dyn Fn(usize) -> Result<Box<dyn Client>, SystemError> + Send>;

pub(super) struct RetryingClient {
    first: Box<dyn Client>,
    /// The index of each node that gets retries, the client's own one first. Each has its client once it was needed.
    others: Vec<(usize, Option<Box<dyn Client>>)>,
    connect: Connect,
    operations: Vec<String>,
    rng: Rng,
    /// Set if the result of the last call is that of a retry.
    responding_node: Option<usize>,
}

impl RetryingClient {
    pub(super) fn new(
        first: Box<dyn Client>,
        nodes: [usize; 2],
        connect: Connect,
        operations: Vec<String>,
        rng: Rng,
    ) -> Self {
        let mut others = Vec::from(nodes.map(|node| (node, None)));
        others.dedup_by_key(|(node, _)| *node);
        Self { first, others, connect, operations, rng, responding_node: None }
    }

    async fn call_with_retries(&mut self, call: &Call, deadline: Instant) -> Outcome {
        let is_concurrent = self.rng.chance(CONCURRENT_PERCENT);
        let is_repeated = self.rng.chance(REPEATED_PERCENT);
        let index = if self.rng.chance(OTHER_NODE_PERCENT) { self.others.len() - 1 } else { 0 };
        let (node, other) = &mut self.others[index];
        let other = match other.take().map_or_else(|| (self.connect)(*node), Ok) {
            Ok(client) => other.insert(client),
            Err(error) => return Outcome::Fail(format!("not sent: can't create a client for retries: {error}")),
        };
        // An attempt without a response stays open, and may still take effect during the next one.
        let now = Instant::now();
        let second_at = if is_concurrent { now } else { now + deadline.saturating_duration_since(now) / 2 };
        let is_due = Notify::new();
        let is_needless = Notify::new();
        let first = async {
            let outcome = self.first.call(call, deadline).await;
            let is_unknown = matches!(outcome, Outcome::Info(_));
            if is_unknown || is_repeated { &is_due } else { &is_needless }.notify_one();
            outcome
        };
        let retries = async {
            tokio::select! {
                biased;
                () = is_needless.notified() => return None,
                () = is_due.notified() => {}
                () = sleep_until(second_at) => {}
            }
            retry(other.as_mut(), call, deadline).await
        };
        let (first, retried) = tokio::join!(first, retries);
        let Some(retried) = retried else { return first };
        if matches!(retried, Outcome::Ok(_)) {
            self.responding_node = other.responding_node().or(Some(*node));
        }
        combined(first, retried)
    }
}

/// Repeats the call until it succeeds, or is rejected without an unknown outcome before. `None` if there was no time.
async fn retry(client: &mut dyn Client, call: &Call, deadline: Instant) -> Option<Outcome> {
    let mut result = None;
    for pause in (0..MAX_RETRIES).map(|earlier| if earlier == 0 { Duration::ZERO } else { PAUSE }) {
        if Instant::now() + pause >= deadline {
            break;
        }
        sleep(pause).await;
        let outcome = client.call(call, deadline).await;
        result = result.into_iter().chain([outcome]).reduce(combined);
        if !matches!(result, Some(Outcome::Info(_))) {
            break;
        }
    }
    result
}

/// The operation has only failed if both attempts have. Of two results, the later one is what a real client gets.
fn combined(earlier: Outcome, later: Outcome) -> Outcome {
    match (earlier, later) {
        (_, success @ Outcome::Ok(_)) | (success @ Outcome::Ok(_), _) => success,
        (unknown @ Outcome::Info(_), _) => unknown,
        (Outcome::Fail(_), later) => later,
    }
}

impl Client for RetryingClient {
    fn call<'a>(&'a mut self, call: &'a Call, deadline: Instant) -> Future<'a, Outcome> {
        self.responding_node = None;
        if self.operations.iter().any(|name| name == call.f()) {
            return Box::pin(self.call_with_retries(call, deadline));
        }
        self.first.call(call, deadline)
    }

    fn is_broken(&self) -> bool {
        self.first.is_broken() || self.others.iter().flat_map(|(_, client)| client).any(|client| client.is_broken())
    }

    fn responding_node(&self) -> Option<usize> {
        self.responding_node.or_else(|| self.first.responding_node())
    }
}

#[cfg(test)]
mod tests {
    use rashomon_history::Returned;

    use super::*;

    #[test]
    fn an_operation_has_only_failed_if_all_attempts_have() {
        let [ok, fail, info] = [Outcome::Ok(Returned::Done), Outcome::Fail("no".into()), Outcome::Info("lost".into())];
        for (one, other, expected) in
            [(&fail, &fail, &fail), (&fail, &info, &info), (&info, &ok, &ok), (&ok, &fail, &ok)]
        {
            assert_eq!(combined(one.clone(), other.clone()), *expected);
            assert_eq!(combined(other.clone(), one.clone()), *expected);
        }
    }
}
