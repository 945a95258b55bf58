//! Values that no operation of the history has, because a test command or a server has chosen them.

use rashomon_events::Kind;
use rashomon_history::{Call, Operation, Outcome, ProcessId};
use rashomon_verdict::{Anomaly, Trail};

use crate::Tracer;
use crate::journey::Journey;
use crate::pattern::Pattern;
use crate::subject::{Subject, words};

/// Stands for the index of the operation that has written such a value.
pub(crate) const UNRECORDED: u64 = u64::MAX;
/// Each word needs a search through all events.
const MAX_WORDS: usize = 8;
/// Shorter words with a digit are mostly names, such as `db1` or `utf8`.
const MIN_ID_CHARS: usize = 5;

impl Tracer<'_> {
    /// Follows the first id in the text of a violation that a message has, from that message on.
    pub(crate) fn follow_unrecorded(&self, anomaly: &Anomaly) -> Option<Trail> {
        let is_id = |word: &&str| word.len() >= MIN_ID_CHARS && word.contains(char::is_numeric);
        let ids = words(&anomaly.summary).filter(is_id).take(MAX_WORDS);
        ids.map(|id| Pattern { key: String::new(), value: id.into() }).find_map(|pattern| {
            let mut messages = self.carriers.iter().filter(|(event, _)| event.kind() == Kind::Message);
            let (first, _) = messages.find(|(_, bytes)| pattern.find(bytes).is_some())?;
            let call = Call::custom_write("", "", []);
            let unknown = Operation::new(ProcessId(UNRECORDED), call, Outcome::Info(String::new()), UNRECORDED, None);
            let writer = &Operation { invoked: first.time, ..unknown };
            Some(Journey::new(self, Subject { writer, pattern }, anomaly).trail())
        })
    }
}
