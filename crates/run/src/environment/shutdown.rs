//! Ends a node cleanly, as a service manager does.

use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use rashomon_sandbox::{Node, SandboxError};

/// How long a node may take to shut down before it is killed, as with `docker stop`.
pub(super) const STOP_DEADLINE: Duration = Duration::from_secs(10);
/// A node stays at its breakpoint for much longer.
const BREAKPOINT_POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(super) enum Shutdown {
    Complete,
    /// The node was killed at its breakpoint: `before rename of dump.rdb`.
    Interrupted {
        place: String,
    },
    /// The node was killed at the deadline.
    TooSlow,
}

/// Sends SIGTERM to all processes of a node, like systemd: a wrapper may not pass it on. With `may_interrupt`, the node is killed as
/// soon as it reaches a file operation that a round waits for.
pub(super) fn terminate(node: &Node, may_interrupt: bool) -> Result<Shutdown, SandboxError> {
    // A stop may also begin at a breakpoint.
    let may_interrupt = may_interrupt && !node.is_at_breakpoint();
    let interval = if may_interrupt { BREAKPOINT_POLL_INTERVAL } else { STOP_DEADLINE };
    node.expect_exit();
    // A paused process handles SIGTERM only when it runs again.
    node.signal(|processes| processes.signal(Signal::SIGTERM).and_then(|()| processes.resume()))?;
    let deadline = Instant::now() + STOP_DEADLINE;
    while !node.wait_for_exit(interval) {
        let place = if may_interrupt { node.breakpoint_place() } else { None };
        if place.is_some() || Instant::now() >= deadline {
            node.kill()?;
            return Ok(place.map_or(Shutdown::TooSlow, |place| Shutdown::Interrupted { place }));
        }
    }
    Ok(Shutdown::Complete)
}
