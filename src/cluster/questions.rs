//! What is asked of a cluster beside the calls of the workload: whether it works, whether it is done, what it holds.

use rashomon_history::{Call, Returned, Value};
use rashomon_systems::commit::client::DECISIONS;
use rashomon_workloads::COPY;

use crate::plan::{Plan, RealSystem, System};

impl Plan {
    /// What is answered only when the system works, and that no workload asks for.
    pub(crate) fn probe(&self) -> Call {
        match self.system {
            System::Raft => Call::Read { key: "rashomon-probe".into() },
            System::Lock => Call::OpenSession { owner: "rashomon-probe".into() },
            System::Commit => Call::Read { key: "".into() },
            System::Real if self.lock.is_some() => Call::OpenSession { owner: "rashomon-probe".into() },
            // What the clients will be asked next, of the kind that the workload has stored there.
            System::Real => {
                let mut reads = self.workload.generator(self.seed).final_reads().into_iter();
                match reads.find(|read| self.can_be_read(read)) {
                    // What a question takes out of a queue is missing in the history.
                    Some(Call::Drain { .. }) => Call::Drain { key: "rashomon-probe".into() },
                    Some(read) => read,
                    None => Call::Read { key: "rashomon-probe".into() },
                }
            }
        }
    }

    /// What tells whether a node has still something to come to an end with; nothing where that makes no difference.
    pub(crate) fn what_is_open(&self) -> Option<Call> {
        match self.system {
            System::Raft | System::Lock | System::Real => None,
            System::Commit => Some(Call::Read { key: DECISIONS.into() }),
        }
    }

    /// Whether the answer to [`Plan::what_is_open`] is that nothing is.
    pub(crate) fn is_nothing_open(answer: &Returned) -> bool {
        let is_prepared = |value: &Value| matches!(value, Value::Text(text) if &**text == "prepared");
        matches!(answer, Returned::Map(entries) if !entries.iter().any(|(_, value)| is_prepared(value)))
    }

    /// What makes a node tell at the end all that it holds itself; nothing where it can't, where there is no other to compare it
    /// with, where what it holds is locks, or where it holds what is the user's.
    pub(crate) fn copy_read(&self) -> Option<Call> {
        let is_copy = self.nodes > 1 && self.lock.is_none();
        let has_copies = |real: &RealSystem| real.description.copies && real.hosts.is_none() && is_copy;
        self.real.as_ref().is_some_and(has_copies).then(|| Call::Read { key: COPY.into() })
    }

    /// Whether the system can be asked this at the end: only our own shards know what was decided.
    pub(crate) fn can_be_read(&self, read: &Call) -> bool {
        self.system != System::Real || !matches!(read, Call::Read { key } if key.as_str() == DECISIONS)
    }

    /// Whether a final read waits until all other final reads are over: it tells what is under way, and they are that, too.
    pub(crate) fn is_read_last(&self, read: &Call) -> bool {
        [self.what_is_open(), self.copy_read()].iter().flatten().any(|last| last == read)
    }
}
