//! Operations and faults as events.

use rashomon_core::NodeId;
use rashomon_events::{Action, Event, Roles};
use rashomon_history::{FaultPhase, FaultTargets, History, NemesisEvent, Operation};
use rashomon_verdict::statistics::fault_name;
use rashomon_verdict::{clipped, describe};

/// Of the text of an operation. The history has all of it.
const MAX_CHARS: usize = 1000;

/// Two events for each operation, and one for each phase of a fault, in the order of the history.
#[must_use]
pub fn events_of(history: &History, roles: &Roles) -> Vec<Event> {
    let mut events = Vec::new();
    for operation in history.operations() {
        events.push((operation.invoke_index, invocation(operation)));
        events.extend(operation.complete_index.zip(completion(operation, roles)));
    }
    let mut targets = std::collections::BTreeMap::new();
    for event in history.nemesis() {
        // Only the first event of a fault has them.
        let targets = *targets.entry(event.fault).or_insert(&event.targets);
        events.push((event.index, fault_phase(event, targets, roles)));
    }
    events.sort_by_key(|(index, _)| *index);
    events.into_iter().map(|(_, event)| event).collect()
}

pub(crate) fn responder(operation: &Operation) -> Option<NodeId> {
    operation.responder()?.parse().ok()
}

pub(crate) fn invocation(operation: &Operation) -> Event {
    let index = operation.invoke_index;
    let text = format!("#op-{index} sent: {}", clipped(&operation.call.to_string(), MAX_CHARS));
    Event { time: operation.invoked, node: responder(operation), action: Action::Operation { index, text } }
}

pub(crate) fn completion(operation: &Operation, roles: &Roles) -> Option<Event> {
    let index = operation.invoke_index;
    let node = responder(operation);
    let at_node = node.map(|node| format!(" at {}", roles.name(node))).unwrap_or_default();
    let text = format!("#op-{index} ended{at_node}: {}", clipped(&describe::operation(operation), MAX_CHARS));
    Some(Event { time: operation.completed?, node, action: Action::Operation { index, text } })
}

fn fault_phase(event: &NemesisEvent, targets: &FaultTargets, roles: &Roles) -> Event {
    let phase = match event.phase {
        FaultPhase::Begin => "began",
        FaultPhase::Confirmed => "took effect",
        FaultPhase::Failed => "failed",
        FaultPhase::End => "ended",
    };
    let colon = if event.detail.is_empty() { "" } else { ": " };
    let text = format!("{} {phase}{colon}{}", fault_name(&event.f, event.fault), roles.add_to(&event.detail));
    let nodes = targets.nodes.iter().filter_map(|node| node.parse().ok()).collect();
    Event { time: event.time, node: None, action: Action::Fault { number: event.fault, nodes, text } }
}
