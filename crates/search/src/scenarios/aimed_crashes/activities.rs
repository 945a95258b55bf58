//! The work that a crash interrupts. Each activity ends with a wait, after which the node is stopped in the middle of it.

use super::mix::Mix;
use crate::scenarios::NodeChoice::Responder;
use crate::scenarios::Request::Write;
use crate::scenarios::draft::MaintenanceCommand;
use crate::scenarios::{Delay, Draft, Event, NodeName, Round};

// About the largest number of file operations that each activity has.
const OPERATIONS_OF_WRITES: u16 = 16;
const OPERATIONS_OF_LOAD: u16 = 128;
const OPERATIONS_OF_COMMAND: u16 = 64;
const OPERATIONS_OF_START: u16 = 64;
const OPERATIONS_OF_STOP: u16 = 16;

// If an activity has fewer operations than a round waits for, the crash comes after this time. It includes a hold.
const WRITES_TIME: Delay = Delay::Ms(400);
const LOAD_TIME: Delay = Delay::Ms(2_000);
const COMMAND_TIME: Delay = Delay::Ms(700);
const START_TIME: Delay = Delay::FailoverPercent(100);
/// The stop itself has already waited.
const STOP_TIME: Delay = Delay::Ms(10);
const SHORT_RUN_MS: u64 = 15_000;
const MIN_ROUNDS_IN_SHORT_RUN: u64 = 8;

#[derive(Clone)]
pub(super) enum Activity {
    /// A few writes at once.
    Writes,
    /// The crash follows the response to a write.
    Response,
    /// Requests go on, so that the file operation may also be one of a flush or another task in the background.
    Load,
    /// Requests go on until they cause a sync at which a power loss has much to tear.
    RareSync(Event),
    Maintenance(MaintenanceCommand),
    /// The start after another crash.
    Recovery,
    /// The same for a member that has missed writes.
    CatchUp,
    CleanStop,
}

impl Activity {
    pub(super) fn begin(&self, draft: &mut Draft, round: &mut Round, node: &NodeName, mix: &Mix) {
        match self {
            Self::Writes => {
                let writer = round.pick("writer", Responder);
                round.send(Write, &writer, draft.rng.pick(&[1, 1, 3]));
                let operation = mix.file_operation(draft, OPERATIONS_OF_WRITES);
                let event = if draft.rng.chance(mix.sync_percent) { Event::Sync } else { operation };
                round.await_event(event, node, WRITES_TIME);
            }
            Self::Response => {
                round.send(Write, node, 1);
                round.await_event(Event::AfterResponse, node, WRITES_TIME);
            }
            Self::Load => {
                round.steady_load(true);
                round.await_event(mix.file_operation(draft, OPERATIONS_OF_LOAD), node, long_wait(draft, LOAD_TIME));
            }
            Self::RareSync(event) => {
                round.steady_load(true);
                round.await_event(event.clone(), node, long_wait(draft, LOAD_TIME));
            }
            Self::Maintenance(command) => {
                round.inject(&command.fault, node);
                round.await_event(mix.file_operation(draft, OPERATIONS_OF_COMMAND), node, COMMAND_TIME);
            }
            Self::Recovery | Self::CatchUp => {
                // A recovery has the most to do after a crash in the middle of a write.
                Self::Writes.begin(draft, round, node, mix);
                let Some(crash) = mix.crash(draft) else { return };
                round.inject(&crash, node);
                if matches!(self, Self::CatchUp) {
                    round.await_successes(Write, draft.rng.pick(&[1, 3, 12, 30]));
                }
                round.restore(node);
                await_start(draft, round, node);
            }
            Self::CleanStop => {
                let Some(stop) = &mix.stop else { return };
                round.inject(stop, node);
                round.await_event(draft.file_operation(OPERATIONS_OF_STOP, false), node, STOP_TIME);
            }
        }
    }

    pub(super) fn end(&self, draft: &Draft, round: &mut Round) {
        if matches!(self, Self::Load | Self::RareSync(_)) && !draft.has_fixed_load {
            round.steady_load(false);
        }
    }
}

/// A short time limit of the user must still have room for several rounds.
fn long_wait(draft: &Draft, default: Delay) -> Delay {
    let is_short = draft.has_fixed_time && draft.time_limit_ms < SHORT_RUN_MS;
    if is_short { Delay::Ms((draft.time_limit_ms / MIN_ROUNDS_IN_SHORT_RUN) as u32) } else { default }
}

/// Stops a node that the previous step has started.
pub(super) fn await_start(draft: &mut Draft, round: &mut Round, node: &NodeName) {
    round.await_event(draft.file_operation(OPERATIONS_OF_START, false), node, long_wait(draft, START_TIME));
}
