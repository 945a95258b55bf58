//! Ends a run early.

use tokio::sync::watch;

/// Signals all parts of a run to end. Clones share the signal.
#[derive(Clone, Default)]
pub(crate) struct Stop(watch::Sender<bool>);

impl Stop {
    /// Makes every part of the run end. Each client finishes its operation first.
    pub(crate) fn request(&self) {
        self.0.send_replace(true);
    }

    /// Whether [`request`](Self::request) was called on any clone.
    pub(crate) fn is_requested(&self) -> bool {
        *self.0.borrow()
    }

    /// Waits until the run should end.
    pub(crate) async fn requested(&self) {
        // The channel can't close, because `self` is a sender.
        let _ = self.0.subscribe().wait_for(|requested| *requested).await;
    }
}
