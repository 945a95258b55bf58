//! The reads of a client with a balancer.

use std::sync::{Arc, Mutex, PoisonError};

use rashomon_core::{NodeId, Time};

use rashomon_driver::balancer::{Assigned, Balancer};

/// Chooses the node for each attempt at a read.
#[derive(Clone, Debug)]
pub(super) struct BalancedReads {
    /// All clients share it.
    balancer: Arc<Mutex<Balancer>>,
    attempt: Option<Assigned>,
}

impl BalancedReads {
    pub(super) fn new(balancer: Arc<Mutex<Balancer>>) -> Self {
        Self { balancer, attempt: None }
    }

    pub(super) fn choose(&mut self, now: Time) -> NodeId {
        let attempt = self.balancer.lock().unwrap_or_else(PoisonError::into_inner).assign(now);
        self.attempt = Some(attempt);
        NodeId(u16::try_from(attempt.server + 1).unwrap_or(u16::MAX))
    }

    pub(super) fn attempt_ended(&mut self, now: Time, has_served: bool) {
        if let Some(attempt) = self.attempt.take() {
            self.balancer.lock().unwrap_or_else(PoisonError::into_inner).finish(now, attempt, has_served);
        }
    }
}

#[cfg(test)]
mod tests {
    use rashomon_history::{Call, Outcome, Returned, Value};
    use rashomon_server::Response;
    use rashomon_server::api::Api;
    use rashomon_server::client_machine::{ClientMachine, Next};
    use rashomon_server::session::SessionOutput;

    use super::*;
    use crate::{Client, ClientOptions, KvApi, KvOutput};
    use rashomon_driver::balancer::Policy;

    #[track_caller]
    fn sent(next: Option<Next>) -> (u16, u64, Time) {
        match next {
            Some(Next::Send { node, attempt, until, .. }) => (node.0, attempt, until),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn reads_are_spread_and_repeated_at_other_nodes_and_commands_go_to_the_assigned_node() {
        let balancer = Arc::new(Mutex::new(Balancer::new(Policy::RoundRobin, 3, 7)));
        let options = ClientOptions { assigned_node: NodeId(3), nodes: 3, sessions: false };
        let mut client = Client::new(options).with_balancer(Arc::clone(&balancer));
        let read = Call::Read { key: "k".into() };
        let deadline = Time::from_micros(1_000_000);
        let (node, _, until) = sent(Some(client.start(Time::ZERO, &read, deadline)));
        assert_eq!((node, until), (1, Time::from_micros(200_000)));
        let Some(Next::Wait { until }) = client.on_tick(until) else { panic!("a pause follows the timeout") };
        let (node, attempt, _) = sent(client.on_tick(until));
        assert_eq!(node, 2);
        let nothing = KvApi::default().respond(Response::Output(SessionOutput::Machine(KvOutput::Object(None))));
        let outcome = Outcome::Ok(Returned::Value(Value::Nil));
        let done = Some(Next::Done { outcome, node: NodeId(2) });
        assert_eq!(client.on_response(until, attempt, Ok(nothing)), done);

        let write = Call::Write { key: "k".into(), value: 1.into() };
        assert_eq!(sent(Some(client.start(until, &write, deadline))), (3, attempt + 1, deadline));
        let counts = balancer
            .lock()
            .unwrap()
            .servers()
            .iter()
            .map(|server| (server.requests, server.failures))
            .collect::<Vec<_>>();
        assert_eq!(counts, [(1, 1), (1, 0), (0, 0)]);
    }
}
