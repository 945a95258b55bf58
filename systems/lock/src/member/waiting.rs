//! Requests that wait for a log entry: acquires in a queue, and watches.

use std::collections::BTreeMap;

use rashomon_history::Key;

use crate::command::{LockOutput, LockView};
use crate::machine::LockMachine;
use crate::session::SessionId;
use rashomon_core::Time;
use rashomon_server::RequestId;

/// The requests that wait.
#[derive(Default)]
pub(super) struct Waiting {
    /// Acquires: session and sequence number.
    acquires: BTreeMap<RequestId, (SessionId, u64)>,
    watches: BTreeMap<RequestId, Watch>,
    /// The log was checked up to this index.
    checked_index: u64,
}

struct Watch {
    key: Key,
    /// The version that the client knows.
    after: u64,
    until: Time,
    /// Whether the client knew the latest version when it sent the request, so that every later change is new to it.
    is_confirmed: bool,
}

impl Waiting {
    /// The acquire waits in the queue.
    pub(super) fn wait(&mut self, id: RequestId, session: SessionId, sequence: u64) {
        self.acquires.insert(id, (session, sequence));
        // It may have been decided in the same batch.
        self.checked_index = 0;
    }

    /// A client waits for the next change.
    pub(super) fn watch(&mut self, id: RequestId, key: Key, after: u64, until: Time) {
        self.watches.insert(id, Watch { key, after, until, is_confirmed: false });
    }

    /// The result of a query about a lock. Returns it, unless a watch waits for a newer version.
    pub(super) fn on_view(&mut self, id: RequestId, view: LockView) -> Option<LockView> {
        match self.watches.get_mut(&id) {
            Some(watch) if watch.after == view.version => {
                watch.is_confirmed = true;
                self.checked_index = 0;
                None
            }
            Some(_) | None => {
                self.watches.remove(&id);
                Some(view)
            }
        }
    }

    pub(super) fn forget(&mut self, id: RequestId) {
        self.acquires.remove(&id);
        self.watches.remove(&id);
    }

    /// A request that has no reason to wait, for the invariants.
    pub(super) fn overdue(&self, machine: &LockMachine) -> Option<String> {
        let is_decided = |(session, sequence): &&(SessionId, u64)| {
            !matches!(machine.outcome(*session, *sequence), Some(LockOutput::Waiting { .. }))
        };
        let has_news = |watch: &&Watch| {
            watch.is_confirmed && machine.locks().get(&watch.key).map_or(0, |lock| lock.version) != watch.after
        };
        let acquire = self
            .acquires
            .values()
            .find(is_decided)
            .map(|(session, sequence)| format!("acquire {sequence} of {session}"));
        acquire.or_else(|| self.watches.values().find(has_news).map(|watch| format!("a watch of {}", watch.key)))
    }

    /// When the next watch times out.
    pub(super) fn due(&self) -> Time {
        self.watches.values().filter(|watch| watch.is_confirmed).map(|watch| watch.until).min().unwrap_or(Time::MAX)
    }

    /// The requests that are decided now, with their responses; `None` if the response is no longer known.
    pub(super) fn take_decided(
        &mut self,
        now: Time,
        applied_index: u64,
        machine: &LockMachine,
    ) -> Vec<(RequestId, Option<LockOutput>)> {
        if applied_index == self.checked_index && now < self.due() {
            return Vec::new();
        }
        self.checked_index = applied_index;
        let mut decided = Vec::new();
        self.acquires.retain(|id, (session, sequence)| {
            let outcome = machine.outcome(*session, *sequence);
            let waits = matches!(outcome, Some(LockOutput::Waiting { .. }));
            if !waits {
                decided.push((*id, outcome));
            }
            waits
        });
        self.watches.retain(|id, watch| {
            // Without the confirmation, this member may be a deposed leader with an old state.
            if !watch.is_confirmed {
                return true;
            }
            let view = machine.view(&watch.key);
            let is_over = watch.until <= now || view.version != watch.after;
            if is_over {
                decided.push((*id, Some(LockOutput::Lock(view))));
            }
            !is_over
        });
        decided
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::{Action, Command, Entry};
    use crate::machine::LockOptions;
    use rashomon_server::StateMachine;

    const WATCH_US: u64 = 30_000_000;
    const LATER: Time = Time::from_micros(5_000);

    fn key() -> Key {
        "l".into()
    }

    fn apply(machine: &mut LockMachine, index: u64, command: Command) -> LockOutput {
        machine.apply(index, &Entry { by_us: 0, command }.encode())
    }

    fn acquire(machine: &mut LockMachine, index: u64, session: u64) -> LockOutput {
        let action = Action::Acquire { key: key(), permits: 1, capacity: 1, wait_us: 1_000_000 };
        apply(machine, index, Command::InSession { session: SessionId(session), sequence: 1, awaiting: 1, action })
    }

    /// Two sessions, the first of which has held the lock since entry 3.
    fn machine() -> LockMachine {
        let mut machine = LockMachine::new(LockOptions::default());
        apply(&mut machine, 1, Command::Open { ttl_ms: None });
        apply(&mut machine, 2, Command::Open { ttl_ms: None });
        assert_eq!(acquire(&mut machine, 3, 1), LockOutput::Granted { token: 1 });
        machine
    }

    #[test]
    fn an_acquire_returns_when_it_is_decided() {
        let mut machine = machine();
        let mut waiting = Waiting::default();
        acquire(&mut machine, 4, 2);
        waiting.wait(RequestId(7), SessionId(2), 1);
        assert_eq!(waiting.take_decided(LATER, 4, &machine), []);
        apply(&mut machine, 5, Command::Close { session: SessionId(1) });
        let granted = (RequestId(7), Some(LockOutput::Granted { token: 2 }));
        assert_eq!(waiting.take_decided(LATER, 5, &machine), [granted]);
        assert_eq!(waiting.take_decided(LATER, 6, &machine), [], "it is answered once");
    }

    #[test]
    fn a_leader_that_is_cut_off_does_not_end_a_watch_with_its_old_state() {
        let mut waiting = Waiting::default();
        waiting.watch(RequestId(1), key(), 9, LATER);
        assert_eq!((waiting.take_decided(LATER, 3, &machine()), waiting.due()), (vec![], Time::MAX));
    }

    #[test]
    fn a_watch_returns_when_the_lock_changes_or_after_a_timeout() {
        let mut machine = machine();
        let mut waiting = Waiting::default();
        waiting.watch(RequestId(1), key(), 0, Time::ZERO);
        assert_eq!(waiting.on_view(RequestId(1), machine.view(&key())), Some(machine.view(&key())), "news at once");
        for id in [2, 3] {
            waiting.watch(RequestId(id), key(), 3, Time::from_micros(WATCH_US));
            assert_eq!(waiting.on_view(RequestId(id), machine.view(&key())), None);
        }
        waiting.forget(RequestId(3));
        assert_eq!(waiting.take_decided(LATER, 3, &machine), []);
        acquire(&mut machine, 4, 2);
        let news = (RequestId(2), Some(LockOutput::Lock(machine.view(&key()))));
        assert_eq!(waiting.take_decided(LATER, 4, &machine), [news], "somebody waits now");

        waiting.watch(RequestId(4), key(), 4, LATER.plus_micros(WATCH_US));
        waiting.on_view(RequestId(4), machine.view(&key()));
        assert_eq!((waiting.take_decided(LATER, 4, &machine), waiting.due()), (vec![], LATER.plus_micros(WATCH_US)));
        let same = (RequestId(4), Some(LockOutput::Lock(machine.view(&key()))));
        assert_eq!(waiting.take_decided(LATER.plus_micros(WATCH_US), 4, &machine), [same]);
    }
}
