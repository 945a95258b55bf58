//! Repeats a check that may still succeed, and distinguishes late from never.

use std::time::Duration;

use rashomon_rules::liveness::{MAX_OVERTIME, OVERTIME};
use rashomon_sandbox::is_in_virtual_time;
use tokio::time::{Instant, sleep_until};

const MIN_PAUSE: Duration = Duration::from_millis(500);
/// A pause is this part of the time so far, so that a long wait needs few checks.
const PAUSE_DIVISOR: u32 = 2;
const OVERTIME_FACTOR: u32 = 3;

/// The times at which a check is repeated.
#[derive(Clone, Copy)]
pub(crate) struct Retries {
    started_at: Instant,
    limit: Duration,
    attempted_at: Instant,
}

impl Retries {
    /// The first attempt starts now.
    pub(crate) fn within(limit: Duration) -> Self {
        let now = Instant::now();
        Self { started_at: now, limit, attempted_at: now }
    }

    /// Extends the limit in virtual time, where waiting is cheap.
    pub(crate) fn with_overtime(self) -> Self {
        let overtime = (self.limit * OVERTIME_FACTOR).clamp(OVERTIME, MAX_OVERTIME);
        if is_in_virtual_time() { Self { limit: self.limit + overtime, ..self } } else { self }
    }

    /// Waits for the next attempt. Returns false if the last one started after the limit: only such an attempt proves a failure.
    pub(crate) async fn wait(&mut self) -> bool {
        let deadline = self.started_at + self.limit;
        if self.attempted_at >= deadline {
            return false;
        }
        let pause = MIN_PAUSE.max(self.started_at.elapsed() / PAUSE_DIVISOR);
        sleep_until(deadline.min(Instant::now() + pause)).await;
        self.attempted_at = Instant::now();
        true
    }

    /// The time since the first attempt, rounded up.
    pub(crate) fn elapsed_s(&self) -> u64 {
        self.started_at.elapsed().as_secs() + 1
    }

    pub(crate) fn limit_s(&self) -> u64 {
        self.limit.as_secs()
    }
}
