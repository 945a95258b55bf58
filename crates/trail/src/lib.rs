//! Follows the value of a violation through the events of a run: who sent it, who wrote it to a file, and where it was lost.
//!
//! It knows no protocol and no file format. `subject.rs` chooses the value, `pattern.rs` finds it in bytes, and `journey.rs` collects its
//! events. `steps.rs` and `summary.rs` describe them. They state what happened, never that it is the cause. `loss.rs` names the file operation that has lost a value,
//! and `application.rs` the call or the deploy that it has met.
//!
//! ```
//! use rashomon_trail::Tracer;
//!
//! let (history, events) = Default::default();
//! assert!(Tracer::new(&history, &events).follow_operation(0).is_none());
//! ```

mod application;
mod calls;
mod crash;
mod history;
mod journey;
mod loss;
mod pattern;
mod steps;
mod subject;
mod summary;
#[cfg(test)]
mod tests;
mod unrecorded;

use std::borrow::Cow;

use rashomon_events::{Action, Event, Events};
use rashomon_history::{History, Operation};
use rashomon_verdict::statistics::{FaultInterval, fault_intervals};
use rashomon_verdict::{Anomaly, KnownKind, Trail};

pub use application::{Application, Circumstance};
use calls::{HttpCall, http_calls};
pub use history::events_of;
use journey::Journey;
pub use loss::{LossCause, LostAt, may_restart};
use subject::Subject;

/// The operation that has written the value of a violation. For an invariant, the message must name that value.
#[must_use]
pub fn writer_of<'a>(anomaly: &Anomaly, operations: &'a [Operation]) -> Option<&'a Operation> {
    Subject::of_anomaly(anomaly, operations).map(|subject| subject.writer)
}

/// A run in which values can be followed.
pub struct Tracer<'a> {
    history: &'a History,
    events: &'a Events,
    faults: Vec<FaultInterval>,
    /// The events that can carry a value, each with the bytes to search.
    carriers: Vec<(&'a Event, Cow<'a, [u8]>)>,
    calls: Vec<HttpCall<'a>>,
    application: Application,
}

impl<'a> Tracer<'a> {
    /// The events need not include those of the history.
    #[must_use]
    pub fn new(history: &'a History, events: &'a Events) -> Self {
        let with_bytes = |event: &'a Event| match &event.action {
            Action::Log { line, .. } => Some((event, line.as_bytes().into())),
            _ => Some((event, event.content()?.decoded())),
        };
        let carriers = events.list.iter().filter(|event| !is_assertion(event)).filter_map(with_bytes).collect();
        let faults = fault_intervals(history);
        let calls = http_calls(events);
        Self { history, events, faults, carriers, calls, application: Application::default() }
    }

    /// Sets the parts that the nodes play.
    #[must_use]
    pub fn with_application(self, application: Application) -> Self {
        Self { application, ..self }
    }

    /// `None` if the violation names no value that a client has written or a message has, and is no crash.
    #[must_use]
    pub fn follow(&self, anomaly: &Anomaly) -> Option<Trail> {
        if anomaly.kind == KnownKind::CRASH {
            return self.before_crash(anomaly).filter(|_| self.events.has_details);
        }
        let Some(subject) = Subject::of_anomaly(anomaly, self.history.operations()) else {
            return anomaly.operations.is_empty().then(|| self.follow_unrecorded(anomaly))?;
        };
        let journey = Journey::new(self, subject, anomaly);
        // Otherwise the trail would only repeat the witness.
        let adds_something = self.events.has_details || anomaly.operations.is_empty() || !journey.matches.is_empty();
        adds_something.then(|| journey.trail())
    }

    /// Follows a value of the operation whose invocation has this index, to the end of the run. `None` if it writes none.
    #[must_use]
    pub fn follow_operation(&self, index: u64) -> Option<Trail> {
        let operation = self.history.operations().iter().find(|operation| operation.invoke_index == index)?;
        let subject = Subject::most_specific(Subject::written_by(operation).into_iter(), self.history.operations())?;
        Some(Journey::new(self, subject, &Anomaly::default()).trail())
    }
}

/// The report of a failed assertion may have the value, but does not store it.
fn is_assertion(event: &Event) -> bool {
    journey::file_call(event).is_some_and(|call| call.path.contains("sdk-output/"))
}
