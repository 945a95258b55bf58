//! A history in memory, with times given by the caller. Simulations record their histories here.

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

use std::sync::Arc;

use crate::wire::write_line;
use crate::{
    Call, ClientEvent, ClientEventKind, Event, EventRef, FaultPhase, FaultTargets, History, NemesisEvent, Operation,
    Outcome, ProcessId, Time,
};

/// Identifies an operation that has not completed yet.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OpenOperation(usize);

/// A history in progress. It is for simulated runs what [`crate::Recorder`] is for real ones.
#[derive(Clone, Debug, Default)]
pub struct Recording {
    history: History,
    next_index: u64,
}

impl Recording {
    fn index(&mut self) -> u64 {
        self.next_index += 1;
        self.next_index - 1
    }

    /// Records an invocation. `time` must not be before that of any earlier event.
    pub fn invoke(
        &mut self,
        time: Time,
        process: ProcessId,
        node: &Arc<str>,
        is_final: bool,
        call: Call,
    ) -> OpenOperation {
        let operation = Operation::new(process, call, Outcome::Info(String::new()), self.index(), None);
        self.history.operations.push(Operation { node: Some(Arc::clone(node)), is_final, invoked: time, ..operation });
        OpenOperation(self.history.operations.len() - 1)
    }

    /// Records the outcome of an operation, and the node that reported it.
    pub fn complete(&mut self, time: Time, open: OpenOperation, node: &Arc<str>, outcome: Outcome) {
        let index = self.index();
        let operation = &mut self.history.operations[open.0];
        operation.outcome = outcome;
        operation.completed = Some(time);
        operation.complete_index = Some(index);
        operation.responding_node = Some(Arc::clone(node));
    }

    /// Records the begin of a fault.
    pub fn fault_begins(&mut self, time: Time, fault: u64, f: &str, detail: String, targets: FaultTargets) {
        let index = self.index();
        let phase = FaultPhase::Begin;
        self.history.nemesis.push(NemesisEvent { index, time, fault, f: f.into(), phase, detail, targets });
    }

    /// Records a later event of a fault.
    pub fn nemesis(&mut self, time: Time, fault: u64, f: &str, phase: FaultPhase, detail: String) {
        let index = self.index();
        let targets = FaultTargets::default();
        self.history.nemesis.push(NemesisEvent { index, time, fault, f: f.into(), phase, detail, targets });
    }

    /// The call of an open operation.
    #[must_use]
    pub fn call(&self, open: OpenOperation) -> &Call {
        &self.history.operations[open.0].call
    }

    /// The history so far. Operations that are still open are `info`, without a completion.
    #[must_use]
    pub fn history(&self) -> &History {
        &self.history
    }

    /// Ends the recording.
    #[must_use]
    pub fn into_history(self) -> History {
        self.history
    }
}

impl History {
    /// The lines of `history.jsonl`.
    #[must_use]
    pub fn to_jsonl(&self) -> Vec<u8> {
        let mut lines = Vec::new();
        let client = |position: usize, index: u64, kind: ClientEventKind| {
            let operation = &self.operations[position];
            let (time, node) = match kind {
                ClientEventKind::Invoke => (operation.invoked, &operation.node),
                ClientEventKind::Complete(_) => {
                    (operation.completed.unwrap_or(operation.invoked), &operation.responding_node)
                }
            };
            Event::Client(ClientEvent {
                index,
                time,
                process: operation.process,
                node: node.clone(),
                is_final: operation.is_final,
                call: operation.call.clone(),
                kind,
            })
        };
        // Operations are ordered by invocation, so a binary search finds their index.
        let position_of = |operation: &Operation| {
            self.operations.partition_point(|other| other.invoke_index < operation.invoke_index)
        };
        for event in self.events() {
            let event = match event {
                EventRef::Invoked(operation) => {
                    client(position_of(operation), operation.invoke_index, ClientEventKind::Invoke)
                }
                EventRef::Completed(operation) => client(
                    position_of(operation),
                    operation.complete_index.unwrap_or(operation.invoke_index),
                    ClientEventKind::Complete(operation.outcome.clone()),
                ),
                EventRef::Nemesis(event) => Event::Nemesis(event.clone()),
            };
            write_line(&event, &mut lines);
        }
        lines
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::{Returned, parse_history};

    #[test]
    fn written_values_are_read_back_unchanged() {
        let mut recording = Recording::default();
        let n1 = Arc::from("n1");
        let n2 = Arc::from("n2");
        let write = Call::Write { key: "a".into(), value: 1.into() };
        let first = recording.invoke(Time(5), ProcessId(0), &n1, false, write);
        recording.nemesis(Time(6), 0, "kill", FaultPhase::Begin, "kill n1".into());
        let second = recording.invoke(Time(7), ProcessId(1), &n2, true, Call::Read { key: "a".into() });
        recording.complete(Time(9), second, &n1, Outcome::Ok(Returned::Value(1.into())));
        let third = recording.invoke(Time(10), ProcessId(1), &n2, true, Call::Read { key: "b".into() });
        recording.complete(Time(11), first, &n1, Outcome::Info("timeout".into()));
        assert_eq!(recording.call(third), &Call::Read { key: "b".into() });

        let lines = recording.history().to_jsonl();
        let read = parse_history(Path::new("history.jsonl"), &lines).unwrap();
        assert_eq!(read.nemesis().collect::<Vec<_>>(), recording.history().nemesis().collect::<Vec<_>>());
        let [a, b, open] = read.operations() else { panic!("three operations") };
        let made = recording.history().operations();
        assert_eq!((a.invoked, a.completed, &a.outcome), (Time(5), Some(Time(11)), &made[0].outcome));
        assert_eq!((b.invoked, b.completed, &b.outcome), (Time(7), Some(Time(9)), &made[1].outcome));
        assert_eq!((open.invoked, open.completed), (Time(10), None));
        assert!(matches!(open.outcome, Outcome::Info(_)));
        let completion = String::from_utf8(lines).unwrap().lines().nth(3).unwrap().to_owned();
        assert!(completion.contains(r#""node":"n1""#), "the completion names the responding node: {completion}");
    }
}
