//! One server without a network, for the tests of the invariants.

use std::collections::VecDeque;

use rashomon_core::{NodeId, Time};
use rashomon_raft::{Body, Config, Message, Position};
use rashomon_server::{Input, Output, Recovered, RequestId, Server, Write};
use rashomon_simulation::{Invariants, SimulatedSystem};

type MessageOf<S> = <<S as SimulatedSystem>::Server as Server>::Message;
type RequestOf<S> = <<S as SimulatedSystem>::Server as Server>::Request;

/// The only voter.
pub const N1: NodeId = NodeId(1);
/// A second member, for comparisons.
pub const N2: NodeId = NodeId(2);

/// A group whose only voter is n1.
pub fn raft_config() -> Config {
    Config::new(N1, [N1])
}

/// Reports all events of a server to the invariants. Writes are durable at once.
pub struct TestNode<S: SimulatedSystem> {
    id: NodeId,
    /// The server under test. [`TestNode::restart`] replaces it.
    pub server: S::Server,
    /// The invariants, which have observed every step so far.
    pub invariants: S::Invariants,
    /// Simulated time. Only [`TestNode::wait`] advances it.
    pub now: Time,
    /// All records that the server has written.
    pub disk: Recovered,
}

impl<S: SimulatedSystem> TestNode<S> {
    /// Runs the server until a single voter has elected itself.
    pub fn start(id: NodeId, server: S::Server, mut invariants: S::Invariants) -> Self {
        invariants.recovered(Time::ZERO, id, &server);
        let mut node = Self { id, server, invariants, now: Time::ZERO, disk: Recovered::default() };
        node.step(Input::Tick);
        node.wait(5_000_000);
        node
    }

    /// Processes the input and the completions of the writes that it causes.
    pub fn step(&mut self, input: Input<MessageOf<S>, RequestOf<S>>) {
        let mut inputs = VecDeque::from([input]);
        while let Some(input) = inputs.pop_front() {
            let mut outputs = Vec::new();
            self.server.step(self.now, input, &mut outputs);
            self.server.flush(self.now, &mut outputs);
            self.invariants.stepped(self.now, self.id, &self.server);
            for output in outputs {
                match output {
                    Output::Persist { id, write } => {
                        self.invariants.durable(self.id, &write);
                        let Write::Append(records) = write else { panic!("unexpected checkpoint") };
                        self.disk.records.extend(records);
                        inputs.push_back(Input::Persisted(id));
                    }
                    Output::Send { to, message } | Output::SendNow { to, message } => {
                        self.invariants.sent(self.now, self.id, to, &message);
                    }
                    Output::Reply { .. } | Output::ReplyNow { .. } => {}
                }
            }
        }
    }

    /// Advances the time, then ticks once.
    pub fn wait(&mut self, micros: u64) {
        self.now = self.now.plus_micros(micros);
        self.step(Input::Tick);
    }

    /// Sends a request and drops the response.
    pub fn request(&mut self, request: RequestOf<S>) {
        self.step(Input::Request { id: RequestId(self.disk.records.len() as u64), request });
    }

    /// Reports a crash, and continues with the recovered `server`.
    pub fn restart(&mut self, server: S::Server) {
        self.server = server;
        self.invariants.crashed(self.id);
        self.invariants.recovered(self.now, self.id, &self.server);
    }

    /// The name of the violated rule; empty if there is none.
    pub fn violated(&self) -> String {
        self.invariants.violation().unwrap_or_default().0
    }

    /// At the end of a run, a second member must not be behind.
    pub fn assert_checks_convergence(mut self, behind: &S::Server) {
        for (second, expected) in [(&self.server, ""), (behind, "convergence")] {
            self.invariants.converged(&[(N1, &self.server), (N2, second)].into());
            assert_eq!(self.violated(), expected);
        }
    }

    /// A restart with the disk is correct, and a restart with an empty disk is a violation.
    pub fn assert_checks_recovery(mut self, recover: impl Fn(Recovered) -> S::Server) {
        self.restart(recover(self.disk.clone()));
        assert_eq!(self.invariants.violation(), None);
        self.restart(recover(Recovered::default()));
        assert_eq!(self.violated(), "durable-kept");
    }
}

/// The invariants of Raft get the messages: here, requests for votes in a term that is not durable.
pub fn assert_checks_elections<S: SimulatedSystem>(mut node: TestNode<S>, wrap: impl Fn(Message) -> MessageOf<S>) {
    assert_eq!((node.invariants.violation(), node.invariants.no_leader_reason()), (None, None));
    let request = wrap(Message { term: 9, body: Body::RequestVote { last: Position::default(), transfer: false } });
    (0..1000).for_each(|_| node.invariants.sent(node.now, N1, N1, &request));
    assert_ne!(node.violated(), "");
    assert!(node.invariants.no_leader_reason().unwrap().contains("no member has granted a vote"));
}
