//! The work that a crash interrupts. Each activity ends with a wait, after which the node is stopped in the middle of it.

use rashomon_nemesis::Site;
use rashomon_nemesis::rounds::RoundStep;
use rashomon_rules::Activity as MapActivity;

use super::mix::Mix;
use crate::scenarios::NodeChoice::Responder;
use crate::scenarios::Request::{self, Change, Delete, Write};
use crate::scenarios::draft::{LOSS_OF_UNSYNCED, MaintenanceCommand, TEAR};
use crate::scenarios::{Delay, Draft, Event, FaultName, NodeName, Round};

const WRITES: FileWork = FileWork { operations: 16, sites: 4 };
const LOAD: FileWork = FileWork { operations: 128, sites: 12 };
const COMMAND: FileWork = FileWork { operations: 64, sites: 16 };
const START: FileWork = FileWork { operations: 64, sites: 12 };
const STOP: FileWork = FileWork { operations: 16, sites: 8 };
/// The first sites that a request reaches.
const WRITE_AND_SYNC: u16 = 2;
/// The share of the crashes that count sites. The others count all operations, because the tenth write to a file may matter, too.
const SITE_PERCENT: u32 = 50;
/// The share of the crashes that aim at a site of the map, if it has any. The others may reach sites that it lacks.
const MAP_PERCENT: u32 = 70;

// If an activity has fewer operations than a round waits for, the crash comes after this time. It includes a hold.
const WRITES_TIME: Delay = Delay::Ms(400);
const LOAD_TIME: Delay = Delay::Ms(2_000);
pub(super) const COMMAND_TIME: Delay = Delay::Ms(700);
const START_TIME: Delay = Delay::FailoverPercent(100);
/// The stop itself has already waited.
const STOP_TIME: Delay = Delay::Ms(10);
/// Writes and commands mostly end by then. A crash right after their end finds the changes that a timer would flush later.
const QUICK_TIMES: [Delay; 2] = [Delay::Ms(20), Delay::Ms(50)];
/// The share of their waits that are this short. The others reach slow work in the background.
const QUICK_PERCENT: u32 = 70;
const SHORT_RUN_MS: u64 = 15_000;
const MIN_ROUNDS_IN_SHORT_RUN: u64 = 8;

/// About the largest numbers of file operations, and of their different sites, that an activity has.
struct FileWork {
    operations: u16,
    sites: u16,
}

/// The wait for a point in an activity.
struct Wait<'a> {
    activity: MapActivity,
    node: &'a NodeName,
    mix: &'a Mix,
    is_held: bool,
    timeout: Delay,
}

impl FileWork {
    /// Waits for a site of the map, or else for a random file operation. In the first case, it returns the crash that should follow.
    fn await_crash_point(&self, draft: &mut Draft, round: &mut Round, wait: Wait<'_>) -> Option<FaultName> {
        let Wait { activity, node, mix, is_held, timeout } = wait;
        let Some(aim) = draft.aim(&activity, &mix.crash_kinds(), MAP_PERCENT) else {
            let learned = Self { sites: self.sites.max(draft.targets.file_sites(&activity)), ..*self };
            round.await_event(learned.crash_point(draft, is_held), node, timeout);
            return None;
        };
        let timeout = if activity == MapActivity::Load { timeout } else { aim.timeout };
        round.await_event(aim.site.event(aim.number, is_held), node, timeout);
        // The map may be wrong, and that is no fault of the system.
        round
            .steps
            .last_mut()
            .filter(|_| matches!(aim.site, Site::Log(_)))
            .into_iter()
            .for_each(RoundStep::make_optional);
        let crashes = Vec::from_iter(mix.crashes.iter().filter(|crash| crash.kind() == Some(aim.fault)));
        Some(draft.rng.pick(&crashes).clone())
    }

    fn crash_point(&self, draft: &mut Draft, is_held: bool) -> Event {
        if draft.rng.chance(SITE_PERCENT) {
            draft.file_site(self.sites, is_held)
        } else {
            draft.file_operation(self.operations, is_held)
        }
    }
}

#[derive(Clone)]
pub(super) enum Activity {
    /// A few writes or deletes at once.
    Writes,
    /// The crash follows the response to a write or a delete.
    Response,
    /// Writes go on, so that the file operation may also be one of a flush or another task in the background.
    Load,
    /// Writes go on until they cause a sync at which a power loss has much to tear.
    RareSync(Event),
    Maintenance(MaintenanceCommand),
    /// The start after another crash.
    Recovery,
    /// The same for a member that has missed writes.
    CatchUp,
    CleanStop,
}

impl Activity {
    /// What the map calls it; `None` if it does not aim with the map.
    pub(super) fn in_map(&self, mix: &Mix) -> Option<MapActivity> {
        match self {
            Self::Load => Some(MapActivity::Load),
            Self::Maintenance(command) => Some(command.activity()),
            Self::Recovery | Self::CatchUp if mix.tears_writes => Some(MapActivity::Repair),
            Self::Recovery | Self::CatchUp => Some(MapActivity::Recovery),
            Self::Writes | Self::Response | Self::RareSync(_) | Self::CleanStop => None,
        }
    }

    /// Returns the crash that suits the end of the wait, if only one does.
    pub(super) fn begin(&self, draft: &mut Draft, round: &mut Round, node: &NodeName, mix: &Mix) -> Option<FaultName> {
        let is_held = mix.holds_thread(draft);
        let wait = |is_held, timeout| Some(Wait { activity: self.in_map(mix)?, node, mix, is_held, timeout });
        match self {
            Self::Writes if mix.tears_writes && draft.rng.chance(mix.sync_percent) => {
                await_large_sync(draft, round, node);
                return mix.crash_preferring(draft, TEAR);
            }
            Self::Writes => {
                let writer = round.pick("writer", Responder);
                round.send(random_change(draft), &writer, draft.rng.pick(&[1, 1, 3]));
                let operation = WRITES.crash_point(draft, is_held);
                let event = if draft.rng.chance(mix.sync_percent) { Event::Sync } else { operation };
                round.await_event(event, node, random_wait(draft, is_held, WRITES_TIME));
            }
            Self::Response => {
                round.send(random_change(draft), node, 1);
                // A response may only overtake its write or its sync if that call is slow.
                let event = if is_held { draft.file_site(WRITE_AND_SYNC, true) } else { Event::AfterResponse };
                round.await_event(event, node, WRITES_TIME);
            }
            Self::Load => {
                let wait = wait(is_held, long_wait(draft, LOAD_TIME))?;
                let crash = LOAD.await_crash_point(draft, round, wait);
                draft.write_during_wait(round);
                return crash;
            }
            Self::RareSync(event) => {
                round.await_event(event.clone(), node, long_wait(draft, LOAD_TIME));
                draft.write_during_wait(round);
            }
            Self::Maintenance(command) => {
                round.inject(&command.fault, node);
                let wait = wait(is_held, random_wait(draft, is_held, COMMAND_TIME))?;
                return COMMAND.await_crash_point(draft, round, wait);
            }
            Self::Recovery | Self::CatchUp => {
                // A recovery has the most to do after a crash in the middle of a write.
                let crash = if mix.tears_writes {
                    await_large_sync(draft, round, node);
                    draft.allowed_fault(TEAR)?
                } else {
                    Self::Writes.begin(draft, round, node, mix);
                    mix.crash_preferring(draft, TEAR)?
                };
                round.inject(&crash, node);
                if matches!(self, Self::CatchUp) {
                    round.await_successes(Write, draft.rng.pick(&[1, 3, 12, 30]));
                }
                round.restore(node);
                let wait = wait(false, long_wait(draft, START_TIME))?;
                return START.await_crash_point(draft, round, wait);
            }
            Self::CleanStop => {
                round.inject(mix.stop.as_ref()?, node);
                round.await_event(STOP.crash_point(draft, false), node, STOP_TIME);
            }
        }
        None
    }

    /// The crash that ends it.
    pub(super) fn crash(&self, draft: &mut Draft, mix: &Mix) -> Option<FaultName> {
        match self {
            Self::RareSync(_) => mix.crash_preferring(draft, TEAR),
            Self::Response => mix.crash_preferring(draft, LOSS_OF_UNSYNCED),
            _ => mix.crash(draft),
        }
    }
}

fn await_large_sync(draft: &Draft, round: &mut Round, node: &NodeName) {
    round.await_event(Event::LargeSync, node, WRITES_TIME);
    draft.write_during_wait(round);
}

/// A delete often has its own way to the disk, but is rare among the calls of a workload.
fn random_change(draft: &mut Draft) -> Request {
    let plan = &draft.plan;
    if !plan.has_stateless_clients() {
        // These clients send all types of calls by themselves.
        return Write;
    }
    let has_deletes = plan.workload.requirements().calls.contains(&"delete");
    draft.rng.pick(if has_deletes { &[Change, Delete] } else { &[Change, Write] })
}

/// A hold needs the full time, and so does a command that the user has named, because it must succeed at least once.
fn random_wait(draft: &mut Draft, is_held: bool, full: Delay) -> Delay {
    let is_quick = !is_held && !draft.has_named_faults && draft.rng.chance(QUICK_PERCENT);
    if is_quick { draft.rng.pick(&QUICK_TIMES) } else { full }
}

/// A short time limit of the user must still have room for several rounds.
fn long_wait(draft: &Draft, default: Delay) -> Delay {
    let is_short = draft.has_fixed_time && draft.time_limit_ms < SHORT_RUN_MS;
    if is_short { Delay::Ms((draft.time_limit_ms / MIN_ROUNDS_IN_SHORT_RUN) as u32) } else { default }
}

/// Stops a node that the previous step has started.
pub(super) fn await_first_start(draft: &mut Draft, round: &mut Round, node: &NodeName) {
    round.await_event(START.crash_point(draft, false), node, long_wait(draft, START_TIME));
}
