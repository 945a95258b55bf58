//! Chooses the few events that a trail shows.

use std::collections::BTreeSet;

use rashomon_core::Time;
use rashomon_events::{Action, Content, Event, Kind, readable};
use rashomon_nemesis::FaultKind;
use rashomon_verdict::statistics::FaultInterval;
use rashomon_verdict::{TrailStep, clipped};

use crate::Tracer;
use crate::calls::between_roles;
use crate::history::{completion, invocation};
use crate::journey::{Journey, Match, hits, is_successful_write};
use crate::unrecorded::UNRECORDED;

const MAX_MATCHES: usize = 16;
const MAX_FAULTS: usize = 4;
/// Of the operations of the witness, of holds, of removed files, and of writes and losses that don't have the value.
const MAX_OF_OTHER_KINDS: usize = 3;
const MAX_TEXT_CHARS: usize = 240;
/// An excerpt has so many bytes on each side of the value. It also has the first ones of a message, which are often its command.
const CONTEXT_BYTES: usize = 32;
const MAX_EXCERPT_CHARS: usize = 150;
/// The duration of a write whose completion is not in the history.
const ASSUMED_WRITE_US: u64 = 200_000;

impl Journey<'_> {
    pub(crate) fn steps(&self) -> Vec<TrailStep> {
        let tracer = self.tracer;
        let writer = self.subject.writer;
        let others = self.witness.iter().rev().filter(|other| other.invoke_index != writer.invoke_index);
        let operations = others.take(MAX_OF_OTHER_KINDS).chain([&writer]);
        let completions = operations.filter_map(|operation| completion(operation, &tracer.events.roles));
        let faults = self.faults();

        let mut steps = Vec::from_iter((writer.invoke_index != UNRECORDED).then(|| tracer.step(&invocation(writer))));
        steps.extend(faults.iter().map(|fault| tracer.fault_step(fault)));
        let mut of_nodes = Vec::from_iter(self.shown_matches().into_iter().map(|it| (it.event, self.match_step(it))));
        of_nodes.extend(self.call_steps());
        let others = self.other_events(&faults).into_iter().filter(|event| !self.is_inside_dependency(event));
        of_nodes.extend(others.map(|event| (event, self.step_with_sync(event))));
        // Events often have the same time. Their addresses have the order of the list.
        of_nodes.sort_by_key(|(event, _)| std::ptr::from_ref(*event));
        steps.extend(of_nodes.into_iter().map(|(_, step)| step));
        steps.extend(completions.filter(|event| event.time >= writer.invoked).map(|event| tracer.step(&event)));
        steps.sort_by_key(|step| step.time_ns);
        steps.dedup();
        steps
    }

    /// Each request counts, because the bug is often in a retry.
    fn call_steps(&self) -> Vec<(&Event, TrailStep)> {
        let roles = &self.tracer.events.roles;
        let first_failed = self.calls.iter().position(|(call, _)| call.delivered_status().is_none());
        let mut has_retry = false;
        let mut steps = Vec::new();
        for (index, (call, range)) in self.calls.iter().enumerate().take(MAX_MATCHES) {
            let earlier = self.calls[..index].iter().map(|(other, _)| *other).find(|other| call.repeats(other, roles));
            // The later ones mostly repeat these two.
            let is_first_retry = earlier.is_some() && !std::mem::replace(&mut has_retry, true);
            let shows_bytes = earlier.is_none() || is_first_retry;
            let found = Match { event: call.start(), bytes: &call.bytes, range: range.clone() };
            let step = TrailStep {
                text: clipped(&call.describe(earlier, roles), MAX_TEXT_CHARS).into(),
                excerpt: if shows_bytes { excerpt(&found) } else { String::new() },
                is_unusual: first_failed == Some(index) || is_first_retry,
                ..self.tracer.step(call.start())
            };
            steps.push((call.start(), step));
        }
        steps
    }

    /// Whether an application sends it to one of its dependencies, in any protocol.
    fn is_call_to_dependency(&self, event: &Event) -> bool {
        let dependencies = &self.tracer.application.dependencies;
        between_roles(event, &self.tracer.events.roles).is_some_and(|(_, receiver)| dependencies.contains(&receiver))
    }

    /// Later events of a link, a file or a log mostly repeat the first one, unless they end differently.
    fn shown_matches(&self) -> Vec<&Match<'_>> {
        let mut shown = BTreeSet::new();
        let mut matches = Vec::new();
        let in_calls = Vec::from_iter(self.calls.iter().flat_map(|(call, _)| &call.parts));
        for found in self.matches.iter().filter(|found| !in_calls.iter().any(|part| std::ptr::eq(**part, found.event)))
        {
            let (receiver, path) = match &found.event.action {
                // The completions show what clients have got.
                Action::Message(message) if message.receiver.is_none() => continue,
                Action::Message(message) => (message.receiver, ""),
                Action::File(call) => (None, call.path.as_str()),
                Action::Loss { path, .. } => (None, path.as_str()),
                _ => (None, ""),
            };
            let is_first =
                shown.insert((found.event.kind(), found.event.node, receiver, path, found.event.is_unusual()));
            if is_first || self.is_call_to_dependency(found.event) {
                matches.push(found);
            }
        }
        while matches.len() > MAX_MATCHES {
            let ordinary = matches.iter().rposition(|found| !found.event.is_unusual());
            matches.remove(ordinary.unwrap_or(matches.len() - 1));
        }
        matches
    }

    fn match_step(&self, found: &Match<'_>) -> TrailStep {
        let mut step = self.step_with_sync(found.event);
        match &found.event.action {
            Action::Log { .. } => return step,
            Action::Message(message) => step.is_unusual = !self.is_read_in_time(message),
            _ => {}
        }
        TrailStep { excerpt: excerpt(found), ..step }
    }

    fn step_with_sync(&self, event: &Event) -> TrailStep {
        let mut step = self.tracer.step(event);
        if is_successful_write(event) {
            step.text += &match self.synced_at(event) {
                Some(time) => format!("; synced at {time}"),
                None if self.first_sync_of(event).is_some() => "; not synced: the sync failed".into(),
                None => "; not synced".into(),
            };
        }
        step
    }

    fn end_of_write(&self) -> Time {
        let writer = self.subject.writer;
        writer.completed.unwrap_or(writer.invoked.plus_micros(ASSUMED_WRITE_US))
    }

    /// The most relevant ones first.
    pub(crate) fn faults(&self) -> Vec<&FaultInterval> {
        let tracer = self.tracer;
        let writer = self.subject.writer;
        let unread = self.messages().filter(|(_, message)| !self.is_read_in_time(message));
        let mut faults = Vec::from_iter(unread.flat_map(|(event, message)| self.obstacles(event, message)));
        let dropped = self.matches.iter().map(|found| found.event).filter(|event| event.kind() == Kind::Loss);
        let writes =
            self.first_writes().into_iter().map(|(write, _)| write).chain(self.writes_during_operation().pop());
        let torn = writes.filter_map(|write| self.loss_after(write));
        for loss in dropped.chain(torn).chain(self.last_damage_to_files()) {
            faults.extend(loss.node.and_then(|node| tracer.last_crash_or_disk_fault(node, loss.time)));
        }
        let failed_calls = self.calls.iter().map(|(call, _)| call).filter(|call| call.delivered_status().is_none());
        faults.extend(failed_calls.flat_map(|call| tracer.faults_during(call.start().time..=call.start().time)));
        faults.extend(self.crash_of_last_receiver().map(|(.., crash)| crash));
        let has_visible_end = !faults.is_empty();
        faults.extend(tracer.faults_during(writer.invoked..=self.end_of_write()));
        if !has_visible_end && self.has_violation() {
            let nodes = self.nodes();
            let removal = self.writes_during_operation().pop().and_then(|write| self.removal_of(write));
            faults.extend(removal.and_then(|removal| self.next_crash(removal.node?, removal.time)));
            let crashes = nodes.iter().filter_map(|node| self.next_crash(*node, writer.invoked));
            faults.extend(crashes.min_by_key(|fault| fault.started_at));
            // A node may still suffer from it: it may be an old leader, or have a torn log.
            let has_ended = |fault: &&FaultInterval| fault.ended_by(Time::MAX) < writer.invoked;
            let earlier = tracer.faults_during(Time::ZERO..=writer.invoked).filter(has_ended);
            faults.extend(
                earlier.filter(|fault| nodes.iter().any(|node| hits(fault, *node))).max_by_key(|fault| fault.ended),
            );
            let related = self.anomaly.faults.first();
            faults.extend(tracer.faults.iter().find(|fault| related.is_some_and(|it| it.fault == fault.number)));
        }

        let mut numbers = BTreeSet::new();
        faults.retain(|fault| numbers.insert(fault.number));
        faults.truncate(MAX_FAULTS);
        faults
    }

    /// These don't have the value, but may have affected it.
    fn other_events(&self, faults: &[&FaultInterval]) -> Vec<&Event> {
        let nodes = self.nodes();
        let writer = self.subject.writer;
        let is_relevant_hold = |event: &&Event| {
            let Action::Hold { until_ns, .. } = event.action else { return false };
            let overlaps = event.time <= self.end_of_write() && until_ns >= writer.invoked;
            let meets_fault = faults.iter().any(|fault| (event.time..=until_ns).contains(&fault.started_at));
            (overlaps || meets_fault) && event.nodes().any(|node| nodes.contains(&node))
        };
        let mut events = Vec::from_iter(self.tracer.events.list.iter().filter(is_relevant_hold));
        // A sample of many random holds would point at the wrong code.
        if events.len() > MAX_OF_OTHER_KINDS {
            events.clear();
        }
        let during = self.writes_during_operation();
        events.extend(&during[during.len().saturating_sub(MAX_OF_OTHER_KINDS)..]);
        let writes = self.first_writes();
        events.extend(writes.iter().filter_map(|(write, _)| self.removal_of(write)).take(MAX_OF_OTHER_KINDS));
        events.extend(during.last().and_then(|write| self.removal_of(write)));
        let first_write = writes.first().map(|(write, _)| *write).or(during.last().copied());
        events.extend(first_write.and_then(|write| self.rename_of(write)));
        events.extend(first_write.into_iter().flat_map(|write| self.replacements_of(write)));
        events.extend(self.first_rejection());
        for fault in faults {
            events.extend(writes.iter().find_map(|(write, _)| self.repair_after(fault, write)));
        }
        if self.matches.iter().all(|found| found.event.kind() != Kind::Loss) {
            let losses = faults
                .iter()
                .filter(|it| it.has_halted_nodes())
                .flat_map(|fault| nodes.iter().flat_map(|node| self.tracer.losses_in(fault, *node)));
            let mut shown = self.last_damage_to_files();
            // The losses in other files are only a guess.
            if shown.is_empty() {
                shown.extend(losses.filter(|loss| loss.time <= *self.period.end()));
            }
            events.extend(shown.into_iter().take(MAX_OF_OTHER_KINDS));
        }
        events
    }
}

impl Tracer<'_> {
    pub(crate) fn step(&self, event: &Event) -> TrailStep {
        let roles = &self.events.roles;
        let verb = if event.kind() == Kind::Log { "logged: " } else { "" };
        let is_active = |property: fn(FaultKind) -> bool| {
            self.faults_during(event.time..=event.time).any(|fault| fault.has_property(property))
        };
        // Nothing else shows that a sync error ends with a power loss.
        let ends_disk_fault = event.kind() == Kind::Loss
            && is_active(FaultKind::disturbs_disks)
            && !is_active(FaultKind::loses_unsynced_data);
        let occasion = if ends_disk_fault { "at the end of the disk fault, " } else { "" };
        TrailStep {
            time_ns: event.time,
            origin: event.origin(roles),
            text: format!("{verb}{occasion}{}", clipped(&event.headline(roles), MAX_TEXT_CHARS)),
            excerpt: event.content().map(beginning).unwrap_or_default(),
            is_unusual: event.is_unusual() && event.kind() != Kind::Log,
        }
    }

    pub(crate) fn fault_step(&self, fault: &FaultInterval) -> TrailStep {
        let until = fault.ended.map(|end| format!(", until {end}")).unwrap_or_default();
        let detail = self.events.roles.add_to(&fault.detail);
        TrailStep {
            time_ns: fault.started_at,
            origin: "nemesis".into(),
            text: format!("{}{until}: {}", fault.name(), clipped(&detail, MAX_TEXT_CHARS)),
            excerpt: String::new(),
            is_unusual: true,
        }
    }
}

fn beginning(content: &Content) -> String {
    readable(&content.start[..content.start.len().min(MAX_EXCERPT_CHARS)])
}

fn excerpt(Match { event, bytes, range }: &Match<'_>) -> String {
    let start = range.start.saturating_sub(CONTEXT_BYTES);
    let end = bytes.len().min(range.end + CONTEXT_BYTES);
    let head = if event.kind() == Kind::Message { start.min(CONTEXT_BYTES) } else { 0 };
    let gap = if head < start { "…" } else { "" };
    let rest = if end < bytes.len() { "…" } else { "" };
    let text = format!("{}{gap}{}{rest}", readable(&bytes[..head]), readable(&bytes[start..end]));
    clipped(text.trim(), MAX_EXCERPT_CHARS).into()
}
