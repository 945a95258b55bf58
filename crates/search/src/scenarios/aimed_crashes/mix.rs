//! What a run of aimed crashes contains. One shallow bug fails most later rounds, so each run leaves some things out.

use rashomon_nemesis::FaultKind;

use super::activities::Activity;
use crate::map::weighted_choice;
use crate::scenarios::draft::{DISK_ERRORS, LIGHT_PREEMPTION, LOSS_OF_UNSYNCED, MaintenanceCommand, TEAR};
use crate::scenarios::{Draft, Event, FaultName};

/// The crashes of a run, each as often as it should be chosen. A kill loses nothing, and `power:unsynced` everything.
const CRASH_MIXES: [&[&str]; 5] = [&["kill"], &POWER_LOSSES, &ALL_CRASHES, &ALL_CRASHES, &ALL_CRASHES];
const POWER_LOSSES: [&str; 2] = [TEAR, LOSS_OF_UNSYNCED];
const ALL_CRASHES: [&str; 3] = ["kill", TEAR, LOSS_OF_UNSYNCED];
/// The share of the runs that only tear writes at one kind of rare sync. A file grows just a few times, and no other round should miss that.
const ONLY_TEARS_PERCENT: u32 = 22;
/// The share of the other runs that only tear writes, and interrupt their repair. Few tears need a repair, so that takes many rounds.
const ONLY_REPAIRS_PERCENT: u32 = 12;
/// The same for runs whose writes span several pages. Most of their tears need a repair.
const ONLY_REPAIRS_PERCENT_WITH_LARGE_VALUES: u32 = 55;
/// The share of the rounds whose activity is chosen by the pairs of site and fault that it has left to try.
const PROMISING_PERCENT: u32 = 35;
/// The share of the rest that cuts the power after each response. A missing sync may only affect one type of request.
const ONLY_RESPONSES_PERCENT: u32 = 20;
/// The share of the rounds that get the crash which suits their activity best, if the run has it.
const PREFERRED_CRASH_PERCENT: u32 = 80;
/// The share of the remaining runs that have only two kinds of activities. Some bugs need the same one many times.
const FOCUS_PERCENT: u32 = 20;
const FOCUSED_GROUPS: usize = 2;
const FEW_WRITES: [u16; 3] = [1, 3, 6];
// The shares of the runs that have each feature.
const DISK_ERROR_PERCENT: u32 = 40;
const HOLD_PERCENT: u32 = 80;
const PREEMPTION_PERCENT: u32 = 10;
const TOTAL_CRASH_PERCENT: u32 = 35;
/// If a run has disk errors or holds, this share of its rounds does.
const ROUND_PERCENT: u32 = 50;

pub(super) struct Mix {
    /// Each as often as it should be chosen.
    pub(super) activities: Vec<Activity>,
    pub(super) crashes: Vec<FaultName>,
    pub(super) stop: Option<FaultName>,
    /// Whether writes span several pages, and a power loss in the middle of one precedes each recovery.
    pub(super) tears_writes: bool,
    /// Whether all nodes crash when one has reached its file operation, so that none can repair another one.
    pub(super) crashes_all: bool,
    has_disk_errors: bool,
    has_holds: bool,
    /// It changes the order in which threads reach their files.
    pub(super) preemption: Option<FaultName>,
    /// The share of the writes that are interrupted at their first sync, when they have the most to lose.
    pub(super) sync_percent: u32,
    /// How many writes a round begins with.
    pub(super) writes: [u16; 3],
    pub(super) keys: u16,
    /// New keys let the files grow. But a wrong recovery often only shows after further writes to the same key.
    pub(super) max_calls_per_key: Option<u32>,
}

impl Mix {
    pub(super) fn is_possible(draft: &Draft) -> bool {
        ALL_CRASHES.iter().chain(&DISK_ERRORS).any(|name| draft.allowed_fault(name).is_some())
    }

    pub(super) fn random(draft: &mut Draft) -> Self {
        let mix = Self::of_any_activities(draft);
        let tear = draft.allowed_fault(TEAR).filter(|_| draft.servers == 1 && !draft.has_named_faults);
        let Some(tear) = tear else { return mix };
        if draft.has_large_syncs() && draft.rng.chance(ONLY_REPAIRS_PERCENT_WITH_LARGE_VALUES) {
            return mix.with_only_repairs(draft, tear);
        }
        if draft.rng.chance(ONLY_TEARS_PERCENT) {
            let event = draft.rng.pick(&[&Event::LargeSync, &Event::MetadataSync, &Event::MetadataSync]).clone();
            return Self {
                activities: vec![Activity::RareSync(event)],
                crashes: vec![tear],
                has_disk_errors: false,
                max_calls_per_key: draft.rng.pick(&[None, Some(12), Some(40)]),
                ..mix
            };
        }
        if draft.rng.chance(ONLY_REPAIRS_PERCENT) {
            return mix.with_only_repairs(draft, tear);
        }
        if let Some(loss) = draft.allowed_fault(LOSS_OF_UNSYNCED)
            && draft.rng.chance(ONLY_RESPONSES_PERCENT)
        {
            return Self { activities: vec![Activity::Response], crashes: vec![loss], has_disk_errors: false, ..mix };
        }
        mix
    }

    fn with_only_repairs(self, draft: &Draft, tear: FaultName) -> Self {
        let tears_writes = draft.has_large_syncs();
        // The second crash finds few large writes, so another tear would mostly be wasted.
        let second = draft.allowed_fault(LOSS_OF_UNSYNCED).filter(|_| tears_writes).unwrap_or(tear);
        Self {
            activities: vec![Activity::Recovery],
            crashes: draft.allowed_fault("kill").into_iter().chain([second]).collect(),
            tears_writes,
            writes: FEW_WRITES,
            has_disk_errors: false,
            sync_percent: 100,
            ..self
        }
    }

    fn of_any_activities(draft: &mut Draft) -> Self {
        let names = if draft.has_named_faults { &ALL_CRASHES } else { draft.rng.pick(&CRASH_MIXES) };
        let allowed = |names: &[&str]| Vec::from_iter(names.iter().filter_map(|name| draft.allowed_fault(name)));
        let mut crashes = allowed(names);
        if crashes.is_empty() {
            crashes = allowed(&ALL_CRASHES);
        }
        let stop = draft.allowed_fault("stop");
        let can_tear = draft.allowed_fault(TEAR).is_some_and(|tear| crashes.contains(&tear));
        Self {
            activities: random_activities(draft, !crashes.is_empty(), can_tear, stop.is_some()),
            has_disk_errors: draft.has_feature(DISK_ERROR_PERCENT) || crashes.is_empty(),
            crashes,
            stop,
            tears_writes: can_tear && draft.has_large_syncs(),
            crashes_all: draft.servers > 1 && draft.rng.chance(TOTAL_CRASH_PERCENT),
            has_holds: draft.allows(FaultKind::Hold) && draft.rng.chance(HOLD_PERCENT),
            sync_percent: draft.rng.pick(if can_tear { &[30, 80] } else { &[0] }),
            writes: draft.rng.pick(&[[1, 1, 2], FEW_WRITES, FEW_WRITES, [2, 8, 30]]),
            keys: draft.rng.pick(&[1, 2, 2, 3]),
            max_calls_per_key: draft.rng.pick(&[None, None, None, Some(40)]),
            preemption: if draft.has_feature(PREEMPTION_PERCENT) { draft.fault(&LIGHT_PREEMPTION) } else { None },
        }
    }

    pub(super) fn activity(&self, draft: &mut Draft) -> Activity {
        let kinds = self.crash_kinds();
        let promise = |activity: &Activity| activity.in_map(self).map_or(0.0, |it| draft.targets.promise(&it, &kinds));
        let promises = Vec::from_iter(self.activities.iter().map(|activity| (activity, promise(activity))));
        let promising = weighted_choice(promises, &mut draft.rng).filter(|_| draft.rng.chance(PROMISING_PERCENT));
        promising.unwrap_or_else(|| &self.activities[draft.rng.below(self.activities.len())]).clone()
    }

    pub(super) fn crash_kinds(&self) -> Vec<FaultKind> {
        self.crashes.iter().filter_map(FaultName::kind).collect()
    }

    /// One of its maintenance commands, if it has any.
    pub(super) fn command(&self, draft: &mut Draft) -> Option<MaintenanceCommand> {
        let commands = Vec::from_iter(self.activities.iter().filter_map(|activity| match activity {
            Activity::Maintenance(command) => Some(command),
            _ => None,
        }));
        (!commands.is_empty()).then(|| draft.rng.pick(&commands).clone())
    }

    pub(super) fn crash(&self, draft: &mut Draft) -> Option<FaultName> {
        (!self.crashes.is_empty()).then(|| self.crashes[draft.rng.below(self.crashes.len())].clone())
    }

    /// Mostly the crash with this name. A kill at a large sync, for example, would tear nothing.
    pub(super) fn crash_preferring(&self, draft: &mut Draft, name: &str) -> Option<FaultName> {
        let preferred = draft.allowed_fault(name).filter(|crash| self.crashes.contains(crash));
        if preferred.is_some() && draft.rng.chance(PREFERRED_CRASH_PERCENT) { preferred } else { self.crash(draft) }
    }

    /// `None` in most rounds.
    pub(super) fn disk_error(&self, draft: &mut Draft) -> Option<FaultName> {
        let is_due = self.has_disk_errors && (self.crashes.is_empty() || draft.rng.chance(ROUND_PERCENT));
        if is_due { draft.fault(&DISK_ERRORS) } else { None }
    }

    /// Whether a round first holds only the thread of the file operation.
    pub(super) fn holds_thread(&self, draft: &mut Draft) -> bool {
        self.has_holds && draft.rng.chance(ROUND_PERCENT)
    }
}

fn random_activities(draft: &mut Draft, has_crashes: bool, can_tear: bool, has_stop: bool) -> Vec<Activity> {
    use Activity::{CatchUp, CleanStop, Load, Maintenance, RareSync, Recovery, Response, Writes};
    let mut groups = vec![vec![Writes, Writes, Writes, Response, Response], vec![Load, Load]];
    if can_tear {
        groups.push(vec![RareSync(Event::LargeSync), RareSync(Event::MetadataSync)]);
    }
    let commands = draft.commands().into_iter().map(Maintenance);
    groups.extend(commands.map(|command| vec![command; 2]));
    if has_crashes {
        groups.push(vec![Recovery, Recovery]);
    }
    if has_crashes && draft.plan.voters().len() >= 3 {
        groups.push(vec![CatchUp, CatchUp]);
    }
    if has_crashes && has_stop {
        groups.push(vec![CleanStop]);
    }
    if !draft.has_named_faults && draft.rng.chance(FOCUS_PERCENT) {
        draft.rng.shuffle(&mut groups);
        groups.truncate(FOCUSED_GROUPS);
    }
    groups.concat()
}
