//! TiKV's Raft as a server without I/O.
//!
//! The library wants its user to write entries to disk before it sends certain messages. The contract of [`Server`] does exactly that:
//! nothing that follows an [`Output::Persist`] leaves the node before the write is durable.

use std::collections::BTreeMap;

use bytes::Bytes;
use protobuf::Message as _;
use raft::eraftpb::{Entry, EntryType, HardState, Message};
use raft::storage::MemStorage;
use raft::{Config, RawNode, StateRole};
use rashomon::NodeId;
use rashomon_core::{Rng, Time};
use rashomon_kv::{KvRequest, KvResponse, Query, SessionKv, session_kv};
use rashomon_server::session::SessionOptions;
use rashomon_server::{
    Input, Output, Recovered, Rejection, Request, RequestId, Response, Server, StateMachine, Status, Write, WriteId,
};
use serde::{Deserialize, Serialize};

/// Ticks of the library in the shortest election timeout.
const ELECTION_TICKS: usize = 10;
/// What the first byte of a record says.
const ENTRY: u8 = 0;
const HARD_STATE: u8 = 1;

/// How the nodes of a cluster are set.
#[derive(Clone, Debug)]
pub struct NodeOptions {
    /// The nodes are n1 to this one.
    pub nodes: u16,
    /// The seed of the run.
    pub seed: u64,
    /// The shortest election timeout.
    pub election_us: u64,
    /// Whether a leader answers reads without asking the others.
    pub trusting_reads: bool,
}

/// A message of the library, encoded.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Packet(Vec<u8>);

/// One member.
pub struct Node {
    id: NodeId,
    raft: RawNode<MemStorage>,
    store: SessionKv,
    applied: u64,
    trusting_reads: bool,
    tick_us: u64,
    next_tick: Time,
    /// Commands that this node proposed as a leader: by index, with their term.
    proposed: BTreeMap<u64, (u64, RequestId)>,
    /// Reads that wait until the leadership is confirmed.
    unconfirmed: BTreeMap<u64, (RequestId, Query)>,
    /// Reads that wait until the state is new enough: with the index that it must have reached.
    confirmed: Vec<(u64, RequestId, Query)>,
    next_read: u64,
    writes: u64,
    timeouts: Rng,
    /// The term and role for which the timeout was chosen.
    timeout_of: (u64, StateRole),
    timeout: usize,
}

type Outputs = Vec<Output<Packet, KvResponse>>;

impl Packet {
    /// The message in one word, in a few words, and in full.
    #[must_use]
    pub fn describe(&self) -> (&'static str, String, String) {
        let message = Message::parse_from_bytes(&self.0).unwrap_or_default();
        ("raft", format!("{:?}", message.get_msg_type()), format!("{message:?}"))
    }
}

impl Node {
    /// A node that continues from what its disk holds.
    ///
    /// # Errors
    /// The log can't be decoded, or the library rejects the configuration.
    pub fn new(options: &NodeOptions, id: NodeId, incarnation: u32, recovered: Recovered) -> Result<Self, String> {
        let voters: Vec<u64> = (1..=options.nodes.into()).collect();
        let storage = MemStorage::new_with_conf_state((voters, vec![]));
        for record in &recovered.records {
            let (kind, bytes) = record.split_first().ok_or("an empty record")?;
            let decoded = |error: protobuf::ProtobufError| error.to_string();
            if *kind == ENTRY {
                let entry = Entry::parse_from_bytes(bytes).map_err(decoded)?;
                storage.wl().append(&[entry]).map_err(|error| error.to_string())?;
            } else {
                storage.wl().set_hardstate(HardState::parse_from_bytes(bytes).map_err(decoded)?);
            }
        }
        let config = Config {
            id: id.0.into(),
            election_tick: ELECTION_TICKS,
            heartbeat_tick: 2,
            check_quorum: true,
            pre_vote: true,
            max_size_per_msg: 1 << 20,
            max_inflight_msgs: 256,
            ..Config::default()
        };
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let raft = RawNode::new(&config, storage, &logger).map_err(|error| error.to_string())?;
        Ok(Self {
            id,
            raft,
            store: session_kv(SessionOptions::default()),
            applied: 0,
            trusting_reads: options.trusting_reads,
            tick_us: (options.election_us / ELECTION_TICKS as u64).max(1),
            next_tick: Time::ZERO,
            proposed: BTreeMap::new(),
            unconfirmed: BTreeMap::new(),
            confirmed: Vec::new(),
            next_read: 0,
            writes: 0,
            timeouts: Rng::stream(options.seed, &format!("election timeouts of {id}, life {incarnation}")),
            timeout_of: (u64::MAX, StateRole::Follower),
            timeout: ELECTION_TICKS,
        })
    }

    /// The library chooses a new election timeout whenever the term or the role changes, from a generator that can't be seeded. This puts
    /// a repeatable one in its place.
    fn choose_timeout(&mut self) {
        let raft = &mut self.raft.raft;
        if self.timeout_of != (raft.term, raft.state) {
            self.timeout_of = (raft.term, raft.state);
            self.timeout = ELECTION_TICKS + self.timeouts.below(ELECTION_TICKS);
        }
        raft.set_randomized_election_timeout(self.timeout);
    }

    fn request(&mut self, id: RequestId, request: KvRequest, outputs: &mut Outputs) {
        if self.raft.raft.state != StateRole::Leader {
            let leader = u16::try_from(self.raft.raft.leader_id).ok().filter(|leader| *leader > 0).map(NodeId);
            return reply(outputs, id, Response::Rejected(Rejection::NotLeader { leader }));
        }
        match request {
            Request::Command(command) => match self.raft.propose(Vec::new(), command.to_vec()) {
                Ok(()) => {
                    let index = self.raft.raft.raft_log.last_index();
                    let term = self.raft.raft.term;
                    self.proposed.insert(index, (term, id));
                }
                Err(_) => reply(outputs, id, Response::Rejected(Rejection::Overloaded)),
            },
            Request::Query(query) if self.trusting_reads => {
                reply(outputs, id, Response::Output(self.store.query(&query)))
            }
            Request::Query(query) => {
                self.next_read += 1;
                self.unconfirmed.insert(self.next_read, (id, query));
                self.raft.read_index(self.next_read.to_be_bytes().to_vec());
            }
            Request::TransferLeadership { .. } | Request::ChangeMembership(_) => {
                reply(outputs, id, Response::Rejected(Rejection::Overloaded));
            }
        }
    }

    fn apply(&mut self, entries: Vec<Entry>, outputs: &mut Outputs) {
        for entry in entries {
            self.applied = entry.index;
            let is_command = entry.get_entry_type() == EntryType::EntryNormal && !entry.data.is_empty();
            let output = is_command.then(|| self.store.apply(entry.index, &entry.data));
            let Some((term, id)) = self.proposed.remove(&entry.index) else { continue };
            let response = match output {
                Some(output) if term == entry.term => Response::Output(output),
                _ => Response::Rejected(Rejection::Superseded),
            };
            reply(outputs, id, response);
        }
    }

    fn serve_reads(&mut self, outputs: &mut Outputs) {
        let applied = self.applied;
        let (ready, waiting) =
            std::mem::take(&mut self.confirmed).into_iter().partition(|(index, ..)| *index <= applied);
        self.confirmed = waiting;
        let ready: Vec<(u64, RequestId, Query)> = ready;
        for (_, id, query) in ready {
            reply(outputs, id, Response::Output(self.store.query(&query)));
        }
    }

    fn send(&self, messages: Vec<Message>, outputs: &mut Outputs) {
        for message in messages {
            let to = NodeId(u16::try_from(message.to).unwrap_or_default());
            let packet = message.write_to_bytes().map(Packet);
            outputs.extend(packet.ok().map(|message| Output::Send { to, message }));
        }
    }

    fn handle_ready(&mut self, outputs: &mut Outputs) {
        let mut ready = self.raft.ready();
        self.send(ready.take_messages(), outputs);
        for state in ready.take_read_states() {
            let number = state.request_ctx.try_into().map_or(0, u64::from_be_bytes);
            let read = self.unconfirmed.remove(&number);
            self.confirmed.extend(read.map(|(id, query)| (state.index, id, query)));
        }
        self.apply(ready.take_committed_entries(), outputs);
        let mut records: Vec<Bytes> = ready.entries().iter().filter_map(|entry| record(ENTRY, entry)).collect();
        records.extend(ready.hs().and_then(|state| record(HARD_STATE, state)));
        if !records.is_empty() {
            self.writes += 1;
            outputs.push(Output::Persist { id: WriteId(self.writes), write: Write::Append(records) });
        }
        let mut storage = self.raft.mut_store().wl();
        // The library only hands out entries that continue its log.
        let appended = storage.append(ready.entries());
        debug_assert!(appended.is_ok(), "{appended:?}");
        if let Some(state) = ready.hs() {
            storage.set_hardstate(state.clone());
        }
        drop(storage);
        self.send(ready.take_persisted_messages(), outputs);
        let mut light = self.raft.advance(ready);
        if let Some(commit) = light.commit_index() {
            self.raft.mut_store().wl().mut_hard_state().set_commit(commit);
        }
        self.send(light.take_messages(), outputs);
        self.apply(light.take_committed_entries(), outputs);
        self.raft.advance_apply();
    }
}

fn record(kind: u8, message: &impl protobuf::Message) -> Option<Bytes> {
    let mut bytes = vec![kind];
    message.write_to_vec(&mut bytes).ok()?;
    Some(bytes.into())
}

fn reply(outputs: &mut Outputs, id: RequestId, response: KvResponse) {
    outputs.push(Output::Reply { id, response });
}

impl Server for Node {
    type Message = Packet;
    type Request = KvRequest;
    type Response = KvResponse;

    fn step(&mut self, now: Time, input: Input<Packet, KvRequest>, outputs: &mut Outputs) {
        match input {
            Input::Tick => {
                self.raft.tick();
                self.next_tick = now.plus_micros(self.tick_us);
            }
            Input::Message { message: Packet(bytes), .. } => {
                if let Ok(message) = Message::parse_from_bytes(&bytes) {
                    // The library rejects messages that make no sense in its state; nothing has to be done about that.
                    let _ = self.raft.step(message);
                }
            }
            Input::Request { id, request } => self.request(id, request, outputs),
            Input::Abandon { id } => {
                self.proposed.retain(|_, (_, proposed)| *proposed != id);
                self.unconfirmed.retain(|_, (read, _)| *read != id);
                self.confirmed.retain(|(_, read, _)| *read != id);
            }
            Input::Persisted(_) => {}
        }
        self.choose_timeout();
    }

    fn flush(&mut self, _: Time, outputs: &mut Outputs) {
        while self.raft.has_ready() {
            self.handle_ready(outputs);
        }
        self.serve_reads(outputs);
    }

    fn deadline(&self) -> Time {
        self.next_tick
    }

    fn status(&self) -> Status {
        let raft = &self.raft.raft;
        let role = match raft.state {
            StateRole::Leader => "leader",
            StateRole::Follower => "follower",
            StateRole::Candidate | StateRole::PreCandidate => "candidate",
        };
        Status {
            node: self.id.to_string(),
            role: role.into(),
            term: raft.term,
            leader: (raft.leader_id > 0).then(|| format!("n{}", raft.leader_id)),
            commit_index: raft.raft_log.committed,
            applied_index: self.applied,
            last_index: raft.raft_log.last_index(),
            ..Status::default()
        }
    }
}
