//! Says in a few sentences where a value went, and where its trail ends.

use std::collections::{BTreeMap, BTreeSet};

use rashomon_core::{NodeId, Time};
use rashomon_events::{Action, Content, Event, Kind, Message};
use rashomon_history::Outcome;
use rashomon_verdict::clipped;
use rashomon_verdict::statistics::FaultInterval;

use crate::history::responder;
use crate::journey::{Journey, file_call, hits};
use crate::pattern::is_tls;
use crate::subject::Subject;
use crate::unrecorded::UNRECORDED;

/// So many other values show where values can be recognized at all. Each is followed for this long.
const SAMPLE_VALUES: usize = 8;
const SAMPLE_US: u64 = 2_000_000;
const MAX_ERROR_CHARS: usize = 80;

const NEEDS_VIRTUAL_TIME: &str = "Only the logs were searched. With --simulate, messages and files are searched, too.";

impl Journey<'_> {
    pub(crate) fn summary(&self) -> String {
        let events = self.tracer.events;
        if !events.has_details {
            return format!("{} {NEEDS_VIRTUAL_TIME}", self.outcome());
        }
        let sample = self.events_of_other_values();
        let mut sentences = vec![self.outcome()];
        sentences.extend(self.deliveries());
        sentences.extend(self.missing_messages(&sample));
        sentences.extend(self.per_node(self.writes()));
        sentences.extend(self.per_node(self.missing_writes(&sample)));
        sentences.extend(self.last_receiver());
        sentences.extend(self.limits(&sample));
        sentences.extend(events.omissions.lines().map(Into::into));
        sentences.join(" ")
    }

    fn outcome(&self) -> String {
        let Subject { writer, pattern } = &self.subject;
        if writer.invoke_index == UNRECORDED {
            return format!("{} was first sent at {}.", pattern.value, writer.invoked);
        }
        let target = responder(writer).map(|node| format!(" to {}", self.names([node]))).unwrap_or_default();
        let outcome = match writer.outcome {
            Outcome::Ok(_) => "and got a response".into(),
            Outcome::Fail(ref reason) => {
                format!("and the operation failed ({})", clipped(reason, MAX_ERROR_CHARS))
            }
            Outcome::Info(ref reason) => {
                format!("and never learned the outcome ({})", clipped(reason, MAX_ERROR_CHARS))
            }
        };
        format!("A client sent {}{target} at {}, {outcome}.", pattern.value, writer.invoked)
    }

    /// What became of the first message to each node that has read one, and of the last one to each other node.
    fn deliveries(&self) -> Vec<String> {
        let mut by_receiver: BTreeMap<NodeId, (&Event, &Message)> = BTreeMap::new();
        for (event, message) in self.messages() {
            if let Some(receiver) = message.receiver
                && !by_receiver.get(&receiver).is_some_and(|(_, earlier)| self.is_read_in_time(earlier))
            {
                by_receiver.insert(receiver, (event, message));
            }
        }
        let mut deliveries = Vec::from_iter(by_receiver);
        deliveries.retain(|(_, (event, message))| event.node.is_some() || !self.is_read_in_time(message));
        deliveries.sort_by_key(|(_, (event, _))| event.time);
        let described =
            deliveries.into_iter().map(|(to, (event, message))| (to, (event.node, self.delivery(event, message))));
        let sentence = |((sender, delivery), receivers): ((Option<NodeId>, String), _)| {
            let sender = sender.map_or_else(|| "The client".into(), |node| self.names([node]));
            format!("{sender} sent it to {}{delivery}.", self.names(receivers))
        };
        grouped(described).into_iter().map(sentence).collect()
    }

    fn delivery(&self, event: &Event, message: &Message) -> String {
        let problem = match (message.arrived_ns, message.read_ns) {
            _ if self.is_read_in_time(message) => return String::new(),
            (None, _) => "it never arrived",
            (_, None) => "it was never read",
            _ => "it was only read after the violation",
        };
        let describe = |fault: &FaultInterval| {
            let side = if message.receiver.is_some_and(|node| hits(fault, node)) { "receiver" } else { "sender" };
            match fault.known_kind() {
                Some(kind) if kind.cuts_links() => format!("{} cut the link", fault.name()),
                _ => format!("{} hit the {side} at {}", fault.name(), fault.started_at),
            }
        };
        let obstacles = Vec::from_iter(self.obstacles(event, message).into_iter().map(describe));
        let colon = if obstacles.is_empty() { "" } else { ": " };
        format!(", but {problem}{colon}{}", obstacles.join(", and "))
    }

    fn missing_messages(&self, sample: &[&Event]) -> Option<String> {
        let receiver =
            |event: &Event| if let Action::Message(message) = &event.action { message.receiver } else { None };
        let other_receivers = sample.iter().filter(|event| event.node.is_some()).filter_map(|event| receiver(event));
        let mut missing = BTreeSet::from_iter(other_receivers);
        missing.retain(|node| !self.matches.iter().any(|found| found.event.nodes().any(|other| other == *node)));
        missing.retain(|node| self.certainly_lacks_value(|event| receiver(event) == Some(*node)));
        let until = self.until();
        (!missing.is_empty()).then(|| {
            format!("No single message to {} has it{until}, although other values went there.", self.names(missing))
        })
    }

    fn last_receiver(&self) -> Option<String> {
        let (node, time, crash) = self.crash_of_last_receiver()?;
        Some(format!(
            "{} got it at {time}, and {} hit that node at {}.",
            self.names([node]),
            crash.name(),
            crash.started_at
        ))
    }

    /// For each node: its first write, and what became of that.
    fn writes(&self) -> Vec<(NodeId, String)> {
        let writer = self.subject.writer;
        let roles = &self.tracer.events.roles;
        let acknowledged_at = writer.completed.filter(|_| matches!(writer.outcome, Outcome::Ok(_)));
        let with_value = self.first_writes().into_iter().map(|(write, _)| (write, "wrote it"));
        let without_value =
            self.writes_during_operation().pop().map(|write| (write, "wrote something, while the operation ran,"));
        let losses = self.losses();
        let mut facts: Vec<(NodeId, String)> = Vec::new();
        for (write, wrote) in with_value.chain(without_value) {
            let (Some(node), Some(call)) = (write.node, file_call(write)) else { continue };
            if facts.iter().any(|(other, _)| *other == node) {
                continue;
            }
            let sync = match (self.synced_at(write), acknowledged_at) {
                (None, _) => "without a completed sync",
                (Some(synced_at), Some(time)) if synced_at > time => "and synced it after the response",
                (Some(_), _) => "and synced it",
            };
            let later = match (self.loss_after(write), self.removal_of(write)) {
                _ if losses.iter().any(|(other, _)| *other == node) => String::new(),
                (Some(loss), _) => format!("; at {}, {}", loss.time, loss.headline(roles)),
                (None, Some(removal)) => format!("; at {}, it {}", removal.time, removal.headline(roles)),
                (None, None) => String::new(),
            };
            facts.push((node, format!("{wrote} to {} {sync}{later}", call.path)));
        }
        [facts, losses].concat()
    }

    /// The power losses that have dropped the value itself.
    fn losses(&self) -> Vec<(NodeId, String)> {
        let mut files = BTreeSet::new();
        let mut facts = Vec::new();
        for found in &self.matches {
            if let Event { node: Some(node), time, action: Action::Loss { path, .. } } = found.event
                && files.insert((node, path))
            {
                facts.push((*node, format!("lost power at {time}, which dropped bytes with it from {path}")));
            }
        }
        facts
    }

    /// The nodes that have got the value, but have left out a file that other nodes or other values reach.
    fn missing_writes(&self, sample: &[&Event]) -> Vec<(NodeId, String)> {
        let writes = self.first_writes();
        let readers = self.messages().filter(|(_, it)| self.is_read_in_time(it)).filter_map(|(_, it)| it.receiver);
        let mut facts = Vec::new();
        for node in &BTreeSet::from_iter(readers) - &self.intact_dependencies {
            let is_own_call = |event: &Event| event.node == Some(node) && event.kind() == Kind::File;
            let own = Vec::from_iter(writes.iter().filter(|(event, _)| is_own_call(event)).map(|(_, call)| &call.path));
            let mut other_paths =
                sample.iter().filter(|event| is_own_call(event)).filter_map(|event| Some(&file_call(event)?.path));
            let is_expected = |path: &&String| own.is_empty() || writes.iter().any(|(_, call)| call.path == **path);
            let Some(path) = other_paths.find(|path| is_expected(path) && !own.contains(path)) else { continue };
            let has_path = |event: &Event| file_call(event).is_some_and(|call| call.path == *path);
            if self.certainly_lacks_value(|event| is_own_call(event) && has_path(event)) {
                let crash = self.next_crash(node, *self.period.start());
                let crash = crash.map(|fault| format!("; {} followed at {}", fault.name(), fault.started_at));
                let fact = format!(
                    "wrote other values to {path}, but no write to that file has this one{}{}",
                    self.until(),
                    crash.unwrap_or_default()
                );
                facts.push((node, fact));
            }
        }
        facts
    }

    /// Where no value can be recognized, although there are bytes.
    fn limits(&self, sample: &[&Event]) -> Vec<String> {
        let is_between_nodes: fn(&Event) -> bool = |event| event.kind() == Kind::Message && event.nodes().count() == 2;
        let is_write: fn(&Event) -> bool = |event| event.kind() == Kind::File;
        let during = self.tracer.between(self.period.clone());
        let has_tls = during.iter().filter_map(Event::content).any(|content| is_tls(&content.start));
        let mut limits = Vec::new();
        if has_tls {
            limits.push("It can't be followed through the connections that use TLS.".to_owned());
        }
        for (is_of_kind, place, carrier) in
            [(is_between_nodes, "between the nodes", "message"), (is_write, "into files", "write")]
        {
            let mut recognized = self.matches.iter().map(|found| found.event).chain(sample.iter().copied());
            if during.iter().any(|event| is_of_kind(event) && !self.is_inside_dependency(event))
                && !recognized.any(is_of_kind)
            {
                limits.push(format!("It can't be followed {place}: Rashomon recognizes no value in any {carrier}."));
            }
        }
        limits
    }

    /// The events of some other successful writes, from all over the run.
    fn events_of_other_values(&self) -> Vec<&Event> {
        let writer = self.subject.writer;
        let operations = self.tracer.history.operations().iter();
        let others =
            operations.filter(|it| matches!(it.outcome, Outcome::Ok(_)) && it.invoke_index != writer.invoke_index);
        let subjects = Vec::from_iter(others.filter_map(|other| Subject::written_by(other).into_iter().next()));
        let mut events = Vec::new();
        for subject in subjects.iter().step_by(subjects.len() / SAMPLE_VALUES + 1) {
            let start = subject.writer.invoked;
            events.extend(self.tracer.matches(subject, start..=start.plus_micros(SAMPLE_US)).map(|found| found.event));
        }
        events
    }

    /// Whether these events were recorded completely, and have nothing that may be the value in a form that we don't know.
    fn certainly_lacks_value(&self, is_selected: impl Fn(&Event) -> bool) -> bool {
        let selected = self.tracer.between(self.period.clone()).iter().filter(|event| is_selected(event));
        let lacks_value = |content: &Content| !content.is_cut && !self.subject.pattern.may_be_in(&content.decoded());
        self.tracer.events.omissions.is_empty() && selected.filter_map(Event::content).all(lacks_value)
    }

    fn until(&self) -> &'static str {
        if *self.period.end() == Time::MAX { "" } else { " before the violation" }
    }

    /// One sentence for all nodes that have done the same.
    fn per_node(&self, facts: Vec<(NodeId, String)>) -> Vec<String> {
        grouped(facts).into_iter().map(|(fact, nodes)| format!("{} {fact}.", self.names(nodes))).collect()
    }

    /// `n1, n2 and n3`.
    fn names(&self, nodes: impl IntoIterator<Item = NodeId>) -> String {
        let mut names = Vec::from_iter(nodes.into_iter().map(|node| self.tracer.events.roles.name(node)));
        let last = names.pop().unwrap_or_default();
        if names.is_empty() { last } else { format!("{} and {last}", names.join(", ")) }
    }
}

/// Each distinct fact with its nodes, in the original order.
fn grouped<F: PartialEq>(facts: impl IntoIterator<Item = (NodeId, F)>) -> Vec<(F, BTreeSet<NodeId>)> {
    let mut groups: Vec<(F, BTreeSet<NodeId>)> = Vec::new();
    for (node, fact) in facts {
        match groups.iter_mut().find(|(other, _)| *other == fact) {
            Some((_, nodes)) => _ = nodes.insert(node),
            None => groups.push((fact, [node].into())),
        }
    }
    groups
}
