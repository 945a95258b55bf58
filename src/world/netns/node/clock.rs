//! The wall clock of a node, which may be wrong.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use rashomon_nemesis::linux::WallClock;

use super::{NodeProcess, Shared, State};
use crate::world::netns::SandboxError;

/// For so long after its start a node may start others, and become another program.
const SETTLED_AFTER: Duration = Duration::from_secs(1);

impl NodeProcess {
    /// Changes the clock of the node, whether or not it runs. Answers how many processes have it now.
    pub(in crate::world::netns) fn change_clock(
        &self,
        change: impl FnOnce(WallClock) -> WallClock,
    ) -> Result<usize, SandboxError> {
        let mut life = self.shared.lock();
        let clock = change(life.clock);
        if clock == life.clock {
            return Ok(0);
        }
        life.clock = clock;
        match life.state {
            State::Running { group, .. } => {
                let node = self.shared.node;
                group.set_wall_clock(&clock).map_err(|source| SandboxError::Clock { node, source })
            }
            State::NotStarted | State::Ended { .. } => Ok(0),
        }
    }
}

impl Shared {
    /// Every program begins with the clock of the machine, so the one that was just started and those that it starts or becomes
    /// are set, on a thread of its own.
    pub(super) fn take_over_clock(self: &Arc<Self>) -> io::Result<()> {
        let shared = Arc::clone(self);
        let take_over = move || {
            let mut pause = Duration::from_millis(1);
            while pause < SETTLED_AFTER && shared.set_clock_again() {
                std::thread::sleep(pause);
                pause *= 2;
            }
        };
        std::thread::Builder::new().name(format!("clock of {}", self.node)).spawn(take_over).map(drop)
    }

    /// Whether there is still a process whose clock is to be set.
    fn set_clock_again(&self) -> bool {
        let life = self.lock();
        match life.state {
            // It was possible before the node was down; where it is not now, the node is about to end.
            State::Running { group, .. } => !life.clock.is_right() && group.set_wall_clock(&life.clock).is_ok(),
            State::NotStarted | State::Ended { .. } => false,
        }
    }
}
