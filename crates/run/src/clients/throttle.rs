//! Slows the clients down while a run waits beyond a deadline. At their normal rate, five more minutes would cost more than the run.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, timeout};

/// A pause is this part of the time so far, so that a long wait needs few requests.
const PAUSE_DIVISOR: u32 = 4;
const MIN_PAUSE: Duration = Duration::from_millis(500);
const MAX_PAUSE: Duration = Duration::from_secs(10);

/// Since when it is on.
#[derive(Default)]
pub(crate) struct Throttle(watch::Sender<Option<Instant>>);

impl Throttle {
    pub(crate) fn set(&self, is_on: bool) {
        self.0.send_replace(is_on.then(Instant::now));
    }

    /// Returns at once if it is off, and otherwise after a pause.
    pub(crate) async fn pass(&self) {
        let Some(since) = *self.0.borrow() else { return };
        let pause = (since.elapsed() / PAUSE_DIVISOR).clamp(MIN_PAUSE, MAX_PAUSE);
        // It makes no difference why the pause has ended.
        let _ = timeout(pause, self.0.subscribe().wait_for(Option::is_none)).await;
    }
}
