//! The four session guarantees (Terry et al., "Session guarantees for weakly consistent replicated data", 1994),
//! checked for each object. A session is a process.
//!
//! - **read your writes**: a read returns no version that is older than one that the session wrote;
//! - **monotonic reads**: a read returns no version that is older than one that the session read;
//! - **monotonic writes**: a later write of the session creates a later version;
//! - **writes follow reads**: a write creates a later version than those that the session had read.
//!
//! They are checked for objects whose order of versions is known, see [`versions`].

mod versions;

use rashomon_history::{Key, Outcome};

use super::run::{Halt, Inconclusive, Numbers, Run};
use crate::report::{AnomalyKind, UnknownReason};
use versions::{Version, Versions, accesses};

/// The newest version of an object that a session read or wrote, with the operation.
#[derive(Clone, Copy)]
struct Newest {
    version: Version,
    position: u32,
}

/// What a session read and wrote of one object.
#[derive(Clone, Copy, Default)]
struct Past {
    read: Option<Newest>,
    wrote: Option<Newest>,
}

const GUARANTEES: [AnomalyKind; 4] = [
    AnomalyKind::ReadYourWrites,
    AnomalyKind::MonotonicReads,
    AnomalyKind::MonotonicWrites,
    AnomalyKind::WritesFollowReads,
];

/// The name of the count for how often a guarantee was checked.
fn checked(guarantee: AnomalyKind) -> &'static str {
    match guarantee {
        AnomalyKind::ReadYourWrites => "read-your-writes-checked",
        AnomalyKind::MonotonicReads => "monotonic-reads-checked",
        AnomalyKind::MonotonicWrites => "monotonic-writes-checked",
        _ => "writes-follow-reads-checked",
    }
}

pub(super) fn check(run: &mut Run<'_>) -> Result<Inconclusive, Halt> {
    for guarantee in GUARANTEES {
        run.count(guarantee.name(), 0);
        run.count(checked(guarantee), 0);
    }
    for name in ["read", "write", "without-version", "objects-without-order"] {
        run.count(name, 0);
    }
    let versions = Versions::of(run)?;
    let mut sessions: Numbers<(u64, usize)> = Numbers::new();
    let mut pasts: Vec<Past> = Vec::new();
    for index in 0..run.order.len() {
        let position = run.order[index];
        let operation = run.operation(position);
        if !matches!(operation.outcome, Outcome::Ok(_)) {
            continue;
        }
        for access in accesses(operation, position)? {
            run.step()?;
            let key = access.key();
            let is_write = access.is_write();
            run.count(if is_write { "write" } else { "read" }, 1);
            let Some(object) = versions.object(key) else { continue };
            let Some(version) = versions.version(object, &access) else {
                run.count("without-version", 1);
                continue;
            };
            let session = sessions.number(run, (operation.process.0, object))?;
            if session == pasts.len() {
                run.push(&mut pasts, Past::default())?;
            }
            let newest = Newest { version, position };
            let past = pasts[session];
            if is_write {
                check_guarantee(run, AnomalyKind::MonotonicWrites, key, past.wrote, newest);
                check_guarantee(run, AnomalyKind::WritesFollowReads, key, past.read, newest);
                pasts[session].wrote = newer(past.wrote, newest);
            } else {
                check_guarantee(run, AnomalyKind::ReadYourWrites, key, past.wrote, newest);
                check_guarantee(run, AnomalyKind::MonotonicReads, key, past.read, newest);
                pasts[session].read = newer(past.read, newest);
            }
        }
    }
    run.objects(versions.objects());
    Ok(inconclusive_reason(run, &versions))
}

fn newer(past: Option<Newest>, newest: Newest) -> Option<Newest> {
    past.filter(|past| past.version >= newest.version).or(Some(newest))
}

/// Checks the guarantee between the newest earlier access of its kind and this one.
fn check_guarantee(run: &mut Run<'_>, guarantee: AnomalyKind, key: &Key, past: Option<Newest>, now: Newest) {
    let Some(past) = past else { return };
    if (past.version, now.version) == (Version::Unobserved, Version::Unobserved) {
        // The order of the two is unknown.
        return;
    }
    run.count(checked(guarantee), 1);
    let is_kept = match guarantee {
        AnomalyKind::ReadYourWrites | AnomalyKind::MonotonicReads => now.version >= past.version,
        _ => now.version > past.version,
    };
    if is_kept {
        return;
    }
    run.violation(guarantee, Some(key), &[past.position, now.position], |describer| {
        let earlier = describer.whole(past.position);
        let later = describer.whole(now.position);
        let violation = match (past.version, guarantee) {
            (Version::Number(_), _) => format!("version {} of {key} after version {}", now.version, past.version),
            (Version::Unobserved, AnomalyKind::ReadYourWrites) => "without what the process had put there".to_owned(),
            (Version::Unobserved, _) => "this write was read, but the process's earlier write never was".to_owned(),
        };
        format!("{earlier}; then {later}: {violation}.")
    });
}

fn inconclusive_reason(run: &Run<'_>, versions: &Versions<'_>) -> Inconclusive {
    let without_order = run.counted("objects-without-order");
    if without_order > 0 {
        let name = versions.first_without_order().map_or(String::new(), ToString::to_string);
        return Some(UnknownReason::undecided(format!(
            "the order of versions is not known for {without_order} of {} objects, {name} among them",
            versions.objects()
        )));
    }
    let compared: u64 = GUARANTEES.iter().map(|guarantee| run.counted(checked(*guarantee))).sum();
    (compared == 0).then(|| UnknownReason::nothing("no process accessed an object twice with known versions"))
}
