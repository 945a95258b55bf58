//! Ends a node cleanly, as a service manager does.

use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use rashomon_core::NodeId;
use rashomon_sandbox::{Node, SandboxError};
use tokio::sync::oneshot::error::TryRecvError;
use tokio::sync::{mpsc, oneshot};

/// How long a node may take to shut down before it is [overdue](OverdueShutdown), as with `docker stop`.
pub(crate) const STOP_DEADLINE: Duration = Duration::from_secs(10);
/// A node stays at its breakpoint for much longer.
const BREAKPOINT_POLL_INTERVAL: Duration = Duration::from_millis(50);
const OVERDUE_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// A node that still runs after [`STOP_DEADLINE`]. It is killed when this is dropped.
pub(crate) struct OverdueShutdown {
    pub(crate) node: NodeId,
    reprieve: oneshot::Sender<()>,
}

impl OverdueShutdown {
    /// Returns when the node has ended after all.
    pub(crate) async fn ended(&mut self) {
        self.reprieve.closed().await;
    }
}

pub(super) enum Shutdown {
    Complete,
    /// The node was killed at its breakpoint: `before rename of dump.rdb`.
    Interrupted {
        place: String,
    },
    /// The node was killed this long after the signal.
    TooSlow(Duration),
}

/// Sends SIGTERM to all processes of a node, like systemd: a wrapper may not pass it on. With `may_interrupt`, the node is killed as
/// soon as it reaches a file operation that a round waits for. Without a receiver for `overdue`, it is killed at the deadline.
pub(super) fn terminate(
    node: &Node,
    may_interrupt: bool,
    overdue: Option<&mpsc::UnboundedSender<OverdueShutdown>>,
) -> Result<Shutdown, SandboxError> {
    // A stop may also begin at a breakpoint.
    let may_interrupt = may_interrupt && !node.is_at_breakpoint();
    let mut interval = if may_interrupt { BREAKPOINT_POLL_INTERVAL } else { STOP_DEADLINE };
    node.expect_exit();
    // A paused process handles SIGTERM only when it runs again.
    node.signal(|processes| processes.signal(Signal::SIGTERM).and_then(|()| processes.resume()))?;
    let signaled_at = Instant::now();
    let (reprieve, mut end_of_reprieve) = oneshot::channel();
    let mut not_yet_overdue = Some(OverdueShutdown { node: node.id(), reprieve });
    while !node.wait_for_exit(interval) {
        let place = if may_interrupt { node.breakpoint_place() } else { None };
        let waited = signaled_at.elapsed();
        if let Some(shutdown) = not_yet_overdue.take_if(|_| waited >= STOP_DEADLINE)
            && let Some(overdue) = overdue
        {
            interval = interval.min(OVERDUE_POLL_INTERVAL);
            // If nobody receives it any more, it is dropped.
            let _ = overdue.send(shutdown);
        }
        if place.is_some() || end_of_reprieve.try_recv() != Err(TryRecvError::Empty) {
            node.kill()?;
            return Ok(place.map_or(Shutdown::TooSlow(waited), |place| Shutdown::Interrupted { place }));
        }
    }
    Ok(Shutdown::Complete)
}
