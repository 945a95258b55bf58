//! Whether the machine, and not the system under test, may be to blame if a wait reaches its time limit.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::context::POLL_INTERVAL;
use crate::environment::RunningCluster;

pub(crate) const ADVICE: &str = " This machine may be too slow for this limit: increase ready_s.";

/// Measures how long the nodes and the harness wait for a processor.
pub(crate) struct Overload<'a> {
    cluster: &'a RunningCluster,
    earlier_cpu_waits: Vec<Duration>,
    overslept: Duration,
}

impl<'a> Overload<'a> {
    pub(crate) fn measure(cluster: &'a RunningCluster) -> Self {
        Self { cluster, earlier_cpu_waits: cluster.cpu_waits(), overslept: Duration::ZERO }
    }

    pub(crate) async fn sleep(&mut self, duration: Duration) {
        let started_at = Instant::now();
        sleep(duration).await;
        self.overslept += started_at.elapsed().saturating_sub(duration + POLL_INTERVAL);
    }

    /// Whether a node or the harness has lost more than half of this time limit.
    pub(crate) fn explains(&self, limit: Duration) -> bool {
        let waits = self.cluster.cpu_waits().into_iter().zip(&self.earlier_cpu_waits);
        let waits = waits.map(|(now, earlier)| now.saturating_sub(*earlier));
        waits.fold(self.overslept, Duration::max) > limit / 2
    }
}
