//! Ends a run early.

use tokio::sync::watch;

/// Signals all parts of a run to end. Clones share the signal.
#[derive(Clone, Default)]
pub(crate) struct Stop(watch::Sender<Request>);

/// A later one replaces an earlier one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
enum Request {
    #[default]
    None,
    EarlyEnd,
    Interruption,
}

impl Stop {
    /// Makes every part of the run end. Each client finishes its operation first.
    pub(crate) fn request(&self) {
        self.0.send_replace(Request::Interruption);
    }

    /// Like [`request`](Self::request), for a run that has no time or budget left. That excuses nothing that a server has done.
    pub(crate) fn request_early_end(&self) {
        self.0.send_modify(|request| *request = Request::EarlyEnd.max(*request));
    }

    /// Whether either of these was called on any clone.
    pub(crate) fn is_requested(&self) -> bool {
        *self.0.borrow() != Request::None
    }

    /// Whether [`request`](Self::request) was called on any clone.
    pub(crate) fn is_interrupted(&self) -> bool {
        *self.0.borrow() == Request::Interruption
    }

    /// Waits until the run should end.
    pub(crate) async fn requested(&self) {
        // The channel can't close, because `self` is a sender.
        let _ = self.0.subscribe().wait_for(|request| *request != Request::None).await;
    }
}
