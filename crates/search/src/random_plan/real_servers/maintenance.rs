//! Maintenance commands during the other faults of a run, and faults that are aimed at these commands.

use rashomon_nemesis::{ExactTargets, NodeGroup, NodeSelector};

use crate::scenarios::draft::{Draft, only};

/// The share of the runs with maintenance, if the system has some.
const MAINTENANCE_PERCENT: u32 = 50;
/// Computing takes no time and the data is small, so most commands are done by then.
const MAX_CRASH_DELAY_MS: u64 = 500;
/// What may be wrong with a node while it runs a command. None of them damages files.
const OBSTACLES: [&str; 4] = ["partition", "partition", "disk:full", "disk:io-error"];

/// What happens to the nodes that run the commands.
#[derive(Clone, Copy)]
enum Companion {
    Crash,
    /// A crash before one of the next file operations, which are often those of the command.
    CrashAtFile,
    Obstacle(&'static str),
}

pub(super) fn add_maintenance(draft: &mut Draft, allows_companions: bool) {
    let mut commands = Vec::from_iter(draft.maintenance.clone());
    commands.retain(|(_, allowed)| draft.knows_leader || allowed.group != NodeGroup::Leader);
    if commands.is_empty() || !draft.rng.chance(MAINTENANCE_PERCENT) {
        return;
    }
    // One command may hide the effect of another.
    draft.rng.shuffle(&mut commands);
    commands.truncate(1 + draft.rng.below(commands.len()));
    let obstacle = draft.pick_allowed(&OBSTACLES).map(Companion::Obstacle);
    let mut companions =
        [None, Some(Companion::Crash), Some(Companion::Crash), Some(Companion::CrashAtFile), obstacle, obstacle];
    draft.rng.shuffle(&mut companions);
    let companions = &companions[..=draft.rng.below(companions.len())];
    let mut at_ms = draft.time_ms(10, 60);
    while at_ms < draft.time_limit_ms {
        let (name, allowed) = &commands[draft.rng.below(commands.len())];
        let targets = random_target(draft, allowed);
        let end_ms = draft.add(&format!("custom:{name}"), &targets, at_ms, draft.failover_ms / 2, None);
        if let Some(companion) = draft.rng.pick(companions).filter(|_| allows_companions) {
            add_companion(draft, companion, &targets, at_ms);
        }
        at_ms = end_ms + draft.time_ms(5, 80);
    }
}

fn random_target(draft: &mut Draft, allowed: &NodeSelector) -> ExactTargets {
    if allowed.group == NodeGroup::Leader {
        return ExactTargets::Group(NodeGroup::Leader);
    }
    only(draft.rng.pick(&Vec::from_iter(allowed.nodes.iter().copied())))
}

fn add_companion(draft: &mut Draft, companion: Companion, targets: &ExactTargets, command_at_ms: u64) {
    match companion {
        Companion::Crash => {
            let at_ms = command_at_ms + draft.delay_ms(MAX_CRASH_DELAY_MS);
            let down_ms = draft.time_ms(1, 15);
            let when = draft.crash_trigger();
            draft.add_crash(targets, at_ms, down_ms, when);
        }
        Companion::CrashAtFile => {
            let down_ms = draft.time_ms(1, 15);
            let when = draft.file_trigger();
            draft.add_crash(targets, command_at_ms, down_ms, when);
        }
        Companion::Obstacle(name) => {
            // If a disk fails much earlier, the server has exited before the command.
            let at_ms = command_at_ms + draft.delay_ms(MAX_CRASH_DELAY_MS / 10);
            let duration_ms = draft.time_ms(10, 60);
            draft.add(name, targets, at_ms, duration_ms, None);
        }
    }
}
