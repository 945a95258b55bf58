//! Collects the events of a run, in bounded memory. Nothing in the run may depend on them.

use std::collections::BTreeMap;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

use nix::libc;
use nix::unistd::Pid;
use rashomon_control::HostId;
use rashomon_core::{NodeId, Time, count};
use rashomon_events::{Action, Event, Events};

use super::Supervisor;
use crate::Options;

const MAX_EVENTS: usize = 1 << 20;
/// The bytes that are kept of one event, and of all. After that, each event only keeps [`MIN_BYTES`].
const MAX_BYTES: usize = 256 << 10;
const MAX_TOTAL_BYTES: usize = 96 << 20;
const MIN_BYTES: usize = 160;

/// The position of an event, to add its result later.
#[derive(Clone, Copy)]
pub(super) struct EventId(usize);

#[derive(Default)]
pub(super) struct Recorder {
    is_on: bool,
    has_messages: bool,
    /// The files of a set-up, such as those of `initdb`, are large and have no values of clients. So they only keep [`MIN_BYTES`].
    pub(super) is_setting_up: bool,
    /// The hosts that have the name of a node. The others run clients.
    nodes: BTreeMap<HostId, NodeId>,
    events: Vec<Event>,
    kept_bytes: usize,
}

impl Recorder {
    pub(super) fn new(options: &Options) -> Self {
        let has_messages = options.records_events;
        Self { is_on: has_messages || options.records_files, has_messages, ..Self::default() }
    }

    pub(super) fn add_host(&mut self, host: HostId, name: &str) {
        self.nodes.extend(name.parse().map(|node| (host, node)));
    }

    pub(super) fn node(&self, host: HostId) -> Option<NodeId> {
        self.nodes.get(&host).copied()
    }

    pub(super) fn records_messages(&self) -> bool {
        self.has_messages && self.is_recording()
    }

    fn is_recording(&self) -> bool {
        self.is_on && self.events.len() < MAX_EVENTS
    }

    /// Of clients, only the messages are recorded.
    pub(super) fn watches(&self, host: HostId) -> bool {
        self.is_recording() && self.nodes.contains_key(&host)
    }

    pub(super) fn add(&mut self, time: Time, host: HostId, action: Action) -> EventId {
        self.events.push(Event { time, node: self.node(host), action });
        let id = EventId(self.events.len() - 1);
        self.limit_content(id, 0);
        id
    }

    /// Adds bytes to the content of an event.
    pub(super) fn extend(&mut self, id: EventId, bytes: &[u8]) {
        let Some(content) = self.events[id.0].content_mut() else { return };
        content.len += bytes.len() as u64;
        if !content.is_cut {
            let kept = content.start.len();
            content.start.extend_from_slice(bytes);
            self.limit_content(id, kept);
        }
    }

    /// The first `kept` bytes are counted already.
    fn limit_content(&mut self, id: EventId, kept: usize) {
        let event = &mut self.events[id.0];
        let is_short =
            self.kept_bytes >= MAX_TOTAL_BYTES || self.is_setting_up && matches!(event.action, Action::File(_));
        let max = if is_short { MIN_BYTES.max(kept) } else { MAX_BYTES };
        let Some(content) = event.content_mut() else { return };
        content.is_cut |= content.start.len() > max;
        content.start.truncate(max);
        content.start.shrink_to_fit();
        self.kept_bytes += content.start.len() - kept;
    }

    pub(super) fn action(&mut self, id: EventId) -> &mut Action {
        &mut self.events[id.0].action
    }

    /// Removes an event, if it is the last one.
    pub(super) fn discard(&mut self, id: EventId) {
        if id.0 + 1 == self.events.len() {
            self.events.pop();
        }
    }

    /// Ends the recording, and converts all times.
    pub(super) fn finish(&mut self, since_origin: impl Fn(Time) -> Time) -> Events {
        let mut list = std::mem::take(&mut self.events);
        for event in &mut list {
            event.time = since_origin(event.time);
            match &mut event.action {
                Action::Message(message) => {
                    message.arrived_ns = message.arrived_ns.map(&since_origin);
                    message.read_ns = message.read_ns.map(&since_origin);
                }
                Action::File(call) => call.returned_ns = call.returned_ns.map(&since_origin),
                _ => {}
            }
        }
        let omission = list.get(MAX_EVENTS - 1).map(|last| {
            format!(
                "Messages and files were only recorded until {}: the limit is {} events.\n",
                last.time,
                count(MAX_EVENTS as u64)
            )
        });
        let has_details = std::mem::take(&mut self.is_on) && self.has_messages;
        Events { list, has_details, omissions: omission.unwrap_or_default(), ..Events::default() }
    }
}

impl Supervisor {
    /// Does nothing unless the host is [watched](Recorder::watches).
    pub(super) fn record(&mut self, host: HostId, action: Action) {
        if self.network.recorder.watches(host) {
            self.network.recorder.add(self.clock.now(), host, action);
        }
    }

    pub(super) fn record_start(&mut self, host: HostId, id: Pid) {
        if let Some(process) = self.processes.get(&id) {
            let text = format!("{} (pid {id}) started", process.name);
            self.record(host, Action::Start { text });
        }
    }

    /// `status` is that of waitpid(2).
    pub(super) fn record_exit(&mut self, host: HostId, id: Pid, program: &str, status: i32) {
        let status = ExitStatus::from_raw(status);
        let is_failure = !status.success() && !matches!(status.signal(), Some(libc::SIGKILL | libc::SIGTERM));
        self.record(host, Action::Exit { text: format!("{program} (pid {id}) ended with {status}"), is_failure });
    }
}
