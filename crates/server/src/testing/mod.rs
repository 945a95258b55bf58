//! Helpers for the tests of servers and their clients, above all a [`Cluster`] whose network, disks and clock the test controls.
//!
//! The members replicate a [`Register`], and are given by their numbers from 1. Everything panics if something goes wrong.

mod http;
mod register;
mod transcript;

use std::collections::VecDeque;

use rashomon_core::{NodeId, Time};

use crate::{Input, Member, Output, Recovered, RequestId, Server, Write};
pub use http::{error_of, http, outcome, sent};
pub use register::{Register, RegisterOutput, write, written};
pub use transcript::{Transcribed, assert_transcripts_match, number};

/// A request to a replicated [`Register`].
pub type Request = crate::Request<()>;
/// A response of a replicated [`Register`].
pub type Response = crate::Response<RegisterOutput>;

/// A member of the protocol under test.
pub trait Protocol: Server<Request = Request, Response = Response> + Member + Sized {
    /// The settings of one member.
    type Config;
    /// Observes all members.
    type Invariants;

    /// The default settings of a member of a cluster of n1 to `nodes`.
    fn new_config(id: NodeId, nodes: u16) -> Self::Config;
    /// The seed in these settings. Each restart changes it.
    fn seed(config: &mut Self::Config) -> &mut u64;
    /// Recovers a member from its disk.
    fn from_disk(config: &Self::Config, disk: Recovered) -> Self;
    /// How long no leader must be heard from before the members vote for another one.
    fn silence_us(&self) -> u64;
    /// The invariants of a cluster of n1 to `nodes`.
    fn new_invariants(nodes: u16) -> Self::Invariants;
    /// Reports an event of `node` to the invariants.
    fn observe(invariants: &mut Self::Invariants, node: NodeId, event: Event<'_, Self>);
    /// The description of the first violation.
    fn violation(invariants: &Self::Invariants) -> Option<String>;
}

/// What a member did.
pub enum Event<'a, S: Server> {
    /// It has started from its disk.
    Recovered(&'a S),
    /// It has processed its inputs, and was flushed.
    Stepped(&'a S),
    /// Its write is durable.
    Durable(&'a Write),
    /// It has sent a message to this node.
    Sent(NodeId, &'a S::Message),
    /// It has lost everything but its disk.
    Crashed,
}

/// The ID of a member: `n(3)` is n3.
pub fn n(id: u16) -> NodeId {
    NodeId(id)
}

/// A message in flight.
#[derive(Clone, Debug, PartialEq)]
pub struct Envelope<M> {
    /// The sender.
    pub from: NodeId,
    /// The receiver, which may be down.
    pub to: NodeId,
    /// Never altered on its way.
    pub message: M,
}

/// One member with its disk.
pub struct Host<S: Protocol> {
    /// The settings of the next start.
    pub config: S::Config,
    /// `None` while the member is down.
    pub server: Option<S>,
    /// What is durable.
    pub disk: Recovered,
    /// Outputs that wait for a write, starting with that write.
    pub waiting: VecDeque<Output<S::Message, Response>>,
    /// Writes are durable at once; otherwise only when [`Cluster::sync`] says so.
    pub syncs: bool,
}

/// Outputs in the order in which they were carried out.
pub type Trace<M> = Vec<(NodeId, Output<M, Response>)>;

/// All members, and the messages between them.
pub struct Cluster<S: Protocol> {
    /// Starts at one second.
    pub now: Time,
    /// n1 comes first.
    pub hosts: Vec<Host<S>>,
    /// Messages in flight, oldest first.
    pub network: Vec<Envelope<S::Message>>,
    /// All responses to clients, oldest first.
    pub replies: Vec<(RequestId, Response)>,
    /// Filled if a test sets it.
    pub trace: Option<Trace<S::Message>>,
    /// They have observed every [`Event`] so far.
    pub invariants: S::Invariants,
    last_request: u64,
}

impl<S: Protocol> Cluster<S> {
    /// Starts n1 to `nodes` with empty disks. `configure` changes the settings of each.
    pub fn new(nodes: u16, configure: impl Fn(&mut S::Config)) -> Self {
        let host = |id| {
            let mut config = S::new_config(n(id), nodes);
            configure(&mut config);
            Host { config, server: None, disk: Recovered::default(), waiting: VecDeque::new(), syncs: true }
        };
        let mut cluster = Self {
            now: Time::from_micros(1_000_000),
            hosts: (1..=nodes).map(host).collect(),
            network: Vec::new(),
            replies: Vec::new(),
            trace: None,
            invariants: S::new_invariants(nodes),
            last_request: 0,
        };
        (1..=nodes).for_each(|id| cluster.start(id));
        cluster
    }

    /// All members, also those that are down.
    pub fn ids(&self) -> Vec<NodeId> {
        (1..).take(self.hosts.len()).map(n).collect()
    }

    /// A member with its disk, up or down.
    pub fn host(&mut self, id: u16) -> &mut Host<S> {
        &mut self.hosts[usize::from(id) - 1]
    }

    /// A member that is up.
    pub fn node(&self, id: u16) -> &S {
        self.hosts[usize::from(id) - 1].server.as_ref().expect("the member is up")
    }

    /// Whether the member is up and considers itself the leader.
    pub fn is_leader(&self, id: u16) -> bool {
        self.hosts[usize::from(id) - 1].server.as_ref().is_some_and(S::is_leader)
    }

    /// Asserts that the invariants have found no violation.
    #[track_caller]
    pub fn check(&self) {
        assert_eq!(S::violation(&self.invariants), None);
    }

    /// Steps without a flush.
    pub fn input(&mut self, id: u16, input: Input<S::Message, Request>) {
        let now = self.now;
        let mut outputs = Vec::new();
        if let Some(server) = &mut self.host(id).server {
            server.step(now, input, &mut outputs);
        }
        self.take_outputs(id, outputs);
    }

    /// Ends the batch of a member.
    pub fn flush(&mut self, id: u16) {
        let mut outputs = Vec::new();
        if let Some(server) = &mut self.hosts[usize::from(id) - 1].server {
            server.flush(self.now, &mut outputs);
            S::observe(&mut self.invariants, n(id), Event::Stepped(server));
        }
        self.take_outputs(id, outputs);
    }

    /// A batch of one input.
    pub fn step(&mut self, id: u16, input: Input<S::Message, Request>) {
        self.input(id, input);
        self.flush(id);
    }

    /// Carries out outputs that do not depend on a write; the rest waits in order.
    fn take_outputs(&mut self, id: u16, outputs: Vec<Output<S::Message, Response>>) {
        for output in outputs {
            if matches!(output, Output::SendNow { .. } | Output::ReplyNow { .. }) {
                self.handle_output(id, output);
            } else {
                self.host(id).waiting.push_back(output);
                self.sync(id, 0);
            }
        }
    }

    /// Makes the next `writes` writes of a member durable, or all if its disk is not slow.
    pub fn sync(&mut self, id: u16, mut writes: usize) {
        let mut durable = None;
        while let Some(output) = self.host(id).waiting.pop_front() {
            if let Output::Persist { id: write, .. } = &output {
                let host = self.host(id);
                if !host.syncs && writes == 0 {
                    host.waiting.push_front(output);
                    break;
                }
                writes = writes.saturating_sub(1);
                durable = Some(*write);
            }
            self.handle_output(id, output);
        }
        if let Some(last) = durable {
            self.step(id, Input::Persisted(last));
        }
    }

    fn handle_output(&mut self, id: u16, output: Output<S::Message, Response>) {
        if let Some(trace) = &mut self.trace {
            trace.push((n(id), output.clone()));
        }
        match output {
            Output::Persist { write, .. } => {
                S::observe(&mut self.invariants, n(id), Event::Durable(&write));
                self.host(id).disk.apply(write);
            }
            Output::Send { to, message } | Output::SendNow { to, message } => {
                S::observe(&mut self.invariants, n(id), Event::Sent(to, &message));
                self.network.push(Envelope { from: n(id), to, message });
            }
            Output::Reply { id, response } | Output::ReplyNow { id, response } => self.replies.push((id, response)),
        }
    }

    /// The member crashes, and loses all writes that are not durable.
    pub fn crash(&mut self, id: u16) {
        self.crash_after(id, 0);
    }

    /// The member crashes. The first `surviving` writes in progress survive, although they were not reported as durable.
    pub fn crash_after(&mut self, id: u16, surviving: usize) {
        let host = self.host(id);
        host.server = None;
        let writes = host.waiting.drain(..).filter_map(|output| match output {
            Output::Persist { write, .. } => Some(write),
            _ => None,
        });
        writes.take(surviving).for_each(|write| host.disk.apply(write));
        S::observe(&mut self.invariants, n(id), Event::Crashed);
    }

    /// Starts the member from its disk, with another seed.
    pub fn restart(&mut self, id: u16) {
        *S::seed(&mut self.host(id).config) += 1_000;
        self.start(id);
    }

    fn start(&mut self, id: u16) {
        let host = &mut self.hosts[usize::from(id) - 1];
        let server = host.server.insert(S::from_disk(&host.config, host.disk.clone()));
        S::observe(&mut self.invariants, n(id), Event::Recovered(server));
        self.step(id, Input::Tick);
    }

    /// Restarts all members that are down, and makes all disks fast.
    pub fn heal(&mut self) {
        for NodeId(id) in self.ids() {
            if self.host(id).server.is_none() {
                self.restart(id);
            }
            self.host(id).syncs = true;
            self.sync(id, usize::MAX);
        }
    }

    /// An ID that no request has had; the first is 1.
    pub fn request_id(&mut self) -> RequestId {
        self.last_request += 1;
        RequestId(self.last_request)
    }

    /// A batch of one request.
    pub fn request(&mut self, id: u16, request: Request) -> RequestId {
        let request_id = self.request_id();
        self.step(id, Input::Request { id: request_id, request });
        request_id
    }

    /// Requests a write of the register.
    pub fn write(&mut self, id: u16, value: u64) -> RequestId {
        self.request(id, Request::Command(write(value)))
    }

    /// Requests several writes in one batch.
    pub fn write_batch(&mut self, id: u16, values: impl IntoIterator<Item = u64>) {
        for value in values {
            let input = Input::Request { id: self.request_id(), request: Request::Command(write(value)) };
            self.input(id, input);
        }
        self.flush(id);
    }

    /// Requests a read of the register.
    pub fn read(&mut self, id: u16) -> RequestId {
        self.request(id, Request::Query(()))
    }

    /// The response to a request, if there is one.
    pub fn reply(&self, id: RequestId) -> Option<&Response> {
        self.replies.iter().find(|(replied, _)| *replied == id).map(|(_, response)| response)
    }

    /// The value in the response to a request.
    pub fn value(&self, id: RequestId) -> Option<u64> {
        if let Some(Response::Output(output)) = self.reply(id) { Some(output.value) } else { None }
    }

    /// Delivers a message that no member sent, and returns the messages that the receiver sends.
    pub fn inject_from(&mut self, to: u16, from: u16, message: S::Message) -> Vec<Envelope<S::Message>> {
        self.network.clear();
        self.step(to, Input::Message { from: n(from), message });
        std::mem::take(&mut self.network)
    }

    /// Delivers the message at this index.
    pub fn deliver(&mut self, index: usize) {
        let Envelope { from, to, message } = self.network.remove(index);
        self.step(to.0, Input::Message { from, message });
    }

    /// Delivers messages, oldest first, until there are none left or too many were sent. Messages that `keep` rejects
    /// are lost.
    pub fn settle(&mut self, keep: impl Fn(&Envelope<S::Message>) -> bool) {
        for _ in 0..20_000 {
            match self.network.first().map(&keep) {
                Some(true) => self.deliver(0),
                Some(false) => drop(self.network.remove(0)),
                None => return,
            }
        }
    }

    /// Delivers all messages, and those that they cause.
    pub fn stabilize(&mut self) {
        self.settle(|_| true);
    }

    /// Delivers the messages that are not from or to `id`; the rest is lost.
    pub fn stabilize_without(&mut self, id: u16) {
        self.settle(|envelope| envelope.from != n(id) && envelope.to != n(id));
    }

    /// Advances the clock. No timer expires by itself.
    pub fn pass(&mut self, micros: u64) {
        self.now = self.now.plus_micros(micros);
        assert!(self.now < Time::from_micros(900_000_000), "what the test waits for never happens");
    }

    /// Advances the clock, flushes each member as a driver does before it waits, and ticks those that are due.
    pub fn pass_and_tick(&mut self, micros: u64) {
        self.pass(micros);
        let now = self.now;
        for NodeId(id) in self.ids() {
            self.flush(id);
            if self.host(id).server.as_ref().is_some_and(|server| server.deadline() <= now) {
                self.step(id, Input::Tick);
            }
        }
    }

    /// Time passes until the member's timer expires.
    pub fn timeout(&mut self, id: u16) {
        self.pass(self.node(id).deadline().micros_since(self.now));
        self.step(id, Input::Tick);
    }

    /// The member's election timer expires when no leader was heard from recently, and all messages are delivered.
    pub fn elect(&mut self, id: u16) {
        self.elect_with(id, |_| true);
    }

    /// The same, but messages that `keep` rejects are lost.
    pub fn elect_with(&mut self, id: u16, keep: impl Fn(&Envelope<S::Message>) -> bool) {
        self.pass(self.node(id).silence_us());
        self.timeout(id);
        self.settle(keep);
        assert!(self.is_leader(id));
    }

    /// The leader's timer expires, and all messages are delivered.
    pub fn heartbeat(&mut self, id: u16) {
        self.timeout(id);
        self.stabilize();
    }

    /// The leader's timer expires, and all messages are delivered except those of one member.
    pub fn heartbeat_without(&mut self, id: u16, without: u16) {
        self.timeout(id);
        self.stabilize_without(without);
    }
}

impl Recovered {
    /// Makes a write durable on a disk that is only in memory.
    pub fn apply(&mut self, write: Write) {
        match write {
            Write::Append(records) => self.records.extend(records),
            Write::Checkpoint { snapshot, tail } => *self = Self { snapshot: Some(snapshot), records: tail },
        }
    }
}
